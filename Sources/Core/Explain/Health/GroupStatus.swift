import Codec
import Model
import Scheduler
import State

/// Counts a group's allocations and finds what is most wrong with it.
final class GroupStatus {
  private(set) var counts: JobHealth.Group = .init()
  private(set) var condition: HealthCondition?
  /// Allocations that are to run and have not ended.
  private(set) var placed: Int = 0
  /// Those that run and are not known to be out of service.
  private(set) var serving: Int = 0

  /// Whether changed templates are being rolled out, or a replacement is being prepared.
  private(set) var isChanging: Bool = false
  private let job: StoredJob
  /// Of the job's current version.
  private let deployment: Deployment?
  private let state: StateReader
  private let report: WaitReport
  /// Asked for only where something is missing, because it runs the scheduler.
  private lazy var waits: [WaitReason] = report.waits(of: job.key)[counts.name]
  private var version: UInt64? { job.spec.value.version }
  private var isBatch: Bool { job.spec.value.type == .batch || job.spec.value.type == .sysbatch }

  /// - Parameter withStandbys: the group's allocations of any version.
  init(
    _ group: TaskGroup, of job: StoredJob, _ withStandbys: [Shared<StoredAllocation>], deployment: Deployment?,
    _ state: StateReader, _ report: WaitReport
  ) {
    self.report = report
    self.job = job
    self.deployment = deployment
    self.state = state
    counts.name = group.name
    if job.isStopped {
      counts.running = withStandbys.count { $0.value.clientStatus == .running }
      return
    }
    guard group.count != 0 else { return }

    let all: [Shared<StoredAllocation>] = withStandbys.filter { !$0.value.isStandby }
    let isOnEveryNode: Bool = job.spec.value.runsOnEveryNode
    let present: [Shared<StoredAllocation>] = isOnEveryNode ? lastOnEachNode(all) : all
    let live: [Shared<StoredAllocation>] = present.filter { !$0.value.isTerminal }
    // Canaries of a service run beside its count, those of a system job in the place of the old ones.
    let regular = isOnEveryNode ? live : live.filter { !isCanary($0.value) }

    let outdated: Int = regular.count { $0.value.job.value.version != version }
    let queued: Int = job.queued[group.name] ?? 0
    let done: Int = isBatch ? BatchProgress(of: job.spec.value, all).succeeded : 0
    let total: Int = isOnEveryNode ? present.count + max(queued - outdated, 0) + withheldNodes : group.count ?? 1
    counts.wanted = max(total - done, 0)
    placed = regular.count

    count(regular)
    if job.isHeldByDependency(group),
      let reason = waits.first(where: { [.dependency, .dependencyFailed].contains($0.code) })
    {
      explainDependency(reason)
    } else if placed < counts.wanted {
      explainMissing(counts.wanted - placed, among: present, queued: queued)
    } else if isOnEveryNode, total == 0 {
      explainNoNode()
    }

    judgePredecessors(all)
    judgeCanaries(all)
    // Nothing is queued for a system job whose new version excludes all nodes.
    let isAdvancing: Bool = deployment?.isActive == true && deployment?.taskGroups[group.name]?.desiredTotal != 0
    let mayExcludeAll: Bool = isOnEveryNode && outdated > 0 && !isAdvancing
    let isUnplaced: Bool = queued > 0 || mayExcludeAll && waits.contains(where: \.isOfPlacement)
    if !isBatch { judgeRollout(outdated: outdated, isUnplaced: isUnplaced) }
    if job.spec.value.type == .system, outdated > 0 { judgeIneligibleNodes(regular) }
    judgeStandbys(withStandbys)
    judgeOverlaps(all)
    if queued > 0, placed >= counts.wanted { judgeUnplacedMove(regular) }

    let lacksNodes: Bool = isOnEveryNode && total == 0 && condition != nil
    let lacksDisk: Bool = regular.contains { $0.value.missingDisk != nil }
    if placed < counts.wanted || isUnplaced || lacksNodes || lacksDisk || job.isHeldByDependency(group)
      || lacksOthers(than: live)
    {
      // A job that has ended is not about to be placed.
      counts.waitReason = waits.first { $0.code != .evaluation || job.status != .dead }?.code ?? ""
    }

    if all.contains(where: { $0.value.condition.templates != nil }) {
      judge(rollout: TemplateRollouts.progress(inGroup: group.name, of: job.key, withStandbys.map(\.value), state))
    }

    counts.reason = condition?.text() ?? ""
    explainRefusal(of: regular, outdated: outdated)

    addOperatorStep()
    addFailedDeployment(among: present, outdated: outdated)
  }

