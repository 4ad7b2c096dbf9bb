public import Codec
public import Model
public import Scheduler
public import State

// Health says how a job is doing now. A command also has to know whether that will change by itself: a `blocked` job may wait
// two seconds for a port or for ever for a node, and a `failing` job may still be starting. That is decided here, once, from
// the job's health, its wait reasons and the readiness of its allocations. Commands only turn the outcome into an exit status.
//
// Invariant: `pending` is given only while something runs that has an end, such as a deployment, a stop or a batch job.

extension JobVerdict {
  /// Whether the current version of a job works.
  /// - Parameter index: of the registration that the caller waits for. A rollback since then is a failure, however healthy
  ///   the job is afterwards.
  public init(ofJob key: JobKey, since index: UInt64? = nil, _ dryRun: DryRun) {
    let state = dryRun.cluster.state.reader
    guard let job = state.job(key) else {
      self.init(.failed, "it does not exist")
      return
    }

    // A registration may itself ask for the stop, as a revert to a stopped version does.
    if job.isStopped, let index, index >= (job.spec.value.jobModifyIndex ?? 0) {
      self.init(.succeeded, "it is stopped")
      return
    }

    let deployments = state.deployments(ofJob: key).map(\.value)
    if let index, let undone = deployments.first(where: { $0.createIndex >= index && $0.wasRolledBack }) {
      self.init(.failed, "version \(undone.jobVersion) was rolled back: \(undone.cause)")
      return
    }

    let judge = JobJudge(job, dryRun, WaitReport(dryRun))
    self = judge.verdict
    if outcome == .pending, let obstacle = judge.obstacleAmongPrerequisites { self = obstacle }

    if allocID.isNone { allocID = judge.health.allocID }
    if let deployment = judge.deployment, deployment.isActive { deploymentID = deployment.id }
  }

  /// Whether the instance of one allocation is available, as after a restart.
  public init(ofAllocation id: Identifier, ofJob key: JobKey, _ state: StateReader, now: Timestamp) {
    guard var allocation = state.allocation(id)?.value, allocation.jobKey == key else {
      self.init(.failed, "it does not exist")
      return
    }

    // A drain or an update may have moved the instance meanwhile. That is no failure.
    while allocation.isServerTerminal, allocation.clientStatus != .failed,
      let next = Self.successor(of: allocation, state), next.createIndex > allocation.createIndex
    {
      allocation = next
    }
    self.init(of: allocation, state, now: now)
  }

  /// The allocation that has taken over the instance of a stopped one.
  private static func successor(of old: StoredAllocation, _ state: StateReader) -> StoredAllocation? {
    if let next = state.allocation(old.nextAllocation) { return next.value }
    guard old.job.value.type == .service else { return nil }

    // A promoted canary takes over by its name. It was placed beside the old allocation, which does not point to it.
    let namesakes = state.allocations(ofJob: old.jobKey).map(\.value).filter {
      $0.name == old.name && !$0.isStandby && $0.deploymentStatus?.canary != true
    }
    return namesakes.max { $0.createIndex < $1.createIndex }
  }

  fileprivate init(of allocation: StoredAllocation, _ state: StateReader, now: Timestamp) {
    var problem: String? {
      guard !allocation.isTerminal else { return TaskFailure(of: allocation)?.sentence ?? "it has stopped" }
      return AllocationHealth(allocation, state).problem.map(allocation.sentence)
    }

    switch Readiness(of: allocation, state, now: now) {
    case .available: self.init(.succeeded)
    case .starting: self.init(.pending, problem ?? "\(allocation.name) has only just started")
    case .stalled: self.init(.blocked, problem ?? "\(allocation.name) makes no progress")
    case .down: self.init(.failed, problem ?? "\(allocation.name) is not available")
    }
    allocID = allocation.id
  }
}

/// The rules for one job, in the order in which they apply.
private struct JobJudge {
  let health: JobHealth
  /// Of the current version.
  let deployment: Deployment?

  private let stored: StoredJob
  private let dryRun: DryRun
  private let report: WaitReport

  private var job: Job { stored.spec.value }
  private var state: StateReader { dryRun.cluster.state.reader }
  private var now: Timestamp { dryRun.cluster.now }

  init(_ stored: StoredJob, _ dryRun: DryRun, _ report: WaitReport) {
    self.stored = stored
    self.dryRun = dryRun
    self.report = report
    health = JobHealth(of: stored, in: dryRun.cluster.state.reader, waits: report)
    deployment = dryRun.cluster.state.reader.currentDeployment(ofJob: stored.key)
  }

