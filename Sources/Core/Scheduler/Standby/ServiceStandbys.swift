import Codec
import Model
import State

/// Fits standbys into the decision about a service job.
extension SchedulingRun {
  typealias Stop = (allocation: Shared<StoredAllocation>, reason: StopReason)

  /// Takes the stops out of a decision that wait for a standby. That of a move goes into the request for its replacement.
  /// - Returns: those of a lower count and of removed groups, which wait until the new version is prepared.
  func deferStops(of decision: inout JobReconciler.Decision) -> [Stop] {
    guard standbys.areUsed, let job = job?.value, job.type == .service else { return [] }
    var surplus: [Stop] = []
    for index in decision.groups.indices {
      var group: GroupDecision = decision.groups[index]
      var moving: Set<Identifier> = []
      for (place, request) in group.placements.enumerated() where request.cause == .migrating {
        guard let previous = request.previous?.value, isKeptForStandby(previous) else { continue }
        group.placements[place].deferredStop = .migrating
        moving.insert(previous.id)
      }
      group.stops.removeAll { stop in
        let allocation: StoredAllocation = stop.allocation.value
        // Room that is kept would be taken from other jobs by preemption.
        guard stop.reason == .countReduced || stop.reason == .groupRemoved, allocation.job.value.version != job.version,
          isKeptForStandby(allocation), allocation.desiredTransition.migrate != true, !mayPreempt(job)
        else { return moving.contains(allocation.id) }
        surplus.append(stop)
        return true
      }
      decision.groups[index] = group
    }
    pairRenamedGroups(of: job, &decision, &surplus)
    return surplus
  }

  /// A group that comes while another goes may be the same under a new name, and need its ports.
  private func pairRenamedGroups(of job: Job, _ decision: inout JobReconciler.Decision, _ surplus: inout [Stop]) {
    var removed: [Int: [Stop]] = Dictionary(grouping: surplus.filter { $0.reason == .groupRemoved }) {
      Int($0.allocation.value.nameIndex)
    }
    if removed.isEmpty { return }
    var paired: Set<Identifier> = []
    // A replacement would get its predecessor's data.
    for (index, group) in job.taskGroups.enumerated() where group.ephemeralDisk?.keepsData != true {
      for (place, var request) in decision.groups[index].placements.enumerated() {
        guard request.cause == .new, let old = removed[request.nameIndex]?.first?.allocation,
          old.value.job.value.group(named: group.name) == nil
        else { continue }
        removed[request.nameIndex]?.removeFirst()
        paired.insert(old.value.id)
        (request.cause, request.previous, request.deferredStop) = (.migrating, old, .groupRemoved)
        decision.groups[index].placements[place] = request
      }
    }
    surplus.removeAll { paired.contains($0.allocation.value.id) }
  }

  /// Takes the placements out of a decision that have a standby already, and marks those that are to get one.
  mutating func claimStandbys(for decision: inout JobReconciler.Decision) {
    let wanted: Set<Identifier> = Set(decision.groups.lazy.flatMap(\.placements).compactMap { $0.previous?.value.id })
    cancelUnclaimedStandbys { !wanted.contains($0.previousAllocation) }
    if wanted.isEmpty { return }
    for (index, group) in decision.groups.enumerated() {
      let isDeployed: Bool = decision.deployment?.taskGroups[group.name] != nil
      decision.groups[index].placements = group.placements.compactMap { request in
        guard let previous = request.previous, request.cause != .rescheduled else { return request }
        if let other = standbys.unclaimed[previous.value.id]?.value, other.groupName != group.name {
          cancelUnclaimedStandbys { $0.id == other.id }
        }
        let reason: StopReason? = request.cause == .update ? .updated : request.deferredStop
        if advanceStandby(
          of: previous, reason, version: (request.otherVersion ?? job)?.value.version,
          isDeployed: isDeployed && request.otherVersion == nil, isCanary: request.isCanary)
        {
          return nil
        }
        var request: PlacementRequest = request
        request.wantsStandby = reason != nil && isKeptForStandby(previous.value)
        if request.deferredStop != nil {
          // It runs until its standby is ready, and for good if that fails: no other instance may take its place yet.
          let keepsItsPlace: Bool = request.deferredStop == .migrating && previous.value.isKeptApart
          if !keepsItsPlace { present.remove(previous.value.id) }
          request.avoidedNodes += (standbys.failed[previous.value.id] ?? []).map(\.value.nodeID)
        }
        return request
      }
    }
    cancelUnclaimedStandbys()
  }

  /// Makes the deferred stops that have no standby to wait for.
  mutating func finishStops(of decision: JobReconciler.Decision, surplus: [Stop]) {
    let kept: Set<Identifier> = Set(plan.placements.lazy.filter(\.isStandby).map(\.previous)).union(standbys.begun)
    for request in decision.groups.lazy.flatMap(\.placements) {
      guard let reason = request.deferredStop, let previous = request.previous, !kept.contains(previous.value.id) else {
        continue
      }
      stop(previous, reason)
    }
    let hasFailed: Bool = latestDeployment.map { $0.hasFailedToPrepare && $0.jobVersion == job?.value.version } ?? false
    let isUpdate: Bool = decision.groups.contains {
      !$0.destructive.isEmpty || $0.groupIndex == nil && $0.updates.stop > 0
    }
    if hasFailed || isUpdate && standbys.arePending && !standbys.hasReleased { return }
    for stop in surplus { self.stop(stop.allocation, stop.reason) }
  }
}