  /// Whether its condition only points to other members of its gang, whose own conditions say what is wrong.
  var awaitsGang: Bool {
    guard let condition else { return false }
    return condition.wait == .gang || state.allocation(condition.allocation)?.value.awaitsWorkers == true
  }

  /// A fault must not hide that the deployment has failed, whether that version has caused the fault or might have mended it.
  private func addFailedDeployment(among allocations: [Shared<StoredAllocation>], outdated: Int) {
    guard let deployment, deployment.status == .failed, deployment.taskGroups[counts.name] != nil, let condition,
      condition.severity == .fault,
      let faulty = allocations.first(where: { $0.value.id == condition.allocation })?.value
    else { return }

    // A missing instance has a wait reason of its own. Only a delay hides that the next try may fail again.
    if faulty.isTerminal, condition.wait != .delay { return }

    if outdated > 0 || faulty.job.value.version != version {
      counts.reason += "; " + sentence(forFailed: deployment)
    } else if !faulty.isTerminal, faulty.deploymentStatus?.healthy == false {
      counts.reason += "; the deployment of version \(deployment.jobVersion) failed; \(job.remedyForFailedDeployment)"
    }
  }

  private func sentence(forFailed deployment: Deployment) -> String {
    let cause: String = deployment.failures.first.map { ": \($0.reason)" } ?? ""
    return "an earlier version still runs, because the deployment of version \(deployment.jobVersion) failed\(cause)"
      + "; \(job.remedyForFailedDeployment)"
  }

  /// A graver condition must not hide that the deployment waits for the operator.
  private func addOperatorStep() {
    guard let deployment, !counts.reason.isEmpty, let step = deployment.operatorStep(for: counts.name, state) else {
      return
    }

    let isDue = deployment.status == .paused || deployment.obstacleToPromotion(of: [counts.name], state) == nil
    if isDue, condition?.wait != .deployment { counts.reason += "; " + step }
  }

  /// Where something is wrong with the group, adds that an update or a drain waits for it.
  private func explainRefusal(of live: [Shared<StoredAllocation>], outdated: Int) {
    guard let severity = condition?.severity, severity >= .impaired, !isBatch else { return }

    let isLeaving: Bool = live.contains {
      $0.value.desiredTransition.migrate == true || state.node($0.value.nodeID)?.value.drainStrategy != nil
    }
    guard outdated > 0 || isLeaving else { return }

    let refusals: [WaitReason] = waits.filter(\.isRefusal)
    guard let first = refusals.first, let text = sentence(for: refusals) else { return }

    counts.reason += "; " + text
    if counts.waitReason == "" { counts.waitReason = first.code }
  }

  private func note(_ found: HealthCondition, explaining wait: WaitCode? = nil) {
    guard (condition?.severity).isBelow(found.severity) else { return }

    condition = found
    condition?.wait = wait
  }

  /// Notes what the group lacks, followed by why it waits if it still does.
  private func noteLack(_ severity: Severity, _ lack: String, of allocation: Identifier = .none) {
    let obstacle = sentence(for: waits).map { ": " + $0 } ?? ""
    note(HealthCondition(severity, lack + obstacle, of: allocation), explaining: waits.first?.code)
  }

