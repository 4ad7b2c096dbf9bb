internal import Codec
package import Model

/// Finds out when the values that an allocation keeps in a halted rollout have stopped working, pure.
///
/// One crash or one failed check says little, and trying the halted value costs two restarts. So it takes one of these:
/// - a run that had been healthy fails its checks for `checkTimeout`;
/// - a run fails before it has been healthy;
/// - a run is not healthy within `healthy_deadline`.
package struct HeldValueWatch: Sendable {
  private static let checkTimeout: Nanoseconds = .seconds(10)
  /// The pause between two tries of a halted value doubles up to this.
  private static let longestPause: Nanoseconds = .minutes(5)

  /// Whether the present run has worked for `min_healthy_time`.
  private var isProven: Bool = false
  /// When it will be, if it keeps working. Times are on the steady clock.
  private var provenAt: Timestamp?
  /// When it counts as having stopped working, unless it recovers.
  private var givesUpAt: Timestamp?
  private var nextTryAt: Timestamp = .zeroValue
  private var pause: Nanoseconds = Self.checkTimeout

  package init() {}

  /// - Parameters:
  ///   - runs: its tasks are running.
  ///   - works: they also pass their checks.
  ///   - hasFailed: a task has failed since the last look.
  package mutating func look(runs: Bool, works: Bool, hasFailed: Bool, update: UpdateStrategy?, now: Moment) {
    let wasProven: Bool = isProven(at: now)
    isProven = wasProven && runs && !hasFailed

    if hasFailed {
      provenAt = nil
      givesUpAt = wasProven ? nil : now.steady
    }
    if works, !hasFailed {
      provenAt = provenAt ?? now.steady + (update?.minHealthyTime ?? .seconds(10))
      givesUpAt = nil
      return
    }

    provenAt = nil
    let limit: Nanoseconds = isProven ? Self.checkTimeout : update?.healthyDeadline ?? .minutes(5)
    // The time of a restart delay does not count.
    if runs { givesUpAt = givesUpAt ?? now.steady + limit }
  }

  package func hasStoppedWorking(at now: Moment) -> Bool {
    now.steady >= nextTryAt && givesUpAt.map { now.steady >= $0 } == true
  }

  /// Whether a failure now would lead to a try of the halted value, so that the restart policy need not count it.
  package func isOnTrial(at now: Moment) -> Bool { now.steady >= nextTryAt && !isProven(at: now) }

  /// The allocation restarts with other values.
  /// - Parameter isRetry: it is trying a halted change, or coming back from that.
  package mutating func valuesChanged(isRetry: Bool, now: Moment) {
    isProven = false
    provenAt = nil
    givesUpAt = nil

    nextTryAt = now.steady + (isRetry ? pause : .zero)
    pause = isRetry ? min(pause + pause, Self.longestPause) : Self.checkTimeout
  }

  private func isProven(at now: Moment) -> Bool { isProven || provenAt.map { now.steady >= $0 } == true }
}
