public import Linux

/// A checked sandbox: the steps in the order in which the child takes them. This file is the one place where the order
/// can be read.
public struct Plan: Sendable, Equatable {
  /// The steps.
  public let steps: [Step]
  /// How many of them, from the first on, name nothing that is this task's alone: a child can take them before there is
  /// a task, and wait.
  public let commonCount: Int
  /// How many of them, from the first on, build what the task is to live in, with the rights that takes. 0: none do.
  let buildingCount: Int
  /// Namespaces that clone3 makes.
  public let cloneNamespaces: Namespaces
  /// Limits of the cgroup.
  public private(set) var limits: CgroupLimits
  /// Whether the in-task init runs and records the task's status. That of a container does not: see `usesImageInit`.
  public let usesInit: Bool
  /// Whether the child expects, with its go, a listening socket on which the init takes commands.
  public private(set) var initTakesCommands: Bool = false
  /// Whether a child that has taken the common steps of another such plan can go on with this one.
  public let canBegin: Bool
  /// Whether "/" becomes a directory of the task's own.
  public let hasOwnRoot: Bool
  /// Whether that directory is a container image.
  let hasImage: Bool
  /// Whether its users are other ids of the host's: what a child makes ahead for such a task is mapped to them.
  let hasOwnIDs: Bool
  /// Whether the task is granted devices. A child that begins ahead for such a task gets its device rules with the task.
  public let hasOwnDevices: Bool
  /// The step that installs the standard filter for system calls; nil: the task does not have that one.
  let filtering: Step?
  /// What the step for the filter installs besides. A child that begins ahead gets it with the task.
  private(set) var projectLock: ProjectLock = .open
  /// Whether that step has nothing else to install.
  private(set) var isUnconfined: Bool = false
  /// Whether its filter is one of the built-in ones and lets 32-bit programs run.
  public let filtersForeignABI: Bool
  /// Of the terminal that a caller attaches to.
  private(set) var terminalSize: TerminalSize?
  /// See `Sandbox.directoryAccount`.
  private(set) var directoryAccount: Account?
  /// See `Sandbox.sharesMounts`.
  public private(set) var sharesMounts: Bool = false

