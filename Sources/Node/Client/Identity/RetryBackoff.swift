/// Pauses between attempts that double up to a limit, with jitter so that tasks don't retry in step.
struct RetryBackoff: Sendable {
  let limit: Duration
  private var next: Duration = .milliseconds(250)

  init(limit: Duration) { self.limit = limit }

  /// False if the task was cancelled.
  /// - Parameter asked: what the other side has asked for, which comes on top.
  mutating func wait(atLeast asked: Duration? = nil) async -> Bool {
    let pause = min(next, limit)
    next = pause * 2
    return (try? await Task.sleep(for: (asked ?? .zero) + pause * Double.random(in: 0.5...1))) != nil
  }
}
