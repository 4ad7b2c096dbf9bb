import Model
import Scheduler
import State

extension SchedulingResult {
  /// The evaluation that waits for room, where a new one was made.
  var blockedEvaluation: Evaluation? {
    plan.evaluations.dropFirst().first { $0.status == .blocked }
  }

  /// Whether anything but the evaluation's status changes.
  var changesNothing: Bool {
    plan.placements.isEmpty && plan.changes.isEmpty && plan.deployment == nil && plan.deploymentUpdates.isEmpty
      && plan.desiredTotals.isEmpty
  }
}
