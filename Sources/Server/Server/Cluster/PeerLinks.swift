internal import Async
internal import Codec
internal import Locks
internal import Log
internal import Model
internal import Raft
internal import Replica
internal import Transport

/// This server's ways to the other servers.
///
/// The messages of the consensus have a connection of their own, so that nothing large stands before a heartbeat; calls have
/// another one. Who the members are, the core says; where they are reached now, gossip does.
///
/// Of two servers the one with the lower id makes the connection for the messages of both. The other one makes one when that
/// one is not there. With one for each way the kernel would send a packet of its own to acknowledge each message; here the
/// answer does that.
final class PeerLinks: Sendable {
  private struct Contents {
    var endpoint: RPCEndpoint?
    var inbox: CoreInbox?
    /// Where members were reached when they became members.
    var members: [ServerID: String] = [:]
    /// What is believed of the other servers, by name. Only this decides anything about a member.
    var pool: [String: ServerMember] = [:]
    /// What gossip without a key has last said of a name, until that is verified.
    var rumours: [String: (change: ServerMemberChange, check: Task<Void, Never>)] = [:]
    /// Members that gossip has forgotten, or whose name another server has by now.
    var gone: [ServerID: ServerMember] = [:]
    /// What servers of the pool that are no members said of themselves.
    var joinable: [ServerID: Bool] = [:]
    /// Why servers of the pool are too old to talk to. Only gossip says so, never stored data: a server that is not known may
    /// have been upgraded.
    var refusals: [ServerID: String] = [:]
    var links: [ServerID: PeerLink] = [:]
    /// Streams of other servers that take messages to them too.
    var returning: [ServerID: RPCStream] = [:]
    var isClosed = false

    func address(of server: ServerID) -> String? {
      pool.values.first { !$0.id.isNone && ServerID($0.id) == server }?.rpcAddress ?? members[server]
    }

    /// The pool, and the rumoured servers that contradict nothing in it.
    var listed: [ServerMember] {
      var listed = Array(pool.values)
      for rumoured in rumours.values.map(\.change.member).sorted(by: { $0.life > $1.life })
      where !listed.contains(where: { $0.id == rumoured.id || $0.name == rumoured.name }) {
        listed.append(rumoured)
      }
      return listed
    }

    mutating func apply(_ change: ServerMemberChange) {
      let (member, former) = (change.member, pool[change.member.name])
      // One that has another name now is known to gossip under both, and what becomes of the old one says nothing of it.
      let others = pool.values.filter {
        !$0.id.isNone && ServerID($0.id) == ServerID(member.id) && $0.name != member.name
      }
      var isGone = others.contains { $0.life > member.life }
      if case .removed = change { isGone = true }
      if isGone {
        pool[member.name] = nil
      } else {
        for other in others { pool[other.name] = nil }
        pool[member.name] = member
        gone[ServerID(member.id)] = nil
      }

      let present: Set<ServerID> = Set(pool.values.map { ServerID($0.id) })
      joinable = joinable.filter { present.contains($0.key) }
      refusals = [:]
      for server in pool.values { refusals[ServerID(server.id)] = server.refusal }

      guard let former, members[ServerID(former.id)] != nil, !present.contains(ServerID(former.id)) else { return }
      gone[ServerID(former.id)] = former
    }
  }

  /// How long a server may take to answer a connection.
  static let connectTimeout = Duration.seconds(1)

  private let contents = Mutex(Contents())
  private let logger: Logger
  private let ownName: String
  private let region: String

  init(name: String, region: String, logger: Logger) {
    ownName = name
    self.region = region
    self.logger = logger
  }

  /// Messages go out from now on.
  /// - Parameter inbox: takes those that come back on the same way.
  func attach(_ endpoint: RPCEndpoint, inbox: CoreInbox) {
    contents.withLock { contents in
      contents.endpoint = endpoint
      contents.inbox = inbox
    }
  }

  /// `RPCEndpoint.isFollowedUp`.
  var isFollowedUp: Bool { contents.withLock { $0.endpoint }?.isFollowedUp ?? false }

