public import Codec
import Model
public import State

/// What keeps a group's allocations from being placed although a node may have room: a delay, a policy, an operator.
///
/// For services and batch jobs it asks the reconciler, so it cannot disagree with what the scheduler does.
public struct PlacementHold {
  /// Sentences in lower case and without a full stop.
  private(set) var reasons: [String] = []
  /// Whether an evaluation would look for a node now.
  private(set) var seeksNode: Bool = true
  /// Of a job that runs on every node: the allocations that have ended and are not begun anew now.
  private(set) var ended: [StoredAllocation] = []

  private let job: Job
  private let group: TaskGroup
  private let state: StateReader
  private let now: Timestamp?
  private let deployment: Deployment?

  /// What holds the missing allocations of a group back. It does not look at the room on the nodes.
  /// - Parameter now: nil leaves out how long a delay still lasts, so that the sentences stay the same while it does.
  public static func reasons(group name: String, of key: JobKey, state: StateReader, now: Timestamp?) -> [String] {
    guard let stored = state.job(key), !stored.isStopped,
      let group = stored.spec.value.taskGroups.first(where: { $0.name == name })
    else { return [] }
    let allocations: [Shared<StoredAllocation>] = state.allocations(ofJob: key).filter {
      $0.value.groupName == name && !$0.value.isStandby
    }
    return PlacementHold(stored.spec.value, group, allocations, state, now: now).reasons
  }

  /// - Parameter allocations: all of the group.
  init(
    _ job: Job, _ group: TaskGroup, _ allocations: [Shared<StoredAllocation>], _ state: StateReader, now: Timestamp?
  ) {
    (self.job, self.group, self.state, self.now) = (job, group, state, now)
    deployment = state.currentDeployment(ofJob: JobKey(job.namespace ?? "default", job.id))
    if let dependency = state.job(JobKey(job.namespace ?? "default", job.id))?.dependencyHold(of: group) {
      hold(dependency.text)
    } else if let deployment, deployment.isHeld {
      hold(
        deployment.isActive
          ? "version \(deployment.jobVersion) waits for this region's turn in the rollout"
          : "the rollout of version \(deployment.jobVersion) ended before this region's turn")
    } else if job.type == .system || job.type == .sysbatch {
      examineOnEveryNode(allocations.map(\.value))
    } else {
      examineByCount(allocations)
      if seeksNode, let limit = Self.limit(of: job, state) { hold(limit) }
      if seeksNode, job.gang == true { examineGang() }
    }
    if seeksNode { examineQuota() }
    if state.schedulerConfiguration.pauseEvalBroker {
      reasons.insert(Self.pausedScheduler, at: 0)
      seeksNode = false
    }
  }

  static let pausedScheduler: String =
    "the scheduler is paused; `serai operator scheduler set-config -pause-eval-broker=false` resumes it"

  /// Nil unless the job has to wait for others of its parent.
  static func limit(of job: Job, _ state: StateReader) -> String? {
    state.reachedLimit(of: job).map {
      "waits for another job of \"\(job.parentID ?? "")\" to end (max_running = \($0))"
    }
  }

  private mutating func examineQuota() {
    guard let ledger = QuotaLedger(job, state), let stored = state.job(JobKey(job.namespace ?? "default", job.id)),
      !state.runsOlderVersion(of: stored),
      let shortage = ledger.shortage(of: job, queued: stored.queued.filter { job.isAllAtOnce || $0.key == group.name })
    else { return }
    hold(shortage)
  }

  private mutating func examineGang() {
    let all: [Shared<StoredAllocation>] = state.allocations(ofJob: JobKey(job.namespace ?? "default", job.id))
    let restart: JobReconciler.Decision? = JobReconciler(
      job: job, allocations: all, latestDeployment: nil, now: now ?? state.time, evaluationPriority: 0, isReturn: false,
      nodeCondition: state.condition(ofNode:), stillSuits: { _, _ in true }, score: { _, _ in 0 }
    ).restartOfGang(job)
    guard let restart, restart.wait != nil || restart.groups.allSatisfy(\.placements.isEmpty) else { return }
    hold(restart.wait ?? "a member of the gang has failed, and the others only start again with it")
  }

  /// What an operator has to do before a deployment goes on; nil if nothing.
  static func pause(of deployment: Deployment, group: String?, _ state: StateReader) -> String? {
    let id: Substring = deployment.id.description.prefix(8)
    if deployment.status == .paused { return "the deployment is paused; `serai deployment resume \(id)` continues it" }
    let groups: [DeploymentState] = deployment.taskGroups.filter { (group ?? $0.key) == $0.key }.map(\.value)
      .filter(\.awaitsPromotion)
    guard deployment.status == .running, !groups.isEmpty else { return nil }
    let start: String = "the rest of version \(deployment.jobVersion) waits for its canaries to be"
    guard groups.allSatisfy({ state.healthyCanaries($0) >= $0.desiredCanaries }) else {
      return start + " healthy and promoted"
    }
    return start + " promoted; `serai deployment promote \(id)` does that"
  }

