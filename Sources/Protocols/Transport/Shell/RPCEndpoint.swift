internal import Async
internal import Glibc
internal import Linux
internal import Locks
internal import Net

/// What a handler is asked.
public struct RPCRequest: Sendable {
  /// What is asked for: "Node.UpdateAlloc".
  public let method: String
  /// The whole request of a call, or what a stream was opened with.
  public let body: [UInt8]
  /// Who asks; also the way to call back.
  public let connection: RPCConnection
  /// Whether the caller is a trusted process of this host, or a server whose certificate says so.
  public var isVouchedFor: Bool

  /// A request as it came, or as one that came inside of another.
  public init(method: String, body: [UInt8], connection: RPCConnection) {
    self.method = method
    self.body = body
    self.connection = connection
    isVouchedFor = connection.isVouchedFor.load(ordering: .relaxed)
  }
}

/// Who an endpoint is, whom it talks to, and its limits.
public struct RPCConfiguration: Sendable {
  /// What peers are told about this agent.
  public var ourselves: RPCPeer
  /// Limits and timeouts of every connection.
  public var limits = RPCLimits()
  /// Judges a peer's claims during the handshake; what it returns is the refusal that the peer is told. By default
  /// agents of other regions are refused unless both are servers.
  public var admit: @Sendable (RPCPeer) -> RPCError?
  /// TLS on every connection; nil for none. It may be replaced while the endpoint runs.
  public var security: RPCSecurity?
  /// Is told of each connection, either way, that ends because a certificate was refused. It must not block.
  public var onRefusedCertificate: (@Sendable (_ host: String, RPCError) -> Void)?
  /// Judges the process at the other end of a connected Unix socket; see `RPCEndpoint.listenLocally`. Nil uses TCP alone.
  public var trustsLocalPeer: (@Sendable (_ socket: Int32) -> Bool)?

  /// The defaults for an agent.
  public init(ourselves: RPCPeer) {
    self.ourselves = ourselves
    admit = { peer in
      guard peer.region != ourselves.region, peer.role != .server || ourselves.role != .server else { return nil }
      return RPCError(
        .permissionDenied,
        "\(peer.name) is in region \"\(peer.region)\" but \(ourselves.name) is in region "
          + "\"\(ourselves.region)\": configure the same region, or that region's servers")
    }
  }
}

/// One agent's end of the RPC protocol: its listeners, its outgoing connections, and the thread that serves them all.
public final class RPCEndpoint: Sendable {
  /// Answers a call. What it throws goes to the caller: an `RPCError` as it is, anything else as `internal`. The task is
  /// cancelled when the caller gives up, its time is over or the connection breaks.
  public typealias Handler = @Sendable (RPCRequest) async throws -> [UInt8]
  /// Takes a call on the thread that serves all connections, which it must not keep, and answers it later through the
  /// reply; false for a call that it leaves to the ordinary handler. For calls that come by the thousand and need no task.
  public typealias DirectHandler = @Sendable (RPCRequest, RPCReply) -> Bool
  /// Serves a stream; when it returns the stream ends, when it throws the other side gets the error.
  public typealias StreamHandler = @Sendable (RPCRequest, RPCStream) async throws -> Void

  private let core: EndpointCore

  /// - Parameters:
  ///   - handler: for calls, from peers at either end of a connection.
  ///   - directHandler: is asked first.
  ///   - streamHandler: for streams.
  ///   - onConnection: runs for each connection, either way, when its handshake is complete. It must not block.
  public init(
    configuration: RPCConfiguration, handler: @escaping Handler,
    directHandler: @escaping DirectHandler = { _, _ in false },
    streamHandler: @escaping StreamHandler = { request, _ in
      throw RPCError(.unimplemented, "this agent has no stream method \(request.method)")
    },
    onConnection: @escaping @Sendable (RPCConnection) -> Void = { _ in }
  ) throws(RPCError) {
    core = EndpointCore(
      configuration: configuration, reactor: try Reactor(), handler: handler, directHandler: directHandler,
      streamHandler: streamHandler, onConnection: onConnection)
  }

