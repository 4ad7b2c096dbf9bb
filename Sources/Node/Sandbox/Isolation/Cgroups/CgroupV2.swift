public import Linux

/// cgroup v2 (Documentation/admin-guide/cgroup-v2.rst): one hierarchy for all controllers.
public struct CgroupV2: CgroupDriver, Equatable {
  /// Mount point.
  public let mount: String

  /// The hierarchy at a mount point.
  public init(mount: String) { self.mount = mount }

  private func file(_ path: String, _ name: String) -> String { "\(mount)/\(path)/\(name)" }

  /// mkdir(2) for each missing level, see `CgroupDriver`.
  public func prepareParent(_ path: String) throws(SystemError) {
    var group = mount
    let foreignLevels: Int = CgroupPath.levelsOfSystemd(in: path)
    try Self.enableControllers(in: group, isSystemds: foreignLevels > 0)
    for (index, component) in path.pathSegments.enumerated() {
      group += "/" + component
      if index >= foreignLevels { try CgroupFile.makeDirectory(group) }
      try Self.enableControllers(in: group, isSystemds: index + 1 < foreignLevels)
    }
  }

  /// In its own groups systemd enables the controllers that it delegates. It never touches hugetlb.
  private static func enableControllers(in group: String, isSystemds: Bool) throws(SystemError) {
    let available = (CgroupFile.text("\(group)/cgroup.controllers") ?? "").split(whereSeparator: \.isWhitespace)
    let enabled = (CgroupFile.text("\(group)/cgroup.subtree_control") ?? "").split(whereSeparator: \.isWhitespace)
    for controller in (isSystemds ? [] : ["cpu", "cpuset", "memory", "pids", "io"]) + ["hugetlb"] {
      let name = Substring(controller)
      guard available.contains(name), !enabled.contains(name) else { continue }
      try CgroupFile.write("\(group)/cgroup.subtree_control", "+\(controller)")
    }
  }

  /// mkdir(2) and the limit files, see `CgroupDriver`.
  public func ensure(_ path: String, limits: CgroupLimits) throws(SystemError) {
    try CgroupFile.makeDirectory("\(mount)/\(path)")
    try apply(limits, to: path)
    if let devices = limits.enforcedDevices {
      try DeviceProgram(devices).attach(to: try FileDescriptor.open("\(mount)/\(path)", [.readOnly, .directory]))
    }
  }

  /// See `CgroupDriver`.
  public func unavailable(in parent: String) -> [String: String] {
    let enabled = Set(
      (CgroupFile.text(file(parent, "cgroup.subtree_control")) ?? "").split(whereSeparator: \.isWhitespace)
        .map(String.init))
    var reasons: [String: String] = [:]
    for (limit, controller) in [
      ("cpuQuotaMicroseconds", "cpu"), ("cpus", "cpuset"), ("memoryBytes", "memory"), ("pids", "pids"),
      ("ioWeight", "io"), ("hugePages", "hugetlb"),
    ] where !enabled.contains(controller) {
      reasons[limit] =
        "this host's cgroup v2 does not give the controller \(controller) to \(parent): see cgroup.controllers in its mount"
    }
    return reasons
  }

  /// memory.events, which reports a change of any counter since it was last read.
  public func outOfMemoryEvents(_ path: String) throws(SystemError) -> FileDescriptor? {
    guard Files.exists(file(path, "memory.events")) else { return nil }
    let events: FileDescriptor = try FileDescriptor.open(file(path, "memory.events"))
    _ = try events.read(upTo: 4096)
    return events
  }

  /// See `CgroupDriver`. The file is always readable.
  public var memoryEventInterest: EventQueue.Interest { .priority }

