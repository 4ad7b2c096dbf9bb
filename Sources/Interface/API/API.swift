internal import ACL
internal import Client
internal import Codec
public import HTTP
internal import Log
internal import Model
internal import Server
internal import State
internal import Telemetry
internal import Transport

/// The `/v1` API of an agent.
///
/// Any agent answers any request: what needs a server goes on to one, what needs another node's client goes to that agent
/// over the connection that it opened (`HTTPOverRPC`), and what is for another region goes to one of its servers.
public struct API: Sendable {
  let context: APIContext
  let router: Router

  /// All there is. Routes below /v1/job/:id* stand before those that take all of the rest for the id.
  static let routes =
    jobLaunchRoutes + jobActionRoutes + scalingRoutes + runRoutes + dashboardRoutes + healthRoutes + queueRoutes
    + quotaRoutes + egressRoutes + dataRoutes
    + jobRoutes
    + allocationRoutes + evaluationRoutes
    + deploymentRoutes + nodeRoutes + namespaceRoutes + serviceRoutes + catalogRoutes + meshRoutes
    + clientRoutes + imageRoutes + volumeArchiveRoutes + agentRoutes
    + membershipRoutes + metricsRoutes + certificateRoutes + notifyRoutes
    + operatorRoutes + searchRoutes + eventRoutes + variableRoutes + hostVolumeRoutes + volumeBackupRoutes
    + volumeRoutes + jobStatusRoutes
    + joinTokenRoutes + identityRoutes + authMethodRoutes + loginRoutes + aclRoutes

  /// The API over an agent's parts.
  public init(context: APIContext) { self.init(context: context, routes: Self.routes) }

  /// The same with other routes.
  init(context: APIContext, routes: [Route]) {
    self.context = context
    router = Router(routes: routes)
  }

  /// Says that another server has handed the request on: it is answered here or refused.
  static let forwardedHeader = "X-Serai-Forwarded"
  /// Says that nothing has happened because the server that was asked does not lead.
  static let notLeaderHeader = "X-Serai-Not-Leader"
  /// How often a request has been handed from one agent to another.
  static let hopsHeader = "X-Serai-Hops"
  /// The `X-Serai-` headers that callers may send, in lower case. Any other is what agents say to each other, and counts only
  /// when it comes over RPC.
  private static let callersHeaders: Set<String> = ["x-serai-passphrase"]
  /// The longest way there is: a client, its server, the server that another client is connected to, that client. Two servers
  /// that each take the other for that one must not hand a request to and fro.
  private static let maximumHops = 4

  /// Finds what answers a request from outside the cluster.
  /// - Parameter requiresToken: refuses a request without a valid token or workload identity, even with ACLs off.
  public func handling(of received: HTTPRequest, requiresToken: Bool = false) -> HTTPHandling {
    var outside: HTTPRequest = received
    outside.headers.remove(withPrefix: "X-Serai-", except: Self.callersHeaders)
    let request: HTTPRequest = outside
    let found = router.find(request.method, request.target.segments)
    if case .route(let route, let parameters) = found,
      !route.runsInline(APIRequest(http: request, parameters: parameters), in: context.server?.reader)
    {
      return .onPool { await respond(to: request, found, requiresToken: requiresToken) }
    }
    return .inline { await respond(to: request, found, requiresToken: requiresToken) }
  }

  /// Answers a request that is refused before its route is looked for, and records that in the audit log.
  public func refusing(_ request: HTTPRequest, with response: HTTPResponse) -> HTTPHandling {
    .inline {
      await context.audit?.recordRefusal(of: request, response)
      return response
    }
  }

  /// Records in the audit log that the HTTP server has refused a request itself.
  public func noteRefusal(of head: HTTPRequest, _ answer: HTTPResponse) {
    if let audit = context.audit { Task { await audit.recordRefusal(of: head, answer) } }
  }

  /// Answers a request that another agent has handed on.
  public func respond(to request: HTTPRequest) async -> HTTPResponse {
    await respond(to: request, router.find(request.method, request.target.segments))
  }

