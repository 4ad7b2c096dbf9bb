internal import Glibc
internal import HTTP
internal import Linux
internal import Synchronization

/// Runs a `ParserProcess` for each request to parse a jobspec, a few at a time, and waits for it on a thread of its own.
public final class ParserPool: Sendable {
  static let concurrentProcesses: Int = 2
  /// Requests that run or wait for their turn.
  static let maximumRequests: Int = 256
  /// From the arrival of a request to its answer, the wait for its turn included.
  static let timeoutSeconds: Int64 = 30
  /// How soon a waiting thread notices that the caller has left.
  private static let pollMilliseconds: Int32 = 50

  private let program: String
  private let slots: Linux.Semaphore = Linux.Semaphore()
  private let requests: Atomic<Int> = Atomic(0)

  /// - Parameter program: an executable that runs `ParserProcess` when given `ParserProcess.argument`.
  public init(program: String) {
    self.program = program
    for _ in 0..<Self.concurrentProcesses { slots.signal() }
  }

  /// When a request is given up.
  private final class Patience: Sendable {
    let isCancelled: Atomic<Bool> = Atomic(false)
    private let deadline: Int64 = Linux.Clock.monotonicNanoseconds + ParserPool.timeoutSeconds * 1_000_000_000

    func check() throws(APIError) {
      if isCancelled.load(ordering: .relaxed) { throw .badRequest("the request was cancelled") }
      guard Linux.Clock.monotonicNanoseconds >= deadline else { return }
      throw APIError(
        .serviceUnavailable,
        "the jobspec was not parsed within \(ParserPool.timeoutSeconds) s because the agent is busy: try again")
    }
  }

  /// As `JobspecParsing.job`, within the limits of `ParserProcess`. Cancelling the task kills the process.
  func job(from body: [UInt8], isPretty: Bool) async throws(APIError) -> [UInt8] {
    let count: Int = requests.add(1, ordering: .relaxed).newValue
    defer { requests.subtract(1, ordering: .relaxed) }
    guard count <= Self.maximumRequests else {
      throw APIError(.tooManyRequests, "\(Self.maximumRequests) jobspecs wait to be parsed already: try again later")
    }
    let patience = Patience()
    let result: Result<[UInt8], APIError> = await withTaskCancellationHandler {
      await withCheckedContinuation { continuation in
        do throws(SystemError) {
          try DetachedThread.start(named: "serai-parse") { [self] in
            continuation.resume(returning: outcome(of: body, isPretty: isPretty, patience))
          }
        } catch {
          continuation.resume(returning: .failure(Self.failure(error)))
        }
      }
    } onCancel: {
      patience.isCancelled.store(true, ordering: .relaxed)
    }
    return try result.get()
  }

  private static func failure(_ error: any Error) -> APIError {
    error as? APIError ?? APIError(.internalServerError, "run the jobspec parser: \(error)")
  }

  private func outcome(of body: [UInt8], isPretty: Bool, _ patience: Patience) -> Result<[UInt8], APIError> {
    do {
      let interval = Int64(Self.pollMilliseconds) * 1_000_000
      while !slots.wait(until: Linux.Clock.monotonicNanoseconds + interval) { try patience.check() }
      defer { slots.signal() }
      try patience.check()
      return .success(try run(body, isPretty: isPretty, patience))
    } catch {
      return .failure(Self.failure(error))
    }
  }

  private func run(_ body: [UInt8], isPretty: Bool, _ patience: Patience) throws -> [UInt8] {
    let input = OpenFile(try FileDescriptor.memory(name: "jobspec"))
    let output = OpenFile(try FileDescriptor.memory(name: "job"))
    defer { withExtendedLifetime((input, output)) {} }
    try input.descriptor.writeAll(body, at: 0)
    var request = SpawnRequest(
      path: program, arguments: ["serai", ParserProcess.argument] + (isPretty ? [ParserProcess.prettyArgument] : []),
      environment: getenv("LD_LIBRARY_PATH").map { ["LD_LIBRARY_PATH=" + String(cString: $0)] } ?? [])
    request.streams = [input.descriptor.number, output.descriptor.number, nil]
    let status: WaitStatus = try wait(for: try request.start(), patience)
    guard status.exitCode == 0 || status.exitCode == ParserProcess.refusedStatus else { throw Self.error(for: status) }
    lseek(output.descriptor.number, 0, SEEK_SET)
    let bytes: [UInt8] = try output.descriptor.readAll(limit: ParserProcess.outputBytes)
    guard status.exitCode == 0 else { throw APIError.badRequest(String(decoding: bytes, as: UTF8.self)) }
    return bytes
  }

  /// The child is reaped on every way out.
  private func wait(for pid: Int32, _ patience: Patience) throws -> WaitStatus {
    do {
      let process = try ProcessHandle.open(pid: pid)
      while true {
        if let status = try process.reap() { return status }
        try patience.check()
        _ = try Linux.poll(process.descriptor, .readable, timeoutMilliseconds: Self.pollMilliseconds)
      }
    } catch {
      kill(pid, SIGKILL)
      while waitpid(pid, nil, 0) < 0, errno == EINTR {}
      throw error
    }
  }

  private static func error(for status: WaitStatus) -> APIError {
    let excess: String
    switch status.signal {
    case nil: return APIError(.internalServerError, "the jobspec parser exited with status \(status.exitCode ?? 0)")
    case SIGXCPU?: excess = "takes more than \(ParserProcess.processorSeconds) s of processor time"
    case SIGXFSZ?: excess = "gives more than \(ParserProcess.outputBytes >> 20) MiB of output"
    // A failed allocation aborts or traps, depending on where it is made.
    case let signal?:
      excess = "ended with signal \(signal), as it does beyond \(ParserProcess.memoryBytes >> 20) MiB of memory"
    }
    return .badRequest(
      "the jobspec is too costly: parsing it \(excess). Simplify it, or parse it locally with `serai job run -output`")
  }
}
