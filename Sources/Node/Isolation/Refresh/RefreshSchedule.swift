/// Decides when the roots of running tasks are refreshed. Pure: times are offsets on any steady clock.
public struct RefreshSchedule: Sendable {
  /// A refresh can miss a file that a task opens and closes while it runs, so each change gets several.
  private static let delaysAfterChange: [Duration] = [
    .zero, .milliseconds(250), .seconds(1), .seconds(4), .seconds(16),
  ]
  private static let shortestPollInterval: Duration = .seconds(2)
  /// Polling takes at most one part in so many of the time.
  private static let pollingShare: Int = 100
  /// The same for a directory that never stops changing.
  private static let sustainedShare: Int = 20
  /// So much work is not rate-limited, which is enough for a usual upgrade.
  private static let burst: Duration = .seconds(10)

  /// Whether a directory cannot be watched.
  public var isPolling: Bool = false
  private var pending: [Duration] = []
  private var nextPoll: Duration = .zero
  /// When the work done so far will be within `sustainedShare`.
  private var paidOffAt: Duration = .zero

  /// With nothing to do.
  public init() {}

  /// When the next refresh is due; nil if none is.
  public var next: Duration? {
    let wanted: [Duration] = isPolling ? pending + [nextPoll] : pending
    let earliest: Duration = paidOffAt - Self.burst * Self.sustainedShare
    return wanted.min().map { max($0, earliest) }
  }

  /// The host's files have changed.
  public mutating func noteChange(at now: Duration) {
    pending = Self.delaysAfterChange.map { now + $0 }
  }

  /// Asks for a single refresh.
  public mutating func request(at time: Duration) {
    pending.append(time)
  }

  /// A refresh has run.
  public mutating func noteRefresh(from start: Duration, to end: Duration) {
    let cost: Duration = end - start
    pending.removeAll { $0 <= start }
    paidOffAt = max(paidOffAt, start) + cost * Self.sustainedShare
    nextPoll = end + max(Self.shortestPollInterval, cost * Self.pollingShare)
  }
}
