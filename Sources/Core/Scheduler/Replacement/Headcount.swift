import Codec
import Model
import State

/// The instances of a group that its disruption budget reckons with.
struct Headcount {
  /// The allocations that have not ended. An instance has two while they overlap.
  let live: [Shared<StoredAllocation>]
  /// How many instances the job asks for.
  let desired: Int
  /// How many of those are there or on their way. One that fits nowhere would hold up every stop for ever.
  let expected: Int
  /// A failed allocation whose instance is missing.
  let failed: Shared<StoredAllocation>?

  /// - Parameters:
  ///   - all: the group's allocations.
  ///   - starting: on how many nodes a plan in the making places a system job.
  ///   - omitted: as for `DisruptionBudget`.
  init(
    of group: TaskGroup, in job: Job, _ all: [Shared<StoredAllocation>], starting: Int, omitted: Int,
    _ state: StateReader
  ) {
    let own: [Shared<StoredAllocation>] = all.filter { !$0.value.isTerminal && $0.value.holdsInstance(of: job) }

    if job.runsOnEveryNode {
      // It can do nothing about a node that is gone, or on which the group was down before.
      let instances = Instance.lastAllocations(of: job, among: all).filter { $0.isWantedOnItsNode(state) }
      let leftOut = Rollout(of: group, in: job, among: all, state).nodesOutsideBudget(among: instances, of: job, state)
      let missing = instances.filter { $0.isTerminal && !leftOut.contains($0.nodeID) }

      live = own.filter { $0.value.isWantedOnItsNode(state) && !leftOut.contains($0.value.nodeID) }
      desired = Set(live.map { Instance($0.value) }).count + max(starting, missing.count)
      expected = desired
      failed = missing.first.map { Shared($0) }
      return
    }

    live = own
    let present: Set<Instance> = Set(live.map { Instance($0.value) })
    let presentCount = present.count + omitted

    let failures: [Shared<StoredAllocation>] = all.filter {
      $0.value.isUnreplacedService && !present.contains(Instance($0.value))
    }
    // Nothing stops a failed allocation whose index a lower count has removed.
    let isShort: Bool = presentCount < group.count ?? 1
    failed = isShort ? failures.max { $0.value.createIndex < $1.value.createIndex } : nil

    // Every missing instance is being restored, so each counts unless it fits nowhere.
    let delayed: Int = failures.count { state.evaluation($0.value.followupEvalID)?.value.status == .pending }

    // A higher count holds once its deployment has placed more than canaries. If that fails before, the added instances are
    // placed with the proven version, and count as they come.
    let count: Int = group.count ?? 1
    let progress = state.currentDeployment(ofJob: job.storedKey)?.taskGroups[group.name]
    if let progress, progress.placedAllocs > 0, !progress.awaitsPromotion {
      desired = count
    } else {
      let established = Rollout(of: group, in: job, among: all, state).establishedCount
      desired = min(count, max(established, presentCount + delayed))
    }

    let queued: Int = state.job(job.storedKey)?.queued[group.name] ?? 0
    let unplaceable: Int = max(min(queued, desired - presentCount - delayed), 0)
    expected = desired - unplaceable
  }
}

extension StoredAllocation {
  /// Whether a system job's allocation still runs on a node that has not been given up, or that node can take its replacement.
  fileprivate func isWantedOnItsNode(_ state: StateReader) -> Bool {
    guard !isServerTerminal, [.heard, .silent].contains(contact(in: state)) else { return false }
    return !isClientTerminal || clientStatus == .failed && state.node(nodeID)?.value.schedulingEligibility == .eligible
  }

  /// Whether a system job's allocation has failed on a node that is drained, ineligible or lost by now, so that nothing replaces it.
  func hasFailedOnClosedNode(_ state: StateReader) -> Bool { clientStatus == .failed && !isWantedOnItsNode(state) }
}
