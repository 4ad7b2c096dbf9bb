import Codec
import Model
import State

/// What the rows of `Row` do.
extension GroupRun {
  /// How many given-up runs of one instance are remembered.
  private static let mostAway: Int = 4
  private static let firstRetrySeconds: Int64 = 15
  /// How many nodes with failed successors are remembered.
  private static let mostFailedNodes: Int = 16

  /// Takes rows until none applies to any instance.
  func settle() {
    while !isRestless, let place = ledger.first(.due) {
      guard var member = member(at: place), let row = goal.row(for: member) else {
        return assertionFailure("the ledger calls \(place) due, and no row applies")
      }
      take(row, &member)
    }
  }

  private func take(_ row: Row, _ member: inout Member) {
    switch row {
    case .tidy: tidy(&member)
    case .retire(let reason): return retire(member, reason)
    case .dropSuccessor(let hasFailed): dropSuccessor(of: &member, hasFailed: hasFailed)
    case .cancelMove: cancelMove(of: &member)
    case .stopHolder(let reason): stopHolder(of: &member, reason)
    case .markUnknown:
      tell(member.holder, .markUnknown)
      member.holder?.isUnknown = true
      updates.disconnect += 1
    case .sendAway:
      noteDisplacement(of: member)
      member.away += [member.holder.take()].compactMap(\.self)
    case .succeed: succeed(&member)
    case .reunite: reunite(&member)
    case .note(let record): member.record = record
    case .start:
      if let holder = member.holder { planner.holdBack(holder.id, false) }
      member.holder?.isHeldBack = false
    case .takeOver: takeOver(&member)
    case .updateInPlace: member.needsNewAllocation = !updateInPlace(&member)
    case .decideValues(let values):
      rollout.values = values
      // The trial has had its say. Otherwise it could halt the value again after the halt's end.
      let isWitness = values.contains { $0.haltedBy == member.holder?.id }
      if member.record.ticket?.cause == .value, isWitness || member.holder?.stored?.value.hasTemplateTurn == false {
        member.record.ticket?.counts = false
      }
      write(member)
      return updateGoal()
    case .tell(let order):
      tell(member.holder, .turn(order))
      member.hasOrder = true
      if order.verdict == .force { member.holder?.doubt(isRestarting: true) }
      if order.verdict == .wait { retryFailures() }
    }
    write(member)
  }

  // MARK: Stopping

  func tell(_ copy: Copy?, _ order: AllocationOrder) {
    guard let stored = copy?.stored else { return assertionFailure("only a stored allocation can be told anything") }
    planner.change(stored, order)
  }

  /// Stops a copy, unless that has been done or it has done its work.
  /// - Parameter waitsForNode: if false, a copy on a node that is cut off is given up.
  func stop(_ copy: inout Copy, _ wanted: StopReason, waitsForNode: Bool = false) {
    guard !copy.isStopped, !goal.isDone(copy) else { return }

    let isGivenUp = copy.isCutOff && !copy.hasEnded && !waitsForNode
    let reason = isGivenUp ? copy.reasonOfLoss : wanted
    tell(copy, .stop(reason))
    copy.isStopped = true
    if isGivenUp { copy.giveUp() }

    if reason != .migrating, !copy.isStandby, !waitsForNode { updates.stop += 1 }
  }

  /// Stops a copy that no longer has a part in its instance.
  func dismiss(_ copy: Copy?, of member: inout Member, _ reason: StopReason, waitsForNode: Bool = false) {
    guard var copy else { return }
    let asStandby: StopReason = copy.hasFailed ? .standbyFailed : .standbyCancelled
    stop(&copy, copy.isStandby ? asStandby : reason, waitsForNode: waitsForNode)
    keepTrack(of: copy, in: &member)
  }

  func keepTrack(of former: Copy, in member: inout Member) {
    if !former.hasEnded {
      member.leaving.append(former)
    } else if goal.mayStillSucceed(former), goal.staysAway(former, of: member), !member.record.isRetired {
      member.away.append(former)
      let surplus = member.away.count > Self.mostAway ? member.away.firstIndex(where: \.hasEnded) : nil
      if let surplus { member.away.remove(at: surplus) }
    }
  }

  /// Makes one copy the holder, and stops the holder so far.
  private func prefer(_ copy: Copy, in member: inout Member) {
    if let other = exchange(&member.holder, with: copy) { dismiss(other, of: &member, other.reasonToYield(to: copy)) }
    member.record.ticket = nil
    member.record.isUnplaced = false
  }

  // MARK: Rows 1 to 4

