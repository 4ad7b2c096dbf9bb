import Codec
import Model
import Promises
import State

/// Counts the instances of a group that are down once an entry has stopped some that served.
struct BudgetCount {
  private let victims: [StoredAllocation]
  private let group: TaskGroup
  private let state: StateReader
  /// The group's allocations that existed before the entry, as they are after it.
  private let allocations: [StoredAllocation]
  private let serving: Set<AuditedInstance>
  /// Those of `serving` that had their verdict on `min_healthy_time` before the entry.
  private let judged: Set<AuditedInstance>
  /// The count that held before the entry.
  private let reachedCount: Int

  /// Nil if the stops take nothing away, because another copy of each instance serves.
  init?(stopping stopped: [StoredAllocation], before: StateReader, after: StateReader) {
    guard let first = stopped.first, let group = after.job(first.jobKey)?.spec.value.group(named: first.groupName)
    else { return nil }

    let allocations = after.allocations(ofJob: first.jobKey).map(\.value).filter {
      $0.groupName == group.name && $0.job.value.createIndex == first.job.value.createIndex
        && !$0.isStandby && !$0.isExtraCanary && $0.createIndex <= before.index
    }

    // A plan's turns come after its stops, and are judged by themselves.
    let areStops = after.allocation(first.id)?.value.isServerTerminal == true
    let up = allocations.filter {
      let earlier = areStops && $0.hasTemplateTurn ? before.allocation($0.id)?.value : nil
      return $0.isServing(in: after) || earlier?.isServing(in: before) == true
    }
    let serving = Set(up.map(AuditedInstance.init))

    self.group = group
    self.allocations = allocations
    self.serving = serving
    state = after
    judged = Set(
      up.filter { before.allocation($0.id)?.value.deploymentStatus?.healthy != nil }.map(AuditedInstance.init))
    let running = allocations.compactMap { before.allocation($0.id)?.value }.filter { !$0.isTerminal && !$0.isStandby }
    let highestCount = running.compactMap(\.group?.count).max() ?? 0
    reachedCount = min(highestCount, Self.countUntilPromotion(of: first, after) ?? highestCount)
    victims = stopped.filter { !serving.contains(AuditedInstance($0)) }
    if victims.isEmpty { return nil }
  }

  /// While canaries wait, the count of the last version without them holds. That can be a scaling, although a move's old
  /// copy or a restored instance still runs the version before it.
  private static func countUntilPromotion(of allocation: StoredAllocation, _ state: StateReader) -> Int? {
    let name = allocation.groupName
    let deployments = state.deployments(ofJob: allocation.jobKey).map(\.value).sorted { $0.jobVersion > $1.jobVersion }
    let unpromoted = deployments.filter { $0.taskGroups[name]?.awaitsPromotion == true }
    let versions = state.job(allocation.jobKey)?.versions.map(\.spec.value) ?? []
    let held = versions.first { version in !unpromoted.contains { $0.jobVersion == version.version } }

    // The job's history may have dropped that version.
    let deployed = deployments.compactMap { $0.taskGroups[name] }.first { !$0.awaitsPromotion }
    return held == nil ? deployed?.desiredTotal : held?.group(named: name)?.count
  }

  /// Generated jobs have the same in `update` and in `migrate`.
  private var maxParallel: Int { group.update?.maxParallel ?? 1 }

  private func text(of expected: Int) -> String {
    "\(victims.map(\.label).joined(separator: " and ")) is stopped, which leaves \(serving.count) of \(expected)"
  }

  func judgeService(into findings: inout DecisionAudit.Findings) {
    // A disconnected instance whose second copy waits for capacity fits nowhere either.
    let isQueued = state.job(victims[0].jobKey)?.queued[group.name] ?? 0 > 0 && group.disconnect?.replace != false
    let live = allocations.filter { !$0.isTerminal && !(isQueued && $0.clientStatus == .unknown) } + victims
    let deployment = state.currentDeployment(ofJob: victims[0].jobKey)
    let isUpdating = deployment?.status == .running && deployment?.taskGroups[group.name]?.awaitsPromotion == false
    // A new version's allocation follows a failed one without a link.
    let newest = Dictionary(allocations.map { (AuditedInstance($0), $0.createIndex) }, uniquingKeysWith: max)
    let delayed = allocations.filter { newest[AuditedInstance($0)] == $0.createIndex }.filter {
      let isOver = isUpdating && $0.version != deployment?.jobVersion || $0.desiredTransition.forceReschedule == true
      guard $0.clientStatus == .failed, !$0.isServerTerminal, $0.nextAllocation.isNone, !isOver else { return false }
      return state.evaluation($0.followupEvalID)?.value.waitUntil ?? .zeroValue > state.time + .seconds(1)
    }

    // A higher count holds once the update has reached an instance.
    let count = min(group.count ?? 1, reachedCount)

    // An instance that has proven itself is given up only for others that have. An update in place ends the proof.
    let areProven = victims.allSatisfy {
      state.allocation($0.id)?.value.deploymentStatus?.healthy == true && !$0.showsFailure && !$0.condition.isVerifying
    }
    let remaining = areProven ? judged.count : serving.count
    guard remaining < count - maxParallel else { return }

    // The last instance that serves waits even for those that fit nowhere.
    let placed = min(Set((live + delayed).map(AuditedInstance.init)).count, count)
    if remaining < placed - maxParallel || serving.isEmpty {
      findings.violations.append((.budgetExceeded, text(of: count)))
    } else {
      findings.excuses.append(.unplacedInstance)
    }
  }

  /// A node whose devices have broken can no more run the group than one that is ineligible.
  private func admitsRetry(_ node: Node) -> Bool {
    let needed: UInt64 = group.tasks.flatMap { $0.resources?.devices ?? [] }.reduce(0) { $0 + ($1.count ?? 1) }
    let healthy: Int = (node.nodeResources?.devices ?? []).flatMap(\.instances).count(where: \.healthy)
    return node.schedulingEligibility == .eligible && healthy >= needed
  }

  func judgeSystemJob(
    takenDown: Set<AuditedInstance>, fallen: Set<AuditedInstance>, into findings: inout DecisionAudit.Findings
  ) {
    let stopped = Set(victims.map(AuditedInstance.init))
    let wanted = allocations.filter { allocation in
      guard let node = state.node(allocation.nodeID)?.value, node.status == .ready else { return false }
      // A new version's allocation follows a failed one without a link.
      let isLast = !allocations.contains { $0.nodeID == allocation.nodeID && $0.createIndex > allocation.createIndex }
      let isRetried = allocation.clientStatus == .failed && allocation.nextAllocation.isNone && isLast
      return !allocation.isServerTerminal
        && (!allocation.isTerminal || isRetried && admitsRetry(node))
    }

    let down = Set(wanted.map(AuditedInstance.init)).subtracting(serving).union(stopped)
    guard down.count > maxParallel else { return }

    let failing = allocations.filter { $0.showsFailure || $0.isOverdue(at: state.time, in: state) }
    let troubled = fallen.union(failing.map(AuditedInstance.init))
    let wereDown = down.intersection(troubled).subtracting(takenDown).subtracting(stopped)
    guard down.count - wereDown.count > maxParallel else { return findings.excuses.append(.nodeWasDown) }

    findings.violations.append((.budgetExceeded, text(of: serving.count + down.count)))
  }
}
