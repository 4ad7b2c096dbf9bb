internal import CNet
internal import Glibc
internal import Linux
internal import Locks
internal import Net
internal import Transport

/// One TCP connection of the pool: a request in one direction, its answer in the other, each behind four bytes of length.
final class FrameConnection: Pollable {
  enum Role: Sendable { case asking(exchange: UInt64), answering(request: UInt64) }

  /// From the beginning to the end of the answer.
  static let timeout: UInt64 = 10_000_000_000

  private struct State {
    var socket: Socket?
    var token: UInt64?
    var connecting: Bool
    var inbox: [UInt8] = []
    var outbox: [UInt8] = []
    var sent = 0
    /// Its frame was handed on; what still comes is not looked at.
    var hasDelivered = false
    /// All is sent: our side is finished once `outbox` is empty.
    var finishes = false
  }

  let role: Role
  private let address: String
  private let driver: GossipDriver
  private let state: Mutex<State>
  let alarm = Alarm(UInt64(Clock.monotonicNanoseconds) + FrameConnection.timeout)

  init(_ socket: Socket, _ role: Role, address: String, connecting: Bool, driver: GossipDriver) {
    self.role = role
    self.address = address
    self.driver = driver
    state = Mutex(State(socket: socket, connecting: connecting))
  }

  /// False if the kernel does not take it.
  func register() -> Bool {
    guard let socket = state.withLock({ $0.socket }), let token = try? driver.reactor.add(self, socket.descriptor)
    else {
      return false
    }
    let isOver = state.withLock { state in
      state.token = token
      return state.socket == nil
    }
    if isOver { driver.reactor.remove(token, socket.descriptor) }
    return true
  }

  /// Sends a frame; the one who answers then finishes.
  func send(_ frame: [UInt8]) {
    state.withLock { state in
      let length = UInt32(clamping: frame.count)
      for shift in [24, 16, 8, 0] as [UInt32] { state.outbox.append(UInt8(truncatingIfNeeded: length >> shift)) }
      state.outbox.append(contentsOf: frame)
      if case .answering = role { state.finishes = true }
    }
    flush()
  }

  func close() {
    let (socket, token) = state.withLock { state in
      defer { (state.socket, state.token) = (nil, nil) }
      return (state.socket, state.token)
    }
    alarm.time = .max
    if let socket, let token { driver.reactor.remove(token, socket.descriptor) }
    if socket != nil { driver.closed(self) }
  }

  private func fail(_ reason: String) {
    let isNews = state.withLock { state in
      defer { state.hasDelivered = true }
      return !state.hasDelivered
    }
    close()
    if isNews, case .asking(let exchange) = role { driver.failed(exchange, reason) }
  }

  // MARK: - Pollable

  func timer(now: UInt64) { fail("\(address) did not answer within \(Self.timeout / 1_000_000_000) s") }

  func abandon() { fail("this agent is shutting down") }

  func ready(_ events: EventQueue.Interest, _ buffer: inout [UInt8]) -> Bool {
    guard let socket = state.withLock({ $0.socket }) else { return false }
    if state.withLock({ $0.connecting }) {
      guard !events.isDisjoint(with: [.writable, .error, .hangUp]) else { return false }
      if let failure = pendingError(ofSocket: socket.descriptor) {
        fail("connecting to \(address) failed: \(failure.name)")
        return false
      }
      state.withLock { $0.connecting = false }
    }
    flush()
    for _ in 0..<16 {
      let count = buffer.withUnsafeMutableBytes { target -> Int in
        guard let base = target.baseAddress else { return 0 }
        return serai_net_receive(socket.descriptor, base, target.count)
      }
      if count == -Int(EINTR) { continue }
      if count == -Int(EAGAIN) { return false }
      guard count > 0 else {
        fail(
          count == 0
            ? "\(address) closed the connection: check that it is a gossip port with the same `encrypt` key "
              + "and version"
            : "receiving from \(address) failed: \(Errno(rawValue: Int32(-count)).name)")
        return false
      }
      guard received(buffer[..<count]) else { return false }
    }
    return true
  }

  /// False when the connection is over.
  private func received(_ bytes: ArraySlice<UInt8>) -> Bool {
    let limit = driver.maxFrameBytes
    let (frame, tooLong) = state.withLock { state -> ([UInt8]?, Bool) in
      guard !state.hasDelivered else { return (nil, false) }
      state.inbox.append(contentsOf: bytes)
      guard state.inbox.count >= 4 else { return (nil, false) }
      let length = state.inbox[..<4].reduce(0) { $0 << 8 | Int($1) }
      guard length <= limit else { return (nil, true) }
      guard state.inbox.count >= 4 + length else { return (nil, false) }
      state.hasDelivered = true
      let frame = Array(state.inbox[4..<(4 + length)])
      state.inbox = []
      return (frame, false)
    }
    if tooLong {
      // What answers on another port of a server begins with other bytes than a length.
      fail("\(address) sent a frame of more than \(limit) bytes: is that its gossip port (4648 unless configured)?")
      return false
    }
    guard let frame else { return true }
    switch role {
    case .asking(let exchange):
      close()
      driver.answered(exchange, frame)
      return false
    case .answering(let request):
      driver.asked(request, frame, self)
      return true
    }
  }

  private func flush() {
    while true {
      let (socket, bytes, from) = state.withLock { state in
        (state.connecting ? nil : state.socket, state.outbox, state.sent)
      }
      guard let socket else { return }
      guard from < bytes.count else { break }
      let result = bytes.withUnsafeBytes { source -> Int in
        guard let base = source.baseAddress else { return 0 }
        return serai_net_send(socket.descriptor, base + from, source.count - from)
      }
      if result == -Int(EINTR) { continue }
      if result == -Int(EAGAIN) { return }
      guard result >= 0 else { return fail("sending to \(address) failed: \(Errno(rawValue: Int32(-result)).name)") }
      state.withLock { $0.sent += result }
    }
    // The peer reads the answer, closes, and then so do we.
    let finished = state.withLock { $0.finishes ? $0.socket : nil }
    finished?.finish()
  }
}
