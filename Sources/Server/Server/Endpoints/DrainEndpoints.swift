public import Codec
public import Model
internal import State

/// Requests about emptying nodes.
extension Server {
  /// Begins, changes or ends the drain of a node.
  /// - Returns: the evaluations that it made, and the index of the change.
  public func drain(_ id: Identifier, _ request: NodeUpdateDrainRequest) async throws(ServerError)
    -> (evaluations: [Identifier], index: UInt64)
  {
    let now = now
    let applied = try await core.propose { state throws(ServerError) in
      guard let node = state.node(id)?.value else { throw ServerError(.notFound, "node not found") }
      var payload = NodeDrainUpdate()
      payload.node = id
      payload.meta = request.meta
      if let spec = request.drainSpec {
        var strategy = DrainStrategy()
        strategy.deadline = spec.deadline
        strategy.ignoreSystemJobs = spec.ignoreSystemJobs
        strategy.startedAt = node.drainStrategy?.startedAt ?? now
        if spec.deadline > .zero { strategy.forceDeadline = now + spec.deadline }
        payload.strategy = strategy
      } else {
        payload.markEligible = request.markEligible
        // Why it was begun stays known beside why it was ended.
        if node.drainStrategy != nil, let known = node.lastDrain?.meta {
          payload.meta = known.merging(request.meta) { $1 }
        }
        // What the node could run again, system jobs above all, is looked at now.
        if request.markEligible { payload.evaluations = systemEvaluations(state) }
      }
      return .nodeDrainUpdate(payload)
    }
    return (applied.newEvaluations, applied.index)
  }

  /// Drains the node of a client that is about to leave, or tells it whether that is done.
  func drain(_ request: NodeDrainRequest) async throws(ServerError) -> NodeDrainResponse {
    // A leader that is new may not know yet that the drain has begun.
    try await confirmRead(isConsistent: false)
    _ = try NodeAuthentication.node(request.nodeID, request.secretID, in: reader)
    if let spec = request.drainSpec {
      var drain = NodeUpdateDrainRequest()
      drain.drainSpec = spec
      drain.meta = ["message": "the client agent leaves"]
      _ = try await self.drain(request.nodeID, drain)
    }
    var response = NodeDrainResponse()
    response.isDrained = reader.node(request.nodeID)?.value.drainStrategy == nil
    return response
  }
}

extension ServerCore.Applied {
  /// The evaluations that the entry has made.
  var newEvaluations: [Identifier] {
    changes.records.compactMap { record -> Identifier? in
      guard case .evaluation(let evaluation) = record, evaluation.value.createIndex == index else { return nil }
      return evaluation.value.id
    }
  }
}
