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
        if needsReplacement || UpdateEffect.runsOtherImage(item.allocation.value, than: group)
          || !stillSuits(group, item.allocation.value.nodeID) || crowded.contains(item.allocation.value.id)
        {
          outdated.append(item.allocation)
        } else {
          decision.inPlace.append(item.allocation)
        }
      case .live, .done, .settled: decision.updates.ignore += 1
      case .lost, .migrating, .rescheduled, .disconnected: break
      }
    }
    func rank(_ allocation: StoredAllocation) -> (Int, UInt32, Identifier) {
      (
        allocation.isBrokenByTemplate ? 0 : updatedFirst.contains(allocation.id) ? 1 : 2, allocation.nameIndex,
        allocation.id
      )
    }
    outdated.sort { rank($0.value) < rank($1.value) }
    let canaries = strategy?.canary ?? 0
    // What has to leave its place is of the old version too, and stays on it until the canaries are promoted.
    let isOutdated =
      !outdated.isEmpty || (deploymentState?.desiredCanaries ?? 0) > 0
      || kept.contains { !isCurrent($0.allocation.value) && $0.kind.leaves }
    let needsCanaries = canaries > 0 && isOutdated && !(deploymentState?.promoted ?? isReturn)
    let limit = needsCanaries ? 0 : destructiveLimit(kept)
    decision.destructive = Array(outdated.prefix(limit))
    decision.waiting = outdated.count - decision.destructive.count
    decision.updates.ignore += UInt64(decision.waiting)
    decision.updates.inPlaceUpdate = UInt64(decision.inPlace.count)
    decision.updates.destructiveUpdate = UInt64(decision.destructive.count)
    return needsCanaries
  }

  /// The group's `update` block where it asks for a deployment.
  var strategy: UpdateStrategy? { job.type == .service ? job.rollingUpdate(of: group) : nil }

  /// How many allocations may be replaced in this step: `max_parallel` without those that the deployment has placed and
  /// that aren't healthy yet.
  private func destructiveLimit(_ kept: [Kept]) -> Int {
    guard let strategy else { return .max }
    if isHalted { return 0 }
    var unproven = 0
    if let deployment {
      for item in kept where item.allocation.value.deploymentID == deployment.id {
        switch item.allocation.value.deploymentStatus?.healthy ?? nil {
        case true?: continue
        // Nothing else is put at risk before the deployment is decided.
        case false?: return 0
        case nil: unproven += 1
        }
      }
    }
    return max((strategy.maxParallel ?? 1) - unproven, 0)
  }
}
