internal import Codec
internal import Log
internal import Model
internal import Raft
internal import Replica
internal import State
internal import Synchronization
internal import Telemetry
internal import Transport

/// What client agents report to a server, and the streams that they open.
struct NodeRPC: Subsystem {
  let base: ServerBase
  let clients: ConnectedClients
  let identities: IdentityEndpoints

  func answerRegistration(_ request: RPCRequest, isForwarded: Bool) async throws -> [UInt8] {
    let registration: NodeRegisterRequest = try request.decoded()
    if !isForwarded {
      try refuseCommandLineCertificate(of: request.connection, registering: registration.node)
      try await clients.refuseCopy(registration)
    }
    let refusal = SeraiVersion.refusal(
      of: "node \"\(registration.node.name)\"", running: registration.node.attributes["serai.version"] ?? "")
    let bytes = try await asLeader(request, isForwarded: isForwarded) {
      if let refusal {
        try await holdNode(of: registration, because: refusal)
        throw RPCError(.invalid, refusal)
      }
      var answer = try await registerNode(registration, isVouchedFor: request.isVouchedFor)
      answer.pass = try identities.pass(for: registration, naming: answer.servers)
      return Binary.encode(answer)
    }
    // A leader of 0.5 accepts any client.
    if let refusal { throw RPCError(.invalid, refusal) }

    let connection = isForwarded ? nil : request.connection
    return try await answered(bytes, registration.node.id, connection, process: registration.process)
  }

  /// Keeps the allocations of a client that is too old until it is upgraded.
  ///
  /// A node without heartbeats would be given up, and its tasks stopped when it returns. So each refused registration counts as a
  /// heartbeat, and the node is `initializing`: it gets nothing new and loses nothing.
  private func holdNode(of registration: NodeRegisterRequest, because refusal: String) async throws {
    guard let node = await core.node(registration.node.id), [.ready, .initializing].contains(node.status) else {
      return
    }
    try NodeAuthentication.check(node.secretID, registration.secretID, of: node.id)

    if node.events.last?.message != refusal || node.status != .initializing {
      var change = NodeStatusChange()
      change.node = node.id
      change.status = .initializing
      change.message = refusal

      var update = NodeStatusUpdate()
      update.updates = [change]
      _ = try await core.propose(.nodeStatusUpdate(update))
      logger.error(refusal)
    }
    _ = try await core.heartbeat(node.id)
  }

  /// The CLI's certificate is in the hands of people, browsers and scrapers. A node made with it would get allocations with
  /// their secrets, without any token.
  private func refuseCommandLineCertificate(of connection: RPCConnection, registering node: Node) throws(RPCError) {
    // A node that is known proves itself by its secret.
    guard configuration.serverCertificateName != nil, reader.node(node.id) == nil else { return }

    let names: [String] = connection.certificateNames.filter { $0.hasSuffix(".nomad") }
    let isForAgent: Bool = names.contains { $0.hasPrefix("client.") || $0.hasPrefix("server.") }
    guard !isForAgent, let name = names.first(where: { $0.hasPrefix("cli.") }) else { return }

    logger.warn(
      "refused a node that has a certificate for the CLI", ["node_name": node.name, "peer": connection.remoteAddress])
    throw RPCError(
      .certificate,
      "a certificate for \(name) cannot register a node: make one with `serai tls cert create -client`")
  }

  func answerHeartbeat(_ request: RPCRequest, isForwarded: Bool) async throws -> [UInt8] {
    let beat: NodeUpdateStatusRequest = try request.decoded()
    let bytes = try await asLeader(request, isForwarded: isForwarded) { Binary.encode(try await heartbeat(beat)) }
    return try await answered(bytes, beat.nodeID, isForwarded ? nil : request.connection)
  }

  /// The leader has taken a client's word: this server, to which it is connected, knows it when it answers.
  private func answered(
    _ bytes: [UInt8], _ node: Identifier, _ connection: RPCConnection?, process: Identifier? = nil
  ) async throws -> [UInt8] {
    guard let connection else { return bytes }
    clients.remember(connection, for: node, process: process)
    if !raftStatus.isLeading, let answer = try? Binary.decode(NodeHeartbeatResponse.self, fromPeer: bytes) {
      await catchUp(to: answer.index)
    }
    return bytes
  }

  func serveAllocationData(_ request: RPCRequest, _ stream: RPCStream) async throws {
    let wanted: AllocationDataRequest = try request.decoded()
    _ = try await authenticated(wanted.nodeID, wanted.secretID)
    try await clients.sendAllocationData(wanted, to: stream)
  }