  /// Writes the limit files, see `CgroupDriver`.
  public func apply(_ limits: CgroupLimits, to path: String) throws(SystemError) {
    // A file of a controller that is not enabled here is missing; what was asked of it was refused before (`check`).
    let weight = "\(CgroupUnits.weight(shares: limits.cpuShares))"
    try CgroupFile.write(file(path, "cpu.weight"), weight, optional: true)
    let quota = limits.cpuQuotaMicroseconds.map { "\(max($0, 1000)) 100000" } ?? "max 100000"
    try CgroupFile.write(file(path, "cpu.max"), quota, optional: limits.cpuQuotaMicroseconds == nil)
    if let cpus = limits.cpus { try CgroupFile.write(file(path, "cpuset.cpus"), cpus) }
    // A disk is shared either by the cost model or by BFQ. Each has its own file, and a kernel may lack either.
    for (name, weight) in [("io.weight", limits.ioWeight), ("io.bfq.weight", limits.bfqWeight)] {
      if let weight { try CgroupFile.write(file(path, name), "default \(weight)", optional: true) }
    }
    if let rates = limits.diskRates { try CgroupFile.write(file(path, "io.max"), each: rates.unifiedLines) }
    for limit in limits.hugePages {
      try CgroupFile.write(file(path, "hugetlb.\(limit.size).max"), "\(limit.bytes)")
    }
    let memory = limits.memoryBytes.map { "\($0)" }
    try CgroupFile.write(file(path, "memory.max"), memory ?? "max", optional: memory == nil)
    if hasWriteLimit(path) {
      let threshold = limits.memoryBytes.map { "\(Self.throttlingThreshold(below: $0))" }
      try CgroupFile.write(file(path, "memory.high"), threshold ?? "max", optional: true)
    }
    try CgroupFile.write(file(path, "memory.low"), "\(limits.protectedMemoryBytes ?? 0)", optional: true)
    try CgroupFile.write(file(path, "memory.swap.max"), "\(limits.swapBytes)", optional: true)
    try CgroupFile.write(file(path, "memory.oom.group"), limits.oomKillsAll ? "1" : "0", optional: true)
    let pids = limits.pids.map { "\($0)" }
    try CgroupFile.write(file(path, "pids.max"), pids ?? "max", optional: pids == nil)
  }

  /// Asks the kernel, because the limits of a resize do not repeat the disk rates.
  private func hasWriteLimit(_ path: String) -> Bool {
    let rates = CgroupFile.brief(file(path, "io.max")) ?? ""
    return ["wbps", "wiops"].contains { CgroupFile.sum(rates, key: $0) > 0 }
  }

  /// Pages that wait for a slowed disk fill the task's memory. At memory.max Linux 6.12 then kills the task, while above
  /// memory.high it makes the task wait.
  private static func throttlingThreshold(below limit: UInt64) -> UInt64 {
    let widestMargin: UInt64 = 16 << 20
    return limit - min(limit / 16, widestMargin)
  }

  /// Keeps memory.high above the memory that waiting for the disk cannot free. Call this when the group reports memory events.
  ///
  /// Above memory.high the kernel can delay each new page by a tenth of a second. A task that leaks would hang there for minutes
  /// instead of being killed, and one that needs nearly all its memory would hang for good. So the threshold moves halfway from
  /// that memory to the limit. It is never lowered here, because the writer would have to wait for the slowed disk.
  public func raiseThrottlingThreshold(of path: String) throws(SystemError) {
    guard let threshold = CgroupFile.number(file(path, "memory.high")),
      let limit = CgroupFile.number(file(path, "memory.max")), threshold < limit, hasWriteLimit(path),
      let needed = try unreclaimableBytes(of: path)
    else { return }

    let halfway = limit - (limit - min(needed, limit)) / 2
    if halfway > threshold { try CgroupFile.write(file(path, "memory.high"), "\(halfway)") }
  }

