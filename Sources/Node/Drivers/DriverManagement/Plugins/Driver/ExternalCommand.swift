internal import Async
internal import Drivers
internal import GRPC
internal import Glibc
internal import Linux

/// Runs a command in a task through its plugin, and copies between the call and the command's three descriptors.
struct ExternalCommand: Sendable {
  /// Messages of output that may wait for a slow reader.
  private static let backlog: Int = 16384

  private let connection: PluginConnection
  private let setup: SessionSetup
  private let streams: [OpenFile]

  init(_ command: TaskCommand, task: String, connection: PluginConnection) throws {
    self.connection = connection
    setup = SessionSetup(id: task, command: [command.name] + command.arguments, hasTerminal: command.isTerminal)
    guard command.streams.count == 3 else { throw PluginError("a command needs three streams") }
    streams = try command.streams.map { OpenFile(try FileDescriptor.duplicate(of: $0)) }
    for stream in streams { try stream.descriptor.setNonBlocking(true) }
    // The plugin makes the command's terminal; this one must pass every byte on as it is.
    var mode = termios()
    guard command.isTerminal, tcgetattr(command.streams[0], &mode) == 0 else { return }
    cfmakeraw(&mode)
    tcsetattr(command.streams[0], TCSANOW, &mode)
  }

  func run() async throws -> ExitResult {
    do {
      return try await runStreaming()
    } catch let status as GRPCStatus
      where status.code == .unimplemented || status.message.contains("does not support exec")
    {
      // The older call has no input, and returns all output at the end.
      let day: Int64 = 86400
      let request = ExecRequest(id: setup.id, command: setup.command, timeout: TimeMessage(seconds: day))
      let answer = try await connection.call(
        .driver, "ExecTask", request, timeout: .seconds(day + 30), as: ExecResponse.self)
      try await write(answer.output, to: streams[1])
      try await write(answer.errors, to: streams[2])
      return answer.result ?? ExitResult()
    }
  }

  private func runStreaming() async throws -> ExitResult {
    let (responses, send) = connection.channel.bidirectionalStream(
      PluginConnection.Service.driver.rawValue + "ExecTaskStreaming", first: SessionInput(setup: setup),
      of: SessionOutput.self, backlog: Self.backlog)
    let feeding = Task { try await feed(send) }
    defer { feeding.cancel() }
    for try await response in responses {
      try await write(response.output?.bytes ?? [], to: streams[1])
      try await write(response.errors?.bytes ?? [], to: streams[2])
      if response.hasExited { return response.result ?? ExitResult() }
    }
    try Task.checkCancellation()
    throw PluginError("the session has ended without an exit status")
  }

  private func feed(_ send: @Sendable (SessionInput) async -> Void) async throws {
    let input: OpenFile = streams[0]
    var known = winsize()
    while !Task.isCancelled {
      var size = winsize()
      if setup.hasTerminal, ioctl(input.descriptor.number, UInt(TIOCGWINSZ), &size) == 0,
        (size.ws_row, size.ws_col) != (known.ws_row, known.ws_col)
      {
        known = size
        await send(SessionInput(size: TerminalSize(rows: Int32(size.ws_row), columns: Int32(size.ws_col))))
      }
      var bytes: [UInt8] = []
      do throws(SystemError) { bytes = try input.descriptor.read(upTo: 32 << 10) } catch {
        if error.errno == .wouldBlock {
          try await wait(for: .readable, input)
          continue
        }
      }
      await send(SessionInput(input: SessionData(bytes: bytes, isLast: bytes.isEmpty)))
      if bytes.isEmpty { return }
    }
  }

  private func write(_ bytes: [UInt8], to stream: OpenFile) async throws {
    var done: Int = 0
    while done < bytes.count {
      do throws(SystemError) { done += try stream.descriptor.write(bytes, from: done) } catch {
        guard error.errno == .wouldBlock else { throw error }
        try await wait(for: .writable, stream)
      }
    }
  }

  /// Every session keeps a thread busy for as long as its user likes.
  private static let polls: BlockingPool = BlockingPool(named: "plugin-exec", threads: 1024)

  /// Not for long, so that a cancellation or a new terminal size is noticed.
  private func wait(for interest: EventQueue.Interest, _ stream: OpenFile) async throws {
    try Task.checkCancellation()
    _ = try await Self.polls.run { try Linux.poll(stream.descriptor, interest, timeoutMilliseconds: 200) }
  }
}