  /// Without regard to the jobs that this job waits for.
  var verdict: JobVerdict {
    if health.status == .stopped { return JobVerdict(.failed, "it is stopped") }

    // A launch that cannot start keeps even a mended version from being launched.
    if job.periodic?.prohibitOverlap == true, health.status == .blocked, health.waitReason != .dependency {
      return verdict(.blocked)
    }
    // Any other launch in trouble is worth a remark, but says nothing about a version that has not been launched yet.
    if job.launchesChildren || health.status == .complete { return JobVerdict(.succeeded, health.reason) }

    return ofEvaluations ?? ofFailedDeployment ?? ofWaits ?? ofActiveDeployment ?? ofInstances
  }

  private func verdict(_ outcome: JobVerdict.Outcome, waitingFor code: WaitCode = "") -> JobVerdict {
    JobVerdict(outcome, health.reason.isEmpty ? "it is \(health.status.rawValue)" : health.reason, waitingFor: code)
  }

  private func verdict(_ outcome: JobVerdict.Outcome, because reason: WaitReason, of group: String) -> JobVerdict {
    if health.waitReason == reason.code, !health.reason.isEmpty { return verdict(outcome, waitingFor: reason.code) }

    let sentence = WaitWords(job: stored, state: state).sentence(for: reason, of: group)
    return JobVerdict(outcome, sentence, waitingFor: reason.code)
  }

  /// Until the scheduler has seen the last change, the job's health is that of the time before it.
  private var ofEvaluations: JobVerdict? {
    if state.planRefusal(of: stored.key) != nil { return verdict(.blocked, waitingFor: .evaluation) }

    let isDue = state.evaluations(ofJob: stored.key).contains {
      $0.value.status == .pending && $0.value.waitUntil ?? now <= now
    }
    guard isDue else { return nil }

    let isPaused = state.schedulerConfiguration.pauseEvalBroker
    return isPaused ? verdict(.blocked, because: .schedulerPaused, of: "") : .awaitingScheduler
  }

  /// A job that has recovered on the same version works, whatever became of its deployment.
  private var ofFailedDeployment: JobVerdict? {
    guard let deployment, deployment.status == .failed, health.status != .healthy else { return nil }
    if [.degraded, .failing, .blocked].contains(health.status) { return verdict(.failed) }

    return JobVerdict(.failed, "the deployment of version \(deployment.jobVersion) failed: \(deployment.cause)")
  }

  private var ofWaits: JobVerdict? {
    // Asking for wait reasons runs the scheduler.
    guard !health.waitReason.isZero else { return nil }

    let waits = report.waits(of: stored.key)

    // A system job may have a group for a kind of node that the cluster lacks. It works as long as another group has nodes.
    let runsSomewhere = job.type == .system && health.wanted > 0
    let groups = health.groups.filter { !(runsSomewhere && $0.wanted == 0 && $0.waitReason == .constraints) }
    let reasons = groups.flatMap { group in waits[group.name].map { (group: group.name, reason: $0) } }

    if let (group, reason) = reasons.first(where: { $0.reason.code == .dependencyFailed }) {
      return verdict(.failed, because: reason, of: group)
    }
    if let (group, reason) = reasons.first(where: \.reason.isOfPlacement) {
      if dryRun.fitsAfterStops(stored) {
        return JobVerdict(.pending, "it needs what stopping allocations still hold", waitingFor: reason.code)
      }

      // Rule 2: a system job that has lost its nodes does not work. One that has none yet may be meant for later ones.
      var blocked = verdict(.blocked, because: reason, of: group)
      let closedNodes = reasons.flatMap { $0.reason.shortage?.closedNodes ?? [] }
      if job.type == .system, closedNodes.contains(where: { [.down, .disconnected].contains($0.value.status) }) {
        blocked.waitReason = .disconnected
      }
      return blocked
    }
    if health.status == .failed { return nil }

    for (group, reason) in reasons {
      switch reason {
      case .schedulerPaused, .concurrencyLimit, .lostDisk, .evaluation(isDue: false):
        if deployment?.isActive != true { return verdict(.blocked, because: reason, of: group) }
      case .dependency(let links) where links.isEmpty || links.contains { $0.kind == "job" }:
        return verdict(.pending, because: reason, of: group)
      default: break
      }
    }
    return nil
  }