  /// Listens for peers. May be called for several addresses.
  ///
  /// - Parameters:
  ///   - address: numeric, without brackets.
  ///   - port: 0 lets the kernel choose.
  /// - Returns: the port.
  @discardableResult
  public func listen(address: String, port: UInt16) throws(RPCError) -> UInt16 { try core.listen(address, port) }

  /// Also listens for the processes of this host that dial an address, on a Unix socket that is named after it.
  ///
  /// There the kernel says who connects, so neither end needs a certificate. Loopback cannot do that: proxies and forwarded
  /// ports carry the bytes of strangers over it.
  public func listenLocally(as host: String, port: UInt16) throws(RPCError) { try core.listenLocally(host, port) }

  /// From now on a server must be local or have a certificate, whichever end dials. Open connections stay.
  public func refuseUnprovenServers(with refusal: RPCError) { core.refuseUnprovenServers(with: refusal) }

  /// From now on a server's certificate must have its name, even without `RPCSecurity.serverName`. Closes the connections of others.
  /// - Parameter isRequired: false takes that back.
  public func requireServerNames(_ isRequired: Bool = true) { core.requireServerNames(isRequired) }

  /// Whether a server's certificate must have its name, for either reason.
  public var requiresServerNames: Bool { core.requiresServerNames }

  /// What peers are told about this agent.
  public var ourselves: RPCPeer { core.configuration.ourselves }

  /// Connects to a peer and waits for the end of the handshake.
  ///
  /// - Parameters:
  ///   - address: "host:port"; the port defaults to 4647, a name is looked up and all its addresses are tried.
  ///   - region: the peer must be a server of this region, by its certificate too where `RPCSecurity.serverName` is set. Nil
  ///     for a peer of our own region.
  public func connect(to address: String, region: String? = nil, timeout: Duration = .seconds(10))
    async throws(RPCError) -> RPCConnection
  {
    let (host, port) = try Resolver.split(address)
    let found: [SocketAddress] = try await Resolver.addresses(host, port)
    guard let first = found.first else { throw RPCError(.unavailable, "\(host) has no address") }
    guard found.allSatisfy({ $0.description == first.description }) else {
      // An address that is silent must not use up the time of the others.
      let all: [String] = found.map(\.description)
      return try await connect(toAnyOf: all, region: region, hedgeDelay: .milliseconds(250), timeout: timeout)
        .connection
    }
    let connection: RPCConnection = try await core.connect(first, region, timeout)
    guard let region, connection.peer?.role != .server || connection.peer?.region != region else { return connection }
    let refusal = RPCError(
      .permissionDenied, "\(address) is not a server of region \"\(region)\": check its advertise.rpc")
    connection.close(refusal)
    throw refusal
  }

  /// Has something run on the thread that serves all connections, each time when it has handled everything that was there
  /// to read: for what is cheaper done for all of it together, and must not take long. See `RPCConnection.isFollowedUp`.
  /// - Parameter action: gets a function that runs what may block, while another thread serves the connections if it does for
  ///   long. It returns false, and has not run it, where that can't be now.
  public func followUp(_ action: @escaping @Sendable (_ block: (() -> Void) -> Bool) -> Void) {
    core.reactor.followUp(action)
  }

  /// That thread, for the agent's other sockets. It ends with `close`.
  package var reactor: Reactor { core.reactor }

  /// Whether the caller runs on that thread, and the action runs soon.
  public var isFollowedUp: Bool { core.reactor.isFollowedUp }

  /// TLS on connections that begin from now on; nil for none.
  public var security: RPCSecurity? {
    get { core.security }
    set { core.security = newValue }
  }

  /// Connections whose handshake is complete.
  public var connections: [RPCConnection] { core.connectionList }

