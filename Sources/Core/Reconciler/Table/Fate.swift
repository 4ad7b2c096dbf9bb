import Codec
import Model
import State

/// What follows when an instance has no live holder. The job types differ only here.
enum Fate {
  /// Batch work has had its run.
  case done
  case waits(Hold)
  /// It gets a new holder. The event is there if that uses a reschedule attempt.
  case placed(RescheduleEvent?)
}

extension Goal {
  /// How long a node that is back may take to say that a copy still runs there, or has succeeded after all.
  private static let resultDelay: Nanoseconds = .seconds(10)

  /// A system job has no `reschedule` block. Without any delay, a task that cannot run would fill the state with its attempts.
  private static let systemPolicy: ReschedulePolicy = {
    var policy = ReschedulePolicy()
    policy.delay = .seconds(15)
    policy.delayFunction = "exponential"
    policy.maxDelay = .hours(1)
    policy.unlimited = true
    return policy
  }()

  func fate(of member: Member) -> Fate {
    if member.place.isCanary, gate != .canaries { return .waits(.deployment) }
    guard let holder = member.holder, let last = holder.stored else { return awaitingResult(member) ?? .placed(nil) }

    if !isLongRunning {
      // A new version does all the work again.
      guard holder.version == target else { return .placed(nil) }
      if let fate = fate(ofWork: holder, last) ?? awaitingResult(member) { return fate }
    }

    let isRequested = spec.value.type == .batch && holder.request.reschedule == true
    guard holder.hasFailed || isRequested else { return .placed(nil) }
    if holder.version != target, admits(member) { return .placed(nil) }

    return rescheduling(of: member, holder, last)
  }

  func isDone(_ copy: Copy) -> Bool {
    guard !isLongRunning, copy.version == target, let allocation = copy.stored?.value else { return false }
    return allocation.hasSucceeded
  }

  /// Nil if the work has failed, or was cut short through no fault of its own.
  private func fate(ofWork holder: Copy, _ last: Shared<StoredAllocation>) -> Fate? {
    if last.value.hasSucceeded { return .done }

    if last.value.isSuspended {
      if !holder.hasEnded, !holder.isCutOff { return .waits(.checkpoint(last)) }
      return last.value.mayResume ? .placed(nil) : .waits(.notRescheduled(last, .checkpointAttempts))
    }
    if holder.request.migrateDisablePlacement == true { return .waits(.notRescheduled(last, .drainDeadline)) }
    if holder.isStopped { return nil }
    if last.value.endCause?.concludesBatchWork == true { return .done }
    return isOnEveryNode && holder.hasFailed ? .waits(.notRescheduled(last, .oncePerNode)) : nil
  }

  private func awaitingResult(_ member: Member) -> Fate? {
    for copy in member.copies where copy.contact == .heard && (mayStillSucceed(copy) || copy.isLive && copy.isUnknown) {
      guard let lost = copy.stored, let since = copy.contactSince, world.now < since + Self.resultDelay else {
        continue
      }
      return .waits(.disconnected(lost, until: since + Self.resultDelay))
    }
    return nil
  }

  /// Whether it is work that was given up with its node, and may have run to its end there. Even a purged node can return.
  func mayStillSucceed(_ copy: Copy) -> Bool { !isLongRunning && copy.isLost && copy.version == target }

  private func rescheduling(of member: Member, _ holder: Copy, _ last: Shared<StoredAllocation>) -> Fate {
    let isForced = holder.request.forceReschedule == true
    if !isForced, !isOnEveryNode {
      if deployment?.status == .failed, version(for: member).isHeldByData {
        return .waits(.notRescheduled(last, .failedDeployment))
      }
      if progress?.progressDeadline == .zero, holder.version == target {
        return .waits(.notRescheduled(last, .noProgressDeadline))
      }
    }

    let history = history(of: member, failedAt: last.value.failureTime)
    let isFirstOnNode = isOnEveryNode && history.events.isEmpty
    switch history.decide(
      allocation: last.value, now: world.now, force: isForced || isFirstOnNode, breaksDevices: holder.breaksDevices)
    {
    case .now(let event): return .placed(event)
    case .later(let due): return .waits(.delay(last, until: due))
    case .never: return .waits(.notRescheduled(last, .attempts))
    }
  }

  /// An instance's failures, under the `reschedule` block of the version that it runs.
  func history(of member: Member, failedAt: Timestamp) -> RescheduleHistory {
    let events = member.record.failures
    guard isOnEveryNode else {
      let allocation = member.holder?.stored?.value
      let policy = allocation?.group?.reschedulePolicy ?? allocation?.job.value.reschedule
      return RescheduleHistory(policy: policy ?? ReschedulePolicy(), events: events, failedAt: failedAt)
    }

    // An allocation that has run for an hour was well.
    let wasWell = events.last.map { failedAt - Timestamp(nanoseconds: $0.rescheduleTime) > .hours(1) } ?? true
    return RescheduleHistory(policy: Self.systemPolicy, events: wasWell ? [] : events, failedAt: failedAt)
  }

  /// Whether the target's `reschedule` block allows another run of the instance.
  func hasAttempt(_ member: Member, at time: Timestamp) -> Bool {
    guard !isOnEveryNode, let policy = group.reschedulePolicy ?? job.reschedule else { return true }
    return RescheduleHistory(policy: policy, events: member.record.failures, failedAt: time).hasAttemptsLeft
  }

  /// Nil unless the copy's node is cut off.
  func verdict(onSilent copy: Copy) -> DisconnectPolicy.Verdict? {
    guard copy.isLive, copy.isCutOff, let allocation = copy.stored?.value else { return nil }
    return copy.contactSince.map { disconnect.verdict(on: allocation, silentSince: $0, now: world.now) } ?? .lost
  }

  /// Why an instance rests although it lacks something.
  func holds(of member: Member) -> [Hold] {
    var holds: [Hold] = []
    if let holder = member.liveHolder {
      if let stored = holder.stored {
        if let verdict = verdict(onSilent: holder) { holds.append(.disconnected(stored, until: verdict.end)) }
        if isDrained(holder), !wantsMove(holder) { holds.append(.templateHalt(stored)) }
      }

      for old in holder.isHeldBack ? predecessors(of: holder, among: member.leaving) : [] where old.isCutOff {
        guard let stored = old.stored, let since = old.contactSince else { continue }
        let policy = stored.value.group.map(DisconnectPolicy.init) ?? disconnect
        holds.append(.disconnected(stored, until: policy.replaces ? policy.lostAfter.map { since + $0 } : nil))
      }
    } else if !member.record.isRetired, member.fit == .open || !isLongRunning, case .waits(let hold) = fate(of: member)
    {
      holds.append(hold)
    }
    return holds
  }
}
