internal import ClusterTrust
internal import Codec
internal import Model
internal import Telemetry
public import Transport

/// One RPC method of a server: who may call it, and what answers it.
struct RPCMethod: Sendable {
  enum Caller: Sendable {
    /// Another server of this region. Checked before the handler runs.
    case server
    /// A server of any region. Checked before the handler runs.
    case federatedServer
    /// A registered node, whose id and secret are the request's first fields (`NodeCredentials`). Checked before the handler
    /// runs; the handler checks that what is asked for is that node's own.
    case node
    /// A node that may not be registered yet. The handler decides whether it may join.
    case joiningNode
    /// A machine that is to become a server. The handler checks its token.
    case joiningServer
  }

  /// `isForwarded` is true if another server has passed the call on to this one as the leader.
  typealias Call = @Sendable (Server, RPCRequest, _ isForwarded: Bool) async throws -> [UInt8]
  typealias Stream = @Sendable (Server, RPCRequest, RPCStream) async throws -> Void
  /// Answers a frequent call without a task. Returns false to leave it to the ordinary handler.
  typealias FastPath = @Sendable (Server, RPCRequest, RPCReply) -> Bool

  enum Handler: Sendable {
    case call(Call)
    case stream(Stream)
  }

  let caller: Caller
  /// What its request is read as; nil if that is no record. Tests find its fields with it.
  let request: (any Record.Type)?
  let handler: Handler
  var fastPath: FastPath?
  /// Without names, a call counts only in `nomad.rpc.request`.
  var metrics: RequestMetrics = RequestMetrics(timer: nil, rate: nil, isQuery: false)