  /// Checks a sandbox and lists its steps.
  ///
  /// - Parameter terminal: gives the task a terminal, and with it the init of a container, which shares its session.
  /// - Throws: SandboxError naming the part that cannot be had, before anything is done.
  public init(_ sandbox: Sandbox, terminal: TerminalSize? = nil) throws(SandboxError) {
    var sandbox: Sandbox = sandbox
    sandbox.applySearchPaths()
    try Self.check(sandbox)
    let common = Self.commonSteps(of: sandbox)
    commonCount = common.count
    var steps = common
    // While /proc is still the host's: afterwards it may be masked.
    if let score = sandbox.oomScoreAdjustment, score != 0 { steps.append(.oomScore(score)) }
    if let path = sandbox.networkNamespace { steps.append(.networkNamespace(path)) }
    if let name = sandbox.hostname { steps.append(.hostname(name)) }
    // In the host's own tree.
    if sandbox.root == nil { steps += sandbox.mounts.map { .mount($0) } }
    if let root = sandbox.root {
      steps += root.image.map { Self.imageSteps(of: sandbox, root, $0) } ?? Self.rootSteps(of: sandbox, root)
    }
    buildingCount = sandbox.root == nil ? 0 : steps.count
    // After the pivot: names are those of the task's own /etc/passwd.
    steps += Self.userSteps(of: sandbox)
    // After the user, whom they belong to.
    if sandbox.mounts.contains(where: \.isGivenToUser) { steps.append(.image(.volumesOfUser)) }
    steps += sandbox.files.map { .file($0) }
    // After the user: the pipes are given to it, so that it can open /dev/stdout.
    steps.append(.streams)
    // The init gives the command one. It needs none itself, and the kernel keeps 3 KB for each.
    let usesInit: Bool = sandbox.usesInit && sandbox.image == nil && terminal == nil
    if !usesInit { steps.append(.session) }
    if sandbox.image?.keepsInputOpen == true { steps.append(.image(.openInput)) }
    if sandbox.image?.hasTerminal == true || terminal != nil { steps.append(.image(.terminal)) }
    // What a task may not use up is not for building it. Only root can raise them.
    steps += sandbox.resourceLimits.map { .resourceLimit($0) }
    steps += try Self.identity(of: sandbox)
    steps.append(.umask(sandbox.umask))
    // What the sandbox was built with is gone before anything follows a path that the job names.
    steps.append(.descriptors)
    // After the ids: the task's own rights decide where it may go and what it may execute.
    steps.append(.workingDirectory(Self.workingDirectory(of: sandbox)))
    if sandbox.noNewPrivileges { steps.append(.noNewPrivileges) }
    if Self.usesLandlock(sandbox) {
      // Where it sees the host's processes, others of its user are among them. Not elsewhere: a command that enters has
      // rules of its own, and could not signal the task.
      steps.append(.landlock(sandbox.landlock, signals: !sandbox.namespaces.contains(.pid)))
    }
    steps.append(.command(sandbox.command))
    steps.append(.gate)
    steps.append(.descriptors)
    // Last: a profile may forbid anything.
    if case .profile = sandbox.seccomp { steps.append(.seccomp(logging: sandbox.logsRefusedCalls)) }
    steps.append(.execute(sandbox.command, useInit: sandbox.usesInit))
    Self.assertOrder(of: steps)
    self.steps = try Self.adaptedToRuntime(steps, of: sandbox, hasTerminal: false)
    cloneNamespaces = sandbox.namespaces.subtracting([.cgroup, .user])
    limits = sandbox.limits
    self.usesInit = usesInit
    terminalSize = terminal
    initTakesCommands = Self.initTakesCommands(in: sandbox)
    directoryAccount = sandbox.directoryAccount
    projectLock = sandbox.projectLock
    sharesMounts = sandbox.sharesMounts && sandbox.root == nil && sandbox.mounts.allSatisfy(\.isPlainBind)
    isUnconfined = sandbox.seccomp == .unconfined
    // The filters that every child has, and the device rules that its cgroup was made with.
    let hasCommonFilter = sandbox.seccomp == .unconfined || sandbox.seccomp == .standard
    let hasCommonDevices = sandbox.limits.devices == DeviceRule.standard
    hasOwnDevices = !sandbox.devices.isEmpty
    // Mounts that the host shares are taken from its tree before a child leaves it.
    let hasPrivateMounts = sandbox.mounts.allSatisfy { $0.propagation == .private }
    canBegin =
      sandbox.root != nil && sandbox.namespaces.isSuperset(of: [.mount, .pid]) && hasCommonFilter && hasCommonDevices
      && hasPrivateMounts && usesInit && sandbox.lowPorts == nil
    hasOwnRoot = sandbox.root != nil
    hasImage = sandbox.image != nil
    hasOwnIDs = sandbox.userNamespace != nil
    filtering = sandbox.seccomp == .standard ? .seccomp(logging: sandbox.logsRefusedCalls) : nil
    filtersForeignABI = sandbox.allowsForeignABI && (sandbox.seccomp == .standard || sandbox.seccomp.isForContainers)
  }

  /// The orders that the sandbox rests on, whichever function adds a step.
  private static func assertOrder(of steps: [Step]) {
    func all(_ earlier: StepName, precede later: StepName) -> Bool {
      !steps.drop { $0.name != later }.contains { $0.name == earlier }
    }

    assert(all(.cgroup, precede: .rootDirectory), "what a root costs is charged to its task")
    assert(all(.mountPropagation, precede: .mount), "no mount of a task may reach the host by accident")
    assert(all(.maskPath, precede: .pivot), "the covers of masked paths lie in the host's tree")
    assert(all(.pivot, precede: .user), "a user's name is that of the task's own /etc/passwd")
    assert(all(.resourceLimit, precede: .identity), "only root can raise a limit")
    assert(all(.noNewPrivileges, precede: .landlock), "without that flag, only a privileged process can use Landlock")
    assert(all(.identity, precede: .command), "the program is looked for with the task's rights")
    assert(steps.contains(.gate) && steps.last?.name == .execute, "nothing is executed before the task is recorded")
  }

  /// What a child does that is to become a task later: the common steps alone.
  public var beginning: Plan { Plan(steps: Array(steps.prefix(commonCount)), of: self) }

