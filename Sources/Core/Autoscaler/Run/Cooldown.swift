internal import Codec

/// How long ago a target was scaled.
struct Cooldown: Sendable {
  /// By the clock of whoever led then.
  private var scaledAt: Timestamp?
  /// The uptime at which this leader first saw that, less the age that it had then.
  private var origin: Nanoseconds = .zero

  /// The wall clock is read once for each scaling. Setting it later does not shorten the cooldown, and a time in the
  /// future counts as now.
  mutating func note(_ time: Timestamp?, _ situation: Situation) {
    guard let time, time != scaledAt else { return }
    (scaledAt, origin) = (time, situation.uptime - max(.zero, situation.now - time))
  }

  /// Zero or less once `duration` has passed.
  func left(of duration: Nanoseconds, _ situation: Situation) -> Nanoseconds {
    scaledAt == nil ? .zero : duration - (situation.uptime - origin)
  }
}

extension Nanoseconds {
  /// Rounded up.
  var inWholeSeconds: Nanoseconds { .seconds((count - 1) / 1_000_000_000 + 1) }
}
