internal import Codec
internal import ConsulAPI
internal import Model
internal import ProxyConfig
internal import Services
internal import Workload

/// What the job and the allocation say about one proxy. Pure.
struct ProxyPlan: Sendable, Equatable {
  /// Without certificates, instances and intentions.
  private(set) var configuration: ProxyConfiguration = ProxyConfiguration()
  let role: MeshRole

  private static let loopback: String = "127.0.0.1"

  /// - Parameters:
  ///   - ports: the allocation's.
  ///   - network: nil on the host's network.
  init(
    _ service: Service, as role: MeshRole, ports: [TaskEnvironmentInput.Port], network: OwnNetwork?,
    _ text: Interpolation
  ) throws(ClientError) {
    self.role = role
    configuration.service = text(service.name)
    let places = Places(service: configuration.service, ports: ports, network: network, text: text)
    let proxy: ConsulProxy = service.connect?.sidecarService?.proxy ?? ConsulProxy()
    let gateway: ConsulGateway = service.connect?.gateway ?? ConsulGateway()
    let options: JSONObject = text(role == .sidecar ? proxy.config : gateway.proxy?.config ?? JSONObject())
    switch role {
    case .sidecar: try planSidecar(of: service, proxy, options, places)
    case .ingress: planIngress(gateway, places)
    case .terminating: try planTerminating(of: service, gateway, places)
    case .native: break
    }
    configuration.handshakeTimeout =
      Self.milliseconds(options["handshake_timeout_ms"]) ?? configuration.handshakeTimeout
    if let given = options["envoy_prometheus_bind_addr"]?.stringValue {
      let address = ConsulAddress(parsing: given, defaultPort: 0)
      guard (1...65535).contains(address.port) else {
        throw places.mistake("envoy_prometheus_bind_addr \"\(given)\" is not ip:port")
      }
      configuration.metrics = MeshAddress(
        address.address.isEmpty ? places.anyAddress : Self.numeric(address.address), address.port)
    }
  }

  /// Turns the job's port labels into addresses.
  private struct Places {
    let service: String
    let ports: [TaskEnvironmentInput.Port]
    let network: OwnNetwork?
    let text: Interpolation

    var anyAddress: String { network?.status.addressIPv6.isEmpty == false ? "::" : "0.0.0.0" }

    /// Where a task listens for a label or a number.
    func listener(_ label: String) throws(ClientError) -> MeshAddress {
      if let port = ports.first(where: { $0.label == label }) ?? ports.first(where: { $0.label == text(label) }) {
        return network.map { MeshAddress(anyAddress, $0.containerPort(of: port)) }
          ?? MeshAddress(port.hostIP, port.hostPort)
      }
      guard let number = Int(text(label)), (1...65535).contains(number) else {
        throw mistake("the group has no port \"\(label)\"")
      }
      return MeshAddress(anyAddress, number)
    }

    func mistake(_ problem: String) -> ClientError {
      ClientError(.invalid, "the proxy of service \"\(service)\": \(problem)")
    }
  }

  private mutating func planSidecar(
    of service: Service, _ proxy: ConsulProxy, _ options: JSONObject, _ places: Places
  ) throws(ClientError) {
    let text: Interpolation = places.text
    // Many databases ask a caller from 127.0.0.1 for no password. A private port is closed to others on every address.
    let standard: String = service.isPrivate ? places.network?.address ?? Self.loopback : Self.loopback
    let local: String =
      proxy.localServiceAddress.isEmpty ? standard : Self.numeric(text(proxy.localServiceAddress))
    var (inbound, own): (ProxyInbound, ProxyService) = (ProxyInbound(), ProxyService())
    inbound.address = try service.meshPortLabel.map(places.listener) ?? MeshAddress()
    inbound.address.host = options["bind_address"]?.stringValue ?? inbound.address.host
    inbound.address.port = Self.number(options["bind_port"]) ?? inbound.address.port
    inbound.connectTimeout = Self.milliseconds(options["local_connect_timeout_ms"]) ?? inbound.connectTimeout
    own.name = configuration.service
    // A service without a port only calls others.
    if proxy.localServicePort > 0 || !["", "0"].contains(service.portLabel) {
      let port: Int = proxy.localServicePort > 0 ? proxy.localServicePort : try places.listener(service.portLabel).port
      own.targets = [MeshAddress(local, port)]
      // Many programs listen only on loopback unless they are told otherwise.
      if proxy.localServiceAddress.isEmpty, local != Self.loopback { own.fallback = MeshAddress(Self.loopback, port) }
    }
    if let name = PrivateName(parsing: own.name) {
      own.intentions.rules = [MeshRule(namespace: "*", source: name.caller, allows: true)]
    }
    inbound.services = [own]
    configuration.inbound = service.isCallerOnly ? nil : inbound
    for given in proxy.upstreams {
      var upstream = ProxyUpstream()
      (upstream.service, upstream.datacenter) = (text(given.destinationName), text(given.datacenter))
      if service.isPrivate { upstream.caller = PrivateName(parsing: upstream.service)?.caller ?? "" }
      upstream.opensWithInstance = !upstream.caller.isEmpty
      let host: String = given.localBindAddress.isEmpty ? Self.loopback : Self.numeric(text(given.localBindAddress))
      (upstream.address, upstream.socketPath) = (
        MeshAddress(host, given.localBindPort), text(given.localBindSocketPath)
      )
      upstream.socketMode = Int(given.localBindSocketMode, radix: 8) ?? upstream.socketMode
      upstream.connectTimeout = Self.milliseconds(text(given.config)["connect_timeout_ms"]) ?? upstream.connectTimeout
      configuration.upstreams.append(upstream)
    }
    for path in [proxy.expose, proxy.exposeConfig].flatMap({ ($0?.paths ?? []) + ($0?.path ?? []) }) {
      var exposure = ProxyExposure()
      (exposure.address, exposure.target) = (
        try places.listener(path.listenerPort), MeshAddress(local, path.localPathPort)
      )
      (exposure.paths, exposure.isHTTP2) = ([text(path.path)], path.protocol.lowercased() == "http2")
      try expose(exposure, on: path.listenerPort, places)
    }
  }

