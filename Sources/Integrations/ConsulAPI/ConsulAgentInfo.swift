internal import Codec
internal import Net

/// What `/v1/agent/self` says.
public struct ConsulAgentInfo: Sendable {
  private let config: JSONValue
  private let debug: JSONValue

  init(_ json: JSONValue) {
    config = json["Config"] ?? .null
    debug = json["DebugConfig"] ?? .null
  }

  /// Such as `1.8.7` or `1.19.2+ent`.
  public var version: String { config["Version"]?.stringValue ?? "" }
  /// The agent's name in the catalog.
  public var nodeName: String { config["NodeName"]?.stringValue ?? "" }
  /// Whether it is Consul Enterprise.
  public var hasNamespaces: Bool { version.contains("+ent") || config["VersionMetadata"]?.stringValue == "ent" }

  /// The node attributes that Nomad documents. Those of a cluster other than the default one have its name after `consul.`.
  /// - Parameter hostAddress: the address at which tasks reach what listens on all of the host's.
  /// - Parameter proxiesUseTLS: whether proxies speak TLS to the gRPC port.
  public func attributes(cluster: String, hostAddress: String = "", proxiesUseTLS: Bool = false) -> [String: String] {
    let prefix = cluster == ConsulConfiguration.defaultName ? "consul." : "consul.\(cluster)."
    let revision = config["Revision"]?.stringValue
    let values: [String: String?] = [
      "version": version, "revision": revision, "datacenter": config["Datacenter"]?.stringValue,
      "segment": debug["SegmentName"]?.stringValue, "sku": hasNamespaces ? "ent" : "oss",
      "server": config["Server"]?.boolValue.map { String($0) },
      "connect": debug["ConnectEnabled"]?.boolValue.map { String($0) },
      "grpc": grpcPort(prefersTLS: proxiesUseTLS).map { String($0) },
      "dns.port": debug["DNSPort"]?.integer(in: -1...65_535).map { String($0) }, "ft.namespaces": String(hasNamespaces),
      "partition": hasNamespaces ? config["Partition"]?.stringValue ?? "default" : nil,
    ]
    var attributes = ["unique.\(prefix)name": nodeName]
    attributes["unique.\(prefix)dns.addr"] = dnsAddress(hostAddress)
    for case (let name, let value?) in values where !value.isEmpty { attributes[prefix + name] = value }
    return attributes
  }

  /// From 1.14 on a server names a port for TLS even if it has no certificate. Before, one port served either kind.
  private func grpcPort(prefersTLS: Bool) -> Int? {
    let plain: Int? = debug["GRPCPort"]?.integer(in: -1...65_535)
    guard let secure: Int = debug["GRPCTLSPort"]?.integer(in: 1...65_535) else { return plain }
    return prefersTLS || (plain ?? 0) <= 0 ? secure : plain
  }

  /// The first address of Consul's DNS that a task with a network of its own can reach, so none on loopback.
  private func dnsAddress(_ hostAddress: String) -> String? {
    let listening: [IPAddress] = (debug["DNSAddrs"]?.arrayValue ?? []).compactMap { entry in
      HostPort(URLParts(entry.stringValue ?? "").hostAndPort).flatMap { IPAddress($0.host) }
    }
    return listening.compactMap { $0.isUnspecified ? IPAddress(hostAddress) : $0 }.first { !$0.isLoopback }?.description
  }
}
