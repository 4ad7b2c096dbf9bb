import Codec
import Model
import State

/// Counts a group's allocations and finds what is most wrong with it. As a value, each copy would retain every table of the state.
final class GroupCensus {
  private(set) var counts: JobHealth.Group = JobHealth.Group()
  private(set) var trouble: Trouble?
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
  private var version: UInt64? { job.spec.value.version }
  private var isBatch: Bool { job.spec.value.type == .batch || job.spec.value.type == .sysbatch }

  /// - Parameter withStandbys: the group's allocations of any version.
  init(
    _ group: TaskGroup, of job: StoredJob, _ withStandbys: [Shared<StoredAllocation>], deployment: Deployment?,
    _ state: StateReader
  ) {
    (self.job, self.deployment, self.state) = (job, deployment, state)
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
    let total: Int = isOnEveryNode ? present.count + max(queued - outdated, 0) : group.count ?? 1
    counts.wanted = max(total - done, 0)
    placed = regular.count

    count(regular)
    if let (text, hasFailed) = job.dependencyHold(of: group) {
      // An earlier version may run meanwhile, or the groups before this one.
      let isIdle: Bool = state.activity[job.key]?.liveAllocations ?? 0 == 0
      let kind: Trouble.Kind = hasFailed ? (placed > 0 ? .impaired : .fault) : isIdle ? .unplaced : .waiting
      let subject: String = placed > 0 ? "version \(version ?? 0): " : ""
      note(Trouble(kind, subject + text))
      isChanging = placed > 0 && !hasFailed
    } else if placed < counts.wanted {
      explainMissing(counts.wanted - placed, among: present, queued: queued)
    } else if isOnEveryNode, total == 0 {
      explainNoNode()
    }
    for canary in live where !isOnEveryNode && isCanary(canary.value) {
      guard let found = AllocationHealth(canary.value, state).trouble, found.kind > .unreported else { continue }
      note(Trouble(found.kind == .waiting ? .waiting : .rollout, "a canary: \(found.text())", of: found.allocation))
    }
    for canary in all.lazy.map(\.value) where deployment?.isActive == true && canary.deploymentID == deployment?.id {
      guard isCanary(canary), canary.clientStatus == .failed, canary.nextAllocation.isNone else { continue }
      note(Trouble(.rollout, "a canary: \(Self.end(of: canary))", of: canary.id))
    }
    if !isBatch { judgeRollout(outdated: outdated, queued: queued) }
    if job.spec.value.type == .system, outdated > 0, deployment?.isActive != true {
      // A rollout passes ineligible nodes over, and can succeed without them.
      for old in regular.lazy.map(\.value) where old.job.value.version != version {
        guard state.node(old.nodeID)?.value.schedulingEligibility == .ineligible else { continue }
        note(
          Trouble(.impaired, "node \"\(old.nodeName)\" runs an earlier version until it is made eligible", of: old.id))
      }
    }
    judgeStandbys(withStandbys)
    if all.contains(where: { $0.value.condition.templates != nil }) {
      judge(TemplateTurns(group, of: job.spec.value, withStandbys.map(\.value), state))
    }
    counts.reason = trouble?.text() ?? ""
    if let deployment, deployment.status == .paused, !counts.reason.isEmpty,
      let pause = PlacementHold.pause(of: deployment, group: counts.name, state), counts.reason != pause
    {
      counts.reason += "; " + pause
    }
  }