  /// The step that joins an existing network namespace; nil: there is none.
  var networkStep: Step? { steps.first { if case .networkNamespace = $0 { true } else { false } } }

  /// Those steps alone that make the root's file system and enter it.
  var rootAlone: Plan {
    let steps = steps.filter { step in
      switch step {
      case .rootDirectory, .chrootEntry, .pivot: true
      default: false
      }
    }
    return Plan(steps: steps, of: self)
  }

  /// The same with other limits of the cgroup.
  func limited(to limits: CgroupLimits) -> Plan {
    var plan = self
    plan.limits = limits
    return plan
  }

  private init(steps: [Step], of plan: Plan) {
    self.steps = steps
    commonCount = steps.count
    buildingCount = 0
    cloneNamespaces = plan.cloneNamespaces
    limits = CgroupLimits()
    usesInit = plan.usesInit
    canBegin = plan.canBegin
    hasOwnRoot = plan.hasOwnRoot
    hasImage = plan.hasImage
    hasOwnIDs = plan.hasOwnIDs
    hasOwnDevices = plan.hasOwnDevices
    filtering = plan.filtering
    filtersForeignABI = plan.filtersForeignABI
  }

  /// Whether a child that has taken another plan's common steps has taken this one's, and makes ahead what this one's task can use.
  public func canGoOn(from beginning: Plan) -> Bool {
    assert(beginning.steps.count == beginning.commonCount, "a waiting child has taken the common steps alone")
    return canBegin && cloneNamespaces == beginning.cloneNamespaces && hasOwnIDs == beginning.hasOwnIDs
      && filtering == beginning.filtering && hasOwnDevices == beginning.hasOwnDevices
      && filtersForeignABI == beginning.filtersForeignABI && steps.prefix(commonCount).elementsEqual(beginning.steps)
  }

  /// What does not depend on whose task it is. /proc and /sys are built where nothing of the task is, and moved later.
  private static func commonSteps(of sandbox: Sandbox) -> [Step] {
    // The cgroup first: everything that follows is charged to it.
    var steps: [Step] = [.signals, .cgroup] + hostCgroups(of: sandbox)
    if sandbox.namespaces.contains(.network) { steps.append(.loopback) }
    // After entering the cgroup: the namespace's root is where its maker is.
    if sandbox.namespaces.contains(.cgroup) { steps.append(.cgroupNamespace) }
    // A task that sees the host's tree sees also what is mounted there later.
    if sandbox.namespaces.contains(.mount) { steps.append(.mountPropagation(slave: sandbox.root == nil)) }
    guard sandbox.root != nil else { return steps }
    // An image's /proc and /sys depend on its options.
    if sandbox.image != nil { return steps + [.image(.leaveHostProfiles)] }
    steps.append(.mountProc)
    steps += MaskedPath.all.filter { !$0.inSys }.map { .maskPath($0) }
    steps += MaskedPath.readOnlyInProc.map { .protectPath($0) }
    // It shows the network of whoever mounts it.
    if sandbox.networkNamespace == nil { steps += sysSteps }
    return steps
  }

  private static func hostCgroups(of sandbox: Sandbox) -> [Step] {
    if let ports = sandbox.lowPorts, let ids = sandbox.userNamespace { return [.lowPorts(ports, root: ids.firstID)] }
    return sandbox.cgroupOverride.map { [.hostCgroups($0)] } ?? []
  }

  static var sysSteps: [Step] {
    [.mountSys] + MaskedPath.all.filter(\.inSys).map { .maskPath($0) } + [.cgroupView]
  }

