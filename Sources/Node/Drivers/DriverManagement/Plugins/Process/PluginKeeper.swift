internal import Async
internal import Codec
internal import Devices
internal import Drivers
internal import GRPC
internal import Linux
internal import Log

/// What a plugin is to the node: a driver or a source of devices. It outlasts the plugin's processes.
protocol PluginRole: AnyObject, Sendable {
  /// Works with a configured process until that fails.
  /// - Parameter ready: to be called after each fingerprint.
  func serve(_ connection: PluginConnection, _ record: PluginRecord, ready: @Sendable () async -> Void) async throws
  /// The process has ended, and its replacement has not started yet.
  func lost(_ reason: String) async
}

/// Keeps one plugin running: reattaches to its process or starts one, configures it, watches it, and replaces it after a
/// pause that grows.
actor PluginKeeper {
  private static let apiVersion: String = "v0.1.0"
  private static let longestPause: Duration = .seconds(60)
  private static let checkInterval: Duration = .seconds(2)
  private static let checkTimeout: Duration = .seconds(4)
  private static let toleratedMisses: Int = 2

  private let plugin: DeviceManager.Plugin
  private let settings: PluginSettings
  private let link: SupervisorLink
  private let log: Logger
  private let makeRole: @Sendable (PluginRecord) async throws -> any PluginRole
  private var record: PluginRecord
  private var outputs: [PluginOutput]
  private var loop: Task<Void, Never>?
  private var role: (any PluginRole)?
  private var connection: PluginConnection?
  private var hasTried: Bool = false { didSet { tried.notify() } }
  private let tried: Signal = Signal()

  private var name: String { plugin.file.name }
  private var stem: String { "\(settings.stateDirectory)/\(name)" }

  /// - Parameter record: an earlier agent's, or an empty one.
  init(
    _ plugin: DeviceManager.Plugin, record: PluginRecord, settings: PluginSettings, link: SupervisorLink, log: Logger,
    makeRole: @escaping @Sendable (PluginRecord) async throws -> any PluginRole
  ) {
    (self.plugin, self.record, self.settings, self.log, self.makeRole) = (plugin, record, settings, log, makeRole)
    self.link = link
    outputs = ["stdout", "stderr"].map { PluginOutput(path: "\(settings.stateDirectory)/\(plugin.file.name).\($0)") }
  }

  /// Changes when the program is replaced or configured otherwise.
  static func signature(of plugin: DeviceManager.Plugin) -> String {
    let file: String =
      (try? FileStatus.of(plugin.file.path)).map { "\($0.inode) \($0.size) \($0.modifiedNanoseconds)" } ?? ""
    return JSON.text(
      JSONValue.array([.string(file), .array(plugin.arguments.map { .string($0) }), .object(plugin.config)]))
  }

  func start() { loop = Task { await run() } }

  func waitForFirstAttempt(within limit: Duration) async { await tried.wait(for: limit) { hasTried } }

  /// - Parameter keepsProcess: leave it for the next agent.
  func stop(keepsProcess: Bool) async {
    loop?.cancel()
    await loop?.value
    if !keepsProcess, let process = record.process {
      if (try? await connection?.call(.controller, "Shutdown", timeout: .seconds(2))) != nil {
        _ = await waitUntil(within: .seconds(2)) { process.end != nil }
      }
      await endProcess()
    }
    connection?.channel.close()
  }

  private func run() async {
    for index in outputs.indices { outputs[index].skip() }
    var backoff: Backoff = Backoff(first: .seconds(1), limit: Self.longestPause, jitter: false)
    while true {
      let began = ContinuousClock.now
      var reason: String = ""
      do { try await serve() } catch { reason = await explain(error) }
      if Task.isCancelled { return }
      await role?.lost(reason)
      await endProcess()
      hasTried = true
      if ContinuousClock.now - began > Self.longestPause { backoff.reset() }
      let pause: Duration = backoff.next()
      log.error("a plugin failed and is started again", ["plugin": name, "error": reason, "pause": "\(pause)"])
      guard await sleep(for: pause) else { return }
    }
  }

  /// A call fails with little to say when the process has died.
  private func explain(_ error: any Error) async -> String {
    guard error is GRPCStatus else { return "\(error)" }
    // It is seen to end a moment after its socket has.
    _ = await waitUntil(within: .milliseconds(100)) { record.process?.end != nil }
    return record.process?.end ?? "\(error)"
  }

  private func serve() async throws {
    let connection: PluginConnection = if let found = reattach() { found } else { try await launch() }
    self.connection = connection
    let role: any PluginRole = try await makeRole(record)
    // A new version of the program may have another name or type.
    if let old = self.role, old !== role { await old.lost("its program is another plugin now") }
    self.role = role
    try await withThrowingTaskGroup(of: Void.self) { [record] group in
      group.addTask { try await role.serve(connection, record) { await self.noteReady() } }
      group.addTask { try await self.watch(connection) }
      group.addTask { for await fault in connection.faults { throw PluginError(fault) } }
      defer { group.cancelAll() }
      try await group.next()
    }
  }

  private func noteReady() { hasTried = true }

  private func watch(_ connection: PluginConnection) async throws {
    var misses: Int = 0
    while true {
      try await Task.sleep(for: Self.checkInterval)
      forwardOutput()
      if let end = record.process?.end { throw PluginError(end) }
      misses = await Self.isAlive(connection) ? 0 : misses + 1
      if misses > Self.toleratedMisses { throw PluginError("it has failed \(misses) health checks in a row") }
    }
  }

  private static func isAlive(_ connection: PluginConnection) async -> Bool {
    do {
      return try await connection.channel.isServing(service: "plugin", timeout: checkTimeout)
    } catch {
      // One without the health service has answered all the same.
      return !error.isOutage
    }
  }

  private func forwardOutput() {
    for index in outputs.indices { outputs[index].forward(to: log, plugin: name) }
  }

  // MARK: Processes

  private func reattach() -> PluginConnection? {
    guard let process = record.process, process.end == nil, !record.socket.isEmpty,
      record.signature == Self.signature(of: plugin)
    else { return nil }
    log.info("reattached to a plugin", ["plugin": name, "pid": "\(process.pid)"])
    return PluginConnection(socket: record.socket)
  }

  private func launch() async throws -> PluginConnection {
    await endProcess()
    record.signature = Self.signature(of: plugin)
    let process: PluginProcess = try await BlockingPool.shared.run { [plugin, settings, stem] in
      try Files.makeDirectories(settings.stateDirectory, permissions: 0o700)
      var variables: [String: String] = settings.environment().merging(Handshake.environment) { $1 }
      variables["PLUGIN_UNIX_SOCKET_DIR"] = try settings.memoryDirectory(nil)
      let request = SpawnRequest(
        path: plugin.file.path, arguments: [plugin.file.path] + plugin.arguments,
        environment: variables.map { "\($0.key)=\($0.value)" }.sorted())
      return try PluginProcess.start(request, output: stem + ".stdout", errors: stem + ".stderr")
    }
    record.process = process
    try await store()
    do {
      // The supervisor makes the group.
      _ = try await link.connection()
      try await BlockingPool.shared.run { [settings] in try Proc.move(pid: process.pid, toCgroup: settings.cgroup) }
    } catch {
      log.warn("a plugin stays in the agent's control group", ["plugin": name, "error": "\(error)"])
    }
    let socket: String = try Handshake.socketPath(in: try await firstLine(of: process))
    outputs[0].skip()
    // From here on it is removed with the process, but stored only once the plugin is configured.
    record.socket = socket
    let connection = PluginConnection(socket: socket)
    do {
      try await configure(connection)
      try await store()
    } catch {
      record.signature = ""
      throw error
    }
    log.info(
      "started a plugin",
      ["plugin": name, "name": record.info?.name ?? "", "version": record.info?.version ?? "", "pid": "\(process.pid)"])
    return connection
  }

  private func firstLine(of process: PluginProcess) async throws -> String {
    var line: String = ""
    let isThere: Bool = try await waitUntil(within: PluginConnection.answerTime) {
      let bytes: [UInt8] = try FileDescriptor.open(stem + ".stdout").read(upTo: 8192)
      line = String(decoding: bytes.prefix { $0 != 0x0A }, as: UTF8.self)
      return bytes.contains(0x0A) || bytes.count == 8192 || process.end != nil
    }
    guard isThere else { throw PluginError("it has printed no handshake within \(PluginConnection.answerTime)") }
    if line.isEmpty, let end = process.end { throw PluginError(end) }
    return line
  }

  private func configure(_ connection: PluginConnection) async throws {
    let info: PluginInfo = try await connection.call(.base, "PluginInfo", as: PluginInfo.self)
    guard info.isDriver || info.isDevicePlugin, !info.name.isEmpty else {
      throw PluginError("it is neither a driver nor a device plugin, or has no name")
    }
    guard info.apiVersions.contains(where: { $0 == Self.apiVersion || "v" + $0 == Self.apiVersion }) else {
      throw PluginError("it offers the API versions \(info.apiVersions); only \(Self.apiVersion) is supported")
    }
    let schema: Spec? = try await connection.call(.base, "ConfigSchema", as: Wrapper<Spec>.self).content
    var request = SetConfigRequest(apiVersion: Self.apiVersion)
    do throws(PluginError) { request.config = try SpecDecoder.encode(plugin.config, by: schema) } catch {
      throw PluginError("plugin \"\(name)\" { config } in the agent's configuration is wrong: \(error)")
    }
    let (count, speed): (Int, Int) = await BlockingPool.shared.run { [settings] in settings.processor() }
    let cores: [Core] = (0..<max(count, 0)).map {
      Core(id: UInt32(clamping: $0), baseMHz: UInt64(clamping: speed), maximumMHz: UInt64(clamping: speed))
    }
    let topology = Topology(nodes: [0], distances: Distances(dimension: 1, values: [10]), cores: cores)
    request.agent = Wrapper(content: AgentSettings(highestPort: 14512, lowestPort: 14000, topology: topology))
    _ = try await connection.call(.base, "SetConfig", request)
    if info.isDriver {
      let capabilities = try await connection.call(.driver, "Capabilities", as: Wrapper<Capabilities>.self).content
      record.taskSchema = try await connection.call(.driver, "TaskConfigSchema", as: Wrapper<Spec>.self).content
      record.capabilities = capabilities
    }
    record.info = info
  }

  private func endProcess() async {
    connection?.channel.close()
    connection = nil
    await record.process?.kill()
    forwardOutput()
    removeSocket(record.socket)
    (record.process, record.socket) = (nil, "")
  }

  private func store() async throws {
    try await BlockingPool.shared.run { [stem, record] in
      try Files.replace(stem + ".record", with: Protobuf.encode(record))
    }
  }
}

/// Removes what a killed plugin has left, if it is a socket.
func removeSocket(_ path: String) {
  if (try? FileStatus.of(path, followLink: false))?.kind == .socket { try? Files.remove(path) }
}

extension PluginInfo {
  var isDriver: Bool { type == 2 }
  var isDevicePlugin: Bool { type == 3 }
}
