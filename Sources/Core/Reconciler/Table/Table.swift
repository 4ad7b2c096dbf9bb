import Codec
import Model
import State

/// The transitions of an instance, numbered as in docs/reference/updates.md. The first row that applies is taken, until none does.
///
/// These rows need nothing but the instance and its goal. The others need a node or the budget, and so are taken for the whole
/// group at once: row 8 in `GroupRun+Placing`, rows 10, 13 and 14 in `GroupRun+Tickets`.
enum Row {
  /// 1. A copy has ended, is given up, or has done the instance's work.
  case tidy
  /// 2.
  case retire(StopReason)
  /// 3.
  case dropSuccessor(hasFailed: Bool)
  case cancelMove
  /// 4. The holder must stop at once.
  case stopHolder(StopReason)
  case markUnknown
  case sendAway
  /// 4. There is a successor, and no live holder.
  case succeed
  /// 5. A copy in `away` is back.
  case reunite
  /// 6 and 7. The holder has come up or gone down, which changes only the records.
  case note(Instance)
  /// 9.
  case start
  /// 11.
  case takeOver
  /// 12.
  case updateInPlace
  /// 15. A template value is halted or promoted, or its halt is over.
  case decideValues([ValueRollout])
  /// 16. The holder is told of that.
  case tell(TemplateOrder)
}

extension Goal {
  func row(for member: Member) -> Row? {
    if member.hasNewCopy || isGang { return nil }

    if needsTidying(member) { return .tidy }
    if member.record.isRetired { return member.leaving.isEmpty ? .retire(.countReduced) : nil }
    if let reason = reasonToRetire(member) { return .retire(reason) }
    if let hasFailed = successorHasToGo(member) {
      return onlySuccessorServes(member) ? .takeOver : .dropSuccessor(hasFailed: hasFailed)
    }
    if member.fit == .excluded, let holder = member.liveHolder, holder.isAskedToMove, !holder.isDraining {
      return .cancelMove
    }
    // Before the holder goes, because it is the witness.
    if let values = decidedValues(by: member) { return .decideValues(values) }
    if let row = lossOfHolder(member) { return row }

    let isOverlapping = member.record.ticket?.phase == .overlapping
    if !isOverlapping, member.away.contains(where: { $0.isLive && $0.isReachable }) { return .reunite }
    if isLongRunning, case let noted = noted(member), noted != member.record { return .note(noted) }

    guard let holder = member.liveHolder else { return nil }
    if holder.isHeldBack, !mustWait(holder, among: member.leaving) { return .start }
    if isOverlapping, hasTakenOver(member) { return .takeOver }

    let isFree = member.successor == nil || member.record.ticket == nil
    if isFree, !holder.isCutOff, !holder.isUnknown, gate == .open, method(for: member) == .inPlace {
      return .updateInPlace
    }
    return order(for: member).map(Row.tell)
  }

  // MARK: Rows 1 and 2

  private func needsTidying(_ member: Member) -> Bool {
    if member.holder.map(isGivenUp) == true { return true }
    if member.leaving.contains(where: { $0.hasEnded || !$0.isStopped || isGivenUp($0) }) { return true }
    return member.away.contains { !staysAway($0, of: member) || isToBeMarkedUnknown($0) }
  }

  /// A report that was on its way can undo that mark.
  func isToBeMarkedUnknown(_ copy: Copy) -> Bool {
    if case .unknown = verdict(onSilent: copy) { !copy.isUnknown } else { false }
  }

  /// Whether it has been told to stop, and nobody will report its end.
  func isGivenUp(_ copy: Copy) -> Bool {
    copy.isStopped && !copy.hasEnded && copy.contact == .down && !isNeverGivenUp(copy)
  }

  func staysAway(_ copy: Copy, of member: Member) -> Bool {
    if member.holder.map(isDone) == true { return false }
    return copy.isLive ? verdict(onSilent: copy) != .lost : mayStillSucceed(copy)
  }

  private func reasonToRetire(_ member: Member) -> StopReason? {
    // A run that has finished, or may have, keeps its node from getting another, also if that node is purged and registers again.
    guard isOnEveryNode, member.holder.map(isDone) != true else { return nil }
    if member.fit == .gone { return member.holder.map(mayStillSucceed) == true ? nil : .nodeGone }
    guard member.fit == .excluded else { return nil }

    // An earlier version leaves a node that the target excludes as a step of the rollout, unless a rollout has broken it there.
    let awaitsRollout = strategy != nil && member.liveHolder.map { $0.version != target } == true && !member.isBroken
    let isResult = !isLongRunning && member.holder?.hasEnded == true && member.holder?.isStopped == false
    return awaitsRollout || isResult ? nil : .nodeNoLongerEligible
  }

  // MARK: Row 3

