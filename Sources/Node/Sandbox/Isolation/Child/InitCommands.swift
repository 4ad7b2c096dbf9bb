import Linux

// Commands that a task's init starts.
//
// A process can trace only those in its own Landlock domain or a nested one, and a domain cannot be joined. So a command must
// descend from the process that made the task's domain. The supervisor's child still enters the task to find the program and
// the working directory, and then passes them to the init (`serai_init.c`).

extension Plan {
  /// What the init calls for a command, besides what it calls for every task.
  private static let callsForCommands: [String] = [
    "accept4", "dup3", "fchdir", "getpid", "ioctl", "mmap", "read", "recvmsg",
  ]

  /// Whether the commands of such a task are started by an init.
  static func initTakesCommands(in sandbox: Sandbox) -> Bool {
    guard usesLandlock(sandbox), sandbox.image == nil else { return false }

    // The job has asked for a pid namespace with nothing but its own processes.
    if sandbox.namespaces.contains(.pid) && !sandbox.usesInit { return false }

    // A profile binds the init too. One for a task without an init need not allow any of its calls.
    guard case .profile(let text) = sandbox.seccomp else { return true }
    guard sandbox.usesInit, let profile = try? SeccompProfile(json: text) else { return false }
    return callsForCommands.allSatisfy(profile.alwaysAllows)
  }

  /// The steps that pass a command to the init, from which it inherits limits, identity and filters.
  static func stepsThroughInit(of sandbox: Sandbox, terminal: Bool) throws(SandboxError) -> [Step] {
    var steps: [Step] = [.signals, .cgroup, .oomScore(sandbox.oomScoreAdjustment ?? 0)]
    steps.append(.joinTask(.mount, sandbox.userNamespace))
    steps += userSteps(of: sandbox)
    steps.append(.streams)
    if terminal { steps.append(.terminal(takesControl: false)) }

    // The task's own rights decide where the command may start and what it may execute.
    steps += try identity(of: sandbox)
    steps += [.descriptors, .workingDirectory(workingDirectory(of: sandbox)), .command(sandbox.command)]
    return steps + [.passToInit(sandbox.command, terminal: terminal)]
  }

  /// Whether the child executes the init's program, in any of its roles.
  var executesInit: Bool { usesInit || usesImageInit || initTakesCommands }
}

extension Child {
  /// Puts the listening socket where the init expects it.
  mutating func keepCommandSocket(_ passed: [Int32]) throws(SystemError) {
    guard let number = passed.first else { throw SystemError("receive", "the init's socket", .tooManyOpenFiles) }

    try CurrentProcess.place(number, at: InTaskInit.commandsDescriptor)
    hasCommandSocket = true
  }

  /// Sends the command over the connection that stands in the place of the status file, and exits.
  func passToInit(_ command: Command, terminal: Bool) throws(SystemError) -> Never {
    let request = InTaskInit.request(
      toRun: program, arguments: [command.name] + command.arguments, environment: environment(of: command),
      hasTerminal: terminal)
    let file = try FileDescriptor.memory(name: "command")
    try file.writeAll(request.file)
    let directory = try FileDescriptor.open(".", [.path, .directory])

    do throws(SystemError) {
      let passed: [Int32] = [0, 1, 2, directory.release(), file.release()]
      _ = try UnixSocket.send(request.message, descriptors: passed, over: InTaskInit.statusDescriptor, blocking: true)
    } catch {
      // The init has hung up, and the supervisor reads why.
      guard error.errno == .brokenPipe || error.errno == .connectionReset else { throw error }
    }
    exitNow(0)
  }
}