  /// Stops listening, closes every connection (peers are told) and ends the thread.
  public func close() async { await core.close() }
}

/// What connections and listeners share.
final class EndpointCore: Sendable {
  private struct State {
    var handshakes: PendingHandshakes<ObjectIdentifier>
    /// The connections of `handshakes`. One that is closed stays for as long as it has its socket.
    var shakingHands: [ObjectIdentifier: RPCConnection] = [:]
    var listeners: [Listener] = []
    var connections: [ObjectIdentifier: RPCConnection] = [:]
    /// Accepted connections per address, handshake or not.
    var accepted: [String: Int] = [:]
    var acceptedIDs: Set<ObjectIdentifier> = []
    var closed = false
    var security: RPCSecurity?
    /// What a server is told that comes over plain TCP; nil admits it.
    var unprovenServerRefusal: RPCError?
    var requiresServerNames: Bool = false
  }

  let configuration: RPCConfiguration
  let reactor: Reactor
  let handler: RPCEndpoint.Handler
  let directHandler: RPCEndpoint.DirectHandler
  let streamHandler: RPCEndpoint.StreamHandler
  private let onConnection: @Sendable (RPCConnection) -> Void
  private let state: Mutex<State>
  private let unproven: (servers: UnprovenPeers, others: UnprovenPeers)

  init(
    configuration: RPCConfiguration, reactor: Reactor, handler: @escaping RPCEndpoint.Handler,
    directHandler: @escaping RPCEndpoint.DirectHandler, streamHandler: @escaping RPCEndpoint.StreamHandler,
    onConnection: @escaping @Sendable (RPCConnection) -> Void
  ) {
    self.configuration = configuration
    self.reactor = reactor
    self.handler = handler
    self.directHandler = directHandler
    self.streamHandler = streamHandler
    self.onConnection = onConnection
    unproven = (
      UnprovenPeers(budget: configuration.limits.unprovenServerBytes),
      UnprovenPeers(budget: configuration.limits.unprovenBytes)
    )
    state = Mutex(
      State(
        handshakes: PendingHandshakes(capacity: configuration.limits.maxHandshakes), security: configuration.security))
  }

  var security: RPCSecurity? {
    get { state.withLock { $0.security } }
    set { state.withLock { $0.security = newValue } }
  }

  func refuseUnprovenServers(with refusal: RPCError) { state.withLock { $0.unprovenServerRefusal = refusal } }

  var requiresServerNames: Bool { state.withLock { $0.security?.serverName != nil || $0.requiresServerNames } }

  func requireServerNames(_ isRequired: Bool) {
    state.withLock { $0.requiresServerNames = isRequired }
    for connection in connectionList {
      if let refusal = refusal(of: connection) { connection.close(refusal) }
    }
  }

  /// Why a peer that has finished its handshake is not who it says it is; nil when there is nothing against it.
  func refusal(of connection: RPCConnection) -> RPCError? {
    guard !connection.isLocal, let peer = connection.peer else { return nil }

    // Whatever we dial is treated as a server, whichever role it claims.
    let isDialled = connection.state.withLock { $0.core.side == .initiator }
    guard peer.role == .server || isDialled else { return nil }
    guard connection.isEncrypted else { return state.withLock { $0.unprovenServerRefusal } }

    guard requiresServerNames else { return nil }
    let name = RPCSecurity.serverName(in: peer.region)
    let names = connection.certificateNames
    guard !names.contains(name) else { return nil }
    return RPCError(
      .permissionDenied,
      "\(peer.name) claims to be a server, but its certificate is for "
        + "\(names.isEmpty ? "no name" : names.joined(separator: ", ")), not for \(name) (verify_server_hostname)")
  }

  var connectionList: [RPCConnection] { state.withLock { $0.connections.values.filter { $0.peer != nil } } }

