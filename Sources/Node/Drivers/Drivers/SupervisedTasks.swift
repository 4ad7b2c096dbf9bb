internal import Async
internal import Codec
public import Isolation
internal import Linux
internal import Supervisor

/// A driver whose tasks run under the node's supervisor: what happens to a started task is the same for all of them.
public protocol SupervisedDriver: TaskDriver {
  /// How its tasks are reached.
  var tasks: SupervisedTasks { get }
}

extension SupervisedDriver {
  /// See `TaskDriver`.
  public func wait(_ handle: TaskHandle) async throws(DriverError) -> TaskOutcome { try await tasks.wait(handle) }
  /// See `TaskDriver`.
  public func signal(_ handle: TaskHandle, _ signal: Int32) async throws(DriverError) {
    try await tasks.signal(handle, signal)
  }
  /// See `TaskDriver`.
  public func kill(_ handle: TaskHandle) async throws(DriverError) { try await tasks.kill(handle) }
  /// See `TaskDriver`.
  public func execute(_ command: TaskCommand, in handle: TaskHandle) async throws(DriverError) -> TaskOutcome {
    try await tasks.execute(command, in: handle)
  }
  /// See `TaskDriver`.
  public func stats(_ handle: TaskHandle) async throws(DriverError) -> CgroupStatistics {
    try await tasks.stats(handle)
  }
  /// See `TaskDriver`.
  public func recover(_ handle: TaskHandle) async throws(DriverError) -> RecoveredTask {
    try await tasks.recover(handle)
  }
  /// See `TaskDriver`.
  public func destroy(_ handle: TaskHandle) async throws(DriverError) { try await tasks.destroy(handle) }

  /// The finding of a driver that is switched on and depends on the supervisor alone.
  func supervisedFingerprint(_ attributes: [String: String]) async -> DriverFingerprint {
    let isNested: Bool = capabilities.isolation != .none && SystemContainer.isHost
    if isNested, let problem = await BlockingPool.shared.run({ SystemContainer.sandboxProblem() }) {
      return .absent(problem)
    }

    do {
      _ = try await tasks.link.connection()
    } catch {
      return DriverFingerprint(detected: true, healthy: false, description: "the supervisor does not run: \(error)")
    }
    let description: String =
      isNested ? "Healthy, without device rules: this node is an unprivileged container" : "Healthy"
    return DriverFingerprint(detected: true, healthy: true, description: description, attributes: attributes)
  }
}

/// What every driver that runs its tasks under the supervisor does alike.
public struct SupervisedTasks: Sendable {
  let driver: String
  let link: SupervisorLink
  /// Whether the tasks' filter may kill 32-bit programs.
  var refuses32BitPrograms: Bool = false
  /// False gives the tasks overlays on the host's live files, without asking `TaskRoots`.
  var preparesRoots: Bool = true