  /// For each place on a node the newest allocation, if the job still wants that place. A node that is lost or closed is no lack,
  /// unless it took unfinished batch work with it.
  private func lastOnEachNode(_ all: [Shared<StoredAllocation>]) -> [Shared<StoredAllocation>] {
    struct Place: Hashable {
      let node: Identifier
      let index: UInt32
    }
    var seen: Set<Place> = []
    return all.sorted { ($0.value.createIndex, $0.value.id) > ($1.value.createIndex, $1.value.id) }.filter { shared in
      let allocation: StoredAllocation = shared.value
      guard seen.insert(Place(node: allocation.nodeID, index: allocation.nameIndex)).inserted else { return false }
      if allocation.clientStatus == .lost || allocation.isServerTerminal {
        let isTakenOver: Bool = !allocation.nextAllocation.isNone && !allocation.hasSucceeded
        return isBatch && allocation.job.value.version == version && !isTakenOver
      }
      guard allocation.isClientTerminal else { return true }
      // While a deployment is held, the node is tried again with the earlier version.
      let awaitsRetry: Bool = state.evaluation(allocation.followupEvalID)?.value.status == .pending
      guard allocation.job.value.version == version || awaitsRetry && !isBatch else { return false }
      let node: Node? = state.node(allocation.nodeID)?.value
      return isBatch || node?.status == .ready && node?.schedulingEligibility == .eligible
    }
  }

  private func isCanary(_ allocation: StoredAllocation) -> Bool {
    allocation.deploymentStatus?.canary == true
      && state.deployment(allocation.deploymentID)?.value.taskGroups[counts.name]?.promoted == false
  }

  private func count(_ allocations: [Shared<StoredAllocation>]) {
    var unready: [HealthCondition] = []
    for allocation in allocations {
      let health = AllocationHealth(allocation.value, state)
      if health.isRunning { counts.running += 1 }
      if health.isRunning, health.problem?.severity != .fault { serving += 1 }
      guard var found = HealthCondition(health, of: allocation) else {
        if health.isRunning { counts.passing += 1 }
        if let check = health.unready {
          unready.append(HealthCondition(.impaired, check.sentence, of: allocation.value.id))
        }
        continue
      }
      if found.severity == .paused {
        counts.wanted = max(counts.wanted - 1, 0)
        placed = placed - 1
      }
      if case .unreachable = health.problem { found = explainUnreachable(found) }

      // Checks may fail while a new version comes up: its deployment says for how long.
      if health.isOfCheck, found.severity > .rollout, deployment?.isActive == true,
        allocation.value.deploymentID == deployment?.id, allocation.value.deploymentStatus?.healthy == nil
      {
        found.severity = .rollout
      }
      if health.isOfCheck, allocation.value.hasTemplateTurn { found.severity = min(found.severity, .rollout) }
      note(found)
    }

    guard counts.passing >= counts.wanted else { return }
    // What is wrong with a surplus allocation, such as a disconnected one that was replaced, takes nothing away.
    if condition?.severity != .paused { condition = nil }
    // Some may stand by, but not all.
    if let first = unready.first, unready.count == counts.passing {
      let isNew: Bool = deployment?.isActive == true
      note(
        HealthCondition(isNew ? .rollout : .impaired, "no allocation is ready: \(first.text())", of: first.allocation))
    }
  }

  // MARK: Allocations that are missing

  /// Whether a canary is missing, or an allocation is unreachable.
  private func lacksOthers(than live: [Shared<StoredAllocation>]) -> Bool {
    guard condition != nil else { return false }
    if live.contains(where: { $0.value.contact(in: state) != .heard }) { return true }

    guard deployment?.isActive == true, let group = deployment?.taskGroups[counts.name], group.awaitsPromotion else {
      return false
    }
    return live.count { isCanary($0.value) } < group.desiredCanaries
  }

  /// The nodes that a system job's deployment keeps it from.
  private var withheldNodes: Int {
    guard let deployment, deployment.status != .successful else { return 0 }

    let advances: Bool = deployment.status == .running && deployment.taskGroups[counts.name]?.awaitsPromotion != true
    return advances ? 0 : waits.count { $0.code == .deployment }
  }

  private func sentence(for reasons: [WaitReason]) -> String? {
    WaitWords(job: job, state: state).sentences(for: reasons, of: counts.name).first
  }