  private static func rootSteps(of sandbox: Sandbox, _ root: Root) -> [Step] {
    var steps: [Step] = []
    // Made now, because the mounts need it; entered when all is built, because building needs the host's privileges.
    if let range = sandbox.userNamespace { steps.append(.userNamespace(range)) }
    steps.append(.rootDirectory(root.taskDirectory))
    let isNobody = sandbox.staysNobody
    // An upper layer costs more than all other mounts together, so an overlay that cannot be written gets none.
    // Unmounting an overlay with an upper layer also syncs the whole disk. Nearly every host has places for the resolver
    // files, so the child adds that layer for them only where one is missing.
    let placed: [Mount] = sandbox.mounts.filter { mount in
      !((mount.isResolverFile || mount.target.hasSuffix("resolv.conf")) && isNobody && sandbox.userNamespace != nil)
    }
    steps += root.entries.map { entry in
      // A mount of the job's below it may need a place that the host's directory does not have, and a template needs a link.
      let isReadOnly =
        sandbox.cannotWrite(in: entry) && entry.renderedTargets.isEmpty
        && !placed.contains { $0.target.hasPrefix(entry.target + "/") }
      return .chrootEntry(
        entry, layers: root.layersDirectory, readOnly: isReadOnly, reader: sandbox.user ?? "root")
    }
    if sandbox.userNamespace == nil, !isNobody { steps += MaskedPath.ofRoot.map { .maskPath($0) } }
    steps += sandbox.sysctls.map { .sysctl($0) }
    // No privilege is needed then to serve on port 80 of a network that is the task's alone.
    if sandbox.hasOwnNetwork { steps.append(.unprivilegedPorts) }
    // After the settings, which are written through it.
    // Where a task sees the host's processes and is one of their users, some of their files there are its own to write.
    steps.append(.placeProc(readOnly: sandbox.isAmongHostProcesses))
    if sandbox.networkNamespace != nil { steps += sysSteps }
    steps.append(.placeSys)
    steps.append(
      .mountDevices(
        sharedMemoryBytes: sandbox.sharedMemoryBytes, ipc: sandbox.namespaces.contains(.ipc), own: sandbox.devices))
    if sandbox.isRootReadOnly { steps.append(.readOnlyRoot) }
    return steps + lxcfsSteps(of: sandbox) + sandbox.mounts.map { .mount($0) } + [.pivot]
  }

  static func userSteps(of sandbox: Sandbox) -> [Step] {
    guard let user = sandbox.user else { return [] }
    if let image = sandbox.image {
      let denial: ImageStep = .deny(users: sandbox.deniedUserIDs, groups: sandbox.deniedGroupIDs)
      let isDenying: Bool = !sandbox.deniedUserIDs.isEmpty || !sandbox.deniedGroupIDs.isEmpty
      return [.image(.user(user, groups: image.additionalGroups))] + (isDenying ? [.image(denial)] : [])
    }
    return [.user(user, deniedUsers: sandbox.deniedUserIDs, deniedGroups: sandbox.deniedGroupIDs)]
  }

  /// Adds the rules for the devices that the sandbox grants, whose numbers are the host's to say.
  ///
  /// - Throws: when a path is no device node.
  public mutating func addRules(for devices: [DeviceNode]) throws(SystemError) {
    for device in devices {
      if device.isReadOnly && SystemContainer.isHost {
        throw SystemError(
          "grant read-only access to", device.source, .notPermitted,
          advice: "an unprivileged container cannot enforce that: allow writing, or use another node")
      }
      let number: DeviceNumber = try device.confirm(try FileDescriptor.open(device.source, [.path]).status())
      limits.devices?.append(
        DeviceRule(isBlock: number.isBlock, major: number.major, minor: number.minor, isReadOnly: device.isReadOnly))
    }
    // A container may make nodes of the devices that it may open.
    if hasImage { for index in (limits.devices ?? []).indices { limits.devices?[index].allowsNewNodes = true } }
  }

  /// Who the task is. In the user namespace first: entering it changes ids and capabilities. Then the bounding set, while
  /// CAP_SETPCAP is still there; groups before the user, which takes the right to change them.
  static func identity(of sandbox: Sandbox) throws(SandboxError) -> [Step] {
    var steps: [Step] = []
    // Before all of them: a host has little room for compiled filters (net.core.bpf_jit_limit), any task can use it up with
    // filters of its own, and only who is root on the host gets more. What follows are calls that the filter allows.
    if sandbox.refusesSetuid { steps.append(.setuidLock(isBrokered: sandbox.brokersGroupBit)) }
    let hasOnlyLock: Bool = sandbox.seccomp == .unconfined && sandbox.projectLock != .open
    if sandbox.seccomp == .standard || sandbox.seccomp.isForContainers || hasOnlyLock {
      steps.append(.seccomp(logging: sandbox.logsRefusedCalls))
    }
    steps += sandbox.brokerSteps
    if sandbox.userNamespace != nil { steps.append(.enterUserNamespace(allowsOthers: sandbox.allowsUserNamespaces)) }
    let bounding = try sandbox.capabilities.map { names throws(SandboxError) in try Capability.mask(of: names) }
    if let bounding { steps.append(.boundingSet(bounding)) }
    if sandbox.user != nil { steps.append(.identity) }
    if let bounding {
      steps.append(.capabilities(bounding, ambient: try Capability.mask(of: sandbox.ambientCapabilities) & bounding))
    }
    return steps
  }

