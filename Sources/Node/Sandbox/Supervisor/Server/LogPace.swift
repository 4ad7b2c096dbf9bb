import Isolation

/// Keeps a task's output to its limits for disk writes. The supervisor writes the logs, so the task's cgroup does not count them.
struct LogPace {
  private static let second: Int64 = 1_000_000_000
  /// Unused time is saved up to this much, so that a burst of lines does not wait.
  private static let burstNanoseconds: Int64 = 100_000_000
  /// A write takes at most this part of a second's bytes.
  private static let writesPerSecond: Int64 = 100

  private let bytes: Int64
  private let operations: Int64
  /// When the next write may begin (CLOCK_MONOTONIC).
  private(set) var nextWriteAt: Int64 = 0

  init(_ rates: DiskRates?) {
    func limit(_ rate: UInt64?) -> Int64 { rate.flatMap { $0 == 0 ? nil : Int64(clamping: $0) } ?? .max }
    bytes = limit(rates?.writeBytes)
    operations = limit(rates?.writeOperations)
  }

  var largestWrite: Int { Int(max(bytes / Self.writesPerSecond, 1)) }

  /// - Parameter count: at most `LogStream.bytesPerTurn`.
  mutating func wrote(_ count: Int, now: Int64) {
    let cost: Int64 = max(Int64(count) * Self.second / bytes, Self.second / operations)
    nextWriteAt = max(nextWriteAt, now - Self.burstNanoseconds) + cost
  }
}
