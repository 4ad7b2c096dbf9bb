internal import Async
internal import Codec
internal import Isolation
internal import Linux
internal import Supervisor

/// How a driver with isolated tasks turns a start request into a sandbox.
struct IsolatedTasks: Sendable {
  let settings: IsolationSettings

  /// The request with all that must be looked up on the host before its sandbox can be made.
  func surveyed(_ task: TaskStart, _ config: IsolationConfig) async throws(DriverError) -> TaskStart {
    try await task.withAccounts(deniedUsers: settings.deniedUsers)
      .surveyed(config, allowsHostIDs: settings.allowsHostIDs)
  }

  /// The sandbox of a task: everything that isolates it, as a value.
  func sandbox(for task: TaskStart, command: Command, config: IsolationConfig) throws(DriverError) -> Sandbox {
    var command = command
    command.environment = task.environment
    command.workingDirectory = config.workingDirectory
    var sandbox = Sandbox(command: command)
    sandbox.root = Root(
      taskDirectory: task.directories.task, layersDirectory: task.directories.layers, entries: entries(for: config))
    sandbox.isRootReadOnly = config.isRootReadOnly
    sandbox.user = try user(of: task)
    // A narrowed root may lack the /etc/passwd that defines the user.
    let needsAccount: Bool = config.chroot != nil && !Self.namesNobody(task.user)
    sandbox.directoryAccount = needsAccount ? task.hostAccount : task.directoryAccount
    sandbox.userNamespace = try userIDs(of: task, config).range
    let writesLogs = sandbox.userNamespace != nil || !mayActAsRoot(task, config)
    // A mount of its own, so that it cannot be renamed. Its sticky bit and the owner of the supervisor's files protect
    // those from every task but one with the rights of the host's root.
    sandbox.mounts =
      [
        .bind(task.directories.shared, at: "/alloc", hasTaskIDs: true),
        .bind(task.directories.logs, at: "/alloc/logs", readOnly: !writesLogs, hasTaskIDs: true),
      ]
    sandbox.joinNetwork(of: task)
    sandbox.mounts += config.mounts
    if task.directories.secretsMount != nil {
      sandbox.mounts.insert(Mount(source: .handedOver, target: "/secrets", attributes: [.noExecute]), at: 0)
    }
    sandbox.sysctls = config.sysctls
    sandbox.namespaces.subtract(config.hostNamespaces)
    sandbox.capabilities = config.capabilities
    sandbox.ambientCapabilities += config.addedCapabilities.filter { !sandbox.ambientCapabilities.contains($0) }
    sandbox.ambientCapabilities.removeAll { !config.capabilities.contains($0) }
    sandbox.seccomp = config.seccomp
    grantRights(to: &sandbox, task, config)
    sandbox.logsRefusedCalls = config.logsRefusedCalls
    let hasProfile: Bool = if case .profile = sandbox.seccomp { true } else { false }
    sandbox.allowsForeignABI = settings.allows32BitPrograms ?? !hasProfile
    sandbox.noNewPrivileges = config.noNewPrivileges
    sandbox.usesInit = config.usesInit
    sandbox.oomScoreAdjustment = config.oomScoreAdjustment
    sandbox.resourceLimits += config.resourceLimits
    sandbox.mounts += task.volumes.map { $0.mount(hasTaskIDs: sandbox.userNamespace != nil) }
    sandbox.devices = task.devices
    sandbox.searchPaths = task.searchPaths
    // What is denied are host ids: those of the allocation's own range are nobody's.
    if sandbox.userNamespace == nil {
      sandbox.deniedUserIDs = settings.deniedUserIDs
      sandbox.deniedGroupIDs = settings.deniedGroupIDs
      try refuseRightsOfRoot(to: task, config)
      gate(of: task, config).enforce(on: &sandbox)
    }
    sandbox.deniedUserIDs += try idsOfDeniedUsers() + task.deniedUserIDs.map { $0...$0 }
    if writesLogs && sandbox.userNamespace == nil {
      // The job's own /etc/passwd may give its user any id.
      if !sandbox.deniedUserIDs.contains(0...0) { sandbox.deniedUserIDs.append(0...0) }
      sandbox.deniedUserIDs.append(LogFiles.owner...LogFiles.owner)
    }
    sandbox.limits = try limits(of: task, config)
    sandbox.sharedMemoryBytes = config.sharedMemoryBytes ?? task.resources.sharedMemoryBytes
    return sandbox
  }

  /// The node's `chroot_env`, as far as the job wants it. An entry of which it wants parts is whole until `Root.narrow`.
  func entries(for config: IsolationConfig) -> [ChrootEntry] {
    let offered: [ChrootEntry] = settings.chroot.map { ChrootEntry($0.source, $0.target.normalizedPath) }
    guard let paths = config.chroot else { return offered }
    return offered.filter { entry in paths.contains { entry.target.isWithin($0) || offered.holder(of: $0) == entry } }
  }

