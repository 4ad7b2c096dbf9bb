import Linux

extension Plan {
  /// Whether a container, or a task with a terminal, has an init. The task may be able to look into it, so a keeper
  /// records the status, as for a task without one.
  var usesImageInit: Bool { if case .execute(_, useInit: true)? = steps.last { !usesInit } else { false } }

  /// Whether /dev/console, to which init systems write, is the container's terminal.
  var hasConsole: Bool {
    steps.contains(.image(.terminal))
      && !steps.contains { if case .mount(let mount) = $0 { mount.target == "/dev/console" } else { false } }
  }
}

// The user and the standard streams of a container's process.
extension Child {
  mutating func lookUpInImage(_ user: String, groups: [String]) throws(SystemError) {
    let accounts = Accounts(passwd: try accountFile("/etc/passwd"), group: try accountFile("/etc/group"))
    guard var account = accounts.account(inImage: user) else {
      throw SystemError(
        "look up user", user, .invalidArgument,
        advice: "the image's /etc/passwd or /etc/group has no such name: use a name of the image or a decimal id")
    }
    // Container runtimes list the primary group too, so that a set-group-id program does not drop it.
    var all: Set<UInt32> = Set(account.groups + [account.gid])
    for name in groups {
      guard let gid = accounts.groupID(name) else {
        throw SystemError(
          "look up group", name, .invalidArgument, advice: "it is not in the image's /etc/group: use its decimal id")
      }
      all.insert(gid)
    }
    account.groups = all.sorted()
    if let id = idOutsideOfNamespace(account) {
      throw SystemError(
        "become user", user, .invalidArgument,
        advice: "the task's user namespace has no id \(id): name it in user or group_add, or set userns_mode = \"host\""
      )
    }
    self.account = account
  }

  /// Makes standard input a pipe that is open for writing too, so it has a writer as long as it has a reader.
  func keepInputOpen() throws(SystemError) {
    let ends = try Pipe().release()
    let (read, write) = (OpenFile(FileDescriptor(adopting: ends.read)), OpenFile(FileDescriptor(adopting: ends.write)))
    defer { withExtendedLifetime((read, write)) {} }
    let both = try FileDescriptor.open("/proc/self/fd/\(ends.read)", [.readWrite])
    try both.setPermissions(0o666)
    if let account { try both.setOwner(uid: hostID(account.uid), gid: hostID(account.gid)) }
    try CurrentProcess.place(both.number, at: 0)
  }

  /// Makes the streams a terminal of the task's devpts. The supervisor gets its master and the pipe of standard output.
  func openTerminal() throws(SystemError) {
    // Its pid as the /proc of its own pid namespace shows it.
    let pid: Int32 = try Files.readLink("/proc/self").flatMap { Int32($0) } ?? 1
    let ends = try Terminal(seenBy: pid).release()
    let master = OpenFile(FileDescriptor(adopting: ends.master))
    let peer = OpenFile(FileDescriptor(adopting: ends.peer))
    defer { withExtendedLifetime((master, peer)) {} }
    if let size = plan.terminalSize { try Terminal.resize(master.descriptor, rows: size.rows, columns: size.columns) }
    let socket = UnixSocket(adopting: try FileDescriptor.duplicate(of: reportSocket))
    _ = try socket.send([Report.terminalKind], descriptors: [ends.master, 1], blocking: true)
    if let account { try peer.descriptor.setOwner(uid: hostID(account.uid), gid: hostID(5)) }
    for number: Int32 in 0...2 { try CurrentProcess.place(ends.peer, at: number) }
    try Terminal.control(0)
  }
}
