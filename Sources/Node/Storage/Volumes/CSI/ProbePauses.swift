internal import Async

/// The pauses between the probes of one plugin.
struct ProbePauses {
  enum Finding { case healthy, unhealthy, noSocket }

  private static let interval: Duration = .seconds(10)

  private var failures: Backoff = Backoff(first: .milliseconds(250), limit: interval, jitter: false)
  /// Looking for the socket of a plugin that is starting costs the plugin nothing.
  private var start: Backoff = Backoff(first: .milliseconds(20), limit: .milliseconds(500), jitter: false)

  mutating func next(after finding: Finding) -> Duration {
    switch finding {
    case .noSocket: return start.next()
    case .unhealthy: return failures.next()
    case .healthy:
      failures.reset()
      return Self.interval
    }
  }
}
