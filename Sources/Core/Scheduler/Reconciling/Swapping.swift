import Codec
import Model
import Reconciler
import State

/// Updates in which groups swap their static ports, or their nodes under `distinct_hosts` or `distinct_property`. No standby can
/// be placed while the old allocations run, so these stop in the plan that places the new ones. The budget is asked as usual.
extension SchedulingRun {
  /// Each costs a whole evaluation of a system job.
  private static let mostNodesTriedForSwap: Int = 4

  /// Schedules the job. If its updates are stuck, tries whether they can happen together.
  mutating func schedule(random: inout RandomBits) -> SchedulingResult {
    guard !isProbe, job?.value.maySwap == true else { return reconcile(random: &random) }

    let start: SchedulingRun = self
    var result: SchedulingResult = reconcile(random: &random)

    for swap in possibleSwaps {
      var trial: SchedulingRun = start
      trial.swapped = swap

      let swapResult: SchedulingResult = trial.reconcile(random: &random)

      // The instances would also be down until anything else on their nodes has stopped, so the swap waits for that first.
      let awaited: [Identifier] = trial.plan.placements.flatMap(\.startsAfter)
      guard trial.stopped.isSuperset(of: swap.union(awaited)) else {
        result.waits.addQuotaShortages(of: swapResult.waits)
        continue
      }

      self = trial
      return swapResult
    }
    return result
  }

  /// The sets of old allocations that may be in each other's way.
  private var possibleSwaps: [Set<Identifier>] {
    // A replacement that is under way may free what another needs.
    guard plan.placements.isEmpty, outcome?.isPreparing == false, !plan.changes.contains(where: \.releasesStandby)
    else { return [] }

    let byNode: [Identifier: [StoredAllocation]] = Dictionary(grouping: unplacedUpdates) {
      $0.job.value.runsOnEveryNode ? $0.nodeID : Identifier.none
    }
    let swaps: [[StoredAllocation]] = byNode.sorted { $0.key < $1.key }.map(\.value)
    return swaps.filter { Set($0.map(\.groupName)).count > 1 }.prefix(Self.mostNodesTriedForSwap)
      .map { Set($0.map(\.id)) }
  }

  /// What a search for capacity that is about to be freed may count as gone.
  var ending: Set<Identifier> { swapped.isEmpty ? stopped : stopped.union(swapped) }

  /// The priority with which a placement that finds no free capacity looks for more; nil if it does not look. A swap may use
  /// what is ending even where preemption is off, and then has a priority that outranks nothing.
  func preemptionPriority(of job: Job, replacing old: Identifier?) -> Int? {
    if mayPreempt(job) { return job.effectivePriority }
    return old.map(swapped.contains) == true ? 0 : nil
  }
}

extension Waits {
  /// Only the trial of a swap gets as far as the quota, and the job has to wake when that is freed.
  fileprivate mutating func addQuotaShortages(of trial: Waits) {
    for (group, reasons) in trial.byGroup where !self[group].contains(where: { $0.quotaShortage != nil }) {
      if let reason = reasons.first(where: { $0.quotaShortage != nil }) { add(reason, to: group) }
    }
  }
}

extension Job {
  fileprivate var maySwap: Bool {
    guard taskGroups.count > 1, version != 0 else { return false }
    return hasDistinctRules || taskGroups.count { GroupRequirement(job: self, group: $0).network.hasStaticPorts } > 1
  }
}
