public import Linux

/// What the supervisor hands to the child besides the plan. The numbers are the child's copies of open descriptors.
public struct ChildResources: Sendable {
  /// Standard input, output and error.
  public var streams: [Int32]
  /// The child's end of the report socket.
  public var report: Int32
  /// The status file for the init. For a command that the init starts, the connection to it.
  public var status: Int32
  /// The init's executable.
  public var initProgram: Int32
  /// Whether `initProgram` is the file tool instead, which is executed as the command.
  public var runsFileTool: Bool = false
  /// The cgroup's path.
  public var cgroup: String
  /// Whether clone3 has put the child into it.
  public var isInCgroup: Bool
  /// Where the templates of /dev and of masks are (see `Templates`).
  public var templates: String

  /// The pidfd of the task that a command is run in; nil for a task's own start.
  public var joined: Int32?
  /// Detached mounts for those of the plan that are handed over, in their order.
  public var mounts: [Int32] = []
  /// The network namespace to join, for a child whose view of the host's mounts is older than the namespace's path.
  var network: Int32?
  /// The compiled system call filter; nil: none.
  public var filter: SeccompFilter?

  /// All of it.
  public init(
    streams: [Int32], report: Int32, status: Int32, initProgram: Int32, cgroup: String, isInCgroup: Bool,
    templates: String, filter: SeccompFilter?
  ) {
    self.streams = streams
    self.report = report
    self.status = status
    self.initProgram = initProgram
    self.cgroup = cgroup
    self.isInCgroup = isInCgroup
    self.templates = templates
    self.filter = filter
  }
}

/// The child's side: takes the steps of a plan one after the other, in the cloned process, and becomes the task.
///
/// Descriptors that a step opens and does not need again are closed by their owners; the rest goes with close_range.
public struct Child {
  var plan: Plan
  var resources: ChildResources
  let cgroups: any CgroupDriver
  /// Whether mounts in its namespace reach the host. The plan's mounts must then go through `attachUnseen`.
  var isPeerOfHost: Bool = false
  /// The task's root once `rootDirectory` is done.
  var root: OpenFile?
  /// The task directory as the host sees it.
  var taskDirectory: OpenFile?
  /// Covers of masked paths that are attached, to be copied, by whether they are directories.
  var covers: [Bool: OpenFile] = [:]
  /// The new /proc and /sys while they are being masked.
  var proc: OpenFile?
  var sys: OpenFile?
  /// Its "sys", opened before it was protected.
  var settings: OpenFile?
  /// /proc/sys/user, likewise.
  var userLimits: OpenFile?
  /// Holds the user namespace until it has its ids and is open.
  var namespaceHelper: UserNamespaceHelper?
  /// The user namespace, from the mounts that need it until it is entered.
  var userNamespace: OpenFile?
  /// The one whose ids binds of root's have; nil: the same.
  var keptNamespace: OpenFile?
  /// The user namespaces whose ids the binds of `chroot_env` have.
  var bindNamespaces: [BindIDs: OpenFile] = [:]
  /// The task's ids; nil: the host's.
  var ids: UserNamespace?
  /// The host id of the task's id 0.
  var firstID: UInt32 { ids?.firstID ?? 0 }
  var account: Account?
  /// The host's passwd and group files, for a task that has the host's ids and may have such files of its own.
  var hostAccounts: (passwd: OpenFile?, group: OpenFile?)
  /// What was made before there was a task.
  var prepared: Prepared?
  /// There is no task yet, and nobody to tell anything.
  var isAhead: Bool = false
  /// "/" is the task's own.
  var isInRoot = false
  /// Copies of bound directories that share mounts with the host, by place inside: they have to be made before the
  /// task's mounts are separated from the host's.
  var propagated: [String: OpenFile] = [:]
  /// Directories of the task's "/" that this start has made: nothing is in them.
  var newPlaces: [String] = []
  /// Links of the host's that are there, too.
  var linkedPlaces: [String] = []
  /// The host's mount points when this child's mounts were separated from them.
  var hostMounts: [[UInt8]] = []
  /// Overlays of mounts below chroot entries that have an upper layer.
  var writableSubmounts: [OpenFile] = []
  /// The assembled directories. They stay writable until every mount has its place.
  var assembled: [OpenFile] = []
  /// The task's directory without the mounts on it, once a link leads there.
  var jobFiles: OpenFile?
  /// Writable copies of the binds that are to belong to the task's user, who is known only later.
  var volumesOfUser: [(target: String, volume: OpenFile)] = []
  /// What to execute, once found.
  var program = ""

