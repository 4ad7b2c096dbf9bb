import Linux

// Who the task is: user, groups, capabilities, and the standard streams that belong to it.
extension Child {
  mutating func lookUp(
    _ name: String, deniedUsers: [ClosedRange<UInt32>], deniedGroups: [ClosedRange<UInt32>]
  ) throws(SystemError) {
    let accounts = Accounts(passwd: try accountFile("/etc/passwd"), group: try accountFile("/etc/group"))
    guard let account = try resolve(name, in: accounts) else {
      throw SystemError(
        "look up user", name, .invalidArgument,
        advice: "it is not in the task's /etc/passwd or the host's name service, and is no decimal user id"
      )
    }
    try refuse(account, as: name, deniedUsers: deniedUsers, deniedGroups: deniedGroups)
    try requireInNamespace(account)
    self.account = account
  }

  /// The task's own files come first, as with `files` at the head of nsswitch.conf(5).
  private func resolve(_ name: String, in files: Accounts) throws(SystemError) -> Account? {
    if let directory = plan.directoryAccount, !files.defines(name) { return directory }
    guard let listed = files.account(name) else { return nil }

    var account: Account = try confirm(listed)
    // A local user can be a member of the directory's groups.
    if let directory = plan.directoryAccount, directory.uid == account.uid {
      account.groups = Set(account.groups + directory.groups).subtracting([account.gid]).sorted()
    }
    return account
  }

  /// Refuses an account with an id that the node denies.
  func refuse(
    _ account: Account, as name: String, deniedUsers: [ClosedRange<UInt32>], deniedGroups: [ClosedRange<UInt32>]
  ) throws(SystemError) {
    if deniedUsers.contains(where: { $0.contains(account.uid) }) {
      throw SystemError(
        "become user", name, .permissionDenied,
        advice: "it has the id \(account.uid), which this client denies to tasks")
    }
    if let gid = ([account.gid] + account.groups).first(where: { gid in deniedGroups.contains { $0.contains(gid) } }) {
      throw SystemError(
        "become user", name, .permissionDenied, advice: "it is in group \(gid), which this client denies to tasks")
    }
  }

  /// Refuses an account with an id that the task's user namespace does not have.
  func requireInNamespace(_ account: Account) throws(SystemError) {
    guard let id = idOutsideOfNamespace(account) else { return }
    throw SystemError(
      "become user", account.name, .invalidArgument,
      advice: "the task's user namespace has no id \(id): name it in the task's user, or set userns = \"host\"")
  }

  /// What of an account is no id of the task's own.
  func idOutsideOfNamespace(_ account: Account) -> UInt32? {
    ([account.uid, account.gid] + account.groups).first { !hasID($0) }
  }

  /// Whether the task has this id.
  func hasID(_ id: UInt32) -> Bool { ids.map { $0.hostID(id) != nil } ?? true }

  /// While the host's files can be seen.
  mutating func keepHostAccounts() {
    if firstID != 0 { return }
    hostAccounts = (try? OpenFile(FileDescriptor.open("/etc/passwd")), try? OpenFile(FileDescriptor.open("/etc/group")))
  }

  /// With the host's ids the host says who is in its groups: a job may bring an /etc/group in which its user is in "disk".
  private func confirm(_ account: Account) throws(SystemError) -> Account {
    // Nobody is in no group, which is what most tasks are. A host without the file has no groups.
    guard account.gid != Accounts.nogroup || !account.groups.isEmpty, let group = hostAccounts.group else {
      return account
    }
    let passwd = try hostAccounts.passwd?.descriptor.readAll() ?? []
    let confirmed = Accounts(passwd: passwd, group: try group.descriptor.readAll()).confirmed(account)
    let lost = Set([account.gid] + account.groups).subtracting([confirmed.gid] + confirmed.groups)
    if !lost.isEmpty {
      let groups = lost.sorted().map { "\($0)" }.joined(separator: ", ")
      let what = "user \(account.uid) is not in the host's groups \(groups), whatever the task's /etc/group says"
      send(Report(isFailure: false, step: .user, errno: .notPermitted, object: what))
    }
    return confirmed
  }

  /// What an id of the task's own is on the host. One that it does not have is its "nobody".
  func hostID(_ id: UInt32) -> UInt32 { ids.map { $0.hostID(id) ?? $0.firstID + 65534 } ?? id }

  /// The text of a file that the task may have written: never a FIFO or device, never more than 1 MiB. A missing one is
  /// empty.
  func accountFile(_ path: String) throws(SystemError) -> [UInt8] {
    do throws(SystemError) {
      let file = try openInRoot(path, [.readOnly, .nonBlocking, .noControllingTerminal])
      guard try file.status().kind == .regular else {
        throw SystemError("read", path, .invalidArgument, advice: "it must be a regular file")
      }
      return try file.readAll(limit: 1 << 20)
    } catch {
      if error.errno == .noSuchFile { return [] }
      throw error
    }
  }

  /// Opens a path below "/" without following the links of /proc, which lead to descriptors of the host.
  func openInRoot(_ path: String, _ flags: OpenFlags) throws(SystemError) -> FileDescriptor {
    try FileDescriptor.open("/", [.path, .directory]).open(beneath: path, flags, resolve: [.inRoot, .noMagicLinks])
  }