  /// Every method, by name.
  static let all: [String: RPCMethod] = [
    ClientRPC.register: call(by: .joiningNode, reading: NodeRegisterRequest.self) {
      try await $0.nodeRPC.answerRegistration($1, isForwarded: $2)
    }
    .measured("client.register", "node.write"),
    ClientRPC.updateStatus: call(by: .node, reading: NodeUpdateStatusRequest.self) {
      try await $0.nodeRPC.answerHeartbeat($1, isForwarded: $2)
    }
    .measured("client.update_status", "node.write")
    .withFastPath { $0.nodeRPC.take($1, $2, $0.nodeRPC.directHeartbeat) },
    ClientRPC.updateAllocations: onLeader { try await $0.nodeRPC.updateAllocations($1) }
      .measured("client.update_alloc", "node.write")
      .withFastPath { $0.nodeRPC.take($1, $2, $0.nodeRPC.directAllocationUpdates) },
    ClientRPC.emitEvents: onLeader { try await $0.nodeRPC.emitEvents($1) }
      .measured("client.emit_events", "node.write"),
    ClientRPC.recordRuns: onLeader { try await $0.nodeRPC.recordRuns($1) },
    ClientRPC.drain: onLeader { (server, request: NodeDrainRequest) in try await server.nodes.drain(request) }
      .measured("client.update_drain", "node.write"),
    ClientRPC.services: local(by: .node) { try await $0.nodeRPC.services($1) }
      .measured("service_registration.get_service", "service_registration.read"),
    ClientRPC.followCatalog: stream(by: .node, reading: NodeCatalogRequest.self) { try await $0.catalog.serve($1, $2) },
    ClientRPC.catalogKeys: local(by: .node) { (server, request) in try await server.nodeQueries.catalogKeys(request) },
    ClientRPC.variables: local(by: .node) { (server, request: NodeVariablesRequest) in
      try await server.nodeQueries.variables(request)
    }.measured("variables.read", "variables.read"),
    ClientRPC.resolveCaller: local(by: .node) { try await $0.acl.resolveCaller($1) },
    ClientRPC.signIdentity: onLeader { (server, request: NodeSignIdentityRequest) in
      try await server.identities.signIdentity(request)
    }.measured("alloc.sign_identities", "alloc.write"),
    ClientRPC.joinMesh: onLeader { (server, request) in try await server.mesh.joinMesh(request) },
    ClientRPC.watchMesh: local(by: .node) { (server, request) in await server.mesh.watchMesh(request) },
    ClientRPC.signMeshCertificate: onLeader { (server, request) in try await server.mesh.signMeshCertificate(request) },
    CSIRPC.claim: onLeader { try await $0.csi.claimCSIVolume($1) }
      .measured("volume.claim", "csi_volume.write"),
    CSIRPC.release: onLeader { try await $0.csi.releaseCSIVolume($1) }
      .measured("volume.unpublish", "csi_volume.write"),
    CSIRPC.endedClaims: onLeader { try $0.csi.endedCSIClaims($1) },
    ClientRPC.watchAllocations: stream(by: .node, reading: NodeWatchAllocationsRequest.self) {
      try await $0.nodeRPC.serveAllocationWatch($1, $2)
    }
    .measured("client.get_client_allocs", "node.list"),
    ClientRPC.allocationData: stream(by: .node, reading: AllocationDataRequest.self) {
      try await $0.nodeRPC.serveAllocationData($1, $2)
    },
    HostVolumeDataRequest.method: stream(by: .node, reading: HostVolumeDataRequest.self) {
      try await $0.volumeMoves.relayData($1.decoded(), isRelayed: false, to: $2)
    },

    ServerRPC.forward: call(by: .server, reading: ForwardedCall.self) { server, request, _ in
      try await server.answerForwarded(request)
    }.withFastPath { $0.nodeRPC.take($1, $2, $0.nodeRPC.forwardedHeartbeat) },
    ServerRPC.probe: call(by: .federatedServer, reading: nil) { server, _, _ in
      Binary.encode(await server.joining.answerProbe())
    },
    Enrolment.method: call(by: .joiningServer, reading: Enrolment.Request.self) { server, request, _ in
      Binary.encode(try await server.identities.enrol(request))
    },
    ServerRPC.shareCA: call(by: .federatedServer, reading: nil) { server, _, _ in
      Binary.encode(try server.identities.shareCA())
    },
    ServerRPC.bootstrapReservation: local(by: .server) { await $0.joining.answerBootstrapReservation($1) },
    ServerRPC.variableKeys: local(by: .server) { try await $0.keyring.answerKeys($1) },
    ServerRPC.forgetVariableKey: call(by: .server, reading: nil) { server, request, _ in
      try await server.keys.forgetVariableKey(Identifier(String(decoding: request.body, as: UTF8.self)) ?? .none)
      return []
    },
    ServerRPC.hasNode: call(by: .server, reading: nil) { server, request, _ in
      await server.clients.answerHasNode(request)
    },
    ServerRPC.relayNodeCall: call(by: .server, reading: RelayedNodeCall.self) { server, request, _ in
      try await server.clients.relay(request.decoded())
    },
    ServerRPC.waitForCopy: call(by: .server, reading: ReplicationWait.self) { server, request, _ in
      await server.replication.waitAsLeaderForCopy(of: (try request.decoded() as ReplicationWait).index)
      return []
    },
    RegionRPC.replicate: fromRegion { server, request, _ in try await server.replication.answerReplication(request) },
    RegionRPC.rollouts: fromRegion { server, query, _ in try await server.rollouts.answerRolloutQuery(query) },
    RegionRPC.mayDelete: fromRegion { try await $0.regions.answerDeletionQuery($1, from: $2) },
    ServerRPC.consensus: stream(by: .server, reading: nil) { try await $0.links.takeMessages($2) },
    ServerRPC.relayVolumeData: stream(by: .server, reading: HostVolumeDataRequest.self) {
      try await $0.volumeMoves.relayData($1.decoded(), isRelayed: true, to: $2)
    },
    ServerRPC.relayAllocationData: stream(by: .server, reading: AllocationDataRequest.self) {
      try await $0.clients.relayAllocationData($1.decoded(), to: $2)
    },
  ]

  private static func call(by caller: Caller, reading request: (any Record.Type)?, _ handler: @escaping Call)
    -> RPCMethod
  {
    RPCMethod(caller: caller, request: request, handler: .call(handler))
  }

  private static func stream(by caller: Caller, reading request: (any Record.Type)?, _ handler: @escaping Stream)
    -> RPCMethod
  {
    RPCMethod(caller: caller, request: request, handler: .stream(handler))
  }

  /// A call with a record each way, answered by the server that receives it.
  private static func local<Request: Record, Response: Record>(
    by caller: Caller, _ answer: @escaping @Sendable (Server, Request) async throws -> Response
  ) -> RPCMethod {
    call(by: caller, reading: Request.self) { server, request, _ in
      try await encoded { try await answer(server, request.decoded()) }
    }
  }

  private static func encoded(_ answer: () async throws -> some Record) async throws -> [UInt8] {
    do { return Binary.encode(try await answer()) } catch let error as ServerError { throw RPCError(error) }
  }

  /// The same for a server of any region, whose name the handler gets.
  private static func fromRegion<Request: Record, Response: Record>(
    _ answer: @escaping @Sendable (Server, Request, _ region: String) async throws -> Response
  ) -> RPCMethod {
    call(by: .federatedServer, reading: Request.self) { server, request, _ in
      try server.regions.requireMembership(toAnswer: request.connection)
      return try await encoded { try await answer(server, request.decoded(), request.connection.peer?.region ?? "") }
    }
  }

