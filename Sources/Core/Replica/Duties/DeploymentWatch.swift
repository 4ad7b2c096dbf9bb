internal import Codec
public import Explain
public import Model
internal import Scheduler
public import State

/// Moves deployments on: the next step when one became healthy, the end when all are, or when time is up.
public struct DeploymentWatch: Sendable {
  private var active: [Identifier: Deployment] = [:]
  private var changed: [Identifier] = []
  /// No deployment runs out of time before this; nil when none can. Asked for at every turn of the server, so it is kept and
  /// not searched: what has ended meanwhile makes it too early, and `next` sets that right when the time has come.
  private(set) var nextDeadline: Timestamp?
  /// When deployments began to run again that were paused or blocked, or in which a group had nothing left to do.
  private var resumed: [Identifier: Timestamp] = [:]
  /// Since when deployments lack instances that they have already counted as healthy.
  private var relapsed: [Identifier: Timestamp] = [:]
  /// The deployments that may have relapsed or recovered. Neither changes a deployment's record.
  private var doubted: Set<Identifier> = []

  mutating func begin(_ state: StateReader) {
    self = DeploymentWatch()
    for (_, deployment) in state.deployments { note(deployment.value) }
  }

  mutating func note(_ deployment: Deployment) {
    guard deployment.isActive else { return forget(deployment.id) }
    if deployment.status == .running, let before = active[deployment.id], deployment.resumes(after: before) {
      resumed[deployment.id] = Timestamp(nanoseconds: deployment.modifyTime)
    }
    active[deployment.id] = deployment
    if let deadline = deployment.earliestDeadline { nextDeadline = min(nextDeadline ?? deadline, deadline) }
    if !changed.contains(deployment.id) { changed.append(deployment.id) }
  }

  mutating func note(_ allocation: StoredAllocation) {
    if active[allocation.deploymentID]?.hasCountedEnough == true { doubted.insert(allocation.deploymentID) }
  }

  mutating func note(node: Node, _ state: StateReader) {
    guard !active.isEmpty else { return }
    for allocation in state.allocations(onNode: node.id) { note(allocation.value) }
  }

  /// Whether `next` has nothing but deadlines to look after.
  var isQuiet: Bool { changed.isEmpty && doubted.isEmpty }

  func isDue(now: Timestamp) -> Bool { !isQuiet || nextDeadline.map { $0 <= now } == true }

  mutating func shift(by step: Nanoseconds) {
    resumed = resumed.mapValues { $0 + step }
    relapsed = relapsed.mapValues { $0 + step }
    nextDeadline = nextDeadline.map { min($0, $0 + step) }
  }

  mutating func forget(_ id: Identifier) {
    active[id] = nil
    resumed[id] = nil
    relapsed[id] = nil
    changed.removeAll { $0 == id }
  }

  /// The next entry that a deployment needs; nil when none does.
  mutating func next(_ dryRun: DryRun, random: inout RandomBits) -> LogEntry? {
    let state = dryRun.cluster.state.reader
    let now = dryRun.cluster.now
    let waits = WaitReport(dryRun)

    for id in exchange(&doubted, with: []).sorted() where !changed.contains(id) {
      if active[id]?.hasRelapsed(state) != (relapsed[id] != nil) { changed.append(id) }
    }

    while let id = changed.first {
      changed.removeFirst()
      guard let deployment = active[id], deployment.status == .running else {
        relapsed[id] = nil
        continue
      }

      relapsed[id] = deployment.hasRelapsed(state) ? relapsed[id] ?? now : nil
      if let deadline = recoveryDeadline(of: deployment) { nextDeadline = min(nextDeadline ?? deadline, deadline) }
      if let entry = step(deployment, dryRun, waits, random: &random) { return entry }
    }
    guard let nextDeadline, nextDeadline <= now else { return nil }
    let deadlines: [Identifier: Timestamp] = active.compactMapValues { deployment in
      [deadline(of: deployment, state, now: now), recoveryDeadline(of: deployment)].compactMap(\.self).min()
    }
    guard let id = deadlines.filter({ $0.value <= now }).keys.min(), let deployment = active[id] else {
      self.nextDeadline = deadlines.values.min()
      return nil
    }
    let isPreparing: Bool = deployment.taskGroups.values.contains {
      $0.preparingAllocs > 0 && $0.healthyAllocs >= $0.placedAllocs && $0.requireProgressBy <= now
    }
    let reason: String =
      isPreparing ? StatusText.preparationFailure + " by the progress deadline" : StatusText.progressDeadline
    return failed(
      deployment, state, waits, reason, cause: isPreparing ? .preparationFailed : .timedOut, random: &random)
  }

