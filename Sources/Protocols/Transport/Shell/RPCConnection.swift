internal import CNet
internal import Glibc
internal import Linux
internal import Locks
internal import Net

/// One connection to a peer, over which both sides call each other.
///
/// It does not reconnect: when it breaks, everything on it fails with `unavailable`, `onClose` runs, and whoever wants
/// another one connects again.
public final class RPCConnection: Sendable {
  struct State {
    var core: ConnectionCore
    var security: ConnectionSecurity
    var socket: Socket?
    var token: UInt64?
    /// Bytes on their way to the socket, `sent` of them gone.
    var output: [UInt8] = []
    var sent = 0
    /// A thread is in send(2); whoever has more to send leaves it to that thread.
    var sending = false
    /// The socket is full; the reactor goes on when it is writable.
    var blocked = false
    /// The socket became writable while a thread was in send(2).
    var becameWritable = false
    /// Somebody was told to call `sendQueued` and has not done so yet.
    var isToSend = false
    /// connect(2) is in progress, or the reactor has not seen yet that it is not.
    var connecting: Bool
    var calls: [UInt64: PendingCall] = [:]
    /// Tasks that serve the peer's calls and streams; nil between the decision to start and the start.
    var serving: [UInt64: Task<Void, Never>?] = [:]
    var streams: [UInt64: RPCStream] = [:]
    var established: CheckedContinuation<Result<RPCPeer, RPCError>, Never>?
    var failure: RPCError?
    var closeActions: [@Sendable (RPCError) -> Void] = []
    /// Kept, because reading a certificate takes longer than most calls.
    var certificateNames: [String] = []
    var tag: (any Sendable)?
  }

  enum PendingCall {
    /// Sent, and the caller is about to wait.
    case open
    case waiting(CheckedContinuation<Result<[UInt8], RPCError>, Never>)
    /// The answer was there before the caller waited.
    case answered(Result<[UInt8], RPCError>)
  }

  /// How long the peer of a closed connection may take to read why.
  static let lingerNanoseconds: UInt64 = 2_000_000_000

  /// The address at the other end: "10.0.0.1:4647".
  public let remoteAddress: String
  /// Whether it runs over a Unix socket, to a process of this host that `RPCConfiguration.trustsLocalPeer` has accepted.
  public let isLocal: Bool
  /// The numeric host of `remoteAddress`.
  let remoteHost: String
  let endpoint: EndpointCore
  let state: Mutex<State>
  package let alarm: Alarm
  /// Whether the handshake has ended without a refusal. Calls can arrive right behind a handshake that is refused.
  let isAdmitted: Atomic<Bool> = Atomic(false)
  /// Whether the peer is local, or a server whose certificate says so.
  let isVouchedFor: Atomic<Bool> = Atomic(false)
  /// Whether it was accepted without a certificate and is open, and its peer has proved nothing; see `UnprovenPeers`.
  let isUnproven: Atomic<Bool> = Atomic(false)
  /// `ConnectionCore.heldBytes` after the last input.
  let bytesInCore: Atomic<Int> = Atomic(0)
  /// Bytes of requests that are being served, and of streams that have not been read.
  let bytesInHandlers: Atomic<Int> = Atomic(0)

  /// Whether the caller runs on the thread that serves this connection, and what `RPCEndpoint.followUp` was given runs on it
  /// when it is through with what there is to read.
  public var isFollowedUp: Bool { endpoint.reactor.isFollowedUp }

  /// - Parameter region: the region of the server that is connected to; nil for our own.
  init(
    endpoint: EndpointCore, socket: Socket, address: SocketAddress, side: ConnectionCore.Side, region: String? = nil,
    isLocal: Bool = false
  ) throws(RPCError) {
    let configuration = endpoint.configuration
    let core = ConnectionCore(
      side: side, ourselves: configuration.ourselves, limits: configuration.limits,
      now: UInt64(Clock.monotonicNanoseconds),
      admit: configuration.admit)
    self.endpoint = endpoint
    remoteAddress = address.description
    remoteHost = address.host
    self.isLocal = isLocal
    alarm = Alarm(core.nextTimer)
    var settings: RPCSecurity? = isLocal ? nil : endpoint.security
    if let region, settings?.serverName != nil { settings?.serverName = RPCSecurity.serverName(in: region) }
    let security = try ConnectionSecurity(side, settings)
    state = Mutex(State(core: core, security: security, socket: socket, connecting: side == .initiator))
  }

  // MARK: For everybody

  /// What the peer said of itself; nil until the handshake is complete.
  public var peer: RPCPeer? { state.withLock { $0.core.peer } }

  /// Why the connection is over; nil while it is not.
  public var failure: RPCError? { state.withLock { $0.failure ?? $0.core.closeReason } }

  /// Whether the connection is over.
  public var isClosed: Bool { failure != nil }

  /// Whether it is over because the peer did not answer a request for a sign of life.
  public var hasTimedOut: Bool { state.withLock { $0.core.hasTimedOut } }

  /// A slot for what the application knows of this connection, such as the node it authenticated as.
  public var tag: (any Sendable)? {
    get { state.withLock { $0.tag } }
    set { state.withLock { $0.tag = newValue } }
  }

  /// Whether the connection is over TLS.
  public var isEncrypted: Bool { state.withLock { $0.security.isEncrypted } }

  /// DNS names in the peer's certificate, which the CA vouches for; empty without TLS.
  public var certificateNames: [String] {
    state.withLock { state in
      if state.certificateNames.isEmpty { state.certificateNames = state.security.peerNames }
      return state.certificateNames
    }
  }

