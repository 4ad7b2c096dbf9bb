internal import Codec
internal import ConsulAPI
internal import Model
internal import ProxyConfig
package import Services
package import Workload

/// The mesh's part in a real Consul's catalog. Pure.
extension ExternalService {
  private static let checkInterval: Nanoseconds = .seconds(2)

  /// The id of a sidecar's registration.
  static func sidecarID(of serviceID: String) -> String { serviceID + MeshEndpoint.sidecarSuffix }

  /// The service as a native one or a gateway, or followed by its sidecar.
  /// - Parameters:
  ///   - plan: nil for a service without a proxy.
  ///   - outside: where the mesh reaches its sidecar.
  func inMesh(_ plan: ProxyPlan?, at outside: MeshAddress?, _ text: Interpolation) -> [ExternalService] {
    var service: ExternalService = self
    switch planned.source.meshRole {
    case nil: break
    case .native: service.registration.connect = ["Native": true]
    case .sidecar: return [self] + (plan.flatMap { plan in outside.map { [sidecar(plan, at: $0, text)] } } ?? [])
    case .ingress, .terminating:
      service.registration.kind = plan?.role == .ingress ? "ingress-gateway" : "terminating-gateway"
      service.registration.proxy = ["Config": .object(gatewayOptions(plan, text))]
    }
    return [service]
  }

  private func sidecar(_ plan: ProxyPlan, at outside: MeshAddress, _ text: Interpolation) -> ExternalService {
    let block: ConsulSidecarService = planned.source.connect?.sidecarService ?? ConsulSidecarService()
    var own: PlannedService = planned
    own.offered.name = Self.sidecarID(of: registration.name)
    (own.offered.address, own.offered.port, own.checks) = (outside.host, outside.port, [])
    own.offered.catalog?.taggedAddresses = [:]
    if !block.tags.isEmpty { own.offered.tags = text(block.tags) }
    if !block.meta.isEmpty { own.offered.meta = block.meta.mapValues { text($0) } }
    let id: String = Self.sidecarID(of: registration.id)
    if !block.disableDefaultTCPCheck {
      var check = PlannedCheck(isConsul: true, id: id, name: "Connect Sidecar Listening", service: own.offered.name)
      (check.address, check.port, check.interval) = (outside.host, outside.port, Self.checkInterval)
      check.countsForHealth = planned.source.onUpdate != "ignore"
      own.checks = [check]
    }
    var sidecar = ExternalService(own, id: id, cluster: cluster)
    let proxy: JSONObject = proxyDefinition(plan.configuration, block.proxy ?? ConsulProxy(), text)
    (sidecar.registration.kind, sidecar.registration.proxy) = ("connect-proxy", proxy)
    var alias = ConsulCheckDefinition()
    (alias.name, alias.aliasService) = ("Connect Sidecar Aliasing " + registration.id, registration.id)
    // A changed definition changes the check's id, which has the sidecar registered again.
    alias.identify(at: id + JSON.text(proxy))
    sidecar.registration.checks.append(alias)
    return sidecar
  }

  /// What Consul configures a proxy from that a `sidecar_task` brings. Serai's own does not read it.
  private func proxyDefinition(_ plan: ProxyConfiguration, _ block: ConsulProxy, _ text: Interpolation) -> JSONObject {
    var options: JSONObject = text(block.config)
    options["bind_address"] = plan.inbound.map { .string($0.address.host) }
    options["bind_port"] = plan.inbound.map { .int(Int64($0.address.port)) }
    let local: MeshAddress? = plan.inbound?.services.first?.targets.first
    let upstreams: [JSONValue] = zip(plan.upstreams, block.upstreams).map { upstream, given in
      var entry: JSONObject = ["DestinationName": .string(upstream.service), "Config": .object(text(given.config))]
      if !upstream.datacenter.isEmpty { entry["Datacenter"] = .string(upstream.datacenter) }
      entry["LocalBindAddress"] = .string(upstream.address.host)
      entry["LocalBindPort"] = .int(Int64(upstream.address.port))
      // Older versions of Consul know no upstream without a port.
      return upstream.socketPath.isEmpty ? .object(entry) : .null
    }
    let paths: [JSONValue] = plan.exposed.flatMap { exposure in
      exposure.paths.prefix(1).map { path -> JSONValue in
        [
          "Path": .string(path), "Protocol": exposure.isHTTP2 ? "http2" : "http",
          "ListenerPort": .int(Int64(exposure.address.port)), "LocalPathPort": .int(Int64(exposure.target.port)),
        ]
      }
    }
    return [
      "DestinationServiceName": .string(registration.name), "DestinationServiceID": .string(registration.id),
      "LocalServiceAddress": .string(local?.host ?? "127.0.0.1"), "LocalServicePort": .int(Int64(local?.port ?? 0)),
      "Config": .object(options), "Upstreams": .array(upstreams.filter { $0 != .null }),
      "Expose": ["Paths": .array(paths)],
    ]
  }