  /// - Parameter notes: what users are told beside what the supervisor finds worth telling.
  /// - Parameter volumes: detached mounts for those of the sandbox that are handed over after the secrets.
  /// - Parameter shown: the paths of the job's `chroot_env`.
  /// - Parameter writable: see `RootLayout.Request`, also for `runtime`.
  func start(
    _ task: TaskStart, sandbox: Sandbox, notes: [String] = [], volumes: [OpenFile] = [], shown: [String] = [],
    writable: [String] = [],
    runtime: JavaRuntime? = nil
  ) async throws(DriverError) -> TaskHandle {
    let files: [OpenFile] = volumes + (task.streams?.files ?? [])
    defer { withExtendedLifetime(files) {} }
    let allocation: String = task.directories.allocation
    let roots = preparesRoots && sandbox.root?.entries.isEmpty == false ? link.roots : nil
    let changeCount = roots?.covers.changeCount
    let resolved = await roots?.resolvingEntries(of: sandbox, narrowedTo: shown)
    let silence: [String] = (resolved?.host.silentMounts ?? []).map {
      "The mount \($0) does not answer, and is left out"
    }
    let fitted: (sandbox: Sandbox, notes: [String]) = try await (resolved?.sandbox ?? sandbox).fittedToRoot(of: task)
    var sandbox: Sandbox = await fitted.sandbox.followingHost(around: [allocation, link.directory], except: allocation)
    sandbox = try await HostMemory.covered(in: sandbox, of: task)
    if task.resources.locksMemory { sandbox.allowLockingMemory(requestedBytes: task.resources.memoryBytes) }
    let limitNotes: [String] = try await sandbox.addKernelLimits(of: task)
    var notes: [String] = try notes + silence + fitted.notes + limitNotes + sandbox.confine(task)
    notes += resolved?.notes ?? []
    let logs =
      task.logs.disabled || task.streams != nil
      ? nil
      : LogSpec(
        directory: task.logs.directory, task: task.taskName, maxFiles: UInt32(clamping: task.logs.maxFiles),
        maxFileBytes: UInt64(clamping: task.logs.maxFileBytes))
    var spec = TaskSpec(id: task.attemptID.description, sandbox: sandbox, logs: logs)
    spec.logs?.timesDirectory = task.directories.logTimes
    spec.secretVariables = task.secretVariables
    spec.stop = StopPolicy(
      signal: task.killSignal, timeoutNanoseconds: task.killTimeout.count, group: task.allocationID.description,
      rank: UInt32(clamping: task.stopRank))
    (spec.isAttached, spec.terminal) = (task.streams != nil, task.streams?.terminal)
    let secrets = task.directories.secretsMount.flatMap { $0.hostPath == nil ? $0 : nil }
    do throws(SystemError) {
      try secrets?.shift(to: sandbox.userNamespace)
    } catch {
      throw DriverError(.system, "give the task its secrets: \(error)")
    }

    if let roots, let host = resolved?.host {
      let request = RootLayout.Request(
        isStrict: task.isStrict, writable: writable, rendered: task.renderedPaths, runtime: runtime?.home,
        runtimeConfiguration: runtime?.configuration)
      let prepared = await roots.prepare(sandbox, for: spec.id, request, on: host)
      spec.sandbox = prepared.sandbox
      notes += prepared.notes
    }

    do throws(SupervisorError) {
      let status = try await link.start(
        spec, mounts: (secrets.map { [$0.number] } ?? []) + files.map { $0.descriptor.number })
      if let covers = roots?.covers, covers.changeCount != changeCount {
        notes += await covers.coverTasks(only: spec.id)
      }
      if let root = spec.sandbox.root { roots?.assemblies.add(spec.id, root: root) }

      var handle = TaskHandle(
        driver: driver, id: spec.id, pid: Int(status.pid), startedAt: Timestamp(nanoseconds: status.startedNanoseconds),
        memoryBytes: Int(clamping: sandbox.limits.memoryBytes ?? 0), notes: notes + status.notes)
      if roots != nil, !sandbox.isRootReadOnly, let logs {
        handle.state[ReadOnlyAdvice.logsKey] = "\(logs.directory)/\(logs.task)"
      }
      return handle
    } catch {
      // The diagnosis would wait for such a mount.
      guard !silence.isEmpty else {
        let failure: DriverError = await Self.diagnosed(error, of: sandbox)
        throw failure.code == .commandNotFound ? task.missingProgram(failure) : failure
      }
      throw DriverError(.system, ([error.message] + silence).joined(separator: ". "))
    }
  }

  func wait(_ handle: TaskHandle) async throws(DriverError) -> TaskOutcome {
    do throws(SupervisorError) {
      guard let exit = try await link.wait(for: handle.id) else {
        throw SupervisorError(.notFound, "the supervisor knows no task \(handle.id)")
      }
      var outcome = outcome(exit, memoryBytes: handle.memoryBytes, resizedTo: await link.memoryLimits[handle.id])
      if outcome.message.isEmpty, exit.exitCode != 0, exit.signal == 0, await ReadOnlyAdvice.applies(to: handle) {
        outcome.message = ReadOnlyAdvice.text
      }
      return outcome
    } catch {
      throw Self.error(error)
    }
  }

  func signal(_ handle: TaskHandle, _ signal: Int32) async throws(DriverError) {
    do throws(SupervisorError) { try await link.signal(handle.id, signal) } catch {
      throw Self.error(error)
    }
  }

  func kill(_ handle: TaskHandle) async throws(DriverError) {
    do throws(SupervisorError) { try await link.kill(handle.id) } catch { throw Self.error(error) }
  }

  func execute(_ command: TaskCommand, in handle: TaskHandle) async throws(DriverError) -> TaskOutcome {
    do throws(SupervisorError) {
      let client = try await link.connection()
      let exit = try await client.execute(
        Command(command.name, arguments: command.arguments, environment: command.environment), in: handle.id,
        streams: command.streams, terminal: command.isTerminal)
      return outcome(exit, memoryBytes: handle.memoryBytes)
    } catch {
      throw Self.startError(error)
    }
  }

