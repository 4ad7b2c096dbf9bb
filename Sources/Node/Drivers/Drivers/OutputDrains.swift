internal import Async
internal import Glibc
internal import Isolation
internal import Linux

/// What the supervisor runs for a task that another program starts: a process that copies two FIFOs into the task's log
/// files. It has the attempt's name, control group and network namespace, so the client finds it like any task.
public struct OutputDrains: Sendable {
  private let tasks: SupervisedTasks
  private let program: String

  /// - Parameter program: the path of `serai-supervisor`.
  public init(driver: String, link: SupervisorLink, program: String) {
    tasks = SupervisedTasks(driver: driver, link: link)
    self.program = program
  }

  /// The FIFOs of a task. They are beside its layers, where no task can replace them.
  public static func paths(of task: TaskStart) -> (output: String, errors: String) {
    (task.directories.layers + "/%output/stdout", task.directories.layers + "/%output/stderr")
  }

  /// Returns when the FIFOs are being read.
  public func start(_ task: TaskStart) async throws(DriverError) -> TaskHandle {
    let paths = Self.paths(of: task)
    do throws(SystemError) {
      try Files.makeDirectories(Files.parent(of: paths.output), permissions: 0o700)
      let folder = try FileDescriptor.open(Files.parent(of: paths.output), [.readOnly, .directory, .noFollow])
      for name in ["stdout", "stderr"] where !folder.has(name) { try folder.makeFIFO(name) }
    } catch {
      throw DriverError(.system, "make the FIFOs for the task's output: \(error)")
    }
    var sandbox = Sandbox.unconfined(
      Command(
        program, arguments: ["-drain", paths.output, paths.errors], environment: [], workingDirectory: "/",
        taskDirectory: task.directories.task))
    var limits = task.resources.cgroupLimits
    // These are the external driver's to enforce.
    (limits.memoryBytes, limits.memoryReservationBytes, limits.pids, limits.devices) = (nil, nil, nil, nil)
    sandbox.limits = limits
    var plain: TaskStart = task
    (plain.network, plain.secretVariables, plain.directories.secretsMount) = (TaskNetwork(), [], nil)
    sandbox.joinNetwork(of: plain)
    let handle: TaskHandle = try await tasks.start(plain, sandbox: sandbox)
    // The second is opened last. Nothing signals that a FIFO has got a reader, so it is polled.
    guard await waitUntil(within: .seconds(30), every: .milliseconds(5), { Self.hasReader(paths.errors) }) else {
      await remove(handle)
      throw DriverError(.system, "\(program) -drain has not opened \(paths.errors)")
    }
    return handle
  }

  /// Returns when what is in the FIFOs has reached the log files. Whatever is left in the control group is killed.
  public func finish(_ handle: TaskHandle) async {
    // Each of these fails only for a drain that has gone already.
    try? await tasks.signal(handle, SIGTERM)
    let killer = Task {
      try await Task.sleep(for: .seconds(10))
      try await tasks.kill(handle)
    }
    _ = try? await tasks.wait(handle)
    killer.cancel()
  }

  /// Finishes a drain and lets the supervisor forget it.
  public func remove(_ handle: TaskHandle) async {
    await finish(handle)
    try? await tasks.destroy(handle)
  }

  private static func hasReader(_ path: String) -> Bool {
    do throws(SystemError) {
      _ = try FileDescriptor.open(path, [.writeOnly, .nonBlocking])
      return true
    } catch {
      return false
    }
  }
}
