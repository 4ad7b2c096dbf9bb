import Codec
import Model
import State

/// A region's deployment in a multiregion rollout, up to its first placement. From then on it is scheduled like any other.
extension SchedulingRun {
  /// Until it is the region's turn, the version before is kept running: lost and failed allocations are replaced, and nothing
  /// is updated.
  mutating func maintainPrecedingVersion(while held: Deployment, random: inout RandomBits) -> SchedulingResult {
    for group in job?.value.taskGroups ?? [] { waits.add(.region(held), to: group.name) }
    goBack(to: held.precedingVersion)
    var result: SchedulingResult = schedule(random: &random)
    if !result.plan.evaluations.isEmpty, held.isActive { result.plan.evaluations[0].deploymentID = held.id }
    return result
  }

  /// Makes this a run for an earlier version, or for none.
  mutating func goBack(to version: UInt64?) {
    job = version.flatMap { state.job(key)?.version($0)?.spec }
    plan.jobVersion = job?.value.version ?? 0
    latestDeployment = job.map { ended(deploymentOf: $0.value) }
  }

  /// A version's deployment as one that has ended, so that none is continued or begun. One that was cut short counts as
  /// failed: what it had not updated stays as it is.
  private func ended(deploymentOf job: Job) -> Deployment {
    let found: Deployment? = state.deployments(ofJob: key).map(\.value).first {
      $0.jobVersion == job.version && $0.jobCreateIndex == job.createIndex
    }
    var deployment: Deployment = found ?? Deployment()
    (deployment.jobVersion, deployment.jobCreateIndex) = (job.version ?? 0, job.createIndex ?? 0)
    let isComplete: Bool = deployment.taskGroups.values.allSatisfy {
      $0.healthyAllocs >= $0.desiredTotal && ($0.desiredCanaries == 0 || $0.promoted)
    }
    deployment.status = deployment.status == .successful || isComplete ? .successful : .failed
    return deployment
  }

  /// The first evaluation in the region's turn. It is scheduled as if the version had no deployment yet, and the one that this
  /// would create takes the identity of the waiting one.
  mutating func begin(_ waiting: Deployment, random: inout RandomBits) -> SchedulingResult {
    latestDeployment = state.deployments(ofJob: key).map(\.value).filter { $0.id != waiting.id && !$0.isHeld }
      .max { $0.createIndex < $1.createIndex }
    var result: SchedulingResult = schedule(random: &random)
    var deployment: Deployment = waiting
    deployment.taskGroups = result.plan.deployment?.taskGroups ?? [:]
    // With no health to wait for, the region is done at once.
    deployment.status = result.plan.deployment?.status ?? .blocked
    deployment.statusDescription = result.plan.deployment?.statusDescription ?? Deployment.blockedDescription
    (result.plan.deployment, result.plan.deploymentID) = (deployment, deployment.id)
    if !result.plan.evaluations.isEmpty { result.plan.evaluations[0].deploymentID = deployment.id }
    return result
  }
}