  static func usesLandlock(_ sandbox: Sandbox) -> Bool {
    guard sandbox.root != nil else { return false }
    return switch sandbox.landlock {
    case .off: false
    case .whereShared:
      // The host's abstract sockets belong to its network, whatever ids a task has.
      sandbox.noNewPrivileges && (sandbox.userNamespace == nil || !sandbox.hasOwnNetwork)
    case .required: true
    }
  }

  /// The steps of a command that is run inside a running task: never with more than the task itself has.
  ///
  /// - Parameters:
  ///   - command: without an environment it gets the task's.
  ///   - user: nil: the task's.
  ///   - throughInit: whether the child is connected to the task's init, which then starts the command.
  public init(running command: Command, in sandbox: Sandbox, user: String?, terminal: Bool, throughInit: Bool = false)
    throws(SandboxError)
  {
    var inner = sandbox
    inner.command = command
    if command.environment.isEmpty { inner.command.environment = sandbox.command.environment }
    if sandbox.image != nil { inner.command.inherit(from: sandbox.command) }
    inner.command.taskDirectory = sandbox.command.taskDirectory
    inner.user = user ?? sandbox.user
    inner.applySearchPaths()
    try Self.check(inner)
    steps =
      try throughInit
      ? Self.stepsThroughInit(of: inner, terminal: terminal) : Self.stepsToEnter(inner, terminal: terminal)
    commonCount = 0
    buildingCount = 0
    canBegin = false
    hasOwnDevices = !sandbox.devices.isEmpty
    cloneNamespaces = []
    limits = sandbox.limits
    usesInit = false
    hasOwnRoot = sandbox.root != nil
    hasImage = sandbox.image != nil
    hasOwnIDs = sandbox.userNamespace != nil
    filtering = nil
    filtersForeignABI = false
    projectLock = sandbox.projectLock
    isUnconfined = sandbox.seccomp == .unconfined
    directoryAccount = inner.user == sandbox.user ? sandbox.directoryAccount : nil
  }

  /// The steps of a child that becomes the command itself.
  private static func stepsToEnter(_ sandbox: Sandbox, terminal: Bool) throws(SandboxError) -> [Step] {
    var steps: [Step] = [.signals, .cgroup] + Self.hostCgroups(of: sandbox)
    steps.append(.oomScore(sandbox.oomScoreAdjustment ?? 0))
    if sandbox.image != nil { steps.append(.image(.leaveHostProfiles)) }
    // The user namespace comes with the identity: until then the host's privileges are needed.
    let namespaces = sandbox.networkNamespace == nil ? sandbox.namespaces : sandbox.namespaces.union(.network)
    if !namespaces.isEmpty { steps.append(.joinTask(namespaces, sandbox.userNamespace)) }
    steps.append(.session)
    steps += Self.userSteps(of: sandbox)
    steps.append(.streams)
    if terminal { steps.append(.terminal(takesControl: true)) }
    steps += sandbox.resourceLimits.map { .resourceLimit($0) }
    steps += try Self.identity(of: sandbox)
    steps += [.umask(sandbox.umask), .descriptors]
    steps.append(.workingDirectory(Self.workingDirectory(of: sandbox)))
    if sandbox.noNewPrivileges { steps.append(.noNewPrivileges) }
    if Self.usesLandlock(sandbox) {
      // Where it sees the host's processes, others of its user are among them. Not elsewhere: a command that enters has
      // rules of its own, and could not signal the task.
      steps.append(.landlock(sandbox.landlock, signals: !sandbox.namespaces.contains(.pid)))
    }
    steps += [.command(sandbox.command), .descriptors]
    if case .profile = sandbox.seccomp { steps.append(.seccomp(logging: sandbox.logsRefusedCalls)) }
    steps.append(.execute(sandbox.command, useInit: false))
    return try adaptedToRuntime(steps, of: sandbox, hasTerminal: terminal)
  }

