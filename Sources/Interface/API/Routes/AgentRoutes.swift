internal import ACL
internal import Client
internal import Codec
internal import HTTP
internal import Log
internal import Membership
internal import Model
internal import Server

let agentRoutes: [Route] = [
  Route([.get], "/v1/agent/self", .agent, .cluster(.agentRead)) { request, context in
    var answer = AgentSelf()
    answer.config = context.agent.configuration
    answer.member = context.agent.members.first { $0.name == context.agent.name } ?? AgentMember()
    answer.stats = await statistics(context)
    return try request.json(answer)
  },
  Route([.get], "/v1/agent/members", .anyServer, .cluster(.nodeRead)) { request, context in
    var answer = AgentMembers()
    answer.serverName = context.agent.name
    answer.serverRegion = context.agent.region
    answer.serverDC = context.agent.datacenter
    answer.members = context.agent.members
    return try request.json(answer)
  }.inline().inEveryRegion(),
  Route([.get], "/v1/agent/servers", .agent, .cluster(.agentRead)) { request, context in
    // Those that a client would go to; a server alone names its peers.
    try request.json(await context.client?.knownServers ?? context.agent.peers)
  }.inline(),
  Route([.put, .post], "/v1/agent/servers", .agent, .cluster(.agentWrite)) { request, context in
    guard let client = context.client else {
      throw APIError.badRequest("this agent runs no client: ask one that does")
    }
    let addresses = request.query.items.filter { $0.name == "address" && !$0.value.isEmpty }.map(\.value)
    guard !addresses.isEmpty else { throw APIError.badRequest("missing server address: the query's address") }
    try await client.useServers(addresses)
    return HTTPResponse()
  },
  Route([.get], "/v1/agent/monitor", .node, .cluster(.agentRead)) { request, context in
    let name = request.query["log_level"] ?? ""
    guard let level = LogLevel(named: name.isEmpty ? "info" : name) else {
      throw APIError.badRequest("Unknown log level: \"\(name)\" is none of trace, debug, info, warn, error")
    }
    let lines = context.logger.follow(from: level, json: try request.flag("log_json"))
    let isPlain = try request.flag("plain")
    return HTTPResponse(
      headers: ["Content-Type": isPlain ? "text/plain; charset=utf-8" : "application/json"],
      body: .stream { writer in
        try await follow(lines, to: writer, pulse: isPlain ? "" : "{}") { line in
          if isPlain { return try await writer.write("\(line)\n") }
          var frame = StreamFrame()
          frame.data = Blob(Array("\(line)\n".utf8))
          try await writer.write(JSON.encode(frame))
        }
      })
  },
  Route([.get], "/v1/agent/health", .agent, .public) { request, context in
    var response: HTTPResponse = try await health(request, context)
    // Tells Serai from Nomad without a token.
    response.headers["X-Serai-Version"] = context.agent.version
    return response
  }.inline(),
  Route([.get], "/v1/agent/schedulers", .agent, .cluster(.agentRead)) { request, context in
    // One scheduler works through all evaluations, on the thread that owns the state.
    var scheduler = JSONObject()
    scheduler["id"] = .string(context.agent.name)
    scheduler["enabled_schedulers"] = schedulers(context)
    scheduler["started"] = ""
    scheduler["status"] = context.server == nil ? "" : "Started"
    scheduler["workload_status"] = ""
    var answer = JSONObject()
    answer["server_id"] = .string(context.agent.name)
    answer["schedulers"] = .array(context.server == nil ? [] : [.object(scheduler)])
    return try request.json(answer)
  }.inline(),
  Route([.get], "/v1/agent/schedulers/config", .agent, .cluster(.agentRead)) { request, context in
    try request.json(schedulerWorkers(context))
  }.inline(),
  Route([.put, .post], "/v1/agent/schedulers/config", .agent, .cluster(.agentWrite)) { request, context in
    guard context.server != nil else { throw APIError.badRequest("this agent runs no server: ask one that does") }
    try context.schedulerWorkers.set(try request.requiredBody(SchedulerWorkerSettings.self))
    var answer: JSONObject = schedulerWorkers(context)
    answer["Warnings"] = .string(context.warnOfNoEffect("num_schedulers, enabled_schedulers"))
    return try request.json(answer)
  },
  Route([.put, .post], "/v1/agent/reload", .agent, .cluster(.agentWrite)) { _, context in
    if let failure = await context.agent.reload() {
      throw APIError(.internalServerError, "failed to reload: \(failure)")
    }
    return HTTPResponse()
  },
  Route([.get], "/v1/agent/monitor/export", .node, .cluster(.agentRead)) { request, context in
    try await LogExport(request).response(logFile: context.agent.logFile)
  },
  Route([.get], "/v1/agent/host", .node, .cluster(.agentRead)) { request, context in
    // The host's environment and files are shown to who debugs this agent, as other debugging routes are.
    guard context.agent.isDebugging || request.caller.isChecked else {
      throw APIError(.forbidden, "agent/host shows much of the host: turn enable_debug on in the agent's configuration")
    }
    return try request.json(try await HostReport.make(context))
  },
  Route([.get], "/v1/status/leader", .anyServer, .public) { request, context in try request.json(context.agent.leader) }
    .measured(nil, "status.read")
    .inline(),
  Route([.get], "/v1/status/peers", .anyServer, .public) { request, context in try request.json(context.agent.peers) }
    .measured(nil, "status.list")
    .inline(),
  Route([.get], "/v1/regions", .anyServer, .public) { request, context in
    // Also those that are cut off.
    try request.json((try context.theServer().otherRegions + [context.agent.region]).sorted())
  }.inline().inEveryRegion(),
]