  private func note(_ found: Trouble) { if (trouble?.kind).isBelow(found.kind) { trouble = found } }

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
        return isBatch && allocation.job.value.version == version
      }
      guard allocation.isClientTerminal else { return true }
      guard allocation.job.value.version == version else { return false }
      let node: Node? = state.node(allocation.nodeID)?.value
      return isBatch || node?.status == .ready && node?.schedulingEligibility == .eligible
    }
  }

  private func isCanary(_ allocation: StoredAllocation) -> Bool {
    allocation.deploymentStatus?.canary == true
      && state.deployment(allocation.deploymentID)?.value.taskGroups[counts.name]?.promoted == false
  }

  private func count(_ allocations: [Shared<StoredAllocation>]) {
    var unready: [Trouble] = []
    for allocation in allocations {
      let health = AllocationHealth(allocation.value, state)
      if health.isRunning { counts.running += 1 }
      if health.isRunning, health.trouble?.kind != .fault { serving += 1 }
      guard var found = health.trouble else {
        if health.isRunning { counts.passing += 1 }
        if let check = health.unready { unready.append(Trouble(.impaired, check.sentence, of: allocation.value.id)) }
        continue
      }
      if found.kind == .paused { (counts.wanted, placed) = (max(counts.wanted - 1, 0), placed - 1) }
      // Checks may fail while a new version comes up: its deployment says for how long.
      if health.isOfCheck, found.kind > .rollout, deployment?.isActive == true,
        allocation.value.deploymentID == deployment?.id, allocation.value.deploymentStatus?.healthy == nil
      {
        found.kind = .rollout
      }
      if health.isOfCheck, allocation.value.hasTemplateTurn { found.kind = min(found.kind, .rollout) }
      note(found)
    }
    guard counts.passing >= counts.wanted else { return }
    // What is wrong with a surplus allocation, such as a disconnected one that was replaced, takes nothing away.
    if trouble?.kind != .paused { trouble = nil }
    // Some may stand by, but not all.
    if let first = unready.first, unready.count == counts.passing {
      let isNew: Bool = deployment?.isActive == true
      note(Trouble(isNew ? .rollout : .impaired, "no allocation is ready: \(first.text())", of: first.allocation))
    }
  }

  // MARK: Allocations that are missing

  private func explainMissing(_ missing: Int, among all: [Shared<StoredAllocation>], queued: Int) {
    let (key, name, state) = (job.key, counts.name, state)
    // What was replaced, or stopped, is history.
    let ended: StoredAllocation? = all.lazy.map(\.value).filter { [self] allocation in
      // A drain's deadline ends batch work for good.
      let isGivenUp: Bool =
        allocation.clientStatus == .lost || allocation.desiredTransition.migrateDisablePlacement == true
      return allocation.isClientTerminal && allocation.nextAllocation.isNone && !isCanary(allocation)
        && (isGivenUp || !allocation.isServerTerminal) && !(isBatch && allocation.hasSucceeded)
        && (allocation.job.value.version == version || deployment?.status == .failed)
    }.max { ($0.modifyIndex, $0.id) < ($1.modifyIndex, $1.id) }
    let hasFailed: Bool = ended.map { $0.clientStatus != .lost } ?? false
    if queued > 0, let limit = PlacementHold.limit(of: job.spec.value, state) { return note(Trouble(.unplaced, limit)) }
    let isRestarting: Bool =
      job.spec.value.gang == true
      && state.evaluations(ofJob: key).contains { $0.value.status == .blocked && $0.value.failedTGAllocs.isEmpty }
    if queued > 0, !isRestarting {
      let cause: String = ended.map { Self.end(of: $0) + "; " } ?? ""
      let text: String = cause + "\(counted(min(missing, queued), "allocation")) cannot be placed" + obstacle
      note(Trouble(hasFailed ? .fault : .unplaced, text, of: ended?.id ?? .none))
      return
    }
    let hold: String? = PlacementHold.reasons(group: name, of: key, state: state, now: nil).first
    if let ended, ended.endCause == .timedOut {
      note(Trouble(.fault, LegacyText.outOfTime, of: ended.id))
    } else if let ended, hasFailed || job.status == .dead {
      note(Trouble(.fault, hold ?? Self.end(of: ended), of: ended.id))
    } else if job.status == .dead, isBatch, let stopped = BatchProgress(of: job.spec.value, all).unfinished.last {
      note(Trouble(.fault, hold ?? "its work was cut short: \(stopped.desiredDescription)", of: stopped.id))
    } else if job.status == .dead, isBatch {
      // Its allocations were collected.
      counts.wanted = 0
    } else if let hold {
      note(Trouble(deployment?.isActive == true ? .rollout : .unplaced, hold))
    } else {
      note(Trouble(.waiting, "\(counted(missing, "allocation")) to be placed"))
    }
  }

  private static func end(of allocation: StoredAllocation) -> String {
    TaskFailure(of: allocation)?.sentence ?? "its tasks have ended"
  }

  private func explainNoNode() {
    let evaluations = state.evaluations(ofJob: job.key)
    if evaluations.contains(where: { $0.value.status == .pending && $0.value.triggeredBy == .jobRegister }) {
      note(Trouble(.waiting, "the scheduler has not looked at it yet"))
    } else if !isBatch || !evaluations.isEmpty {
      note(Trouble(.unplaced, "no ready and eligible node suits it"))
    }
  }

  /// Why the scheduler last found no node, beginning with a colon; empty if that is forgotten.
  private var obstacle: String {
    let evaluations = state.evaluations(ofJob: job.key).filter {
      $0.value.status != .canceled && $0.value.failedTGAllocs[counts.name] != nil
    }
    let last: Shared<Evaluation>? = evaluations.max {
      ($0.value.modifyIndex, $0.value.createIndex) < ($1.value.modifyIndex, $1.value.createIndex)
    }
    guard let metric = last?.value.failedTGAllocs[counts.name] else { return "" }
    return ": " + PlacementFailure(metric, job.spec.value, group: counts.name).sentence()
  }

  // MARK: The deployment

  private func judgeStandbys(_ all: [Shared<StoredAllocation>]) {
    for standby in all.lazy.map(\.value) where standby.isStandby {
      guard let previous = state.allocation(standby.previousAllocation)?.value, !previous.isTerminal else { continue }
      let isRetried: Bool =
        previous.desiredTransition.migrate == true
        || standby.deploymentID.isNone && standby.job.value.version == version && previous.job.value.version != version
      if !standby.isTerminal {
        isChanging = true
        let step: String = standby.clientDescription.isEmpty ? "" : ": \(standby.clientDescription)"
        note(Trouble(.rollout, "a replacement on node \"\(standby.nodeName)\"\(step)", of: standby.id))
      } else if standby.clientStatus == .failed, isRetried {
        note(Trouble(.impaired, "a replacement could not be prepared: \(Self.end(of: standby))", of: standby.id))
      } else if isRetried, job.queued[counts.name] ?? 0 > 0 {
        let text: String = "a replacement cannot be placed" + obstacle
        note(Trouble(.impaired, text, of: previous.id))
      }
    }
  }

  /// A rollout of templates is the cause of what else is wrong, so it has the last word.
  private func judge(_ turns: TemplateTurns) {
    guard let (text, haltedBy) = turns.progress else { return }
    isChanging = true
    let kind: Trouble.Kind = haltedBy == nil ? .rollout : .impaired
    let graver: Trouble? = haltedBy == nil && (trouble?.kind ?? kind) > kind ? trouble : nil
    trouble = Trouble(
      max(trouble?.kind ?? kind, kind), (graver.map { $0.text() + "; " } ?? "") + text,
      of: haltedBy ?? graver?.allocation ?? .none)
  }

  private func judgeRollout(outdated: Int, queued: Int) {
    let isActive: Bool = deployment?.isActive == true
    if queued > 0, placed >= counts.wanted, isActive || outdated > 0 {
      let text: String = "version \(version ?? 0) cannot be placed" + obstacle
      note(Trouble(isActive ? .rollout : .impaired, text))
    }
    guard let deployment, let group = deployment.taskGroups[counts.name] else { return }
    if deployment.status == .failed, outdated > 0 {
      let cause: String = deployment.failures.first.map { ": \($0.reason)" } ?? ""
      note(
        Trouble(
          .impaired,
          "an earlier version still runs, because the deployment of version \(deployment.jobVersion) failed\(cause)"))
    } else if deployment.status == .pending || deployment.status == .blocked {
      note(Trouble(.rollout, "the deployment waits for other regions"))
    } else if let pause = PlacementHold.pause(of: deployment, group: counts.name, state) {
      // What a canary itself waits for says more.
      let isWaitingForOperator: Bool = deployment.status == .paused || group.healthyAllocs >= group.desiredCanaries
      note(Trouble(isWaitingForOperator ? .rollout : .waiting, pause))
    }
  }
}