  static func workingDirectory(of sandbox: Sandbox) -> String {
    sandbox.command.workingDirectory ?? (sandbox.root == nil ? sandbox.command.taskDirectory ?? "/" : "/")
  }

  private static func check(_ sandbox: Sandbox) throws(SandboxError) {
    let command = sandbox.command
    if command.name.isEmpty { throw SandboxError("command", "", "name a program") }
    try checkText("command", command.name)
    for (index, text) in command.arguments.enumerated() { try checkText("arguments[\(index)]", text) }
    for line in command.environment {
      try checkText("environment", line)
      guard let equals = line.utf8.firstIndex(of: UInt8(ascii: "=")), equals != line.utf8.startIndex else {
        throw SandboxError("environment", line, "must be NAME=value")
      }
    }
    if let directory = command.workingDirectory { try checkPath("workingDirectory", directory) }
    if let name = sandbox.hostname, name.isEmpty || name.utf8.count > 64 || name.utf8.contains(0) {
      throw SandboxError("hostname", name, "must have 1 to 64 bytes")
    }
    if let path = sandbox.networkNamespace { try checkPath("networkNamespace", path) }
    if let score = sandbox.oomScoreAdjustment, !(0...1000).contains(score) {
      throw SandboxError("oomScoreAdjustment", "\(score)", "must be between 0 and 1000")
    }
    if let memory = sandbox.limits.memoryBytes, memory < 512 << 10 {
      throw SandboxError("limits.memoryBytes", "\(memory)", "no program starts with less than 512 KiB")
    }
    if let user = sandbox.user { try checkText("user", user) }
    if let override = sandbox.cgroupOverride, sandbox.root != nil {
      throw SandboxError("cgroupOverride", "\(override)", "a task with a root of its own has groups of its own")
    }
    if sandbox.namespaces.contains(.user) {
      throw SandboxError("namespaces", "user", "give the range of ids in userNamespace instead")
    }
    if sandbox.namespaces.contains(.network), let path = sandbox.networkNamespace {
      throw SandboxError("networkNamespace", path, "a task cannot both join a network namespace and have a new one")
    }
    if let group = sandbox.networkGroup, group.isEmpty || !sandbox.namespaces.contains(.network) {
      throw SandboxError("networkGroup", group, "names the sharers of a network namespace: ask for one")
    }
    try checkIDs(sandbox)
    if sandbox.usesInit && !sandbox.namespaces.contains(.pid) {
      throw SandboxError("usesInit", "true", "the init is PID 1 of a pid namespace: ask for one or switch the init off")
    }
    // The container filter is installed while the child still has CAP_SYS_ADMIN.
    if sandbox.seccomp != .unconfined && !sandbox.seccomp.isForContainers && !sandbox.noNewPrivileges {
      throw SandboxError("noNewPrivileges", "false", "a system call filter needs it: switch both off or none")
    }
    if sandbox.landlock == .required && !sandbox.noNewPrivileges {
      throw SandboxError("noNewPrivileges", "false", "Landlock needs it: switch both off or none")
    }
    for name in sandbox.ambientCapabilities where Capability.number(of: name) == nil {
      throw SandboxError("ambientCapabilities", name, "no such capability; see capabilities(7) for the names")
    }
    if case .profile(let text) = sandbox.seccomp { _ = try SeccompProfile(json: text) }
    for sysctl in sandbox.sysctls { try check(sysctl, sandbox) }
    try checkRoot(sandbox)
  }

  private static func checkIDs(_ sandbox: Sandbox) throws(SandboxError) {
    guard let range = sandbox.userNamespace else { return }
    let text = "\(range.firstID)+\(range.count)"
    if range.firstID < 65536 {
      throw SandboxError("userNamespace", text, "the range must not hold ids of the host's users, 0 to 65535")
    }
    if range.count < 65536 || UInt64(range.firstID) + UInt64(range.count) > UInt64(UInt32.max) {
      throw SandboxError("userNamespace", text, "a range has 65536 ids or more, below 4294967295")
    }
    if let high = range.hostRanges.dropFirst().first, high.lowerBound < 65536 || high.upperBound > UInt64(UInt32.max) {
      throw SandboxError("userNamespace", "\(high)", "the high range must lie between 65536 and 4294967294")
    }
    if sandbox.root == nil {
      throw SandboxError("userNamespace", text, "a user namespace needs a root file system of the task's own")
    }
    if sandbox.user == nil { throw SandboxError("user", "", "a task in a user namespace needs a user, e.g. root") }
  }

