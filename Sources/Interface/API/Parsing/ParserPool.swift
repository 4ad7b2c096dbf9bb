internal import Async
internal import Glibc
internal import HTTP
internal import Linux
internal import Locks

/// Hands each request to parse a jobspec to a `ParserProcess`, a few at a time.
///
/// Starting a process costs five times as much as a small jobspec, so one that has answered is kept for a while.
public final class ParserPool: Sendable {
  static let concurrentProcesses: Int = 2
  /// Requests that run or wait for their turn.
  static let maximumRequests: Int = 256
  /// From the arrival of a request to its answer, the wait for its turn included.
  static let timeoutSeconds: Int64 = 30
  /// How soon a waiting thread notices that the caller has left.
  private static let pollMilliseconds: Int32 = 50

  /// The processes end when no request has come for this long.
  private static let idleTime: Duration = .seconds(10)
  /// A process that has worked for longer may have grown, and would leave the next jobspec less than its due of memory.
  private static let longestWorkBeforeReuse: Duration = .milliseconds(500)

  private let program: String
  private let idle: Mutex<[Parser]> = .init([])
  private let expiry: Mutex<Task<Void, Never>?> = .init(nil)
  private let pool: BlockingPool = BlockingPool(named: "serai-parse", threads: concurrentProcesses)
  private let requests: Atomic<Int> = Atomic(0)

  /// - Parameter program: an executable that runs `ParserProcess` when given `ParserProcess.argument`.
  public init(program: String) { self.program = program }

  /// A running `ParserProcess`. Letting go of it kills and reaps it, which blocks for a moment.
  private final class Parser: Sendable {
    let socket: UnixSocket
    let process: ProcessHandle

    init(program: String) throws(SystemError) {
      let ends = try UnixSocket.pair()
      defer { close(ends.second) }
      let socket = UnixSocket(adopting: FileDescriptor(adopting: ends.first))
      var request = SpawnRequest(
        path: program, arguments: ["serai", ParserProcess.argument],
        environment: getenv("LD_LIBRARY_PATH").map { ["LD_LIBRARY_PATH=" + String(cString: $0)] } ?? [])
      request.streams = [ends.second, nil, nil]

      let pid = try request.start()
      do {
        process = try ProcessHandle.open(pid: pid)
      } catch {
        kill(pid, SIGKILL)
        while waitpid(pid, nil, 0) < 0, errno == EINTR {}
        throw error
      }
      self.socket = socket
    }

    deinit { process.killAndReap() }
  }

  /// When a request is given up.
  private struct Deadline {
    let end: ContinuousClock.Instant
    let cancellation: Cancellation

    func check() throws(APIError) {
      if cancellation.isCancelled { throw .badRequest("the request was cancelled") }
      guard ContinuousClock.now >= end else { return }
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
    let end: ContinuousClock.Instant = .now + .seconds(Self.timeoutSeconds)
    defer { postponeExpiry() }
    do {
      return try await pool.runCancellable {
        try self.run(body, isPretty: isPretty, Deadline(end: end, cancellation: $0))
      }
    } catch {
      throw error as? APIError ?? APIError(.internalServerError, "run the jobspec parser: \(error)")
    }
  }

  private func run(_ body: [UInt8], isPretty: Bool, _ deadline: Deadline) throws -> [UInt8] {
    try deadline.check()
    let input = OpenFile(try FileDescriptor.memory(name: "jobspec"))
    let output = OpenFile(try FileDescriptor.memory(name: "job"))
    defer { withExtendedLifetime((input, output)) {} }
    try input.descriptor.writeAll(body, at: 0)

    // One that waited may have been killed from outside.
    let waiting: Parser? = idle.withLock { $0.popLast() }
    let parser: Parser = try waiting.flatMap { try $0.process.reap() == nil ? $0 : nil } ?? Parser(program: program)
    let began = ContinuousClock.now
    let files = [input.descriptor.number, output.descriptor.number]
    _ = try parser.socket.send([isPretty ? 1 : 0], descriptors: files, blocking: true)
    let outcome = try outcome(from: parser, deadline)
    if began.duration(to: .now) < Self.longestWorkBeforeReuse { idle.withLock { $0.append(parser) } }

    lseek(output.descriptor.number, 0, SEEK_SET)
    let bytes: [UInt8] = try output.descriptor.readAll(limit: ParserProcess.outputBytes)
    guard outcome == .parsed else { throw APIError.badRequest(String(decoding: bytes, as: UTF8.self)) }
    return bytes
  }

  private func outcome(from parser: Parser, _ deadline: Deadline) throws -> ParserProcess.Outcome {
    while try Linux.poll(parser.socket.descriptor, .readable, timeoutMilliseconds: Self.pollMilliseconds).isEmpty {
      try deadline.check()
    }
    // ECONNRESET: it has ended before it took the request.
    let answer = try? parser.socket.receive(capacity: 1, blocking: true)
    if let outcome = answer?.bytes.first.flatMap(ParserProcess.Outcome.init) { return outcome }

    while true {
      if let status = try parser.process.reap() { throw Self.error(for: status) }
      try deadline.check()
      _ = try Linux.poll(parser.process.descriptor, .readable, timeoutMilliseconds: Self.pollMilliseconds)
    }
  }

  private func postponeExpiry() {
    let next = Task { [weak self] in
      guard await sleep(for: Self.idleTime), let self else { return }
      await pool.run { _ = self.idle.withLock { exchange(&$0, with: []) } }
    }
    expiry.withLock { exchange(&$0, with: next) }?.cancel()
  }

  private static func error(for status: WaitStatus) -> APIError {
    let excess: String
    switch status.signal {
    case nil: return APIError(.internalServerError, "the jobspec parser exited with status \(status.exitCode ?? 0)")
    case SIGPROF?: excess = "takes more than \(ParserProcess.processorSeconds) s of processor time"
    case SIGXFSZ?: excess = "gives more than \(ParserProcess.outputBytes >> 20) MiB of output"
    // A failed allocation aborts or traps, depending on where it is made.
    case let signal?:
      excess = "ended with signal \(signal), as it does beyond \(ParserProcess.memoryBytes >> 20) MiB of memory"
    }
    return .badRequest(
      "the jobspec is too costly: parsing it \(excess). Simplify it, or parse it locally with `serai job run -output <file>`"
    )
  }
}