  /// Calls and streams in progress, both directions.
  public var streamCount: Int { state.withLock { $0.core.streamCount } }

  /// How much longer an answer may take when packets are lost: next to nothing in a data center, seconds between continents.
  public var retransmissionAllowance: Duration {
    state.withLock { state in
      measureLink(&state)
      return .nanoseconds(state.core.link.retransmissionAllowance)
    }
  }

  /// Calls a method of the peer and waits for its answer.
  ///
  /// - Parameters:
  ///   - body: the request; at most the peer's `maxMessageBytes`.
  ///   - timeout: the peer is told, gives up by itself, and its handler's task is cancelled.
  /// - Throws: what the peer's handler threw; `deadlineExceeded`; `unavailable` if the connection broke (the call may or
  ///   may not have been carried out); `cancelled` if this task is.
  public func call(method: String, body: [UInt8], timeout: Duration) async throws(RPCError) -> [UInt8] {
    guard !Task.isCancelled else { throw RPCError(.cancelled, "the call was cancelled") }
    let now = UInt64(Clock.monotonicNanoseconds)
    let id = try state.withLock { state throws(RPCError) -> UInt64 in
      if let failure = state.failure { throw failure }
      let id = try state.core.open(.call, method: method, body: body, deadline: now &+ timeout.nanoseconds, now: now)
      state.calls[id] = .open
      return id
    }
    flush()
    let result = await withTaskCancellationHandler {
      await withCheckedContinuation { (continuation: CheckedContinuation<Result<[UInt8], RPCError>, Never>) in
        let answer = state.withLock { state -> Result<[UInt8], RPCError>? in
          if case .answered(let answer) = state.calls[id] {
            state.calls[id] = nil
            return answer
          }
          state.calls[id] = .waiting(continuation)
          return nil
        }
        if let answer { continuation.resume(returning: answer) }
      }
    } onCancel: {
      let error = RPCError(.cancelled, "the call was cancelled")
      state.withLock { $0.core.reset(id, error) }
      flush()
      answer(id, .failure(error))
    }
    return try result.get()
  }

  /// Opens a stream to a stream handler of the peer. Read it to its end or `cancel` it: it lives until then.
  ///
  /// - Parameters:
  ///   - body: the request that the handler gets as `RPCRequest.body`; must fit one frame.
  ///   - timeout: for the whole life of the stream; nil for none.
  public func openStream(method: String, body: [UInt8] = [], timeout: Duration? = nil) async throws(RPCError)
    -> RPCStream
  {
    let now = UInt64(Clock.monotonicNanoseconds)
    let deadline = timeout.map { now &+ $0.nanoseconds } ?? .max
    let stream = try state.withLock { state throws(RPCError) -> RPCStream in
      if let failure = state.failure { throw failure }
      let id = try state.core.open(.stream, method: method, body: body, deadline: deadline, now: now)
      let stream = RPCStream(connection: self, id: id)
      state.streams[id] = stream
      return stream
    }
    flush()
    return stream
  }

  /// From now on a peer that is silent for `interval` is asked for a sign of life, and given up when none comes within
  /// `timeout` and the `retransmissionAllowance`.
  public func setKeepAlive(interval: Duration, timeout: Duration) {
    state.withLock { $0.core.setKeepAlive(interval: interval, timeout: timeout) }
    flush()
  }

  /// From now on its input does not wait behind that of other connections. Meant for a few that must never be late.
  public func makeUrgent() {
    if let token = state.withLock({ $0.token }) { endpoint.reactor.makeUrgent(token) }
  }

  /// Runs once when the connection is over, with the reason; at once if it is already. It must not block.
  public func onClose(_ action: @escaping @Sendable (RPCError) -> Void) {
    let failure = state.withLock { state in
      if state.failure == nil { state.closeActions.append(action) }
      return state.failure
    }
    if let failure { action(failure) }
  }

  /// Ends the connection; the peer is told why. Everything on it fails with the error.
  public func close(_ error: RPCError = RPCError(.unavailable, "the peer closed the connection")) {
    var events: [ConnectionCore.Event] = []
    state.withLock { $0.core.shutDown(error, events: &events) }
    flush()
    perform(events)
  }

  /// Sends what replies have queued.
  public func sendQueued() {
    state.withLock { $0.isToSend = false }
    flush()
  }

  // MARK: Life

  /// The socket's number; for tests that look for leaks.
  var descriptorForTests: Int32? { state.withLock { $0.socket?.descriptor } }

  /// Registers with the reactor. For a connection that we make, waits until the peer has accepted us.
  func register() throws(RPCError) {
    guard let socket = state.withLock({ $0.socket }) else { return }
    let token = try endpoint.reactor.add(self, socket.descriptor)
    let over = state.withLock { state in
      state.token = token
      return state.socket == nil
    }
    if over { endpoint.reactor.remove(token, socket.descriptor) }
  }

  func waitUntilEstablished() async throws(RPCError) -> RPCPeer {
    let result = await withTaskCancellationHandler {
      await withCheckedContinuation { (continuation: CheckedContinuation<Result<RPCPeer, RPCError>, Never>) in
        let now = state.withLock { state -> Result<RPCPeer, RPCError>? in
          if let failure = state.failure { return .failure(failure) }
          if let peer = state.core.peer { return .success(peer) }
          state.established = continuation
          return nil
        }
        if let now { continuation.resume(returning: now) }
      }
    } onCancel: {
      close(RPCError(.cancelled, "the connection attempt was cancelled"))
    }
    return try result.get()
  }
}
