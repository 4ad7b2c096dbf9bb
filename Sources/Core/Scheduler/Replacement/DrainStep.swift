package import Codec
import Model
package import State

/// Which allocations of a service may begin to leave their draining nodes now, and why the others may not.
package struct DrainStep {
  package private(set) var moves: [Identifier] = []
  package private(set) var refusals: Waits = .init()

  /// - Parameter usesStandbys: without standbys a move stops its allocation at once, and so cannot overlap.
  package init(of job: StoredJob, usesStandbys: Bool = true, _ state: StateReader) {
    guard job.spec.value.type == .service, !job.isStopped else { return }
    let all: [Shared<StoredAllocation>] = state.allocations(ofJob: job.key)

    // CSI plugins leave last, when no volume needs them.
    for group in job.spec.value.taskGroups where !group.runsCSIPlugin {
      let own: [Shared<StoredAllocation>] = all.filter { $0.value.groupName == group.name }
      let leaving: [Shared<StoredAllocation>] = own.filter { Self.hasToLeave($0.value, state) }
      for held in leaving where held.value.isInTemplateHalt { refusals.add(.templateHalt(held), to: group.name) }

      // The move of a volume stops its allocation.
      let waiting: [Identifier] = leaving.map(\.value).filter { !$0.isInTemplateHalt && !state.followsVolume($0) }.map(
        \.id)
      if waiting.isEmpty { continue }

      let mayOverlap: Bool = usesStandbys && job.spec.value.allowsOverlap(in: group)
      var budget: DisruptionBudget = .init(for: .move, in: group, of: job.spec.value, own, asking: Set(waiting), state)
      for id in waiting.sorted(by: { [budget] in (budget.order(of: $0), $0) < (budget.order(of: $1), $1) }) {
        // The scheduler asks the budget again if the two copies turn out not to fit together.
        let overlaps: Bool = mayOverlap && budget.permits(overlapping: id, maxParallel: group.parallelMoves)
        guard overlaps || budget.permits(stopping: id, maxParallel: group.parallelMoves, mayFindNoNode: true) else {
          // A move without a standby has its own reason, such as a lack of nodes. Its allocation is not what is missing.
          if !budget.awaitsMoveWithoutStandby { refusals.add(budget.waitReason, to: group.name) }
          break
        }
        budget.charge(id)
        moves.append(id)
      }
    }
  }

  private static func hasToLeave(_ allocation: StoredAllocation, _ state: StateReader) -> Bool {
    !allocation.isTerminal && !allocation.isStandby && allocation.desiredTransition.migrate != true
      && state.isDraining(allocation.nodeID)
  }
}