  func serveAllocationWatch(_ request: RPCRequest, _ stream: RPCStream) async throws {
    let watch: NodeWatchAllocationsRequest = try request.decoded()
    // What this server knows may be older than what the client was told by another one, and a complete list takes all
    // that it lacks for deleted.
    do throws(ServerError) {
      try await confirmRead(isConsistent: false)
    } catch {
      throw RPCError(error)
    }
    _ = try await authenticated(watch.nodeID, watch.secretID)
    clients.remember(request.connection, for: watch.nodeID)
    let feed: NodeFeeds.Feed = await core.openFeed(watch.nodeID)
    try await send(feed, on: stream, request.metrics)
  }

  private func send(
    _ feed: NodeFeeds.Feed, on stream: RPCStream, _ metrics: RequestMetrics?
  ) async throws {
    var sender = SharedJobSender()
    var rules: NamespaceRulesSender = feed.rules
    var isFirst: Bool = true
    for await delta in feed.deltas {
      let began: Int64 = Metrics.now
      var message = sender.message(for: delta.changed)
      let state: StateReader = reader
      for (place, allocation) in delta.changed.enumerated() {
        message.allocations[place].imageHistory = state.imageHistory(of: allocation.value)
      }
      message.index = delta.index
      message.removed = delta.removed
      rules.forget(delta.deletedNamespaces)
      rules.add(to: &message, written: delta.namespaces)
      if exchange(&isFirst, with: false) {
        (message.isComplete, message.restoredAt) = (true, feed.restoredAt)
      } else if delta.changed.isEmpty, delta.removed.isEmpty, message.namespaces.isEmpty {
        continue
      }
      while let jobs = message.takeSurplusJobs() { try await stream.write(ClientRPC.frame(jobs)) }
      try await stream.write(ClientRPC.frame(message))
      metrics?.record(since: began, by: self)
    }
  }

  /// The node that a request claims to come from.
  func authenticated(_ id: Identifier, _ secret: Identifier) async throws(RPCError) -> Node {
    guard let node = await core.node(id) else { throw RPCError(.notFound, "node \(id) is not registered") }
    try NodeAuthentication.check(node.secretID, secret, of: id)
    return node
  }

  private func registerNode(_ request: NodeRegisterRequest, isVouchedFor: Bool) async throws -> NodeHeartbeatResponse {
    guard !request.node.id.isNone, !request.secretID.isNone else {
      throw RPCError(.invalid, "node registration requires an ID and a secret")
    }
    // Every node is in it anyway; one that is in no other could get no job that names its pool.
    guard request.node.nodePool != "all" else {
      throw RPCError(
        .invalid, "node pool \"all\" is reserved, because it contains every node: set another node_pool")
    }
    // A leader that is still taking over has not applied its log, and would refuse its own nodes as strangers.
    try await catchUpBeforeRefusal()
    try await refuseForeignNode(request)
    try await identities.requireIntroduction(request, isVouchedFor: isVouchedFor)
    await ensureClusterID()
    var node: Node = request.node
    (node.secretID, node.status) = (request.secretID, .ready)
    // All clients of a server that fails come at once, and have nothing new to say.
    if let timeToLive = try await core.heartbeat(ifRegisteredAs: node) {
      return response(timeToLive, index: reader.index, status: .ready, of: node.id)
    }
    let applied = try await core.propose { [node] state throws(ServerError) in
      var payload = NodeRegistration()
      payload.node = node
      let before = state.node(request.node.id)?.value
      if before == nil, request.onlyIfKnown {
        throw ServerError(.notFound, "node \(request.node.id) is not registered")
      }
      if before == nil || before?.status != .ready || before?.computedClass != request.node.computeClass() {
        payload.evaluations = systemEvaluations(for: node.id, state)
      }
      return .nodeRegistration(payload)
    }
    return try await answer(request.node.id, index: applied.index)
  }

  private func heartbeat(_ request: NodeUpdateStatusRequest) async throws -> NodeHeartbeatResponse {
    if let timeToLive = try await core.heartbeat(request) {
      await ensureClusterID()
      return response(timeToLive, index: reader.index, status: request.status, of: request.nodeID)
    }
    let node = try await authenticated(request.nodeID, request.secretID)
    var index = reader.index
    if node.status != request.status {
      let applied = try await core.propose { state throws(ServerError) in
        var payload = NodeStatusUpdate()
        var change = NodeStatusChange()
        change.node = node.id
        change.status = request.status
        change.message =
          request.status == .ready ? "Node reregistered by heartbeat" : "Node is \(request.status.rawValue)"
        payload.updates = [change]
        var random = RandomSource()
        payload.evaluations =
          request.status == .ready
          ? systemEvaluations(for: node.id, state) : nodeEvaluations(node.id, state, random: &random.bits)
        return .nodeStatusUpdate(payload)
      }
      index = applied.index
    }
    return try await answer(node.id, index: index)
  }

