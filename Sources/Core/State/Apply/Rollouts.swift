// A region's part in a multiregion rollout: its deployment is pending, initializing, running, blocked and then successful.

import Codec
public import Model

extension State {
  /// The deployment that a registration begins, still without its version; nil unless it brings a new rollout.
  func pendingDeployment(for payload: JobRegistration) -> Deployment? {
    guard let rollout = payload.rolloutID else { return nil }
    let key = JobKey(payload.job.namespace ?? "default", payload.job.id)
    let current: Deployment? = reader.currentDeployment(ofJob: key)
    if current?.rolloutID == rollout, reader.job(key)?.isUnchanged(by: payload.job) == true { return nil }
    var deployment = Deployment()
    (deployment.id, deployment.namespace, deployment.jobID) = (payload.deploymentID, key.namespace, key.id)
    (deployment.isMultiregion, deployment.rolloutID, deployment.isHeld) = (true, rollout, true)
    deployment.precedingVersion =
      current?.isHeld == true ? current?.precedingVersion : reader.job(key)?.spec.value.version
    (deployment.status, deployment.statusDescription) = (.pending, "Deployment is pending, waiting for other regions")
    deployment.evalPriority = payload.evaluations.first?.priority ?? 50
    for group in payload.job.taskGroups where group.count != 0 {
      guard let update = group.update ?? payload.job.update, (update.maxParallel ?? 1) > 0 else { continue }
      var state = DeploymentState()
      state.autoRevert = update.autoRevert ?? false
      state.desiredTotal = payload.job.type == .system ? 0 : group.count ?? 1
      deployment.taskGroups[group.name] = state
    }
    return deployment
  }

  /// Stores a pending deployment for the job's current version, in the place of any active one.
  mutating func begin(_ pending: Deployment, _ changes: inout Changes) {
    let key = JobKey(pending.namespace, pending.jobID)
    guard let job = reader.job(key) else { return }
    for earlier in reader.deployments(ofJob: key) where earlier.value.isActive {
      let change = DeploymentStatusChange(earlier.value.id, .cancelled, "Cancelled due to newer version of job")
      setStatus(change, &changes)
    }
    var deployment: Deployment = pending
    deployment.jobVersion = job.spec.value.version ?? 0
    deployment.jobCreateIndex = job.spec.value.createIndex ?? 0
    (deployment.jobModifyIndex, deployment.jobSpecModifyIndex) = (reader.index, reader.index)
    put(deployment, &changes)
  }
}

extension Deployment {
  /// Changes the status. A multiregion deployment succeeds in two steps: the first only blocks it.
  mutating func take(_ update: DeploymentStatusChange) {
    let isBlocked: Bool = isMultiregion && update.status == .successful && status != .blocked
    (status, statusDescription) = isBlocked ? (.blocked, Self.blockedDescription) : (update.status, update.description)
    failures = update.failures
    failureCause = update.failureCause
    rollbackVersion = update.rollbackVersion
    if status == .initializing { (isHeld, precedingVersion) = (false, nil) }
  }
}

extension StateReader {
  /// The deployment of a job's current version.
  public func currentDeployment(ofJob key: JobKey) -> Deployment? {
    guard let latest = latestDeployment(ofJob: key)?.value, let job = job(key)?.spec,
      latest.jobVersion == job.value.version, latest.jobCreateIndex == job.value.createIndex
    else { return nil }
    return latest
  }
}

extension StoredJob {
  /// Whether a canonical job says the same as the current version.
  public func isUnchanged(by job: Job) -> Bool {
    State.withoutServersFields(spec.value) == State.withoutServersFields(job)
  }
}