  private func explainDependency(_ reason: WaitReason) {
    // An earlier version may run meanwhile, or the groups before this one.
    let text: String = (placed > 0 ? "version \(version ?? 0): " : "") + (sentence(for: [reason]) ?? "")
    guard reason.code == .dependency else { return note(HealthCondition(placed > 0 ? .impaired : .fault, text)) }

    let isIdle: Bool = state.activity[job.key]?.liveAllocations ?? 0 == 0
    note(HealthCondition(isIdle ? .unplaced : .waiting, text))
    isChanging = placed > 0
  }

  /// Says why an unreachable allocation is not replaced, where its `disconnect` block, its disk or a claim is the cause.
  private func explainUnreachable(_ found: HealthCondition) -> HealthCondition {
    // Only the first of equal conditions is shown.
    guard (condition?.severity).isBelow(found.severity),
      let text = sentence(
        for: waits.filter { $0.code == .disconnected || $0.code == .disk || $0.shortage?.claim != nil })
    else {
      return found
    }
    return HealthCondition(found.severity, text, of: found.allocation)
  }

  /// A replacement may wait for an allocation on a node that does not answer.
  private func judgePredecessors(_ all: [Shared<StoredAllocation>]) {
    guard let held = all.first(where: { $0.value.awaitsPredecessor && !$0.value.isTerminal }),
      all.contains(where: { !$0.value.isClientTerminal && $0.value.contact(in: state) != .heard }),
      let text = sentence(for: waits.filter { $0.code == .disconnected })
    else { return }

    note(HealthCondition(.fault, text, of: held.value.id))
    counts.waitReason = .disconnected
  }

  private func explainMissing(_ missing: Int, among all: [Shared<StoredAllocation>], queued: Int) {
    // A new version usually replaces what has failed before it. A deployment that is paused or awaits a promotion leaves that
    // to the reschedule policy, possibly for days, and must not hide the failure meanwhile.
    let isLeftToPolicy = deployment?.isActive == true && waits.contains { [.delay, .notRescheduled].contains($0.code) }
    let countsEarlierVersions = deployment?.status == .failed || isLeftToPolicy

    // What was replaced, or stopped, is history.
    let ended: StoredAllocation? = all.lazy.map(\.value).filter { [self] allocation in
      // A drain's deadline ends batch work for good.
      let isGivenUp: Bool =
        allocation.clientStatus == .lost || allocation.desiredTransition.migrateDisablePlacement == true
        || allocation.isSuspended
      return allocation.isClientTerminal && allocation.nextAllocation.isNone && !isCanary(allocation)
        && (isGivenUp || !allocation.isServerTerminal) && !(isBatch && allocation.hasSucceeded)
        && !(allocation.isSuspended && allocation.mayResume)
        && (allocation.job.value.version == version || countsEarlierVersions)
    }.max { ($0.modifyIndex, $0.id) < ($1.modifyIndex, $1.id) }
    let hasFailed: Bool = ended.map { $0.clientStatus != .lost } ?? false

    if waits.first?.isOfPlacement == true, job.status != .dead {
      let cause: String = ended.map { Self.end(of: $0) + "; " } ?? ""
      let text: String =
        cause + "\(counted(queued > 0 ? min(missing, queued) : missing, "allocation")) cannot be placed"
      noteLack(hasFailed ? .fault : .unplaced, text, of: ended?.id ?? .none)
      return
    }

    let holds = waits.filter { $0.code != .evaluation && !$0.isOfPlacement }
    let hold: String? = sentence(for: holds)
    if let ended, ended.hasRunOutOfTime {
      let remedy: String = ended.isSuspended ? hold.map { "; " + $0 } ?? "" : ""
      note(HealthCondition(.fault, StatusText.outOfTime + remedy, of: ended.id))
    } else if let ended, hasFailed || job.status == .dead {
      note(HealthCondition(.fault, hold ?? Self.end(of: ended), of: ended.id), explaining: holds.first?.code)
    } else if job.status == .dead, isBatch, let stopped = BatchProgress(of: job.spec.value, all).unfinished.last {
      let text: String = hold ?? "its work was cut short: \(stopped.desiredDescription)"
      note(HealthCondition(.fault, text, of: stopped.id), explaining: holds.first?.code)
    } else if job.status == .dead, job.spec.value.type == .batch, queued > 0 {
      let remedy: String = "`serai job eval \(job.key.asCommandTarget)` queues it again"
      note(HealthCondition(.fault, "its evaluation was deleted before all its work was placed; \(remedy)"))
    } else if job.status == .dead, isBatch {
      // Its allocations were collected.
      counts.wanted = 0
    } else if let hold {
      note(HealthCondition(deployment?.isActive == true ? .rollout : .unplaced, hold), explaining: holds.first?.code)
    } else {
      note(HealthCondition(.waiting, "\(counted(missing, "allocation")) to be placed"))
    }
  }