  private func answer(_ node: Identifier, index: UInt64) async throws -> NodeHeartbeatResponse {
    let timeToLive: Nanoseconds = try await core.heartbeat(node)
    return response(timeToLive, index: index, status: await core.node(node)?.status ?? .ready, of: node)
  }

  func response(_ timeToLive: Nanoseconds, index: UInt64, status: NodeStatus, of node: Identifier)
    -> NodeHeartbeatResponse
  {
    var response = NodeHeartbeatResponse()
    response.heartbeatTTL = timeToLive
    response.index = index
    response.servers = [configuration.advertisedRPCAddress] + links.aliveMembers.map(\.rpcAddress)
    response.status = status
    response.clusterID = reader.clusterID
    response.enforcesACLs = configuration.acl.isEnabled
    response.hasOpenAPI = configuration.acl.isOpen
    response.requiresServerNames = links.requiresServerNames
    response.serverVersion = SeraiVersion.text
    response.agreesOnImages = true
    response.rollsOutTemplates = configuration.duties.rollsOutTemplates
    let nodes: OrderedTable<Identifier, Shared<Node>> = reader.nodes
    response.isIneligible = nodes[node]?.value.schedulingEligibility == .ineligible
    // All clients together ask a thousand times a second at most.
    response.checkInterval = max(.milliseconds(300), .milliseconds(Int64(nodes.count)))
    return response
  }

  func updateAllocations(_ request: NodeUpdateAllocationsRequest) async throws -> NodeUpdateAllocationsResponse {
    request.response(after: try await core.take(.allocations(request)))
  }

  /// Of this server's own state: it may be a moment behind, and the next answer has what is new.
  func services(_ request: NodeServicesRequest) async throws -> NodeServicesResponse {
    _ = try await authenticated(request.nodeID, request.secretID)
    try await requireAllocation(on: request.nodeID, in: request.namespace)
    let key = ServiceKey(request.namespace, request.name)
    let namesAll = request.name.isEmpty
    @Sendable func index(_ state: StateReader) -> UInt64 {
      max(namesAll ? state.index(of: .services) : state.index(ofService: key), state.restoredAt)
    }
    let state = await reader(
      watching: [namesAll ? .table(.services) : .service(key)], deadline: now + min(request.wait, .minutes(5))
    ) { index($0) > request.index }
    var response = NodeServicesResponse()
    response.index = index(state)
    if namesAll {
      response.services = state.serviceKeys(inNamespace: request.namespace).map { state.stub(ofService: $0) }
    } else {
      response.registrations = state.registrations(ofService: key)
    }
    return response
  }

  /// With ACLs on, a node reads only in the namespaces of its own allocations.
  private func requireAllocation(on node: Identifier, in namespace: String) async throws(RPCError) {
    func hasOne() -> Bool { reader.runs(namespace: namespace, on: node) }
    if !configuration.acl.isEnabled || hasOne() { return }
    if await catchUpWithLeader(), hasOne() { return }
    throw RPCError(.permissionDenied, "node \(node) runs nothing in namespace \"\(namespace)\"")
  }

  func emitEvents(_ request: NodeEmitEventsRequest) async throws -> NodeEmitEventsResponse {
    var response = NodeEmitEventsResponse()
    guard !request.events.isEmpty else {
      _ = try await authenticated(request.nodeID, request.secretID)
      response.index = reader.index
      return response
    }
    response.index = try await core.take(.events(request)).index
    return response
  }
}

/// Whether a request comes from the node that it names.
enum NodeAuthentication {
  /// The node, for a request that is to become an entry.
  static func node(
    _ id: Identifier, _ secret: Identifier, in state: StateReader
  ) throws(ServerError) -> Shared<Node> {
    guard let node = state.node(id) else { throw ServerError(.notFound, "node \(id) is not registered") }
    do throws(RPCError) {
      try check(node.value.secretID, secret, of: id)
    } catch {
      throw ServerError(.permissionDenied, error.message)
    }
    return node
  }

  static func check(_ registered: Identifier, _ given: Identifier, of node: Identifier) throws(RPCError) {
    guard registered.isSameSecret(as: given), !given.isNone else {
      throw RPCError(
        .permissionDenied, "node \(node) is registered with another secret: this client is using another node's ID")
    }
  }
}

extension RPCError {
  /// A server's refusal on the wire.
  init(_ error: ServerError) {
    let code: Code =
      switch error.kind {
      case .invalid: .invalid
      case .notFound: .notFound
      case .permissionDenied: .permissionDenied
      case .conflict: .conflict
      case .notLeader: .noLeader
      case .uncertain: .unavailable
      // Not `.unavailable`, which `asLeader` asks again at once, a hundred times a second for each client.
      case .unavailable: .resourceExhausted
      case .internal: .internal
      }
    self.init(code, error.message)
  }
}
