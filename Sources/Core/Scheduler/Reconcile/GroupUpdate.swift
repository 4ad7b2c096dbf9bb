import Codec
import Model
import State

/// What of a group runs an earlier version.
extension GroupReconciler {
  /// Splits what runs an earlier version into what can take over the new one and what has to be replaced. Returns whether
  /// the group still has to prove the new version with canaries.
  func update(_ kept: [Kept], into decision: inout GroupDecision) -> Bool {
    var outdated: [Shared<StoredAllocation>] = []
    var verdicts: [UInt64: Bool] = [:]
    for item in kept {
      switch item.kind {
      case .live where !isCurrent(item.allocation.value):
        let old = item.allocation.value.job
        let version = old.value.version ?? 0
        let needsReplacement: Bool
        if let known = verdicts[version] {
          needsReplacement = known
        } else {
          needsReplacement = UpdateEffect.needsReplacement(item.allocation.value, toRun: group, of: job)
          verdicts[version] = needsReplacement
        }
        if needsReplacement && !resizable.contains(item.allocation.value.id)
          || UpdateEffect.runsOtherImage(item.allocation.value, than: group)
          || !stillSuits(group, item.allocation.value.nodeID) || crowded.contains(item.allocation.value.id)
        {
          outdated.append(item.allocation)
        } else {
          decision.inPlace.append(item.allocation)
        }
      case .live where item.allocation.value.condition.refusesResize: outdated.append(item.allocation)
      case .live, .done, .settled: decision.updates.ignore += 1
      case .lost, .migrating, .rescheduled, .disconnected: break
      }
    }
    let canaries = strategy?.canary ?? 0
    // What has to leave its place is of the old version too, and stays on it until the canaries are promoted.
    let isOutdated =
      outdated.contains { !isCurrent($0.value) }
      || kept.contains { !isCurrent($0.allocation.value) && ($0.kind.leaves || returnsOutdated($0)) }

    // Decided when the deployment begins, because it can promote only the canaries that it has asked for.
    let isUnproven: Bool = deploymentState.map { $0.desiredCanaries > 0 && !$0.promoted } ?? (isOutdated && !isReturn)
    let needsCanaries = canaries > 0 && isUnproven

    if needsCanaries || strategy != nil && isHalted || hasUnhealthyAllocation(kept) {
      decision.waiting = outdated.count
    } else {
      decision.replacements += outdated.map { Replacement(updating: $0, in: group, of: job) }
    }

    // A plan shows the size of a step, also when the step has to wait for the budget.
    let step: Int = min(outdated.count - decision.waiting, strategy.map { $0.maxParallel ?? 1 } ?? .max)
    decision.updates.destructiveUpdate = UInt64(step)
    decision.updates.ignore += UInt64(outdated.count - step)
    decision.updates.inPlaceUpdate = UInt64(decision.inPlace.count)
    return needsCanaries
  }

  /// Whether it is disconnected, and will have to be replaced once its node is back.
  private func returnsOutdated(_ item: Kept) -> Bool {
    guard case .settled(.disconnected) = item.kind else { return false }
    return UpdateEffect.needsReplacement(item.allocation.value, toRun: group, of: job)
  }

  /// The group's `update` block where it asks for a deployment.
  var strategy: UpdateStrategy? { job.type == .service ? job.rollingUpdate(of: group) : nil }

  /// Then the new version itself is in doubt, and nothing else is put at risk before the deployment is decided.
  private func hasUnhealthyAllocation(_ kept: [Kept]) -> Bool {
    guard strategy != nil, let deployment, deployment.isActive else { return false }
    return kept.contains { item in
      item.allocation.value.deploymentID == deployment.id && item.allocation.value.deploymentStatus?.healthy == false
    }
  }
}
