package import Codec
package import Model
package import State

extension Summary {
  fileprivate mutating func change(at time: Timestamp?, wakes: Bool) {
    guard let time else { return }
    if wakes {
      wakesAt = self[.wakes] ? min(wakesAt, time) : time
    } else {
      expiresAt = self[.expires] ? min(expiresAt, time) : time
    }
    self[wakes ? .wakes : .expires] = true
  }
}

/// Gives instances their marks.
extension Goal {
  /// Nil unless a place without a record is to get one.
  func summary(ofEmpty place: Instance.Place) -> Summary? {
    guard isOnEveryNode, place.index < count, !rollout.isSealed else { return nil }
    return world.fit(of: place.node, for: group, of: job) == .open ? Summary(.vacant) : nil
  }

  func summary(of member: Member) -> Summary {
    var summary = member.record.isRetired ? summary(ofEmpty: member.place) ?? Summary() : Summary()
    for copy in member.copies {
      if !copy.hasEnded { summary[copy.isLive ? .live : .stopping] = true }
      if copy.isLive, !isOnEveryNode { summary.nodes.append(copy.node) }
    }
    summary[.due] = row(for: member) != nil
    summary[.canary] = member.place.isCanary
    if member.record.isRetired { return summary }

    summary[.instance] = !member.place.isCanary
    summary[.open] = !member.place.isCanary && member.fit == .open
    summary[.lingering] = member.fit == .closed && member.liveHolder?.isReachable == true
    if isGang { return summary }

    markWaits(of: member, &summary)
    if !member.hasNewCopy, position != nil { markWishes(of: member, &summary) }
    if !member.place.isCanary { markBudget(of: member, &summary) }
    if isLongRunning { markProgress(of: member, &summary) }
    return summary
  }

  private func markWaits(of member: Member, _ summary: inout Summary) {
    let holds = holds(of: member)
    let timeouts = timeouts(of: member)
    summary[.waiting] = !holds.isEmpty || !timeouts.isEmpty

    // These have evaluations of their own, which may come a little early.
    for timeout in timeouts {
      let early = timeout.due + (.zero - RescheduleHistory.timerTolerance)
      summary.change(at: early > world.now ? early : timeout.due, wakes: false)
    }

    let ownTimes = [member.record.retryAt, member.record.ticket?.deadline]
    for time in ownTimes + member.copies.map(\.changesAt) where time.map({ $0 > world.now }) == true {
      summary.change(at: time, wakes: true)
    }
  }

  /// The allocations that are looked at again by an evaluation that waits for its time.
  func timeouts(of member: Member) -> [Timeout] {
    var timeouts: [Timeout] = (member.away + [member.holder].compactMap(\.self)).compactMap { copy in
      guard let stored = copy.stored, let end = verdict(onSilent: copy)?.end else { return nil }
      return Timeout(allocation: stored, due: end, trigger: .maxDisconnectTimeout)
    }

    for hold in member.liveHolder == nil ? holds(of: member) : [] {
      switch hold {
      case .delay(let last, let due): timeouts.append(Timeout(allocation: last, due: due, trigger: .allocReschedule))
      case .disconnected(let lost, let due?):
        timeouts.append(Timeout(allocation: lost, due: due, trigger: .maxDisconnectTimeout))
      default: break
      }
    }
    return timeouts
  }

  private func markWishes(of member: Member, _ summary: inout Summary) {
    let seeksCanaries = gate == .canaries && isOnEveryNode
    let isFallen = member.record.standing == .fallen
    if member.record.ticket != nil || member.record.standing == .owed && !member.mayServe {
      summary.rank = .owed
    } else if !member.mayServe {
      summary.rank = seeksCanaries && isFallen ? .lastResort : .down
    } else {
      summary.rank = member.holder?.isAvailable == true ? .available : .serving
    }

    guard let holder = member.liveHolder else {
      guard member.fit == .open else { return }
      switch fate(of: member) {
      case .placed:
        let isAlike = spec.value.type == .service && gate == .open && !member.place.isCanary && member.copies.isEmpty
        summary[isAlike && member.record.isUnplaced ? .queued : .missing] = true
      // Where every node has crashed, one of them has to have the canary.
      case .waits: summary[.asksUpdate] = seeksCanaries && member.holder?.version != target
      case .done: break
      }
      summary[.working] = !member.copies.contains(where: \.isLost) && summary[.missing]
      return
    }
    summary[.working] = !member.away.contains(where: \.isLost)
    guard holder.isReachable else { return }

    let ticket = member.record.ticket
    summary[.prepared] = ticket?.phase == .preparing && member.successor?.condition == .prepared
    summary[.asksVolumeStandby] = holder.volumes.target != nil && member.successor == nil
    guard ticket == nil || member.isOnTrial else { return }

    guard member.fit != .excluded else { return summary[.asksRemoval] = gate == .open }
    summary[.asksValue] = ticket == nil && !member.hasOrder && wantsValue(holder)
    guard member.record.retryAt <= world.now else { return }

    summary[.asksMove] = ticket == nil && wantsMove(holder)
    if member.fit == .open, admits(member) || seeksCanaries, let method = method(for: member) {
      summary[.asksUpdate] = method != .inPlace || seeksCanaries
      if method == .inPlace, seeksCanaries, !admits(member) { summary.rank = .lastResort }
    }
  }

