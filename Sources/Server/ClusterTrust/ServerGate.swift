package import Async
public import Codec
internal import Locks
public import Transport

/// Who may connect to a running server that has no `tls` block. It keeps the RPC endpoint in step with `TrustFiles`.
///
/// A closed server accepts other servers only by their certificates or over the local socket. It still accepts plain
/// connections from clients, because a registered node proves itself by its secret and may not have the CA yet.
public final class ServerGate: Sendable {
  /// How strict the server is.
  public enum Mode: Sendable {
    /// The configuration asks for plain RPC, and lets anybody join.
    case open
    /// The server was open, and stays so until every server has the CA.
    case closing
    /// Machines join only with a token.
    case closed
  }

  private struct State {
    var mode: Mode
    var ca: ClusterCA?
    var previousCA: ClusterCA?
  }

  /// What a server without the CA is to do.
  public static let adviceForServers: String =
    "run `serai setup token -server` on a server of the cluster, and the line that it prints on the new server. "
    + "To begin a cluster, run `serai setup found` on one of its servers"

  /// How long plain connections outlast the closing: until the other servers have closed too, and their calls are answered.
  private static let lastCallsTime: Duration = .seconds(2)

  /// Whether the server had other servers in its gossip pool before this start.
  public let hadPeers: Bool
  /// Whether the server was still closing at this start.
  public let wasClosing: Bool
  /// Notified when `ca` or `mode` changes.
  package let changes: Signal = Signal()
  private let files: TrustFiles
  private let endpoint: RPCEndpoint
  private let gossipKeys: @Sendable () throws -> [Blob]
  private let state: Mutex<State>
  /// Held while the files change. Readers of `state` never wait for the disk.
  private let writing: Mutex<Void> = Mutex(())

  /// Reads the files and protects the endpoint, which must not listen yet. Blocks.
  /// - Parameters:
  ///   - isOpen: the configuration asks for an open cluster.
  ///   - isBlank: the server has no log yet, and so no peers that could need plain RPC.
  ///   - gossipKeys: reads the key ring for a new server.
  public init(
    _ files: TrustFiles, endpoint: RPCEndpoint, isOpen: Bool, isBlank: Bool, hadPeers: Bool,
    gossipKeys: @escaping @Sendable () throws -> [Blob]
  ) throws {
    self.files = files
    self.endpoint = endpoint
    self.hadPeers = hadPeers
    self.gossipKeys = gossipKeys

    if isOpen || isBlank { try files.setClosed(!isOpen) }
    let mode: Mode = isOpen ? .open : files.isClosed ? .closed : .closing
    wasClosing = mode == .closing
    let initial = State(mode: mode, ca: try files.ca(), previousCA: try files.previousCA())
    state = Mutex(initial)
    try enter(initial)
  }

  /// How strict the server is now.
  public var mode: Mode { state.withLock { $0.mode } }

  /// Nil until the server has joined a cluster, or its leader has made a CA.
  public var ca: ClusterCA? { state.withLock { $0.ca } }

  /// Uses another CA for the connections that begin from now on.
  public func adopt(_ ca: ClusterCA) async throws {
    try await write { [self] in
      try files.store(ca)
      try enter(State(mode: mode, ca: ca, previousCA: try files.previousCA()))
    }
    changes.notify()
  }

  /// Ends the mode `closing`, for good.
  public func close() async throws {
    try await write { [self] in
      var next = state.withLock { $0 }
      assert(next.mode == .closing && next.ca != nil)
      next.mode = .closed
      try files.setClosed(true)
      try enter(next)
    }
    changes.notify()

    // Servers come back over TLS. Clients register again, and get the CA with their pass.
    let plain: [RPCConnection] = endpoint.connections.filter { !$0.isEncrypted && !$0.isLocal }
    // No message says that a peer has closed too, so its last plain calls get a fixed time.
    await sleep(for: Self.lastCallsTime)
    for connection in plain { connection.close(RPCError(.unavailable, "the servers use TLS from now on")) }
  }

  private var trusted: [ClusterCA] { state.withLock { [$0.ca, $0.previousCA] }.compactMap { $0 } }

  /// Whether a server of this region has made a join token with this ID.
  public func hasMadeToken(_ id: Identifier) -> Bool {
    trusted.contains { (try? $0.tokenID(region: endpoint.ourselves.region, beginningWith: id.high)) == id }
  }

  /// Why a token is not valid at this time; nil if it is. The caller checks its role, and whether it was revoked.
  public func problem(with token: JoinToken, nodeSecret: Identifier = .none, at now: Timestamp) -> String? {
    guard trusted.contains(where: { token.isSigned(by: $0, nodeSecret: nodeSecret) }) else {
      return "its join token was not made by this cluster, or not for this machine"
    }
    guard let expiry = token.fields.expiry, expiry < now else { return nil }
    return "its join token expired at \(expiry)"
  }

  /// Uses up a server's token, which the caller has checked. Nil if it was used before.
  public func redeem(_ token: JoinToken, for attempt: Identifier) async throws -> Enrolment.Answer? {
    try await write { [self] in
      var answer = Enrolment.Answer()
      answer.gossipKeys = try gossipKeys()
      guard let ca, try files.use(token: token.fields.id, for: attempt) else { return nil }
      answer.caKey = Blob(ca.key)
      // Each closed server has been offered this key, and encrypts from the new server's first packet on.
      if answer.gossipKeys.isEmpty, mode == .closed { answer.gossipKeys = [Blob(try ca.gossipKey())] }
      return answer
    }
  }

  private func write<Value: Sendable>(_ body: @escaping @Sendable () throws -> Value) async throws -> Value {
    try await BlockingPool.shared.run { [self] in try writing.withLock { _ in try body() } }
  }

  private func enter(_ next: State) throws {
    if var security = try next.ca?.serverSecurity(region: endpoint.ourselves.region, previous: next.previousCA) {
      security.acceptsPlain = true
      security.dialsPlain = next.mode != .closed
      endpoint.security = security
    }
    if next.mode == .closed {
      endpoint.refuseUnprovenServers(
        with: RPCError(.permissionDenied, "a server needs the cluster's CA: \(Self.adviceForServers)"))
    }
    state.withLock { $0 = next }
  }
}
