internal import Codec
internal import Model
internal import State
internal import Transport

/// What clients read for DNS and templates. This file has the catalog's keys, and its services and nodes as clients of
/// release 0.2 copy them. Later ones use `CatalogStreams`.
struct NodeQueries: Subsystem {
  let base: ServerBase
  let acl: ACLEndpoints
  let store: VariableEndpoints

  func catalogServices(_ request: NodeCatalogRequest) async throws -> NodeCatalogResponse {
    var (state, response) = try await news(in: .catalog, for: request, watching: [.table(.catalog)])
    // After a restore, what the client knows says nothing about this state.
    let known = request.index < state.restoredAt ? 0 : request.index
    for (name, offers) in state.catalog {
      response.names.append(name.text)
      if offers.modifyIndex > known { response.instances += state.catalogInstances(of: name.text) }
    }
    return response
  }

  func catalogNodes(_ request: NodeCatalogRequest) async throws -> NodeCatalogResponse {
    var (state, response) = try await news(in: .nodes, for: request, watching: [.table(.nodes)])
    response.nodes = state.catalogNodes
    return response
  }

  /// A node reads the keys of the namespaces whose allocations it runs.
  func catalogKeys(_ request: NodeCatalogRequest) async throws -> NodeCatalogResponse {
    let keys = CatalogKeys(namespace: request.namespace, key: request.key, isPrefix: request.isPrefix)
    var (state, response) = try await news(in: .variables, for: request, watching: keys.watchKeys)
    guard state.runs(namespace: request.namespace, on: request.nodeID) else {
      throw RPCError(.permissionDenied, "node \(request.nodeID) runs nothing of namespace \"\(request.namespace)\"")
    }
    do throws(ServerError) { response.entries = try await store.entries(keys, in: state) } catch {
      throw RPCError(error)
    }
    return response
  }

  /// Waits until `table` is newer than what the client knows, and returns the state with an answer that has its index.
  func news(
    in table: Table, for request: NodeCatalogRequest, watching keys: [WatchKey]
  ) async throws -> (StateReader, NodeCatalogResponse) {
    // The first answer decides what a task is started with, so this server must not be behind then.
    if request.index == 0 { try await confirmRead(isConsistent: false) }
    _ = try NodeAuthentication.node(request.nodeID, request.secretID, in: reader)
    @Sendable func index(_ state: StateReader) -> UInt64 { max(state.index(of: table), state.restoredAt) }
    let wait = min(max(request.wait, .zero), .minutes(5))
    let state = await reader(watching: keys, deadline: now + wait) { index($0) > request.index }
    return (state, NodeCatalogResponse.with { $0.index = index(state) })
  }
}
