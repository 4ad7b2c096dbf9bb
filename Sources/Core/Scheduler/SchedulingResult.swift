package import Codec
public import Model
package import Reconciler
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
  /// The allocations whose capacity a replacement that has found no node could take over.
  let outgoing: [Shared<StoredAllocation>]
  /// The job's deployment has to fail. The leader proposes that instead of the plan, and evaluates the job again.
  package let deploymentFailure: DeploymentFailureCause?
  /// When the job needs another look that no evaluation is stored for.
  package let wakeAt: Timestamp?
  let problem: String?

  /// The evaluation that was worked on, as it is now.
  public var evaluation: Evaluation { plan.evaluations.first ?? Evaluation() }

  /// What is wrong with the plan; nil if it keeps the scheduler's invariants. Such a plan must not be proposed.
  public var brokenInvariant: String? {
    if let problem { return problem }

    for (group, count) in evaluation.queuedAllocations where count > 0 && waits[group].isEmpty {
      return "group \"\(group)\" lacks allocations without a wait reason"
    }

    var replaced: Set<Identifier> = []
    for placement in plan.placements where !placement.previous.isNone && !replaced.insert(placement.previous).inserted {
      return "allocation \(placement.previous) has two replacements"
    }
    return nil
  }

  /// Whether the plan does something that an evaluation has to answer for: it places or changes an allocation, begins a
  /// deployment, or decides a dependency.
  public var advances: Bool {
    !plan.placements.isEmpty || !plan.changes.isEmpty || plan.deployment?.createIndex == 0 || plan.dependencies != nil
  }

  /// Whether the plan changes anything besides evaluations.
  package var changesState: Bool {
    advances || plan.records != nil || plan.templateOrders != nil || plan.deployment != nil
      || !plan.deploymentUpdates.isEmpty || !plan.desiredTotals.isEmpty
  }

  /// Whether the plan does no more than leave this evaluation blocked.
  func onlyRepeats(_ blocked: Evaluation) -> Bool {
    guard !changesState else { return false }
    guard plan.evaluations.count == 1, evaluation.status == .blocked else { return false }

    return evaluation.queuedAllocations == blocked.queuedAllocations
      && evaluation.classEligibility == blocked.classEligibility
      && evaluation.quotaLimitReached == blocked.quotaLimitReached
  }
}
