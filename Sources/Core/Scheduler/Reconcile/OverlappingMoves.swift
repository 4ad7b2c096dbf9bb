import Codec
import Model
import State

/// Moves in which the old allocation runs until the new one is available.
extension GroupReconciler {
  /// From its start on, the new allocation is the instance. So the old one leaves `kept`, and is stopped when its time has come.
  /// - Returns: the old allocations that run on without a successor in `kept`, as when that has failed on an earlier version.
  func finishOverlaps(_ kept: inout [Kept], _ successors: Successors, into decision: inout GroupDecision) -> [Kept] {
    guard let state = state?.value else { return [] }
    var lastCopies: [Kept] = []

    let leaving: [Kept] = kept.filter { item in
      guard case .migrating = item.kind else { return false }
      return successors.has(item.allocation.value)
    }

    for old in leaving {
      kept.removeAll { $0.allocation === old.allocation }
      let position: Int? = kept.firstIndex { $0.index == old.index && !$0.kind.isDisconnected }
      let new: StoredAllocation? = position.map { kept[$0].allocation.value }

      let ignoresChecks: Bool = group.migrate?.healthCheck == "task_states"
      let availability: Availability? = new.map { Availability(of: $0, ignoresChecks: ignoresChecks, state) }
      let mayOverlap: Bool = job.allowsOverlap(of: old.allocation.value, withVersion: new?.job.value.version)
      let hasFailed: Bool = new.map { $0.clientStatus == .failed || $0.deploymentStatus?.healthy == false } ?? false

      // A copy that tries a template value may yet fail with it, or be restarted to take it back.
      let hasTakenOver: Bool = availability?.isAvailable == true && new?.hasTemplateTurn == false

      if hasTakenOver || old.allocation.value.desiredTransition.prepare != true {
        decision.stops.append((old.allocation, .migrating))
      } else if !mayOverlap, availability?.mayServe != true {
        // It has only stood in while the old one was disconnected. Now it may be waiting for that one's disk, or be
        // disconnected itself. The move begins again.
        if let position { giveUp(kept.remove(at: position).allocation, into: &decision) }
        kept.append(old)
      } else if hasFailed, let position, !state.isDraining(old.allocation.value.nodeID) {
        // Only a drain has a deadline that would end the overlap. Any other move is given up.
        giveUp(kept[position].allocation, into: &decision)
        decision.cancelledMoves.append(old.allocation)
        kept[position] = Kept(allocation: old.allocation, kind: .live, index: old.index)
      } else {
        decision.overlaps = true
        if new == nil { lastCopies.append(old) }
      }
    }
    return lastCopies
  }

  func giveUp(_ successor: Shared<StoredAllocation>, into decision: inout GroupDecision) {
    decision.stops.append((successor, .originalKept))
    decision.delayed.removeAll { $0.allocation === successor }
  }
}
