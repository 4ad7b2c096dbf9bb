internal import Codec
internal import Model

let check: Command = Command(
  path: ["check"], summary: "Check an agent's health, for Nagios and its like",
  details: """
    Exit status: 0 if the agent is healthy, 2 if it does not answer, knows too few
    servers or is late with its heartbeat, 1 for a mistake in the command.
    """,
  flags: [
    .value("min-peers", "count", "How many other servers a server must know. Default: 0."),
    .value("min-servers", "count", "How many servers a client must know. Default: 1."),
  ]
) { invocation in
  let peers: Int = try invocation.parsed.integer("min-peers") ?? 0
  let servers: Int = try invocation.parsed.integer("min-servers") ?? 1
  var client: APIClient = invocation.client
  client.timeout = .seconds(10)
  let found: String?
  do {
    let agent: AgentSelf = try client.get("/v1/agent/self")
    found = problem(in: agent.stats, peers: peers, servers: servers)
  } catch {
    found = "unable to query agent info: \(error)"
  }
  guard let found else { return 0 }
  invocation.terminal.print(found)
  return 2
}

/// An agent that is both counts as a server.
private func problem(in stats: [String: [String: String]], peers: Int, servers: Int) -> String? {
  if let raft = stats["raft"] {
    let known: Int = Int(raft["num_peers"] ?? "") ?? 0
    return known < peers ? "the server knows \(known) peers, fewer than \(peers)" : nil
  }
  let client: [String: String] = stats["client"] ?? [:]
  guard let ttl = Nanoseconds(parsing: client["heartbeat_ttl"] ?? ""),
    let age = Nanoseconds(parsing: client["last_heartbeat"] ?? "")
  else { return "no server has answered a heartbeat of the client" }
  if age > ttl { return "the client's last heartbeat was \(age) ago, longer than its TTL of \(ttl)" }
  let known: Int = (client["known_servers"] ?? "").split(separator: ",").count
  return known < servers ? "the client knows \(known) servers, fewer than \(servers)" : nil
}
