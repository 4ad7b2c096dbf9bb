package import Codec
internal import Model
package import ServerConnection
internal import Workload

/// What stands in for Consul on a client without one: the servers' catalog, and the variables under `consul/kv`.
package final class BuiltInCatalog: Sendable {
  package let services: CatalogMirror
  package let nodes: CatalogMirror
  package let region: String
  private let servers: ServerLink

  package init(servers: ServerLink, region: String) {
    (self.servers, self.region) = (servers, region)
    services = CatalogMirror(pause: .milliseconds(100)) { index, wait throws(ClientError) in
      try await servers.readCatalog(ClientRPC.catalogServices, after: index, wait: wait)
    }
    nodes = CatalogMirror(pause: .seconds(2)) { index, wait throws(ClientError) in
      try await servers.readCatalog(ClientRPC.catalogNodes, after: index, wait: wait)
    }
  }

  /// This client's node.
  package var node: Identifier { servers.identity.id }

  /// A key, or the keys with a prefix, when there is something newer than `index` or `wait` has passed.
  func entries(
    _ key: String, isPrefix: Bool, namespace: String, after index: UInt64, wait: Duration
  ) async throws(ClientError) -> NodeCatalogResponse {
    var request = NodeCatalogRequest()
    (request.namespace, request.key, request.isPrefix) = (namespace, key, isPrefix)
    return try await servers.readCatalog(ClientRPC.catalogKeys, request, after: index, wait: wait)
  }

  package func stop() {
    services.stop()
    nodes.stop()
  }
}

extension ServerLink {
  fileprivate nonisolated func readCatalog(
    _ method: String, _ question: NodeCatalogRequest = NodeCatalogRequest(), after index: UInt64, wait: Duration
  ) async throws(ClientError) -> NodeCatalogResponse {
    var request = question
    (request.nodeID, request.secretID) = credentials
    (request.index, request.wait) = (index, .seconds(wait.components.seconds))
    return try await ClientError.wrapping("read the catalog") {
      try await blockingCall(method, request, timeout: wait + ServerLink.callTimeout)
    }
  }
}