  func limits(of task: TaskStart, _ config: IsolationConfig) throws(DriverError) -> CgroupLimits {
    var limits: CgroupLimits = task.resources.cgroupLimits
    limits.pids = settings.pidsLimit
    limits.ioWeight = config.ioWeight
    limits.hugePages = config.hugePages
    if config.hasHardCPULimit { limits.cpuQuotaMicroseconds = try task.cpuQuota() }
    if task.isStrict { limits.boundProcessesByMemory() }
    return limits
  }

  /// The host ids that a task gets, nil for the host's own, and what users are told.
  func userIDs(
    of task: TaskStart, _ config: IsolationConfig
  ) throws(DriverError) -> (range: UserNamespace?, notes: [String]) {
    var choice = UserIDChoice(
      for: task, hostProblem: settings.userNamespaceProblem, allowsHostIDs: settings.allowsHostIDs)
    switch config.userIDs {
    case .host: choice.request = "userns = \"host\""
    case .require:
      if let obstacle = choice.obstacle {
        throw DriverError(.unsupported, "userns = \"require\" of task \"\(task.taskName)\": \(obstacle)")
      }
      choice.refusal = "which userns = \"require\" rules out"
    case .auto:
      let writable: Mount? = config.mounts.first { mount in
        if case .bind = mount.source { return !mount.attributes.contains(.readOnly) }
        return false
      }
      choice.need =
        task.hostIDsReason ?? writable.map { "\($0.target) is a directory of the host that it may write to" }
    }
    choice.accountIDs = Self.ids(of: task)
    choice.possibleIDs = (task.config["args"]?.arrayValue ?? []).flatMap { NamedIDs.all(in: $0.stringValue ?? "") }
    choice.wish = Self.hostCapability(in: config).map(Capability.reasonForHostIDs) ?? wishForOwnersInRoot(of: task)
    let accountIDs: [UInt32] = choice.accountIDs
    choice.isDeniedOnHost =
      (settings.deniedUsers.contains("root") && !Self.rightsOfRoot(in: config).isEmpty)
      || (settings.deniedUserIDs + settings.deniedGroupIDs).contains { accountIDs.contains(where: $0.contains) }
    let gate: HostNamespaceGate = gate(of: task, config)
    choice.objection = AllowedModes.keys(of: gate.withheld).first.map(AllowedModes.refusalOfHostIDs(with:))
    let (range, notes): (UserNamespace?, [String]) = try choice.decide()
    return (range, range == nil ? notes + gate.notes : notes)
  }

  private func gate(of task: TaskStart, _ config: IsolationConfig) -> HostNamespaceGate {
    let isNobody: Bool =
      Self.namesNobody(task.user) && config.noNewPrivileges && Self.rightsOfRoot(in: config).isEmpty
    return HostNamespaceGate(config, settings, isNobody: isNobody)
  }

  /// The user and group ids of a task's user, as far as the host knows them.
  private static func ids(of task: TaskStart) -> [UInt32] {
    if task.user.isEmpty || task.user == "nobody" { return [65534] }
    return NamedIDs.all(in: task.user) + (task.hostAccount.map { [$0.uid, $0.gid] + $0.groups } ?? [])
  }

  private static func hostCapability(in config: IsolationConfig) -> String? {
    Capability.overHost(config.addedCapabilities, seesHostProcesses: !config.privatePIDs)
  }

  /// Opens the walls that would leave the task's options without effect.
  private func grantRights(to sandbox: inout Sandbox, _ task: TaskStart, _ config: IsolationConfig) {
    guard sandbox.userNamespace != nil else {
      let overHost: String? = Capability.overHost(config.addedCapabilities, seesHostProcesses: false)
      // That filter has the calls and sockets of the capabilities.
      if overHost != nil && sandbox.seccomp == .standard { sandbox.seccomp = .container }
      // Landlock forbids mounting.
      if config.addedCapabilities.contains("sys_admin") { sandbox.landlock = .off }
      return
    }
    if config.seccomp == .standard && config.addedCapabilities.contains("sys_ptrace") { sandbox.seccomp = .container }
    sandbox.allowsUserNamespaces = config.seccomp == .unconfined
    guard !sandbox.hasOwnNetwork, config.capabilities.contains("net_bind_service") else { return }
    // Not for all others, because a task with the program cannot take a spare child.
    let declaresOne: Bool = task.lowPorts?.own.isEmpty == false
    if declaresOne || Self.ids(of: task).first == 0 || config.addedCapabilities.contains("net_bind_service") {
      sandbox.lowPorts = task.lowPorts
      sandbox.lowPorts?.isForAllUsers = true
    }
  }

  /// What users are told when a task is started.
  func notes(of task: TaskStart, _ config: IsolationConfig) throws(DriverError) -> [String] {
    let unknown: [String] = (config.chroot ?? []).filter { path in
      !settings.chroot.contains { $0.target.isWithin(path) || path.isWithin($0.target) }
    }
    let offered: String = settings.chroot.map(\.target).joined(separator: ", ")
    return try userIDs(of: task, config).notes
      + unknown.map { "chroot_env: \($0) is none of this node's entries (\(offered))" }
  }

