internal import Locks
internal import TLS

/// What the server knows of one open connection beside the library's own state.
final class ServerConnection: Sendable {
  enum Handshake: UInt8, AtomicRepresentable {
    case pending, over, evicted
  }

  let id: UInt64
  /// Numeric address of the peer, "" on a Unix socket.
  let remoteAddress: String
  let peer: (any HTTPPeer)?
  /// Owned by the library; usable only while the connection is in the table (see `ConnectionTable`).
  let descriptor: Int32
  /// When the connection is cut unless something happens first; nanoseconds on the monotonic clock, 0 for never.
  let deadline: Atomic<UInt64>
  /// The server's TLS.
  let security: ServerSecurity?
  /// How far a TLS connection is. Written under the table's lock.
  let handshake: Atomic<Handshake>
  /// What the peer has shown, once it is verified.
  let clientCertificate: Mutex<CertificateSummary?> = Mutex(nil)
  /// Outlives its connections.
  unowned let table: ConnectionTable
  /// What answers the request at hand. `gone` is sticky: a task that begins after it is cancelled at once.
  private let state = Mutex<(task: HandlerTask?, gone: Bool)>((nil, false))

  init(
    id: UInt64, descriptor: Int32, remoteAddress: String, deadline: UInt64, security: ServerSecurity?,
    table: ConnectionTable, peer: (any HTTPPeer)?
  ) {
    self.peer = peer
    self.table = table
    handshake = Atomic(security == nil ? .over : .pending)
    self.id = id
    self.descriptor = descriptor
    self.remoteAddress = remoteAddress
    self.deadline = Atomic(deadline)
    self.security = security
  }

  /// A request's handler starts. False if the peer has left already.
  func begin(_ task: HandlerTask) -> Bool {
    state.withLock { state in
      state.task = task
      return !state.gone
    }
  }

  func end() { state.withLock { $0.task = nil } }

  /// The peer closed its end, or the connection broke.
  func peerLeft() {
    let task: HandlerTask? = state.withLock { state in
      state.gone = true
      return state.task
    }
    task?.cancel()
  }
}
