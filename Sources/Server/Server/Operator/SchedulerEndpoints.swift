public import Codec
public import Model
public import State

/// Requests about the scheduler, the autoscaler and garbage collection.
extension OperatorEndpoints {
  /// Replaces the scheduler's configuration; with `expectedIndex` only if it is still at that index.
  public func setSchedulerConfiguration(
    _ configuration: SchedulerConfiguration, expectedIndex: UInt64?
  ) async throws(ServerError) -> UInt64 {
    var payload = SchedulerConfigurationUpdate()
    payload.configuration = configuration
    if configuration.schedulerAlgorithm.isEmpty { payload.configuration.schedulerAlgorithm = "binpack" }
    if let problem = SchedulerConfiguration.problem(withAlgorithm: payload.configuration.schedulerAlgorithm) {
      throw ServerError(.invalid, problem)
    }
    payload.expectedIndex = expectedIndex
    if let problem = configuration.batchQueue?.problem { throw ServerError(.invalid, problem) }
    return try await core.propose { [payload] state throws(ServerError) in
      var payload: SchedulerConfigurationUpdate = payload
      // Nomad's tools do not know the queue, and must not reset it.
      payload.configuration.batchQueue = configuration.batchQueue ?? state.schedulerConfiguration.batchQueue
      return .schedulerConfiguration(payload)
    }.index
  }

  /// Removes evaluations. The scheduler has to be paused, so that none of them is worked on meanwhile; allocations stay.
  public func deleteEvaluations(_ ids: [Identifier]) async throws(ServerError) -> UInt64 {
    try await core.propose { state throws(ServerError) in
      guard state.schedulerConfiguration.pauseEvalBroker else {
        throw ServerError(
          .invalid,
          "eval broker is enabled; eval broker must be paused to delete evals: "
            + "`serai operator scheduler set-config -pause-eval-broker=true`")
      }
      for id in ids {
        guard state.evaluation(id) != nil else { throw ServerError(.notFound, "eval not found: \(id)") }
        if state.allocations(ofEvaluation: id).contains(where: { !$0.value.isTerminal }) {
          throw ServerError(.conflict, "unsafe to delete: evaluation \(id) has running allocations")
        }
      }
      return .reaping(Reaping.with { $0.evaluations = ids })
    }.index
  }

  /// Removes everything that nothing refers to any more.
  public func collectGarbage() async throws(ServerError) { try await core.collectGarbage() }

  /// Commits an event of a cluster policy.
  public func record(_ update: ClusterScalingUpdate) async throws(ServerError) {
    await catchUp(to: try await core.propose(.clusterScaling(update)).index)
  }

}
