/// What a task may use, in the jobspec's terms; each cgroup version writes it its own way.
public struct CgroupLimits: Sendable, Equatable {
  /// CPU shares relative to others, 2…262144 (in the jobspec: MHz).
  public var cpuShares: UInt64 = 1024
  /// Microseconds of CPU per 100 ms; nil: no hard limit.
  public var cpuQuotaMicroseconds: UInt64?
  /// CPU list as in cpuset(7), "0-1,4"; nil: all.
  public var cpus: String?
  /// Hard memory limit in bytes; nil: none.
  public var memoryBytes: UInt64?
  /// Memory that reclaim spares, in bytes (soft limit); nil: all of `memoryBytes`.
  public var memoryReservationBytes: UInt64?
  /// Whether all processes are killed when the kernel kills one for want of memory.
  public var oomKillsAll: Bool = false
  /// Swap in bytes on top of memory.
  public var swapBytes: UInt64 = 0
  /// Processes and threads; nil: no limit.
  public var pids: UInt64? = 4096
  /// Share of the disks' time relative to others, 1…10000 (100 is the kernel's own default); nil: the default.
  public var ioWeight: UInt64?
  /// How fast it may read and write disks; nil: no limit.
  public var diskRates: DiskRates?
  /// Huge pages, by size; none: no limit.
  public var hugePages: [HugePageLimit] = []
  /// Devices that may be opened; nil: no rule.
  public var devices: [DeviceRule]? = DeviceRule.standard

  /// The defaults: 1024 shares, 4096 pids, the standard devices, no memory limit.
  public init() {}

  /// Without a reservation the whole limit was scheduled. Left unprotected, it would go to oversubscribed neighbours.
  var protectedMemoryBytes: UInt64? { memoryReservationBytes ?? memoryBytes }

  /// `ioWeight` for the disk scheduler BFQ, whose scale has the same default and ends at 1000.
  var bfqWeight: UInt64? { ioWeight.map { min($0, 1000) } }

  /// What is left of them where something can't be limited.
  /// - Parameter unavailable: names as `CgroupDriver.unavailable` has them.
  public func without(_ unavailable: some Sequence<String>) -> CgroupLimits {
    var left = self
    for name in unavailable {
      switch name {
      case "cpuQuotaMicroseconds": left.cpuQuotaMicroseconds = nil
      case "cpus": left.cpus = nil
      case "memoryBytes": (left.memoryBytes, left.memoryReservationBytes) = (nil, nil)
      case "pids": left.pids = nil
      case "ioWeight": left.ioWeight = nil
      case "hugePages": left.hugePages = []
      default: break
      }
    }
    return left
  }

  /// Refuses values that no kernel takes.
  public func checkValues() throws(SandboxError) {
    if let ioWeight, !(1...10_000).contains(ioWeight) {
      throw SandboxError("limits.ioWeight", "\(ioWeight)", "must be between 1 and 10000")
    }
    if let pids, pids > 1 << 22 { throw SandboxError("limits.pids", "\(pids)", "no kernel takes more than 4194304") }
    for size in hugePages.map(\.size) {
      let digits: Substring = size.prefix { $0.isASCII && $0.isNumber }
      guard digits.first != "0", UInt32(digits)?.nonzeroBitCount == 1,
        ["KB", "MB", "GB"].contains(size.dropFirst(digits.count))
      else {
        throw SandboxError("limits.hugePages", size, "must be a size as the kernel writes it, e.g. 2MB or 1GB")
      }
    }
  }
}

/// Most bytes in huge pages of one size.
public struct HugePageLimit: Sendable, Equatable {
  /// The size as the kernel writes it: "2MB", "1GB".
  public var size: String
  /// Bytes.
  public var bytes: UInt64

  /// A limit.
  public init(size: String, bytes: UInt64) {
    self.size = size
    self.bytes = bytes
  }
}

