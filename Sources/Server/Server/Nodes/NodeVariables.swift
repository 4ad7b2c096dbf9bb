internal import Codec
internal import Model
internal import Scheduler
internal import State

/// What the templates of a node's tasks learn of variables.
extension NodeQueries {
  /// A variable, or a list of them, when there is something newer than the client knows.
  func variables(_ request: NodeVariablesRequest) async throws -> NodeVariablesResponse {
    // The first answer decides what a task is started with, so this server must not be behind then. Later it may be:
    // the next answer has what is new.
    if request.index == 0 { try await confirmRead(isConsistent: false) }
    _ = try NodeAuthentication.node(request.nodeID, request.secretID, in: reader)
    if request.wantsHalts { return halts(for: request) }

    var response: NodeVariablesResponse =
      configuration.acl.isEnabled ? try await answerByIdentity(request) : try await answer(request)

    // Whoever may read a variable may read what it was, unless it has been purged and made anew since.
    if request.wantsEarlier, let variable = response.variable,
      let stored = reader.variables[VariableKey(variable.namespace, variable.path)]?.value,
      stored.createIndex == variable.createIndex
    {
      response.earlier = await store.earlierVersions(of: stored).map(\.variable)
    }
    return response
  }

  /// The halted changes, and as the list the versions that the group holds on to. A node learns this only of the jobs that it runs.
  private func halts(for request: NodeVariablesRequest) -> NodeVariablesResponse {
    var response: NodeVariablesResponse = .init()
    guard let task = request.reader else { return response }

    let state: StateReader = reader
    let job: JobKey = .init(task.namespace, task.jobID)
    if state.allocations(onNode: request.nodeID).contains(where: { $0.value.jobKey == job }) {
      response.halted = TemplateRollouts.changesToAvoid(inGroup: task.group, of: job, in: state)
      response.list = TemplateRollouts.heldVersions(inGroup: task.group, of: job, on: request.nodeID, in: state).map {
        held in
        var version: VariableMetadata = .init()
        version.namespace = held.namespace
        version.path = held.path
        version.modifyIndex = held.modifyIndex
        return version
      }
    }
    return response
  }

  private func answer(_ request: NodeVariablesRequest) async throws(ServerError) -> NodeVariablesResponse {
    let key = VariableKey(request.namespace, request.path)
    let isForAll = request.isPrefix && request.namespace == "*"
    @Sendable func namespaces(_ state: StateReader) -> Set<String> {
      let active = state.activeNamespaces(on: request.nodeID)
      return isForAll ? active : active.intersection([request.namespace])
    }
    @Sendable func index(_ state: StateReader) -> UInt64 {
      guard !namespaces(state).isEmpty else { return 1 }
      // An allocation of a further namespace makes that one's variables visible.
      let arrived = isForAll ? state.allocations(onNode: request.nodeID).map(\.value.createIndex).max() : nil
      let changed = request.isPrefix ? nil : state.variables[key]?.value.modifyIndex
      return max(changed ?? state.index(of: .variables), state.restoredAt, arrived ?? 0)
    }
    let state = await reader(
      watching: [request.isPrefix ? .variables(withPrefix: key) : .variable(key), .nodeAllocations(request.nodeID)],
      deadline: now + min(request.wait, .minutes(5))
    ) { index($0) > request.index }
    var response = NodeVariablesResponse()
    response.index = index(state)
    for namespace in namespaces(state).sorted() {
      if request.isPrefix {
        let found = state.variables.from(VariableKey(namespace, key.path)).prefix {
          $0.key.namespace == namespace && $0.key.path.hasPrefix(key.path)
        }
        response.list += found.map { $0.value.value.metadata }
      } else {
        response.variable = try await store.variable(key, in: state)
      }
    }
    return response
  }
}

extension StateReader {
  /// The namespaces that have allocations on a node. What is being stopped counts: its tasks may still need their
  /// templates.
  fileprivate func activeNamespaces(on node: Identifier) -> Set<String> {
    Set(allocations(onNode: node).lazy.filter { !$0.value.isClientTerminal }.map { $0.value.jobKey.namespace })
  }
}