  private mutating func hold(_ reason: String) {
    reasons.append(reason)
    seeksNode = false
  }

  private var failedDeployment: String {
    "the deployment of version \(job.version ?? 0) failed; run a corrected job"
      + (job.version == 0 ? "" : ", or `serai job revert` to an earlier version")
  }

  // MARK: Services and batch jobs

  private mutating func examineByCount(_ allocations: [Shared<StoredAllocation>]) {
    let key = JobKey(job.namespace ?? "default", job.id)
    let latest: Deployment? = state.latestDeployment(ofJob: key)?.value
    let reconciler = GroupReconciler(
      job: job, group: group, groupIndex: 0, now: now ?? state.time, deployment: deployment,
      supersededDeployment: deployment == nil ? latest : nil, isReturn: state.isReturn(job, after: latest),
      nodeCondition: state.condition(ofNode:), stillSuits: { _, _ in true }, score: { _, _ in 0 })
    let decision: GroupDecision = reconciler.decide(allocations)
    var unused = GroupDecision(name: group.name, groupIndex: 0)
    let (kept, canaries) = reconciler.sort(allocations, GroupReconciler.Replacements(allocations), into: &unused)
    let passed = Set(decision.delayed.map(\.allocation.value.id) + decision.stops.map(\.allocation.value.id))
    var (failed, silent, drained): ([StoredAllocation], [StoredAllocation], [StoredAllocation]) = ([], [], [])
    for item in kept + canaries where !passed.contains(item.allocation.value.id) {
      let allocation: StoredAllocation = item.allocation.value
      switch item.kind {
      case .settled: if allocation.isTerminal { failed.append(allocation) } else { silent.append(allocation) }
      case .done where allocation.desiredTransition.migrateDisablePlacement == true: drained.append(allocation)
      default: break
      }
    }
    explainDelays(decision.delayed.map { ($0.allocation.value, $0.due) }, waits: "waits out its reschedule delay")
    explainGivenUp(failed)
    explainSilent(silent, until: decision.timeouts)
    if let first = drained.first {
      reasons.append(
        "\(names(first, of: drained.count)) stopped at a drain's deadline, after which batch work is not run again")
    }
    seeksNode = !decision.placements.isEmpty
    let wanted: Int = reconciler.count + (reconciler.deploymentState.map { $0.promoted ? 0 : $0.desiredCanaries } ?? 0)
    let coming: Int = decision.placements.count { $0.cause == .new }
    let isHaltedCanary: Bool = reconciler.isHalted && canaries.contains(where: \.kind.leaves)
    guard let deployment, kept.count + canaries.count + coming < wanted || isHaltedCanary else { return }
    if deployment.status == .failed {
      if failed.isEmpty { reasons.append("nothing more is placed because \(failedDeployment)") }
    } else if let pause = Self.pause(of: deployment, group: group.name, state) {
      reasons.append(pause)
    }
  }

  private mutating func explainDelays(_ delayed: [(allocation: StoredAllocation, due: Timestamp)], waits: String) {
    guard let (next, due) = delayed.min(by: { ($0.due, $0.allocation.id) < ($1.due, $1.allocation.id) }) else { return }
    reasons.append("\(next.name) \(waits) until \(moment(due))" + cause(next))
    if let last = delayed.map(\.due).max(), delayed.count > 1 {
      reasons.append(
        "\(counted(delayed.count - 1, "other allocation")) must wait too, until \(moment(last)) at the latest")
    }
  }

  private mutating func explainGivenUp(_ failed: [StoredAllocation]) {
    guard let last = failed.max(by: { ($0.failureTime, $0.id) < ($1.failureTime, $1.id) }) else { return }
    let policy: ReschedulePolicy = group.reschedulePolicy ?? job.reschedule ?? ReschedulePolicy()
    let attempts: Int = policy.attempts ?? 0
    let force: String = "`serai job eval -force-reschedule \(job.id)` tries again"
    let why: String =
      if last.deploymentID == deployment?.id, deployment?.status == .failed {
        failedDeployment
      } else if last.mayBeTriedAgain {
        "progress_deadline = 0 allows no second attempt"
      } else if attempts > 0 {
        "it has used up its \(counted(attempts, "reschedule attempt")) in \(span(policy.interval ?? .zero)); \(force)"
      } else {
        "its reschedule block allows no attempt; \(force)"
      }
    let subject: String = "\(names(last, of: failed.count)) \(last.isServerTerminal ? "stopped" : "failed")"
    let what: String = TaskFailure(of: last).map { " (\($0.sentence))" } ?? ""
    reasons.append("\(subject)\(what) and \(failed.count == 1 ? "is" : "are") not replaced: \(why)")
  }