  func listen(_ host: String, _ port: UInt16) throws(RPCError) -> UInt16 {
    guard let address = SocketAddress(host: host, port: port) else {
      throw RPCError(
        .invalid, "\"\(host)\" is not a numeric IPv4 or IPv6 address to listen on, such as 127.0.0.1 or ::")
    }
    let socket: Socket
    let bound: SocketAddress
    do throws(SystemError) {
      socket = Socket(try address.listen())
      bound = try SocketAddress(boundTo: socket.descriptor)
    } catch {
      throw .system(error.socketAction, address.description, error.errno.rawValue)
    }
    let listener = try Listener(socket, on: reactor) { [self] in accepted($0, $1) }
    state.withLock { $0.listeners.append(listener) }
    return bound.port
  }

  func listenLocally(_ host: String, _ port: UInt16) throws(RPCError) {
    guard let address = SocketAddress(host: host, port: port), let trusts = configuration.trustsLocalPeer else {
      return
    }
    let socket: Socket
    do throws(SystemError) { socket = Socket(try Self.localName(of: address).listen()) } catch {
      throw .system(error.socketAction, "the local socket for \(address)", error.errno.rawValue)
    }
    let listener = try Listener(socket, on: reactor) { [self] peer, _ in
      // Any other process sees the socket closed, and comes back over TCP.
      if trusts(peer.descriptor) { accepted(peer, address, isLocal: true) }
    }
    state.withLock { $0.listeners.append(listener) }
  }

  /// An abstract name belongs to a network namespace, as the address does, and needs no directory.
  private static func localName(of address: SocketAddress) throws(SystemError) -> SocketAddress {
    try SocketAddress(path: "serai/rpc/\(address)", isAbstract: true)
  }

  /// Nil unless a trusted process of this host listens for `address`. Any user can take an abstract name.
  private func dialLocally(_ address: SocketAddress) -> Socket? {
    // For the address of another machine, the connection is refused.
    guard let trusts = configuration.trustsLocalPeer, let dialled = try? Self.localName(of: address).startDial() else {
      return nil
    }
    let socket = Socket(dialled)
    return trusts(socket.descriptor) ? socket : nil
  }

  func connect(_ address: SocketAddress, _ region: String?, _ timeout: Duration) async throws(RPCError) -> RPCConnection
  {
    if let local = dialLocally(address) {
      do throws(RPCError) {
        let connection = try RPCConnection(
          endpoint: self, socket: local, address: address, side: .initiator, isLocal: true)
        return try await establish(connection, within: timeout)
      } catch {
        // A listener that does not trust this process closes the socket.
        guard error.code == .unavailable else { throw error }
      }
    }

    let socket: Socket
    do throws(SystemError) { socket = Socket(try address.startDial(prepare: configuration.limits.tune)) } catch {
      throw .system(error.socketAction, address.description, error.errno.rawValue)
    }
    let connection = try RPCConnection(
      endpoint: self, socket: socket, address: address, side: .initiator, region: region)
    return try await establish(connection, within: timeout)
  }

  private func establish(_ connection: RPCConnection, within timeout: Duration) async throws(RPCError) -> RPCConnection
  {
    try add(connection, accepted: false)
    try connection.register()
    let timer = Task {
      // Cancelled as soon as the handshake is complete.
      guard await sleep(for: timeout), !Task.isCancelled else { return }
      connection.close(
        RPCError(
          .deadlineExceeded, "connecting to \(connection.remoteAddress) took longer than \(timeout): is the host up?")
      )
    }
    defer { timer.cancel() }
    _ = try await connection.waitUntilEstablished()
    // A refusal comes right behind the peer's half of the handshake.
    if let failure = connection.failure { throw failure }
    return connection
  }