  private func tidy(_ member: inout Member) {
    func giveUp(_ copy: inout Copy) {
      guard goal.isGivenUp(copy) else { return }
      tell(copy, .giveUp)
      copy.giveUp()
    }

    if var holder = member.holder {
      giveUp(&holder)
      member.holder = holder
    }

    var others = exchange(&member.away, with: [])
    var leaving = exchange(&member.leaving, with: [])
    if !member.record.isRetired, member.holder.map(goal.isDone) != true,
      let done = (others + leaving).first(where: goal.isDone)
    {
      others.removeAll { $0.id == done.id }
      leaving.removeAll { $0.id == done.id }
      prefer(done, in: &member)
    }

    for var copy in leaving {
      giveUp(&copy)
      // Only an adoption puts a copy here that has not been stopped.
      let isOfPurgedJob = copy.job.value.createIndex != goal.job.createIndex
      dismiss(copy, of: &member, isOfPurgedJob ? .jobReplaced : .updated)
    }

    for var copy in others {
      if goal.staysAway(copy, of: member) {
        if goal.isToBeMarkedUnknown(copy) {
          tell(copy, .markUnknown)
          copy.isUnknown = true
        }
        member.away.append(copy)
      } else if member.holder == nil {
        // It got no second copy, so its end is the instance's.
        member.holder = copy
      } else {
        dismiss(copy, of: &member, .replacementKept)
      }
    }
  }

  func retire(_ retired: Member, _ reason: StopReason) {
    var member = Member(record: Instance(at: retired.place), leaving: retired.leaving, fit: retired.fit)
    member.record.isRetired = true
    for copy in [retired.successor, retired.holder] + retired.away {
      // A higher count must not start a second copy beside one whose node is only cut off.
      let isAwaited =
        reason == .countReduced && goal.job.type == .service && copy?.stored?.value.forbidsSecondCopy == true
      dismiss(copy, of: &member, reason, waitsForNode: isAwaited && copy?.isCutOff == true && copy?.contactSince != nil)
    }

    if member.leaving.isEmpty { remove(member.place) } else { write(member) }
  }

  func dropSuccessor(of member: inout Member, hasFailed: Bool = false) {
    let ticket = member.record.ticket.take()
    guard let successor = member.successor.take() else { return }
    dismiss(successor, of: &member, successor.reasonToYield(to: member.holder))
    let isWanted = successor.version == goal.nextVersion(of: member)
    guard hasFailed, isWanted, let ticket, ticket.cause != .return else { return }

    member.record.failedTries = member.record.failedTries.suffix(Self.mostFailedNodes - 1) + [successor.node]
    if successor.isStandby, !rollout.failedNodes.contains(successor.node) {
      rollout.failedNodes = rollout.failedNodes.suffix(Self.mostFailedNodes - 1) + [successor.node]
    }

    if ticket.cause == .move, member.holder?.isDraining != true {
      // Only a drain has a deadline that would end further tries.
      if member.holder?.request.targetNodeID != nil { hasFailedRebalancing = true }
      cancelMove(of: &member)
    } else if ticket.cause == .update, successor.isStandby, limitsTries(of: member) {
      if !hasTryLeft(member) { failure = .preparation }
    } else {
      let doublings = min(member.record.failedTries.count - 1, Self.mostFailedNodes)
      let delay = min(Nanoseconds.seconds(Self.firstRetrySeconds << doublings), Instance.longestRetryDelay)
      member.record.retryAt = goal.world.now + delay
    }
  }

  func cancelMove(of member: inout Member) {
    guard member.liveHolder?.isAskedToMove == true else { return }
    tell(member.holder, .cancelMove)
    member.holder?.request = DesiredTransition()
  }

  /// The holder stays the holder until another takes its place.
  func stopHolder(of member: inout Member, _ reason: StopReason) {
    guard var holder = member.holder else { return }
    noteDisplacement(of: member)
    if reason == .migrating { updates.migrate += 1 }
    stop(&holder, reason)
    member.holder = holder
  }

  /// Time that a deployment loses through a drain or a lost node is no lack of progress.
  func noteDisplacement(of member: Member) {
    if member.holder?.version == goal.target, member.holder?.verdict == true { hasProgressed = true }
  }

  private func succeed(_ member: inout Member) {
    guard let successor = member.successor else { return }
    if successor.isStandby, !mayTakeOver(successor, in: member) { return dropSuccessor(of: &member) }

    if let holder = member.holder.take() {
      dismiss(holder, of: &member, successor.isStandby ? .rescheduled : holder.reasonToYield(to: successor))
    }
    handOver(in: &member)
  }

  private func mayTakeOver(_ standby: Copy, in member: Member) -> Bool {
    guard standby.isLive, let allocation = standby.stored?.value else { return false }

    // Once the predecessor has let go of the capacity that they share, somebody else may have got it.
    if allocation.sharesRoom, member.holder?.stored?.value.isTerminal != false || member.holder?.hasEnded == true {
      return false
    }

    // A copy of volumes can take hours. Until they switch, the instance starts again on the source if it can.
    if member.record.ticket == nil {
      let phases = standby.volumes.awaited
      let source = member.holder.map { goal.world.fit(of: $0.node, for: goal.group, of: goal.job) }
      guard !phases.isEmpty, !phases.contains(.undoing), phases.contains(.switching) || source != .open else {
        return false
      }
    }
    return planner.mayRelease(allocation, replacing: nil)
  }