  private func markBudget(of member: Member, _ summary: inout Summary) {
    let holder = member.liveHolder
    summary[.serving] = holder?.serves == true
    summary[.steady] = summary[.serving] && !member.isOnTrial && holder?.isSteady == true
    summary[.available] = holder?.isAvailable == true
    summary[.failing] = member.holder?.isDown == true

    // Nobody knows when an unreachable holder will be done.
    let hasTicket = member.record.ticket != nil && holder?.isReachable != false
    summary[.ticket] = hasTicket
    summary[.ticketWhileDown] = hasTicket && !member.mayServe

    // A system job can do nothing about a node that is away, or on which it has failed by itself.
    if isOnEveryNode {
      let isWanted = member.fit == .open || holder.map { $0.isReachable && !$0.isDown } == true
      guard isWanted, member.record.standing != .fallen else { return }
    }
    guard isLongRunning else { return }

    // An instance that fits nowhere would hold up every stop for ever. But a node that a rollout has emptied must count.
    let isExcused = isOnEveryNode ? member.record.standing != .owed : summary[.missing] || summary[.queued]
    let fitsNowhere = holder == nil && member.record.isUnplaced && isExcused
    if fitsNowhere || holder?.awaitsDiskOfLostNode == true {
      summary[.stranded] = !isOnEveryNode && !member.copies.isEmpty && job.hasDataForEachIndex(in: group)
      return summary[.unplaced] = true
    }

    summary[.down] = !summary[.available]
    summary[.downToMoves] = holder?.isAvailableToMoves != true
    summary[.unsteady] = !summary[.steady]
    // One that is only steady counts too, or all instances that have just started would get a ticket at once.
    summary[.ticketWhileUp] = hasTicket && (summary[.available] || summary[.steady])
  }

  private func markProgress(of member: Member, _ summary: inout Summary) {
    let holder = member.holder
    let hasTarget = holder?.version == target
    let isHealthy = hasTarget && holder?.isLive == true && holder?.isHealthy == true
    summary[.healthy] = isHealthy && holder?.stored?.value.condition.refusesResize != true

    if member.record.ticket?.cause == .update, let successor = member.successor, successor.isStandby {
      summary[.preparing] = successor.condition != .prepared
      summary[.fetching] = progress != nil && (successor.stored?.value.condition.preparation ?? .fetching) == .fetching
    } else {
      summary[.preparing] = !member.record.failedTries.isEmpty && member.record.retryAt > world.now && !hasTarget
    }

    let isOutdated = holder?.isLive == true && !hasTarget
    summary[.leavingNode] = member.fit == .excluded && isOutdated
    summary[.unfinished] = summary[.leavingNode]
    guard member.fit == .open else { return }
    summary[.begun] = self.hasTarget(member)
    summary[.outdated] = isOutdated && !member.place.isCanary

    // Nothing waits for a node that was down before, or is full. The first version that works has to do so everywhere.
    let isFallen = member.record.standing == .fallen && rollout.proven != nil
    let isOmitted = isOnEveryNode && (isFallen || summary[.unplaced])
    summary[.unfinished] = !summary[.healthy] && !isOmitted && !member.place.isCanary

    guard let progress, hasTarget, let holder, !holder.isStopped, !isOmitted else { return }
    let isOwed = member.record.standing == .owed
    summary[.rejected] = isOwed && !isHealthy && member.record.ticket == nil
    if holder.verdict == false {
      let failedAt = holder.stored?.value.failureTime ?? world.now
      summary[.spent] = progress.progressDeadline == .zero || isOwed && !hasAttempt(member, at: failedAt)
    }
  }
}

/// An allocation that has to be looked at again at a time.
package struct Timeout: Sendable {
  package let allocation: Shared<StoredAllocation>
  package let due: Timestamp
  package let trigger: EvaluationTrigger
}
