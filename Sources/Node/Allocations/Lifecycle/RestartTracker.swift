package import Codec
package import Model

/// Counts the restarts of one task against its restart policy. Pure: time (on the steady clock) and jitter come in.
package struct RestartTracker: Sendable, Equatable {
  /// What is to be done about a task that ended.
  package enum Decision: Equatable, Sendable {
    /// The task did what it was for.
    case finished
    /// Start it again after the delay; `reason` is for the event.
    case restart(after: Nanoseconds, reason: String)
    /// Give up; the task has failed.
    case fail(reason: String)
  }

  /// The policy with every default filled in.
  package struct Policy: Sendable, Equatable {
    package var attempts = 2
    package var interval = Nanoseconds.minutes(30)
    var delay = Nanoseconds.seconds(15)
    /// After the attempts are used up: wait for the next interval (`delay`) or give up (`fail`).
    var waitsForNextInterval = false

    /// Nomad's defaults for a service.
    package init() {}

    /// What the job says; the server has filled in defaults already, those of a service stand in for what is missing.
    package init(_ policy: RestartPolicy?) {
      attempts = max(policy?.attempts ?? attempts, 0)
      interval = policy?.interval ?? interval
      delay = max(policy?.delay ?? delay, .zero)
      waitsForNextInterval = policy?.mode == "delay"
    }

    package var mode: String { waitsForNextInterval ? "delay" : "fail" }
  }

  package var policy: Policy
  /// Whether an exit with status 0 ends the task: batch jobs and prestart tasks without `sidecar`.
  var successEnds: Bool
  /// Restarts within the current interval.
  package var count = 0
  /// When the current interval began.
  var intervalStart = Timestamp(nanoseconds: 0)

  package init(policy: Policy, successEnds: Bool) { (self.policy, self.successEnds) = (policy, successEnds) }

  /// The task is about to be started: with the first time the first interval begins.
  package mutating func starts(now: Timestamp) {
    if intervalStart.isZero { intervalStart = now }
  }

  /// - Parameters:
  ///   - exitedWell: whether the task ended with status 0 and no signal.
  ///   - jitter: random bits that spread the delay by up to a quarter, so that tasks that failed together do not come
  ///     back together.
  mutating func taskEnded(exitedWell: Bool, now: Timestamp, jitter: UInt64) -> Decision {
    if exitedWell && successEnds { return .finished }
    return again(now: now, jitter: jitter)
  }

  /// The driver could not start the task, for a reason that may go away.
  package mutating func startFailed(now: Timestamp, jitter: UInt64) -> Decision { again(now: now, jitter: jitter) }

  private mutating func again(now: Timestamp, jitter: UInt64) -> Decision {
    // A start in the future was stored before a reboot.
    if intervalStart.isZero || now < intervalStart || now - intervalStart > policy.interval {
      intervalStart = now
      count = 0
    }
    if policy.attempts <= 0 && !policy.waitsForNextInterval { return .fail(reason: "Policy allows no restarts") }
    count += 1
    if count > policy.attempts {
      let reason =
        "\(StatusText.attemptsExceeded) \(policy.attempts) in interval \(policy.interval) and mode is \"\(policy.mode)\""
      if !policy.waitsForNextInterval { return .fail(reason: reason) }
      let rest = (intervalStart + policy.interval) - now
      // The restart after the wait belongs to the next interval and is its first.
      return .restart(after: max(rest, .zero) + spread(policy.delay, jitter), reason: reason)
    }
    return .restart(after: spread(policy.delay, jitter), reason: StatusText.restartWithinPolicy)
  }

  private func spread(_ delay: Nanoseconds, _ jitter: UInt64) -> Nanoseconds {
    let range = delay.count / 4
    return range <= 0 ? delay : delay + Nanoseconds(Int64(jitter % UInt64(range)))
  }
}
