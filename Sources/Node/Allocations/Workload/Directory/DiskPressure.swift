package import Linux

/// How full a file system is, in bytes or in inodes, and which allocation is the cause. Pure.
package struct DiskPressure: Sendable {
  /// What an allocation takes beyond its `ephemeral_disk`.
  package struct Share: Sendable {
    private(set) var excess: UInt64 = 0
    /// Its excess, and what was free, when it was last measured on a file system that was not nearly full.
    private(set) var calm: (excess: UInt64, free: UInt64)?
    /// What was free at its last measurement.
    private var free: UInt64?
    /// Whether its excess took a good part of the room that was lost between its last two measurements.
    private var isDraining: Bool = false
    /// It was stopped, and its files will be collected.
    package var isStopped: Bool = false

    package init() {}

    package mutating func record(excess: UInt64, under pressure: DiskPressure) {
      let growth: UInt64 = excess - min(excess, self.excess)
      // A quarter, because several may do it at once.
      isDraining = free.map { $0 > pressure.free && growth > ($0 - pressure.free) / 4 } ?? false
      self.excess = excess
      free = pressure.free
      if !pressure.isNearlyFull { calm = (excess, pressure.free) }
    }

    /// Whether it is the cause when the file system is running out. An excess that is small beside the room left is none.
    package var isRunaway: Bool { isDraining && excess >= (free ?? 0) / 2 }

    var growth: UInt64 { calm.map { excess - min(excess, $0.excess) } ?? 0 }
  }

  /// What measuring an allocation and killing it may take on a busy node.
  private static let reactionTime: Duration = .seconds(2)
  /// More than a task writes into the page cache.
  private static let fastestBytesPerSecond: Double = 4e9

  private let total: UInt64
  private let free: UInt64
  /// With less than this free, it is nearly full.
  private let margin: UInt64

  package init(total: UInt64, free: UInt64, largestMargin: UInt64) {
    (self.total, self.free, margin) = (total, min(free, total), min(total / 20, largestMargin))
  }

  package init(bytesOf status: FileSystemStatus) {
    self.init(total: status.totalBytes, free: status.availableBytes, largestMargin: 5 << 30)
  }

  /// A file system that makes inodes as it needs them reports none, and is never short of them.
  package init(inodesOf status: FileSystemStatus) {
    self.init(total: status.files, free: status.filesFree, largestMargin: 100_000)
  }

  package var isNearlyFull: Bool { free < margin }

  /// Whether the last quarter is going so fast that there would be no time to act once it is nearly full.
  package func isRunningOut(since earlier: DiskPressure, elapsed: Duration) -> Bool {
    guard free < total / 4, free < earlier.free else { return false }
    return Double(free) * (elapsed / Self.reactionTime) < Double(earlier.free - free)
  }

  /// How long the free bytes can go unwatched. A file system at rest is looked at less often, as it may stay full for days.
  package func safePause(since earlier: DiskPressure) -> Duration {
    let shortest: Duration = .milliseconds(distance(from: earlier) < 1 << 20 ? 100 : 10)
    return min(max(.seconds(Double(free) / Self.fastestBytesPerSecond), shortest), Self.reactionTime)
  }

  /// What temporary files may take, so that the file system stays well away from being nearly full.
  package var spare: UInt64 { free - min(free, 2 * margin) }

  /// By how much the free room differs from that at another time.
  package func distance(from other: DiskPressure) -> UInt64 { max(free, other.free) - min(free, other.free) }

  /// The allocation to stop now. There is none unless deleting the excess would end the shortage, and the excess is its cause:
  /// it is half of what was written since there was room, or half of all that is on the file system.
  package func culprit<Key: Comparable>(among shares: [Key: Share]) -> Key? {
    let running: [Key: Share] = shares.filter { !$0.value.isStopped && $0.value.excess > 0 }
    let collectable: UInt64 = shares.values.filter(\.isStopped).reduce(0) { $0 &+ $1.excess }
    let excess: UInt64 = running.values.reduce(0) { $0 &+ $1.excess }
    guard free &+ collectable < margin, excess >= margin else { return nil }
    let growth: UInt64 = running.values.reduce(0) { $0 &+ $1.growth }
    if let (key, share) = running.max(by: { ($0.value.growth, $0.key) < ($1.value.growth, $1.key) }),
      share.growth > 0, let calm = share.calm, growth >= (calm.free - min(calm.free, free)) / 2
    {
      return key
    }
    guard excess >= (total - free) / 2 else { return nil }
    return running.max { ($0.value.excess, $0.key) < ($1.value.excess, $1.key) }?.key
  }
}
