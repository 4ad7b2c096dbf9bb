/// A recurring period of time: it opens at each time that a cron expression names, and closes at the next given time of day.
public struct CronWindow: Sendable {
  /// Whether the window is open at a moment, and for how long that holds.
  public struct State: Sendable, Equatable {
    /// True from the second at which the window opens to the last one before it closes.
    public let isOpen: Bool
    /// When the state may change next, in seconds since 1970; nil if it never does.
    public let until: Int64?
  }

  private let start: CronExpression
  private let end: CronExpression

  /// A window stays open for at most two days: one if the clocks skip its closing time, plus the shift itself.
  private static let longestSeconds: Int64 = 50 * 3600

  /// - Parameters:
  ///   - start: a cron expression.
  ///   - end: the minute and hour fields of a cron expression, such as `30 16`.
  public init(start: String, end: String) throws(CronError) {
    do throws(CronError) { self.start = try CronExpression(start) } catch { throw CronError("start: \(error)") }
    guard end.split(whereSeparator: \.isWhitespace).count == 2 else {
      throw CronError("end is \"\(end)\"; it must be a minute and an hour, such as \"30 16\"")
    }
    do throws(CronError) { self.end = try CronExpression(end + " * * *") } catch { throw CronError("end: \(error)") }
  }

  /// The state at `moment`, in seconds since 1970, by the clocks of `zone`.
  public func state(at moment: Int64, in zone: TimeZone) -> State {
    let (starts, ends) = (CronSchedule([start], in: zone), CronSchedule([end], in: zone))
    var next = starts.next(after: max(moment, 0) - Self.longestSeconds)
    while let opening = next, opening <= moment {
      guard let closing = ends.next(after: opening) else { return State(isOpen: true, until: nil) }
      if closing > moment { return State(isOpen: true, until: closing) }
      next = starts.next(after: closing - 1)
    }
    return State(isOpen: false, until: next)
  }
}
