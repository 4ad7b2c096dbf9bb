internal import Glibc
public import Linux

/// Where a host has its cgroups.
public enum CgroupLayout: Sendable, Equatable {
  /// One hierarchy with all controllers (cgroup2) at this mount point.
  case v2(String)
  /// Version 1, also the hybrid layout: mount point of each controller.
  case v1([String: String])

  /// The controllers this project uses.
  static let controllers = ["cpu", "cpuacct", "cpuset", "memory", "devices", "freezer", "blkio", "pids", "hugetlb"]

  /// Finds the layout among the mounts of a host. `unifiedControllers` gives the cgroup.controllers file of a
  /// cgroup2 mount: without cpu, memory and pids in it the hierarchy is only the side of a hybrid layout.
  ///
  /// - Returns: nil when no cgroups are mounted.
  public static func find(in mounts: [Proc.MountInfo], unifiedControllers: (String) -> String) -> CgroupLayout? {
    if let unified = mounts.first(where: { $0.type == "cgroup2" }) {
      let available = Set(unifiedControllers(unified.target).split(whereSeparator: \.isWhitespace).map(String.init))
      if available.isSuperset(of: ["cpu", "memory", "pids"]) { return .v2(unified.target) }
    }
    var v1: [String: String] = [:]
    for mount in mounts where mount.type == "cgroup" {
      for controller in controllers where mount.superOptions.contains(controller) {
        v1[controller] = v1[controller] ?? mount.target
      }
    }
    return v1.isEmpty ? nil : .v1(v1)
  }

  /// What to do on a host that boots without the memory controller, as Raspberry Pi OS does.
  public static let memoryControllerAdvice: String =
    "add `cgroup_enable=memory cgroup_memory=1` to the kernel's arguments (on a Raspberry Pi, to the one line of "
    + "/boot/firmware/cmdline.txt) and reboot"

  /// The layout of this host.
  public static func ofThisHost() throws(SystemError) -> CgroupLayout {
    let mounts: [Proc.MountInfo] = try Proc.mounts()
    let found = find(in: mounts) { (try? Files.readText($0 + "/cgroup.controllers")) ?? "" }
    guard let found else {
      if let unified = mounts.first(where: { $0.type == "cgroup2" }) {
        throw SystemError(
          "find the controllers cpu, memory and pids", "in \(unified.target)", .noSuchFile,
          advice: "if memory is missing, " + memoryControllerAdvice)
      }
      throw SystemError(
        "find cgroups", "in the mount table", .noSuchFile,
        advice: "mount cgroup2 on /sys/fs/cgroup; under `ip netns exec`, which hides it, use `nsenter --net=…` instead")
    }
    return found
  }
}

