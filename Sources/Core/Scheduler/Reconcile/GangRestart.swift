import Codec
import Model
import State

/// A gang runs as one attempt, whose members are placed by one plan. The next is placed when all of the last have ended.
extension JobReconciler {
  /// Nil while the attempt is whole, or there is none: the groups are then reconciled like any others.
  func restartOfGang(_ job: Job) -> Decision? {
    guard let placedAt = allocations.lazy.map(\.value.createIndex).max() else { return nil }
    let members: [Shared<StoredAllocation>] = allocations.filter { $0.value.createIndex == placedAt }
    let isCurrent: Bool = members.allSatisfy { $0.value.runs(job) }
    // A stop that reached no member in time has not broken the attempt.
    if isCurrent, members.allSatisfy(\.value.hasSucceeded) { return nil }
    if isCurrent, hasLeaderSucceeded(among: members) { return dismissWorkers(among: members, of: job) }

    let failed: Shared<StoredAllocation>? = members.first {
      $0.value.clientStatus == .failed && !$0.value.isServerTerminal
    }
    let suspended: Shared<StoredAllocation>? = isCurrent ? members.first(where: \.value.isSuspended) : nil
    let isDisplaced: Bool = suspended != nil || members.contains { self.isDisplaced($0.value) }
    let isOutOfTime: Bool = isCurrent && members.contains(where: \.value.hasRunOutOfTime)
    let endsForGood: Bool = suspended.map { !$0.value.mayResume } ?? isOutOfTime
    let isWhole: Bool =
      failed == nil && !isOutOfTime && !isDisplaced && !members.contains(where: \.value.isServerTerminal)
    if isWhole, isCurrent || takeOver(job, members) { return nil }

    var decision: Decision = emptyDecision(for: job)
    let positions: [String: Int] = job.groupPositions
    var isStopping: Bool = false
    for shared in allocations {
      let allocation: StoredAllocation = shared.value
      let position: Int = positions[allocation.groupName] ?? 0
      if let loss = loss(of: allocation) {
        decision.groups[position].stops.append((shared, loss))
        continue
      }
      isStopping = isStopping || !allocation.isClientTerminal
      // What has completed is run again too. What has failed stays as the cause until it is replaced.
      let isSpent: Bool = allocation.createIndex == placedAt && isCurrent && allocation.clientStatus == .complete
      guard !allocation.isServerTerminal, !allocation.isClientTerminal || isSpent && !endsForGood else { continue }
      let ordinary: StopReason = allocation.desiredTransition.migrate == true ? .migrating : .gangBroken
      let reason: StopReason = suspended == nil ? ordinary : .suspended
      decision.groups[position].stops.append((shared, isCurrent ? reason : .updated))
    }
    for index in decision.groups.indices { decision.groups[index].countStops() }
    // Even without an attempt left: a member that does not stop may turn out to be lost.
    decision.gangKeepsPosition = isStopping
    func waiting(_ phase: WaitReason.GangPhase) -> Decision {
      for index in decision.groups.indices { decision.groups[index].waits.append(.gang(phase)) }
      return decision
    }
    if endsForGood, let suspended {
      decision.groups[Int(suspended.value.groupIndex)].waits.append(.notRescheduled(suspended, .checkpointAttempts))
    }
    if endsForGood { return waiting(.ended) }

    var tracker: RescheduleTracker? = isCurrent ? members[0].value.rescheduleTracker : nil
    // Members fail when a peer is taken away, which is not the job's fault.
    if isCurrent, !isDisplaced, let failed {
      let history: RescheduleHistory = RescheduleHistory(
        policy: failed.value.group?.reschedulePolicy ?? ReschedulePolicy(), events: tracker?.events ?? [],
        failedAt: failed.value.failureTime)
      let position: Int = positions[failed.value.groupName] ?? 0
      switch history.decide(
        allocation: failed.value, now: now, force: failed.value.desiredTransition.forceReschedule == true)
      {
      case .never:
        decision.groups[position].waits.append(.notRescheduled(failed, .attempts))
        return waiting(.ended)
      case .later(let due):
        decision.groups[0].delayed = [(failed, due)]
        decision.groups[position].waits.append(.delay(failed, until: due))
        if due - now > Self.longestHeldDelay { return waiting(.delayed) }
        decision.gangKeepsPosition = true
      case .now(let event):
        tracker = RescheduleTracker()
        tracker?.events = history.keptByReplacement + [event]
        tracker?.lastReschedule = "ok"
      }
    }
    request(job, after: isCurrent ? members : [], tracker, into: &decision)
    return decision.gangKeepsPosition ? waiting(isStopping ? .stopping : .delayed) : decision
  }

