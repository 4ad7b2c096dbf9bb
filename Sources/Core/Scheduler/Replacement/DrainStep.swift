package import Codec
import Model
package import State

/// Which allocations of a service may begin to leave their draining nodes now, and why the others may not.
package struct DrainStep {
  package private(set) var moves: [Identifier] = []
  /// By group.
  private(set) var refusals: [String: WaitReason] = [:]

  package init(of job: StoredJob, _ state: StateReader) {
    guard job.spec.value.type == .service, !job.isStopped else { return }
    let all: [Shared<StoredAllocation>] = state.allocations(ofJob: job.key)

    // CSI plugins leave last, when no volume needs them.
    for group in job.spec.value.taskGroups where !group.runsCSIPlugin {
      let own: [Shared<StoredAllocation>] = all.filter { $0.value.groupName == group.name }
      let waiting: [Identifier] = own.map(\.value).filter { Self.waitsToLeave($0, state) }.map(\.id)
      if waiting.isEmpty { continue }

      var budget: DisruptionBudget = .init(for: .drain, in: group, of: job.spec.value, own, asking: Set(waiting), state)
      for id in waiting.sorted(by: { [budget] in (budget.order(of: $0), $0) < (budget.order(of: $1), $1) }) {
        guard budget.permits(stopping: id, maxParallel: group.parallelMoves) else {
          refusals[group.name] = budget.waitReason
          break
        }
        budget.charge(id)
        moves.append(id)
      }
    }
  }

  static func waitsToLeave(_ allocation: StoredAllocation, _ state: StateReader) -> Bool {
    !allocation.isTerminal && !allocation.isStandby && allocation.desiredTransition.migrate != true
      && state.isDraining(allocation.nodeID) && !allocation.isInTemplateHalt && !state.followsVolume(allocation)
  }
}
