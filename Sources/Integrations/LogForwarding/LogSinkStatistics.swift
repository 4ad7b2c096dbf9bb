/// Why output did not reach a sink.
public enum DropReason: String, Sendable, CaseIterable {
  /// The task's log rotation deleted it before it was sent.
  case rotated
  /// The receiver refused it for good.
  case rejected
  /// Its allocation was deleted and the backlog had no room for it.
  case backlog
}

/// What a sink has done since the agent started. Bytes are those of the log files, line ends included.
public struct LogSinkStatistics: Sendable, Equatable {
  /// Lines that the receiver has taken.
  public var forwardedLines: Int64 = 0
  /// Their size.
  public var forwardedBytes: Int64 = 0
  /// What will never be sent.
  public var droppedBytes: [DropReason: Int64] = [:]
  /// What waits in log files.
  public var pendingBytes: Int64 = 0
  /// Attempts to send that failed and were repeated.
  public var failures: Int64 = 0
  /// False from a failed attempt until the next one succeeds.
  public var isUp: Bool = true
}
