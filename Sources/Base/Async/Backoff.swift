/// Pauses between attempts that double up to a limit.
public struct Backoff: Sendable, Equatable {
  private let first: Duration
  private let limit: Duration
  private let hasJitter: Bool
  /// The pauses handed out since the start or the last `reset`.
  public private(set) var attempts: Int = 0

  /// - Parameter jitter: shortens each pause by up to half, so that many callers of one service don't retry in step.
  public init(first: Duration = .milliseconds(250), limit: Duration, jitter: Bool = true) {
    (self.first, self.limit, self.hasJitter) = (first, limit, jitter)
  }

  /// The pause after so many earlier ones, without jitter. No argument overflows.
  public func pause(after attempts: Int) -> Duration {
    var pause: Duration = first
    for _ in 0..<min(max(attempts, 0), 128) where pause < limit { pause = pause > limit / 2 ? limit : pause * 2 }
    return min(pause, limit)
  }

  /// The next pause.
  /// - Parameter asked: what the other side has asked for with `Retry-After`; the pause is no shorter.
  public mutating func next(atLeast asked: Duration? = nil) -> Duration {
    let pause: Duration = pause(after: attempts)
    attempts += 1
    guard hasJitter else { return max(asked ?? .zero, pause) }
    return max(asked ?? .zero, pause / 2) + pause / 1024 * Int.random(in: 0...512)
  }

  /// Sleeps for the next pause. False if the task was cancelled.
  @discardableResult
  public mutating func wait(atLeast asked: Duration? = nil) async -> Bool { await sleep(for: next(atLeast: asked)) }

  /// Starts again with the first pause, after a success.
  public mutating func reset() { attempts = 0 }
}
