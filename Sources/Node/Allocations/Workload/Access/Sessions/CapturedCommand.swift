internal import Async
internal import Drivers
internal import Locks

extension ExecSession {
  /// So much of what a script prints is kept.
  private static let longestOutput: Int = 4 << 10
  /// How long the end of a killed command is waited for. A frozen process does not end before its thaw.
  private static let killTime: Duration = .seconds(5)

  /// Runs the command without input. The status is nil if it was killed for taking too long.
  package func capture(timeout: Duration) async throws(ClientError) -> (status: Int?, output: String) {
    if let freeze, await !freeze.waitForThaw(within: timeout) {
      throw ClientError(.conflict, "timed out: the task is frozen for the export of a volume")
    }

    let outcome = Mutex<Result<(status: Int?, output: String), ClientError>?>(nil)
    let ended = Signal()
    let running = Task {
      do throws(ClientError) {
        let captured = try await runToEnd(timeout: timeout)
        outcome.withLock { $0 = .success(captured) }
      } catch {
        outcome.withLock { $0 = .failure(error) }
      }
      ended.notify()
    }
    defer { running.cancel() }

    await ended.wait(for: timeout + Self.killTime) { outcome.withLock { $0 != nil } }
    guard let result = outcome.withLock({ $0 }) else { return (nil, "") }
    return try result.get()
  }

  private func runToEnd(timeout: Duration) async throws(ClientError) -> (status: Int?, output: String) {
    let streams: SessionStreams = try ClientError.wrapping("make the script's streams") {
      try SessionStreams(isTerminal: false, pid: handle.pid)
    }
    await streams.closeInput()
    let (input, output) = (streams.numbers[0], streams.numbers[1])
    async let printed = Self.beginning(of: streams.output)
    let ended = await withTimeout(timeout) { await execute(streams: [input, output, output]) }
    streams.commandEnded()
    let text = await printed
    switch ended {
    case nil: return (nil, text)
    case .failure(let error): throw ClientError(.system, error.message)
    case .success(let outcome): return (outcome.code, text)
    }
  }

  /// Reads the stream to its end, so that the script never blocks, and keeps the first bytes.
  private static func beginning(of stream: SessionStream) async -> String {
    var kept: [UInt8] = []
    while case let bytes = await stream.read(), !bytes.isEmpty {
      kept += bytes.prefix(longestOutput - kept.count)
      await letOthersRun()
    }
    return String(decoding: kept, as: UTF8.self)
  }
}
