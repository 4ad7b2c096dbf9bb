package import Codec

/// How long an allocation has run, for its `max_run_duration`.
///
/// The steady clock measures that, also across restarts of the agent. The wall clock only carries it over a reboot.
package struct RunClock: Sendable, Equatable {
  /// Smaller steps of the wall clock are not worth a write.
  private static let tolerance: Nanoseconds = .seconds(1)

  /// When its tasks were first allowed to begin; zero before that.
  var wallBegin: Timestamp = .zeroValue
  var steadyBegin: Timestamp = .zeroValue
  /// The boot that `steadyBegin` belongs to. Without one, the wall clock counts.
  var bootID: String?

  package init() {}

  package var hasBegun: Bool { !wallBegin.isZero }

  /// Does nothing if it has begun already.
  package mutating func begin(at now: Moment, bootID: String) {
    guard !hasBegun else { return }

    wallBegin = now.wall
    steadyBegin = now.steady
    self.bootID = bootID
  }

  /// Changes the clock after a reboot or a step of the wall clock. Store it again then.
  package mutating func elapsed(at now: Moment, bootID: String) -> Nanoseconds {
    if bootID != self.bootID {
      steadyBegin = now.steady + min(wallBegin - now.wall, .zero)
      self.bootID = bootID
    }

    let onWallClock: Timestamp = now.wall + (steadyBegin - now.steady)
    if max(onWallClock - wallBegin, wallBegin - onWallClock) > Self.tolerance { wallBegin = onWallClock }
    return now.steady - steadyBegin
  }
}
