internal import CNet
internal import Glibc
internal import Linux
internal import Net
internal import ProxyConfig

/// One of a connection's two sockets, with or without TLS. Its directions end separately.
final class Stream: EventHandler {
  /// What one read has given.
  struct Arrival {
    /// Valid until the next read on any stream.
    var plaintext: UnsafeRawBufferPointer = UnsafeRawBufferPointer(start: nil, count: 0)
    var failure: Refusal?
    /// Bytes that went into a TLS handshake without finishing it.
    var handshakeBytes: Int = 0
  }

  var session: Session?
  /// Nil once the stream is closed.
  var connection: Connection?
  /// The peer sends no more.
  private(set) var hasEnded: Bool = false
  /// Nothing more can be sent: we have said so, or the peer is gone.
  private(set) var isShut: Bool = false
  /// Whether any byte has come.
  private(set) var hasReceived: Bool = false
  /// Whether connect(2) is in progress.
  private(set) var isConnecting: Bool
  private let number: Int32
  private let loop: EventLoop
  private let context: SessionContext
  /// What the socket has not taken yet, from `taken` on.
  private var backlog: [UInt8] = []
  private var taken: Int = 0
  private var isFinishing: Bool = false
  private var isClosed: Bool = false
  /// The kernel or TLS has reported an error.
  private var hasFailed: Bool = false
  private var resetsUnlessFinished: Bool = false

  /// While it is, nothing is read for this stream: that is the back-pressure.
  var isCongested: Bool { !backlog.isEmpty }

  /// Whether it has ended without the peer saying so, and may lack the rest of what the peer meant to send.
  var isCutOff: Bool {
    guard let session else { return hasEnded && hasFailed }
    // Serai's proxy always sends TLS's closing alert. Many other programs just close their socket.
    return hasEnded && !session.hasEnded && (hasFailed || session.isConfirmed)
  }

  init(adopting number: Int32, isConnecting: Bool = false, _ loop: EventLoop, _ context: SessionContext) {
    (self.number, self.isConnecting, self.loop, self.context) = (number, isConnecting, loop, context)
  }

  /// - Parameter source: the address that the connection comes from; nil lets the kernel choose.
  static func connect(to target: MeshAddress, from source: String? = nil, _ loop: EventLoop, _ context: SessionContext)
    throws(SystemError) -> Stream
  {
    var origin: SocketAddress?
    if let source { origin = try SocketAddress(MeshAddress(source, 0)) }

    var bound: Int32 = 0
    let socket: FileDescriptor = try SocketAddress(target).startDial { number in
      tune(number)
      guard let origin else { return }
      // The port is then chosen at connect(2), which can reuse one in TIME_WAIT.
      _ = serai_net_set_option(number, Int32(IPPROTO_IP), IP_BIND_ADDRESS_NO_PORT, 1)
      bound = withUnsafePointer(to: origin.native) { serai_net_bind(number, $0) }
    }
    guard bound >= 0 else { throw SystemError("bind", source ?? "", Errno(rawValue: -bound)) }
    return Stream(adopting: socket.release(), isConnecting: true, loop, context)
  }

  /// Small writes go out at once, and a peer that has vanished is noticed. Accepted sockets inherit this.
  static func tune(_ number: Int32) {
    // A Unix socket has none of these.
    _ = serai_net_no_delay(number)
    _ = serai_net_set_option(number, SOL_SOCKET, SO_KEEPALIVE, 1)
    probe(number, afterSeconds: 60, everySeconds: 15)
  }

  private static func probe(_ number: Int32, afterSeconds: Int32, everySeconds: Int32) {
    _ = serai_net_set_option(number, Int32(IPPROTO_TCP), TCP_KEEPINTVL, everySeconds)
    _ = serai_net_set_option(number, Int32(IPPROTO_TCP), TCP_KEEPIDLE, afterSeconds)
  }

  /// Sends keep-alives often enough for `isPeerSilent`, or as usual again.
  func probeOften(_ isOften: Bool) {
    if isOften { Self.probe(number, afterSeconds: 3, everySeconds: 3) } else { Self.tune(number) }
  }

  /// Whether the peer's machine has acknowledged nothing for ten seconds, although it was asked again. TCP_USER_TIMEOUT would
  /// also hit a peer that only reads slowly.
  var isPeerSilent: Bool {
    var state = tcp_info()
    var size = socklen_t(MemoryLayout<tcp_info>.size)
    guard getsockopt(number, Int32(IPPROTO_TCP), TCP_INFO, &state, &size) == 0 else { return false }
    return state.tcpi_last_ack_recv >= 10_000 && max(state.tcpi_retransmits, state.tcpi_probes) >= 2
  }

  /// Makes any end but `finish` an error for the peer, even the death of this process. TLS has its closing alert for that.
  func resetUnlessFinished() {
    if session == nil { setResets(true) }
  }

  private func setResets(_ resets: Bool) {
    var option = linger(l_onoff: resets ? 1 : 0, l_linger: 0)
    // It cannot fail on an open socket.
    _ = setsockopt(number, SOL_SOCKET, SO_LINGER, &option, socklen_t(MemoryLayout<linger>.size))
    resetsUnlessFinished = resets
  }