  /// Puts the successor on trial in the place of a holder that has gone.
  func handOver(in member: inout Member) {
    guard var successor = member.successor.take() else { return }
    if successor.isStandby {
      release(&successor)
      holdBack(&successor, in: member)
    }

    member.holder = successor
    member.record.ticket = Instance.Ticket(member.record.ticket?.cause ?? .move, .trial)
    completeChange(of: &member)
  }

  func release(_ standby: inout Copy) {
    tell(standby, .release)
    standby.isStandby = false
    standby.isNew = true
    standby.condition = .starting
  }

  func holdBack(_ holder: inout Copy, in member: Member) {
    guard !member.place.isCanary, goal.mustWait(holder, among: member.leaving) else { return }
    planner.holdBack(holder.id, true)
    holder.isHeldBack = true
  }

  /// Forgets what has failed on the way to the present holder.
  func completeChange(of member: inout Member) {
    if member.record.ticket?.cause == .update {
      member.record.failures = []
      hasProgressed = true
    }
    member.record.failedTries = []
    member.record.retryAt = .zeroValue
    member.record.isUnplaced = false
  }

  // MARK: Rows 5, 11 and 12

  private func reunite(_ member: inout Member) {
    guard let position = member.away.firstIndex(where: { $0.isLive && $0.isReachable }) else { return }
    let returned = member.away.remove(at: position)
    if member.successor != nil { dropSuccessor(of: &member) }
    updates.reconnect += 1

    guard let holder = member.liveHolder else { return prefer(returned, in: &member) }
    guard holder.isReachable else {
      member.away.append(holder)
      member.holder = nil
      return prefer(returned, in: &member)
    }

    var kept = returned
    var other = holder
    if goal.prefers(holder, to: returned) { swap(&kept, &other) }
    if goal.isLongRunning, other.isAvailable && !kept.isAvailable || other.serves && !kept.serves, !other.isForcedToMove
    {
      swap(&kept, &other)

      // A second copy that has not begun may be waiting for the original's disk.
      let hasBegun = other.isOlder(than: kept) || other.stored?.value.clientStatus == .running
      if hasBegun, !other.isDown {
        member.holder = kept
        member.successor = other
        member.record.ticket = Instance.Ticket(.return, .overlapping)
        member.record.ticket?.deadline = goal.world.now + (goal.group.migrate?.healthyDeadline ?? .minutes(5))
        return
      }
    }

    let ticket = kept.id == holder.id ? member.record.ticket : nil
    member.holder = other
    prefer(kept, in: &member)
    member.record.ticket = ticket
  }

  private func takeOver(_ member: inout Member) {
    guard let successor = member.successor.take(), let cause = member.record.ticket?.cause else { return }
    guard cause != .return else { return prefer(successor, in: &member) }

    let old = exchange(&member.holder, with: successor)
    dismiss(old, of: &member, old?.isAskedToMove == true ? .migrating : .updated, waitsForNode: true)
    completeChange(of: &member)
    member.record.ticket = nil
  }

  /// - Returns: false if the holder needs a new allocation after all.
  func updateInPlace(_ member: inout Member) -> Bool {
    guard let allocation = member.holder?.stored?.value, planner.fitsInPlace(allocation, as: goal.group) else {
      return false
    }

    tell(member.holder, .updateInPlace)
    member.holder?.job = goal.spec
    if goal.progress != nil { member.holder?.doubt(isRestarting: false) }
    updates.inPlaceUpdate += 1
    return true
  }

  /// A new value may repair the instances that wait out a delay.
  private func retryFailures() {
    guard !exchange(&hasRetriedFailures, with: true) else { return }
    for holder in members(.waiting).compactMap(\.holder)
    where holder.hasFailed && holder.request.forceReschedule != true {
      tell(holder, .retry)
    }
  }
}

extension Goal {
  /// Which of two copies stays when both run. docs/reference/scheduling.md lists the order.
  fileprivate func prefers(_ one: Copy, to other: Copy) -> Bool {
    guard one.isOlder(than: other) else { return !prefers(other, to: one) }
    guard let original = one.stored?.value, let replacement = other.stored?.value else { return true }

    if one.isForcedToMove != other.isForcedToMove { return other.isForcedToMove }

    // A disk is handed over only once its holder has ended, so this replacement has started empty.
    let hasDisk = one.job.value.hasSafeDefaults && original.diskOrder != nil && original.hasData
    if hasDisk, disconnect.reconcile != .keepReplacement { return true }

    if one.version != other.version { return one.version > other.version }
    if original.diskOrder != nil, !original.hasData, replacement.hasData { return false }
    if wantsMove(one) != wantsMove(other) { return wantsMove(other) }

    switch disconnect.reconcile {
    case .keepOriginal: return true
    case .keepReplacement: return false
    case .longestRunning:
      guard let since = replacement.runningSince else { return true }
      return (original.runningSince ?? original.createTime) <= since
    case .bestScore:
      guard replacement.clientStatus == .running else { return true }
      return world.score(of: one.node, for: group, of: job) >= world.score(of: other.node, for: group, of: job)
    }
  }
}
