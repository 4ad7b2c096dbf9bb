package import Codec
internal import Locks
package import Model
package import ServerConnection
internal import Workload

/// What stands in for Consul on a client without one: the servers' catalog, and the variables under `consul/kv`.
package final class BuiltInCatalog: Sendable {
  package let feed: CatalogFeed
  package let region: String
  private let servers: ServerLink
  private let local: Mutex<LocalServices>

  /// - Parameter vaultAddress: the URL of the client's default Vault; empty for none.
  package init(servers: ServerLink, feed: CatalogFeed, region: String, vaultAddress: String) {
    (self.servers, self.feed, self.region) = (servers, feed, region)
    local = Mutex(LocalServices(vaultAddress: vaultAddress))
  }

  /// This client's node.
  package var node: Identifier { servers.identity.id }

  /// Takes the name, datacenter and address of this client's node.
  package func describe(_ node: Node) {
    local.withLock { ($0.node, $0.httpAddress) = (CatalogNode(node), node.httpAddr) }
  }

  var localServices: LocalServices { local.withLock { $0 } }

  /// A key, or the keys with a prefix, when there is something newer than `index` or `wait` has passed.
  func entries(
    _ key: String, isPrefix: Bool, namespace: String, after index: UInt64, wait: Duration
  ) async throws(ClientError) -> NodeCatalogResponse {
    var request = NodeCatalogRequest()
    (request.namespace, request.key, request.isPrefix) = (namespace, key, isPrefix)
    (request.nodeID, request.secretID) = servers.credentials
    request.index = index
    request.wait = .seconds(wait.components.seconds)

    return try await ClientError.wrapping("read the catalog") {
      try await servers.blockingCall(ClientRPC.catalogKeys, request, timeout: wait + ServerLink.callTimeout)
    }
  }
}
