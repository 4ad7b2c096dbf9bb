internal import Glibc
internal import Linux
internal import Locks

/// A process of this host, as the files of /proc that every user may read describe it.
public struct LocalProcess: Sendable {
  /// The process id.
  public let pid: Int32
  /// The effective user.
  public let uid: UInt32
  /// The supplementary groups, which a login or systemd grants. The effective group is left out, because any set-group-id
  /// file grants that.
  let groups: [UInt32]
  /// 0 if the parent is outside our pid namespace.
  let parentPID: Int32
  /// False for a process in a pid namespace below ours, such as a container's.
  let isInOurPIDNamespace: Bool

  /// Reads /proc. Nil if the process is gone or hidden.
  public init?(pid: Int32) {
    guard pid > 0, let status = try? Files.readText("/proc/\(pid)/status") else { return nil }
    self.init(pid: pid, status: status)
  }

  /// The process that made the other end of a connected Unix socket. Nil if it is gone or has changed its user.
  ///
  /// Call it as soon as the connection exists: the kernel reports only a number, which a later process may be given.
  public init?(peerOf socket: Int32) {
    let copy = fcntl(socket, F_DUPFD_CLOEXEC, 0)
    guard copy >= 0 else { return nil }

    let connection = UnixSocket(adopting: FileDescriptor(adopting: copy))
    guard let peer = try? connection.peer(), let process = LocalProcess(pid: peer.pid) else { return nil }

    // A user could connect and then run a set-user-id program.
    guard process.uid == peer.uid else { return nil }
    self = process
  }

  init?(pid: Int32, status: String) {
    // Every command pays for this, so the search ends early: the lines come in this order, in the first quarter of the file.
    var rest = Array(status.utf8)[...]
    func numbers(_ name: String) -> [UInt32] {
      while !rest.isEmpty {
        let line = rest.prefix { $0 != UInt8(ascii: "\n") }
        rest = rest.dropFirst(line.count + 1)
        if line.starts(with: name.utf8) { return Self.numbers(in: line) }
      }
      return []
    }

    // The real id comes first and the effective id second.
    guard let parent = numbers("PPid:").first, let uid = numbers("Uid:").dropFirst().first else { return nil }

    self.pid = pid
    self.uid = uid
    groups = numbers("Groups:")
    parentPID = Int32(clamping: parent)
    isInOurPIDNamespace = numbers("NSpid:").count == 1
  }

  private static func numbers(in line: ArraySlice<UInt8>) -> [UInt32] {
    line.split { $0 <= UInt8(ascii: " ") }.compactMap { UInt32(String(decoding: $0, as: UTF8.self)) }
  }

  /// Whether the process runs as root or as our own user.
  public var isRootOrOurUser: Bool { uid == 0 || uid == geteuid() }

  /// Whether the process is in a container's pid namespace or in a task's cgroup. True if /proc cannot tell.
  public var isConfined: Bool {
    !isInOurPIDNamespace || hasCgroupApartFromOurs(where: Self.isTaskCgroup)
  }

  /// Whether the process is confined, or is a supervisor or below one, of any agent on this host. True if /proc cannot tell.
  ///
  /// Neither sign is enough alone: a task may have no cgroup of its own, and it outlives a supervisor that is killed.
  public var belongsToTask: Bool {
    if isConfined { return true }

    // A shell runs one command after another. A process never gains an ancestor, so the walk above the shell need not be repeated.
    // The shell itself is looked at, because it may have executed another program.
    let parent = (try? Proc.startTime(pid: parentPID)).map { Ancestor(pid: parentPID, startTime: $0) }
    let isParentClear = parent != nil && parent == Self.lastClearParent.withLock { $0 }
    let found = descends(upTo: isParentClear ? parentPID : 0) { _, arguments in
      arguments.first?.hasSuffix("serai-supervisor") == true
    }
    if !found { Self.lastClearParent.withLock { $0 = parent } }
    return found
  }

  /// The start time tells a process from a later one with its id.
  private struct Ancestor: Equatable {
    let pid: Int32
    let startTime: UInt64
  }

  /// The last parent that was found to be neither a supervisor nor below one.
  private static let lastClearParent: Mutex<Ancestor?> = Mutex(nil)

  /// Whether the process is an agent or was started by an agent, which connects wherever a job tells it to. True if /proc
  /// cannot tell.
  public var belongsToAgent: Bool {
    descends { pid, arguments in
      let program = arguments.first?.fields(separatedBy: "/").last ?? ""
      let isAgent = arguments.dropFirst().first == "agent" && ["serai", "nomad"].contains(where: program.hasPrefix)
      return isAgent || pid == getpid()
    }
  }

  /// Whether the process is systemd or one of its system services, other than the service that we run in. Such a service may
  /// forward the connections of strangers. True if /proc cannot tell.
  public var isForeignService: Bool { hasCgroupApartFromOurs(where: Self.isServiceCgroup) }

  /// Whether a line of /proc/pid/cgroup names `<supervisor's cgroup>/task/<name>`, or a cgroup below that.
  static func isTaskCgroup(_ line: Substring) -> Bool { line.fields(separatedBy: "/").dropLast().contains("task") }

  static func isServiceCgroup(_ line: Substring) -> Bool {
    // In its other hierarchies of version 1, systemd may leave a login session in the cgroup of sshd.
    guard line.hasPrefix("0::") || line.fields(separatedBy: ":").dropFirst().first == "name=systemd" else {
      return false
    }
    return line.fields(separatedBy: "/").dropFirst().first.map { $0 == "system.slice" || $0 == "init.scope" } ?? false
  }

  /// Whether a line of /proc/pid/cgroup matches and is not also ours. True if /proc cannot tell.
  private func hasCgroupApartFromOurs(where matches: (Substring) -> Bool) -> Bool {
    guard let theirs = try? Files.readText("/proc/\(pid)/cgroup") else { return true }
    let matching = theirs.fields(separatedBy: "\n").filter(matches)
    if matching.isEmpty { return false }

    guard let ours = try? Files.readText("/proc/self/cgroup").fields(separatedBy: "\n") else { return true }
    return !matching.allSatisfy(ours.contains)
  }

  /// Whether this process or an ancestor matches. True if one of them ends meanwhile.
  /// - Parameter end: the last ancestor that is looked at.
  private func descends(upTo end: Int32 = 0, from matches: (_ pid: Int32, _ arguments: [Substring]) -> Bool) -> Bool {
    var current = pid
    for _ in 0..<Self.maximumAncestors {
      guard let arguments = try? Files.readText("/proc/\(current)/cmdline") else { return true }
      if matches(current, arguments.fields(separatedBy: "\0")) { return true }
      if current == end { return false }

      guard let parent = current == pid ? parentPID : Self.parent(of: current) else { return true }
      if parent == 0 { return false }
      current = parent
    }
    return true
  }

  /// The kernel writes `stat` in a fraction of the time that `status` takes. Nil if the process has ended.
  private static func parent(of pid: Int32) -> Int32? {
    guard let stat = try? Files.readText("/proc/\(pid)/stat") else { return nil }
    let parentField = 1
    return Proc.fields(inStat: stat).dropFirst(parentField).first.flatMap { Int32($0) }
  }

  private static let maximumAncestors: Int = 256
}

extension StringProtocol {
  /// Splits at a byte. Splitting by characters is slower, and a process could join a separator to a character of its name.
  func fields(separatedBy separator: Unicode.Scalar) -> [Substring] {
    Substring(self).utf8.split(separator: UInt8(ascii: separator)).map { Substring($0) }
  }
}