  private func emptyDecision(for job: Job) -> Decision {
    Decision(groups: job.taskGroups.enumerated().map { GroupDecision(name: $1.name, groupIndex: $0) })
  }

  private func hasLeaderSucceeded(among members: [Shared<StoredAllocation>]) -> Bool {
    let leaders: [Shared<StoredAllocation>] = members.filter { $0.value.group?.leader == true }
    return !leaders.isEmpty && leaders.allSatisfy(\.value.hasSucceeded)
  }

  /// The workers have nothing left to serve. Those that have just failed get the reason too, which makes them count as done.
  private func dismissWorkers(among members: [Shared<StoredAllocation>], of job: Job) -> Decision {
    var decision: Decision = emptyDecision(for: job)

    for worker in members where !worker.value.hasSucceeded {
      let position: Int = Int(worker.value.groupIndex)
      if worker.value.stopReason != .leaderEnded { decision.groups[position].stops.append((worker, .leaderEnded)) }

      if !worker.value.isClientTerminal, loss(of: worker.value) == nil {
        decision.groups[position].waits = [.gang(.finishing)]
      }
    }

    for index in decision.groups.indices { decision.groups[index].countStops() }
    return decision
  }

  /// Room does not stand empty through a longer reschedule delay.
  private static let longestHeldDelay: Nanoseconds = .minutes(1)

  private func loss(of allocation: StoredAllocation) -> StopReason? {
    if allocation.isClientTerminal { return nil }
    return switch nodeCondition(allocation.nodeID) {
    case .available: nil
    case .down: .nodeLost
    case .gone: .nodeGone
    }
  }

  /// Lost, preempted, drained or stopped by a user.
  private func isDisplaced(_ member: StoredAllocation) -> Bool {
    if member.endCause?.concludesBatchWork == true, !member.isServerTerminal { return false }

    // A node that returns may report a failure, which was the effect of its absence.
    if member.stopReason == .nodeLost || member.stopReason == .nodeGone { return true }

    let transition: DesiredTransition = member.desiredTransition
    return member.wasInterrupted || member.desiredStatus == .evict || loss(of: member) != nil
      || transition.migrate == true || transition.reschedule == true || transition.migrateDisablePlacement == true
  }

  /// Whether all members can go on under a new version, with the ranks that they have.
  private func takeOver(_ job: Job, _ members: [Shared<StoredAllocation>]) -> Bool {
    let old: Job = members[0].value.job.value
    return old.createIndex == job.createIndex && old.gang == true && crowded.isEmpty
      && old.taskGroups.elementsEqual(job.taskGroups) {
        $0.name == $1.name && $0.count == $1.count && $0.leader == $1.leader
          && !UpdateEffect.needsReplacement(group: $0.name, old: old, new: job)
      }
      && members.allSatisfy { member in
        !member.value.isTerminal
          && job.group(named: member.value.groupName).map { stillSuits($0, member.value.nodeID) } == true
      }
  }

  private func request(
    _ job: Job, after members: [Shared<StoredAllocation>], _ tracker: RescheduleTracker?, into decision: inout Decision
  ) {
    let previous: [[Int]: Shared<StoredAllocation>] = Dictionary(
      members.map { ([Int($0.value.groupIndex), Int($0.value.nameIndex)], $0) }, uniquingKeysWith: { first, _ in first }
    )
    for (position, group) in job.taskGroups.enumerated() {
      for index in 0..<max(group.count ?? 1, 0) {
        let old: Shared<StoredAllocation>? = previous[[position, index]]
        let isCause: Bool = old?.value.clientStatus == .failed && old?.value.isServerTerminal == false
        var request: PlacementRequest = PlacementRequest(isCause ? .rescheduled : .new, nameIndex: index, previous: old)
        (request.rescheduleTracker, request.avoidedNodes) = (tracker, tracker?.events.map(\.prevNodeID) ?? [])
        decision.groups[position].placements.append(request)
        decision.groups[position].updates.place += 1
      }
    }
  }
}
