internal import Async
internal import Codec
internal import Lifecycle
internal import Linux
internal import Model
internal import Workload

/// One attempt of a task with a `csi_plugin` block. Only `CSIManager` uses it.
final class CSIPluginTask {
  static let socketName: String = "csi.sock"

  let config: TaskCSIPluginConfig
  let allocation: Identifier
  /// Whether it sees its volumes at `stage_publish_base_dir` rather than at the host's path.
  let isIsolated: Bool
  let connection: CSIConnection
  /// Nil until it has answered.
  var info: CSIInfo?
  var probing: Task<Void, Never>?
  /// The socket is reached through this, however long the directory's path is.
  private let sockets: FileDescriptor

  init(_ config: TaskCSIPluginConfig, allocation: Identifier, isIsolated: Bool, sockets path: String)
    throws(SystemError)
  {
    let sockets = try FileDescriptor.open(path, [.readOnly, .directory])
    (self.config, self.allocation, self.isIsolated) = (config, allocation, isIsolated)
    connection = CSIConnection(socket: "/proc/self/fd/\(sockets.number)/\(Self.socketName)")
    self.sockets = sockets
  }

  /// Whether it has yet to make its socket.
  var isStarting: Bool { info == nil && (try? sockets.status(of: Self.socketName)) == nil }
}

/// Sets up the directories of plugin tasks, and watches their health.
extension CSIManager {
  /// What a plugin's task is told.
  enum PluginEvent: Sendable {
    case healthy
    case unhealthy(String)
    /// It has not become healthy within `health_timeout`.
    case timedOut(String)
  }

  /// Makes the directories of a plugin task.
  /// - Parameter isRunning: an earlier agent started it, so its socket must stay.
  func addPlugin(
    _ config: TaskCSIPluginConfig, sockets: String, allocation: Identifier, isIsolated: Bool, isRunning: Bool
  ) async throws(SystemError) {
    plugins[sockets]?.probing?.cancel()
    try await pool.run { () throws(SystemError) in
      if !isRunning { try Files.removeTree(sockets) }
      try Files.makeDirectories(sockets)
      // The plugin may be any user. Other users of the host cannot enter the state directory.
      try FileDescriptor.open(sockets, [.readOnly, .directory]).setPermissions(0o777)
    }
    plugins[sockets] = try CSIPluginTask(config, allocation: allocation, isIsolated: isIsolated, sockets: sockets)
    guard config.isNode else { return }
    try await pool.run { [directory] () throws(SystemError) in
      try Files.makeDirectories(directory.base(of: config.id))
      if isIsolated { try directory.share() }
    }
  }

  /// The task has ended.
  func removePlugin(sockets: String) async throws(SystemError) {
    let ended: CSIPluginTask? = plugins.removeValue(forKey: sockets)
    ended?.probing?.cancel()
    pluginsChanged()

    // It is queued without a suspension, so that it cannot overtake the next task's `addPlugin`.
    if let id = ended?.config.id, !plugins.values.contains(where: { $0.config.id == id }) {
      pool.submit { [directory] in directory.pruneBase(of: id) }
    }

    try await pool.run { () throws(SystemError) in try Files.removeTree(sockets) }
    try await unshareIfUnused()
  }

  func unshareIfUnused() async throws(SystemError) {
    guard mounts.isEmpty, !plugins.values.contains(where: \.config.isNode) else { return }
    try await pool.run { [directory] () throws(SystemError) in try directory.unshare() }
  }

  /// Probes a plugin that has started, until it is removed.
  func watchPlugin(sockets: String, tell: @escaping @Sendable (PluginEvent) async -> Void) {
    guard let plugin = plugins[sockets], !isStopped else { return }
    plugin.probing?.cancel()
    plugin.probing = Task {
      let deadline: ContinuousClock.Instant = .now + .nanoseconds(plugin.config.healthTimeout.count)
      var pauses: ProbePauses = ProbePauses()
      while !Task.isCancelled {
        let wasStarting: Bool = plugin.isStarting
        let problem: String? = await probe(plugin, tell: tell)
        if let problem, plugin.info == nil, .now >= deadline, !Task.isCancelled {
          return await tell(.timedOut(problem))
        }
        // CSI has no notifications, so health is probed.
        let pause: Duration = pauses.next(after: problem == nil ? .healthy : wasStarting ? .noSocket : .unhealthy)
        await sleep(for: plugin.info == nil ? min(pause, deadline - .now) : pause)
      }
    }
  }

  /// Returns why the plugin is not healthy.
  private func probe(_ plugin: CSIPluginTask, tell: @Sendable (PluginEvent) async -> Void) async -> String? {
    var (info, problem): (CSIInfo?, String?) = (plugin.info, nil)
    do throws(CSIFailure) {
      try await plugin.connection.probe()
      if info?.healthy != true { info = try await plugin.connection.fingerprint(as: plugin.config) }
    } catch {
      problem = error.message
    }
    guard !Task.isCancelled, var info, plugin.info?.healthy != (problem == nil) else { return problem }
    (info.healthy, info.healthDescription) = (problem == nil, problem ?? "healthy")
    (info.allocID, info.updateTime) = (plugin.allocation, Moment.now.wall)
    plugin.info = info
    pluginsChanged()
    await tell(problem.map { .unhealthy($0) } ?? .healthy)
    return problem
  }
}