  /// Moves the streams to 0-2, the status file to 3, the report socket to 4 and the init to 5.
  mutating func placeStreams() throws(SystemError) {
    // First all of them out of the way, so that none is overwritten before it is moved.
    var sources: [Int32] = []
    let numbers = resources.streams + [resources.status, resources.report, resources.initProgram]
    for number in numbers {
      sources.append(try FileDescriptor.duplicate(of: number, lowest: Int32(numbers.count)).release())
    }
    for (target, number) in sources.enumerated() { try CurrentProcess.place(number, at: Int32(target)) }
    if plan.usesImageInit {
      // The task can reach the file of its init through /proc/1, so it must not be the one that all tasks share.
      let own: OpenFile = OpenFile(try FileDescriptor.inTaskInit())
      try withExtendedLifetime(own) { () throws(SystemError) in try CurrentProcess.place(own.descriptor.number, at: 5) }
    }
    try CurrentProcess.setCloseOnExec(5)
    if !plan.usesInit {
      if !plan.executesInit { try CurrentProcess.setCloseOnExec(InTaskInit.reportDescriptor) }
      try CurrentProcess.setCloseOnExec(InTaskInit.statusDescriptor)
    }
    streamsPlaced = true

    for number: Int32 in 0...2 {
      let stream = try FileDescriptor.duplicate(of: number)
      let status = try stream.status()
      if isInRoot && status.isNullDevice { try takeOwnNull(at: number) }
      guard let account, status.kind == .fifo else { continue }

      // Without this the task could write to its streams but not open /dev/stdout or /dev/stdin.
      if number > 0 { try stream.setOwner(uid: hostID(account.uid), gid: hostID(account.gid)) }
      // An image's entry script may change to any user. Only the task can reach the pipe.
      if plan.hasImage || number == 0 { try stream.setPermissions(0o666) }
    }
  }

  /// A stream that is the host's /dev/null becomes the task's: by the host's a task of root could change the mode of the
  /// node that everybody has.
  private func takeOwnNull(at number: Int32) throws(SystemError) {
    let own = try openInRoot(nullPath, [.readWrite, .noControllingTerminal])
    // A container's job may have mounted something else there.
    guard try own.status().isNullDevice else {
      throw SystemError("open", nullPath, .noDevice, advice: "a mount of the job covers it: remove that mount")
    }
    try CurrentProcess.place(own.number, at: number)
  }

  func becomeUser() throws(SystemError) {
    guard let account else { return }
    // The capabilities that the plan gives are cut out of what is left after the change of ids.
    let setsCapabilities = plan.steps.contains { if case .capabilities = $0 { true } else { false } }
    if setsCapabilities { try CurrentProcess.keepCapabilities(true) }
    // Always, also with none: the supervisor's own groups must not be inherited.
    try CurrentProcess.setGroups(account.groups)
    try CurrentProcess.setGroup(account.gid)
    try CurrentProcess.setUser(account.uid)
  }

  /// Root gets the given set, another user only what is made ambient: with the rest it could reach into the files and
  /// processes of other users.
  func setCapabilities(_ mask: UInt64, ambient: UInt64) throws(SystemError) {
    try CurrentProcess.clearAmbientCapabilities()
    let isRoot = account.map { $0.uid == 0 } ?? true
    let keep = try CurrentProcess.capabilities().permitted & (isRoot ? mask : ambient)
    try CurrentProcess.setCapabilities(effective: keep, permitted: keep, inheritable: isRoot ? 0 : keep)
    if isRoot { return }
    for number in Int32(0)..<64 where keep & (1 << UInt64(number)) != 0 {
      try CurrentProcess.raiseAmbientCapability(number)
    }
  }

  /// The second wall of a task with host ids: even a descriptor that leads out of its root opens nothing there.
  func restrictFiles(_ policy: LandlockPolicy, signals: Bool) throws(SystemError) {
    // Version 1 refuses every rename from one directory into another.
    guard let version = Landlock.version, version >= 2 else {
      if policy == .required {
        throw SystemError(
          "landlock_create_ruleset", "", .notImplemented, advice: "this kernel has no Landlock 2 or newer")
      }
      let what = "this kernel has no Landlock 2 or newer: the task is confined by the other walls alone"
      return send(Report(isFailure: false, step: .landlock, errno: .notImplemented, object: what))
    }
    let hasOwnNetwork = plan.cloneNamespaces.contains(.network) || plan.networkStep != nil
    if version < 6 && !hasOwnNetwork {
      let what =
        "this kernel's Landlock \(version) does not know scopes: the task can reach the host's abstract Unix sockets"
      send(Report(isFailure: false, step: .landlock, errno: .notImplemented, object: what))
    }
    if version < 6 && signals && firstID == 0 {
      let what = "this kernel's Landlock \(version) does not know scopes: the task can signal processes of its user"
      send(Report(isFailure: false, step: .landlock, errno: .notImplemented, object: what))
    }
    let rules = try Landlock.refusingAll(signals: signals)
    try rules.allow(beneath: try FileDescriptor.open("/", [.path, .directory]))
    // mq_open(3) goes by a mount of the kernel's own, of which this is the same directory.
    if let queues = try? FileDescriptor.open("/dev/mqueue", [.path, .directory]) { try rules.allow(beneath: queues) }
    // The streams lie elsewhere; a task may open them again, as /dev/stdout.
    for number: Int32 in 0...2 { try rules.allow(file: number) }
    // So does the program of `alloc cp`, on a read-only mount.
    if resources.runsFileTool { try rules.allow(file: Self.programDescriptor) }
    try rules.restrictSelf()
  }
}

extension FileStatus {
  fileprivate var isNullDevice: Bool { kind == .characterDevice && (deviceMajor, deviceMinor) == (1, 3) }
}