  private mutating func explainSilent(
    _ silent: [StoredAllocation], until timeouts: [(allocation: Shared<StoredAllocation>, due: Timestamp)]
  ) {
    guard let first = silent.min(by: { $0.id < $1.id }) else { return }
    let start: String =
      "node \"\(first.nodeName)\" does not answer; \(names(first, of: silent.count)) \(silent.count == 1 ? "is" : "are")"
    if DisconnectPolicy(group).replaces, let due = timeouts.first(where: { $0.allocation.value.id == first.id })?.due {
      let why: String =
        DisconnectPolicy(group).lostAfter == nil
        ? "stop_on_client_after has passed" : "lost_after has passed: the reschedule block allows no second copy"
      reasons.append("\(start) replaced at \(moment(due)), when \(why)")
    } else {
      reasons.append("\(start) not replaced while it is disconnected, because of `replace = false`")
    }
  }

  // MARK: System and sysbatch jobs

  private mutating func examineOnEveryNode(_ allocations: [StoredAllocation]) {
    struct Place: Hashable {
      let node: Identifier
      let index: UInt32
    }
    let newest: [Place: StoredAllocation] = Dictionary(
      allocations.map { (Place(node: $0.nodeID, index: $0.nameIndex), $0) },
      uniquingKeysWith: { $0.createIndex > $1.createIndex ? $0 : $1 })
    let current: [StoredAllocation] = newest.values.sorted { $0.id < $1.id }.filter {
      $0.job.value.version == job.version && $0.job.value.createIndex == job.createIndex && !$0.isServerTerminal
    }
    let ended: [StoredAllocation] = current.filter {
      ($0.clientStatus == .failed || $0.clientStatus == .complete && job.type == .system)
        && state.node($0.nodeID)?.value.status == .ready
    }
    let delayed: [(allocation: StoredAllocation, due: Timestamp)] = ended.compactMap { allocation in
      guard let next = state.evaluation(allocation.followupEvalID)?.value, next.status == .pending else { return nil }
      return next.waitUntil.map { (allocation, $0) }
    }
    if job.type == .sysbatch, let first = ended.first {
      self.ended = ended
      reasons.append(
        "it failed on \(counted(ended.count, "node")), and a sysbatch job runs once on each" + cause(first))
    } else if deployment?.status == .failed {
      self.ended = ended
      hold("nothing more is placed because \(failedDeployment)")
      if let failure = ended.first.flatMap(TaskFailure.init(of:)) { reasons.append(failure.sentence) }
    } else {
      self.ended = delayed.map(\.allocation)
      explainDelays(delayed, waits: "waits for its next start")
    }
    if let deployment, let pause = Self.pause(of: deployment, group: group.name, state) {
      reasons.append(pause)
      seeksNode = deployment.status != .paused
    }
    let silent: [StoredAllocation] = current.filter { !$0.isTerminal && state.isSilent($0) }
    if let first = silent.first {
      let others: String = silent.count > 1 ? " and \(counted(silent.count - 1, "other"))" : ""
      reasons.append("node \"\(first.nodeName)\"\(others) \(silent.count == 1 ? "is" : "are") disconnected")
    }
  }

  // MARK: Words

  private func names(_ first: StoredAllocation, of count: Int) -> String {
    count == 1 ? first.name : "\(first.name) and \(counted(count - 1, "other"))"
  }

  private func cause(_ allocation: StoredAllocation) -> String {
    TaskFailure(of: allocation).map { ": \($0.sentence)" } ?? ""
  }

  private func span(_ time: Nanoseconds) -> String { spanText(seconds: time.count / 1_000_000_000) }

  private func moment(_ time: Timestamp) -> String {
    let second = Timestamp(nanoseconds: time.nanoseconds - time.nanoseconds % 1_000_000_000)
    return "\(second)" + (now.map { " (\(span(max(time - $0, .zero))) from now)" } ?? "")
  }
}

extension StateReader {
  /// Whether nothing is heard of the allocation's node.
  func isSilent(_ allocation: StoredAllocation) -> Bool {
    if case .available = condition(ofNode: allocation.nodeID) { allocation.clientStatus == .unknown } else { true }
  }
}
