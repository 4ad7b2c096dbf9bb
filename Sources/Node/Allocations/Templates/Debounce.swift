internal import Codec
internal import Model

/// Decides when a template with changed sources is rendered: once they have been steady for `wait.min`, and at the latest
/// `wait.max` after the first change. Pure.
struct Debounce: Sendable {
  private let quiet: Duration
  private let longest: Duration
  private let first: ContinuousClock.Instant
  private var last: ContinuousClock.Instant

  /// Begins with a change at `now`.
  init(_ wait: WaitConfig?, now: ContinuousClock.Instant) {
    quiet = .nanoseconds(wait?.min?.count ?? 0)
    let most = wait?.max?.count ?? 0
    longest = most > 0 ? .nanoseconds(most) : quiet * 4
    (first, last) = (now, now)
  }

  mutating func noteChange(at now: ContinuousClock.Instant) { last = now }

  func isDue(at now: ContinuousClock.Instant) -> Bool { now - last >= quiet || now - first >= longest }
}
