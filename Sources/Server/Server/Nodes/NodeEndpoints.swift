public import Codec
internal import Log
public import Model
internal import Replica
internal import Scheduler
internal import State

/// Requests about nodes.
public struct NodeEndpoints: Subsystem {
  /// What the parts of a server share.
  public let base: ServerBase
  let clients: ConnectedClients

  /// Begins, changes or ends the drain of a node.
  /// - Returns: the evaluations that it made, and the index of the change.
  public func drain(_ id: Identifier, _ request: NodeUpdateDrainRequest) async throws(ServerError)
    -> (evaluations: [Identifier], index: UInt64)
  {
    if request.drainSpec != nil { try await forgetMoveProblems(onNode: id) }

    let now = now
    let applied = try await core.propose { state throws(ServerError) in
      guard let node = state.node(id)?.value else { throw ServerError(.notFound, "node not found") }
      var payload = NodeDrainUpdate()
      payload.node = id
      payload.meta = request.meta
      // Why it was begun stays known beside why it was changed or ended. The autoscaler knows its own drains by that.
      if node.drainStrategy != nil, var known = node.lastDrain?.meta {
        known[DrainMetadata.reopeningKey] = nil
        payload.meta = known.merging(request.meta) { $1 }
      }
      if let spec = request.drainSpec {
        var strategy = DrainStrategy()
        strategy.deadline = spec.deadline
        strategy.ignoreSystemJobs = spec.ignoreSystemJobs
        strategy.startedAt = node.drainStrategy?.startedAt ?? now
        if spec.deadline > .zero { strategy.forceDeadline = now + spec.deadline }
        payload.strategy = strategy
      } else {
        payload.markEligible = request.markEligible
        // What the node could run again, system jobs above all, is looked at now.
        if request.markEligible { payload.evaluations = systemEvaluations(for: id, state) }
      }
      return .nodeDrainUpdate(payload)
    }
    return (applied.newEvaluations, applied.index)
  }

  /// At its deadline a drain gives up on the volumes that have a problem, which must not be that of an earlier move.
  private func forgetMoveProblems(onNode node: Identifier) async throws(ServerError) {
    for item in reader.data(onNode: node) where item.migrates && item.move == nil && !item.problem.isEmpty {
      _ = try await core.propose { state throws(ServerError) in
        var change = HostVolumeChange()
        change.volume = try HostVolumeEndpoints.hostVolume(item.id, item.namespace, in: state)
        change.volume?.moveProblem = ""
        return .hostVolumeChange(change)
      }
    }
  }

  /// Drains the node of a client that is about to leave, tells it whether that is done, or reopens the node after its return.
  func drain(_ request: NodeDrainRequest) async throws(ServerError) -> NodeDrainResponse {
    // A leader that is new may not know yet that the drain has begun.
    try await confirmRead(isConsistent: false)
    _ = try NodeAuthentication.node(request.nodeID, request.secretID, in: reader)
    let node: Node? = reader.node(request.nodeID)?.value
    let isClosedByItself: Bool = node?.lastDrain?.meta[DrainMetadata.reopeningKey] != nil

    var drain = NodeUpdateDrainRequest()
    if let spec = request.drainSpec {
      drain.drainSpec = spec
      drain.meta = ["message": "the client agent leaves"]
      // Servers that read only an older format would not remove the key.
      if isClosedByItself || node?.schedulingEligibility == .eligible, reader.logFormat >= LogFormat.safeDefaults {
        drain.meta[DrainMetadata.reopeningKey] = "true"
      }
      _ = try await self.drain(request.nodeID, drain)
    } else if request.hasReturned, isClosedByItself {
      drain.markEligible = true
      _ = try await self.drain(request.nodeID, drain)
    }
    return .with { $0.isDrained = reader.node(request.nodeID)?.value.drainStrategy == nil }
  }

  /// Says whether new work may be placed on a node.
  public func setEligibility(_ id: Identifier, _ eligibility: NodeEligibility) async throws(ServerError) -> UInt64 {
    try await core.propose { state throws(ServerError) in
      guard state.node(id) != nil else { throw ServerError(.notFound, "node not found") }
      var payload = NodeEligibilityUpdate()
      payload.node = id
      payload.eligibility = eligibility
      if eligibility == .eligible { payload.evaluations = systemEvaluations(for: id, state) }
      return .nodeEligibilityUpdate(payload)
    }.index
  }

  /// Evaluates every job that has something on a node, and the system jobs.
  public func evaluateNode(_ id: Identifier) async throws(ServerError) -> (evaluations: [Identifier], index: UInt64) {
    guard reader.node(id) != nil else { throw ServerError(.notFound, "node not found") }
    let applied = try await core.propose { state throws(ServerError) in
      var payload = EvaluationUpdate()
      var random = RandomSource()
      payload.evaluations = nodeEvaluations(id, state, random: &random.bits) + systemEvaluations(for: .none, state)
      return .evaluationUpdate(payload)
    }
    return (applied.newEvaluations, applied.index)
  }

  /// Gives up the silent nodes whose replacement is on hold.
  public func endHold() async throws(ServerError) -> (nodes: [Identifier], index: UInt64) {
    let applied = try await core.propose { state throws(ServerError) in
      var random: RandomSource = .init()
      return .nodeStatusUpdate(.endingHold(in: state, random: &random.bits))
    }

    var nodes: [Identifier] = []
    for case .node(let node) in applied.changes.records { nodes.append(node.value.id) }
    return (nodes, applied.index)
  }

  /// Forgets a node; what it ran is replaced elsewhere.
  /// - Parameter force: revokes the pass even of a node that the servers do not know, such as one that joined after a snapshot.
  /// - Returns: in `lostData`, the volumes and disks of which the node had, or may have had, the only copy.
  public func purgeNode(_ id: Identifier, force: Bool = false) async throws(ServerError)
    -> (evaluations: [Identifier], index: UInt64, lostData: [NodeData])
  {
    let lostData = await clients.data(onNode: id).filter { $0.role != .spare }
    let lastPassExpiry = now + Node.passLifetime
    let applied = try await core.propose { state throws(ServerError) in
      // Without a CA there are no passes.
      let hasPasses: Bool = state.clusterCA != nil
      guard state.node(id) != nil || state.isCollected(id) || force && hasPasses else {
        let advice: String = hasPasses ? ": to keep out a node that a restore has forgotten, add ?force=true" : ""
        throw ServerError(.notFound, "node not found" + advice)
      }

      var payload = NodeDeregistration()
      payload.nodes = [id]
      if hasPasses { payload.revokedUntil = lastPassExpiry }
      var random = RandomSource()
      payload.evaluations = nodeEvaluations(id, state, random: &random.bits)
      return .nodeDeregistration(payload)
    }

    for item in lostData {
      logger.warn("purged a node with data", ["node_id": "\(id)", "data": item.title, "copy": item.role.rawValue])
    }
    return (applied.newEvaluations, applied.index, lostData)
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

/// One evaluation for every job that wants an instance on each node.
func systemEvaluations(for node: Identifier, _ state: StateReader) -> [Evaluation] {
  var random = SystemRandomNumberGenerator()
  return systemEvaluations(for: node, state, random: &random)
}
