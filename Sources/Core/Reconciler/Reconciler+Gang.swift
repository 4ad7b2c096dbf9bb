import Codec
import Model
import State

/// A gang runs as one attempt, whose members are placed by one plan. When it breaks, all holders stop, and the next attempt is
/// placed once they have ended. No other row applies to its instances.
extension Reconciler {
  /// Room does not stand empty through a longer reschedule delay.
  private static let longestHeldDelay: Nanoseconds = .minutes(1)

  private typealias Seat = (group: GroupRun, member: Member, holder: Copy, last: Shared<StoredAllocation>)

  private var seats: [Seat] {
    groups.flatMap { group in
      group.allMembers.compactMap { member in
        member.holder.flatMap { copy in copy.stored.map { (group, member, copy, $0) } }
      }
    }
  }

  func reconcileGang() {
    let seats = seats
    let isCurrent = !seats.isEmpty && seats.allSatisfy { $0.holder.version == job.version }
    // A stop that reached no member in time has not broken the attempt.
    if isCurrent, seats.allSatisfy(\.last.value.hasSucceeded) { return }

    let leaders = seats.filter { $0.group.goal.group.leader == true }
    if isCurrent, !leaders.isEmpty, leaders.allSatisfy(\.last.value.hasSucceeded) { return dismissWorkers(seats) }

    let failed = seats.first { $0.holder.hasFailed }
    let suspended = isCurrent ? seats.first(where: \.last.value.isSuspended) : nil
    let isDisplaced = suspended != nil || seats.contains { Self.isDisplaced($0.holder, $0.last.value) }
    let isOutOfTime = isCurrent && seats.contains(where: \.last.value.hasRunOutOfTime)
    if failed == nil, !isOutOfTime, !isDisplaced, !seats.contains(where: \.holder.isStopped) {
      if isCurrent || updateInPlace(seats) { return }
    }

    let endsForGood = suspended.map { !$0.last.value.mayResume } ?? isOutOfTime
    let reason: StopReason = !isCurrent ? .updated : suspended == nil ? .gangBroken : .suspended
    // Even without an attempt left: a member that does not stop may turn out to be lost.
    let isStopping = stopMembers(reason, repeatsWork: isCurrent && !endsForGood)
    outcome.isGangWaiting = isStopping

    if endsForGood {
      if let suspended { suspended.group.holds.append(.notRescheduled(suspended.last, .checkpointAttempts)) }
      return wait(.ended)
    }

    // Members fail when a peer is taken away, which is not the job's fault.
    var failures = isCurrent ? seats[0].member.record.failures : []
    if isCurrent, !isDisplaced, let (group, member, holder, last) = failed {
      let history = group.goal.history(of: member, failedAt: last.value.failureTime)
      let isForced = holder.request.forceReschedule == true
      switch history.decide(
        allocation: last.value, now: world.now, force: isForced, breaksDevices: holder.breaksDevices)
      {
      case .now(let event): failures = history.keptByReplacement + [event]
      case .never:
        group.holds.append(.notRescheduled(last, .attempts))
        return wait(.ended)
      case .later(let due):
        group.holds.append(.delay(last, until: due))
        outcome.timeouts.append(Timeout(allocation: last, due: due, trigger: .allocReschedule))
        if due - world.now > Self.longestHeldDelay { return wait(.delayed) }
        outcome.isGangWaiting = true
      }
    }

    if outcome.isGangWaiting { wait(isStopping ? .stopping : .delayed) }
    placeAttempt(follows: isCurrent, failures: failures)
  }

  private func wait(_ phase: GangPhase) {
    for group in groups where group.goal.position != nil { group.holds.append(.gang(phase)) }
  }

  /// Lost, preempted, drained or stopped by a user.
  private static func isDisplaced(_ holder: Copy, _ last: StoredAllocation) -> Bool {
    if last.endCause?.concludesBatchWork == true, !holder.isStopped { return false }
    // A node that returns may report a failure, which was the effect of its absence.
    if last.stopReason == .nodeLost || last.stopReason == .nodeGone { return true }

    let isAsked = [holder.request.migrate, holder.request.reschedule, holder.request.migrateDisablePlacement].contains(
      true)
    return isAsked || last.wasInterrupted || last.desiredStatus == .evict || holder.isCutOff && !holder.hasEnded
  }