/// Control groups of one version. Paths are relative to the hierarchy's mount point, e.g. `serai/task/x`; every call
/// can be repeated.
public protocol CgroupDriver: Sendable {
  /// Makes a group that will hold groups (and, on v2, enables the controllers for them).
  func prepareParent(_ path: String) throws(SystemError)
  /// Sets how many processes and threads may be in a group and in all that it holds.
  func limitProcesses(in path: String, to count: UInt64) throws(SystemError)
  /// What this host cannot enforce, by the names of the limits in `CgroupLimits`, and why. A group must be there, of
  /// which control files the answer is read.
  func unavailable(in parent: String) -> [String: String]
  /// Makes a group, its parent being there, and sets its limits.
  func ensure(_ path: String, limits: CgroupLimits) throws(SystemError)
  /// Puts the calling process, which has one thread, into the group.
  func attachSelf(_ path: String) throws(SystemError)
  /// Puts the calling process, with all its threads, out of its group into the topmost one.
  func leave() throws(SystemError)
  /// Checks groups of the host's that a task is to be in, and gives their paths relative to their hierarchies.
  ///
  /// - Throws: SandboxError naming the one that cannot be had, and why.
  func resolve(_ override: CgroupOverride) throws(SandboxError) -> CgroupOverride
  /// Puts the calling process, which has one thread and is in its own group, into resolved ones of the host's.
  func attachSelf(to override: CgroupOverride) throws(SystemError)
  /// Changes the limits of an existing group.
  func apply(_ limits: CgroupLimits, to path: String) throws(SystemError)
  /// The cores that a group's processes may run on, in the list notation of cpuset(7); "" where that can't be limited.
  func cores(of path: String) -> String
  /// Lets the processes of an existing group run on these cores alone.
  func bind(_ path: String, toCores cores: String) throws(SystemError)
  /// Whether clone3 puts a child into its group (v2). Else the child makes and enters it itself.
  var clonesIntoGroup: Bool { get }
  /// A descriptor for clone3's CLONE_INTO_CGROUP; nil where the child must attach itself.
  func directory(_ path: String) throws(SystemError) -> FileDescriptor?
  /// The processes in the group; none when it does not exist.
  func processes(_ path: String) throws(SystemError) -> [Int32]
  /// One round of killing every process in the group: call again until `processes` is empty.
  func kill(_ path: String) throws(SystemError)
  /// Removes an empty group. A group that does not exist is no error.
  ///
  /// - Throws: EBUSY while processes are in it.
  func remove(_ path: String) throws(SystemError)
  /// What the group has used, with what became of it at its memory limit.
  func statistics(_ path: String) throws(SystemError) -> CgroupStatistics
  /// What the group uses now, with as few files as will do.
  ///
  /// - Parameter isThrottled: whether it has a hard CPU limit, so that throttling is worth a look.
  func usage(_ path: String, isThrottled: Bool) throws(SystemError) -> CgroupStatistics
  /// Opens the files that `usage` reads, for groups that are asked about again and again: most of the time goes into
  /// opening them. Every open file takes some kilobytes of the kernel's memory.
  func usageFiles(_ path: String) -> UsageFiles?
  /// The same from open files; nil when the group has gone. Where nothing of the group has run or waited since the last time,
  /// which a few short files tell, the others are not read.
  func usage(of files: UsageFiles, isThrottled: Bool) -> CgroupStatistics?
  /// A descriptor that reports `memoryEventInterest` once the group has reached its memory limit; nil where the kernel cannot tell.
  func outOfMemoryEvents(_ path: String) throws(SystemError) -> FileDescriptor?
  /// What to wait for on `outOfMemoryEvents`.
  var memoryEventInterest: EventQueue.Interest { get }
  /// How many of its processes the kernel has killed for want of memory.
  func oomKills(_ path: String) -> UInt64
  /// The directories of a group that a task is shown below /sys/fs/cgroup, and their names there ("" for itself).
  func views(_ path: String) -> [(name: String, directory: String)]
  /// The groups inside a group.
  func children(_ path: String) throws(SystemError) -> [String]
}

extension CgroupLayout {
  /// The calls for this layout.
  public var driver: any CgroupDriver {
    switch self {
    case .v1(let mounts): CgroupV1(mounts: mounts)
    case .v2(let mount): CgroupV2(mount: mount)
    }
  }
}

extension CgroupDriver {
  /// Version 2 has no file that only some need.
  public func usage(_ path: String, isThrottled: Bool) throws(SystemError) -> CgroupStatistics { try statistics(path) }

  /// Returns whether the kernel has ever refused the group a process or a thread.
  public func hasReachedProcessLimit(_ path: String) -> Bool {
    views(path).contains { CgroupFile.table($0.directory + "/pids.events")["max", default: 0] > 0 }
  }

  /// Returns what is charged to a group, without the cached files that the kernel can drop. Nil without the memory controller.
  public func unreclaimableBytes(of path: String) throws(SystemError) -> UInt64? {
    let files = views(path).map { $0.directory + "/memory.stat" }
    guard let file = files.first(where: { Files.exists($0) }) else { return nil }

    // Files in a tmpfs count as cache too, but are on neither of these lists.
    let parts = CgroupFile.table(in: try Files.readText(file, limit: 1 << 20))
    let cached = parts["active_file", default: 0] + parts["inactive_file", default: 0]
    let charged = try statistics(path).memoryBytes
    return charged - min(cached, charged)
  }