  /// A deployment has its own deadlines, except while it waits for an operator.
  private var ofActiveDeployment: JobVerdict? {
    guard let deployment, deployment.isActive else { return nil }

    let needsPromotion = deployment.needsManualPromotion(state)
    let needsUnblocking = deployment.status == .blocked && StatusText.asksToUnblock(deployment.statusDescription)
    guard deployment.status == .paused || needsPromotion || needsUnblocking else { return verdict(.pending) }

    let step = deployment.operatorStep(for: nil, state) ?? deployment.statusDescription
    return JobVerdict(.blocked, step, waitingFor: .deployment)
  }

  private var ofInstances: JobVerdict {
    if health.status == .failed { return verdict(.failed) }

    let live = state.allocations(ofJob: stored.key).map(\.value).filter { !$0.isTerminal && !$0.isStandby }
    let byGroup = Dictionary(grouping: live, by: stored.currentGroupName)
    // A later stage of a job waits for the earlier stages, so those decide.
    let begun = health.groups.filter { $0.waitReason != .dependency }
    let unfinished = begun.compactMap { ofGroup($0, byGroup[$0.name] ?? []) }
    if let worst = unfinished.first(where: { $0.outcome != .pending }) ?? unfinished.first { return worst }

    guard job.isLongRunning else {
      return JobVerdict(.succeeded, health.status == .running ? "it is still running" : health.reason)
    }

    // An update without a deployment takes its steps by evaluations and standbys.
    let isUpdating = deployment?.status != .successful && live.contains { $0.awaitsUpdate(to: job, state) }
    guard isUpdating || begun.count < health.groups.count else { return JobVerdict(.succeeded, health.reason) }
    if health.status == .degraded { return verdict(.failed) }

    let advances = health.status == .deploying || state.activity[stored.key]?.openEvaluations ?? 0 > 0
    let reason = health.reason.isEmpty ? "an earlier version still runs" : health.reason
    return JobVerdict(advances ? .pending : .blocked, reason)
  }

  /// Nil if the group has as many available instances as it wants.
  private func ofGroup(_ group: JobHealth.Group, _ live: [StoredAllocation]) -> JobVerdict? {
    let unavailable = live.map { JobVerdict(of: $0, state, now: now) }.filter { $0.outcome != .succeeded }
    let lacking = group.wanted - (live.count - unavailable.count)
    guard lacking > 0 else { return nil }

    let starting = unavailable.filter { $0.outcome == .pending }
    if starting.count >= lacking { return starting.first }
    if let ended = unavailable.first(where: { $0.outcome != .pending }) {
      // The health knows more than the instance, such as the variable whose change has broken it.
      return [.degraded, .failing].contains(health.status) ? verdict(ended.outcome) : ended
    }

    // Some instances have no allocation. Another attempt is normal for batch work, but its attempts may have no limit.
    let age = now - Timestamp(nanoseconds: job.submitTime ?? 0)
    let isRetried = !job.isLongRunning && group.waitReason != .notRescheduled && age < Readiness.defaultDeadline
    return verdict(isRetried || group.waitReason == .evaluation ? .pending : .failed)
  }

  /// A wait for other jobs ends by itself only while all of them, and the jobs that they wait for, are on their way.
  var obstacleAmongPrerequisites: JobVerdict? {
    guard job.taskGroups.contains(where: stored.isHeldByDependency) else { return nil }

    var awaited: Set<String> = [stored.key.id]
    for link in DependencyGate.chain(of: stored.key, state) where link.kind == "job" && link.state == "waiting" {
      guard awaited.contains(link.jobID), awaited.insert(link.name).inserted, let cause = obstacle(at: link) else {
        continue
      }
      return JobVerdict(.blocked, "it waits for another job: \(cause)", waitingFor: .dependency)
    }
    return nil
  }

  private func obstacle(at link: DependencyLink) -> String? {
    guard var other = state.job(JobKey(stored.key.namespace, link.name)) else { return link.reason }
    if other.spec.value.launchesChildren {
      let launches = state.children(of: other.key, unfinishedAfter: state.index)
      guard let launch = launches.first(where: { $0.status != .dead }) else { return link.reason }
      other = launch
    }

    let found = JobJudge(other, dryRun, report).verdict
    switch found.outcome {
    case .pending: return nil
    // Batch work that runs will end. A service that works is as far as it gets.
    case .succeeded: return other.spec.value.isLongRunning ? link.reason : nil
    case .failed, .blocked: return other.isStopped ? nil : "job \"\(other.key.id)\": \(found.reason)"
    }
  }
}

extension JobVerdict {
  /// The verdict between a change and the end of its evaluation.
  public static let awaitingScheduler: JobVerdict = .init(.pending, waitingFor: .evaluation)
}

extension Deployment {
  fileprivate var cause: String { failures.first?.reason ?? statusDescription }
}