  private func respond(to request: HTTPRequest, _ found: Router.Finding, requiresToken: Bool = false) async
    -> HTTPResponse
  {
    var request: HTTPRequest = request
    if case .route(let route, _) = found { request = await context.vouched(request, for: route) }

    var outcome = RequestOutcome(request: request)
    guard let audit = context.audit else {
      return await attempt(request, found, requiresToken: requiresToken, &outcome)
    }
    outcome.id = Identifier.random()
    if case .route(let route, let parameters) = found {
      outcome.route = route.path
      outcome.isReading = APIRequest(http: request, parameters: parameters, onlyReads: route.onlyReads).isReading
    }
    let response: HTTPResponse = await attempt(request, found, requiresToken: requiresToken, &outcome)
    outcome.status = response.status
    // The request ended before it was admitted, or another agent has answered it.
    if outcome.subjects == nil, outcome.isAudited, case .route(let route, let parameters) = found {
      var read: APIRequest = APIRequest(http: request, parameters: parameters)
      outcome.subjects = await route.subjects(of: &read, context, isTrusted: response.status.isSuccess)
    }
    await audit.recordCompletion(of: outcome, response)
    return response
  }

  private func attempt(
    _ request: HTTPRequest, _ found: Router.Finding, requiresToken: Bool, _ outcome: inout RequestOutcome
  ) async -> HTTPResponse {
    let began: Int64 = Metrics.now
    defer {
      if case .route(let route, _) = found {
        route.metrics.record(outcome, of: route, since: began, context)
        // The route's pattern, because a path may hold a secret.
        context.logger.debug("request complete", ["method": request.method.rawValue, "route": route.path])
      }
    }
    do {
      if requiresToken { try await context.requireToken(request) }
      return try await answer(request, found, &outcome)
    } catch {
      let failure = APIError(error, refusedCertificate: context.agent.refusedCertificate)
      outcome.error = failure.message
      outcome.isServerError = failure.status.rawValue >= 500
      // Whoever handed it on asks again, many times a second, and says so itself when it gives up.
      let isAskedAgain = (error as? ServerError)?.kind == .notLeader && request.headers[Self.forwardedHeader] != nil
      if failure.status.rawValue >= 500, !isAskedAgain {
        let filter: SecretFilter = SecretFilter(outcome, isComplete: true, context.secrets)
        context.logger.warn(
          "request failed",
          [
            "method": request.method.rawValue, "path": filter.name(request.target.path),
            "error": filter.text(failure.message),
          ])
      }
      var response = await context.advising(failure, to: outcome).response
      if isAskedAgain { response.headers[Self.notLeaderHeader] = "1" }
      return response
    }
  }

  private func answer(_ request: HTTPRequest, _ found: Router.Finding, _ outcome: inout RequestOutcome) async throws
    -> HTTPResponse
  {
    switch found {
    case .nothing: throw APIError(.notFound, "Invalid URL: \(request.target.path)")
    case .wrongMethod(let allowed):
      // A browser asks before it sends a page's request to another origin. What pages may do is in the fields that
      // `http_api_response_headers` adds to every answer; without them the browser sends nothing.
      var response =
        request.method == .options
        ? HTTPResponse(status: .noContent) : HTTPResponse.text("Invalid method", status: .methodNotAllowed)
      response.headers["Allow"] = allowed.map(\.rawValue).joined(separator: ", ")
      return response
    case .route(let route, let parameters):
      // The length of a chunked body is not known from its head.
      if request.body.count > Self.smallBodyBytes, request.body.count > route.bodyLimit {
        outcome.wasRefused = true
        throw route.bodyIsTooLarge
      }
      var request = APIRequest(http: route.completing(request), parameters: parameters, onlyReads: route.onlyReads)
      let region: String = route.region(of: &request, context)
      if region != context.agent.region {
        outcome.wasHandedOn = true
        guard context.server == nil else {
          return try await context.forward(request.http, toRegion: region, isReading: request.isReading)
        }
        return try await handOn(request, route, over: try await context.theClient().anyServerConnection())
      }
      try refuseWhatIsNotThere(request, route)
      if case .authoritative(let isReplicated) = route.region, let server = context.server,
        server.authoritativeRegion != region, isReplicated(request, server.reader),
        // Regions copy each other's ACLs only with `acl { enabled = true }`.
        !route.needsACLs || context.configuredAccess == .tokens
      {
        outcome.wasHandedOn = true
        return try await context.forwardToAuthoritativeRegion(request)
      }
      return try await answer(request, route, &outcome)
    }
  }

