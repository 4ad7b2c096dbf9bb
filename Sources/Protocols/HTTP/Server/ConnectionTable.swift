internal import CNet
internal import Glibc
internal import Linux
internal import Locks
internal import Net

/// All open connections, and the one thread that accepts them and watches them for what the library does not: a peer that
/// leaves while its request is being handled (the library looks away from a suspended connection), and deadlines on whole
/// headers and bodies (its own timeout starts afresh with every byte, so that a slow trickle would hold a connection for
/// ever).
final class ConnectionTable: Sendable {
  /// Hands an accepted connection to the library; false if it did not take it (and closed it).
  typealias Adopt = @Sendable (_ descriptor: Int32, _ address: inout serai_net_address) -> Bool

  fileprivate struct State {
    var handshakes: PendingHandshakes<UInt64>
    var connections: [UInt64: ServerConnection] = [:]
    var refused: Int = 0
    /// Accepted and handed over, not yet met by the library's threads; by descriptor.
    var arriving: [Int32: ServerConnection] = [:]
    var perClient: [String: Int] = [:]
    var lastID: UInt64 = 0
    var stopping = false
    /// Connections were left in the kernel's queue: too many are open, or the kernel had no descriptor.
    var acceptLater = false
  }

  private let state: Mutex<State>
  /// Accepting happens under this lock, so that a listener is not closed, and its number reused, in the middle of it.
  private let listeners = Mutex<[Int32]>([])
  /// Those that were added later, by their epoll token. They are accepted from under this lock, for the same reason.
  private let added = Mutex<[UInt64: (descriptor: Int32, peer: String)]>([:])
  private let lastAdded = Atomic<UInt64>(0)
  /// Turned away and told why: closed at the next sweep, when the words have arrived. The watch thread's own.
  private let farewells = Mutex<[Int32]>([])
  private let queue: EventQueue
  private let wake: WakeUp
  private let thread = Mutex<JoinableThread?>(nil)
  private let maxConnections: Int
  private let limitPerClient: Int
  private let headerTimeout: UInt64
  private let security: ServerSecurity?
  private let makePeer: HTTPPeerMaker?
  /// A request that is being answered has no deadline, and a quiet stream sends nothing that could fail. So the kernel probes a silent
  /// peer, and breaks the connection after 90 s without a sign of life.
  private static let keepAlive: [(level: Int32, name: Int32, value: Int32)] = [
    (SOL_SOCKET, SO_KEEPALIVE, 1), (Int32(IPPROTO_TCP), TCP_KEEPIDLE, 30), (Int32(IPPROTO_TCP), TCP_KEEPINTVL, 10),
    (Int32(IPPROTO_TCP), TCP_KEEPCNT, 6),
  ]
  private static let wakeToken = UInt64.max
  private static let listenToken = UInt64.max - 1
  /// Above the ids of connections.
  private static let addedTokens: UInt64 = 1 << 63

  init(_ configuration: HTTPServerConfiguration, _ security: ServerSecurity?) throws(HTTPServerError) {
    self.security = security
    makePeer = configuration.makePeer
    state = Mutex(State(handshakes: PendingHandshakes(capacity: configuration.maxHandshakes)))
    maxConnections = max(1, configuration.maxConnections)
    limitPerClient = configuration.maxConnectionsPerClient
    headerTimeout = configuration.headerTimeout.nanoseconds
    do throws(SystemError) {
      queue = try EventQueue()
      wake = try WakeUp()
      try queue.add(wake.descriptor.number, .readable, token: Self.wakeToken)
    } catch {
      throw HTTPServerError(
        operation: "\(error.operation) for", object: "the HTTP server", errno: error.errno.rawValue,
        advice: "no descriptors left? raise the limit on open files (ulimit -n)")
    }
  }

  /// Begins to accept. The listeners are the table's from here on, unless this throws.
  func start(listeners sockets: [Int32], adopt: @escaping Adopt) throws(HTTPServerError) {
    for socket in sockets { try watch(listener: socket, token: Self.listenToken) }
    listeners.withLock { $0 = sockets }
    do throws(SystemError) {
      let started = try JoinableThread(named: "http-watch", stackBytes: 0) { self.run(adopt) }
      thread.withLock { $0 = started }
    } catch {
      listeners.withLock { $0 = [] }
      throw HTTPServerError(
        operation: "pthread_create for", object: "the HTTP server", errno: error.errno.rawValue, advice: error.advice)
    }
  }

  /// Accepts from one more socket, which is the table's unless this throws.
  /// - Parameter peer: stands for the address of its clients, also in the limit per client.
  func addListener(_ descriptor: Int32, peer: String) throws(HTTPServerError) -> HTTPListener {
    let token = Self.addedTokens + lastAdded.wrappingAdd(1, ordering: .relaxed).newValue
    try added.withLock { added throws(HTTPServerError) in
      try watch(listener: descriptor, token: token)
      added[token] = (descriptor, peer)
    }
    return HTTPListener(self, token: token)
  }