  private static func end(of allocation: StoredAllocation) -> String {
    TaskFailure(of: allocation)?.sentence ?? "its tasks have ended"
  }

  private func explainNoNode() {
    let evaluations = state.evaluations(ofJob: job.key)
    if evaluations.contains(where: { $0.value.status == .pending && $0.value.triggeredBy == .jobRegister }) {
      note(HealthCondition(.waiting, "the scheduler has not looked at it yet"))
    } else if job.status == .dead, job.spec.value.parentKey != nil, !evaluations.isEmpty {
      // A launch that has ended looks at no node any more, so its wait reason would claim that none is ready.
      note(HealthCondition(.unplaced, "it runs on no node: none was ready and feasible when it was launched"))
    } else if !isBatch || !evaluations.isEmpty {
      noteLack(.unplaced, "it runs on no node")
    }
  }

  // MARK: The deployment

  private func judgeCanaries(_ all: [Shared<StoredAllocation>]) {
    let canaries: [Shared<StoredAllocation>] = all.filter { isCanary($0.value) }

    // Those of a system job are counted like any other allocation.
    for canary in canaries where !canary.value.isTerminal && !job.spec.value.runsOnEveryNode {
      guard let found = HealthCondition(AllocationHealth(canary.value, state), of: canary), found.severity > .unreported
      else { continue }
      note(
        HealthCondition(
          found.severity == .waiting ? .waiting : .rollout, "a canary: \(found.text())", of: found.allocation))
    }

    for canary in canaries.map(\.value) where deployment?.isActive == true && canary.deploymentID == deployment?.id {
      guard canary.clientStatus == .failed, canary.nextAllocation.isNone else { continue }
      note(HealthCondition(.rollout, "a canary: \(Self.end(of: canary))", of: canary.id))
    }
  }

  /// A system job's rollout passes ineligible nodes over, and can succeed without them.
  private func judgeIneligibleNodes(_ allocations: [Shared<StoredAllocation>]) {
    for old in allocations.lazy.map(\.value) where old.job.value.version != version {
      guard state.node(old.nodeID)?.value.schedulingEligibility == .ineligible else { continue }

      // A fault of that version must not hide why the version which might mend it does not come.
      let text = "node \"\(old.nodeName)\" runs an earlier version until it is made eligible"
      if let fault = condition, fault.severity == .fault, fault.allocation == old.id {
        condition = HealthCondition(.fault, fault.text() + "; " + text, of: old.id)
      } else if deployment?.isActive != true {
        note(HealthCondition(.impaired, text, of: old.id))
      }
    }
  }

  private func judgeStandbys(_ all: [Shared<StoredAllocation>]) {
    for standby in all.lazy.map(\.value) where standby.isStandby {
      guard let previous = state.allocation(standby.previousAllocation)?.value, !previous.isTerminal else { continue }
      let isRetried: Bool =
        previous.desiredTransition.migrate == true
        || standby.deploymentID.isNone && standby.job.value.version == version && previous.job.value.version != version
      if !standby.isTerminal {
        isChanging = true
        var step: String = standby.clientDescription.isEmpty ? "" : ": \(standby.clientDescription)"
        if standby.condition.preparation == .ready, let volume = state.awaitedVolumes(of: standby).first {
          // The move has no deadline, and may itself wait for the budget of another job.
          let cancel = "serai volume move -cancel \(commandTarget(volume.id.description, in: volume.namespace))"
          let remedy = volume.move?.phase == .waiting ? "; `\(cancel)` gives the move up" : ""
          step = " is prepared, and waits for the move of volume \"\(volume.name)\"\(remedy)"
        }
        note(HealthCondition(.rollout, "a replacement on node \"\(standby.nodeName)\"\(step)", of: standby.id))
      } else if standby.clientStatus == .failed, isRetried {
        note(
          HealthCondition(.impaired, "a replacement could not be prepared: \(Self.end(of: standby))", of: standby.id))
      } else if isRetried, job.queued[counts.name] ?? 0 > 0 {
        noteLack(.impaired, "a replacement cannot be placed", of: previous.id)
      }
    }
  }