  private func answer(_ request: APIRequest, _ route: Route, _ outcome: inout RequestOutcome) async throws
    -> HTTPResponse
  {
    // A server checks before it looks for a node: that would tell what exists.
    let checked: APIRequest? =
      context.server != nil && route.place.isNode ? try await admitted(request, route, &outcome) : nil
    if let connection = try await hop(for: route, request) {
      if checked?.deferredRight != nil { try await requireTokenChecks(at: connection) }
      outcome.wasHandedOn = true
      let response: HTTPResponse = try await handOn(request, route, over: connection)
      return context.supervised(response, of: checked ?? request, route.right)
    }
    guard let server = context.server else { return try await perform(request, route, &outcome) }
    switch route.place {
    case .server where request.isReading:
      // What this server can't store, it does not know.
      if server.raftStatus.isStorageFull, request.http.headers[Self.forwardedHeader] == nil,
        try !request.flag("stale"),
        case .there(let leader) = try await server.leaderPlace(until: ContinuousClock.now + Server.requestTimeout)
      {
        outcome.wasHandedOn = true
        return try await forward(request.http, to: leader)
      }
      if try !request.flag("stale") {
        try await server.confirmRead(isConsistent: try request.flag("consistent"))
      }
      return withRaftStatus(of: server, try await perform(request, route, &outcome))
    case .scheduler where try request.flag("stale"):
      return withRaftStatus(of: server, try await perform(request, route, &outcome))
    case .server, .leader, .scheduler:
      return withRaftStatus(of: server, try await answerOnLeader(route, request, server, &outcome))
    case .agent, .anyServer, .allocation, .queriedAllocation, .node: return try await perform(request, route, &outcome)
    }
  }

  /// Runs a route's handler for a caller who has its right. Nothing else calls a handler.
  private func perform(_ request: APIRequest, _ route: Route, _ outcome: inout RequestOutcome) async throws
    -> HTTPResponse
  {
    if route.needsACLs, context.configuredAccess == .open { throw APIError.aclsDisabled }
    let first: APIRequest = try await admitted(request, route, &outcome)
    if first.deferredRight == nil { try await context.audit?.recordReceipt(of: outcome) }
    let response: HTTPResponse = try await route.handle(first, context)
    guard first.caller.isChecked else { return response }
    switch response.body {
    case .bytes: break
    case .stream where response.isDocument: break
    case .stream, .upgrade: return context.supervised(response, of: first, route.right)
    }
    guard first.isReading, first.query["index"] != nil else { return response }
    // While a blocking query waited, its token may have ended and its policies changed.
    var second: APIRequest = try await admitted(request, route, &outcome)
    if second.caller.rights === first.caller.rights { return response }
    second.mayWait = false
    return try await route.handle(second, context)
  }

  /// The request with its caller, if that has the route's right.
  private func admitted(_ request: APIRequest, _ route: Route, _ outcome: inout RequestOutcome) async throws
    -> APIRequest
  {
    var request: APIRequest = request
    var refusal: (any Error)?
    if route.takesHandshake, try await sendsTokenLater(request) {
      request.deferredRight = route.right
    } else {
      do { try await context.admit(&request, to: route.right) } catch { refusal = error }
    }
    outcome.caller = request.caller.isChecked ? request.caller : nil
    if context.audit != nil {
      let isTrusted: Bool = refusal == nil || request.caller.isIdentified
      outcome.subjects = await route.subjects(of: &request, context, isTrusted: isTrusted)
      request.audited = (outcome.id, outcome.subjects)
    }
    if let refusal { throw refusal }
    return request
  }

  /// Whether the token comes in a WebSocket's first message. Not inlined: Swift 6.3's optimiser can crash on an asynchronous
  /// function that both boxes a typed error and throws another.
  @inline(never) private func sendsTokenLater(_ request: APIRequest) async throws -> Bool {
    guard request.http.bearer.isEmpty, try request.flag("ws_handshake") else { return false }
    return await context.requiresRights(of: request.http)
  }