  private func watch(listener: Int32, token: UInt64) throws(HTTPServerError) {
    do throws(SystemError) {
      // Edge-triggered: an accept that failed for want of descriptors is repeated by time, not in a loop.
      try queue.add(listener, [.readable, .edgeTriggered], token: token)
    } catch {
      throw HTTPServerError(
        operation: "epoll_ctl for", object: "a listening socket", errno: error.errno.rawValue,
        advice: "is there memory left?")
    }
  }

  func removeListener(_ token: UInt64) {
    added.withLock { added in if let listener = added.removeValue(forKey: token) { close(listener.descriptor) } }
  }

  /// No more connections from here on; those that wait in the kernel's queue are reset.
  func closeListeners() {
    listeners.withLock { listeners in
      for listener in listeners { close(listener) }
      listeners = []
    }
    for token in added.withLock({ Array($0.keys) }) { removeListener(token) }
  }

  /// Ends the thread; blocks for as long as its current turn takes.
  func stop() {
    closeListeners()
    state.withLock { $0.stopping = true }
    wake.signal()
    thread.withLock { $0.take() }?.join()
    closeFarewells()
  }

  /// One of the library's threads has met a connection that was handed over.
  func started(descriptor: Int32) -> ServerConnection? {
    let connection = state.withLock { $0.arriving.removeValue(forKey: descriptor) }
    guard let connection else { return nil }
    if connection.handshake.load(ordering: .relaxed) == .evicted { shutdown(descriptor, Int32(SHUT_RDWR)) }
    // Edge-triggered, and only for the peer's end of stream: bytes that arrive don't wake the thread. If the kernel
    // refuses (no memory), the connection is served without early cancellation.
    try? queue.add(descriptor, [.peerClosed, .edgeTriggered], token: connection.id)
    return connection
  }

  /// The library is about to close the descriptor, which also takes it out of the epoll set.
  func closed(_ connection: ServerConnection) {
    let acceptNow = state.withLock { state in
      state.remove(connection)
      return state.acceptLater
    }
    if acceptNow { wake.signal() }
  }

  /// TLS has read bytes of a connection that has not sent a request line yet.
  func received(_ count: Int, inHandshakeOf connection: ServerConnection) {
    state.withLock { state in
      for id in state.handshakes.received(count, on: connection.id) { state.evict(id) }
    }
  }

  /// A request line has come.
  func endHandshake(of connection: ServerConnection) {
    guard connection.handshake.load(ordering: .relaxed) == .pending else { return }
    state.withLock { state in
      state.handshakes.end(connection.id)
      _ = connection.handshake.compareExchange(expected: .pending, desired: .over, ordering: .relaxed)
    }
  }

  var count: Int { state.withLock { $0.connections.count } }
  var refusedCount: Int { state.withLock { $0.refused } }

  // MARK: The thread

  /// - Parameter adopt: handed down and not kept in a `Mutex`, where a closure is wrapped once more at each access: the stack
  ///   would grow with every connection there ever was.
  private func run(_ adopt: Adopt) {
    var lastSweep = UInt64(Clock.monotonicNanoseconds)
    acceptWaiting(adopt)
    while true {
      let idle = state.withLock { $0.connections.isEmpty && !$0.acceptLater } && farewells.withLock { $0.isEmpty }
      // Without connections there are no deadlines; the first one wakes the thread. Waiting fails only for a closed queue.
      let ready: [EventQueue.Event] = (try? queue.wait(timeoutMilliseconds: idle ? nil : 1000)) ?? []
      var accepting = state.withLock { $0.acceptLater }
      for event in ready {
        switch event.token {
        case Self.wakeToken: wake.drain()
        case Self.listenToken: accepting = true
        case Self.addedTokens...: accept(from: [event.token], adopt)
        default: state.withLock { $0.connections[event.token] }?.peerLeft()
        }
      }
      if state.withLock({ $0.stopping }) { return }
      if accepting { acceptWaiting(adopt) }
      let now = UInt64(Clock.monotonicNanoseconds)
      if now &- lastSweep >= 900_000_000 {
        lastSweep = now
        closeFarewells()
        cutOverdue(now)
      }
    }
  }

  private func acceptWaiting(_ adopt: Adopt) {
    state.withLock { $0.acceptLater = false }
    listeners.withLock { listeners in
      for listener in listeners {
        while acceptOne(listener, adopt) {}
      }
    }
    accept(from: added.withLock { Array($0.keys) }, adopt)
  }

  private func accept(from tokens: [UInt64], _ adopt: Adopt) {
    for token in tokens {
      // The lock is given up between connections, so that a busy socket does not hold up adding another.
      while added.withLock({ $0[token].map { acceptOne($0.descriptor, peer: $0.peer, adopt) } ?? false }) {}
    }
  }

  /// False when nothing more can be accepted now.
  private func acceptOne(_ listener: Int32, peer: String? = nil, _ adopt: Adopt) -> Bool {
    guard state.withLock({ $0.connections.count }) < maxConnections else {
      state.withLock { $0.acceptLater = true }
      return false
    }
    var address = serai_net_address()
    let descriptor = serai_net_accept(listener, &address)
    switch descriptor {
    case 0...: meet(descriptor, &address, peer: peer, adopt)
    case -EAGAIN: return false
    case -EMFILE, -ENFILE, -ENOMEM, -ENOBUFS:
      state.withLock { $0.acceptLater = true }
      return false
    case -EBADF, -EINVAL: return false
    default: break  // This one failed before it was accepted (ECONNABORTED and others): the next.
    }
    return true
  }

