import Codec
import Model
import State

/// What of a group runs an earlier version.
extension GroupReconciler {
  /// Whether the group still has to prove the new version with canaries.
  func needsCanaries(_ kept: [Kept]) -> Bool {
    guard strategy?.canary ?? 0 > 0, count > 0 else { return false }

    // Decided when the deployment begins, because it can promote only the canaries that it has asked for.
    if let deploymentState { return deploymentState.awaitsPromotion }
    guard !isReturn else { return false }

    // What a lower count removes anyway is no reason for canaries.
    var staying = kept
    var unused = GroupDecision(name: group.name, groupIndex: groupIndex)
    reduce(&staying, to: count, into: &unused)

    // What has to leave its place is of the old version too, and stays on it until the canaries are promoted.
    var verdicts: [UInt64: Bool] = [:]
    return staying.filter { !isCurrent($0.allocation.value) }.contains { item in
      guard case .live = item.kind else { return item.kind.leaves || returnsOutdated(item) }
      return method(for: item.allocation.value, &verdicts) != .inPlace
    }
  }

  private enum Method { case inPlace, shrinking, replacement }

  /// - Parameter verdicts: by version, whether its tasks differ. Comparing two jobs is costly.
  private func method(for old: StoredAllocation, _ verdicts: inout [UInt64: Bool]) -> Method {
    let differs = verdicts[old.version] ?? UpdateEffect.needsReplacement(old, toRun: group, of: job)
    verdicts[old.version] = differs

    if differs && !resizable.contains(old.id) || UpdateEffect.runsOtherImage(old, than: group) { return .replacement }
    if !stillSuits(group, old.nodeID) || crowded.contains(old.id) { return .replacement }
    return differs && old.losesMemory(in: group) ? .shrinking : .inPlace
  }

  /// Splits what runs an earlier version into what can take over the new one at once and what has to ask the budget.
  func update(_ kept: [Kept], needsCanaries: Bool, into decision: inout GroupDecision) {
    let isHeld = strategy != nil && isHalted
    var outdated: [Replacement] = []
    var verdicts: [UInt64: Bool] = [:]

    for item in kept {
      switch item.kind {
      case .live where !isCurrent(item.allocation.value):
        let method = method(for: item.allocation.value, &verdicts)
        if method == .inPlace, !isHeld {
          decision.inPlace.append(item.allocation)
        } else {
          outdated.append(Replacement(updating: item.allocation, in: group, of: job, shrinks: method == .shrinking))
        }
      case .live where item.allocation.value.condition.refusesResize:
        outdated.append(Replacement(updating: item.allocation, in: group, of: job))
      case .live, .done, .settled: decision.updates.ignore += 1
      case .lost, .migrating, .rescheduled, .disconnected: break
      }
    }

    let waits = needsCanaries || isHeld || hasUnhealthyAllocation(kept)
    if waits { decision.waiting = outdated.count } else { decision.replacements += outdated }

    // A plan shows the size of a step, also when the step has to wait for the budget.
    let step = outdated.prefix(waits ? 0 : strategy.map { $0.maxParallel ?? 1 } ?? .max)
    let shrinking = step.count(where: \.shrinksInPlace)
    decision.updates.destructiveUpdate = UInt64(step.count - shrinking)
    decision.updates.ignore += UInt64(outdated.count - step.count)
    decision.updates.inPlaceUpdate = UInt64(decision.inPlace.count + shrinking)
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
        && !rollout.ignoresFailure(ofIndex: item.index, count: count)
    }
  }
}