  /// A request whose token is still to come goes only to a client that will check it.
  private func requireTokenChecks(at connection: RPCConnection) async throws {
    // With ACLs on, every client checks.
    guard connection.peer?.role == .client, context.configuredAccess != .tokens else { return }

    let answer = try await connection.call(method: ClientRPC.checksTokens, body: [], timeout: Server.requestTimeout)
    if answer == ClientRPC.checksTokensByDefault { return }
    throw APIError.denied("the node's client is too old to check a token: upgrade it, or send the token in a header")
  }

  private func handOn(_ request: APIRequest, _ route: Route, over connection: RPCConnection) async throws
    -> HTTPResponse
  {
    var onward = request.http
    let hops = self.hops(of: onward) + 1
    guard hops <= Self.maximumHops else {
      throw APIError(
        .badGateway, "the request was handed on \(hops - 1) times and found nobody to answer it: try again")
    }
    onward.headers[Self.hopsHeader] = "\(hops)"
    let node = await NodeCredential(of: context)

    // A restore, or the removal of its server, makes a client drop its connection before the answer has come.
    if context.server == nil, case .leader = route.place, route.right.capabilities == [.management] {
      let separate = try await context.theClient().separateServerConnection(to: connection.remoteAddress)
      defer { separate.close() }

      var response = try await HTTPOverRPC.forward(onward, over: separate, as: node)
      response.body = .bytes(try await response.shortBody())
      return response
    }

    do {
      return try await HTTPOverRPC.forward(onward, over: connection, as: node)
    } catch let error as RPCError where error.code == .unavailable && context.server == nil && request.isReading {
      guard let next = try await nextServer(for: route, request) else { throw error }
      return try await HTTPOverRPC.forward(onward, over: next, as: node)
    }
  }

  /// Where a client goes on whose server was lost while it answered: those who wait for news need not notice. Nil for what
  /// may do more than read state.
  private func nextServer(for route: Route, _ request: APIRequest) async throws -> RPCConnection? {
    switch route.place {
    case .server, .leader, .scheduler, .anyServer: try await serverConnection(for: route, request)
    case .agent, .allocation, .queriedAllocation, .node: nil
    }
  }

  /// Where a client hands a request on to. Without a leader it is registered at no server, but any will do for what they
  /// answer of themselves.
  private func serverConnection(for route: Route, _ request: APIRequest) async throws -> RPCConnection {
    let client = try context.theClient()
    let isStale = try request.isReading && request.flag("stale")
    switch route.place {
    case .server where isStale, .anyServer: return try await client.anyServerConnection()
    default: return try await client.serverConnection()
    }
  }

  /// Has the leader answer, through a change of leaders too, as long as it is certain that nothing has happened yet.
  private func answerOnLeader(_ route: Route, _ request: APIRequest, _ server: Server, _ outcome: inout RequestOutcome)
    async throws -> HTTPResponse
  {
    var seen: RequestOutcome = outcome
    defer { outcome = seen }
    return try await server.onLeader(
      isForwarded: request.http.headers[Self.forwardedHeader] != nil, isIdempotent: request.isReading,
      local: {
        seen.wasHandedOn = false
        // A leader that was just elected may not have applied the deletion of a token yet.
        if context.configuredAccess != .open, server.raftStatus.isTakingOver {
          try await server.confirmRead(isConsistent: false)
        }
        if case .scheduler = route.place { try await server.confirmRead(isConsistent: try request.flag("consistent")) }
        return try await perform(request, route, &seen)
      },
      remote: { leader in
        seen.wasHandedOn = true
        return try await forward(request.http, to: leader)
      })
  }

  private func forward(_ request: HTTPRequest, to leader: RPCConnection) async throws -> HTTPResponse {
    guard !leader.isClosed else { throw ServerError(.notLeader, "No cluster leader: the way to it broke") }
    var request = request
    request.headers[Self.forwardedHeader] = "1"
    do {
      let response = try await HTTPOverRPC.forward(request, over: leader)
      guard response.headers[Self.notLeaderHeader] == nil else {
        throw ServerError(.notLeader, "No cluster leader: the server that led does not any more")
      }
      return response
    } catch let error as RPCError where error.code == .unimplemented {
      // Started a moment ago, it leads before it answers requests: nothing has happened there.
      throw ServerError(.notLeader, "No cluster leader: the server that leads has only just been started")
    } catch let error as RPCError where error.code == .unavailable {
      throw ServerError(
        .uncertain,
        "the leader was lost while it was asked (\(error.message)): the change may or may not have been made. Look before you "
          + "repeat it")
    }
  }