  /// Runs the plan and never returns: the process becomes the task, or reports what failed and exits.
  public static func run(_ plan: Plan, _ resources: ChildResources, cgroups: any CgroupDriver) -> Never {
    var child = Child(plan: plan, resources: resources, cgroups: cgroups)
    child.take(plan.steps[...])
    exitNow(127)
  }

  /// Takes only those steps of a plan that make the root's file system and enter it, in this process, which must have mounts of
  /// its own: for those who want to know what a root costs by itself.
  ///
  /// - Parameter templates: see `Templates`.
  public static func enterRoot(of plan: Plan, cgroups: any CgroupDriver, templates: String) throws(SystemError) {
    let nothing = ChildResources(
      streams: [], report: -1, status: -1, initProgram: -1, cgroup: "", isInCgroup: false, templates: templates,
      filter: nil)
    var child = Child(plan: plan.rootAlone, resources: nothing, cgroups: cgroups)
    for step in child.plan.steps { try child.take(step) }
  }

  mutating func take(_ steps: ArraySlice<Step>) {
    for step in steps {
      do {
        try take(step)
      } catch {
        send(Report(isFailure: true, step: step.name, error))
        exitNow(127)
      }
    }
  }

  /// Sends a record; when the supervisor is gone nobody needs it.
  func send(_ report: Report) {
    if isAhead { return }
    _ = try? UnixSocket.send(report.encoded, over: reportSocket, blocking: true)
  }

  /// Where the report socket is: `streams` moves it.
  var reportSocket: Int32 { streamsPlaced ? InTaskInit.reportDescriptor : resources.report }
  var streamsPlaced = false
  /// This process builds the root for another one, and leaves the old root to be detached.
  var isBuilder = false
  /// The standard filter for system calls is there already.
  var isFiltered = false
  /// The socket on which the init takes commands is in its place.
  var hasCommandSocket: Bool = false