  /// Instances that were healthy and are down again have one `progress_deadline` to recover.
  private func recoveryDeadline(of deployment: Deployment) -> Timestamp? {
    guard let since = relapsed[deployment.id] else { return nil }

    let limited = deployment.taskGroups.values.filter { $0.progressDeadline > .zero }
    return limited.map { max(since + $0.progressDeadline, $0.requireProgressBy) }.max()
  }

  /// Time spent waiting for an operator is no lack of progress. So a group gets its whole `progress_deadline` again when the
  /// deployment is resumed, when it loses an allocation that was healthy, such as a canary on a drained node, and when it finds
  /// a node after a wait for capacity.
  private func deadline(of deployment: Deployment, _ state: StateReader, now: Timestamp) -> Timestamp? {
    guard let stored = deployment.earliestDeadline, stored <= now else { return deployment.earliestDeadline }

    let all: [StoredAllocation] = state.allocations(ofDeployment: deployment.id).map(\.value)
    let late: [String: DeploymentState] = deployment.taskGroups.filter { name, group in
      group.needsProgress(state) && !deployment.hasUpdatedAllThatFits(in: name, state)
    }
    return late.map { name, group in
      let own: [StoredAllocation] = all.filter { $0.groupName == name }
      let lost: Timestamp? = own.filter { $0.isTerminal && $0.deploymentStatus?.healthy == true }.map(\.modifyTime)
        .max()
      let foundNode: Timestamp? = own.map(\.createTime).filter { $0 > group.requireProgressBy }.min()

      let restarts: [Timestamp] = [lost, foundNode, resumed[deployment.id]].compactMap(\.self)
      return restarts.reduce(group.requireProgressBy) { max($0, $1 + group.progressDeadline) }
    }.min()
  }

  private func step(_ deployment: Deployment, _ dryRun: DryRun, _ waits: WaitReport, random: inout RandomBits)
    -> LogEntry?
  {
    let state = dryRun.cluster.state.reader
    let groups = deployment.taskGroups.values
    // Where progress has a deadline, what is unhealthy is tried again until then, as often as its job allows.
    let unhealthy = groups.filter { $0.unhealthyAllocs > 0 }
    if !unhealthy.isEmpty,
      let standby = dryRun.lastFailedStandby(of: deployment)
    {
      // Nomad's commands show nothing else of a failure.
      let cause: String =
        TaskFailure(of: standby).map { ": " + $0.reason.prefix(512).prefix { !$0.isNewline } } ?? ""
      return failed(
        deployment, state, waits, StatusText.preparationFailure + ", so the old one keeps running" + cause,
        cause: .preparationFailed, random: &random)
    }
    if unhealthy.contains(where: { $0.progressDeadline == .zero })
      || !unhealthy.isEmpty && deployment.hasFinalFailure(state)
    {
      return failed(deployment, state, waits, "Failed due to unhealthy allocations", cause: .failed, random: &random)
    }

    let isStalled: Bool = deployment.taskGroups.contains { name, group in
      deployment.onlyRepeatsProgress(in: name, resumedAt: resumed[deployment.id], state) && group.needsProgress(state)
    }
    if isStalled {
      return failed(deployment, state, waits, StatusText.progressDeadline, cause: .timedOut, random: &random)
    }

    if groups.allSatisfy({ $0.healthyAllocs >= $0.desiredTotal && !$0.awaitsPromotion }) {
      // A system job's total changes with its nodes, so the scheduler decides whether it has been reached. It also
      // replaces what is left where the counters include two copies of one instance.
      if state.job(JobKey(deployment.namespace, deployment.jobID))?.spec.value.type == .system
        || relapsed[deployment.id] != nil
      {
        return Self.nextEvaluation(deployment, state, &random)
      }

      var update = DeploymentStatusUpdates()
      update.updates = [DeploymentStatusChange(deployment.id, .successful, "Deployment completed successfully")]
      update.evaluations = Self.evaluations(deployment, state, &random)
      return .deploymentStatusUpdates(update)
    }
    // One group that is promoted by hand makes the whole deployment one that is.
    let unproven = groups.filter { $0.desiredCanaries > 0 && !$0.promoted }
    if !unproven.isEmpty, unproven.allSatisfy(\.autoPromote), deployment.obstacleToPromotion(state) == nil {
      var promotion = DeploymentPromotion()
      promotion.deployment = deployment.id
      promotion.evaluations = Self.evaluations(deployment, state, &random)
      return .deploymentPromotion(promotion)
    }
    // Something became healthy and more is to be placed: the next step of the rolling update. What was unhealthy and has
    // been replaced counts among the placed.
    guard
      groups.contains(where: {
        $0.healthyAllocs > 0 && $0.healthyAllocs + $0.unhealthyAllocs >= $0.placedAllocs
          && $0.healthyAllocs < $0.desiredTotal && $0.preparingAllocs == 0
      })
    else { return nil }
    return Self.nextEvaluation(deployment, state, &random)
  }

