internal import Async
internal import Codec
public import Isolation
public import Linux
public import Supervisor

/// This agent's connection to the node's supervisor, made anew whenever it breaks; tasks run on meanwhile.
public actor SupervisorLink {
  private let launcher: SupervisorLauncher
  /// The supervisor's directory, which lies in the client's.
  nonisolated var directory: String { launcher.runtimeDirectory }
  /// Of resized tasks, until their end is acknowledged. The supervisor knows only the limits that they started with.
  private(set) var memoryLimits: [String: Int] = [:]
  /// Nil: tasks see the host's directories through overlays on the live files.
  nonisolated let roots: TaskRoots?
  private let prepare: @Sendable () async -> Void
  private var client: SupervisorClient?
  private var connecting: Task<Result<Made, SupervisorError>, Never>?
  /// Tasks that have ended and are not acknowledged yet.
  private var ended: [String: Supervisor.TaskExit] = [:]
  /// Tasks that the supervisor had when it was last asked, or started since.
  private var known: Set<String> = []
  private var waiters: [String: [CheckedContinuation<Result<Supervisor.TaskExit?, SupervisorError>, Never>]] = [:]
  private var isClosed = false
  private var lostProcess: (@Sendable (String, UInt64) async -> Void)?

  /// A link that connects when it is first needed.
  /// - Parameter prepare: runs for each connection, when the supervisor's cgroup exists and before a task is started.
  public init(
    launcher: SupervisorLauncher, roots: TaskRoots.Settings? = nil, prepare: @escaping @Sendable () async -> Void = {}
  ) {
    self.launcher = launcher
    self.prepare = prepare
    self.roots = roots.map { TaskRoots($0, runtimeDirectory: launcher.runtimeDirectory) }
  }

  /// Sets who is told of `SupervisorEvent.lostProcess`. The end of that task is delivered only after `handler` has returned.
  public func onLostProcess(_ handler: @escaping @Sendable (_ id: String, _ count: UInt64) async -> Void) {
    lostProcess = handler
  }

  /// Keeps the agent's paths covered in running tasks, for as long as this process lives. See `CoverWatch.run`.
  public nonisolated func keepCovers(below shown: [String], report: @Sendable (String) -> Void) async throws {
    try await roots?.covers.run(below: shown, report: report)
  }

  /// Keeps the assembled directories of running tasks up to date, for as long as this process lives. See `AssemblyWatch.run`.
  public nonisolated func keepAssemblies(report: @Sendable (String) -> Void) async throws {
    try await roots?.assemblies.run(report: report)
  }

  func noteMemoryLimit(_ bytes: Int?, of id: String) { memoryLimits[id] = bytes }

  /// The connection, made first if there is none; starts a supervisor if none runs.
  public func connection() async throws(SupervisorError) -> SupervisorClient {
    if let client { return client }
    if isClosed { throw SupervisorError(.disconnected, "this agent is shutting down") }
    let attempt = connecting ?? Task { [launcher, prepare] in await Self.connect(launcher, prepare) }
    connecting = attempt
    let result = await attempt.value
    // The first to come back takes the connection over; the others find it, or make the next attempt.
    if connecting == attempt {
      connecting = nil
      if case .success(let made) = result { takeOver(made.client, made.tasks) }
    }
    if let client { return client }
    throw result.failure ?? SupervisorError(.disconnected, "the supervisor ended the connection at once")
  }

  /// Connects and asks for all tasks: nobody may use a connection before it is known which tasks there are, or a task
  /// that runs would count as lost.
  private static func connect(_ launcher: SupervisorLauncher, _ prepare: () async -> Void) async -> Result<
    Made, SupervisorError
  > {
    do throws(SupervisorError) {
      let client = try await launcher.connectToCurrent()
      await prepare()
      return .success(Made(client: client, tasks: try await client.list()))
    } catch {
      return .failure(error)
    }
  }

  private struct Made: Sendable {
    var client: SupervisorClient
    var tasks: [TaskStatus]
  }

  private func takeOver(_ made: SupervisorClient, _ tasks: [TaskStatus]) {
    if isClosed { return made.close() }
    client = made
    known = Set(tasks.map(\.id))
    for task in tasks { if case .exited(let exit) = task.state { finished(task.id, exit) } }
    roots?.snapshots.adopt(known)
    for id in waiters.keys where !known.contains(id) {
      for waiter in waiters.removeValue(forKey: id) ?? [] { waiter.resume(returning: .success(nil)) }
    }
    // Events since the connection was made are kept for us, so none is missed and some are old news.
    let events = made.events
    Task { [weak self] in
      for await event in events { await self?.received(event) }
    }
  }

  private func received(_ event: SupervisorEvent) async {
    switch event {
    case .started(let status): known.insert(status.id)
    case .exited(let id, let exit): finished(id, exit)
    case .lostProcess(let id, let count): await lostProcess?(id, count)
    case .disconnected:
      client = nil
      known = []
      // Somebody waits for a task: find it again. Backs off, for a supervisor that cannot start must not be hammered.
      var backoff: Backoff = Backoff(first: .milliseconds(50), limit: .seconds(2), jitter: false)
      while !waiters.isEmpty, !isClosed, client == nil {
        do throws(SupervisorError) {
          _ = try await connection()
        } catch {
          // Cancellation cannot happen here: nobody holds this task.
          await backoff.wait()
        }
      }
    }
  }

  private func finished(_ id: String, _ exit: Supervisor.TaskExit) {
    ended[id] = exit
    for waiter in waiters.removeValue(forKey: id) ?? [] { waiter.resume(returning: .success(exit)) }
  }

  // MARK: - What drivers do

  /// Starts a task, or finds the one of that id. A supervisor that dies before it has answered may have started it: the
  /// next one is asked, and finds it.
  /// - Parameter mounts: for the mounts of the sandbox that are handed over, in their order.
  public func start(_ spec: TaskSpec, mounts: [Int32] = []) async throws(SupervisorError) -> TaskStatus {
    let deadline = ContinuousClock.now + Self.retryTimeout
    while true {
      do throws(SupervisorError) {
        let client = try await connection()
        known.insert(spec.id)
        return try await start(spec, mounts, at: client)
      } catch {
        if await mayAskAgain(after: error, until: deadline) { continue }
        known.remove(spec.id)
        roots?.snapshots.release(spec.id)
        throw error
      }
    }
  }

  private func start(
    _ spec: TaskSpec, _ mounts: [Int32], at client: SupervisorClient
  ) async throws(SupervisorError) -> TaskStatus {
    do throws(SupervisorError) {
      return try await client.start(spec, mounts: mounts)
    } catch {
      guard error.kind == .alreadyExists else { throw error }
      let all = try await client.list()
      guard let status = all.first(where: { $0.id == spec.id }) else { throw error }
      return status
    }
  }

  /// Sends a signal to the task's main process; twice when a supervisor dies in between, rather than never.
  public func signal(_ id: String, _ signal: Int32) async throws(SupervisorError) {
    try await ask { client throws(SupervisorError) in try await client.signal(id, signal) }
  }

  /// Kills every process of a task.
  public func kill(_ id: String) async throws(SupervisorError) {
    try await ask { client throws(SupervisorError) in try await client.kill(id) }
  }

  /// Asks what may be asked twice.
  private func ask(
    _ request: @Sendable (SupervisorClient) async throws(SupervisorError) -> Void
  ) async throws(SupervisorError) {
    let deadline = ContinuousClock.now + Self.retryTimeout
    while true {
      do throws(SupervisorError) {
        return try await request(try await connection())
      } catch {
        guard await mayAskAgain(after: error, until: deadline) else { throw error }
      }
    }
  }

  /// How long a request is repeated for want of a supervisor.
  private static let retryTimeout = Duration.seconds(20)

  /// Whether the connection is what failed and there is time for another; waits until its end can have been noticed.
  private func mayAskAgain(after error: SupervisorError, until deadline: ContinuousClock.Instant) async -> Bool {
    guard error.kind == .disconnected, !isClosed, ContinuousClock.now < deadline else { return false }
    return await sleep(for: .milliseconds(20))
  }

  /// Returns when the task has ended; nil when the supervisor knows no such task.
  public func wait(for id: String) async throws(SupervisorError) -> Supervisor.TaskExit? {
    if let exit = ended[id] { return exit }
    _ = try await connection()
    if let exit = ended[id] { return exit }
    guard known.contains(id) else { return nil }
    let result: Result<Supervisor.TaskExit?, SupervisorError> = await withCheckedContinuation {
      waiters[id, default: []].append($0)
    }
    return try result.get()
  }

  /// Every task the supervisor has.
  public func list() async throws(SupervisorError) -> [TaskStatus] { try await connection().list() }

  /// The host ids of the supervisor's tasks, by allocation.
  public func userIDs() async throws(SystemError) -> [String: UserNamespace] {
    let sandboxes: [String: Sandbox]
    do { sandboxes = try await recordedSandboxes() } catch {
      // No supervisor has run here yet.
      if error.errno == .noSuchFile { return [:] }

      // A power cut leaves damaged records, which a new supervisor removes. If none starts, the damage is what to report.
      _ = try? await connection()
      sandboxes = try await recordedSandboxes()
    }

    var ranges: [String: UserNamespace] = [:]
    for (id, sandbox) in sandboxes {
      guard let allocation = AttemptID(id)?.allocation, let ids = sandbox.userNamespace else { continue }
      ranges[allocation.description] = UserNamespace(firstID: ids.firstID, firstHighID: ids.firstHighID)
    }
    return ranges
  }

  private func recordedSandboxes() async throws(SystemError) -> [String: Sandbox] {
    try await BlockingPool.shared.run { [directory] () throws(SystemError) in
      try RecordedTasks.sandboxes(in: directory)
    }
  }

  /// Lets the supervisor, and this link, forget an ended task.
  public func acknowledge(_ id: String) async throws(SupervisorError) {
    try await ask { client throws(SupervisorError) in try await client.acknowledge(id) }
    ended[id] = nil
    known.remove(id)
    roots?.snapshots.release(id)
    roots?.assemblies.remove(id)
  }

  /// Ends the connection; tasks and supervisor stay.
  public func close() async {
    isClosed = true
    client?.close()
    client = nil
    let error = SupervisorError(.disconnected, "this agent is shutting down")
    for waiter in waiters.values.joined() { waiter.resume(returning: .failure(error)) }
    waiters = [:]
    await roots?.snapshots.close()
  }
}

extension Result {
  /// The error, nil for a success.
  fileprivate var failure: Failure? { if case .failure(let error) = self { error } else { nil } }
}