  mutating func take(_ step: Step) throws(SystemError) {
    switch step {
    case .signals:
      // The supervisor handles none and ignores only this one.
      CurrentProcess.defaultBrokenPipes()
      try CurrentProcess.blockSignals([])
    case .cgroup:
      try enterCgroup()
    case .hostCgroups(let override): try cgroups.attachSelf(to: override)
    case .session:
      try CurrentProcess.newSession()
    case .oomScore(let score):
      try Files.writeControl("/proc/self/oom_score_adj", "\(score)")
    case .networkNamespace(let path):
      let namespace: FileDescriptor
      if let number = resources.network {
        namespace = try FileDescriptor.duplicate(of: number)
      } else {
        namespace = try FileDescriptor.open(path)
      }
      try CurrentProcess.join(namespace, .network, key: SeccompFilter.entryKey)
    case .loopback: try CurrentProcess.bringLoopbackUp()
    case .cgroupNamespace:
      try CurrentProcess.unshare(.cgroup)
    case .mountPropagation(let slave):
      try takePropagatedMounts()
      isPeerOfHost = plan.sharesMounts && canStayPeerOfHost()
      if !isPeerOfHost { try MountTree.separate(slave: slave) }
      if plan.hasOwnRoot && !plan.hasImage { hostMounts = try Self.hostMountPoints() }
    case .userNamespace(let range):
      if let prepared {
        if prepared.range == range { return }
        forgetUserNamespace()
      }
      try makeUserNamespace(range)
    case .enterUserNamespace(let allowsOthers): try enterUserNamespace(allowingOthers: allowsOthers)
    case .lowPorts(let ports, let root):
      do { try allow(ports, root: root) } catch {
        let what: String = "the task cannot bind ports below 1024 unless it has the host's ids (\(error.operation))"
        send(Report(isFailure: false, step: .cgroup, errno: error.errno, object: what))
      }
    case .keptOwner(let owner): try makeNamespace(keeping: owner)
    case .broker(let rawSockets, let nodes, let groupBit):
      try handCallsToBroker(rawSockets: rawSockets, nodes: nodes, groupBit: groupBit)
    case .rootDirectory(let path):
      keepHostAccounts()
      try openRoot(path)
    case .image(let step): try take(step)
    case .chrootEntry(let entry, let layers, let mayBeReadOnly, let reader):
      let readOnly: Bool = mayBeReadOnly && hasPlacesForMounts(entry)
      let isBound: Bool = try addBind(entry)
      if !isBound { try addEntry(entry, layers: layers, readOnly: readOnly, reader: reader) }
      addSubmounts(of: entry, layers: layers, readOnly: readOnly || isBound, reader: reader)
      try hideDirectories(of: entry, reader: reader)
      giveWritableDirectories(of: entry, reader: reader)
      try linkRenderedFiles(of: entry)
      if isBound { try assemble(entry, reader: reader) }
    case .mountProc: try mountProc()
    case .placeProc(let readOnly):
      try place(proc, at: "/proc")
      if readOnly, let proc { try DetachedMount.set([.readOnly], mountOf: proc.descriptor) }
    case .sysctl(let sysctl): try set(sysctl)
    case .unprivilegedPorts: try allowUnprivilegedPorts()
    case .maskPath(let masked): try mask(masked)
    case .protectPath(let path): try protect(path)
    case .mountSys: try mountSys()
    case .cgroupView: try showCgroup()
    case .placeSys: try place(sys, at: "/sys")
    case .mountDevices(let bytes, let ipc, let own): try mountDevices(sharedMemoryBytes: bytes, ipc: ipc, own: own)
    case .readOnlyRoot: try makeRootReadOnly()
    case .mount(let mount): try addMount(mount)
    case .file(let file): try write(file)
    case .pivot:
      for mount in assembled { try DetachedMount.set([.readOnly], mountOf: mount.descriptor) }
      try pinAccountFiles()
      try pivot()
    case .hostname(let name):
      try CurrentProcess.setHostname(name)
    case .resourceLimit(let limit): try apply(limit)
    case .user(let name, let users, let groups): try lookUp(name, deniedUsers: users, deniedGroups: groups)
    case .streams: try placeStreams()
    case .joinTask(let namespaces, let range):
      ids = range
      try joinTask(namespaces)
    case .terminal(let takesControl):
      if takesControl { try Terminal.control(0) }
      // So that programs can open it by its name, and nobody else can: the group is tty, which may write to it.
      if let account {
        try FileDescriptor.duplicate(of: 0).setOwner(uid: hostID(account.uid), gid: hostID(5))
      }
    case .boundingSet(let mask):
      for number in Int32(0)..<64 where mask & (1 << UInt64(number)) == 0 {
        // The first that the kernel does not know is behind its last.
        if !(try CurrentProcess.dropFromBoundingSet(number)) { break }
      }
    case .identity:
      try becomeUser()
      // Changing ids makes a process dumpable again: until execve the task could trace us and read what we hold.
      try CurrentProcess.setDumpable(false)
    case .capabilities(let mask, let ambient): try setCapabilities(mask, ambient: ambient)
    case .umask(let mask): CurrentProcess.setUmask(mask)
    case .workingDirectory(let path): try enterWorkingDirectory(path)
    case .noNewPrivileges:
      try CurrentProcess.setNoNewPrivileges()
    case .landlock(let policy, let signals): try restrictFiles(policy, signals: signals)
    case .command(let command):
      if resources.runsFileTool { return }
      program = try findProgram(command)
      if plan.filtersForeignABI { note32BitPrograms() }
    case .gate: try waitForSupervisor()
    case .descriptors:
      // 3 and 4 are the init's; it closes them before the task runs. 5 is the init itself, gone with execve.
      let keepsProgram: Bool = plan.executesInit || resources.runsFileTool
      let last: Int32 = hasCommandSocket ? InTaskInit.commandsDescriptor : keepsProgram ? 5 : 4
      try CurrentProcess.closeDescriptors(from: UInt32(last) + 1)
    case .setuidLock(let isBrokered): try SetuidLock.install(isBrokered: isBrokered, isFileTool: resources.runsFileTool)
    case .seccomp(let logging):
      if let lock = plan.projectLock.program() { try CurrentProcess.installFilter(lock, logging: logging) }
      if isFiltered || plan.isUnconfined { return }
      guard let filter = resources.filter else {
        throw SystemError("seccomp", "", .invalidArgument, advice: "the supervisor has no filter for this task")
      }
      for program in filter.programs { try CurrentProcess.installFilter(program, logging: logging) }
    case .execute(let command, let useInit): try execute(command, useInit: useInit || plan.initTakesCommands)
    case .passToInit(let command, let terminal): try passToInit(command, terminal: terminal)
    }
  }

