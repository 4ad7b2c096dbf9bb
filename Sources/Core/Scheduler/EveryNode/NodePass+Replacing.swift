import Codec
import Model
import State

/// Stops allocations for updates and restarts.
extension NodePass {
  /// Advances the updates and restarts, as far as the rollout and the budget allow.
  /// - Parameter starting: how many nodes have got an allocation just now.
  mutating func replace(
    _ outdated: [Shared<StoredAllocation>], _ step: SystemRollout.Step, starting: Int, _ plan: inout SchedulingRun,
    _ random: inout RandomBits
  ) {
    var replacements: [Replacement] =
      outdated.map {
        Replacement(updating: $0, in: group, of: job, shrinks: shrinks($0.value) && !isLeftOut($0.value, plan))
      }
      + restarted.map { Replacement(moving: $0, in: group, of: job) }
    replacements += excluded.records.map { Replacement(updating: $0, in: group, of: job) }
    guard !replacements.isEmpty else { return }

    let removed: Set<Identifier> = Set(excluded.records.map(\.value.id))

    var budget: DisruptionBudget = plan.budget(for: &replacements, in: group, of: job, starting: starting)
    var underWay: Int = 0
    var isRefused: Bool = false

    for var replacement in replacements where !removed.contains(replacement.old.value.id) {
      let old: StoredAllocation = replacement.old.value
      let isUpdate: Bool = replacement.cause == .update
      let isCounted: Bool = !isLeftOut(old, plan)
      guard let slot = plan.columns.slot(of: old.nodeID) else { continue }

      // While the rollout holds its version back, a node gets the one that it had, which fits and needs no standby.
      if !isUpdate, !old.runs(job), !isForAllNodes(step) {
        if stop(replacement, replacement.stopReason, within: &budget, &plan) {
          refill(slot, step, &plan, &random)
        } else {
          isRefused = true
        }
        continue
      }

      let isTooEarly: Bool = step.due != nil && plan.standbys.unclaimed[old.id] == nil
      let isHeld: Bool =
        isCounted ? underWay >= step.replacements || isTooEarly : !isForAllNodes(step)
      if isUpdate, isHeld {
        updates.ignore += 1
        due = step.due
        continue
      }

      // Outside of the deployment a standby gets no mark, and one that lacks it would be cancelled again and again.
      replacement.isCanary = isCounted && (isUpdate ? step.areCanaries : step.needsCanary(after: old))
      let progress: Replacement.Progress = plan.advance(
        replacement, in: group, isDeployed: isDeployed && isCounted, within: &budget)
      if progress == .refused {
        isRefused = true
        if isUpdate { updates.ignore += 1 }
        continue
      }
      if isUpdate, replacement.isCanary {
        updates.canary += 1
      } else if replacement.shrinksInPlace {
        updates.inPlaceUpdate += 1
      } else if isUpdate {
        updates.destructiveUpdate += 1
      }

      if progress == .needsPlacement { counts.evaluated += 1 }

      // Where the new version does not fit, the next node gets its turn, and capacity is waited for.
      if progress == .underWay
        || place(on: slot, replacing: replacement, isCanary: replacement.isCanary, &plan, &random)
      {
        budget.charge(old.id)
        if isUpdate, isCounted { underWay += 1 }
      } else if isUpdate {
        plan.unplacedUpdates.append(old)
      } else if closed.contains(slot), plan.leavesWithoutPlace(replacement) {
        plan.stop(replacement.old, replacement.stopReason)
      } else if plan.giveUpRestart(replacement), old.runs(job) {
        counts.exhaustedSlots.removeAll { $0 == slot }
      }
    }

    let removals: [Replacement] = replacements.filter { removed.contains($0.old.value.id) }
    if !remove(removals, step, within: &budget, &plan) { isRefused = true }

    if isRefused { plan.waits.add(budget.waitReason, to: group.name) }
  }

  /// Stops allocations on excluded nodes.
  /// - Returns: false if they wait for another instance to be available.
  private func remove(
    _ removals: [Replacement], _ step: SystemRollout.Step, within budget: inout DisruptionBudget,
    _ plan: inout SchedulingRun
  ) -> Bool {
    guard !removals.isEmpty, rollout?.isHalted != true, !step.isInDoubt else { return true }
    plan.isReplacing = true

    let isPromoted: Bool = step.canaries == 0
    let isProven: Bool = isPromoted && excluded.isNewVersionAvailable(in: group, plan.state)
    let hasBegun: Bool = !placed.isEmpty || !excluded.successors.isEmpty || updates.inPlaceUpdate > 0
    let blocker: Identifier? =
      isPromoted && !hasBegun
      ? excluded.inTheWay(of: group, lacksQuota: quotaShortage != nil, staysSomewhere: outcome.nodes > 0, plan) : nil

    var hasStopped: Bool = false
    for removal in removals {
      let id: Identifier = removal.old.value.id
      // One that is down would use up the budget that the updates on other nodes need.
      let holdsUpUpdates: Bool = outcome.outdated > 0 && !budget.serves(id)
      guard isProven || id == blocker || holdsUpUpdates else { continue }
      if stop(removal, .nodeNoLongerEligible, within: &budget, &plan) { hasStopped = true }
    }
    return hasStopped || !isPromoted || !hasBegun
  }

  /// Stops an allocation that has no standby.
  /// - Returns: false if the budget refuses.
  func stop(
    _ replacement: Replacement, _ reason: StopReason, within budget: inout DisruptionBudget, _ plan: inout SchedulingRun
  ) -> Bool {
    let id: Identifier = replacement.old.value.id
    plan.isReplacing = true
    guard budget.permits(stopping: id, maxParallel: replacement.maxParallel ?? 1) else { return false }

    budget.charge(id)
    plan.stop(replacement.old, reason)
    return true
  }
}
