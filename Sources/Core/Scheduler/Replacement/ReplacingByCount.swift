import Codec
import Model
import State

/// The replacements of a service or batch job.
extension SchedulingRun {
  typealias Stop = (allocation: Shared<StoredAllocation>, reason: StopReason)

  /// Adds a placement for each replacement that may begin.
  /// - Parameter surplus: they stop in the same step, and so are none of the budget's.
  mutating func advanceReplacements(of decision: inout JobReconciler.Decision, beside surplus: [Stop]) {
    guard let job = job?.value else { return }
    let leaving: Set<Identifier> = Set(surplus.map(\.allocation.value.id))

    for (position, wanted) in decision.groups.enumerated() where !wanted.replacements.isEmpty {
      guard let group = wanted.groupIndex.map({ job.taskGroups[$0] }) else { continue }

      var replacements: [Replacement] = withdrawFailedRebalancing(of: wanted)
      let starting: Int = wanted.placements.count { !$0.isCanary }
      var budget: DisruptionBudget = budget(for: &replacements, in: group, of: job, starting: starting) {
        leaving.contains($0.id)
      }
      var requests: [PlacementRequest] = []
      var isRefused: Bool = false

      for var replacement in replacements {
        let isDeployed: Bool = decision.deployment?.taskGroups[group.name] != nil && replacement.otherVersion == nil

        switch advance(replacement, in: group, isDeployed: isDeployed, within: &budget) {
        case .underWay: break
        case .refused: isRefused = true
        case .needsPlacement:
          let id: Identifier = replacement.old.value.id
          replacement.mayStayDown =
            replacement.maxParallel.map { budget.permits(stopping: id, maxParallel: $0, mayFindNoNode: true) } ?? true
          budget.charge(id)
          requests.append(request(for: replacement))
        }
      }

      if isRefused { waits.add(budget.waitReason, to: group.name) }

      // New instances choose last, so that they do not take the capacity that a running one needs.
      let firstNew: Int = wanted.placements.firstIndex { $0.cause == .new } ?? wanted.placements.count
      decision.groups[position].placements.insert(contentsOf: requests, at: firstNew)
    }
  }

  /// Rule 6: a rebalancing has no deadline, so it ends at the group's first failure. Its moves would otherwise wait for the
  /// budget, and begin on some later day.
  /// - Returns: the replacements that go on.
  private mutating func withdrawFailedRebalancing(of wanted: GroupDecision) -> [Replacement] {
    let moves = wanted.replacements.filter { $0.targetNode != nil }.map(\.old.value)
    guard !moves.isEmpty else { return wanted.replacements }

    let own = state.allocations(ofJob: key).map(\.value).filter { $0.groupName == wanted.name }
    let hasFailure = own.contains {
      $0.nextAllocation.isNone && $0.isDown(state) && (!$0.isTerminal || $0.version == plan.jobVersion)
    }
    guard hasFailure else { return wanted.replacements }

    for old in moves { cancelMove(of: old) }
    isReplacing = true
    return wanted.replacements.filter { $0.targetNode == nil }
  }

  private mutating func request(for replacement: Replacement) -> PlacementRequest {
    var request: PlacementRequest = .init(replacement)
    let old: StoredAllocation = replacement.old.value
    if replacement.cause != .update || old.group?.leavesDataBehind != true {
      request.avoidedNodes = standbys.failedNodes(before: old, version: version(of: replacement))
    }
    guard replacement.cause != .update else { return request }

    // Rule 5: an operator moves a sick instance to repair it, and the fault may be its node's.
    if old.group?.leavesDataBehind != true, old.isDown(state) { request.avoidedNodes.insert(old.nodeID, at: 0) }

    // The last move may have been given up because its copy failed.
    if let copy = state.allocation(old.nextAllocation)?.value, copy.clientStatus == .failed {
      request.avoidedNodes.insert(copy.nodeID, at: 0)
    }

    // What leaves anyway is not in the way of its own group.
    if !prepares(replacement), leavesWithoutPlace(replacement) {
      stop(replacement.old, replacement.stopReason)
    } else if replacement.cause == .rename || !old.isKeptApart {
      present.remove(old.id)
    }
    return request
  }

  /// Stops what has to leave although its replacement has found no node.
  mutating func finishReplacements(of decision: JobReconciler.Decision) {
    let placed: Set<Identifier> = Set(plan.placements.lazy.map(\.previous))

    for wanted in decision.groups {
      for replacement in wanted.placements.compactMap(\.replacement) where !placed.contains(replacement.old.value.id) {
        if replacement.cause == .update { unplacedUpdates.append(replacement.old.value) }
        if leavesWithoutPlace(replacement) {
          stop(replacement.old, replacement.stopReason)
        } else {
          // It was charged, but keeps running. What the others wait for is its node, not its health.
          waits[wanted.name].removeAll { $0.unavailableAllocation?.id == replacement.old.value.id }
          if giveUpRestart(replacement) { queued[wanted.name] = max(queued[wanted.name, default: 0] - 1, 0) }
        }
      }
    }
  }

  /// Whether an allocation that a new version does not want may run until that version is prepared.
  func waitsForNewVersion(_ allocation: StoredAllocation) -> Bool {
    guard let job = job?.value, job.type == .service, allocation.job.value.version != job.version else { return false }

    // Capacity that is kept would be taken from other jobs by preemption.
    return isWorthKeeping(allocation) && allocation.desiredTransition.migrate != true && !mayPreempt(job)
  }

  /// Stops those of a lower count or a removed group, unless the new version may still fail to be prepared.
  mutating func stopSurplus(_ surplus: [Stop], of decision: JobReconciler.Decision) {
    let hasFailed: Bool = latestDeployment.map { $0.hasFailedToPrepare && $0.jobVersion == job?.value.version } ?? false
    let isUpdate: Bool = decision.groups.contains {
      $0.replacements.contains { $0.cause == .update || $0.cause == .rename }
    }
    if hasFailed || isUpdate && standbys.isPreparing && !standbys.hasReleased { return }

    for stop in surplus { self.stop(stop.allocation, stop.reason) }
  }
}
