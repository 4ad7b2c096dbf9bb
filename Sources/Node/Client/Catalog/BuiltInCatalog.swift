internal import Codec
internal import Model

/// What stands in for Consul on a client without one: the servers' catalog, and the variables under `consul/kv`.
final class BuiltInCatalog: Sendable {
  private struct Link: Sendable {
    let servers: ServerLink
    let node: Identifier
    let secretID: Identifier

    func call(
      _ method: String, _ question: NodeCatalogRequest = NodeCatalogRequest(), after index: UInt64, wait: Duration
    ) async throws(ClientError) -> NodeCatalogResponse {
      var request = question
      (request.nodeID, request.secretID) = (node, secretID)
      (request.index, request.wait) = (index, .seconds(wait.components.seconds))
      do {
        return try await servers.blockingCall(method, request, timeout: wait + ServerLink.callTimeout)
      } catch {
        throw ClientError(.system, "read the catalog: \(error)")
      }
    }
  }

  let services: CatalogMirror
  let nodes: CatalogMirror
  let region: String
  private let link: Link

  init(servers: ServerLink, node: Identifier, secretID: Identifier, region: String) {
    let link = Link(servers: servers, node: node, secretID: secretID)
    (self.link, self.region) = (link, region)
    services = CatalogMirror(pause: .milliseconds(100)) { index, wait throws(ClientError) in
      try await link.call(ClientRPC.catalogServices, after: index, wait: wait)
    }
    nodes = CatalogMirror(pause: .seconds(2)) { index, wait throws(ClientError) in
      try await link.call(ClientRPC.catalogNodes, after: index, wait: wait)
    }
  }

  /// This client's node.
  var node: Identifier { link.node }

  /// A key, or the keys with a prefix, when there is something newer than `index` or `wait` has passed.
  func entries(
    _ key: String, isPrefix: Bool, namespace: String, after index: UInt64, wait: Duration
  ) async throws(ClientError) -> NodeCatalogResponse {
    var request = NodeCatalogRequest()
    (request.namespace, request.key, request.isPrefix) = (namespace, key, isPrefix)
    return try await link.call(ClientRPC.catalogKeys, request, after: index, wait: wait)
  }

  /// The mesh whose instances are this catalog's.
  func makeMesh() -> BuiltInMesh {
    BuiltInMesh(servers: link.servers, node: link.node, secretID: link.secretID, region: region, services: services)
  }

  func stop() {
    services.stop()
    nodes.stop()
  }
}