  /// Frees a group's cache until the rest fits a lower limit. Does nothing before Linux 5.19. Blocks.
  ///
  /// Lowering memory.max frees it too, but kills the task if its unwritten data does not reach the disk soon enough.
  /// - Throws: EBUSY in that case, as version 1 does for such a limit.
  public func reclaim(_ path: String, downTo limit: UInt64) throws(SystemError) {
    guard let charged = CgroupFile.number(file(path, "memory.current")), charged > limit else { return }

    do throws(SystemError) {
      try CgroupFile.write(file(path, "memory.reclaim"), "\(charged - limit)", optional: true)
    } catch {
      guard error.errno == .wouldBlock else { throw error }
      throw SystemError(
        "lower the memory limit to", "\(limit >> 20) MiB", .busy,
        advice: "the task's cached files are in use, or not yet written to the disk")
    }
  }

  /// Returns how much of a group's memory is protected from reclaim; 0 for a group that is gone.
  public func protectedBytes(of path: String) -> UInt64 { CgroupFile.number(file(path, "memory.low")) ?? 0 }

  /// Sets how much protection a group can pass on to the groups inside it.
  public func protect(_ bytes: UInt64, of path: String) throws(SystemError) {
    try CgroupFile.write(file(path, "memory.low"), "\(bytes)")
  }

  /// Reads cpuset.cpus.effective, see `CgroupDriver`.
  public func cores(of path: String) -> String { CgroupFile.word(file(path, "cpuset.cpus.effective")) }

  /// Writes cpuset.cpus, see `CgroupDriver`.
  public func bind(_ path: String, toCores cores: String) throws(SystemError) {
    try CgroupFile.write(file(path, "cpuset.cpus"), cores, optional: true)
  }

  /// Writes pids.max, see `CgroupDriver`.
  public func limitProcesses(in path: String, to count: UInt64) throws(SystemError) {
    try CgroupFile.write(file(path, "pids.max"), "\(count)", optional: true)
  }

  /// Writes 0 to the membership file, see `CgroupDriver`.
  public func attachSelf(_ path: String) throws(SystemError) { try CgroupFile.write(file(path, "cgroup.procs"), "0") }

  /// See `CgroupDriver`.
  public func leave() throws(SystemError) { try CgroupFile.write("\(mount)/cgroup.procs", "0") }

  /// See `CgroupDriver`.
  public func resolve(_ override: CgroupOverride) throws(SandboxError) -> CgroupOverride {
    guard case .below(let path) = override else {
      throw SandboxError(
        "cgroupOverride", "\(override)", "this host has cgroup v2: name one group (cgroup_v2_override)")
    }
    return .below(try CgroupOverride.existing(path, below: mount, "cgroupOverride"))
  }

  /// Nothing more to do: the task's own group lies in it.
  public func attachSelf(to override: CgroupOverride) throws(SystemError) {}

  /// See `CgroupDriver`.
  public var clonesIntoGroup: Bool { true }
  /// See `CgroupDriver`.
  public func directory(_ path: String) throws(SystemError) -> FileDescriptor? {
    try FileDescriptor.open("\(mount)/\(path)", [.readOnly, .directory])
  }

  /// Reads cgroup.procs, see `CgroupDriver`.
  public func processes(_ path: String) throws(SystemError) -> [Int32] {
    try CgroupFile.processes(inSubtree: "\(mount)/\(path)")
  }

  /// One round of killing, see `CgroupDriver`.
  public func kill(_ path: String) throws(SystemError) {
    do {
      try CgroupFile.write(file(path, "cgroup.kill"), "1")
    } catch  where error.errno == .noSuchFile {
      // Before Linux 5.14, or the group is gone. Frozen processes cannot fork, and still die of SIGKILL.
      try? CgroupFile.write(file(path, "cgroup.freeze"), "1")
      defer { try? CgroupFile.write(file(path, "cgroup.freeze"), "0") }
      CgroupFile.killAll(try processes(path))
    } catch {
      throw error
    }
  }

  /// rmdir(2), see `CgroupDriver`.
  public func remove(_ path: String) throws(SystemError) {
    try CgroupFile.removeSubtree("\(mount)/\(path)")
  }

  /// The group itself, see `CgroupDriver`.
  public func views(_ path: String) -> [(name: String, directory: String)] { [("", "\(mount)/\(path)")] }

