import Codec
public import Model
public import State

/// What one run of the scheduler decided.
public struct SchedulingResult: Sendable {
  /// The log entry that makes it so: placements, stops, in-place updates, deployments, and the evaluations (the one that
  /// was worked on first, with its new status, then the blocked one and those that wait).
  public var plan: PlanResult
  /// How each group would change, for `job plan`.
  public var annotations: PlanAnnotations
  /// What was looked at for the groups of which something was placed: the counts, and the best nodes for the first of
  /// the placements.
  public var placementMetrics: [String: AllocMetric]
  /// Why allocations are still missing once the plan is applied.
  package var waits: Waits
  let placedGroups: Set<String>
  /// Whether a change of one of the job's allocations may let a replacement go on.
  public let isReplacing: Bool
  /// False if only one node was looked at.
  public internal(set) var coversWholeJob: Bool = true

  /// The evaluation that was worked on, as it is now.
  public var evaluation: Evaluation { plan.evaluations.first ?? Evaluation() }

  /// What is wrong with the plan; nil if it keeps the scheduler's invariants. Such a plan must not be proposed.
  public var brokenInvariant: String? {
    for (group, count) in evaluation.queuedAllocations where coversWholeJob && count > 0 && waits[group].isEmpty {
      return "group \"\(group)\" lacks allocations without a wait reason"
    }

    var replaced: Set<Identifier> = []
    for placement in plan.placements where !placement.previous.isNone && !replaced.insert(placement.previous).inserted {
      return "allocation \(placement.previous) has two replacements"
    }
    return nil
  }

  /// Whether the plan places or changes an allocation, completes a deployment, or sets the timer for the next step of one.
  public var advances: Bool {
    !plan.placements.isEmpty || !plan.changes.isEmpty || plan.deploymentUpdates.contains { $0.status == .successful }
      || plan.evaluations.dropFirst().contains { $0.triggeredBy == .rollingUpdate }
  }

  /// Whether the plan does no more than leave this evaluation blocked.
  func onlyRepeats(_ blocked: Evaluation) -> Bool {
    guard plan.placements.isEmpty, plan.changes.isEmpty, plan.dependencies == nil else { return false }
    guard plan.deployment == nil, plan.deploymentUpdates.isEmpty, plan.desiredTotals.isEmpty else { return false }
    guard plan.evaluations.count == 1, evaluation.status == .blocked else { return false }

    return evaluation.queuedAllocations == blocked.queuedAllocations
      && evaluation.classEligibility == blocked.classEligibility
      && evaluation.quotaLimitReached == blocked.quotaLimitReached
  }
}