  /// See `RPCEndpoint.requiresServerNames`.
  var requiresServerNames: Bool { contents.withLock { $0.endpoint }?.requiresServerNames ?? false }

  /// Ends all connections.
  func close() {
    let (links, checks) = contents.withLock { contents in
      contents.isClosed = true
      defer { contents.links = [:] }
      return (Array(contents.links.values), contents.rumours.values.map(\.check))
    }
    for check in checks { check.cancel() }
    for link in links { link.close() }
  }

  // MARK: who there is

  /// The other members and where they were reached.
  func setMembers(_ members: [ServerID: String]) {
    let gone = contents.withLock { contents in
      contents.members = members
      contents.gone = contents.gone.filter { members[$0.key] != nil }
      let gone = contents.links.filter { members[$0.key] == nil }
      for id in gone.keys { contents.links[id] = nil }
      return gone
    }
    // Those who were removed are told of it by the last messages: let these go first.
    for link in gone.values { link.closeLater() }
    closeLinksOfMovedServers()
  }

  /// Believes what gossip learned of another server.
  func apply(_ change: ServerMemberChange) {
    let outdated = contents.withLock { contents in
      contents.apply(change)
      return contents.rumours.removeValue(forKey: change.member.name)
    }
    outdated?.check.cancel()
    closeLinksOfMovedServers()
  }

  /// Notes what anybody may have said of another server.
  /// - Parameter check: runs until newer news of that name cancels it. See `verify`.
  func doubt(_ rumour: ServerMemberChange, check: @escaping @Sendable () async -> Void) {
    let outdated: Task<Void, Never>? = contents.withLock { contents in
      if contents.isClosed { return nil }
      return contents.rumours.updateValue((rumour, Task { await check() }), forKey: rumour.member.name)?.check
    }
    outdated?.cancel()
  }

  /// Replaces a rumour by what has proven true, unless there is newer news.
  func settle(_ rumour: ServerMemberChange, as facts: [ServerMemberChange]) {
    contents.withLock { contents in
      // A cancelled check takes a server that lives for a silent one.
      guard !Task.isCancelled, contents.rumours[rumour.member.name]?.change == rumour else { return }
      contents.rumours[rumour.member.name] = nil
      for fact in facts { contents.apply(fact) }
    }
    closeLinksOfMovedServers()
  }

  /// What is known, apart from rumours, of the server that gossip calls gone. Nil if it is neither believed in nor a member.
  func knownServer(rumouredAs rumoured: ServerMember) -> ServerMember? {
    contents.withLock { contents in
      if let believed = contents.pool[rumoured.name] { return believed }

      // A member that was down before this server started is still removed by `server force-leave`.
      guard rumoured.status == .left, let address = contents.members[ServerID(rumoured.id)],
        !contents.pool.values.contains(where: { ServerID($0.id) == ServerID(rumoured.id) })
      else { return nil }
      var member = rumoured
      member.rpcAddress = address
      member.region = region
      // A made-up life could outrank the real one for ever.
      member.life = 0
      return member
    }
  }

  /// Another server may answer at a server's old address, as when two restart and swap their addresses. A connection there
  /// would never break, and that server would drop every message. The next message or call makes a link to the new address.
  private func closeLinksOfMovedServers() {
    let outdated = contents.withLock { contents in
      let outdated = contents.links.filter { $0.value.address != contents.address(of: $0.key) }
      for server in outdated.keys { contents.links[server] = nil }
      return outdated
    }
    for link in outdated.values { link.close() }
  }

  /// The other servers that gossip knows, by name. Some may be mere rumours: send nothing to their addresses but by RPC.
  var pool: [ServerMember] { contents.withLock { $0.listed }.sorted { $0.name < $1.name } }

  /// The other regions with a server that has not left, in order.
  var otherRegions: [String] {
    Set(pool.filter { $0.status != .left }.map(\.region)).subtracting([region]).sorted()
  }