  /// Enters the namespaces of a running task. A pid namespace takes only new processes: the rest of the plan goes on in
  /// one that is the supervisor's child, like this one, and whose pidfd is handed over.
  private mutating func joinTask(_ namespaces: Namespaces) throws(SystemError) {
    guard let number = resources.joined else {
      throw SystemError("join", "task", .badDescriptor, advice: "the plan is for a command inside a task")
    }
    keepHostAccounts()
    try CurrentProcess.join(try FileDescriptor.duplicate(of: number), namespaces)
    isInRoot = namespaces.contains(.mount)
    guard namespaces.contains(.pid) else { return }
    switch try cloneSibling() {
    case .child: return
    case .parent(_, let handle):
      let socket = UnixSocket(adopting: try FileDescriptor.duplicate(of: reportSocket))
      _ = try socket.send([Report.processKind], descriptors: [handle.descriptor.number], blocking: true)
      exitNow(0)
    }
  }

  private func enterCgroup() throws(SystemError) {
    if resources.isInCgroup { return }
    if resources.joined == nil { try cgroups.ensure(resources.cgroup, limits: plan.limits) }
    try cgroups.attachSelf(resources.cgroup)
  }

  private func apply(_ limit: ResourceLimit) throws(SystemError) {
    let number = limit.resource.rawValue
    let (_, hard) = try CurrentProcess.limit(number)
    do {
      try CurrentProcess.setLimit(number, soft: min(limit.soft, limit.hard), hard: limit.hard)
    } catch {
      // Only CAP_SYS_RESOURCE can raise a hard limit, and not every host gives it to root.
      guard error.errno == .notPermitted else { throw error }
      try CurrentProcess.setLimit(number, soft: min(limit.soft, hard), hard: min(limit.hard, hard))
      let what = "\(limit.resource) \(limit.hard) is above this host's hard limit and was set to \(hard)"
      send(Report(isFailure: false, step: .resourceLimit, errno: error.errno, object: what))
    }
  }

  private mutating func waitForSupervisor() throws(SystemError) {
    let socket = UnixSocket(adopting: try FileDescriptor.duplicate(of: reportSocket))
    let message = try socket.receive(capacity: 8, blocking: true)
    // No bytes: the supervisor died before it wrote down that we exist, and nobody would know of the task.
    guard let message, !message.bytes.isEmpty else { exitNow(126) }

    // This copy may have the number that the init's socket is to get.
    _ = consume socket
    if plan.initTakesCommands { try keepCommandSocket(message.descriptors) }
  }
}
