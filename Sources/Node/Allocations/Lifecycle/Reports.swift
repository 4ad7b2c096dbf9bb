internal import Codec
package import Model

extension AllocationMachine {
  /// The health verdict to report; nil while there is none.
  package func deploymentStatus(for record: Allocation) -> AllocDeploymentStatus? {
    guard let health, let verdict = health.verdict else { return nil }
    var status: AllocDeploymentStatus = record.deploymentStatus ?? .init()
    status.healthy = verdict
    status.timestamp = health.decidedAt
    return status
  }
}

extension AllocationClientUpdate {
  /// Whether the servers' record may lack what only the client knows, because a report got lost with an earlier agent.
  package func disagrees(with record: Allocation) -> Bool {
    // The record does not show how far a standby, a resize or a template rollout is.
    let isUnverifiable: Bool =
      record.isStandby || condition.refusesResize || condition.templates != nil
      || record.imageDigests != condition.images
    if isUnverifiable, !clientStatus.isTerminal { return true }

    let awaitsDiskReport: Bool = [.move, .copy, .create].contains(record.diskOrder?.action)
    if awaitsDiskReport, condition.disk != nil { return true }

    func progress(_ task: TaskState) -> [String] { [task.state.rawValue, String(task.restarts)] }
    let lacksVerdict: Bool = deploymentStatus?.healthy != nil && record.deploymentStatus?.healthy == nil
    return record.clientStatus != clientStatus || lacksVerdict
      || record.taskStates.mapValues(progress) != taskStates.mapValues(progress)
  }
}

extension Allocation {
  /// Whether the servers count on data that its tasks have written.
  package var hasUsedItsDisk: Bool { diskOrder?.action == .use && taskStates.values.contains { !$0.startedAt.isZero } }

  /// Whether one that its node has nothing of has ended there since the snapshot that was restored. The report of that may still
  /// arrive, and would hide a second run.
  package func hasEndedSinceSnapshot(isRolledBack: Bool) -> Bool {
    let wasPaused: Bool = clientStatus == .pending && taskStates.values.contains { !$0.startedAt.isZero }
    return isRolledBack && (clientStatus == .running || wasPaused)
  }

  /// The report of a node that has nothing of the allocation and will not start it. One that is still wanted is lost, and so
  /// replaced at once.
  package var reportOfAbsence: AllocationClientUpdate {
    let isWanted: Bool = desiredStatus == .run

    var update: AllocationClientUpdate = .init()
    update.id = id
    update.clientStatus = isWanted ? .lost : .complete
    update.clientDescription = isWanted ? StatusText.interrupted : StatusText.stoppedBeforeStart
    update.endCause = isWanted ? .interrupted : .stopped
    update.taskStates = taskStates
    return update
  }
}
