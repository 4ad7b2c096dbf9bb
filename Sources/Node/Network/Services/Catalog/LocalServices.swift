internal import Model
internal import Net

/// What this client adds to the catalog: its Vault, and the agents as its tasks reach them. Pure.
struct LocalServices: Sendable {
  /// A URL; empty without Vault.
  let vaultAddress: String
  var node: CatalogNode = CatalogNode()
  /// `host:port` of this agent's HTTP API.
  var httpAddress: String = ""

  /// The service `nomad-client` with this client alone.
  var ownAgent: CatalogRecords? {
    guard let place = HostPort(httpAddress) else { return nil }
    var records: CatalogRecords = CatalogRecords()
    records.instances = [
      AgentService.clients.instance(on: node, address: place.host, port: Int(place.port), tags: ["http"])
    ]
    return records
  }

  /// The instances of a service that no job offers.
  /// - Parameters:
  ///   - agents: those of `CatalogTopic(agentsOf:)`.
  ///   - isOnHost: whether the asker has the host's network. For any other, the node's address stands in for loopback.
  func instances(of name: String, agents: CatalogRecords?, isOnHost: Bool) -> [CatalogInstance] {
    (name == AgentService.vault.rawValue ? vault : agents?.instances.filter { $0.service.name == name } ?? []).map {
      instance in
      var instance: CatalogInstance = instance
      if !isOnHost, !node.address.isEmpty, IPAddress(instance.service.address)?.isLoopback == true {
        instance.service.address = node.address
      }
      return instance
    }
  }

  /// None for an address that is this very service, and for a Unix socket.
  private var vault: [CatalogInstance] {
    let url: URLParts = URLParts(vaultAddress)
    guard url.isHTTP, let place = HostPort(url.hostAndPort, defaultPort: url.scheme == "http" ? 80 : 443) else {
      return []
    }
    let labels: [Substring] = place.host.lowercased().split(separator: ".")
    guard labels.last != "consul" || !zip(labels, labels.dropFirst()).contains(where: { $0 == ("vault", "service") })
    else { return [] }
    let address: String = labels == ["localhost"] ? "127.0.0.1" : place.host
    return [
      AgentService.vault.instance(on: node, address: address, port: Int(place.port), tags: ["active", "initialized"])
    ]
  }
}

extension CatalogTopic {
  /// The topic that has the agents that are a service; nil for any other service.
  init?(agentsOf service: String) {
    switch AgentService(rawValue: service) {
    case .servers, .consul: self.init(.servers)
    case .clients: self.init(.clients)
    case .vault, nil: return nil
    }
  }
}