  /// Says how new the state is that an answer comes from.
  private func withRaftStatus(of server: Server, _ response: HTTPResponse) -> HTTPResponse {
    let raftStatus = server.raftStatus
    // The leader's own answers say so already.
    guard !raftStatus.isLeading, response.headers["X-Nomad-LastContact"] != nil else { return response }
    var response = response
    response.headers["X-Nomad-LastContact"] = "\(server.lastContact)"
    response.headers["X-Nomad-KnownLeader"] = raftStatus.leader == nil ? "false" : "true"
    return response
  }

  /// Query parameters that would change the answer and that this version does not act on are refused, never ignored.
  private func refuseWhatIsNotThere(_ request: APIRequest, _ route: Route) throws(APIError) {
    if let filter = request.query["filter"], !filter.isEmpty, !route.isFiltered {
      throw .badRequest("\(request.http.target.path) takes no filter: leave the query's filter out")
    }
  }

  private func hops(of request: HTTPRequest) -> Int {
    Int(request.headers[Self.hopsHeader], in: 0...255) ?? 0
  }

  /// The connection to hand the request on over; nil when it is answered here.
  private func hop(for route: Route, _ request: APIRequest) async throws -> RPCConnection? {
    switch route.place {
    case .agent: return nil
    case .server, .leader, .scheduler, .anyServer:
      if context.server != nil { return nil }
      return try await serverConnection(for: route, request)
    case .allocation(let parameter):
      let id: Identifier = try request.identifier(parameter, "alloc")
      let next: RPCConnection? = try await hop(toAllocation: id, request)
      // Before the client checks the right, which depends on the allocation's namespace.
      if next == nil, try request.flag("attach") { await context.client?.waitForArrival(of: id) }
      return next
    case .queriedAllocation(let item): return try await hop(toAllocation: try request.queriedIdentifier(item), request)
    case .node:
      if let name = request.query["server_id"], !name.isEmpty {
        guard let server = context.server else { return try await context.theClient().anyServerConnection() }
        return try await server.connection(toServer: name)
      }
      guard let text = request.query["node_id"] ?? named(in: request.http.body), !text.isEmpty else { return nil }
      guard let id = Identifier(text) else { throw APIError.badRequest("\"\(text)\" is no node id") }
      if let client = context.client, await client.nodeID == id { return nil }
      guard context.server != nil else { return try await context.theClient().serverConnection() }
      return try await connection(to: id)
    }
  }

  /// The node that a body names, where it names one.
  private func named(in body: [UInt8]) -> String? {
    if body.isEmpty { return nil }
    return (try? JSON.decode(JSONValue.self, from: body, limits: .request))?["NodeID"]?.stringValue
  }

  private func hop(toAllocation id: Identifier, _ request: APIRequest) async throws -> RPCConnection? {
    if let client = context.client, await client.hasAllocation(id) { return nil }
    guard let server = context.server else {
      // Servers hand a client only what is its own: what it has removed meanwhile, nobody else has.
      if hops(of: request.http) > 0 { return nil }
      return try await context.theClient().serverConnection()
    }
    guard let allocation = server.reader.allocation(id)?.value else {
      throw APIError.notFound("Unknown allocation \"\(id)\"")
    }
    if let client = context.client, await client.nodeID == allocation.nodeID { return nil }
    return try await connection(to: allocation.nodeID)
  }

  private func connection(to node: Identifier) async throws(APIError) -> RPCConnection {
    let server = try context.theServer()
    if let connection = server.clients.connection(toNode: node) { return connection }
    guard let record = server.reader.node(node)?.value else { throw .notFound("Unknown node \(node)") }
    // Its client may be connected to another server.
    if let connection = await server.clients.connection(toServerOf: node) { return connection }
    throw APIError(
      .notFound,
      "No path to node \"\(node)\" (\(record.name), \(record.status.rawValue)): its client is not connected to a server"
    )
  }
}