  deinit { if !isClosed { _ = Glibc.close(number) } }

  func handle(isReadable: Bool, isWritable: Bool) {
    guard let connection else { return }
    if isConnecting {
      isConnecting = false
      connection.backConnected(pendingError(ofSocket: number))
    } else {
      if isWritable { sendBacklog() }
      if isReadable { connection.read(from: self) }
    }
    connection.settle()
  }

  /// Says whether more is to be read; it is written to whenever there is a backlog.
  /// - Returns: false if it cannot be watched.
  func watch(reading: Bool) -> Bool {
    isClosed
      || loop.watch(number, reading: reading && !hasEnded && !isConnecting, writing: isConnecting || isCongested, self)
  }

  /// Reads once. A TLS handshake goes on by itself, and its answers are sent.
  func receive() -> Arrival {
    guard let start = context.received.baseAddress else { return Arrival() }
    let count: Int = serai_net_receive(number, start, context.received.count)
    if count <= 0 {
      if count == -Int(EAGAIN) || count == -Int(EINTR) { return Arrival() }
      hasEnded = true
      if count < 0 { fail() }
      return Arrival()
    }
    hasReceived = true
    let bytes = UnsafeRawBufferPointer(start: start, count: count)
    guard let session else { return Arrival(plaintext: bytes) }
    context.input = bytes
    var arrival = Arrival(failure: shakeHands())
    if session.isEstablished {
      (arrival.plaintext, arrival.failure) = session.decrypt()
    } else {
      arrival.handshakeBytes = count
    }
    context.input = UnsafeRawBufferPointer(start: nil, count: 0)
    flushSession()
    hasEnded = session.hasEnded || arrival.failure != nil
    if arrival.failure != nil { fail() }
    return arrival
  }

  /// Sends a client's first message.
  func beginHandshake() -> Refusal? {
    defer { flushSession() }
    return shakeHands()
  }

  private func shakeHands() -> Refusal? {
    do throws(Refusal) { try session?.shakeHands() } catch { return error }
    return nil
  }

  func send(_ bytes: UnsafeRawBufferPointer) {
    if bytes.isEmpty || isShut || isFinishing { return }
    guard let session else { return write(bytes) }
    let isSent: Bool = session.encrypt(bytes)
    flushSession()
    if !isSent { abandonOutput() }
  }

  func send(_ bytes: [UInt8]) { bytes.withUnsafeBytes { send($0) } }

  /// Sends what the last call of the session has written.
  func flushSession() {
    if context.output.isEmpty { return }
    context.output.withUnsafeBytes { write($0) }
    context.output.removeAll(keepingCapacity: true)
  }

  /// Ends our direction after the backlog.
  func finish() {
    if isShut || isFinishing { return }
    session?.finish()
    flushSession()
    isFinishing = true
    shutIfSent()
  }

  func close() {
    if isClosed { return }
    loop.watch(number, reading: false, writing: false, self)
    _ = Glibc.close(number)
    (isClosed, hasEnded, isShut, connection) = (true, true, true, nil)
  }

  private func write(_ bytes: UnsafeRawBufferPointer) {
    if isShut { return }
    let count: Int = backlog.isEmpty ? writeSome(bytes) : 0
    if !isShut, count < bytes.count { backlog.append(contentsOf: UnsafeRawBufferPointer(rebasing: bytes[count...])) }
  }

  private func sendBacklog() {
    let waiting: [UInt8] = backlog
    let count: Int = waiting.withUnsafeBytes { writeSome(UnsafeRawBufferPointer(rebasing: $0[taken...])) }
    if isShut { return }
    taken += count
    if taken == waiting.count { (backlog, taken) = ([], 0) }
    shutIfSent()
  }

  private func writeSome(_ bytes: UnsafeRawBufferPointer) -> Int {
    guard let start = bytes.baseAddress else { return 0 }
    let count: Int = serai_net_send(number, start, bytes.count)
    if count == -Int(EPIPE) {
      // The peer has ended its direction in order, and has closed since.
      abandonOutput()
    } else if count < 0, count != -Int(EAGAIN), count != -Int(EINTR) {
      fail()
    }
    return max(count, 0)
  }

  private func shutIfSent() {
    guard isFinishing, !isShut, backlog.isEmpty else { return }
    if resetsUnlessFinished { setResets(false) }
    // It fails only if the peer is gone.
    _ = shutdown(number, Int32(SHUT_WR))
    isShut = true
  }

  /// The kernel reports an error once, so after a failed write the next read looks like an orderly end.
  private func fail() {
    hasFailed = true
    abandonOutput()
  }

  /// What the peer has sent before it went can still be read.
  private func abandonOutput() { (backlog, taken, isShut) = ([], 0, true) }
}

extension SocketAddress {
  init(_ address: MeshAddress) throws(SystemError) {
    guard let port = UInt16(exactly: address.port), let parsed = SocketAddress(host: address.host, port: port) else {
      throw SystemError("parse", address.text, .invalidArgument, advice: "it must be an IP address and a port")
    }
    self = parsed
  }

  /// For the log.
  var text: String { ip == nil ? "local" : description }
}
