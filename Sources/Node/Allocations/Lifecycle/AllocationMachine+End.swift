internal import Codec
package import Model

/// How an allocation has ended, and what the servers are told of that.
extension AllocationMachine {
  /// Why it has ended, as far as the node can tell; nil while a task has not.
  package var endCause: EndCause? {
    switch status.status {
    case .failed: isStandby ? .preparationFailed : .failed
    case .complete where ranOutOfTime: .timedOut
    case .complete: wasCutShort ? .stopped : .succeeded
    case .pending, .running, .lost, .unknown: nil
    }
  }

  /// Whether a task was killed whose end the result depends on. When a leader ends, the job itself has the others killed.
  private var wasCutShort: Bool {
    let working: [Member] = members.values.filter { $0.stage != .poststop }
    if working.contains(where: { $0.isLeader && $0.machine.hasSucceeded }) { return false }

    let mains: [Member] = working.filter { $0.stage == .main }
    return (mains.isEmpty ? working : mains).contains(where: \.machine.wasCutShort)
  }

  /// The report of its status, its cause and its tasks' states.
  /// - Parameter record: the allocation with its job, as the servers last sent it.
  package func report(for record: Allocation) -> AllocationClientUpdate {
    var update: AllocationClientUpdate = .init()
    update.id = record.id

    // An earlier agent reported the end but could not store it. What ended here since then is no result.
    let hasResult: Bool = record.clientStatus == .complete || record.clientStatus == .failed
    if hasResult, finished, stopAsked, wasCutShort {
      update.clientStatus = record.clientStatus
      update.clientDescription = record.clientDescription
      update.endCause = record.endCause
      update.taskStates = record.taskStates
      return update
    }

    (update.clientStatus, update.clientDescription) = status
    update.endCause = endCause
    update.taskStates = members.mapValues(\.machine.state)
    update.condition.isVerifying = verification != nil
    addPreparation(to: &update)

    // Unfinished work is `complete` only if somebody asked to stop it. Otherwise it is lost, and so replaced at once,
    // whatever its `reschedule` block says.
    let isBatch: Bool = record.job?.type == .batch || record.job?.type == .sysbatch
    let isStillWanted: Bool = record.desiredStatus == .run || isBatch && record.clientStatus == .lost
    if update.endCause == .stopped, isStillWanted {
      update.clientStatus = .lost
      update.clientDescription = StatusText.interrupted
      update.endCause = .interrupted
    }
    return update
  }
}