  private mutating func expose(_ exposure: ProxyExposure, on label: String, _ places: Places) throws(ClientError) {
    guard let index = configuration.exposed.firstIndex(where: { $0.address == exposure.address }) else {
      return configuration.exposed.append(exposure)
    }
    let other: ProxyExposure = configuration.exposed[index]
    guard other.target == exposure.target, other.isHTTP2 == exposure.isHTTP2 else {
      throw places.mistake("the paths on listener_port \"\(label)\" must have the same local_path_port and protocol")
    }
    configuration.exposed[index].paths += exposure.paths
  }

  private mutating func planIngress(_ gateway: ConsulGateway, _ places: Places) {
    let binds: [ConsulGatewayBindAddress] = Self.bindAddresses(of: gateway)
    for listener in gateway.ingress?.listeners ?? [] {
      guard let service = listener.services.first else { continue }
      var upstream = ProxyUpstream()
      (upstream.service, upstream.servesTLS) = (places.text(service.name), gateway.ingress?.tls?.enabled == true)
      upstream.maxConnections = Int(clamping: service.maxConnections ?? 0)
      upstream.connectTimeout =
        gateway.proxy?.connectTimeout.flatMap { $0 > .zero ? $0 : nil } ?? upstream.connectTimeout
      // As in Consul, a listener keeps its own port on every address.
      let matching: [ConsulGatewayBindAddress] = binds.filter { $0.port == listener.port }
      let hosts = Set((matching.isEmpty ? binds : matching).map { places.text($0.address) })
      for host in hosts.isEmpty || hosts.contains("0.0.0.0") ? [places.anyAddress] : hosts.sorted() {
        upstream.address = MeshAddress(host, listener.port)
        configuration.upstreams.append(upstream)
      }
    }
  }

  private mutating func planTerminating(of service: Service, _ gateway: ConsulGateway, _ places: Places)
    throws(ClientError)
  {
    let text: Interpolation = places.text
    var inbound = ProxyInbound()
    inbound.address = try places.listener(service.portLabel)
    let binds: [ConsulGatewayBindAddress] = Self.bindAddresses(of: gateway)
    guard binds.count <= 1 else {
      throw places.mistake("a terminating gateway takes one envoy_gateway_bind_addresses block")
    }
    if let bind = binds.first {
      if bind.address != "0.0.0.0" { inbound.address.host = text(bind.address) }
      if bind.port > 0 { inbound.address.port = bind.port }
    }
    inbound.connectTimeout = gateway.proxy?.connectTimeout.flatMap { $0 > .zero ? $0 : nil } ?? inbound.connectTimeout
    inbound.services = (gateway.terminating?.services ?? []).map { linked in
      var (service, tls): (ProxyService, ProxyTargetTLS) = (ProxyService(), ProxyTargetTLS())
      (tls.caFile, tls.serverName) = (text(linked.caFile), text(linked.sni))
      (tls.certificateFile, tls.keyFile) = (text(linked.certFile), text(linked.keyFile))
      (service.name, service.tls) = (text(linked.name), tls.caFile.isEmpty ? nil : tls)
      return service
    }
    configuration.inbound = inbound
  }

  private static func bindAddresses(of gateway: ConsulGateway) -> [ConsulGatewayBindAddress] {
    (gateway.proxy?.envoyGatewayBindAddresses ?? [:]).sorted { $0.key < $1.key }.map(\.value)
  }

  private static func numeric(_ host: String) -> String { host == "localhost" ? loopback : host }

  /// Jobs write numbers in a `config` block as strings too. Nil unless it is positive.
  private static func number(_ value: JSONValue?) -> Int? {
    value?.unquoted.integer(clampedTo: 0...Int(OutsideNumbers.largest)).flatMap { $0 > 0 ? $0 : nil }
  }

  private static func milliseconds(_ value: JSONValue?) -> Nanoseconds? {
    number(value).map { .milliseconds(Int64($0)) }
  }
}

extension HookContext {
  /// - Returns: nil for a service without a proxy.
  func proxyPlan(of service: Service) throws(ClientError) -> ProxyPlan? {
    guard let role = service.meshRole, role.isProxy else { return nil }
    var text: Interpolation = groupEnvironment.interpolation
    // Paths are as the proxy's task sees them.
    text.merge(["NOMAD_ALLOC_DIR": "/alloc", "NOMAD_TASK_DIR": "/local", "NOMAD_SECRETS_DIR": "/secrets"]) { $1 }
    let planner = ServicePlanner(plan: plan, nodeAddress: "", interpolations: ["": text])
    return try ProxyPlan(
      service, as: role, ports: plan.ports(visibleTo: nil), network: results.network, planner.interpolation(of: nil))
  }
}