  /// Capabilities by which any user of the host can become root, or do with root's files what root can.
  private static let rightsOfRoot = [
    "chown", "dac_override", "dac_read_search", "fowner", "fsetid", "setfcap", "setgid", "setuid",
  ]

  private static func rightsOfRoot(in config: IsolationConfig) -> [String] {
    config.addedCapabilities.filter { name in
      rightsOfRoot.contains { Capability.number(of: $0) == Capability.number(of: name) }
    }
  }

  /// Whether a task with the host's ids may be root, or do with files what root can.
  private func mayActAsRoot(_ task: TaskStart, _ config: IsolationConfig) -> Bool {
    if !config.noNewPrivileges || !Self.rightsOfRoot(in: config).isEmpty { return true }
    if task.user.isEmpty || settings.deniedUsers.contains("root") { return false }
    // A user that the host does not know is defined by the job.
    return (task.hostAccount?.uid ?? 0) == 0
  }

  /// The default of `allow_caps` has most of them, which is harmless among ids of an allocation's own. With the host's a
  /// job would get around the denylist by them.
  private func refuseRightsOfRoot(to task: TaskStart, _ config: IsolationConfig) throws(DriverError) {
    guard settings.deniedUsers.contains("root") else { return }
    let names = Self.rightsOfRoot(in: config)
    if names.isEmpty { return }
    throw DriverError(
      .configuration,
      "cap_add of task \"\(task.taskName)\" (\(names.joined(separator: ", "))) together with the host's user ids makes it as "
        + "good as root, who is on this node's user.denylist: let it have ids of its own (userns = \"require\")")
  }

  /// The ids of the users on the denylist: a job may name a user by its id, too.
  private func idsOfDeniedUsers() throws(DriverError) -> [ClosedRange<UInt32>] {
    var ids: [ClosedRange<UInt32>] = settings.deniedUsers.contains("root") ? [0...0] : []
    let others = settings.deniedUsers.filter { !IsolationSettings.defaultDeniedUsers.contains($0) }
    if others.isEmpty { return ids }
    let accounts: Accounts
    do throws(SystemError) { accounts = Accounts(passwd: try Files.read("/etc/passwd"), group: []) } catch {
      // Without the file there are no such users. Any other failure would let a task have a denied id.
      if error.errno == .noSuchFile { return ids }
      throw DriverError(.system, "look up the users of user.denylist: \(error)")
    }
    ids += others.compactMap { accounts.account($0) }.map { $0.uid...$0.uid }
    return ids
  }

  func user(of task: TaskStart) throws(DriverError) -> String {
    let user = task.user.isEmpty ? "nobody" : task.user
    let names: [String?] = [String(user.prefix { $0 != ":" }), task.directoryAccount?.name]
    if settings.deniedUsers.contains(where: { names.contains($0) }) {
      throw DriverError(
        .configuration,
        "user \"\(user)\" of task \"\(task.taskName)\" is on this node's user.denylist: choose another user, or change "
          + "that client option")
    }
    return user
  }
}

extension TaskStart {
  /// The quota of `cpu_hard_limit`.
  func cpuQuota() throws(DriverError) -> UInt64 {
    guard let quota = resources.cpuQuotaMicroseconds else {
      throw DriverError(
        .unsupported,
        "cpu_hard_limit of task \"\(taskName)\": this node does not know how fast its cores are: set "
          + "client { cpu_total_compute } or leave the limit out")
    }
    return quota
  }
}

extension TaskLimits {
  /// Programs that check the free space of /dev/shm get this much from Nomad and Docker.
  private static let leastSharedMemoryBytes: Int = 64 << 20

  /// The default of `Sandbox.sharedMemoryBytes`. Its pages count as the task's memory, so it needs no lower limit than that.
  var sharedMemoryBytes: UInt64 { memoryBytes > 0 ? UInt64(max(memoryBytes, Self.leastSharedMemoryBytes)) : 0 }

  /// In the words of the sandbox.
  var cgroupLimits: CgroupLimits {
    var limits = CgroupLimits()
    limits.cpuShares = UInt64(clamping: min(max(cpuMHz, 2), 262_144))
    limits.memoryBytes = memoryBytes > 0 ? UInt64(memoryBytes) : nil
    limits.memoryReservationBytes = memoryReservationBytes > 0 ? UInt64(memoryReservationBytes) : nil
    limits.oomKillsAll = oomKillsTask
    limits.cpus = cores.isEmpty ? nil : cores
    return limits
  }

  /// The task's part of 100 ms on a core, at least 1 ms, which is the least that the kernel takes; nil when it is not
  /// known what part that is.
  var cpuQuotaMicroseconds: UInt64? {
    guard coreMHz > 0, cpuMHz > 0 else { return nil }
    return max(UInt64(cpuMHz) * 100_000 / UInt64(coreMHz), 1000)
  }
}
