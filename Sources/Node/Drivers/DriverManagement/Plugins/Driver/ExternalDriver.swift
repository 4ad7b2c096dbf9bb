internal import Async
internal import Codec
internal import Drivers
internal import GRPC
internal import Isolation
internal import Linux
internal import Locks
internal import Log
internal import Model

/// A task driver that is a plugin. Before it is asked about a task, a new process of the plugin is made to recover that task.
actor ExternalDriver: TaskDriver, PluginRole {
  /// A task that this agent has started or recovered.
  private struct Known {
    var record: TaskRecord
    var counters: UsageCounters
    /// The process that knows the task, or is being told of it.
    var attachment: (connection: PluginConnection, result: Task<Result<Void, GRPCStatus>, Never>)?
    var outcome: TaskOutcome?
    /// The last request to end it, which a new process gets again.
    var stop: StopRequest?
    var usage: TaskUsage?
    var measuring: Task<Void, Never>?
  }

  /// `StartTask` may have to pull an image.
  private static let startTime: Duration = .seconds(3600)

  nonisolated let name: String
  private nonisolated let description: Mutex<(capabilities: Capabilities, schema: Spec?)>
  private let settings: PluginSettings
  private let drains: OutputDrains
  private let log: Logger
  private let onChange: @Sendable () async -> Void
  private let onEvent: PluginManager.EventHandler
  private var connection: PluginConnection?
  private let connected: Signal = Signal()
  private var health = DriverFingerprint(detected: true, healthy: false, description: "its plugin is starting")
  private var hostMHz: Int?
  /// By the attempt's name.
  private var tasks: [String: Known] = [:]

  init(
    name: String, record: PluginRecord, settings: PluginSettings, link: SupervisorLink, log: Logger,
    onChange: @escaping @Sendable () async -> Void, onEvent: @escaping PluginManager.EventHandler
  ) {
    (self.name, self.settings, self.log, self.onChange, self.onEvent) = (name, settings, log, onChange, onEvent)
    description = Mutex((record.capabilities ?? Capabilities(), record.taskSchema))
    drains = OutputDrains(driver: name, link: link, program: settings.supervisorPath)
  }

  var hasTasks: Bool { tasks.values.contains { $0.outcome == nil } }

  // MARK: The plugin

  func serve(_ connection: PluginConnection, _ record: PluginRecord, ready: @Sendable () async -> Void) async throws {
    description.withLock { $0 = (record.capabilities ?? Capabilities(), record.taskSchema) }
    self.connection = connection
    connected.notify()
    let listening = Task {
      repeat {
        // Tasks run without their events.
        try? await forward(connection.stream(.driver, "TaskEvents", of: DriverEvent.self))
      } while await sleep(for: .seconds(5))
    }
    defer { listening.cancel() }
    try await connection.followFingerprints(.driver, of: DriverHealth.self) { @Sendable found in
      await self.publish(found.fingerprint(of: self.name))
      await ready()
    }
  }

  func lost(_ reason: String) async {
    connection = nil
    await publish(DriverFingerprint(detected: true, healthy: false, description: "its plugin has failed: \(reason)"))
  }

  private func publish(_ found: DriverFingerprint) async {
    guard exchange(&health, with: found) != found else { return }
    await onChange()
  }

  private func forward(_ events: AsyncThrowingStream<DriverEvent, any Error>) async throws {
    for try await event in events {
      guard let allocation = Identifier(event.allocationID) else { continue }
      await onEvent(allocation, event.taskName, String(event.message.prefix(4096)))
    }
  }

  private func currentConnection(within limit: Duration) async throws(DriverError) -> PluginConnection {
    await connected.wait(for: limit) { connection != nil }
    guard let connection else {
      throw DriverError(.system, "driver \"\(name)\" does not run now: \(health.description)")
    }
    return connection
  }

  private func failure(_ method: String, _ error: any Error) -> DriverError {
    DriverError(.system, "driver \"\(name)\": \(method): \(error)")
  }

  // MARK: Starting

  nonisolated var capabilities: DriverCapabilities {
    let own: Capabilities = description.withLock { $0.capabilities }
    var result = DriverCapabilities(
      isolation: [.chroot, .image].contains(own.isolation) ? .image : .none, sendsSignals: own.sendsSignals,
      executesCommands: own.executes)
    (result.runsImages, result.isExternal) = (own.isolation == .image, true)
    return result
  }

  func fingerprint() -> DriverFingerprint { health }

  nonisolated func validate(_ config: JSONObject) throws(DriverError) { _ = try encode(config) }

  private nonisolated func encode(_ config: JSONObject) throws(DriverError) -> [UInt8] {
    do { return try SpecDecoder.encode(config, by: description.withLock { $0.schema }) } catch {
      throw DriverError(.configuration, "the config of driver \"\(name)\" is wrong: \(error)")
    }
  }

  func start(_ task: TaskStart) async throws(DriverError) -> TaskHandle {
    let connection: PluginConnection = try await currentConnection(within: PluginConnection.answerTime)
    let own: Capabilities = description.withLock { $0.capabilities }
    if let refusal = own.refusal(of: task) {
      throw DriverError(.unsupported, "driver \"\(name)\" cannot run task \"\(task.taskName)\": \(refusal)")
    }
    let config: [UInt8] = try encode(task.config)
    let handle: TaskHandle = try await drains.start(task)
    do {
      try await start(task, config: config, handle, own, at: connection)
      return handle
    } catch {
      // A plugin that has failed midway may have started something.
      if error is GRPCStatus, let id = tasks[handle.id]?.record.id {
        await destroyTask(id, at: connection)
      }
      await forget(handle)
      throw error as? DriverError ?? failure("StartTask", error)
    }
  }

  private func start(
    _ task: TaskStart, config: [UInt8], _ handle: TaskHandle, _ own: Capabilities, at connection: PluginConnection
  ) async throws {
    if hostMHz == nil {
      let (cores, speed): (Int, Int) = await BlockingPool.shared.run { [settings] in settings.processor() }
      hostMHz = cores * speed
    }
    var request: TaskConfig = try await BlockingPool.shared.run { [hostMHz] in
      try TaskConfig(task, own, drain: handle.pid, hostMHz: hostMHz ?? 0)
    }
    request.config = config
    var record = TaskRecord(
      driver: name, id: request.id, killTimeout: task.details?.killTimeout ?? 0,
      namesKillSignal: task.details?.namesKillSignal ?? false)
    // Before the start, so that the next agent can ask for a task whose handle this one never got.
    try Files.replace(recordPath(handle.id), with: Protobuf.encode(record))
    tasks[handle.id] = Known(record: record, counters: UsageCounters(since: handle.startedAt.nanoseconds))
    let answer = try await connection.call(
      .driver, "StartTask", Wrapper(content: request), timeout: Self.startTime, as: StartResponse.self)
    guard answer.result == 0 else {
      throw DriverError(answer.result == 1 ? .system : .configuration, "driver \"\(name)\": \(answer.message)")
    }
    record.handle = answer.handle
    tasks[handle.id]?.record = record
    tasks[handle.id]?.attachment = (connection, Task { .success(()) })
    try Files.replace(recordPath(handle.id), with: Protobuf.encode(record))
  }

  // MARK: Recovering

  private func recordPath(_ attempt: String) throws -> String {
    try settings.memoryDirectory("task." + attempt) + "/task." + attempt
  }

  /// The task's record, which an earlier agent may have written.
  private func record(of handle: TaskHandle) -> TaskRecord? {
    if let known = tasks[handle.id] { return known.record }
    guard let record = try? Protobuf.decode(TaskRecord.self, from: Files.read(recordPath(handle.id))),
      record.driver == name
    else { return nil }
    tasks[handle.id] = Known(record: record, counters: UsageCounters(since: handle.startedAt.nanoseconds))
    return record
  }

  /// A process that knows the task, and its name for it.
  /// - Throws: `.unknownTask` when the plugin cannot recover it.
  private func attach(
    _ handle: TaskHandle, within limit: Duration = .zero
  ) async throws(DriverError) -> (connection: PluginConnection, id: String) {
    guard let record = record(of: handle) else {
      throw DriverError(.unknownTask, "driver \"\(name)\" has no task \(handle.id)")
    }
    let connection: PluginConnection = try await currentConnection(within: limit)
    if tasks[handle.id]?.attachment?.connection !== connection {
      let stop: StopRequest? = tasks[handle.id]?.stop
      tasks[handle.id]?.attachment = (connection, Task { await introduce(record, to: connection, stop: stop) })
    }
    guard case .failure(let status) = await tasks[handle.id]?.attachment?.result.value else {
      return (connection, record.id)
    }
    if status.isOutage { tasks[handle.id]?.attachment = nil }
    throw DriverError(status.isOutage ? .system : .unknownTask, failure("RecoverTask", status).message)
  }

  private func introduce(
    _ record: TaskRecord, to connection: PluginConnection, stop: StopRequest?
  ) async -> Result<Void, GRPCStatus> {
    do throws(GRPCStatus) {
      if (try? await connection.call(.driver, "InspectTask", Scalar(value: record.id))) == nil {
        guard !record.handle.isEmpty else {
          throw GRPCStatus(code: .notFound, message: "the task's start was interrupted")
        }
        _ = try await connection.call(.driver, "RecoverTask", RecoverRequest(id: record.id, handle: record.handle))
      }
    } catch {
      return .failure(error)
    }
    if let stop { Task { await send(stop, to: connection) } }
    return .success(())
  }

  func recover(_ handle: TaskHandle) async throws(DriverError) -> RecoveredTask {
    do throws(DriverError) {
      let (connection, id) = try await attach(handle)
      let found = try? await connection.call(.driver, "InspectTask", Scalar(value: id), as: Wrapper<InspectedTask>.self)
      return found?.content?.state == 2 ? .exited(try await wait(handle)) : .running
    } catch {
      guard error.code == .unknownTask else { throw error }
      await forget(handle)
      return .unknown
    }
  }

  // MARK: Running

  func wait(_ handle: TaskHandle) async throws(DriverError) -> TaskOutcome {
    if let outcome = tasks[handle.id]?.outcome { return outcome }
    var answer = WaitResponse()
    do {
      let (connection, id) = try await attach(handle, within: .seconds(5))
      answer = try await connection.call(
        .driver, "WaitTask", Scalar(value: id), timeout: .seconds(365 * 86400), as: WaitResponse.self)
    } catch let status as GRPCStatus {
      if status.isOutage { throw failure("WaitTask", status) }
      answer.error = "\(status)"
    } catch {
      let problem: DriverError = error as? DriverError ?? failure("WaitTask", error)
      guard problem.code == .unknownTask else { throw problem }
      answer.error = problem.message
    }
    await drains.finish(handle)
    var outcome = TaskOutcome(answer.result ?? ExitResult(), message: answer.error)
    if !answer.error.isEmpty, outcome.isSuccess { outcome.code = -1 }
    tasks[handle.id]?.outcome = outcome
    return outcome
  }

  func signal(_ handle: TaskHandle, _ signal: Int32) async throws(DriverError) {
    guard capabilities.sendsSignals else { throw DriverError(.unsupported, "driver \"\(name)\" cannot send signals") }
    let (connection, id) = try await attach(handle, within: PluginConnection.answerTime)
    do {
      _ = try await connection.call(.driver, "SignalTask", SignalRequest(id: id, signal: Self.name(of: signal)))
    } catch {
      throw failure("SignalTask", error)
    }
  }

  func stop(_ handle: TaskHandle, signal: Int32) async throws(DriverError) {
    guard let record = record(of: handle) else { return }
    let timeout = TimeMessage(totalNanoseconds: record.killTimeout)
    try await end(
      handle, StopRequest(id: record.id, timeout: timeout, signal: record.namesKillSignal ? Self.name(of: signal) : ""))
  }

  func kill(_ handle: TaskHandle) async throws(DriverError) {
    guard let record = record(of: handle) else { return }
    try await end(handle, StopRequest(id: record.id, timeout: TimeMessage(), signal: "SIGKILL"))
  }

  /// Does not wait for the answer, which comes when the task has ended.
  private func end(_ handle: TaskHandle, _ request: StopRequest) async throws(DriverError) {
    let attached: PluginConnection? = tasks[handle.id]?.attachment?.connection
    tasks[handle.id]?.stop = request
    let (connection, _) = try await attach(handle)
    // A process that has only now been told of the task has got the request with it.
    if attached === connection { Task { await self.send(request, to: connection) } }
  }

  private func send(_ request: StopRequest, to connection: PluginConnection) async {
    do {
      let timeout: Duration = .seconds(request.timeout?.seconds ?? 0) + PluginConnection.answerTime
      _ = try await connection.call(.driver, "StopTask", request, timeout: timeout)
    } catch {
      // A refused request to stop is followed by one to kill, and this is the last resort after that.
      guard request.signal == "SIGKILL", !error.isOutage else { return }
      await destroyTask(request.id, at: connection)
    }
  }

  private static func name(of signal: Int32) -> String {
    SignalNames.all.first { $0.number == signal }?.name ?? "\(signal)"
  }

  func execute(_ command: TaskCommand, in handle: TaskHandle) async throws(DriverError) -> TaskOutcome {
    guard capabilities.executesCommands else {
      throw DriverError(.unsupported, "driver \"\(name)\" cannot run commands")
    }
    let (connection, id) = try await attach(handle)
    do {
      return TaskOutcome(try await ExternalCommand(command, task: id, connection: connection).run())
    } catch {
      guard Task.isCancelled else { throw failure("exec", error) }
      return TaskOutcome(ExitResult(code: 137, signal: 9))
    }
  }

  func stats(_ handle: TaskHandle) async throws(DriverError) -> CgroupStatistics {
    let (connection, id) = try await attach(handle)
    if tasks[handle.id]?.measuring == nil {
      let request = StatsRequest(id: id, interval: TimeMessage(seconds: 1))
      tasks[handle.id]?.measuring = Task {
        try? await measure(handle.id, connection.stream(.driver, "TaskStats", request, of: Wrapper<TaskStats>.self))
        tasks[handle.id]?.measuring = nil
      }
      _ = await waitUntil(within: .seconds(2)) { tasks[handle.id]?.usage != nil || tasks[handle.id]?.measuring == nil }
    }
    guard let usage = tasks[handle.id]?.usage else {
      throw DriverError(.system, "driver \"\(name)\" has sent no statistics")
    }
    tasks[handle.id]?.counters.advance(to: Clock.realtimeNanoseconds, at: usage)
    return tasks[handle.id]?.counters.statistics ?? CgroupStatistics()
  }

  private func measure(_ attempt: String, _ stream: AsyncThrowingStream<Wrapper<TaskStats>, any Error>) async throws {
    for try await response in stream { tasks[attempt]?.usage = response.content?.total }
  }

  // MARK: Forgetting

  func destroy(_ handle: TaskHandle) async throws(DriverError) {
    do throws(DriverError) {
      let (connection, id) = try await attach(handle, within: PluginConnection.answerTime)
      // The task has ended; a plugin that cannot let go of it must not hold up the next attempt.
      await destroyTask(id, at: connection)
    } catch {
      if error.code != .unknownTask { throw error }
    }
    await forget(handle)
  }

  func endOrphan(_ attempt: String) async {
    let handle = TaskHandle(driver: name, id: attempt, pid: 0, startedAt: Timestamp(nanoseconds: 0))
    guard record(of: handle) != nil else { return }
    do { try await destroy(handle) } catch { warn("failed to end a task that no allocation has", attempt, error) }
  }

  private func destroyTask(_ id: String, at connection: PluginConnection) async {
    do { _ = try await connection.call(.driver, "DestroyTask", DestroyRequest(id: id, force: true)) } catch {
      warn("a driver failed to destroy a task, of which something may be left", id, error)
    }
  }

  private func warn(_ message: String, _ task: String, _ error: any Error) {
    log.warn(message, ["driver": name, "task": task, "error": "\(error)"])
  }

  private func forget(_ handle: TaskHandle) async {
    await drains.remove(handle)
    tasks.removeValue(forKey: handle.id)?.measuring?.cancel()
    do { try Files.remove(recordPath(handle.id)) } catch { warn("failed to remove a task's record", handle.id, error) }
  }
}

extension TaskOutcome {
  fileprivate init(_ result: ExitResult, message: String = "") {
    self.init(
      code: result.code == 0 && result.signal > 0 ? 128 + Int(result.signal) : Int(result.code),
      signal: Int(result.signal),
      outOfMemory: result.outOfMemory, message: message.isEmpty && result.outOfMemory ? "OOM Killed" : message,
      time: Timestamp(nanoseconds: Clock.realtimeNanoseconds))
  }
}

extension DriverHealth {
  func fingerprint(of driver: String) -> DriverFingerprint {
    var texts: [String: String] = health == 0 ? [:] : ["driver.\(driver)": "1"]
    for entry in attributes {
      guard let value = entry.value else { continue }
      let number: String? = value.int.last.map { "\($0)" } ?? value.float.last.map { "\($0)" }
      texts[entry.key] = number.map { $0 + value.unit } ?? value.bool.last.map { "\($0)" } ?? value.string.last
    }
    return DriverFingerprint(
      detected: health != 0, healthy: health == 2 && error.isEmpty, description: error.isEmpty ? description : error,
      attributes: texts)
  }
}