  func stats(_ handle: TaskHandle) async throws(DriverError) -> CgroupStatistics {
    do throws(SupervisorError) {
      return try await link.connection().statistics(handle.id)
    } catch {
      throw Self.error(error)
    }
  }

  func recover(_ handle: TaskHandle) async throws(DriverError) -> RecoveredTask {
    let resizedLimit: Int? = handle.state[Self.resizedKey] == nil ? nil : handle.memoryBytes
    await link.noteMemoryLimit(resizedLimit, of: handle.id)

    do throws(SupervisorError) {
      guard let status = try await link.list().first(where: { $0.id == handle.id }) else { return .unknown }
      switch status.state {
      case .starting, .running: return .running
      case .exited(let exit) where exit.isKnown:
        return .exited(outcome(exit, memoryBytes: handle.memoryBytes, resizedTo: resizedLimit))
      case .exited:
        // It did not end by itself: the host was restarted, or its supervisor was killed with it.
        try await link.acknowledge(handle.id)
        return .unknown
      }
    } catch {
      throw Self.error(error)
    }
  }

  func destroy(_ handle: TaskHandle) async throws(DriverError) {
    await link.noteMemoryLimit(nil, of: handle.id)
    do throws(SupervisorError) { try await link.acknowledge(handle.id) } catch { throw Self.error(error) }
  }

  private static let badSystemCall: Int32 = 31

  private func outcome(_ exit: Supervisor.TaskExit, memoryBytes: Int, resizedTo resized: Int? = nil) -> TaskOutcome {
    var parts: [String] = []
    let limit = resized ?? (exit.memoryLimitBytes > 0 ? Int(clamping: exit.memoryLimitBytes) : memoryBytes)
    if exit.oomKilled {
      let peak = exit.memoryPeakBytes > 0 ? " (peak \(exit.memoryPeakBytes >> 20) MiB)" : ""
      parts.append(
        limit > 0 && !exit.wasHostShortOfMemory
          ? "OOM Killed: the task needed more than its memory limit of \(limit >> 20) MiB\(peak); raise resources.memory"
          : "OOM Killed: the host ran short of memory\(peak)")
    }
    // Also as a shell reports it of its command.
    if refuses32BitPrograms && exit.exitCode == 128 + Self.badSystemCall {
      parts.append(
        "SIGSYS: killed by a system call filter. If it is a 32-bit program, the node's \(driver) plugin needs "
          + "allow_32bit_programs = true")
    }
    if exit.hasReachedProcessLimit {
      parts.append(
        "The task had reached its limit of processes and threads: raise pids_limit, "
          + "and in a strict namespace resources.memory")
    }
    if exit.dumpedCore { parts.append("core dumped") }
    if !exit.isKnown { parts.append("The exit status is unknown: the task's parent was killed") }
    let message = parts.joined(separator: "; ")
    var outcome = TaskOutcome(
      code: Int(exit.exitCode), signal: Int(exit.signal), outOfMemory: exit.oomKilled, message: message,
      time: Timestamp(nanoseconds: exit.endedNanoseconds))
    outcome.usage.peakMemoryBytes = exit.memoryPeakBytes
    outcome.usage.memoryLimitBytes = UInt64(clamping: limit)
    outcome.usage.cpuNanoseconds = exit.cpuNanoseconds
    outcome.usage.wasHostShortOfMemory = exit.wasHostShortOfMemory || limit == 0
    return outcome
  }

  /// Which failures of a start cannot go away by themselves: those of the steps that depend on the job alone.
  static func startError(_ error: SupervisorError) -> DriverError {
    guard error.kind == .startFailed else { return Self.error(error) }
    switch error.step {
    case "command", "execute", "workingDirectory": return DriverError(.commandNotFound, error.message)
    case "user", "identity": return DriverError(.configuration, error.message)
    default: return DriverError(.system, error.message)
    }
  }

  static func error(_ error: SupervisorError) -> DriverError {
    switch error.kind {
    case .invalidRequest: DriverError(.configuration, error.message)
    case .notFound: DriverError(.unknownTask, error.message)
    default: DriverError(.system, error.message)
    }
  }
}

extension TaskStart {
  /// The error for a program that the task cannot find or run. At a restart the program has been there before, and the host may be
  /// in the middle of replacing it, so the restart policy may try again.
  func missingProgram(_ error: DriverError) -> DriverError {
    attemptID.attempt > 1 ? DriverError(.system, error.message) : error
  }
}