  /// A client's call with a record each way, answered by the leader. It may be repeated, so it must be idempotent.
  private static func onLeader<Request: Record, Response: Record>(
    _ answer: @escaping @Sendable (Server, Request) async throws -> Response
  ) -> RPCMethod {
    call(by: .node, reading: Request.self) { server, request, isForwarded in
      try await server.asLeader(request, isForwarded: isForwarded) {
        Binary.encode(try await answer(server, request.decoded()))
      }
    }
  }

  private func withFastPath(_ fastPath: @escaping FastPath) -> RPCMethod {
    RPCMethod(caller: caller, request: request, handler: handler, fastPath: fastPath, metrics: metrics)
  }

  /// The same method, under the names that Nomad has for its timer and its rate.
  private func measured(_ timer: String, _ rate: String) -> RPCMethod {
    let metrics: RequestMetrics = RequestMetrics(timer: timer, rate: rate, isQuery: !rate.hasSuffix(".write"))
    return RPCMethod(caller: caller, request: request, handler: handler, fastPath: fastPath, metrics: metrics)
  }
}

extension Server {
  /// Answers a call; nil if a server has no such method.
  public func handle(_ request: RPCRequest) async throws -> [UInt8]? {
    guard let method = RPCMethod.all[request.method], case .call(let answer) = method.handler else { return nil }
    var hasFailed: Bool = true
    let began: Int64 = Metrics.now
    defer { method.metrics.record(since: began, hasFailed: hasFailed, by: self) }
    try await authorize(request, as: method.caller)
    let response: [UInt8] = try await answer(self, request, false)
    hasFailed = false
    return response
  }

  /// Serves a stream; false if a server has no such method.
  public func handle(_ request: RPCRequest, _ stream: RPCStream) async throws -> Bool {
    guard let method = RPCMethod.all[request.method], case .stream(let serve) = method.handler else { return false }
    try await authorize(request, as: method.caller)
    try await serve(self, request, stream)
    return true
  }

  /// Accepts a call, to answer it later without a task; false if the call must go to `handle`. Never blocks. The
  /// core checks the node's secret.
  public func take(_ request: RPCRequest, _ reply: RPCReply) -> Bool {
    guard let method = RPCMethod.all[request.method], let fastPath = method.fastPath,
      method.caller == .node || (try? requireServer(request, of: configuration.region)) != nil
    else { return false }
    return fastPath(self, request, reply)
  }

  private func authorize(_ request: RPCRequest, as caller: RPCMethod.Caller) async throws(RPCError) {
    switch caller {
    case .server: try requireServer(request, of: configuration.region)
    case .federatedServer: try requireServer(request, of: request.connection.peer?.region ?? "")
    case .node:
      try await nodeRPC.requireNode(request)
      request.connection.markProven()
    case .joiningNode, .joiningServer: break
    }
  }

  /// The transport has checked the role, unless the cluster is open.
  private func requireServer(_ request: RPCRequest, of region: String) throws(RPCError) {
    guard let peer = request.connection.peer, peer.role == .server else {
      throw RPCError(.permissionDenied, "\(request.method) is for servers")
    }
    guard peer.region == region else {
      throw RPCError(.permissionDenied, "\(request.method) is for servers of region \"\(region)\"")
    }
    guard configuration.serverCertificateName != nil, request.connection.isEncrypted else { return }
    let name: String = RPCSecurity.serverName(in: region)
    guard request.connection.certificateNames.contains(name) else {
      throw RPCError(
        .permissionDenied, "\(request.method) is for servers: the certificate is not for \(name)")
    }
  }

  /// Answers a client's call that another server has forwarded.
  fileprivate func answerForwarded(_ request: RPCRequest) async throws -> [UInt8] {
    let call: ForwardedCall = try request.decoded()
    guard let method = RPCMethod.all[call.method], [.node, .joiningNode].contains(method.caller),
      case .call(let answer) = method.handler
    else {
      throw RPCError(.unimplemented, "this server does not accept \(call.method) as a forwarded call")
    }
    var inner = RPCRequest(method: call.method, body: call.body.bytes, connection: request.connection)
    inner.isVouchedFor = call.isVouchedFor
    try await authorize(inner, as: method.caller)
    return try await answer(self, inner, true)
  }
}

extension RPCRequest {
  /// Those of its method's row, for handlers that record by themselves: streams and fast paths.
  var metrics: RequestMetrics? { RPCMethod.all[method]?.metrics }

  func decoded<Body: Record>() throws(RPCError) -> Body {
    do throws(CodecError) { return try Binary.decode(Body.self, fromPeer: body) } catch {
      throw RPCError(.invalid, "\(method): \(error)")
    }
  }
}
