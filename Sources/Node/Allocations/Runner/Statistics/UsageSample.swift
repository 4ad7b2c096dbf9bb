package import Codec
package import Isolation
internal import Lifecycle
package import Model
internal import Workload

/// A task's usage counters at one moment; two of them make a rate.
package struct UsageSample: Sendable {
  /// The attempt they belong to.
  package var id: String
  package var at: Timestamp
  package var statistics: CgroupStatistics

  /// In the API's terms. Percentages are of one core; without an earlier sample they are averages since the start.
  package func usage(since before: UsageSample?, startedAt: Timestamp, coreMHz: Int) -> ResourceUsage {
    let elapsed: Int64
    if let before {
      elapsed = (at - before.at).count
    } else {
      elapsed = (Moment.now.wall - startedAt).count
    }
    func percent(_ now: UInt64, _ then: UInt64?) -> Double {
      let used = now >= (then ?? 0) ? now - (then ?? 0) : 0
      return elapsed > 0 ? Double(used) / Double(elapsed) * 100 : 0
    }
    var cpu = CpuStats()
    cpu.userMode = percent(statistics.cpuUserNanoseconds, before?.statistics.cpuUserNanoseconds)
    cpu.systemMode = percent(statistics.cpuSystemNanoseconds, before?.statistics.cpuSystemNanoseconds)
    cpu.percent = percent(statistics.cpuNanoseconds, before?.statistics.cpuNanoseconds)
    cpu.totalTicks = cpu.percent / 100 * Double(coreMHz)
    cpu.throttledPeriods = statistics.throttledPeriods
    cpu.throttledTime = statistics.throttledNanoseconds
    cpu.measured = ["System Mode", "User Mode", "Percent", "Throttled Periods", "Throttled Time"]
    var memory = MemoryStats()
    memory.rss = statistics.memoryRSSBytes
    memory.cache = statistics.memoryCacheBytes
    memory.swap = statistics.swapBytes
    memory.usage = statistics.memoryBytes
    memory.maxUsage = statistics.memoryPeakBytes
    memory.kernelUsage = statistics.memoryKernelBytes
    memory.measured = ["RSS", "Cache", "Swap", "Usage", "Max Usage", "Kernel Usage"]
    var usage = ResourceUsage()
    usage.cpuStats = cpu
    usage.memoryStats = memory

    for cause in PressureStats.Cause.allCases {
      var pressure = PressureStats()
      pressure.time = statistics.nanosecondsWaited(for: cause)
      // Throttling is added up over the cores.
      pressure.percent = min(percent(pressure.time, before?.statistics.nanosecondsWaited(for: cause)), 100)
      // cgroup v1 and most driver plugins count no pressure, and a zero would claim that there is none.
      if pressure.time > 0 { usage.pressure[cause.rawValue] = pressure }
    }
    return usage
  }
}

extension CgroupStatistics {
  fileprivate func nanosecondsWaited(for cause: PressureStats.Cause) -> UInt64 {
    switch cause {
    case .cpu: cpuPressureMicroseconds &* 1000
    case .memory: memoryPressureMicroseconds &* 1000
    case .disk: ioPressureMicroseconds &* 1000
    case .throttled: throttledNanoseconds
    }
  }
}

/// Adds up what tasks use.
struct UsageSum {
  private var cpu = CpuStats()
  private var memory = MemoryStats()
  private var devices: [JSONValue] = []
  private var pressure: [String: PressureStats] = [:]

  mutating func add(_ usage: ResourceUsage) {
    devices += usage.deviceStats
    // Tasks wait at the same time, so a sum would mean nothing.
    pressure.merge(usage.pressure) { known, more in
      var highest = PressureStats()
      highest.percent = max(known.percent, more.percent)
      highest.time = max(known.time, more.time)
      return highest
    }
    if let more = usage.cpuStats {
      cpu.userMode += more.userMode
      cpu.systemMode += more.systemMode
      cpu.percent += more.percent
      cpu.totalTicks += more.totalTicks
      cpu.throttledPeriods += more.throttledPeriods
      cpu.throttledTime += more.throttledTime
      cpu.measured = more.measured
    }
    if let more = usage.memoryStats {
      memory.rss += more.rss
      memory.cache += more.cache
      memory.swap += more.swap
      memory.usage += more.usage
      memory.maxUsage += more.maxUsage
      memory.kernelUsage += more.kernelUsage
      memory.measured = more.measured
    }
  }

  var total: ResourceUsage {
    var usage = ResourceUsage()
    usage.cpuStats = cpu
    usage.memoryStats = memory
    usage.deviceStats = devices
    usage.pressure = pressure
    return usage
  }
}
