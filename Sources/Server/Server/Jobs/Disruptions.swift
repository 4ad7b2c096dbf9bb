internal import Async
internal import Codec
internal import Explain
internal import Locks
public import Model
internal import Scheduler
public import State

/// Voluntary disruptions that an operator asks for.
extension DryRuns {
  /// Which allocations may be restarted now. It is decided on the leader's state, so it sees what updates and drains have begun.
  /// - Parameter reserves: whether the batch uses the disruption budget from now on, and not only once its nodes report the restart.
  public func restartBatch(_ request: RestartBatchRequest, of key: JobKey, reserves: Bool) async throws(ServerError)
    -> RestartBatch
  {
    guard request.batchSize >= 1 else {
      throw ServerError(.invalid, "BatchSize is \(request.batchSize); it must be at least 1")
    }

    @Sendable func batch(in state: StateReader) throws(ServerError) -> RestartBatch {
      guard let job = state.job(key) else { throw ServerError(.notFound, "job not found") }
      return RestartBatch(request, of: job, state)
    }

    if reserves { try await withdrawRestartGrants(of: request.finished, in: key) }

    // A command that waits asks several times a second, which must not cost an entry of the log each.
    let preview: RestartBatch = try await run { dryRun, _ throws(ServerError) in
      try batch(in: dryRun.cluster.state.reader)
    }
    guard reserves, !preview.allocations.isEmpty else { return preview }

    // A drain or an update may have taken the budget since.
    let granted: Mutex<RestartBatch> = Mutex(preview)
    _ = try await core.propose { state throws(ServerError) in
      let answer: RestartBatch = try batch(in: state)
      granted.withLock { $0 = answer }

      var grant: AllocationTransitions = .init()
      grant.allocations = answer.allocations
      grant.grantsRestart = true
      return .allocationTransitions(grant)
    }
    return granted.withLock { $0 }
  }

  private func withdrawRestartGrants(of allocations: [Identifier], in key: JobKey) async throws(ServerError) {
    @Sendable func granted(_ state: StateReader) -> [Identifier] {
      allocations.filter { state.allocation($0).map { $0.value.jobKey == key && $0.value.hasRestartGrant } == true }
    }
    if granted(reader).isEmpty { return }

    _ = try await core.propose { state in
      var withdrawal: AllocationTransitions = .init()
      withdrawal.allocations = Set(granted(state)).sorted()
      withdrawal.grantsRestart = false
      return .allocationTransitions(withdrawal)
    }
  }

  /// Plans the moves, and requests them unless it is a dry run.
  /// - Parameter mayRead: whether the caller may see the allocations of a namespace.
  public func rebalance(_ request: RebalanceRequest, namespace: String, mayRead: (String) -> Bool)
    async throws(ServerError) -> RebalanceResponse
  {
    let moves: [RebalancingMove] = try await run { dryRun, cancellation throws(ServerError) in
      let jobs: [JobKey] = try request.selectedJobs(in: namespace, dryRun.cluster.state.reader)
      do throws(StateError) { return try dryRun.rebalance(jobs) { cancellation.isCancelled } } catch {
        throw ServerError(error)
      }
    }

    var response: RebalanceResponse = .init()
    for move in moves {
      if !request.isDryRun { try await begin(move) }
      guard mayRead(move.allocation.jobKey.namespace) else {
        response.hidden += 1
        continue
      }

      var listed: RebalanceResponse.Move = .init()
      listed.allocationID = move.allocation.id
      listed.namespace = move.allocation.jobKey.namespace
      listed.jobID = move.allocation.jobKey.id
      listed.name = move.allocation.name
      listed.fromNode = move.allocation.nodeName
      listed.toNode = reader.node(move.target)?.value.name ?? ""
      response.moves.append(listed)
    }
    return response
  }

  private func begin(_ move: RebalancingMove) async throws(ServerError) {
    _ = try await core.propose { state in
      // What a drain or an update has got to since the plan is left to that.
      guard state.allocation(move.allocation.id)?.value.allocModifyIndex == move.allocation.allocModifyIndex else {
        return .allocationTransitions(AllocationTransitions())
      }

      var random: SystemRandomNumberGenerator = .init()
      return .allocationTransitions(move.request(random: &random))
    }
  }
}

extension RebalanceRequest {
  fileprivate func selectedJobs(in namespace: String, _ state: StateReader) throws(ServerError) -> [JobKey] {
    guard nodePool.isEmpty || state.nodePool(nodePool) != nil else {
      throw ServerError(.notFound, "node pool \"\(nodePool)\" does not exist")
    }

    for id in jobs {
      guard let job = state.job(JobKey(namespace, id)) else {
        throw ServerError(.notFound, "job \"\(id)\" does not exist in namespace \"\(namespace)\"")
      }
      guard job.spec.value.type == .service else {
        throw ServerError(.invalid, "job \"\(id)\" is no service; only services are rebalanced")
      }
    }

    let keys: [JobKey] = jobs.isEmpty ? state.jobs.map(\.key) : Set(jobs).map { JobKey(namespace, $0) }
    return keys.filter { key in
      nodePool.isEmpty || nodePool == "all" || state.job(key)?.spec.value.nodePool ?? "default" == nodePool
    }
  }
}
