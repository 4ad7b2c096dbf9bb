internal import Isolation

/// Turns the percentages that a plugin reports into the counters that the client computes its own rates from.
struct UsageCounters: Sendable {
  private(set) var statistics: CgroupStatistics = CgroupStatistics()
  /// Wall-clock nanoseconds up to which CPU time is counted.
  private var countedUntil: Int64

  init(since start: Int64) { countedUntil = start }

  /// Counts the time since the last call at the rates of `usage`.
  mutating func advance(to now: Int64, at usage: TaskUsage) {
    let elapsed: Double = max(Double(now) - Double(countedUntil), 0)
    countedUntil = now
    func share(_ percent: Double) -> UInt64 { percent > 0 ? UInt64(min(min(percent, 1e6) * elapsed / 100, 1e18)) : 0 }
    // Bounded, so that sums over tasks cannot overflow.
    func bounded(_ number: UInt64) -> UInt64 { min(number, 1 << 52) }
    let (cpu, memory) = (usage.cpu ?? CPUUsage(), usage.memory ?? MemoryUsage())
    statistics.cpuNanoseconds &+= share(cpu.percent)
    statistics.cpuUserNanoseconds &+= share(cpu.user)
    statistics.cpuSystemNanoseconds &+= share(cpu.system)
    statistics.throttledPeriods = bounded(cpu.throttledPeriods)
    statistics.throttledNanoseconds = bounded(cpu.throttledNanoseconds)
    statistics.memoryBytes = bounded(memory.usage > 0 ? memory.usage : memory.rss)
    statistics.memoryPeakBytes = bounded(memory.peak)
    statistics.memoryRSSBytes = bounded(memory.rss)
    statistics.memoryCacheBytes = bounded(memory.cache)
    statistics.memoryKernelBytes = bounded(memory.kernel)
    statistics.swapBytes = bounded(memory.swap)
  }
}
