internal import Codec
internal import Model
internal import State
internal import Transport

/// What clients read for templates. This file has the catalog's keys; `CatalogStreams` has its services and nodes.
struct NodeQueries: Subsystem {
  let base: ServerBase
  let acl: ACLEndpoints
  let store: VariableEndpoints

  /// Waits for keys that are newer than what the client knows. A node reads those of the namespaces whose allocations it runs.
  func catalogKeys(_ request: NodeCatalogRequest) async throws -> NodeCatalogResponse {
    // The first answer decides what a task is started with, so this server must not be behind then.
    if request.index == 0 { try await confirmRead(isConsistent: false) }
    _ = try NodeAuthentication.node(request.nodeID, request.secretID, in: reader)

    @Sendable func index(_ state: StateReader) -> UInt64 { max(state.index(of: .variables), state.restoredAt) }
    let keys = CatalogKeys(namespace: request.namespace, key: request.key, isPrefix: request.isPrefix)
    let wait = min(max(request.wait, .zero), .minutes(5))
    let state = await reader(watching: keys.watchKeys, deadline: now + wait) { index($0) > request.index }
    guard state.runs(namespace: request.namespace, on: request.nodeID) else {
      throw RPCError(.permissionDenied, "node \(request.nodeID) runs nothing of namespace \"\(request.namespace)\"")
    }

    var response = NodeCatalogResponse()
    response.index = index(state)
    do throws(ServerError) { response.entries = try await store.entries(keys, in: state) } catch {
      throw RPCError(error)
    }
    return response
  }
}