  /// The other members that answer. A server of the pool that is no member may have a cluster of its own, where this one's
  /// clients would end their tasks. If gossip has no key, it may be a stranger that waits for their tokens.
  var aliveMembers: [ServerMember] {
    let (members, believed) = contents.withLock { ($0.members, Array($0.pool.values)) }
    return believed.sorted { $0.name < $1.name }.filter { server in
      server.status == .alive && server.region == region && members[ServerID(server.id)] != nil
    }
  }

  /// Whether a server is too old to take part in the consensus. It would drop the fields of entries that it does not know.
  func refuses(_ server: ServerID) -> Bool { contents.withLock { $0.refusals[server] != nil } }

  /// Where a server is reached now.
  func address(of server: ServerID) -> String? { contents.withLock { $0.address(of: server) } }

  /// What the leader's care for the members goes by.
  func autopilotServers() -> [AutopilotServer] {
    contents.withLock { contents in
      let known = Array(contents.pool.values) + contents.gone.values
      return known.filter { $0.region == region && !$0.id.isNone }.map { member in
        let id = ServerID(member.id)
        let state: AutopilotServer.State =
          switch member.status {
          case _ where contents.gone[id] != nil: .forgotten
          case .alive: .alive
          case .failed: .failed
          case .left: .left
          }
        return AutopilotServer(
          id: id, name: member.name, address: MemberAddress(member.rpcAddress, member.id).text, state: state,
          mayJoin: contents.joinable[id] == true && contents.refusals[id] == nil, life: member.life,
          logFormat: member.logFormat)
      }
    }
  }

  /// Servers of the pool that answer and of whom it is not known whether they may become members.
  var unknownCandidates: [ServerMember] {
    contents.withLock { contents in
      contents.listed.filter { member in
        let id = ServerID(member.id)
        return member.status == .alive && member.region == region && !member.id.isNone && contents.members[id] == nil
          && contents.joinable[id] != true && member.refusal == nil
      }
    }
  }

  func setJoinable(_ server: Identifier, _ isJoinable: Bool) {
    contents.withLock { $0.joinable[ServerID(server)] = isJoinable }
  }

  // MARK: talking

  /// Sends messages of the consensus. Never blocks; what can't be sent soon is dropped.
  func send(_ messages: [Message]) {
    var sending: [RPCConnection] = []
    var framer = MessageCodec.Framer()
    for message in messages {
      guard let connection = link(to: message.to)?.send(message, &framer) else { continue }
      if !sending.contains(where: { $0 === connection }) { sending.append(connection) }
    }
    for connection in sending { connection.sendQueued() }
  }

  /// Takes the messages that come on another server's stream, to its end.
  func takeMessages(_ stream: RPCStream) async throws {
    guard let inbox = contents.withLock({ $0.inbox }) else {
      throw RPCError(.unimplemented, "this server is starting: try again")
    }
    stream.takeMessages(into: inbox) { [weak self, weak stream] message in
      // Either server's would do, but both have to use the same one.
      if message.from < message.to { self?.contents.withLock { $0.returning[message.from] = stream } }
    }
    defer { endReturning(stream) }
    // To the end of the stream; what came with it was taken above.
    while try await stream.read() != nil {}
  }

  private func endReturning(_ stream: RPCStream) {
    let ended = contents.withLock { contents in
      let ended = contents.returning.filter { $0.value === stream }.keys
      for server in ended { contents.returning[server] = nil }
      return ended
    }
    for server in ended { lost.action?(server) }
  }

  /// A connection for calls.
  /// - Parameter timeout: how long a new one may take; a process that stands still is connected to and says nothing.
  /// - Throws: `.unavailable` when the server can't be reached; nothing has been asked then.
  func connection(
    to server: ServerID, timeout: Duration = PeerLinks.connectTimeout
  ) async throws(RPCError) -> RPCConnection {
    if let refusal = contents.withLock({ $0.refusals[server] }) { throw RPCError(.unavailable, refusal) }
    guard let link = link(to: server) else { throw RPCError(.unavailable, "no address of server \(server) is known") }
    return try await link.connection(timeout: timeout)
  }

