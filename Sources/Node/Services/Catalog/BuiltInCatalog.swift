package import Async
package import Codec
package import Model
package import ServerConnection
internal import Synchronization
internal import Transport
internal import Workload

/// What stands in for Consul on a client without one: the servers' catalog, and the variables under `consul/kv`.
package final class BuiltInCatalog: Sendable {
  package let services: CatalogMirror
  package let nodes: CatalogMirror
  package let region: String
  private let servers: ServerLink
  /// The services `nomad` and `consul`.
  private let serverAgents: CatalogMirror
  /// The service `nomad-client`.
  private let clientAgents: CatalogMirror
  /// As `serverAgents`, for an outage before anybody has asked for those. It is read once a minute and keeps no query open.
  private let knownServers: CatalogMirror
  private let local: Mutex<LocalServices>

  /// - Parameter vaultAddress: the URL of the client's default Vault; empty for none.
  /// - Parameter observer: is notified when a copy may have changed.
  package init(servers: ServerLink, region: String, vaultAddress: String, observer: Signal? = nil) {
    (self.servers, self.region) = (servers, region)
    local = Mutex(LocalServices(vaultAddress: vaultAddress))
    serverAgents = CatalogMirror(pause: .seconds(1), observer: observer) { index, wait throws(ClientError) in
      try await servers.readAgents(ClientRPC.catalogServers, after: index, wait: wait)
    }
    knownServers = CatalogMirror(pause: .seconds(60), observer: observer) { _, _ throws(ClientError) in
      try await servers.readAgents(ClientRPC.catalogServers, after: 0, wait: .zero)
    }
    clientAgents = CatalogMirror(pause: .seconds(2), observer: observer) { index, wait throws(ClientError) in
      try await servers.readAgents(ClientRPC.catalogClients, after: index, wait: wait)
    }
    services = CatalogMirror(pause: .milliseconds(100), observer: observer) { index, wait throws(ClientError) in
      try await servers.readCatalog(ClientRPC.catalogServices, after: index, wait: wait)
    }
    nodes = CatalogMirror(pause: .seconds(2), observer: observer) { index, wait throws(ClientError) in
      try await servers.readCatalog(ClientRPC.catalogNodes, after: index, wait: wait)
    }
  }

  /// This client's node.
  package var node: Identifier { servers.identity.id }

  /// Takes the name, datacenter and address of this client's node.
  package func describe(_ node: Node) {
    local.withLock { ($0.node, $0.httpAddress) = (CatalogNode(node), node.httpAddr) }
  }

  var localServices: LocalServices { local.withLock { $0 } }

  /// The copy that has the agents that are the service `name`; nil for any other service.
  func agents(named name: String) -> CatalogMirror? { DNSCatalog.Part(agentsOf: name).map(mirror) }

  func mirror(of part: DNSCatalog.Part) -> CatalogMirror {
    switch part {
    case .services: services
    case .nodes: nodes
    case .serverAgents: serverAgents
    case .clientAgents: clientAgents
    case .knownServers: knownServers
    }
  }

  /// A key, or the keys with a prefix, when there is something newer than `index` or `wait` has passed.
  func entries(
    _ key: String, isPrefix: Bool, namespace: String, after index: UInt64, wait: Duration
  ) async throws(ClientError) -> NodeCatalogResponse {
    var request = NodeCatalogRequest()
    (request.namespace, request.key, request.isPrefix) = (namespace, key, isPrefix)
    return try await servers.readCatalog(ClientRPC.catalogKeys, request, after: index, wait: wait)
  }

  package func stop() {
    for part in DNSCatalog.Part.allCases { mirror(of: part).stop() }
  }
}

extension ServerLink {
  /// A server of release 0.2 knows no agents.
  fileprivate nonisolated func readAgents(_ method: String, after index: UInt64, wait: Duration)
    async throws(ClientError) -> NodeCatalogResponse
  {
    try await ClientError.wrapping("read the catalog") {
      do {
        return try await askCatalog(method, NodeCatalogRequest(), after: index, wait: wait)
      } catch let error as RPCError where error.code == .unimplemented {
        await sleep(for: wait)
        var response: NodeCatalogResponse = NodeCatalogResponse()
        response.index = 1
        return response
      }
    }
  }

  fileprivate nonisolated func readCatalog(
    _ method: String, _ question: NodeCatalogRequest = NodeCatalogRequest(), after index: UInt64, wait: Duration
  ) async throws(ClientError) -> NodeCatalogResponse {
    try await ClientError.wrapping("read the catalog") {
      try await askCatalog(method, question, after: index, wait: wait)
    }
  }

  private nonisolated func askCatalog(
    _ method: String, _ question: NodeCatalogRequest, after index: UInt64, wait: Duration
  )
    async throws -> NodeCatalogResponse
  {
    var request = question
    (request.nodeID, request.secretID) = credentials
    (request.index, request.wait) = (index, .seconds(wait.components.seconds))
    return try await blockingCall(method, request, timeout: wait + ServerLink.callTimeout)
  }
}