  /// The workers have nothing left to serve. Those that have just failed get the reason too, which makes them count as done.
  private func dismissWorkers(_ seats: [Seat]) {
    for (group, _, holder, last) in seats where !last.value.hasSucceeded {
      if last.value.stopReason != .leaderEnded {
        planner.change(last, .stop(.leaderEnded))
        group.updates.stop += 1
      }

      guard !holder.hasEnded else { continue }
      if holder.contact == .down { planner.change(last, .giveUp) }
      if !holder.isCutOff { group.holds = [.gang(.finishing)] }
    }
  }

  /// - Returns: false unless all members can go on under the target, with the ranks that they have.
  private func updateInPlace(_ seats: [Seat]) -> Bool {
    guard let old = seats.first?.holder.job.value, old.gang == true,
      old.taskGroups.elementsEqual(
        job.taskGroups, by: { $0.name == $1.name && $0.count == $1.count && $0.leader == $1.leader }),
      seats.allSatisfy({ group, member, _, last in
        group.goal.method(for: member) == .inPlace && planner.fitsInPlace(last.value, as: group.goal.group)
      })
    else { return false }

    for var seat in seats {
      _ = seat.group.updateInPlace(&seat.member)
      seat.group.write(seat.member)
    }
    return true
  }

  /// What has failed stays as the cause until it is replaced.
  /// - Parameter repeatsWork: whether members that have completed are to run again.
  /// - Returns: whether any has yet to end.
  private func stopMembers(_ reason: StopReason, repeatsWork: Bool) -> Bool {
    var isStopping = false
    for group in groups {
      for copy in group.allMembers.flatMap(\.copies) {
        guard let last = copy.stored else { continue }

        let isLost = copy.isCutOff && !copy.hasEnded
        isStopping = isStopping || !copy.hasEnded && !isLost
        let isSpent = repeatsWork && last.value.clientStatus == .complete
        guard isLost || !copy.isStopped && (!copy.hasEnded || isSpent) else { continue }

        let own = reason == .gangBroken && copy.request.migrate == true ? .migrating : reason
        planner.change(last, .stop(isLost ? copy.reasonOfLoss : own))
        if own != .migrating { group.updates.stop += 1 }
      }
    }
    return isStopping
  }

  private func placeAttempt(follows: Bool, failures: [RescheduleEvent]) {
    var tracker: RescheduleTracker? = failures.isEmpty ? nil : RescheduleTracker()
    tracker?.events = failures
    tracker?.lastReschedule = "ok"

    let wanted = groups.filter { $0.goal.count > 0 }
    let orders = wanted.map { group in
      var order = PlacementOrder(group: group.name)
      order.delay = outcome.isGangWaiting ? "waits for the gang to restart" : nil
      group.updates.place = UInt64(group.goal.count)

      for place in (0..<group.goal.count).map({ Instance.Place(index: $0) }) {
        var request = group.request(for: Member(record: Instance(at: place)), running: input.job)
        let last = follows ? group.member(at: place)?.holder : nil
        request.previous = last?.stored
        request.stopReason = last?.hasFailed == true ? .rescheduled : nil
        request.rescheduleTracker = tracker
        request.avoidedNodes = failures.map(\.prevNodeID)
        order.requests.append(request)
      }
      return order
    }

    let answers = orders.isEmpty ? [] : planner.place(orders, mayReplace: false)
    guard answers.contains(where: { !$0.placed.isEmpty }) else { return }

    for group in groups { for (place, _) in group.instances { group.remove(place) } }
    for (group, answer) in zip(wanted, answers) {
      for (request, holder) in answer.placed {
        var member = Member(record: Instance(at: request.place), holder: holder)
        member.record.failures = failures
        group.placedHolders += 1
        group.write(member)
      }
    }
  }
}
