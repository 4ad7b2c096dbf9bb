internal import Async

/// Paces a request that waits for a leader.
///
/// When a server fails, thousands of requests wait at once. At a fixed short pause their retries would fill the core's thread, and
/// so keep the election from ending. The pauses grow instead, and a change of the servers' roles cuts them short.
struct LeaderRetry {
  let deadline: ContinuousClock.Instant
  private let changes: Signal
  private var mark: Signal.Mark
  private var backoff: Backoff = .init(first: .milliseconds(10), limit: .milliseconds(500))

  /// Create it before the first attempt, so that no change is missed.
  init(until deadline: ContinuousClock.Instant, after changes: Signal) {
    self.deadline = deadline
    self.changes = changes
    mark = changes.mark
  }

  /// Waits for the next attempt. False when the time is over or the task is cancelled.
  mutating func pause() async -> Bool {
    guard ContinuousClock.now < deadline else { return false }

    let hasChanged: Bool = await changes.wait(after: mark, for: min(backoff.next(), deadline - .now))
    if hasChanged { backoff.reset() }
    mark = changes.mark
    return !Task.isCancelled
  }
}
