internal import Async
internal import Linux

/// Finds the node's supervisor, or starts it: in a session and a cgroup of its own, so that nothing that happens to the
/// agent reaches it.
public struct SupervisorLauncher: Sendable {
  /// Path of the `serai-supervisor` program.
  public var executable: String
  /// Root-only directory, on a tmpfs where there is one (`/run/serai`): socket, journal, log pipes. One supervisor each.
  public var runtimeDirectory: String
  /// Path of the cgroup that holds the supervisor's and the tasks'. One that ends in `.scope` is made by systemd.
  public var cgroup: String
  /// Where the supervisor's own messages go; nil: nowhere.
  public var logFile: String?
  /// How long a supervisor stays when no agent is connected to it and no task runs; then it ends by itself.
  public var idleMilliseconds = Self.standardIdleMilliseconds

  /// How long a supervisor may take until it answers: a machine that is busy with other things is slow.
  public var startSeconds: Int64 = 30

  /// Long enough for an agent that is restarted or replaced by a newer one.
  public static let standardIdleMilliseconds: Int64 = 300_000

  /// A launcher.
  public init(executable: String, runtimeDirectory: String, cgroup: String = "serai", logFile: String? = nil) {
    self.executable = executable
    self.runtimeDirectory = runtimeDirectory
    self.cgroup = cgroup
    self.logFile = logFile
  }

  /// The socket's path.
  public var socketPath: String { runtimeDirectory + "/supervisor.sock" }

  /// Connects to the running supervisor; starts one first when there is none. Blocks (at most about `startSeconds`): call
  /// it from a thread of your own, or use `connect`.
  public func connectBlocking() throws(SupervisorError) -> SupervisorClient {
    if let client = try? SupervisorClient(connectingTo: socketPath) { return client }
    try start()
    // It daemonizes: the started process has ended when the socket answers. Two launchers may race; the loser's
    // supervisor finds the lock taken and ends, and both connect to the winner's.
    let begin = Clock.monotonicNanoseconds
    var startAgainAt = begin + 500_000_000
    var last = SupervisorError(.disconnected, "no answer")
    while Clock.monotonicNanoseconds < begin + startSeconds * 1_000_000_000 {
      do {
        return try SupervisorClient(connectingTo: socketPath)
      } catch {
        last = error
      }
      Clock.sleep(nanoseconds: 2_000_000)
      // The lock may have been that of one that was about to end, and ours has ended because of it. More and more rarely:
      // where the first one is only slow, those that are started beside it make it slower.
      if Clock.monotonicNanoseconds > startAgainAt {
        try start()
        let now = Clock.monotonicNanoseconds
        startAgainAt = now + (now - begin)
      }
    }
    let why = lastOutput().map { "it said \"\($0)\"" } ?? last.message
    throw SupervisorError(
      .disconnected, "the supervisor did not come up within \(startSeconds) s: \(why); see \(logFile ?? "its log")")
  }

  /// The last line of the supervisor's log, which says why it has ended.
  private func lastOutput() -> String? {
    guard let logFile, let size = try? FileStatus.of(logFile).size,
      let bytes = try? FileDescriptor.open(logFile).read(upTo: 4096, at: max(0, Int64(size) - 4096))
    else { return nil }
    return String(decoding: bytes, as: UTF8.self).split(separator: "\n").last.map(String.init)
  }

  private func start() throws(SupervisorError) {
    do {
      try Files.makeDirectories(runtimeDirectory, permissions: 0o700)
      let scope: [String] = SystemdScope.commandPrefix(for: cgroup)
      var request = SpawnRequest(
        path: scope.first ?? executable,
        arguments: (scope.isEmpty ? ["serai-supervisor"] : scope + [executable])
          + ["-runtime", runtimeDirectory, "-cgroup", cgroup, "-idle", "\(idleMilliseconds)"],
        environment: ["PATH=/usr/sbin:/usr/bin:/sbin:/bin"])
      request.newSession = true
      if let logFile {
        let log = try FileDescriptor.open(logFile, [.writeOnly, .create, .append], permissions: 0o600)
        request.streams = [nil, nil, log.number]
        try Self.runToEnd(request)
      } else {
        try Self.runToEnd(request)
      }
    } catch {
      throw SupervisorError(.system, "start the supervisor: \(error)")
    }
  }

  /// The started process ends at once (its child is the supervisor): it is waited for, so that no zombie stays.
  private static func runToEnd(_ request: SpawnRequest) throws(SystemError) {
    let process = try ProcessHandle.open(pid: try request.start())
    _ = try poll(process.descriptor, .readable, timeoutMilliseconds: 5000)
    _ = try process.reap()
  }

  /// `connect`, to a supervisor that runs this launcher's program: one that was started before another was installed takes
  /// its place first. Its tasks run on, and stay its children.
  public func connectToCurrent() async throws(SupervisorError) -> SupervisorClient {
    let client = try await connect()
    guard isOutdated(client) else { return client }
    do throws(SupervisorError) {
      try await client.upgrade(executable: executable)
    } catch {
      // The older one goes on, which is better than none.
      if error.kind == .invalidRequest { return client }
      throw error
    }
    client.close()
    return try await connect()
  }

  /// Whether a supervisor runs another file than the one at `executable` is now.
  func isOutdated(_ client: SupervisorClient) -> Bool {
    guard let running = try? FileStatus.of("/proc/\(client.pid)/exe"), let installed = try? FileStatus.of(executable)
    else { return false }
    return running.device != installed.device || running.inode != installed.inode
  }

  /// `connectBlocking` off the cooperative pool.
  public func connect() async throws(SupervisorError) -> SupervisorClient {
    try await BlockingPool.shared.run { () throws(SupervisorError) in try connectBlocking() }
  }
}