  /// While the old copy of a move serves, the group lacks nothing. But a drain's deadline will stop that copy.
  private func judgeOverlaps(_ all: [Shared<StoredAllocation>]) {
    let leaving = all.lazy.map(\.value).filter {
      !$0.isTerminal && $0.clientStatus != .unknown && $0.desiredTransition.migrate == true && !$0.nextAllocation.isNone
    }

    for old in leaving {
      let copies = all.filter {
        $0.value.nameIndex == old.nameIndex && $0.value.createIndex > old.createIndex && !isCanary($0.value)
      }
      // A copy also gives way to a disconnected original. Only the instance's record says that it did so as a failed try.
      let tries = job.records?.groups[counts.name]?.instances[Instance.Place(of: old)]?.value.failedTries ?? []
      let failed = copies.filter { copy in
        if copy.value.stopReason == .originalKept { return tries.contains(copy.value.nodeID) }
        return copy.value.clientStatus == .failed || copy.value.deploymentStatus?.healthy == false
      }
      guard let new = failed.max(by: { $0.value.createIndex < $1.value.createIndex })?.value else { continue }

      let cause = TaskFailure(of: new).map { ": \($0.sentence)" } ?? ""
      let text = "the new copy of \(old.name) on node \"\(new.nodeName)\" is not healthy\(cause)"
      note(HealthCondition(.impaired, text + "; the old copy runs until the drain's deadline", of: new.id))
    }
  }

  private func judgeUnplacedMove(_ live: [Shared<StoredAllocation>]) {
    guard let leaving = live.first(where: { $0.value.desiredTransition.migrate == true }) else { return }

    noteLack(.impaired, "a replacement cannot be placed", of: leaving.value.id)
  }

  /// A rollout of templates is the cause of what else is wrong, so it has the last word.
  private func judge(rollout: (text: String, haltedBy: Identifier?)?) {
    guard let (text, haltedBy) = rollout else { return }
    isChanging = true
    let severity: Severity = haltedBy == nil ? .rollout : .impaired
    let hasOtherCause: Bool = haltedBy == nil || counts.waitReason == .disk
    let graver: HealthCondition? = hasOtherCause && (condition?.severity ?? severity) > severity ? condition : nil
    condition = HealthCondition(
      max(condition?.severity ?? severity, severity), (graver.map { $0.text() + "; " } ?? "") + text,
      of: haltedBy ?? graver?.allocation ?? .none)
    condition?.wait = graver?.wait
  }

  private func judgeRollout(outdated: Int, isUnplaced: Bool) {
    let isActive: Bool = deployment?.isActive == true
    if isUnplaced, placed >= counts.wanted, isActive || outdated > 0 {
      noteLack(isActive ? .rollout : .impaired, "version \(version ?? 0) cannot be placed")
    }

    guard let deployment, deployment.taskGroups[counts.name] != nil else { return }
    if deployment.status == .failed, outdated > 0 {
      let text: String = sentence(forFailed: deployment)
      note(HealthCondition(.impaired, text))
    } else if deployment.status == .pending || deployment.status == .blocked {
      note(HealthCondition(.rollout, "the deployment waits for other regions"))
    } else if let pause = deployment.operatorStep(for: counts.name, state) {
      // What a canary itself waits for says more, also if it is another group's.
      let isWaitingForOperator: Bool = deployment.status == .paused || deployment.obstacleToPromotion(state) == nil
      note(HealthCondition(isWaitingForOperator ? .rollout : .waiting, pause), explaining: .deployment)
    }
  }
}