  /// A connection to a server by its address, for those that are no members.
  func connect(to address: String, region: String, timeout: Duration) async throws(RPCError) -> RPCConnection {
    guard let endpoint = contents.withLock({ $0.endpoint }) else {
      throw RPCError(.unavailable, "this server has no connections yet")
    }
    return try await endpoint.connect(to: address, region: region, timeout: timeout)
  }

  /// Asks a server for a sign of life. When none comes, its connection for calls is given up with everything that waits for
  /// an answer on it, long before the connection would notice by itself.
  func requireAnswer(of server: ServerID) {
    guard let link = contents.withLock({ $0.links[server] }) else { return }
    Task { await link.requireAnswer() }
  }

  private func link(to server: ServerID) -> PeerLink? {
    // It is made under the lock, so that no change of the address can pass unnoticed.
    let (link, isNew) = contents.withLock { contents -> (PeerLink?, Bool) in
      guard contents.refusals[server] == nil else { return (nil, false) }
      if let known = contents.links[server] { return (known, false) }
      guard !contents.isClosed, let endpoint = contents.endpoint, let inbox = contents.inbox else {
        return (nil, false)
      }

      let made = PeerLink(
        server: server, endpoint: endpoint, inbox: inbox, logger: logger, address: contents.address(of: server),
        returning: { [weak self] in self?.contents.withLock { $0.returning[server] } },
        lost: { [weak self] in self?.lost.action?(server) })
      contents.links[server] = made
      return (made, true)
    }
    if isNew { link?.start() }
    return link
  }

  /// Told when the way to a server broke.
  let lost = Callback<@Sendable (ServerID) -> Void>()
}

/// The way to one server at one address.
private final class PeerLink: Sendable {
  /// Messages that wait for the way; older ones are dropped for newer ones, which the consensus is made for.
  static let waitingMessages = 2048
  /// How long a server that can't be reached is left alone.
  static let pause = Duration.milliseconds(100)

  private let server: ServerID
  private let endpoint: RPCEndpoint
  private let inbox: CoreInbox
  private let logger: Logger
  /// Nil if none is known, which leaves only the other server's stream.
  let address: String?
  /// The other server's stream, which is used instead of an own one while it is there.
  private let returning: @Sendable () -> RPCStream?
  private let lost: @Sendable () -> Void
  private let messages: AsyncStream<Message>
  private let queue: AsyncStream<Message>.Continuation
  private let way = Mutex(Way())
  private let task = Mutex<Task<Void, Never>?>(nil)
  private let calls: Mutex<Calls> = .init(Calls())

  /// The connection for calls.
  private struct Calls {
    var connection: RPCConnection?
    /// Everybody waits for this one. After an election, a handshake for each waiting call would overload the new leader.
    var attempt: Task<Result<RPCConnection, RPCError>, Never>?
  }

  /// How messages get to the server.
  private struct Way {
    /// Takes messages at once; nil while there is no connection.
    var stream: RPCStream?
    /// Messages that wait in `queue`, in front of whatever comes now.
    var waiting = 0
  }

  init(
    server: ServerID, endpoint: RPCEndpoint, inbox: CoreInbox, logger: Logger,
    address: String?, returning: @escaping @Sendable () -> RPCStream?,
    lost: @escaping @Sendable () -> Void
  ) {
    self.server = server
    self.endpoint = endpoint
    self.inbox = inbox
    self.logger = logger
    self.address = address
    self.returning = returning
    self.lost = lost
    (messages, queue) = AsyncStream.makeStream(
      of: Message.self, bufferingPolicy: .bufferingNewest(PeerLink.waitingMessages))
  }

  func start() {
    task.withLock { $0 = Task.detached(priority: .high) { [self] in await run() } }
  }

  func close() {
    queue.finish()
    task.withLock { $0 }?.cancel()
    let open: Calls = calls.withLock { $0 }
    open.attempt?.cancel()
    open.connection?.close()
  }

  func closeLater() {
    Task { [self] in
      // Cancelled or not, what is left to do is to close.
      await sleep(for: .seconds(1))
      close()
    }
  }

