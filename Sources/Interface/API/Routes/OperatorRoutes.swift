internal import Codec
internal import Digests
internal import HTTP
internal import Model
internal import Server
internal import State

let operatorRoutes: [Route] = [
  Route([.put, .post], "/v1/system/reconcile/summaries", .server, .management) { _, _ in
    // Summaries are counted as allocations change and stored nowhere: there is nothing that could have gone wrong.
    HTTPResponse()
  },
  Route([.put, .post], "/v1/system/gc", .server, .management) { _, context in
    try await context.theServer().operations.collectGarbage()
    return HTTPResponse()
  },
  Route([.put, .post], "/v1/operator/rebalance", .server, .cluster(.operatorWrite)) { request, context in
    let body: RebalanceRequest = try request.body(RebalanceRequest.self)

    // The answer would tell whether a job exists.
    if !body.jobs.isEmpty { try request.require(.readJob, on: request.namespace) }

    let response: RebalanceResponse = try await context.theServer().dryRuns.rebalance(
      body, namespace: request.namespace
    ) {
      request.allows(.readJob, on: $0)
    }
    return try request.json(response)
  },
  Route([.get], "/v1/operator/scheduler/configuration", .server, .cluster(.operatorRead)) { request, context in
    let state = try context.theServer().reader
    var answer = SchedulerConfigurationResponse()
    answer.schedulerConfig = state.schedulerConfiguration
    answer.index = state.index(of: .schedulerConfiguration)
    answer.knownLeader = context.knowsLeader
    return try request.json(answer, headers: request.indexHeaders(answer.index))
  }.inline(),
  Route([.put, .post], "/v1/operator/scheduler/configuration", .server, .cluster(.operatorWrite)) { request, context in
    let body = try request.requiredBody(SchedulerConfiguration.self)
    let limit: String = "NodeLimitForFeasibilityChecks"
    let whole: JSONValue? = try? JSON.decode(JSONValue.self, from: request.http.body, limits: .request)
    if whole?[limit]?.integer(clampedTo: 0...1) == 1 { context.warnOfNoEffect(limit) }
    let cas = try request.integer("cas", clampedTo: 0...UInt64.max)
    var answer = SchedulerSetConfigurationResponse()
    do {
      answer.index = try await context.theServer().operations.setSchedulerConfiguration(body, expectedIndex: cas)
      answer.updated = true
    } catch let error as ServerError where error.kind == .conflict {
      // Somebody else was first: no failure, but nothing was changed.
      answer.index = try context.theServer().reader.index(of: .schedulerConfiguration)
    }
    return try request.json(answer, headers: request.indexHeaders(answer.index))
  },
  Route([.get], "/v1/operator/raft/configuration", .server, .management) { request, context in
    let server = try context.theServer()
    let raftStatus = server.raftStatus
    var answer = RaftConfiguration()
    answer.index = raftStatus.membershipIndex
    answer.servers = raftStatus.peers.map { peer in
      var member = RaftConfiguration.Server()
      member.id = peer.id
      let name = server.name(of: peer.id)
      member.node = name.isEmpty ? "(unknown)" : name
      member.address = server.address(of: peer.id)
      member.leader = peer.id == raftStatus.leader
      member.voter = peer.isVoter
      return member
    }.sorted { $0.node < $1.node }
    return try request.json(answer)
  }.inline(),
  Route([.get], "/v1/operator/snapshot", .server, .cluster(.snapshotSave)) { request, context in
    let snapshots = try context.theServer().snapshots
    let chosen = try passphrase(request)
    // The caller chooses the passphrase, and so can read every key under the seal.
    if chosen != nil, snapshots.sealsOperatorsKeys { try request.require(.management) }

    let snapshot = try await snapshots.saveSnapshot(passphrase: chosen)
    var headers = request.indexHeaders(snapshot.index)
    headers["Content-Type"] = "application/octet-stream"
    headers["Digest"] = "sha-256=" + (try await checksum(of: snapshot))
    return HTTPResponse(
      headers: headers, body: .stream { writer in try await snapshot.read { try await writer.write($0) } })
  },
  Route([.put, .post], "/v1/operator/snapshot", .leader, .management) { request, context in
    guard !request.http.body.isEmpty else { throw APIError.badRequest("the body is to be a snapshot") }
    let snapshots = try context.theServer().snapshots
    let place: SnapshotPiecePlace? = try piecePlace(request)
    if try request.flag("more") {
      guard let place else { throw APIError.badRequest("the query's more needs upload and offset") }
      try await snapshots.keepSnapshotPiece(request.http.body, at: place)
      return HTTPResponse()
    }

    let (index, unreadable) = try await snapshots.restoreSnapshot(
      request.http.body, at: place, passphrase: try passphrase(request), force: try request.flag("force"))
    // The body is documented to be empty.
    var headers = request.indexHeaders(index)
    if unreadable > 0 { headers["X-Serai-Unreadable-Variables"] = "\(unreadable)" }
    return HTTPResponse(headers: headers)
  },
  Route([.delete], "/v1/operator/raft/peer", .leader, .management) { request, context in
    let (id, address) = try peer(request)
    try await context.theServer().operations.removePeer(id: id, address: address)
    return HTTPResponse()
  },
  Route([.put, .post], "/v1/operator/raft/transfer-leadership", .leader, .management) { request, context in
    let (id, address) = try peer(request)
    let chosen = try await context.theServer().operations.transferLeadership(id: id, address: address)
    var answer = JSONObject()
    answer["To"] = .string(chosen.description)
    return try request.json(answer)
  },
  Route([.get], "/v1/operator/keyring/keys", .leader, .cluster(.keyringRead)) { request, context in
    // Keys are in no log, and their changes wake nobody: who waits for one looks again when the wait is over.
    let (_, index) = try await request.read(context, watching: []) { _ in 1 }
    return try request.json(try context.theServer().keys.rootKeys(), headers: request.indexHeaders(index))
  },
  Route([.put, .post], "/v1/operator/keyring/rotate", .leader, .cluster(.keyringRotate)) { request, context in
    let time: Int64 = try request.integer("publish_time", in: 0...Int64.max) ?? 0
    let isFull: Bool = try request.flag("full")
    guard time == 0 || !isFull else {
      throw APIError.badRequest("give publish_time or full: a key encrypts nothing before its time")
    }
    let server = try context.theServer()
    var answer = RootKeyRotation()
    answer.key =
      time == 0
      ? try await server.keys.rotateRootKey(isFull: isFull) : try await server.keys.prepublishRootKey(for: time)
    answer.index = server.reader.index
    return try request.json(answer, headers: request.indexHeaders(answer.index))
  },
  Route([.delete], "/v1/operator/keyring/key/:id", .leader, .cluster(.keyringDelete)) { request, context in
    let server = try context.theServer()
    try await server.keys.removeRootKey(try request.identifier("id", "root key"), isForced: try request.flag("force"))
    var answer = JSONObject()
    answer["Index"] = .int(Int64(clamping: server.reader.index))
    return try request.json(answer, headers: request.indexHeaders(server.reader.index))
  },
  Route([.get], "/v1/operator/autopilot/configuration", .server, .cluster(.operatorRead)) { request, context in
    try request.json(try context.theServer().reader.autopilotConfiguration)
  }.inline(),
  Route([.put, .post], "/v1/operator/autopilot/configuration", .leader, .cluster(.operatorWrite)) { request, context in
    let body = try request.requiredBody(AutopilotConfiguration.self)
    if let option = body.unsupportedOption { throw APIError.badRequest("\(option) is not supported by this version") }
    let cas = try request.integer("cas", clampedTo: 0...UInt64.max)
    do {
      _ = try await context.theServer().operations.setAutopilotConfiguration(body, expectedIndex: cas)
      return try request.json(true)
    } catch let error as ServerError where error.kind == .conflict {
      // Somebody else was first: no failure, but nothing was changed.
      return try request.json(false)
    }
  }.inline(),
  Route([.get], "/v1/operator/autopilot/health", .leader, .cluster(.operatorRead)) { request, context in
    let servers = try await context.theServer().operations.health()
    var answer = OperatorHealth()
    answer.servers = servers
    answer.healthy = servers.allSatisfy(\.healthy)
    let voters = servers.filter(\.voter)
    answer.leader = servers.first(where: \.leader)?.id ?? .none
    answer.voters = voters.map(\.id)
    answer.failureTolerance = max(0, voters.count { $0.healthy } - (voters.count / 2 + 1))
    var response = try request.json(answer)
    if !answer.healthy { response.status = .tooManyRequests }
    return response
  }.inline(),
]

