internal import Codec
internal import Model

/// The options of a `connect` block that Serai's proxy does not act on. Pure.
struct UnsupportedMesh {
  /// The keys of `config` blocks that the proxy reads. A `protocol` is carried as TCP.
  private static let proxyKeys: [String] = [
    "bind_address", "bind_port", "envoy_prometheus_bind_addr", "handshake_timeout_ms", "local_connect_timeout_ms",
    "protocol",
  ]
  private static let upstreamKeys: [String] = ["connect_timeout_ms", "protocol"]

  /// Each option by its path below `connect`.
  private(set) var options: [String] = []
  /// A proxy that the job brings reads its own `config` blocks.
  private let isOwnProxy: Bool

  init(_ connect: ConsulConnect) {
    isOwnProxy = connect.sidecarTask?.bringsOwnProxy == true
    if let proxy = connect.sidecarService?.proxy { sidecar(proxy) }
    if let gateway = connect.gateway { self.gateway(gateway) }
  }

  private mutating func refuse(_ path: String, _ options: KeyValuePairs<String, Bool>) {
    for (name, isUsed) in options where isUsed && !self.options.contains("\(path) > \(name)") {
      self.options.append("\(path) > \(name)")
    }
  }

  private mutating func refuse(_ path: String, _ config: JSONObject, except known: [String]) {
    if !isOwnProxy { options += Set(config.keys).subtracting(known).sorted().map { "\(path) > config > \($0)" } }
  }

  private mutating func sidecar(_ proxy: ConsulProxy) {
    let path = "sidecar_service > proxy"
    refuse(path, ["transparent_proxy": proxy.transparentProxy != nil])
    refuse(path, proxy.config, except: Self.proxyKeys)
    for upstream in proxy.upstreams {
      let path = "\(path) > upstreams \"\(upstream.destinationName)\""
      refuse(
        path,
        [
          "destination_namespace": !["", "default"].contains(upstream.destinationNamespace),
          "destination_partition": !["", "default"].contains(upstream.destinationPartition),
          "destination_peer": !upstream.destinationPeer.isEmpty,
          "destination_type": !["", "service"].contains(upstream.destinationType),
          "mesh_gateway": !["", "none"].contains(upstream.meshGateway?.mode ?? ""),
        ])
      refuse(path, upstream.config, except: Self.upstreamKeys)
    }
  }

  private mutating func gateway(_ gateway: ConsulGateway) {
    refuse("gateway", ["mesh": gateway.mesh != nil])
    if let proxy = gateway.proxy {
      refuse(
        "gateway > proxy",
        [
          "envoy_gateway_bind_tagged_addresses": proxy.envoyGatewayBindTaggedAddresses,
          "envoy_dns_discovery_type": !proxy.envoyDNSDiscoveryType.isEmpty,
        ])
      refuse("gateway > proxy", proxy.config, except: ["envoy_prometheus_bind_addr", "protocol"])
    }
    refuse(
      "gateway > terminating", ["service \"*\"": gateway.terminating?.services.contains { $0.name == "*" } == true])
    if let tls = gateway.ingress?.tls {
      refuse(
        "gateway > ingress > tls",
        [
          "tls_min_version": !tls.tlsMinVersion.isEmpty, "tls_max_version": !tls.tlsMaxVersion.isEmpty,
          "cipher_suites": !tls.cipherSuites.isEmpty, "sds": tls.sds != nil,
        ])
    }
    for listener in gateway.ingress?.listeners ?? [] {
      let path = "gateway > ingress > listener"
      refuse(path, ["protocol \"\(listener.protocol)\" (L7 routing)": listener.protocol != "tcp"])
      for service in listener.services {
        refuse(
          "\(path) > service \"\(service.name)\"",
          [
            "hosts": !service.hosts.isEmpty, "tls": service.tls != nil,
            "request_headers": service.requestHeaders != nil, "response_headers": service.responseHeaders != nil,
            "max_pending_requests": service.maxPendingRequests != nil,
            "max_concurrent_requests": service.maxConcurrentRequests != nil,
          ])
      }
    }
  }
}