/// A device that a task may open; making device nodes is never allowed.
public struct DeviceRule: Sendable, Equatable {
  /// Block or character device.
  public var isBlock: Bool
  /// Major number.
  public var major: UInt32
  /// Minor number; nil: all.
  public var minor: UInt32?
  /// Whether it may only be read.
  public var isReadOnly: Bool
  /// Whether nodes of it may be made. The plan decides that; it is not sent to the supervisor.
  public var allowsNewNodes: Bool = false

  /// A character device, for reading and writing, unless said otherwise.
  public init(isBlock: Bool = false, major: UInt32, minor: UInt32?, isReadOnly: Bool = false) {
    self.isBlock = isBlock
    self.major = major
    self.minor = minor
    self.isReadOnly = isReadOnly
  }

  /// null, zero, full, random, urandom, tty, ptmx and pseudo-terminals.
  public static let standard: [DeviceRule] =
    [(1, 3), (1, 5), (1, 7), (1, 8), (1, 9), (5, 0), (5, 2)].map { DeviceRule(major: $0.0, minor: $0.1) }
    + [DeviceRule(major: 136, minor: nil)]

  /// As cgroup v1's devices.allow takes it.
  public var ruleText: String {
    "\(isBlock ? "b" : "c") \(major):\(minor.map { "\($0)" } ?? "*") \(isReadOnly ? "r" : "rw")\(allowsNewNodes ? "m" : "")"
  }
}

/// What a cgroup has used.
public struct CgroupStatistics: Sendable, Equatable {
  /// CPU time, nanoseconds.
  public var cpuNanoseconds: UInt64 = 0
  /// Of it in user mode.
  public var cpuUserNanoseconds: UInt64 = 0
  /// Of it in the kernel.
  public var cpuSystemNanoseconds: UInt64 = 0
  /// Periods in which the CPU quota was used up.
  public var throttledPeriods: UInt64 = 0
  /// Time spent waiting for it, nanoseconds.
  public var throttledNanoseconds: UInt64 = 0
  /// Memory charged, bytes, page cache included.
  public var memoryBytes: UInt64 = 0
  /// Most ever charged.
  public var memoryPeakBytes: UInt64 = 0
  /// Anonymous memory.
  public var memoryRSSBytes: UInt64 = 0
  /// Page cache.
  public var memoryCacheBytes: UInt64 = 0
  /// Swap.
  public var swapBytes: UInt64 = 0
  /// Kernel memory.
  public var memoryKernelBytes: UInt64 = 0
  /// Processes and threads.
  public var pids: UInt64 = 0
  /// Processes that the kernel killed for want of memory.
  public var oomKills: UInt64 = 0
  /// How often the group was at its own memory limit and nothing could be reclaimed. Kills without any of these were for
  /// want of memory on the host.
  public var oomEvents: UInt64 = 0
  /// Bytes read from disks.
  public var ioReadBytes: UInt64 = 0
  /// Bytes written to disks.
  public var ioWriteBytes: UInt64 = 0
  /// Time in which some process waited for CPU, microseconds (PSI, v2 only; the same below).
  public var cpuPressureMicroseconds: UInt64 = 0
  /// Time in which some process waited for memory.
  public var memoryPressureMicroseconds: UInt64 = 0
  /// Time in which some process waited for disks.
  public var ioPressureMicroseconds: UInt64 = 0

  /// All zero.
  public init() {}
}

/// Conversions between the two versions' units.
public enum CgroupUnits {
  private static let defaultShares: UInt64 = 1024
  private static let defaultWeight: UInt64 = 100
  private static let highestWeight: UInt64 = 10_000

  /// Returns the v2 weight for v1 shares.
  ///
  /// It is proportional, so that on a busy node each task gets the MHz that it reserved. The curve that container runtimes
  /// use would give a task with 16 times the shares of another only 8 times the CPU.
  public static func weight(shares: UInt64) -> UInt64 {
    let highestShares = highestWeight * defaultShares / defaultWeight
    let rounded = (min(shares, highestShares) * defaultWeight + defaultShares / 2) / defaultShares
    return max(rounded, 1)
  }
}
