internal import Glibc

extension WaitStatus {
  /// Reaps a child. Blocks until it has ended.
  public init(reaping pid: Int32) {
    var status: Int32 = 0
    while waitpid(pid, &status, 0) < 0, errno == EINTR {}
    self.init(rawValue: status)
  }
}

/// How a program that was run to its end has ended, and the beginning of what it printed.
public struct ProgramResult: Sendable {
  /// Its exit code or signal.
  public let status: WaitStatus
  /// Up to 1 MiB of standard output.
  public let output: [UInt8]
  /// Up to 4 KiB of standard error.
  public let errors: [UInt8]
}

extension SpawnRequest {
  /// Runs the program in a session of its own and blocks until it has ended. Its streams are files in memory, so a daemon that it
  /// leaves behind holds nobody up.
  /// - Throws: ETIMEDOUT after killing its process group.
  public func run(input text: [UInt8] = [], timeout: Duration) throws(SystemError) -> ProgramResult {
    let input: OpenFile = OpenFile(try .memory(name: "input"))
    let output: OpenFile = OpenFile(try .memory(name: "output"))
    let errors: OpenFile = OpenFile(try .memory(name: "errors"))
    try input.descriptor.writeAll(text, at: 0)
    var request: SpawnRequest = self
    request.streams = [input, output, errors].map { $0.descriptor.number }
    request.newSession = true
    let pid: Int32 = try request.start()
    withExtendedLifetime(input) {}
    let ended: Result<Void, SystemError> = Result { () throws(SystemError) in try wait(for: pid, timeout: timeout) }
    if case .failure = ended { kill(-pid, SIGKILL) }
    let status: WaitStatus = WaitStatus(reaping: pid)
    try ended.get()
    return ProgramResult(
      status: status, output: try output.descriptor.read(upTo: 1 << 20, at: 0),
      errors: try errors.descriptor.read(upTo: 4096, at: 0))
  }

  private func wait(for pid: Int32, timeout: Duration) throws(SystemError) {
    let process: ProcessHandle = try ProcessHandle.open(pid: pid)
    let start: Int64 = Clock.monotonicNanoseconds
    while Clock.monotonicNanoseconds - start < timeout.nanoseconds {
      if try !Linux.poll(process.descriptor, .readable, timeoutMilliseconds: 100).isEmpty { return }
    }
    throw SystemError("run", path, .timedOut, advice: "it was killed after \(timeout.components.seconds) s")
  }
}
