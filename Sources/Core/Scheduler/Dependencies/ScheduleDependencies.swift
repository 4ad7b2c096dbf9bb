import Codec
import Model
import State

extension SchedulingRun {
  /// Schedules what the job's dependencies let start.
  mutating func schedule(behind gate: DependencyGate, random: inout RandomBits) -> SchedulingResult {
    let known: DependencyProgress? = state.job(key)?.dependencies?.value
    let active: Deployment? = latestDeployment.flatMap { $0.isActive ? $0 : nil }
    for group in job?.value.taskGroups ?? [] {
      if let reason = gate.waitReason(of: group) { waits.add(reason, to: group.name) }
    }
    if gate.holdsJob {
      goBack(to: gate.progress.precedingVersion.flatMap { continues(version: $0) ? $0 : nil })
      let begun: Set<String> = Set(
        state.allocations(ofJob: key).filter { [job] in job?.value.isLongRunning == true || $0.value.job === job }
          .map(\.value.groupName))
      heldGroups = Set((job?.value.taskGroups ?? []).filter { $0.dependency != nil }.map(\.name)).subtracting(begun)
    } else {
      heldGroups = gate.heldGroups
    }
    blockedDescription = gate.wait
    if gate.progress.failed != known?.failed || evaluation.triggeredBy == .jobRegister { failure = gate.failure }
    var result: SchedulingResult = schedule(random: &random)
    if gate.progress != known { result.plan.dependencies = gate.progress }
    if gate.holdsJob, let active {
      result.plan.deploymentUpdates.append(
        DeploymentStatusChange(active.id, .cancelled, "Cancelled due to newer version of job"))
    }
    return result
  }

  /// Whether an earlier version is still scheduled while the current version waits. Batch work that has never left the queue
  /// is not: it would run with the mistake that the user has corrected, and then the current version would run too.
  private func continues(version: UInt64) -> Bool {
    guard let earlier = state.job(key)?.version(version)?.spec.value, !earlier.isLongRunning else { return true }

    return state.allocations(ofJob: key).contains { !$0.value.isTerminal || $0.value.runs(earlier) }
  }
}