  private static func nextEvaluation(_ deployment: Deployment, _ state: StateReader, _ random: inout RandomBits)
    -> LogEntry?
  {
    var update: EvaluationUpdate = .init()
    update.evaluations = evaluations(deployment, state, &random)
    return update.evaluations.isEmpty ? nil : .evaluationUpdate(update)
  }

  private func failed(
    _ deployment: Deployment, _ state: StateReader, _ waits: WaitReport, _ reason: String, cause: EndCause,
    random: inout RandomBits
  ) -> LogEntry {
    .deploymentStatusUpdates(
      Self.failure(of: deployment, state, reason, cause: cause, waits: waits, random: &random).update)
  }

  /// Ends a deployment as failed. Where a group asks for it, the job goes back to its last stable version.
  /// - Parameter waits: to record why a group has found no node.
  /// - Returns: the entry's payload, and the version that the job goes back to.
  public static func failure<G: RandomNumberGenerator>(
    of deployment: Deployment, _ state: StateReader, _ reason: String, cause: EndCause = .failed,
    waits: WaitReport? = nil, random: inout G
  ) -> (update: DeploymentStatusUpdates, revertsTo: UInt64?) {
    var update = DeploymentStatusUpdates()
    var description = reason
    var version: UInt64?
    let key = JobKey(deployment.namespace, deployment.jobID)
    if deployment.taskGroups.values.contains(where: \.autoRevert) {
      let job = state.job(key)
      let stable = job?.versions.first { $0.stable && ($0.spec.value.version ?? 0) != deployment.jobVersion }
      if let job, let stable, (job.spec.value.version ?? 0) == deployment.jobVersion {
        let number = stable.spec.value.version ?? 0
        let reverted: Job = revert(to: stable, state)
        // A rollback that fails is not rolled back again.
        let hasOtherImages: Bool =
          zip(reverted.taskGroups, job.versions[0].reverted.taskGroups).contains { $0.pinnedImages != $1.pinnedImages }
          && !state.deployments(ofJob: key).contains {
            $0.value.wasRolledBack && $0.value.jobVersion + 1 == deployment.jobVersion
              && $0.value.jobCreateIndex == deployment.jobCreateIndex
          }
        if job.repeats(stable), !hasOtherImages {
          description += " - not rolling back: job version \(number) has the same specification"
        } else if cause == .timedOut, job.onlyScales(stable), deployment.lacksOnlyDownInstances(state) {
          // Rule 4: their failure says nothing about the count. Going back would repair nothing, and stop the added instances.
          description += " - not rolling back: the unhealthy instances were down before the scaling"
        } else if let problem = state.namespace(key.namespace)?.value.problems(of: reverted).first {
          // A rollback registers a version, so it gets no more than `job revert` does.
          description += " - not rolling back to version \(number): \(problem)"
        } else {
          var registration = JobRegistration()
          registration.job = reverted
          registration.submission = stable.submission?.value
          update.revertedJob = registration
          version = number
          description += " - \(StatusText.rollback) \(number)"
        }
      } else {
        description += " - no stable job version to auto revert to"
      }
    }
    update.updates = [DeploymentStatusChange(deployment.id, .failed, description)]
    update.updates[0].failureCause = cause
    update.updates[0].rollbackVersion = version
    update.updates[0].failures = DeploymentFailures.atFailure(of: deployment, state: state, waits: waits)
    update.evaluations = evaluations(deployment, state, &random)
    return (update, version)
  }