  func accepted(_ socket: Socket, _ address: SocketAddress, isLocal: Bool = false) {
    let host = address.host
    let limit = configuration.limits.maxConnectionsPerPeer
    if !isLocal { configuration.limits.tune(socket.descriptor) }
    // It fails only without memory; the peer sees the connection closed.
    guard
      let connection = try? RPCConnection(
        endpoint: self, socket: socket, address: address, side: .acceptor, isLocal: isLocal)
    else { return }
    let isCrowded: () -> Bool = { limit > 0 && self.state.withLock { $0.accepted[host, default: 0] >= limit } }
    // Others behind the same address must not be locked out by handshakes that never end.
    while isCrowded(), evict({ $0.evict(from: host).map { [$0] } ?? [] }) {}
    let crowded: Bool = isCrowded()
    do throws(RPCError) {
      try add(connection, accepted: true)
      try connection.register()
    } catch {
      connection.close(error)
      return
    }
    state.withLock { $0.shakingHands[ObjectIdentifier(connection)] = connection }
    evict { $0.begin(ObjectIdentifier(connection), from: host).map { [$0] } ?? [] }
    if crowded {
      connection.close(
        RPCError(
          .resourceExhausted,
          "\(host) already has \(limit) connections to this server (limits.rpc_max_conns_per_client)"))
    }
  }

  private func add(_ connection: RPCConnection, accepted: Bool) throws(RPCError) {
    let closed = state.withLock { state in
      guard !state.closed else { return true }
      state.connections[ObjectIdentifier(connection)] = connection
      if accepted {
        state.accepted[connection.remoteHost, default: 0] += 1
        state.acceptedIDs.insert(ObjectIdentifier(connection))
      }
      return false
    }
    if closed { throw RPCError(.unavailable, "this agent is shutting down") }
  }

  /// Bytes have come that did not finish the handshake.
  func received(_ count: Int, inHandshakeOf connection: RPCConnection) {
    evict { $0.received(count, on: ObjectIdentifier(connection)) }
  }

  func endHandshake(of connection: RPCConnection) {
    state.withLock { state in
      state.handshakes.end(ObjectIdentifier(connection))
      state.shakingHands[ObjectIdentifier(connection)] = nil
    }
  }

  /// Drops the connections that `choose` names, without a word. False if there are none.
  @discardableResult
  private func evict(_ choose: (inout PendingHandshakes<ObjectIdentifier>) -> [ObjectIdentifier]) -> Bool {
    let evicted: [RPCConnection] = state.withLock { state in
      choose(&state.handshakes).compactMap { state.shakingHands.removeValue(forKey: $0) }
    }
    for connection in evicted {
      connection.lost(RPCError(.resourceExhausted, "its handshake is too large, or too many are unfinished"))
    }
    return !evicted.isEmpty
  }

  func established(_ connection: RPCConnection) {
    endHandshake(of: connection)
    onConnection(connection)
  }

  func unprovenPeers(_ role: RPCRole?) -> UnprovenPeers { role == .server ? unproven.servers : unproven.others }

  func closed(_ connection: RPCConnection) {
    for peers in [unproven.servers, unproven.others] { peers.forget(connection) }
    state.withLock { state in
      state.connections[ObjectIdentifier(connection)] = nil
      guard state.acceptedIDs.remove(ObjectIdentifier(connection)) != nil else { return }
      let left = state.accepted[connection.remoteHost, default: 1] - 1
      state.accepted[connection.remoteHost] = left > 0 ? left : nil
    }
  }

  func close() async {
    let (listeners, connections, first) = state.withLock { state in
      defer {
        state.closed = true
        state.listeners = []
      }
      return (state.listeners, Array(state.connections.values), !state.closed)
    }
    guard first else { return }
    for listener in listeners { listener.close() }
    for connection in connections {
      connection.close(RPCError(.unavailable, "the agent at the other end is shutting down"))
    }
    await BlockingPool.shared.run { [reactor] in reactor.stop() }
    // What still waited for its peer's last word, or for the reactor to see its end, ends here.
    for source in reactor.clear() { source.abandon() }
  }
}