  /// Puts a message into a connection, or into the queue of what waits for one.
  /// - Returns: the connection, which has to be told to send.
  func send(_ message: Message, _ framer: inout MessageCodec.Framer) -> RPCConnection? {
    let (isFree, own) = way.withLock { ($0.waiting == 0, $0.stream) }
    let stream = isFree ? returning() ?? own : nil
    // A stream that has ended takes nothing, and the task that makes a new one finds that out by the queue.
    if let stream, (try? stream.queue(framer.frame(message))) == true { return stream.connection }
    way.withLock { $0.waiting += 1 }
    // What was dropped was counted, or is this one.
    if case .enqueued = queue.yield(message) { return nil }
    way.withLock { $0.waiting -= 1 }
    return nil
  }

  private func run() async {
    var stream: RPCStream?
    /// What the log says of a server that does not take messages.
    enum Trouble { case starting, unreachable }
    var reported: Trouble?
    for await message in messages {
      defer { way.withLock { $0.waiting -= 1 } }
      var framer = MessageCodec.Framer()
      let frame = framer.frame(message)
      // One that is over takes nothing.
      if let returning = returning(), (try? await returning.write(frame)) != nil { continue }
      do {
        if stream == nil {
          guard let address else { throw RPCError(.unavailable, "no address is known") }
          let connection = try await endpoint.connect(to: address, timeout: PeerLinks.connectTimeout)
          stream = try await connection.openStream(method: ServerRPC.consensus, body: ServerRPC.twoWay)
          stream?.takeMessages(into: inbox)
          // One that is starting takes the connection, and refuses the stream a moment later, time and again.
          if reported == .unreachable {
            logger.info("reconnected to a server", ["server": "\(server)", "address": address])
            reported = nil
          }
        }
        try await stream?.write(frame)
        way.withLock { $0.stream = stream }
      } catch {
        way.withLock { $0.stream = nil }
        if Task.isCancelled { break }
        stream?.connection.close()
        stream = nil
        lost()
        // It takes connections before it has read its log.
        let trouble: Trouble = (error as? RPCError)?.code == .unimplemented ? .starting : .unreachable
        if trouble != reported {
          switch trouble {
          case .starting: logger.info("another server is starting", ["server": "\(server)"])
          case .unreachable:
            logger.warn("failed to reach a server", ["server": "\(server)", "error": "\(error)"])
          }
          reported = trouble
        }
        guard await sleep(for: Self.pause) else { break }
      }
    }
    stream?.connection.close()
  }

  func requireAnswer() async {
    guard let open = calls.withLock({ $0.connection }), !open.isClosed else { return }
    do throws(RPCError) {
      _ = try await open.call(method: ServerRPC.probe, body: [], timeout: PeerLinks.connectTimeout)
    } catch {
      // Any other error is an answer, or the connection is closed already.
      if error.code == .deadlineExceeded { open.close(RPCError(.unavailable, "it stopped responding")) }
    }
  }

  /// Once the cluster has closed, a plain connection takes no new call: `ServerGate` is about to end it.
  private var usableConnection: RPCConnection? {
    guard let open = calls.withLock({ $0.connection }), !open.isClosed else { return nil }
    return open.isEncrypted || open.isLocal || endpoint.security?.dialsPlain != false ? open : nil
  }

  func connection(timeout: Duration) async throws(RPCError) -> RPCConnection {
    if let open = usableConnection { return open }

    let attempt: Task<Result<RPCConnection, RPCError>, Never> = calls.withLock { calls in
      let attempt = calls.attempt ?? Task { await connect(timeout: timeout) }
      calls.attempt = attempt
      return attempt
    }
    return try await attempt.value.get()
  }

  private func connect(timeout: Duration) async -> Result<RPCConnection, RPCError> {
    defer { calls.withLock { $0.attempt = nil } }
    // Another attempt may have succeeded since the caller looked.
    if let open = usableConnection { return .success(open) }

    do throws(RPCError) {
      guard let address else { throw RPCError(.unavailable, "no address of server \(server) is known") }
      let made: RPCConnection = try await endpoint.connect(to: address, timeout: timeout)
      calls.withLock { $0.connection = made }
      return .success(made)
    } catch {
      return .failure(error)
    }
  }
}
