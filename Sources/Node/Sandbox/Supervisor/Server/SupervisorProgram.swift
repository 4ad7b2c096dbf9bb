internal import Isolation
internal import Linux

/// The program `serai-supervisor`.
public enum SupervisorProgram {
  /// Runs with command line arguments (the program's name first) until it is told to end; returns the exit code.
  public static func run(_ arguments: [String]) -> Int32 {
    if arguments.first == Command.fileToolName { return FileTool.run(Array(arguments.dropFirst())) }
    if arguments.count == 4, arguments[1] == "-drain" {
      return FIFODrain.run(output: arguments[2], errors: arguments[3])
    }
    var options: Options
    do {
      options = try Options(Array(arguments.dropFirst()))
    } catch {
      log("\(error)")
      return 2
    }
    do {
      return try run(&options)
    } catch {
      log("\(error)")
      return 1
    }
  }

  private static func run(_ options: inout Options) throws(SystemError) -> Int32 {
    if CgroupPath.isScope(options.cgroup), options.image == nil { try ServiceEscape.enterScope(options.cgroup) }
    if !options.isInherited && !options.staysInForeground && options.image == nil {
      // The caller waits for this process; the supervisor is its child and belongs to nobody.
      if case .parent = try cloneProcess(namespaces: []) { return 0 }
      // Fails only for a leader of a session, which a new child is not.
      try CurrentProcess.newSession()
    }
    try hideProgramFile(&options)
    CurrentProcess.setUmask(0o022)
    // Eight descriptors a task: as many as this host allows.
    let resource: Int32 = ResourceLimit.Resource.openFiles.rawValue
    let files: UInt64 = ResourceLimit.inheritedOpenFiles(ofHardLimit: try CurrentProcess.limit(resource).hard)
    try CurrentProcess.setLimit(resource, soft: files, hard: files)
    // Whoever started us may ignore signals that tasks must not ignore.
    CurrentProcess.resetSignalDispositions()
    CurrentProcess.ignoreBrokenPipes()
    try CurrentProcess.changeDirectory("/")
    // Tasks must not be able to read our descriptors or memory, also those that run as root with host ids.
    try CurrentProcess.setDumpable(false)

    let runtime = RuntimeDirectory(path: options.runtime)
    try runtime.prepare()
    let lock: FileDescriptor
    let listener: UnixSocket
    if let inherited = options.inherited {
      lock = FileDescriptor(adopting: inherited.lock)
      try lock.setCloseOnExec(true)
      let socket = FileDescriptor(adopting: inherited.listener)
      try socket.setCloseOnExec(true)
      listener = UnixSocket(adopting: socket)
    } else {
      lock = try FileDescriptor.open(runtime.lockPath, [.readWrite, .create])
      do {
        try lock.lock()
      } catch {
        if error.errno == .wouldBlock {
          log("another supervisor serves \(options.runtime): ending")
          return 0
        }
        throw error
      }
      // Only the holder of the lock gets here: a socket that is there belongs to a dead one.
      try Files.remove(runtime.socketPath)
      listener = try UnixSocket.listen(at: runtime.socketPath)
    }
    let cgroups = try CgroupLayout.ofThisHost().driver
    try Templates.prepare(at: runtime.templatesPath, cgroups: cgroups)
    try cgroups.prepareParent(options.cgroup)
    try cgroups.prepareParent("\(options.cgroup)/task")
    HostNumbers.raise(log: log)
    // Each task has its limit, but many of them could still take every number that the host has for processes.
    if let count = processesForTasks() { try cgroups.limitProcesses(in: "\(options.cgroup)/task", to: count) }
    var own = CgroupLimits()
    own.pids = nil
    own.devices = nil
    // A reserve of its own: tasks that take all they can must not starve whoever ends them.
    own.cpuShares = 4096
    own.memoryReservationBytes = 16 << 20
    try cgroups.ensure("\(options.cgroup)/supervisor", limits: own)
    do {
      try Files.writeControl("/proc/self/oom_score_adj", "-900")
    } catch {
      log("cannot protect the supervisor from the OOM killer: \(error), ignoring")
    }
    // While there is one thread.
    try cgroups.attachSelf("\(options.cgroup)/supervisor")
    do {
      try ServiceEscape.leaveUnit(for: options.cgroup, cgroups: cgroups)
    } catch {
      log("tasks may be killed with the agent's service unless it has KillMode=process: \(error), ignoring")
    }

    let server = try SupervisorServer(
      runtime: runtime, cgroups: cgroups, cgroupName: options.cgroup, executable: options.executable,
      idleLimitNanoseconds: options.idleMilliseconds * 1_000_000, listener: listener, lock: lock)
    try server.adoptTasks()
    // Most supervisors have nothing to do for most of the time: they keep what their loop needs.
    ProcessMemory.giveBack()
    if let next = try server.run() { try become(next, server, options) }
    return 0
  }

  /// What of the host's process numbers all tasks together may have: a tenth, and 1,024 at least, are left for the host.
  /// nil where the host does not say how many it has, or has too few to share.
  private static func processesForTasks() -> UInt64? {
    let limits = ["pid_max", "threads-max"].compactMap { name in
      (try? Files.readText("/proc/sys/kernel/\(name)")).flatMap { UInt64($0.prefix { $0.isNumber }) }
    }
    guard let most = limits.min(), most > 4096 else { return nil }
    return most - max(most / 10, 1024)
  }

