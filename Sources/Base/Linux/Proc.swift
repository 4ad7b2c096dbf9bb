/// Readers of /proc.
public enum Proc {
  /// Moves a process, or with 0 this one, into a control group, in every hierarchy that has one of that path.
  public static func move(pid: Int32, toCgroup cgroup: String) throws(SystemError) {
    for mount in try mounts() where mount.type.hasPrefix("cgroup") {
      let file: String = "\(mount.target)/\(cgroup)/cgroup.procs"
      if Files.exists(file) { try Files.writeControl(file, "\(pid)") }
    }
  }

  /// Names this start of the host.
  public static func bootID() throws(SystemError) -> String {
    String(try Files.readText("/proc/sys/kernel/random/boot_id").prefix { $0 != "\n" })
  }

  /// The calling process's id in the pid namespace that /proc shows.
  public static func ownPID() throws(SystemError) -> Int32 {
    let text = try FileDescriptor.open("/proc", [.readOnly, .directory]).readSymbolicLink("self")
    guard let pid = Int32(text) else { throw SystemError("parse", "/proc/self", .protocolError) }
    return pid
  }

  /// Field 22 of /proc/pid/stat (proc_pid_stat(5)): the start time in clock ticks since boot. With the pid it names a
  /// process for ever on one boot.
  public static func startTime(pid: Int32) throws(SystemError) -> UInt64 {
    let path = "/proc/\(pid)/stat"
    guard let ticks = startTime(inStat: try Files.readText(path)) else {
      throw SystemError("parse", path, .protocolError)
    }
    return ticks
  }

  /// The start time in the text of a stat file.
  public static func startTime(inStat text: String) -> UInt64? {
    let fields = fields(inStat: text)
    return fields.count > 19 ? UInt64(fields[19]) : nil
  }

  /// What follows the command's name, which may hold spaces and brackets: it ends at the last ")". That is looked for among
  /// the bytes, because a process may end its name with a character that makes one with the bracket.
  public static func fields(inStat text: String) -> [Substring] {
    guard let end = text.utf8.lastIndex(of: UInt8(ascii: ")")) else { return [] }
    return text.utf8[text.utf8.index(after: end)...].split { $0 <= UInt8(ascii: " ") }.map { Substring($0) }
  }

  /// How a process has ended that nobody has waited for yet (state Z, exit_code in field 52 of its stat file); nil when
  /// it runs, is gone, or is another one than started at `startTime`.
  public static func zombieStatus(pid: Int32, startTime: UInt64) -> WaitStatus? {
    guard let text = try? Files.readText("/proc/\(pid)/stat"), self.startTime(inStat: text) == startTime else {
      return nil
    }
    let fields = fields(inStat: text)
    guard fields.count > 49, fields[0] == "Z" else { return nil }
    return Int32(fields[49]).map { WaitStatus(rawValue: $0) }
  }

  /// One line of /proc/pid/mountinfo (proc_pid_mountinfo(5)).
  public struct MountInfo: Sendable, Equatable {
    /// Where it is mounted, octal escapes decoded.
    public var target: String
    /// The path inside its file system that is the root of the mount.
    public var root: String
    /// File system type.
    public var type: String
    /// What was mounted, e.g. a device.
    public var source: String
    /// Options of the mount.
    public var options: [String]
    /// Options of the file system; on cgroup v1 the controllers.
    public var superOptions: [String]
  }

  /// The mounts that this process sees, in the order of their making.
  public static func mounts() throws(SystemError) -> [MountInfo] {
    // A thread of `ScratchMounts` has other mounts than its process.
    mounts(in: try Files.readText("/proc/thread-self/mountinfo", limit: 256 << 20))
  }

  /// The mount that has the files of an absolute path without symbolic links.
  public static func mount(holding path: String, among mounts: [MountInfo]) -> MountInfo? {
    // Of several mounts on one path the last is visible.
    let above = mounts.reversed().filter { $0.target == "/" || (path + "/").utf8.starts(with: ($0.target + "/").utf8) }
    return above.max { $0.target.utf8.count < $1.target.utf8.count }
  }

  /// The mounts in the text of a mountinfo file; lines that make no sense are left out.
  public static func mounts(in text: String) -> [MountInfo] {
    // Every start of a task reads the table, and splitting by characters is several times slower.
    func split(_ text: Substring, at separator: Unicode.Scalar) -> [Substring] {
      text.utf8.split(separator: UInt8(ascii: separator)).map { Substring($0) }
    }

    return split(text[...], at: "\n").compactMap { line in
      let fields = split(line, at: " ")
      guard let dash = fields.firstIndex(of: "-"), dash >= 6, fields.count >= dash + 3 else { return nil }
      let more = fields.count > dash + 3 ? split(fields[dash + 3], at: ",").map(String.init) : []
      return MountInfo(
        target: unescaped(fields[4]), root: unescaped(fields[3]), type: String(fields[dash + 1]),
        source: unescaped(fields[dash + 2]), options: split(fields[5], at: ",").map(String.init),
        superOptions: more)
    }
  }

  /// Decodes \ooo escapes.
  static func unescaped(_ text: Substring) -> String {
    guard text.utf8.contains(UInt8(ascii: "\\")) else { return String(text) }
    var bytes: [UInt8] = []
    let raw = Array(text.utf8)
    var at = 0
    while at < raw.count {
      if raw[at] == UInt8(ascii: "\\"), at + 3 < raw.count,
        let value = UInt8(String(decoding: raw[at + 1...at + 3], as: UTF8.self), radix: 8)
      {
        bytes.append(value)
        at += 4
      } else {
        bytes.append(raw[at])
        at += 1
      }
    }
    return String(decoding: bytes, as: UTF8.self)
  }
}