  private func gatewayOptions(_ plan: ProxyPlan?, _ text: Interpolation) -> JSONObject {
    let block: ConsulGatewayProxy = planned.source.connect?.gateway?.proxy ?? ConsulGatewayProxy()
    var options: JSONObject = text(block.config)
    var binds = JSONObject()
    for (name, bind) in block.envoyGatewayBindAddresses {
      let port: Int = bind.port > 0 ? bind.port : plan?.configuration.inbound?.address.port ?? 0
      binds[name] = ["Address": .string(text(bind.address)), "Port": .int(Int64(port))]
    }
    if let timeout = block.connectTimeout { options["connect_timeout_ms"] = .int(timeout.count / 1_000_000) }
    if !block.envoyDNSDiscoveryType.isEmpty {
      options["envoy_dns_discovery_type"] = .string(block.envoyDNSDiscoveryType)
    }
    options["envoy_gateway_bind_addresses"] = .object(binds)
    options["envoy_gateway_bind_tagged_addresses"] = .bool(block.envoyGatewayBindTaggedAddresses)
    options["envoy_gateway_no_default_bind"] = .bool(block.envoyGatewayNoDefaultBind)
    return options
  }
}

extension ProxyPlan {
  /// What tells Consul a gateway's services; nil for a sidecar.
  var configurationEntry: JSONObject? {
    let name: JSONValue = .string(configuration.service)
    switch role {
    case .sidecar, .native: return nil
    case .ingress:
      var ports: Set<Int> = []
      let listeners: [JSONValue] = configuration.upstreams.filter { ports.insert($0.address.port).inserted }.map {
        ["Port": .int(Int64($0.address.port)), "Protocol": "tcp", "Services": [["Name": .string($0.service)]]]
      }
      let servesTLS: Bool = configuration.upstreams.contains(where: \.servesTLS)
      return [
        "Kind": "ingress-gateway", "Name": name, "TLS": ["Enabled": .bool(servesTLS)], "Listeners": .array(listeners),
      ]
    case .terminating:
      let services: [JSONValue] = (configuration.inbound?.services ?? []).map { service in
        let tls: ProxyTargetTLS = service.tls ?? ProxyTargetTLS()
        var entry = JSONObject()
        for (key, value) in [
          ("Name", service.name), ("CAFile", tls.caFile), ("CertFile", tls.certificateFile), ("KeyFile", tls.keyFile),
          ("SNI", tls.serverName),
        ] where !value.isEmpty { entry[key] = .string(value) }
        return .object(entry)
      }
      return ["Kind": "terminating-gateway", "Name": name, "Services": .array(services)]
    }
  }
}

extension HookContext {
  /// What is registered in a real Consul for a service.
  package func registrations(of service: ExternalService) -> [ExternalService] {
    let source: Service = service.planned.source
    guard source.meshRole != nil else { return [service] }
    // The proxy's task fails with the reason.
    let proxy: ProxyPlan? = try? proxyPlan(of: source)
    let outside: MeshAddress? = plan.ports(visibleTo: nil).first { $0.label == source.meshPortLabel }.map { port in
      guard source.addressMode.hasPrefix("alloc") else { return MeshAddress(port.hostIP, port.hostPort) }
      return MeshAddress(service.registration.address, port.containerPort)
    }
    return service.inMesh(proxy, at: outside, groupEnvironment.interpolation)
  }
}