  /// Executes this program once more, from a mount of its file that is attached nowhere, read-only and, once it runs,
  /// noexec.
  ///
  /// Processes that enter a task run this program until their execve, and `#!/proc/self/exe` as a task's command names
  /// it (the class of CVE-2019-5736): the kernel then refuses to execute it, to root as well, the file cannot be written
  /// to through the link, and the link does not tell where the file lies. Unlike a copy in memory this costs none.
  private static func hideProgramFile(_ options: inout Options) throws(SystemError) {
    do {
      if let number = options.image {
        let image: FileDescriptor = FileDescriptor(adopting: number)
        // mount(2) cannot change a detached mount: there the file stays executable, and is still read-only.
        if MountTree.hasMountSetattr { try DetachedMount.set(.noExecute, mountOf: image) }
        options.image = nil
        return
      }
      let image = try DetachedMount.clone(path: "/proc/self/exe", recursive: false)
      try image.set(.readOnly)
      let file = image.intoDescriptor()
      try file.setCloseOnExec(false)
      try CurrentProcess.execute(
        .file(file.number),
        arguments: ["serai-supervisor"] + options.arguments
          + ["-executable", options.executable, "-image", "\(file.number)"],
        environment: ["PATH=/usr/sbin:/usr/bin:/sbin:/bin"])
    } catch {
      throw SystemError(
        "hide the program's file from tasks", options.executable, error.errno,
        advice: "\(error.operation) failed: the supervisor needs root and Linux 5.10")
    }
  }

  /// Replaces this program in place: same process, so tasks stay its children. The records say everything else; the
  /// lock and the listening socket go along, so that nobody gets in between and no connection is refused.
  private static func become(_ executable: String, _ server: SupervisorServer, _ options: Options) throws(SystemError) {
    try server.lock.descriptor.setCloseOnExec(false)
    try server.listener.socket.descriptor.setCloseOnExec(false)
    try CurrentProcess.execute(
      .path(executable),
      arguments: [
        "serai-supervisor", "-runtime", options.runtime, "-cgroup", options.cgroup, "-inherited",
        "\(server.lock.descriptor.number),\(server.listener.socket.descriptor.number)",
        "-idle", "\(options.idleMilliseconds)",
      ],
      environment: ["PATH=/usr/sbin:/usr/bin:/sbin:/bin"])
  }

  struct UsageError: Error, CustomStringConvertible {
    var problem: String
    var description: String {
      "\(problem)\nusage: serai-supervisor -runtime <directory> [-cgroup <path>] [-idle <milliseconds>] [-foreground]"
    }
  }

  struct Options {
    var runtime = ""
    var cgroup = "serai"
    var staysInForeground = false
    /// How long the supervisor stays without an agent and without a task that runs.
    var idleMilliseconds = SupervisorLauncher.standardIdleMilliseconds
    var inherited: (lock: Int32, listener: Int32)?
    var isInherited: Bool { inherited != nil }
    /// Where the program's file lies on the host.
    var executable: String
    /// The mount that this program was executed from, see `hideProgramFile`.
    var image: Int32?
    /// As they were given.
    let arguments: [String]

    init(_ arguments: [String]) throws(UsageError) {
      self.arguments = arguments
      executable = (try? FileDescriptor.open("/proc/self", [.readOnly, .directory]).readSymbolicLink("exe")) ?? ""
      var rest = arguments[...]
      func value(_ name: String) throws(UsageError) -> String {
        guard let value = rest.popFirst() else { throw UsageError(problem: "\(name) needs a value") }
        return value
      }
      while let argument = rest.popFirst() {
        switch argument {
        case "-runtime": runtime = try value(argument)
        case "-cgroup": cgroup = try value(argument)
        case "-executable": executable = try value(argument)
        case "-image":
          guard let number = Int32(try value(argument)), number > 2 else {
            throw UsageError(problem: "-image takes a descriptor number")
          }
          image = number
        case "-foreground": staysInForeground = true
        case "-idle":
          guard let limit = Int64(try value(argument)), (0...(1 << 40)).contains(limit) else {
            throw UsageError(problem: "-idle takes milliseconds")
          }
          idleMilliseconds = limit
        case "-inherited":
          let numbers = try value(argument).split(separator: ",").compactMap { Int32($0) }
          guard numbers.count == 2, numbers.allSatisfy({ $0 > 2 }) else {
            throw UsageError(problem: "-inherited takes two descriptor numbers")
          }
          inherited = (numbers[0], numbers[1])
        default: throw UsageError(problem: "unknown argument \(argument)")
        }
      }
      guard runtime.hasPrefix("/") else { throw UsageError(problem: "-runtime needs an absolute path") }
      guard CgroupPath.isValid(cgroup) else {
        throw UsageError(problem: "-cgroup needs a relative path of plain names")
      }
    }
  }
}

/// The supervisor's own messages go to its standard error, one line each; whoever starts it says where that leads.
func log(_ message: String) {
  let line = "serai-supervisor: \(message)\n"
  guard let stderr = try? FileDescriptor.duplicate(of: 2) else { return }
  // Nobody can be told that nobody can be told.
  try? stderr.writeAll(Array(line.utf8))
}

/// Runs a step whose failure does not stop the work, but which an operator should learn of.
func logFailure(of step: @autoclosure () -> String, _ body: () throws -> Void) {
  do { try body() } catch { log("\(step()): \(error)") }
}
