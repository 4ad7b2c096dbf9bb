internal import Drivers
internal import Linux
internal import Model

extension AllocationRunner {
  /// Runs a script check once, as `alloc exec` would: in the task's sandbox, as its user and with its environment. Exit
  /// status 0 passes and 1 warns. Ends early when the calling task is cancelled.
  func runScriptCheck(_ command: [String], in task: String, timeout: Duration) async -> CheckBoard.Outcome {
    do throws(ClientError) {
      return try await session(ExecRequest(task: task, command: command, hasTerminal: false)).check(timeout: timeout)
    } catch {
      return CheckBoard.Outcome(status: .critical, output: "nomad: \(error.message)")
    }
  }
}

extension ExecSession {
  /// So much of what a script prints is kept.
  private static let longestOutput: Int = 4 << 10

  fileprivate func check(timeout: Duration) async throws(ClientError) -> CheckBoard.Outcome {
    let streams: SessionStreams
    do throws(SystemError) {
      streams = try SessionStreams(isTerminal: false, pid: handle.pid)
    } catch {
      throw ClientError(.system, "make the script's streams: \(error)")
    }
    await streams.closeInput()
    let (input, output) = (streams.numbers[0], streams.numbers[1])
    let command = TaskCommand(
      request.command.first ?? "", arguments: Array(request.command.dropFirst()), environment: environment,
      streams: [input, output, output], isTerminal: false)
    async let printed = Self.beginning(of: streams.output)
    let ended = await execute(command, timeout: timeout)
    streams.commandEnded()
    let text = await printed
    switch ended {
    case nil:
      return CheckBoard.Outcome(
        status: .critical, output: "nomad: the script timed out and was killed" + (text.isEmpty ? "" : "\n" + text))
    case .failure(let error): throw ClientError(.system, error.message)
    case .success(let outcome):
      return CheckBoard.Outcome(
        status: outcome.code == 0 ? .passing : outcome.code == 1 ? .warning : .critical,
        output: text.isEmpty ? "nomad: exit status \(outcome.code)" : text)
    }
  }

  /// Nil when the time was up. Returns only when the command has ended.
  private func execute(_ command: TaskCommand, timeout: Duration) async -> Result<TaskOutcome, DriverError>? {
    await withTaskGroup(of: Result<TaskOutcome, DriverError>?.self) { group in
      group.addTask {
        do throws(DriverError) {
          return .success(try await driver.execute(command, in: handle))
        } catch {
          return .failure(error)
        }
      }
      group.addTask {
        // Cancelled when the command ends first.
        try? await Task.sleep(for: timeout)
        return nil
      }
      defer { group.cancelAll() }
      return await group.next() ?? nil
    }
  }

  /// Reads the stream to its end, so that the script never blocks, and keeps the first bytes.
  private static func beginning(of stream: SessionStream) async -> String {
    var kept: [UInt8] = []
    while case let bytes = await stream.read(), !bytes.isEmpty {
      kept += bytes.prefix(longestOutput - kept.count)
      await Task.yield()
    }
    return String(decoding: kept, as: UTF8.self)
  }
}
