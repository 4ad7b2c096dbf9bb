import Codec
import Model
package import State

// An allocation holds its ports, memory and volumes until its node reports that it has ended. So a placement can fail now and
// succeed a few seconds later without anybody's help: after `job stop`, or in an update on a full node. Only the scheduler can
// tell that from a lasting shortage, so it is run on a copy of the state in which those allocations have ended.

extension DryRun {
  /// Whether all of the job will be placed once the allocations that are on their way out have ended.
  package func fitsAfterStops(_ job: StoredJob) -> Bool {
    let leaving = stoppingAllocations + allocationsBeingReplaced(of: job)
    guard !leaving.isEmpty else { return false }

    var future = self
    do {
      try future.end(leaving, inPlanOf: job)
    } catch {
      assertionFailure("the state refused to end its own allocations: \(error)")
      return false
    }

    let waits = future.waits(of: future.cluster.state.reader.job(job.key) ?? job)
    return !waits.byGroup.values.joined().contains(where: \.isOfPlacement)
  }

  /// Stops a job in the copy, and frees what it and other stopping allocations hold.
  package mutating func leaveOut(_ key: JobKey) throws(StateError) {
    guard let job = cluster.state.reader.job(key), !job.isStopped else { return }

    var entry = JobDeregistration()
    entry.namespace = key.namespace
    entry.jobID = key.id
    try apply(.jobDeregistration(entry))

    _ = try run(job.spec.value, because: .jobDeregister)
    try end(stoppingAllocations, inPlanOf: job)
  }

  /// - Parameter job: the job of those allocations that have not been told to stop yet.
  private mutating func end(_ leaving: [StoredAllocation], inPlanOf job: StoredJob) throws(StateError) {
    var plan = PlanResult()
    plan.namespace = job.key.namespace
    plan.jobID = job.key.id
    plan.jobVersion = job.spec.value.version ?? 0
    var reports = AllocationClientUpdates()

    for allocation in leaving {
      var stop = AllocationChange()
      stop.id = allocation.id
      stop.desiredStatus = .stop
      if !allocation.isServerTerminal { plan.changes.append(stop) }

      var report = AllocationStatusChange()
      report.id = allocation.id
      report.sequence = allocation.reportSequence
      report.clientStatus = .complete
      reports.updates.append(report)
    }

    if !plan.changes.isEmpty { try apply(.planResult(plan)) }
    if !reports.updates.isEmpty { try apply(.allocationClientUpdates(reports)) }
  }

  /// Of all jobs. A silent node reports no end, and neither does a task that hangs.
  private var stoppingAllocations: [StoredAllocation] {
    let state = cluster.state.reader
    return cluster.state.columns.held.joined().filter(\.isStopping)
      .compactMap { state.allocation($0.id)?.value }
      .filter { $0.contact(in: state) == .heard && cluster.now - $0.modifyTime < Readiness.defaultDeadline }
  }

  /// The old allocations of the groups whose rolling update is under way.
  private func allocationsBeingReplaced(of job: StoredJob) -> [StoredAllocation] {
    let state = cluster.state.reader
    guard let deployment = state.currentDeployment(ofJob: job.key), deployment.status == .running else { return [] }

    let live = state.allocations(ofJob: job.key).map(\.value).filter { !$0.isTerminal }
    let advancing = Set(
      live.filter { $0.runs(job.spec.value) && deployment.taskGroups[$0.groupName]?.awaitsPromotion == false }
        .map(\.groupName))
    return live.filter { !$0.runs(job.spec.value) && advancing.contains($0.groupName) }
  }
}
