import Codec
import Model
import State

/// Compares what runs of one group of a service or batch job with what should, by the allocations' names.
struct GroupReconciler {
  let job: Job
  let group: TaskGroup
  let groupIndex: Int
  let now: Timestamp
  /// The rollout of the job's current version.
  let deployment: Deployment?
  /// A rollout of an earlier version that is ended by this evaluation or has ended last.
  let supersededDeployment: Deployment?
  /// The current version has been gone back to: it needs no canaries.
  let isReturn: Bool
  let nodeCondition: (Identifier) -> NodeCondition
  /// Whether a node still meets what the group asks.
  let stillSuits: (TaskGroup, Identifier) -> Bool

  /// How good a node is for the group as things are; what `best_score` compares.
  let score: (TaskGroup, Identifier) -> Double

  /// Nil if nothing of the group runs. It is shared because each copy of a state retains all of its tables.
  var state: Shared<StateReader>?
  var rollout: Rollout = .init()
  /// The allocations that take a new size in place.
  var resizable: Set<Identifier> = []
  /// The allocations that `distinct_hosts` or `distinct_property` keeps from being updated in place.
  var crowded: Set<Identifier> = []
  /// Nil if it is given all of the group's allocations.
  var scope: EvaluationScope.Group?

  enum NodeCondition: Sendable {
    case available
    /// Not heard of, and since when.
    case down(Timestamp)
    case gone
  }

  enum Kind {
    case live
    /// A batch allocation that has done its work, or that a drain has stopped.
    case done
    /// Failed, and replaced later or never; its name stays taken.
    case settled(WaitReason)
    case lost(StopReason)
    /// Not heard of, may come back, and is replaced meanwhile: not one of the count.
    case disconnected
    case migrating
    case rescheduled(RescheduleEvent, [RescheduleEvent])

    var isDisconnected: Bool { if case .disconnected = self { true } else { false } }

    /// Whether another takes its place now.
    var leaves: Bool {
      switch self {
      case .lost, .migrating, .rescheduled: true
      case .live, .done, .settled, .disconnected: false
      }
    }
  }

  struct Kept {
    let allocation: Shared<StoredAllocation>
    let kind: Kind
    let index: Int
  }

  var isBatch: Bool { job.type == .batch }
  var count: Int { max(group.count ?? 1, 0) }
  var omitted: Int { scope?.omitted ?? 0 }
  var deploymentState: DeploymentState? { deployment?.taskGroups[group.name] }
  var isHalted: Bool { deployment?.status == .paused || deployment?.status == .failed }

  /// Rule 1: a lower count waits for its version's canaries.
  func wantedCount(needsCanaries: Bool) -> Int { needsCanaries ? max(count, rollout.establishedCount) : count }

  func isCurrent(_ allocation: StoredAllocation) -> Bool { allocation.job.value.version == job.version }

  func decide(_ allocations: [Shared<StoredAllocation>]) -> GroupDecision {
    var decision = GroupDecision(name: group.name, groupIndex: groupIndex)
    decision.updates.ignore = UInt64(omitted)
    let resumption: Resumption = .init(allocations, for: self)
    let successors: Successors = .init(allocations)
    var (kept, canaries) = sort(resumption.others, successors, into: &decision)
    let lastCopies = finishOverlaps(&kept, successors, into: &decision)
    keepServingOriginals(&kept, into: &decision)
    reconcileReturned(&kept, into: &decision)
    giveUpNeedlessOriginals(&kept, into: &decision)
    let disconnected = kept.filter(\.kind.isDisconnected)
    kept.removeAll(where: \.kind.isDisconnected)
    yieldNames(&kept, into: &decision)
    keepOneCopyOfEachInstance(&kept, into: &decision)
    let needsCanaries = needsCanaries(kept + lastCopies)
    let moving = fitToCount(&kept, beside: lastCopies, needsCanaries: needsCanaries, into: &decision)
    keepOneCopyOfEachCanary(&canaries, into: &decision)
    let versions = isHalted || needsCanaries ? restoredVersions : nil
    assert(versions == nil || scope == nil)
    if let versions { holdInstancesWithData(&kept, versions, into: &decision) }
    decision.waits = kept.compactMap(waitReason) + canaries.compactMap(waitReason)
    update(kept, needsCanaries: needsCanaries, into: &decision)
    place(
      kept, disconnected, canaries: canaries, moving: moving, needsCanaries: needsCanaries, versions, allocations,
      into: &decision)
    avoidFailedNodes(allocations, into: &decision)
    if group.ephemeralDisk?.keepsData == true { linkData(allocations, into: &decision) }
    resumption.complete(&decision)
    return decision
  }

  private func waitReason(of item: Kept) -> WaitReason? {
    switch item.kind {
    case .settled(let reason): reason
    case .done where isEndedByDrain(item.allocation.value) && !item.allocation.value.hasSucceeded:
      .notRescheduled(item.allocation, .drainDeadline)
    case .live, .done, .lost, .disconnected, .migrating, .rescheduled: nil
    }
  }

  /// What has failed on an earlier version, or was drained while there was no room, is placed anew. This links it to its
  /// predecessor.
  private func linkData(_ allocations: [Shared<StoredAllocation>], into decision: inout GroupDecision) {
    guard !isBatch, decision.placements.contains(where: { $0.cause == .new }) else { return }
    let newest: [Int: Shared<StoredAllocation>] = lastOfEachInstance(allocations)
    for (place, request) in decision.placements.enumerated() where request.cause == .new && !request.isCanary {
      guard let last = newest[request.nameIndex],
        last.value.isServerTerminal ? last.value.desiredTransition.migrate == true : last.value.isClientTerminal
      else {
        continue
      }
      decision.placements[place].previous = last
    }
  }

  /// By index, the newest allocation that has held the instance.
  func lastOfEachInstance(_ allocations: [Shared<StoredAllocation>]) -> [Int: Shared<StoredAllocation>] {
    let own: [Shared<StoredAllocation>] = allocations.filter { $0.value.holdsInstance(of: job) }
    return Dictionary(own.map { (Int($0.value.nameIndex), $0) }) { isOlder($0.value, $1.value) ? $1 : $0 }
  }
}

extension StoredAllocation {
  /// When the last of its tasks ended; the last change where no task says, or one still runs.
  var failureTime: Timestamp {
    guard isClientTerminal else { return modifyTime }
    let last = taskStates.values.map(\.finishedAt).max() ?? .zeroValue
    guard last != .zeroValue else { return modifyTime }

    // A node whose clock is behind would otherwise have every delay over before it begins.
    return max(last, createTime)
  }
}