  /// Refuses limits that this host cannot enforce.
  ///
  /// - Parameter missing: what `unavailable(in:)` says of the group in which the limited one will be.
  /// - Throws: SandboxError naming the first limit and why.
  public func check(_ limits: CgroupLimits, unavailable missing: [String: String]) throws(SandboxError) {
    let asked: [(String, String?)] = [
      ("cpuQuotaMicroseconds", limits.cpuQuotaMicroseconds.map { "\($0)" }), ("cpus", limits.cpus),
      ("memoryBytes", limits.memoryBytes.map { "\($0)" }), ("pids", limits.pids.map { "\($0)" }),
      ("ioWeight", limits.ioWeight.map { "\($0)" }), ("hugePages", limits.hugePages.first?.size),
      ("devices", limits.enforcedDevices.map { "\($0.count) rules" }),
    ]
    for (name, value) in asked {
      if let value, let reason = missing[name] { throw SandboxError("limits.\(name)", value, reason) }
    }
    try limits.checkValues()
  }
}

/// Readers of cgroup control files.
enum CgroupFile {
  static func text(_ path: String) -> String? { try? Files.readText(path, limit: 1 << 20) }

  /// The only word of a file; "" when there is none.
  static func word(_ path: String) -> String {
    brief(path)?.split(whereSeparator: \.isWhitespace).first.map(String.init) ?? ""
  }

  /// A file that fits into one read, which most of the kernel's do: half the calls.
  static func brief(_ path: String) -> String? {
    guard let bytes = try? FileDescriptor.open(path).read(upTo: 4096) else { return nil }
    return String(decoding: bytes, as: UTF8.self)
  }

  /// A single number; "max" is `UInt64.max`.
  static func number(_ path: String) -> UInt64? {
    brief(path).flatMap { number(in: $0) }
  }

  static func number(in text: String) -> UInt64? {
    let trimmed = text.split(whereSeparator: \.isWhitespace).first.map(String.init) ?? ""
    return trimmed == "max" ? .max : UInt64(trimmed)
  }

  /// "name number" lines.
  static func table(_ path: String) -> [String: UInt64] { table(in: brief(path) ?? "") }

  /// The values of some names in "name value" lines, 0 for what is missing.
  static func values(_ names: [StaticString], in bytes: ArraySlice<UInt8>) -> [UInt64] {
    var result = [UInt64](repeating: 0, count: names.count)
    bytes.withUnsafeBufferPointer { bytes in
      guard let base = bytes.baseAddress else { return }
      var start = 0
      while start < bytes.count {
        var end = start
        var blank = -1
        while end < bytes.count, bytes[end] != UInt8(ascii: "\n") {
          if bytes[end] == UInt8(ascii: " ") && blank < 0 { blank = end }
          end += 1
        }
        if blank > start {
          for index in names.indices where names[index].utf8CodeUnitCount == blank - start {
            if memcmp(names[index].utf8Start, base + start, blank - start) == 0 {
              result[index] = number(in: bytes[(blank + 1)..<end])
            }
          }
        }
        start = end + 1
      }
    }
    return result
  }

  /// The decimal number at the beginning of some bytes; 0 when there is none.
  static func number(in digits: some Sequence<UInt8>) -> UInt64 {
    var value: UInt64 = 0
    for digit in digits {
      guard digit >= 48, digit <= 57 else { break }
      value = value &* 10 &+ UInt64(digit - 48)
    }
    return value
  }

  static func table(in text: String) -> [String: UInt64] {
    var result: [String: UInt64] = [:]
    for line in text.split(separator: "\n") {
      let fields = line.split(separator: " ")
      if fields.count == 2, let value = UInt64(fields[1]) { result[String(fields[0])] = value }
    }
    return result
  }