  private func meet(_ descriptor: Int32, _ address: inout serai_net_address, peer: String?, _ adopt: Adopt) {
    let host = peer ?? SocketAddress(address).host
    let sender = makePeer?(descriptor, SocketAddress(address))
    let deadline = UInt64(Clock.monotonicNanoseconds) &+ headerTimeout
    let connection = state.withLock { state -> ServerConnection? in
      let count = state.perClient[host, default: 0] + 1
      if !host.isEmpty, limitPerClient > 0, count > limitPerClient {
        // Others behind the same address must not be locked out by handshakes that never end.
        guard let stalled = state.handshakes.evict(from: host) else {
          state.refused += 1
          return nil
        }
        state.evict(stalled)
      }
      state.perClient[host] = count
      state.lastID += 1
      let connection = ServerConnection(
        id: state.lastID, descriptor: descriptor, remoteAddress: host, deadline: deadline, security: security,
        table: self, peer: sender)
      // The number is free again: who had it before was dropped without having been met.
      if let stale = state.arriving[descriptor] { state.remove(stale) }
      state.connections[connection.id] = connection
      state.arriving[descriptor] = connection
      if security != nil, let other = state.handshakes.begin(connection.id, from: host) { state.evict(other) }
      return connection
    }
    guard let connection else {
      refuse(descriptor)
      return
    }
    // Small responses must not wait for the acknowledgement of the one before.
    _ = serai_net_no_delay(descriptor)
    // A Unix socket refuses these, and its peer cannot vanish unnoticed.
    for (level, name, value) in Self.keepAlive { _ = serai_net_set_option(descriptor, level, name, value) }
    if !adopt(descriptor, &address) {
      state.withLock { state in
        state.arriving[descriptor] = nil
        state.remove(connection)
      }
    }
  }

  /// Tells a client why it is turned away. Its send buffer is empty, so the words fit.
  private func refuse(_ descriptor: Int32) {
    let text =
      "too many connections from your address: the limit is \(limitPerClient) (limits.http_max_conns_per_client)\n"
    let message =
      "HTTP/1.1 429 Too Many Requests\r\nContent-Type: text/plain; charset=utf-8\r\nConnection: close\r\n"
      + "Content-Length: \(text.utf8.count)\r\n\r\n" + text
    // Over TLS there are no words before the handshake.
    let bytes = security == nil ? Array(message.utf8) : []
    _ = bytes.withUnsafeBytes { source in source.baseAddress.map { serai_net_send(descriptor, $0, source.count) } }
    shutdown(descriptor, Int32(SHUT_WR))
    // Closed at once, the kernel would reset the connection when the request arrives, and the words could be lost.
    let full = farewells.withLock { farewells in
      if farewells.count < 256 { farewells.append(descriptor) }
      return farewells.last != descriptor
    }
    if full { close(descriptor) }
  }

  private func closeFarewells() {
    let descriptors = farewells.withLock { farewells in
      defer { farewells = [] }
      return farewells
    }
    for descriptor in descriptors { close(descriptor) }
  }

  /// Shuts overdue connections down; the library then sees their end and closes them. Under the lock, because `closed`
  /// must not let the library close (and the kernel reuse) a descriptor between the look and the shutdown.
  private func cutOverdue(_ now: UInt64) {
    state.withLock { state in
      for connection in state.connections.values {
        let deadline = connection.deadline.load(ordering: .relaxed)
        guard deadline != 0, deadline <= now else { continue }
        connection.deadline.store(0, ordering: .relaxed)
        // Never met by the library's threads: it dropped the connection for want of memory, and the number may be
        // somebody else's by now.
        if state.forgetArriving(connection) { continue }
        shutdown(connection.descriptor, Int32(SHUT_RDWR))
      }
    }
  }
}

extension ConnectionTable.State {
  /// Ends a connection in its handshake; the library then closes it.
  fileprivate func evict(_ id: UInt64) {
    guard let connection = connections[id] else { return }
    connection.handshake.store(.evicted, ordering: .relaxed)
    // The descriptor of one that the library has not met may be somebody else's: `started` ends it.
    if arriving[connection.descriptor] !== connection { shutdown(connection.descriptor, Int32(SHUT_RDWR)) }
  }

  fileprivate mutating func forgetArriving(_ connection: ServerConnection) -> Bool {
    guard arriving[connection.descriptor] === connection else { return false }
    arriving[connection.descriptor] = nil
    remove(connection)
    return true
  }

  fileprivate mutating func remove(_ connection: ServerConnection) {
    guard connections.removeValue(forKey: connection.id) != nil else { return }
    handshakes.end(connection.id)
    let left = perClient[connection.remoteAddress, default: 1] - 1
    perClient[connection.remoteAddress] = left > 0 ? left : nil
  }
}