private func schedulers(_ context: APIContext) -> JSONValue {
  context.server == nil ? .array([]) : .array(SchedulerWorkerSettings.types.map(JSONValue.string))
}

private func schedulerWorkers(_ context: APIContext) -> JSONObject {
  let settings: SchedulerWorkerSettings =
    context.server == nil ? SchedulerWorkerSettings() : context.schedulerWorkers.settings
  return [
    "server_id": .string(context.agent.name), "num_schedulers": .int(Int64(settings.count)),
    "enabled_schedulers": .array(settings.enabled.map(JSONValue.string)),
  ]
}

/// Figures of each part, as `agent/self` shows them.
private func statistics(_ context: APIContext) async -> [String: [String: String]] {
  let members: [AgentMember] = context.agent.members
  var stats: [String: [String: String]] = [
    "serai": [
      "version": context.agent.version, "server": "\(context.server != nil)", "client": "\(context.client != nil)",
      "instance": context.agent.instance,
    ],
    "nomad": [
      "server": "\(context.server != nil)", "leader": "\(context.server?.raftStatus.isLeading ?? false)",
      "leader_addr": context.agent.leader,
      "bootstrap":
        "\(members.contains { $0.tags["bootstrap"] == "1" && $0.tags["region"] == context.agent.region })",
      "known_regions": "\(Set(members.compactMap { $0.tags["region"] }).count)",
    ],
    "runtime": HostReport.runtime(),
  ]
  if let server = context.server {
    if let status = server.replication.replicationStatus {
      stats["replication"] = [
        "authoritative_region": server.authoritativeRegion, "index": "\(status.index)", "error": status.problem,
      ]
    }
    let raftStatus = server.raftStatus
    stats["raft"] = [
      "applied_index": "\(raftStatus.appliedIndex)", "commit_index": "\(raftStatus.commitIndex)",
      "last_log_index": "\(raftStatus.lastIndex)", "last_log_term": "\(raftStatus.lastTerm)",
      "last_snapshot_index": "\(raftStatus.snapshotIndex)", "last_snapshot_term": "\(raftStatus.snapshotTerm)",
      "latest_configuration_index": "\(raftStatus.membershipIndex)", "latest_configuration": configuration(raftStatus),
      "protocol_version": "3", "snapshot_version_max": "1",
      "fsm_pending": "\(raftStatus.commitIndex - raftStatus.appliedIndex)",
      "last_contact": server.lastContact == 0 ? "0" : "\(server.lastContact)ms", "term": "\(raftStatus.term)",
      "state": raftStatus.isLeading ? "Leader" : "Follower", "num_peers": "\(max(1, raftStatus.peers.count) - 1)",
    ]
    if !raftStatus.problem.isEmpty { stats["raft"]?["problem"] = raftStatus.problem }
  }
  if let membership = context.membership {
    // Tools that know Serf ask for its queues of events and queries, which this pool has none of.
    let none = ["event_queue", "event_time", "intent_queue", "member_time", "query_queue", "query_time"]
    stats["serf"] = membership.statistics.merging(none.map { ($0, "0") }) { known, _ in known }
  }
  if let client = context.client {
    let heartbeat = await client.lastHeartbeat
    stats["client"] = [
      "heartbeat_ttl": heartbeat.map { "\($0.ttl)" } ?? "",
      "last_heartbeat": heartbeat.map { "\($0.age)" } ?? "",
      "node_id": "\(await client.nodeID)", "num_allocations": "\(await client.allocationIDs.count)",
      "known_servers": (await client.knownServers).joined(separator: ","),
    ]
  }
  return stats
}

/// The members, each as `Suffrage:Voter ID:<id> Address:<address>`: the form in which tools read it.
private func configuration(_ raftStatus: RaftStatus) -> String {
  let peers = raftStatus.peers.map {
    "{Suffrage:\($0.isVoter ? "Voter" : "Nonvoter") ID:\($0.id) Address:\($0.address)}"
  }
  return "[" + peers.joined(separator: " ") + "]"
}

private func health(_ request: APIRequest, _ context: APIContext) async throws -> HTTPResponse {
  let type = request.query["type"] ?? ""
  var answer = AgentHealthResponse()
  if context.server != nil, type.isEmpty || type == "server" {
    var part = AgentHealth()
    part.ok = !context.agent.leader.isEmpty
    part.message = part.ok ? "ok" : "No cluster leader"
    answer.server = part
  }
  if let client = context.client, type.isEmpty || type == "client" {
    var part = AgentHealth()
    part.ok = await client.server != nil
    part.message = part.ok ? "ok" : "no known servers"
    answer.client = part
  }
  let isHealthy = (answer.server?.ok ?? true) && (answer.client?.ok ?? true)
  var response = try request.json(answer)
  if !isHealthy { response.status = .internalServerError }
  return response
}
