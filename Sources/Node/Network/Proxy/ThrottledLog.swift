internal import Log

/// Warnings about connections, of which callers decide how many there are. Each kind has a budget of its own, so that a flood
/// of one hides no other.
final class ThrottledLog {
  private let log: Logger
  private let loop: EventLoop
  /// In this second, by kind.
  private var counts: [String: Int] = [:]
  private lazy var nextSecond: Alarm = Alarm(loop) { [unowned self] in summarise() }

  private static let linesPerSecond: Int = 10

  init(_ log: Logger, _ loop: EventLoop) { (self.log, self.loop) = (log, loop) }

  /// Has `write` log a line, unless there were too many of its kind.
  func warn(kind: String, _ write: (Logger) -> Void) {
    counts[kind, default: 0] += 1
    nextSecond.set(milliseconds: 1000)
    if counts[kind, default: 0] <= Self.linesPerSecond { write(log) }
  }

  private func summarise() {
    for (kind, count) in counts where count > Self.linesPerSecond {
      log.warn("left out similar lines", ["kind": kind, "count": "\(count - Self.linesPerSecond)"])
    }
    counts = [:]
  }
}