  /// A stable version with its images. What still runs of it is not replaced because a restart has given it a newer image.
  private static func revert(to stable: StoredJob.Version, _ state: StateReader) -> Job {
    var job: Job = stable.reverted
    guard job.hasPinnedImages else { return job }
    let all: [StoredAllocation] = state.allocations(ofJob: JobKey(job.namespace ?? "default", job.id)).map(\.value)
      .filter { !$0.isStandby }
    let running: [StoredAllocation] = all.filter {
      !$0.isTerminal && $0.job.value.version == job.version && $0.passes(in: state)
    }
    for (index, group) in job.taskGroups.enumerated() {
      // A group that no later version has reached has nothing to return from, and goes on following its tags.
      if running.count(where: { $0.groupName == group.name }) >= group.count ?? 1,
        !all.contains(where: { $0.groupName == group.name && $0.job.value.version ?? 0 > job.version ?? 0 })
      {
        job.taskGroups[index].pinnedImages = stable.spec.value.taskGroups[index].pinnedImages
        continue
      }
      for (image, recorded) in group.pinnedImages {
        let digests: [String] = running.filter { $0.groupName == group.name }.compactMap { $0.condition.images[image] }
        if let first = digests.first, !digests.contains(recorded) { job.taskGroups[index].pinnedImages[image] = first }
      }
    }
    return job
  }

  private static func evaluations<G: RandomNumberGenerator>(
    _ deployment: Deployment, _ state: StateReader, _ random: inout G
  ) -> [Evaluation] {
    guard let job = state.job(JobKey(deployment.namespace, deployment.jobID)) else { return [] }
    var evaluation = Evaluation(of: job.spec.value, because: .deploymentWatcher, random: &random)
    evaluation.deploymentID = deployment.id
    return [evaluation]
  }
}

extension StoredJob {
  /// Whether the current version differs from an earlier one only in its counts.
  fileprivate func onlyScales(_ earlier: Version) -> Bool {
    var scaled = earlier.spec.value
    for (position, group) in zip(scaled.taskGroups.indices, spec.value.taskGroups) {
      scaled.taskGroups[position].count = group.count
      scaled.taskGroups[position].pinnedImages = group.pinnedImages
    }
    return isUnchanged(by: scaled)
  }
}

extension Deployment {
  /// Whether there is work again that it could not have done before, as when a system job's only node returns.
  fileprivate func resumes(after before: Deployment) -> Bool {
    before.status != .running
      || taskGroups.contains { name, group in group.isUnfinished && before.taskGroups[name]?.isUnfinished == false }
  }

  /// It does not fail for lack of progress before this; nil for one that has all the time it takes.
  fileprivate var earliestDeadline: Timestamp? {
    guard status == .running else { return nil }
    return taskGroups.values.filter(\.isUnfinished).map(\.requireProgressBy).min()
  }
}

extension DeploymentState {
  fileprivate var isUnfinished: Bool { !requireProgressBy.isZero && (awaitsPromotion || healthyAllocs < desiredTotal) }

  /// Something has to become healthy before `requireProgressBy`. Healthy canaries wait for their promotion as long as it
  /// takes. Other healthy allocations do not make up for a canary: the promotion would be refused.
  fileprivate func needsProgress(_ state: StateReader) -> Bool {
    isUnfinished && !(awaitsPromotion && state.healthyCanaries(self) >= desiredCanaries)
  }
}