  /// The sum of the values of `key` in lines of "key=value" words (io.stat), or of "device key value" lines (v1 blkio).
  static func sum(_ text: String, key: String) -> UInt64 {
    var sum: UInt64 = 0
    for line in text.split(separator: "\n") {
      let words = line.split(separator: " ")
      if words.count == 3, words[1] == key { sum &+= UInt64(words[2]) ?? 0 }
      for word in words where word.hasPrefix(key + "=") { sum &+= UInt64(word.dropFirst(key.utf8.count + 1)) ?? 0 }
    }
    return sum
  }

  /// The "some" total of a pressure file, microseconds.
  static func pressure(_ bytes: ArraySlice<UInt8>) -> UInt64 {
    // It ends the first line. This is read for every idle task too, so it makes no strings.
    let line = bytes.prefix { $0 != UInt8(ascii: "\n") }
    guard line.starts(with: "some ".utf8), let sign = line.lastIndex(of: UInt8(ascii: "=")) else { return 0 }
    return number(in: line[(sign + 1)...])
  }

  /// A group and all groups inside it, innermost first: processes may have made some (as root with the host's view).
  static func subtree(_ path: String, depth: Int = 0) -> [String] {
    if depth > 32 { return [path] }
    // Each group inside is a further link. Few have any, and a listing takes five calls.
    if (try? FileStatus.of(path))?.links == 2 { return [path] }
    let inner = (try? subdirectories(path)) ?? []
    return inner.flatMap { subtree("\(path)/\($0)", depth: depth + 1) } + [path]
  }

  /// Removes a group and all groups inside it.
  static func removeSubtree(_ path: String) throws(SystemError) {
    // Few groups have any inside.
    if (try? Files.removeDirectory(path)) != nil { return }
    for group in subtree(path) { try Files.removeDirectory(group) }
  }

  /// The processes of a group and of all groups inside it.
  static func processes(inSubtree path: String) throws(SystemError) -> [Int32] {
    var all: [Int32] = []
    for group in subtree(path) { all += try processes("\(group)/cgroup.procs") }
    return all
  }

  /// Writes; a file that this kernel lacks is skipped when `optional`.
  static func write(_ path: String, _ value: String, optional: Bool = false) throws(SystemError) {
    do {
      try Files.writeControl(path, value)
    } catch {
      if optional && (error.errno == .noSuchFile || error.errno == .permissionDenied) { return }
      throw error
    }
  }

  /// Writes values one after the other, each with a call of its own.
  static func write(_ path: String, each values: [String]) throws(SystemError) {
    let file = try FileDescriptor.open(path, [.writeOnly, .noFollow])
    for value in values {
      do {
        try file.writeAll(Array(value.utf8), at: 0)
      } catch {
        throw SystemError("write \"\(value)\" to", path, error.errno)
      }
    }
  }

  static func processes(_ path: String) throws(SystemError) -> [Int32] {
    do {
      return try Files.readText(path).split(separator: "\n").compactMap { Int32($0) }
    } catch  where error.errno == .noSuchFile || error.errno == .noDevice {
      return []
    } catch {
      throw error
    }
  }

  static func makeDirectory(_ path: String) throws(SystemError) {
    try Files.makeDirectories(path)
  }

  static func subdirectories(_ path: String) throws(SystemError) -> [String] {
    do {
      let directory = try FileDescriptor.open(path, [.readOnly, .directory])
      return try directory.entries().filter { $0.kind == .directory }.map(\.name).sorted()
    } catch  where error.errno == .noSuchFile {
      return []
    } catch {
      throw error
    }
  }

  static func killAll(_ pids: [Int32]) {
    // A process that is gone already (ESRCH) is what we want.
    for pid in pids where pid > 1 { _ = Glibc.kill(pid, SIGKILL) }
  }
}
