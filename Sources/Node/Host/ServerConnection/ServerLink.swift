internal import Async
package import Codec
internal import Linux
package import Log
package import Model
internal import Synchronization
package import Transport

/// This client's way to the servers: one connection at a time, registered, with heartbeats and the stream of
/// allocations over it; when it breaks, the next server is tried. Tasks do not notice.
package actor ServerLink {
  /// Asks a server's API for its version, in the name of a registered node. Servers up to 0.5 tell it in no other way.
  package typealias VersionQuery =
    @Sendable (RPCConnection, _ node: Identifier, _ secret: Identifier) async throws -> String

  /// What the link needs of the client.
  package struct Client: Sendable {
    /// The node as it is to be registered now.
    package var node: @Sendable () async -> Node

    /// Takes one message of the stream; returns when it is dealt with.
    package var received: @Sendable (NodeAllocationsMessage) async -> Void
    package var updates: UpdateQueue
    /// Whether the node has allocations, which end when it registers at servers that don't know them.
    var hasAllocations: @Sendable () async -> Bool
    /// Told when servers were reached, and when they are not any more.
    var isReached: @Sendable (Bool) async -> Void
    /// The introduction token, or "".
    var introductionToken: @Sendable () async -> String = { "" }
    var askVersion: VersionQuery
    /// Nil for a client that joins any cluster.
    package var cluster: ClusterMemory?
    /// Nil for a client whose configuration decides.
    package var serverNames: ServerNameMemory?

    package init(
      node: @escaping @Sendable () async -> Node, received: @escaping @Sendable (NodeAllocationsMessage) async -> Void,
      updates: UpdateQueue, hasAllocations: @escaping @Sendable () async -> Bool,
      isReached: @escaping @Sendable (Bool) async -> Void,
      introductionToken: @escaping @Sendable () async -> String = { "" },
      askVersion: @escaping VersionQuery = { _, _, _ in "" }
    ) {
      (self.node, self.received, self.updates, self.hasAllocations, self.isReached, self.introductionToken) = (
        node, received, updates, hasAllocations, isReached, introductionToken
      )
      self.askVersion = askVersion
    }
  }

  /// A `NodeUpdateStatusRequest` that makes the node `initializing`, so that it gets nothing new and loses nothing. That record
  /// cannot say so: the binary format leaves out an enum's first case, and the server then reads `ready`.
  private struct HoldingHeartbeat: Record {
    var nodeID: Identifier = .none
    var secretID: Identifier = .none
    var status: String = ""

    mutating func visit<V: FieldVisitor>(_ v: inout V) {
      v.field(1, "NodeID", &nodeID)
      v.field(2, "SecretID", &secretID)
      v.field(3, "Status", &status)
    }
  }

  private struct OutdatedServer: Error {
    let refusal: String
  }

  /// Every request carries it.
  package nonisolated let identity: NodeIdentity
  private let endpoint: RPCEndpoint
  private let client: Client
  private let log: Logger
  /// Nil for a client that keeps no join token.
  private let access: ClusterAccess?
  /// This start of the agent, for servers that know another client with the same identity.
  private let process: Identifier
  /// The configured ones and those that the servers told of, in the order in which they are tried.
  private var servers: [String]
  private var configured: Set<String>
  /// Servers that were not known when this client chose its own.
  private var fresh: Set<String> = []
  /// Servers that did not know this node, since it was registered last.
  private var strangers: Set<String> = []
  /// Servers that were too old when they were last asked.
  private var outdated: Set<String> = []
  private var registered: RPCConnection?
  /// A change of the node has not reached the servers, which may go on placing work on a failed device.
  private var hasUnreportedChange: Bool = false
  /// To a server that answered while this client was registered nowhere.
  private var makeshift: RPCConnection?
  /// Whether any server has answered since the agent began.
  package private(set) var hasFoundServer = false
  /// What the servers granted last and when, by the monotonic clock in nanoseconds.
  package private(set) var heartbeat: (ttl: Nanoseconds, at: Int64)?
  /// The node as servers last accepted it, and when by the wall clock in nanoseconds. Each registration has an id of its own.
  package private(set) var acceptance: (id: Identifier, node: Node, at: Int64)?
  /// Whether the servers had ACLs on when they last answered.
  package private(set) var enforcesACLs: Bool = false
  /// Whether they had ACLs written off; nil until a server has said.
  package private(set) var hasOpenAPI: Bool?
  /// Whether the servers hand out turns for template changes. Until one has answered, changes are held back.
  package nonisolated var rollsOutTemplates: Bool { handsOutTurns.load(ordering: .relaxed) }
  private nonisolated let handsOutTurns: Atomic<Bool> = Atomic(true)
  /// What the servers said of this node last.
  package private(set) var standing: (status: NodeStatus, isIneligible: Bool) = (.initializing, false)
  /// Wakes those who wait for a registered connection.
  nonisolated let registration: Signal = Signal()
  /// Calls that wait for something to happen.
  private var blockingCalls = 0
  private var work: [Task<Void, Never>] = []
  /// The pause before the next attempt at a connection.
  private var pause: Task<Void, Never>?
  private var isClosed = false
  /// The time over which the clients of a failed server come to the others: none up to 300 nodes, 5 s with 10,000. The other
  /// times grow with it, because each attempt costs a busy server a handshake.
  private var spread: Duration = .zero

  /// How long one call may take.
  package static let callTimeout = Duration.seconds(10)
  /// How long a heartbeat and a connection may take: a server that does not answer must be left long before the node
  /// counts as lost.
  static let beatTimeout = Duration.seconds(3)
  /// How long a server may say nothing before the next one is asked, too.
  static let hedgeDelay = Duration.milliseconds(200)
  /// Pauses between attempts at a connection grow from the first to the second, then stay.
  static let retryDelays = (first: Duration.milliseconds(250), longest: Duration.seconds(15))

  package init(
    endpoint: RPCEndpoint, servers: [String], identity: NodeIdentity, client: Client, log: Logger,
    access: ClusterAccess? = nil
  ) {
    (self.endpoint, self.identity) = (endpoint, identity)
    let complete = servers.map(ServerLink.withPort)
    self.servers = access?.servers(besides: complete) ?? complete
    self.access = access
    configured = Set(complete)
    self.client = client
    self.log = log
    var generator = SystemRandomNumberGenerator()
    process = Identifier(using: &generator)
  }

  /// An address as the servers themselves tell it: one that is configured without its port would count as two servers.
  /// What is no address stays as it is, and is complained of when it is tried.
  static func withPort(_ address: String) -> String {
    guard let (host, port) = try? Resolver.split(address) else { return address }
    return hostPort(host, port)
  }

  package nonisolated var credentials: (node: Identifier, secretID: Identifier) { (identity.id, identity.secretID) }

  package func start() {
    work = [Task { await keepConnected() }, Task { await sendUpdates() }]
  }

  /// Ends the connection; nothing is sent any more.
  package func close() async {
    isClosed = true
    client.updates.close()
    for task in work { task.cancel() }
    pause?.cancel()
    for connection in [registered, makeshift] {
      connection?.close(RPCError(.unavailable, "the client agent is shutting down"))
    }
    lost()
    registration.notify()
  }

  /// How long going to another server may take.
  var failoverTime: Duration { .seconds(2) + spread * 2 }

  /// The server this client is registered at now, nil while there is none.
  package var server: String? { registered?.remoteAddress }
  package var knownServers: [String] { servers }

  /// Knows these servers and no others from now on, and leaves one that is not among them. One of them must answer: a node
  /// that knows no way to any server would never hear of a better list.
  package func use(_ addresses: [String]) async throws(RPCError) {
    var complete: [String] = []
    for address in addresses {
      let (host, port) = try Resolver.split(address)
      complete.append(hostPort(host, port))
    }
    let probe: RPCConnection
    do throws(RPCError) {
      probe = try await endpoint.connect(
        toAnyOf: complete, hedgeDelay: Self.hedgeDelay, timeout: Self.beatTimeout
      ).connection
    } catch {
      throw RPCError(.invalid, "none of these servers answers, so nothing was changed: \(error.message)")
    }
    probe.close(RPCError(.cancelled, "it was only asked whether it is there"))
    servers = complete
    configured = Set(complete)
    fresh = []
    log.info("the list of servers was replaced", ["servers": complete.joined(separator: ",")])
    if let registered, !complete.contains(registered.remoteAddress) {
      registered.close(RPCError(.cancelled, "the list of servers was replaced"))
    }
  }

  /// Tries servers that were found elsewhere, at once if any is new. They stay until the servers' own list lacks them.
  package func add(found addresses: [String], in source: String = "Consul") {
    let new = addresses.filter { !servers.contains($0) }.shuffled()
    if new.isEmpty { return }
    log.info("found servers in \(source)", ["servers": new.joined(separator: ",")])
    servers = new + servers
    pause?.cancel()
  }

  /// A registered connection; waits at most `timeout` for one.
  package func connection(timeout: Duration) async throws(RPCError) -> RPCConnection {
    // One that was lost a moment ago may still stand here.
    await registration.wait(for: timeout) { registered?.isClosed == false || isClosed }
    if let registered, !registered.isClosed { return registered }
    if isClosed { throw RPCError(.unavailable, "this agent is shutting down") }
    throw RPCError(.unavailable, "no server is reachable: tried \(servers.joined(separator: ", "))")
  }

  /// A connection to any server that answers: without a leader this client is registered nowhere, and they still tell what
  /// they know.
  package func anyConnection() async throws(RPCError) -> RPCConnection {
    if let known = usableConnection { return known }
    let made = try await endpoint.connect(
      toAnyOf: servers, hedgeDelay: Self.hedgeDelay, timeout: Self.beatTimeout
    ).connection
    // Another request may have been quicker.
    if let known = usableConnection {
      made.close()
      return known
    }
    makeshift = made
    return made
  }

  /// Opens another connection to a server. It is the caller's to close, and outlasts this client's registration there.
  package func separateConnection(to address: String) async throws(RPCError) -> RPCConnection {
    try await endpoint.connect(to: address, timeout: Self.callTimeout)
  }

  private var usableConnection: RPCConnection? {
    if let registered, !registered.isClosed { return registered }
    if let makeshift, !makeshift.isClosed { return makeshift }
    return nil
  }

  // MARK: - Connection

  private func keepConnected() async {
    var failures: Int = 0
    // The machines of a cluster are started one after the other, and its servers have to elect a leader first.
    let quietUntil: ContinuousClock.Instant = .now + .seconds(120)
    while !isClosed {
      var (wasRegistered, isRefused, isPlanned): (Bool, Bool, Bool) = (false, false, false)
      do {
        try await serveOneConnection {
          failures = 0
          wasRegistered = true
        }
        continue
      } catch {
        if isClosed { return }
        if let error = error as? OutdatedServer {
          log.error(error.refusal)
        } else if let error = error as? RPCError, error.code == .cancelled {
          log.info("going to another server", ["reason": error.message])
          isPlanned = true
        } else if let error = error as? RPCError, error.code == .certificate, await access?.hasToken == true {
          log.error(
            "the servers lack the CA of this node's cluster: tasks keep running. Restore a snapshot with its keys there, or "
              + "move this node with `serai setup join <token>`", ["error": error.message])
        } else if let error = error as? RPCError, error.code == .certificate {
          log.error("no server is reachable until a certificate is replaced", ["error": error.message])
        } else if let error = error as? RPCError, error.code == .unauthenticated {
          log.error(
            "the servers refuse this node: "
              + (access == nil
                ? "write the output of `serai node intro create` to client/intro_token.jwt in its data directory"
                : "run `serai setup token -client` on a server, and the line that it prints on this machine"),
            ["error": error.message])
        } else if let error = error as? RPCError, error.code == .permissionDenied {
          log.error(
            "the servers refuse this node: if its data directory was copied from another node, delete it here",
            ["error": error.message])
          isRefused = true
        } else if let error = error as? RPCError, error.code == .conflict, let path = client.cluster?.path {
          log.error(
            "these servers are another cluster's: tasks keep running, retrying. Restore a snapshot on the servers. To move "
              + "this node to them instead, which stops its tasks, run `serai setup join <token>` or delete \(path)",
            ["error": error.message])
        } else if wasRegistered, servers.count > 1 {
          log.info("going to another server", ["reason": "\(error)"])
        } else if heartbeat == nil, ContinuousClock.now < quietUntil {
          log.info("no server is reachable yet, retrying", ["error": "\(error)"])
        } else {
          log.warn("no server is reachable: tasks keep running, retrying", ["error": "\(error)"])
        }
      }
      lost()
      await client.isReached(false)
      // The server that failed is asked last from now on.
      if !servers.isEmpty { servers.append(servers.removeFirst()) }
      // Another server is there to take over from one that was lost, before this node's time is up.
      if wasRegistered, servers.count > 1 {
        let left: Int64 = heartbeat.map { $0.at + $0.ttl.count - Clock.monotonicNanoseconds } ?? 0
        if !isPlanned, spread > .zero { await sleep(for: min(spread, .nanoseconds(left)) * Double.random(in: 0...1)) }
        continue
      }
      let backoff: Backoff = Backoff(first: min(Self.retryDelays.first + spread, longestDelay), limit: longestDelay)
      let delay: Duration = isRefused ? Self.retryDelays.longest : backoff.pause(after: failures)
      pause = Task { await sleep(about: delay) }
      await pause?.value
      failures += 1
    }
  }

  /// Whoever leads after an outage waits for every node as long as it granted a heartbeat: this one is back in half of that.
  private var longestDelay: Duration {
    // An agent that has just started may run tasks too, and assumes the default.
    guard let heartbeat else { return .seconds(5) }
    return max(Self.retryDelays.first, min(Self.retryDelays.longest, .nanoseconds(heartbeat.ttl.count / 2)))
  }

  /// Connects to the first server that answers, registers and serves until something breaks. Returns only from a server that
  /// does not know this node, when another one is to be asked at once.
  private func serveOneConnection(onRegistered: () -> Void) async throws {
    guard !servers.isEmpty else {
      throw RPCError(.invalid, "no servers are known yet: they come from client.servers, retry_join or Consul")
    }
    let (address, connection) = try await connectStrangersLast()
    hasFoundServer = true
    // Those before it did not answer: they come last from now on.
    if let place = servers.firstIndex(of: address) { servers = Array(servers[place...] + servers[..<place]) }
    defer { connection.close(RPCError(.unavailable, "the connection to the server has ended")) }
    // Registering would make the node ready again, and have work placed on it.
    if outdated.contains(address) { try await refuseIfOutdated(address, over: connection) }

    let node = await client.node()
    let hasCluster = await client.hasAllocations() || heartbeat != nil
    let answer: NodeHeartbeatResponse
    do {
      answer = try await register(
        node, over: connection, onlyIfKnown: hasCluster && servers.count > 1 && !strangers.contains(address))
    } catch let error as RPCError where error.code == .notFound {
      strangers.insert(address)
      log.warn(
        "a server does not know this node: asking the others first. If it is another cluster's, take it out of client.servers",
        ["server": address])
      return
    }
    try await refuseIfOutdated(address, running: answer.serverVersion, over: connection)

    strangers = []
    onRegistered()
    isNow(connection)
    // A change while the registration was on its way, such as Vault's first answer, had no connection to be told over.
    if await client.node() != node { await registerAgain() }
    await client.isReached(true)
    log.info("registered", ["server": address, "node_id": node.id.description])
    try await withThrowingTaskGroup(of: Void.self) { group in
      group.addTask { try await self.beat(node.id, over: connection, every: answer.heartbeatTTL) }
      group.addTask { try await self.watch(node.id, over: connection) }
      // The first to fail takes the connection with it.
      defer { group.cancelAll() }
      try await group.next()
    }
  }

  /// Throws for a server that is too old, and keeps it from giving up this node's allocations meanwhile.
  /// - Parameter known: its version, or "" if it has to be asked.
  private func refuseIfOutdated(_ address: String, running known: String = "", over connection: RPCConnection)
    async throws
  {
    outdated.remove(address)
    let version = known.isEmpty ? try await client.askVersion(connection, identity.id, identity.secretID) : known
    guard let refusal = SeraiVersion.refusal(of: "server \(address)", running: version) else { return }
    outdated.insert(address)

    // If this heartbeat fails, the next attempt repeats it.
    var hold = HoldingHeartbeat()
    (hold.nodeID, hold.secretID) = credentials
    hold.status = NodeStatus.initializing.rawValue
    _ = try? await connection.call(method: ClientRPC.updateStatus, body: Binary.encode(hold), timeout: Self.callTimeout)
    throw OutdatedServer(refusal: refusal)
  }

  /// A server that does not know this node may have lost its data and made a cluster of its own. It is asked to admit the node
  /// only when no other one answers, or all that do say the same.
  private func connectStrangersLast() async throws(RPCError) -> (address: String, connection: RPCConnection) {
    let others = servers.filter { !strangers.contains($0) }
    let (hedgeDelay, timeout): (Duration, Duration) = (Self.hedgeDelay + spread / 2, Self.beatTimeout + spread)
    if !strangers.isEmpty,
      let found = try? await endpoint.connect(toAnyOf: others, hedgeDelay: hedgeDelay, timeout: timeout)
    {
      return found
    }
    return try await endpoint.connect(toAnyOf: servers, hedgeDelay: hedgeDelay, timeout: timeout)
  }

  private func isNow(_ connection: RPCConnection) {
    registered = connection
    makeshift?.close(RPCError(.unavailable, "the client is registered at a server again"))
    makeshift = nil
    registration.notify()
  }

  private func lost() { registered = nil }

  private func register(_ node: Node, over connection: RPCConnection, onlyIfKnown: Bool = false) async throws
    -> NodeHeartbeatResponse
  {
    var request = NodeRegisterRequest(node: node, secretID: identity.secretID, process: process)
    request.onlyIfKnown = onlyIfKnown
    request.introductionToken = await client.introductionToken()
    let remembered = await client.cluster?.recall() ?? .none
    let hasVolumes = node.hostVolumes.values.contains { !$0.id.isEmpty }
    if await client.hasAllocations() || hasVolumes { request.clusterID = remembered }
    if let access { request = await access.complete(request) }
    let answer: NodeHeartbeatResponse = try await Self.call(ClientRPC.register, request, over: connection)
    await remember(answer)
    try await access?.registered(answer, over: connection)
    var generator: SystemRandomNumberGenerator = SystemRandomNumberGenerator()
    acceptance = (Identifier(using: &generator), node, Clock.realtimeNanoseconds)
    learn(answer.servers)
    heard(answer, over: connection)
    return answer
  }

  private func remember(_ answer: NodeHeartbeatResponse) async {
    await client.cluster?.remember(answer.clusterID)
    await client.serverNames?.follow(isRequired: answer.requiresServerNames)
  }

  private func heard(_ answer: NodeHeartbeatResponse, over connection: RPCConnection) {
    // It grows with the cluster.
    if answer.checkInterval > .zero {
      // A server whose process stands still is left for another one within a second.
      let interval = Duration.nanoseconds(answer.checkInterval.count)
      connection.setKeepAlive(interval: interval, timeout: max(interval, .milliseconds(400)))
      spread = min(max(interval - .milliseconds(300), .zero) / 2, .seconds(30))
    }
    heartbeat = (answer.heartbeatTTL, Clock.monotonicNanoseconds)
    enforcesACLs = answer.enforcesACLs
    hasOpenAPI = answer.hasOpenAPI
    handsOutTurns.store(answer.rollsOutTemplates, ordering: .relaxed)
    standing = (answer.status, answer.isIneligible)
  }

  /// Tells the servers that something about the node has changed; without a connection the next one does.
  /// - Returns: whether they were told now.
  @discardableResult package func registerAgain() async -> Bool {
    guard let registered else { return false }
    hasUnreportedChange = false
    do {
      _ = try await register(await client.node(), over: registered)
      return true
    } catch {
      hasUnreportedChange = true
      log.warn("failed to report a change of this node, retrying after the next heartbeat", ["error": "\(error)"])
      return false
    }
  }

  /// Takes over the list of those that are there now; one that has moved or gone is not asked for ever.
  private func learn(_ addresses: [String]) {
    guard !addresses.isEmpty else { return }
    let new = addresses.filter { !servers.contains($0) }.shuffled()
    servers = servers.filter { configured.contains($0) || addresses.contains($0) } + new
    fresh = fresh.union(new).intersection(servers)
  }

  /// Whether this client is to go to a server that is new to it: with the chance that gives every server the same number of
  /// clients, and only while nothing is on its way but the stream of allocations and what waits. That server is then the next one.
  private func movesToFreshServer(from connection: RPCConnection) -> Bool {
    defer { fresh = [] }
    guard let chosen = fresh.randomElement(), Int.random(in: 0..<servers.count) < fresh.count,
      connection.streamCount <= 1 + blockingCalls
    else { return false }
    servers.removeAll { $0 == chosen }
    servers.insert(chosen, at: min(1, servers.count))
    return true
  }

  private func beat(_ node: Identifier, over connection: RPCConnection, every ttl: Nanoseconds) async throws {
    var ttl = ttl
    while true {
      // Between a half and two thirds of what the server grants: one lost heartbeat is no lost node, and nodes that
      // registered together do not beat together.
      let share = Double.random(in: 0.5..<0.67)
      try await Task.sleep(for: .seconds(max(ttl.seconds, 1) * share))
      let request = NodeUpdateStatusRequest(nodeID: node, secretID: identity.secretID)
      let answer: NodeHeartbeatResponse
      do {
        answer = try await send(request, over: connection)
      } catch let error as RPCError where error.code == .notFound {
        log.info("the servers do not know this node any more, registering again")
        answer = try await register(await client.node(), over: connection)
      }
      await remember(answer)
      learn(answer.servers)
      heard(answer, over: connection)
      let needsNewPass: Bool = await access?.needsPass(naming: answer.servers) == true
      if hasUnreportedChange || needsNewPass { Task { await registerAgain() } }
      if movesToFreshServer(from: connection) {
        throw RPCError(.cancelled, "another server takes its share of the clients")
      }
      ttl = answer.heartbeatTTL
    }
  }

  /// In a large cluster a server that is slow but alive is asked again. If all its clients left, their handshakes would slow
  /// down the next server as well, and the cluster would never settle.
  private func send(_ beat: NodeUpdateStatusRequest, over connection: RPCConnection) async throws
    -> NodeHeartbeatResponse
  {
    do {
      let timeout: Duration = Self.beatTimeout + connection.retransmissionAllowance
      return try await Self.call(ClientRPC.updateStatus, beat, over: connection, timeout: timeout)
    } catch let error as RPCError where error.code == .deadlineExceeded && spread > .zero {
      connection.setKeepAlive(interval: Self.beatTimeout, timeout: max(spread / 2, .milliseconds(400)))
      return try await Self.call(
        ClientRPC.updateStatus, beat, over: connection, timeout: spread * Double.random(in: 1...4))
    }
  }

  private func watch(_ node: Identifier, over connection: RPCConnection) async throws {
    var request = NodeWatchAllocationsRequest(nodeID: node, secretID: identity.secretID)
    request.acceptsSharedJobs = true
    let stream = try await connection.openStream(
      method: ClientRPC.watchAllocations, body: Binary.encode(request))
    defer { stream.cancel() }
    var reader = ClientRPC.FrameReader()
    var jobs = SharedJobReceiver()
    while let bytes = try await stream.read() {
      reader.append(bytes)
      while let message = try reader.next(NodeAllocationsMessage.self) {
        await client.received(try jobs.resolve(message))
      }
    }
    throw RPCError(.unavailable, "\(connection.remoteAddress) ended the stream of allocations")
  }

  // MARK: - Updates

  private func sendUpdates() async {
    while let updates = await client.updates.take() {
      var sent = false
      while !sent, !isClosed {
        do {
          let connection = try await connection(timeout: .seconds(3600))
          let node = await client.node()
          let request = NodeUpdateAllocationsRequest(
            nodeID: node.id, secretID: identity.secretID, updates: client.updates.numbered(updates))
          let answer: NodeUpdateAllocationsResponse = try await Self.call(
            ClientRPC.updateAllocations, request, over: connection)
          if answer.supersededBy == 0 {
            client.updates.confirm(updates)
          } else {
            client.updates.putBack(updates, supersededBy: answer.supersededBy)
          }
          sent = true
        } catch {
          if isClosed { return }
          log.warn("failed to send allocation updates, will retry", ["error": "\(error)"])
          client.updates.putBack(updates)
          guard await sleep(for: Self.retryDelays.first) else { return }
          break
        }
      }
    }
  }

  /// A call whose answer may wait for something to happen: it keeps this client from no other server.
  package func blockingCall<Request: Record, Answer: Record>(
    _ method: String, _ request: Request, timeout: Duration
  ) async throws -> Answer {
    let connection = try await connection(timeout: .seconds(5))
    return try await whileBlocked { try await Self.call(method, request, over: connection, timeout: timeout) }
  }

  /// Counts one call or stream as waiting while `body` runs.
  func whileBlocked<Answer: Sendable>(_ body: @Sendable () async throws -> Answer) async rethrows -> Answer {
    blockingCalls += 1
    defer { blockingCalls -= 1 }
    return try await body()
  }

  /// One call with records.
  package static func call<Request: Record, Answer: Record>(
    _ method: String, _ request: Request, over connection: RPCConnection, timeout: Duration = callTimeout
  ) async throws -> Answer {
    let bytes = try await connection.call(method: method, body: Binary.encode(request), timeout: timeout)
    return try Binary.decode(Answer.self, fromPeer: bytes)
  }
}