  /// Whether the successor has failed; nil if it stays.
  private func successorHasToGo(_ member: Member) -> Bool? {
    guard let successor = member.successor else {
      // Its allocation has been collected.
      return member.record.ticket == nil || member.isOnTrial ? nil : false
    }

    let mustLeave = successor.isStandby ? successor.request.migrate == true : successor.isForcedToMove
    if successor.isStopped || successor.isCutOff || successor.isDraining || mustLeave { return false }
    let isOutdated = successor.isStandby && successor.version != nextVersion(of: member)

    guard let ticket = member.record.ticket else {
      // It is ahead of moving volumes. If it fails, it stays until the move has been given up for it.
      let isWanted = member.liveHolder.map { $0.isForcedToMove || $0.volumes.target == successor.node } ?? true
      return isWanted && !isOutdated && (successor.hasFailed || !successor.hasEnded) ? nil : false
    }

    if isOutdated { return false }
    let isLate = !ticket.deadline.isZero && ticket.deadline <= world.now
    let isRejected = ticket.cause == .move && successor.verdict == false
    if successor.isDown || isLate || isRejected { return true }
    if successor.hasEnded { return false }

    guard ticket.phase == .preparing, let holder = member.liveHolder, !holder.isForcedToMove else { return nil }
    let isWanted = ticket.cause == .move ? wantsMove(holder) : admits(member) && method(for: member) != nil
    return isWanted && member.fit != .excluded ? nil : false
  }

  /// Dropping such a successor would take the instance down. As the holder, it is stopped only within the budget.
  private func onlySuccessorServes(_ member: Member) -> Bool {
    guard let successor = member.successor, successor.serves, !successor.isForcedToMove else { return false }
    return !member.mayServe
  }

  // MARK: Row 4

  private func lossOfHolder(_ member: Member) -> Row? {
    guard let holder = member.liveHolder, let allocation = holder.stored?.value else {
      return member.successor == nil ? nil : .succeed
    }

    switch verdict(onSilent: holder) {
    case .lost: return .stopHolder(holder.reasonOfLoss)
    case .running: return nil
    case .unknown:
      guard holder.isUnknown else { return .markUnknown }
      let getsSecondCopy =
        disconnect.replaces && !isOnEveryNode && hasAttempt(member, at: allocation.unknownSince ?? world.now)
      return getsSecondCopy ? .sendAway : nil
    case nil: break
    }

    // A canary holds nothing that the budget protects, so it is simply placed again.
    guard holder.isForcedToMove || member.place.isCanary && wantsMove(holder) else { return nil }
    guard !isLongRunning, holder.version == target else { return .stopHolder(.migrating) }

    if holder.request.migrateDisablePlacement == true {
      return .stopHolder(allocation.mayResume ? .suspended : .drainDeadline)
    }
    return .stopHolder(holder.request.reschedule == true && !isOnEveryNode ? .rescheduleRequested : .migrating)
  }

  // MARK: Rows 6 and 7

  func noted(_ member: Member) -> Instance {
    var record = member.record
    guard let holder = member.holder else {
      record.ticket = nil
      return record
    }

    // A node that was away starts afresh when it returns. Its only failure may have been that it sent no report.
    let isAway = holder.isLost || !holder.isReachable
    // A deadline may have passed only because the leader's clock was ahead.
    let isStartingAgain = holder.isLive && !holder.isDown && holder.verdict == true
    if holder.serves || isAway || isStartingAgain, record.standing == .fallen { record.standing = .sound }
    if holder.isLive, holder.isHealthy {
      record.standing = .sound
      if holder.stored?.value.isCanary == false { record.goodVersion = holder.version }
    }

    if holder.isDown, record.standing == .sound {
      // Otherwise a version that crashes soon after its verdict would take one node after the other.
      let hasRelapsed = progress != nil && holder.version == target && holder.verdict == true
      record.standing = hasRelapsed ? .owed : .fallen
    }
    // A node whose data holds it to a failed version is still broken when it opens again.
    if member.fit == .closed, record.standing == .owed, holder.isDown || !holder.isLive,
      !version(for: member).isHeldByData
    {
      record.standing = holder.isDown ? .fallen : .sound
    }

    if let ticket = record.ticket, ticket.phase == .trial {
      let isRejected = holder.verdict == false && ticket.cause != .value && ticket.cause != .restart
      if holder.isHealthy || holder.isDown || !holder.isLive || isRejected { record.ticket = nil }
    }

    // `job restart` has asked the budget, and marked the allocation. A mark that no restart follows is withdrawn.
    if record.ticket == nil, holder.isLive, holder.stored?.value.hasRestartGrant == true {
      record.ticket = Instance.Ticket(.restart, .trial)
      if holder.mayServe { record.standing = .owed }
    }
    return record
  }

  // MARK: Rows 9, 11 and 12

  func mustWait(_ holder: Copy, among leaving: [Copy]) -> Bool {
    !holder.volumes.awaited.isEmpty || !predecessors(of: holder, among: leaving).isEmpty
  }

  private func hasTakenOver(_ member: Member) -> Bool {
    guard let successor = member.successor else { return false }
    return switch member.record.ticket?.cause {
    case .return: successor.isAvailable || successor.serves && member.holder?.isAvailable != true
    case .move: successor.isAvailableToMoves
    default: successor.isHealthy
    }
  }
}
