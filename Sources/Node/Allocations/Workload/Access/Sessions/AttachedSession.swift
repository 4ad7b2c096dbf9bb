package import Drivers
internal import Linux
internal import Model

/// A task's own command, joined to a channel from its first instruction on.
///
/// The messages are those of an `ExecSession`. The caller's first one lets the task start and holds at most the terminal's
/// size. An empty piece of standard output tells the caller that the task has started.
package struct AttachedSession: TaskSession {
  private let attachment: TaskAttachment
  private let driver: any TaskDriver
  private let hasTerminal: Bool

  /// The exit code of a task that could not start, or whose own is lost.
  private static let failureCode: Int = 125
  private static let heartbeat: Duration = .seconds(2)
  private static let abandoned: DriverError = DriverError(.configuration, "the task's caller has gone")

  package init(_ attachment: TaskAttachment, driver: any TaskDriver, hasTerminal: Bool) {
    (self.attachment, self.driver, self.hasTerminal) = (attachment, driver, hasTerminal)
  }

  package func run(over channel: any ExecChannel) async throws(ClientError) {
    guard let first = try? await channel.receive() else { return }
    let ourEnds: () throws -> SessionStreams = try claim(size: first.terminalSize)
    guard await waitForStart(telling: channel) else {
      return await channel.send(exitCode: await explain(await end(), over: channel, lineEnd: "\n"))
    }
    let streams: SessionStreams
    do { streams = try ourEnds() } catch {
      _ = await end()
      throw ClientError(.system, "take the task's terminal: \(error)")
    }
    var started: ExecOutput = ExecOutput()
    started.stdout = ExecStreamData([])
    try? await channel.send(started)
    let running: Task<Result<TaskOutcome, DriverError>, Never> = Task {
      await attachment.wait { $0.end != nil }
      return await end()
    }
    try await ExecSession.relay(streams, over: channel, heartbeat: Self.heartbeat, lingers: true, while: running) {
      await explain($0, over: channel, lineEnd: hasTerminal ? "\r\n" : "\n")
    }
  }

  /// Offers the task its streams.
  /// - Returns: what gives this side's ends once the task has started.
  private func claim(size: ExecTerminalSize?) throws(ClientError) -> () throws -> SessionStreams {
    let ends: Ends = try ClientError.wrapping("make the task's streams") { try makeEnds(size: size) }
    guard attachment.claim(with: ends.theirs) else {
      throw ClientError(.conflict, "another caller has attached to the task: use `alloc exec` to look into it")
    }
    return ends.ours
  }

  private typealias Ends = (theirs: TaskStreams, ours: () throws -> SessionStreams)

  private func makeEnds(size: ExecTerminalSize?) throws -> Ends {
    guard hasTerminal else {
      let streams: SessionStreams = try SessionStreams(isTerminal: false, pid: 0)
      return (TaskStreams(pipes: streams.takeTheirs()), { streams })
    }
    let pair: (first: Int32, second: Int32) = try UnixSocket.pair()
    let ours: OpenFile = OpenFile(FileDescriptor(adopting: pair.first))
    let theirs: TaskStreams = TaskStreams(
      terminalOver: OpenFile(FileDescriptor(adopting: pair.second)), rows: size?.height ?? 0, columns: size?.width ?? 0)
    return (theirs, { try Self.terminal(sentOver: ours) })
  }

  private static func terminal(sentOver file: OpenFile) throws -> SessionStreams {
    let socket: UnixSocket = UnixSocket(adopting: try FileDescriptor.duplicate(of: file.descriptor.number))
    guard let master = try socket.receive(capacity: 8, blocking: false)?.descriptors.first else {
      throw ClientError(.system, "the supervisor has sent none")
    }
    return try SessionStreams(adoptingTerminal: master)
  }

  /// Tells the caller what a slow start waits for, such as an image.
  /// - Returns: false if the task will not start or the caller has gone.
  private func waitForStart(telling channel: any ExecChannel) async -> Bool {
    var told: String = ""
    while await !attachment.wait(for: Self.heartbeat, until: { $0.handle != nil || $0.end != nil }) {
      let progress: String = attachment.state.progress
      do {
        try Task.checkCancellation()
        if progress == told { try await channel.send(ExecOutput()) } else { try await channel.send(line: progress) }
      } catch {
        return false
      }
      told = progress
    }
    return attachment.state.handle != nil
  }

  /// How the task has ended. One that has not is killed, or kept from starting.
  private func end() async -> Result<TaskOutcome, DriverError> {
    if let end = attachment.state.end { return end }
    attachment.finish(.failure(Self.abandoned))
    // In a task of its own, because this one may be cancelled.
    if let handle = attachment.state.handle { _ = await Task { try await driver.kill(handle) }.result }
    return .failure(Self.abandoned)
  }

  /// Sends what the exit code does not say, and returns that code.
  private func explain(
    _ end: Result<TaskOutcome, DriverError>, over channel: any ExecChannel, lineEnd: String
  ) async -> Int {
    let (text, code): (String, Int) =
      switch end {
      case .success(let outcome): (outcome.message, outcome.isKnown ? outcome.code : Self.failureCode)
      case .failure(let error): (error.message, error.shellStatus ?? Self.failureCode)
      }
    if !text.isEmpty { try? await channel.send(line: text, end: lineEnd) }
    return code
  }
}
