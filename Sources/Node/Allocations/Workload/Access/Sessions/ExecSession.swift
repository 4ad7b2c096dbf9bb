internal import Async
internal import Codec
package import Drivers
internal import Linux
public import Model

/// The way between a session and whoever asked for it: a WebSocket, at the end.
public protocol ExecChannel: Sendable {
  /// The next message; nil when the other side has gone.
  func receive() async throws -> ExecInput?
  /// Hands a message over; waits while the other side takes none.
  func send(_ message: ExecOutput) async throws
}

/// Joins a process of a task to a channel.
public protocol TaskSession: Sendable {
  /// Returns when the process has ended, which is sent as the last message. It is killed when the other side has gone.
  func run(over channel: any ExecChannel) async throws(ClientError)
}

extension ExecChannel {
  /// Sends a line of the agent's as standard error.
  func send(line: String, end: String = "\n") async throws {
    var message: ExecOutput = ExecOutput()
    message.stderr = ExecStreamData(Array((line + end).utf8))
    try await send(message)
  }

  /// Sends the last message. Whoever is not there to hear it has no use for it.
  func send(exitCode: Int) async {
    var (last, result): (ExecOutput, ExecResult) = (ExecOutput(), ExecResult())
    result.exitCode = exitCode
    last.exited = true
    last.result = result
    try? await send(last)
  }
}

extension DriverError {
  /// What a shell exits with if it cannot find or execute a command; nil for any other failure.
  var shellStatus: Int? { code != .commandNotFound ? nil : message.contains("ENOENT") ? 127 : 126 }
}

/// A command to run in a task, as a user asks for it.
public struct ExecRequest: Sendable {
  /// The allocation's task; "" for the only one.
  public var task: String
  /// The program and what follows it.
  public var command: [String]
  /// Whether it gets a terminal.
  public var hasTerminal: Bool
  /// Whether the task's own command is meant, which waits for a caller.
  public var attaches: Bool

  /// A request.
  public init(task: String, command: [String], hasTerminal: Bool, attaches: Bool = false) {
    self.task = task
    self.command = command
    self.hasTerminal = hasTerminal
    self.attaches = attaches
  }
}

/// One command inside a running task, and the streams between it and a channel. Ready to run: what can be wrong with the
/// request is known.
public struct ExecSession: TaskSession {
  package let driver: any TaskDriver
  package let handle: TaskHandle
  package let request: ExecRequest
  /// `NAME=value`.
  package let environment: [String]
  /// The last freeze of the task, which may have ended.
  let freeze: Freeze?
  /// How often the caller gets an empty message.
  var heartbeat: Duration = .seconds(10)

  package init(
    driver: any TaskDriver, handle: TaskHandle, request: ExecRequest, environment: [String], freeze: Freeze? = nil
  ) {
    self.freeze = freeze
    (self.driver, self.handle, self.request, self.environment) = (driver, handle, request, environment)
  }

  /// Runs the command until it has ended, which is sent as the last message; or until the other side has gone, then it
  /// is killed. A command that cannot be found or executed ends as a shell would say it, with status 127 or 126.
  /// - Throws: `.system` when there is no session to be had.
  public func run(over channel: any ExecChannel) async throws(ClientError) {
    let streams: SessionStreams = try ClientError.wrapping("make the session's streams") {
      try SessionStreams(isTerminal: request.hasTerminal, pid: handle.pid)
    }
    let running = Task { await execute(streams: streams.numbers) }
    try await Self.relay(streams, over: channel, heartbeat: heartbeat, while: running) {
      (ended) async throws(ClientError) -> Int in
      switch ended {
      case .success(let outcome): return outcome.code
      case .failure(let error):
        guard let status = error.shellStatus else { throw ClientError(.system, error.message) }
        try? await channel.send(line: error.message)
        return status
      }
    }
  }

  /// Moves bytes in both directions until `running` has ended, and cancels it if the other side goes before.
  /// - Parameter lingers: waits until the other side closes. Closing first would cost a slow reader what is still on its way.
  /// - Parameter exitCode: called after the last output, for the last message.
  static func relay(
    _ streams: SessionStreams, over channel: any ExecChannel, heartbeat: Duration, lingers: Bool = false,
    while running: Task<Result<TaskOutcome, DriverError>, Never>,
    exitCode: (Result<TaskOutcome, DriverError>) async throws(ClientError) -> Int
  ) async throws(ClientError) {
    let feeding = Task {
      await Self.feed(streams, from: channel)
      // Nobody is there any more whom the command could answer.
      running.cancel()
    }
    // Input that the command does not read hides the end of the caller's stream. Only sending shows that the caller has gone.
    let beating: Task<Void, Never> = Task {
      // The heartbeat's period: no event tells of a caller that has gone.
      while await sleep(for: heartbeat) {
        do { try await channel.send(ExecOutput()) } catch {
          running.cancel()
          return feeding.cancel()
        }
      }
    }
    let draining = Task {
      async let error: Void = Self.drain(streams.error, isError: true, into: channel, orEnd: running)
      await Self.drain(streams.output, isError: false, into: channel, orEnd: running)
      await error
    }
    let ended = await withTaskCancellationHandler {
      await running.value
    } onCancel: {
      running.cancel()
    }
    if !lingers { beating.cancel() }
    defer { beating.cancel() }
    streams.commandEnded()
    await draining.value
    defer { feeding.cancel() }
    await channel.send(exitCode: try await exitCode(ended))
    guard lingers else { return }
    await withTaskCancellationHandler {
      await feeding.value
    } onCancel: {
      feeding.cancel()
    }
  }

  /// Runs the command without input and with its output thrown away; one that takes longer is killed.
  /// - Returns: its exit status, 137 for one that was killed.
  package func runUnattended(timeout: Duration) async throws -> Int {
    let null = try FileDescriptor.open("/dev/null", [.readWrite])
    let running = Task { try await execute(streams: [null.number, null.number, null.number]).get() }
    let timer = Task { if await sleep(for: timeout) { running.cancel() } }
    defer { timer.cancel() }
    return try await running.value.code
  }

  func execute(streams: [Int32]) async -> Result<TaskOutcome, DriverError> {
    let command: TaskCommand = TaskCommand(
      request.command.first ?? "", arguments: Array(request.command.dropFirst()), environment: environment,
      streams: streams, isTerminal: request.hasTerminal)
    do throws(DriverError) { return .success(try await driver.execute(command, in: handle)) } catch {
      return .failure(error)
    }
  }

  /// Hands on what comes from the other side, until it has gone.
  private static func feed(_ streams: SessionStreams, from channel: any ExecChannel) async {
    while let message = try? await channel.receive() {
      await letOthersRun()
      if let size = message.terminalSize { streams.resize(rows: size.height, columns: size.width) }
      guard let input = message.stdin else { continue }
      if !input.data.bytes.isEmpty { await streams.write(input.data.bytes) }
      if input.close { await streams.closeInput() }
    }
  }

  /// Hands on what the command writes, until the end of that stream.
  private static func drain(
    _ stream: SessionStream?, isError: Bool, into channel: any ExecChannel,
    orEnd running: Task<Result<TaskOutcome, DriverError>, Never>
  ) async {
    guard let stream else { return }
    var isOver = false
    while !isOver {
      let bytes = await stream.read()
      await letOthersRun()
      isOver = bytes.isEmpty
      var message = ExecOutput()
      let data = ExecStreamData(bytes, close: isOver)
      if isError { message.stderr = data } else { message.stdout = data }
      do {
        try await channel.send(message)
      } catch {
        running.cancel()
        return stream.stop()
      }
    }
  }
}