  /// Only settings that belong to a namespace of the task's own: any other would be the host's.
  private static func check(_ sysctl: Sysctl, _ sandbox: Sandbox) throws(SandboxError) {
    let letters = sysctl.name.utf8.allSatisfy {
      ($0 >= 97 && $0 <= 122) || ($0 >= 65 && $0 <= 90) || ($0 >= 48 && $0 <= 57) || [45, 46, 95, 47].contains($0)
    }
    let parts = sysctl.name.split(omittingEmptySubsequences: false) { $0 == "." || $0 == "/" }
    guard letters, parts.allSatisfy({ !$0.isEmpty }) else {
      throw SandboxError("sysctls", sysctl.name, "must be a name like net.core.somaxconn")
    }
    try checkText("sysctls", sysctl.value)
    if sysctl.value.isEmpty { throw SandboxError("sysctls", sysctl.name, "has no value") }
    let isNetwork = sysctl.name.hasPrefix("net.")
    let ipcNames: Set = [
      "kernel.msgmax", "kernel.msgmnb", "kernel.msgmni", "kernel.sem", "kernel.shmall", "kernel.shmmax",
      "kernel.shmmni", "kernel.shm_rmid_forced",
    ]
    let isIPC = ipcNames.contains(sysctl.name) || sysctl.name.hasPrefix("fs.mqueue.")
    guard isNetwork || isIPC else {
      throw SandboxError(
        "sysctls", sysctl.name,
        "is the whole host's: only net.*, fs.mqueue.* and the System V IPC settings are a task's"
      )
    }
    if isNetwork && !sandbox.hasOwnNetwork {
      throw SandboxError("sysctls", sysctl.name, "needs a network namespace: the task uses the host's network")
    }
    if isIPC && !sandbox.namespaces.contains(.ipc) {
      throw SandboxError("sysctls", sysctl.name, "needs an IPC namespace: the task uses the host's")
    }
    if sandbox.root == nil { throw SandboxError("sysctls", sysctl.name, "needs a root of the task's own") }
  }

