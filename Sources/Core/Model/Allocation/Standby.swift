public import Codec

/// How far a standby is. That is a replacement which its node prepares while the allocation before it still runs.
public enum PreparationPhase: String, ClosedText {
  case fetching
  /// A template lacks a value, which another group of the job may have to write.
  case waiting
  case ready
}

extension Job {
  /// Whether its tasks are meant to keep running.
  public var isLongRunning: Bool { type == .service || type == .system }

  /// A group's `update` block, unless all its allocations change at once.
  public func rollingUpdate(of group: TaskGroup) -> UpdateStrategy? {
    guard isLongRunning, let strategy = group.update ?? update, (strategy.maxParallel ?? 1) > 0 else { return nil }
    return strategy
  }
}
