internal import Async
internal import Codec
internal import Glibc
internal import HTTP
internal import Linux
internal import Locks
internal import Model

/// A command that runs in a task elsewhere, joined to this process' standard streams.
struct RemoteSession: Sendable {
  /// Whether standard input goes to it.
  let hasInput: Bool
  /// What is looked for in the input; nil when it is no terminal.
  let escape: EscapeFilter?
  let terminal: Terminal
  /// Read in the place of standard input.
  var input: OpenFile?
  /// Written in the place of standard output or error, by its number. A write that fails ends the session with its `SystemError`.
  var outputs: [Int32: OpenFile] = [:]
  /// Set if the command is a task's own, which has yet to start. It is called for the first signal that asks this process to
  /// end, and the session goes on until the task has ended or another such signal comes.
  var stopTask: (@Sendable () throws -> Void)?

  private let hasLostInput: Mutexed<Bool> = Mutexed(false)

  /// What a session with `stopTask` handles. SIGHUP stays ignored under `nohup`.
  static let signals: [Int32] = {
    var action: sigaction = sigaction()
    sigaction(SIGHUP, nil, &action)
    return [SIGWINCH, SIGTERM, SIGINT] + (action.__sigaction_handler.sa_handler == nil ? [SIGHUP] : [])
  }()

  /// How often a message without content says that we are there, for proxies in between.
  private static let heartbeat = Duration.seconds(10)

  /// Runs the session on this thread until it has ended.
  /// - Parameter connect: opens the WebSocket.
  /// - Returns: the command's exit status; 128 + signal when a signal ends this process' part.
  func run(hasTerminal: Bool, connect: @escaping @Sendable () async throws -> WebSocket) throws -> Int32 {
    // Before any other thread exists, so that all of them have these blocked.
    let signals = try SignalQueue(Self.signals.filter { $0 != SIGINT || stopTask != nil })
    let isOver = try SessionEnd()
    let socket = Mutexed<WebSocket?>(nil)
    // Until a task has started, Ctrl-C has to stay a signal.
    let raw = Mutexed<RawTerminal?>(hasTerminal && stopTask == nil ? RawTerminal() : nil)
    defer { raw.value?.restore() }
    var interruption: Int32?
    Task {
      do {
        let opened = try await connect()
        socket.value = opened
        isOver.finish(.success(try await converse(over: opened, hasTerminal: hasTerminal, raw)))
      } catch {
        isOver.finish(.failure(error))
      }
    }
    let queue = try EventQueue()
    try queue.add(signals.descriptor.number, .readable, token: 1)
    try queue.add(isOver.descriptor, .readable, token: 2)
    while true {
      let tokens = Set(try queue.wait(timeoutMilliseconds: nil).map(\.token))
      if tokens.contains(1), let signal = try signals.next() {
        if signal == SIGWINCH {
          if hasTerminal, let socket = socket.value { Task { try? await Self.sendSize(over: socket) } }
        } else {
          guard let stopTask, interruption == nil, socket.value != nil else { return 128 + signal }
          interruption = 128 + signal
          BlockingPool.shared.submit { do { try stopTask() } catch { isOver.finish(.failure(error)) } }
        }
      }
      if let result = isOver.result { return try interruption ?? result.get() }
    }
  }

  private func converse(over socket: WebSocket, hasTerminal: Bool, _ raw: Mutexed<RawTerminal?>) async throws -> Int32 {
    if hasTerminal || stopTask != nil { try await Self.sendSize(over: socket) }
    let beating = Task {
      while await sleep(for: Self.heartbeat) { try await Self.send(ExecInput(), over: socket) }
    }
    defer { beating.cancel() }
    let userLeft = Mutexed(false)
    // Not waited for: its thread may be in read(2) until this process ends.
    func beginFeeding() {
      Task {
        if try await feed(socket, closes: hasInput || !hasTerminal) {
          userLeft.value = true
          await socket.close()
        }
      }
    }
    var hasStarted: Bool = stopTask == nil
    if hasStarted { beginFeeding() }
    do {
      while let message = try await socket.receive() {
        guard case .text(let text) = message else { continue }
        let output = try JSON.decode(ExecOutput.self, from: Array(text.utf8))
        if !hasStarted, output.stdout != nil {
          hasStarted = true
          if hasTerminal && hasInput { raw.value = RawTerminal() }
          beginFeeding()
        }
        if let data = output.stdout?.data.bytes, !data.isEmpty { try await write(data, to: STDOUT_FILENO) }
        if let data = output.stderr?.data.bytes, !data.isEmpty { try await write(data, to: STDERR_FILENO) }
        if output.exited {
          await socket.close()
          if stopTask != nil, hasLostInput.value { throw CommandFailure("The command did not get all its input") }
          return Int32(clamping: output.result?.exitCode ?? 0)
        }
      }
    } catch {
      if !userLeft.value { throw error }
    }
    if userLeft.value { return 0 }
    throw CommandFailure(
      socket.closeReason.map { "the session failed: \($0)" }
        ?? "the session ended before the command finished: check that its node is running and your token is still valid"
    )
  }

  /// Hands standard input on until its end; true when the user asks to end the session.
  private func feed(_ socket: WebSocket, closes: Bool) async throws -> Bool {
    var escape = escape
    while hasInput {
      let bytes = await readInput()
      guard !bytes.isEmpty else { break }
      let (kept, ends) = escape?.filter(bytes) ?? (bytes, false)
      if !kept.isEmpty { try await Self.sendInput(ExecStreamData(kept), over: socket) }
      if ends { return true }
    }
    if closes { try await Self.sendInput(ExecStreamData([], close: true), over: socket) }
    return false
  }

  private static func sendInput(_ data: ExecStreamData, over socket: WebSocket) async throws {
    var message = ExecInput()
    message.stdin = data
    try await send(message, over: socket)
  }

  private static func sendSize(over socket: WebSocket) async throws {
    var message = ExecInput()
    message.terminalSize = RawTerminal.size.map { ExecTerminalSize(height: $0.rows, width: $0.columns) }
    try await send(message, over: socket)
  }

  private static func send(_ message: ExecInput, over socket: WebSocket) async throws {
    try await socket.send(.text(String(decoding: JSON.encode(message), as: UTF8.self)))
  }

  /// The next bytes of standard input; empty at its end, or when it cannot be read.
  private func readInput() async -> [UInt8] {
    let number: Int32 = input?.descriptor.number ?? STDIN_FILENO
    do {
      return try await BlockingPool.shared.run { try FileDescriptor.duplicate(of: number).read(upTo: 16 << 10) }
    } catch {
      hasLostInput.value = true
      terminal.printError("Failed to read the input, so the command sees its end: \(error)")
      return []
    }
  }

  private func write(_ bytes: [UInt8], to descriptor: Int32) async throws {
    if let output = outputs[descriptor] {
      return try await BlockingPool.shared.run { try output.descriptor.writeAll(bytes) }
    }
    await BlockingPool.shared.run { terminal.write(bytes: bytes, to: descriptor) }
  }
}

/// How the session ended, for the thread that waits in epoll.
private final class SessionEnd: Sendable {
  private let wakeUp: WakeUp
  private let stored = Mutex<Result<Int32, any Error>?>(nil)

  init() throws { wakeUp = try WakeUp() }

  var descriptor: Int32 { wakeUp.descriptor.number }
  var result: Result<Int32, any Error>? { stored.withLock { $0 } }

  func finish(_ result: Result<Int32, any Error>) {
    stored.withLock { $0 = result }
    wakeUp.signal()
  }
}