  private static func checkRoot(_ sandbox: Sandbox) throws(SandboxError) {
    for (index, mount) in sandbox.mounts.enumerated() {
      if case .bind(let source) = mount.source { try checkPath("mounts[\(index)].source", source) }
      if case .rootPath(let source) = mount.source { try checkPath("mounts[\(index)].source", source) }
      try checkTarget("mounts[\(index)].target", mount.target, inImage: sandbox.image != nil, isMount: true)
      if let layer = mount.overlayLayer { try checkPath("mounts[\(index)].overlayLayer", layer) }
      if mount.propagation == .shared && (sandbox.userNamespace != nil || mount.hasTaskIDs) {
        throw SandboxError(
          "mounts[\(index)].propagation", mount.target, "only tasks with host ids share mounts with the host")
      }
    }
    guard let root = sandbox.root else {
      if let mount = sandbox.mounts.first, !sandbox.namespaces.contains(.mount) {
        throw SandboxError("mounts", mount.target, "mounts need a mount namespace of the task's own")
      }
      if let file = sandbox.files.first {
        throw SandboxError("files", file.path, "files need a root file system of the task's own")
      }
      if let device = sandbox.devices.first {
        throw SandboxError("devices", device.target, "devices need a root file system of the task's own")
      }
      if sandbox.namespaces.contains(.pid) {
        throw SandboxError("namespaces", "pid", "a pid namespace needs a root of its own, for its /proc")
      }
      return
    }
    if !sandbox.namespaces.contains(.mount) {
      throw SandboxError("root", root.taskDirectory, "needs a mount namespace")
    }
    if let directory = sandbox.lxcfsDirectory { try checkPath("lxcfs_dir", directory) }
    try checkPath("root.taskDirectory", root.taskDirectory)
    try checkPath("root.layersDirectory", root.layersDirectory)
    if root.layersDirectory == root.taskDirectory || root.layersDirectory.hasPrefix(root.taskDirectory + "/") {
      throw SandboxError("root.layersDirectory", root.layersDirectory, "must lie outside the task directory")
    }
    for layer in root.image?.layers ?? [] { try checkPath("root.image.layers", layer) }
    for entry in root.entries {
      try checkPath("root.entries.source", entry.source)
      for path in entry.snapshots.values { try checkPath("root.entries.snapshots", path) }
      for path in entry.writableDirectories { try checkPath("root.entries.writableDirectories", path) }
      for path in entry.renderedTargets { try checkTarget("root.entries.renderedTargets", path) }
      for path in entry.hiddenTargets { try checkTarget("root.entries.hiddenTargets", path) }
      try checkTarget("root.entries.target", entry.target)
    }
    for (index, file) in sandbox.files.enumerated() {
      try checkTarget("files[\(index)].path", file.path)
      if file.content.count > 1 << 20 {
        throw SandboxError("files[\(index)]", file.path, "is longer than 1 MiB: put it into the task's directory")
      }
    }
    for (index, device) in sandbox.devices.enumerated() {
      try checkPath("devices[\(index)].source", device.source)
      try checkPath("devices[\(index)].target", device.target)
      // A driver may make a node for the task alone, where no task can reach it.
      let isTheDrivers: Bool = Files.parent(of: device.source) == sandbox.root?.layersDirectory
      guard device.source.hasPrefix("/dev/") || isTheDrivers, device.target.hasPrefix("/dev/") else {
        throw SandboxError("devices[\(index)]", device.source, "devices lie below /dev, on the host and in the task")
      }
      let path: [String] = device.target.dropFirst(5).pathSegments.map(String.init)
      if path.count == 1 && Templates.nodeNames.contains(path[0]) { continue }
      if path.first.map(Templates.deviceNames.contains) ?? true {
        throw SandboxError("devices[\(index)].target", device.target, "is the runtime's: choose another name")
      }
    }
  }

  private static func checkText(_ field: @autoclosure () -> String, _ text: String) throws(SandboxError) {
    if text.utf8.contains(0) {
      throw SandboxError(field(), text.split(separator: "\0").first.map(String.init) ?? "", "contains a NUL byte")
    }
  }

  /// The parts of a path as the kernel sees them, in bytes: a start checks some thirty paths, twice, and to find the
  /// characters of a text took longer than everything else that is checked.
  private static func components(of path: String) -> [Substring.UTF8View] {
    path.utf8.split(separator: UInt8(ascii: "/"))
  }

  private static func checkPath(_ field: @autoclosure () -> String, _ path: String) throws(SandboxError) {
    try checkText(field(), path)
    if path.utf8.first != UInt8(ascii: "/") { throw SandboxError(field(), path, "must be an absolute path") }
    if components(of: path).contains(where: { $0.elementsEqual("..".utf8) }) {
      throw SandboxError(field(), path, "must not contain \"..\"")
    }
    if path.utf8.count > 3000 { throw SandboxError(field(), path, "is too long") }
  }

  /// - Parameter inImage: containers may have mounts in /sys and /dev, and on some files of /proc.
  private static func checkTarget(
    _ field: @autoclosure () -> String, _ path: String, inImage: Bool = false, isMount: Bool = false
  ) throws(SandboxError) {
    try checkPath(field(), path)
    let components = components(of: path)
    if components.contains(where: { $0.elementsEqual(".".utf8) }) {
      throw SandboxError(field(), path, "must not contain \".\"")
    }
    guard let first = components.first else {
      throw SandboxError(field(), path, "the root itself cannot be mounted over")
    }
    // It holds nothing of the runtime's.
    if isMount && components.starts(with: ["dev", "shm"], by: { $0.elementsEqual($1.utf8) }) { return }
    if inImage && ImageRoot.replaceableInProc.contains(path) { return }
    if (inImage ? ["proc"] : ["proc", "sys", "dev"]).contains(where: { first.elementsEqual($0.utf8) }) {
      throw SandboxError(field(), path, "/proc, /sys and /dev are the runtime's: choose another place")
    }
  }
}
