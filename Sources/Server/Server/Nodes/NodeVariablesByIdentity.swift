internal import ACL
internal import Codec
internal import Model
internal import State

/// What templates and `secret` blocks read of variables when ACLs are on: what the task's identity may.
extension NodeQueries {
  func answerByIdentity(_ request: NodeVariablesRequest) async throws(ServerError) -> NodeVariablesResponse {
    guard let task = request.reader else { throw ServerError(.permissionDenied, "the request names no task") }

    let key = VariableKey(request.namespace, request.path)
    @Sendable func index(_ state: StateReader) -> UInt64 {
      let changed = request.isPrefix ? nil : state.variables[key]?.value.modifyIndex
      return max(changed ?? state.index(of: .variables), state.index(of: .aclPolicies), state.restoredAt)
    }
    let state = await reader(
      watching: [
        request.isPrefix ? .variables(withPrefix: key) : .variable(key), .table(.aclPolicies),
      ],
      deadline: now + min(request.wait, .minutes(5))
    ) { index($0) > request.index }
    let rights = workload(of: task, on: request.nodeID, in: state).flatMap { try? acl.caller(for: $0).rights }
    func allows(_ capability: Capability, _ key: VariableKey) -> Bool {
      rights?.allows(capability, on: key.namespace, path: key.path) == true
    }
    var response = NodeVariablesResponse()
    response.index = index(state)
    if request.isPrefix {
      let namespaces = request.namespace == "*" ? state.namespaces.map(\.1.value.name) : [request.namespace]
      for namespace in namespaces {
        let found = state.variables.from(VariableKey(namespace, key.path)).prefix {
          $0.key.namespace == namespace && $0.key.path.hasPrefix(key.path)
        }
        response.list += found.filter { allows(.variableList, $0.key) }.map { $0.value.value.metadata }
      }
    } else if allows(.variableRead, key) {
      response.variable = try await store.variable(key, in: state)
    } else {
      let job: String = state.job(JobKey(task.namespace, task.jobID))?.spec.value.identityID ?? task.jobID
      throw ServerError(
        .permissionDenied,
        "the identity of task \"\(task.task)\" may not read variable \(key): attach a policy that allows it with "
          + "`serai acl policy apply -namespace \(task.namespace) -job \(shellWord(job)) <name> <file>`")
    }
    return response
  }

  /// The task that asks, if it runs on the node.
  private func workload(of task: VariableReader, on node: Identifier, in state: StateReader) -> Workload? {
    let allocation = state.allocations(onNode: node).lazy.map(\.value).first { allocation in
      !allocation.isClientTerminal && allocation.jobKey == JobKey(task.namespace, task.jobID)
        && allocation.groupName == task.group && allocation.group?.tasks.contains { $0.name == task.task } == true
    }
    guard let allocation else { return nil }

    var workload = Workload()
    workload.namespace = task.namespace
    workload.jobID = allocation.job.value.identityID
    workload.group = task.group
    workload.task = task.task
    workload.allocationID = allocation.id
    return workload
  }
}