  /// The groups inside, see `CgroupDriver`.
  public func children(_ path: String) throws(SystemError) -> [String] {
    try CgroupFile.subdirectories("\(mount)/\(path)")
  }

  /// The oom_kill counter, see `CgroupDriver`.
  public func oomKills(_ path: String) -> UInt64 { CgroupFile.table(file(path, "memory.events"))["oom_kill"] ?? 0 }

  /// In the order of `UsageFile`.
  private static let usageNames: [StaticString] = [
    "cpu.stat", "memory.current", "cpu.pressure", "memory.pressure", "io.pressure", "memory.peak",
    "memory.swap.current", "memory.stat", "memory.events", "pids.current", "io.stat",
  ]
  private enum UsageFile: Int, CaseIterable {
    case processorTime, memory, processorPressure, memoryPressure, ioPressure
    case memoryPeak, swap, memoryParts, events, pids, io
  }

  /// See `CgroupDriver`.
  public func usageFiles(_ path: String) -> UsageFiles? {
    UsageFiles(
      Self.usageNames.map { name in try? OpenFile(FileDescriptor.open(file(path, "\(name)"))) },
      shortFileCount: UsageFile.memoryPeak.rawValue)
  }

  /// See `CgroupDriver`.
  public func usage(of files: UsageFiles, isThrottled: Bool) -> CgroupStatistics? {
    files.usage { last, read in statistics(since: last) { read($0.rawValue) } }
  }

  /// Reads the usage files; one that is missing counts as 0.
  public func statistics(_ path: String) throws(SystemError) -> CgroupStatistics {
    var buffer = [UInt8](repeating: 0, count: UsageFiles.longest)
    return statistics(since: nil) { usageFile in
      let name = Self.usageNames[usageFile.rawValue]
      guard let count = Files.readSmall("\(mount)/\(path)", name, into: &buffer) else { return [] }
      return buffer[..<count]
    }
  }

  private func statistics(
    since last: CgroupStatistics?, _ read: (UsageFile) -> ArraySlice<UInt8>
  ) -> CgroupStatistics {
    var result = CgroupStatistics()
    let cpu = CgroupFile.values(
      ["usage_usec", "user_usec", "system_usec", "nr_throttled", "throttled_usec"], in: read(.processorTime))
    result.cpuNanoseconds = cpu[0] &* 1000
    result.cpuUserNanoseconds = cpu[1] &* 1000
    result.cpuSystemNanoseconds = cpu[2] &* 1000
    result.throttledPeriods = cpu[3]
    result.throttledNanoseconds = cpu[4] &* 1000
    result.memoryBytes = CgroupFile.number(in: read(.memory))
    // A task that does nothing but wait uses no CPU time.
    result.cpuPressureMicroseconds = CgroupFile.pressure(read(.processorPressure))
    result.memoryPressureMicroseconds = CgroupFile.pressure(read(.memoryPressure))
    result.ioPressureMicroseconds = CgroupFile.pressure(read(.ioPressure))
    if let last, result.hasNotRun(since: last) { return last }

    result.memoryPeakBytes = CgroupFile.number(in: read(.memoryPeak))
    result.swapBytes = CgroupFile.number(in: read(.swap))
    let memory = CgroupFile.values(
      ["anon", "file", "kernel", "kernel_stack", "pagetables", "slab"], in: read(.memoryParts))
    (result.memoryRSSBytes, result.memoryCacheBytes) = (memory[0], memory[1])
    // Before Linux 5.18 there are only its parts.
    result.memoryKernelBytes = max(memory[2], memory[3] &+ memory[4] &+ memory[5])
    let events = CgroupFile.values(["oom_kill", "oom"], in: read(.events))
    (result.oomKills, result.oomEvents) = (events[0], events[1])
    result.pids = CgroupFile.number(in: read(.pids))
    let io = String(decoding: read(.io), as: UTF8.self)
    result.ioReadBytes = CgroupFile.sum(io, key: "rbytes")
    result.ioWriteBytes = CgroupFile.sum(io, key: "wbytes")
    return result
  }
}