/// The passphrase that seals or opens a snapshot. It travels in a header, because URLs are logged.
private func passphrase(_ request: APIRequest) throws(APIError) -> [UInt8]? {
  guard let text = request.http.headers["X-Serai-Passphrase"] else { return nil }
  guard let decoded = Blob(base64: text) else { throw .badRequest("X-Serai-Passphrase must be in base64") }
  return decoded.bytes
}

/// SHA-256 in Base64. The libraries that people use refuse a snapshot that comes without.
private func checksum(of snapshot: SnapshotEndpoints.SavedSnapshot) async throws -> String {
  var digest = try Digest(.sha256)
  try await snapshot.read { digest.add($0) }
  return Blob(digest.value()).base64
}

/// The member that the query names.
private func peer(_ request: APIRequest) throws(APIError) -> (id: Identifier?, address: String?) {
  let (id, address) = (request.query["id"] ?? "", request.query["address"] ?? "")
  guard id.isEmpty || address.isEmpty else { throw .badRequest("the query names a peer by id or by address, not both") }
  guard id.isEmpty || Identifier(id) != nil else {
    throw .badRequest("id \"\(id)\" was not found in the Raft configuration: a server's id is a UUID")
  }
  return (id.isEmpty ? nil : Identifier(id), address.isEmpty ? nil : address)
}

/// Nil for a snapshot that comes whole.
private func piecePlace(_ request: APIRequest) throws(APIError) -> SnapshotPiecePlace? {
  guard let text = request.query["upload"] else { return nil }
  guard let upload = Identifier(text) else { throw .badRequest("the query's upload must be a UUID, not \"\(text)\"") }

  let lastOffset: Int = max(HTTPOverRPC.bodyLimit(of: "/v1/operator/snapshot") - request.http.body.count, 0)
  return SnapshotPiecePlace(upload: upload, offset: try request.integer("offset", in: 0...lastOffset) ?? 0)
}
