internal import Codec
internal import HTTP
internal import Model

private let peerFlags: [Flag] = [
  .value("peer-id", "id", "The server's id."),
  .value("peer-address", "address", "The server's RPC address, host:port."),
]

private func peer(_ invocation: Invocation, isNeeded: Bool) throws -> [(String, String)] {
  let (id, address) = (invocation.parsed.value("peer-id"), invocation.parsed.value("peer-address"))
  if id != nil, address != nil { throw UsageError("name the peer by -peer-id or by -peer-address, not by both") }
  if isNeeded, id == nil, address == nil { throw UsageError("name the peer by -peer-id or by -peer-address") }
  return [("id", id), ("address", address)].compactMap { name, value in value.map { (name, $0) } }
}

let operatorRaftListPeers = Command(
  path: ["operator", "raft", "list-peers"], summary: "List the Raft peers",
  flags: readFlags + [.bool("stale", "Allow stale reads, which also work without a leader.")]
) { invocation in
  let bytes = try invocation.client.raw(
    "/v1/operator/raft/configuration", invocation.has("stale") ? ["stale": ""] : [:])
  if try invocation.printedRaw(bytes) { return 0 }
  let rows = try JSON.decode(RaftConfiguration.self, from: bytes).servers.map { server in
    [
      server.node, server.id.description, server.address, server.leader ? "leader" : "follower", "\(server.voter)",
      server.raftProtocol,
    ]
  }
  invocation.terminal.print(Table.columns(["Node", "ID", "Address", "State", "Voter", "RaftProtocol"], rows))
  return 0
}

let operatorRaftRemovePeer = Command(
  path: ["operator", "raft", "remove-peer"], summary: "Remove a Raft peer",
  details: """
    Use it for a server that is permanently gone. A server that is still running
    stays out of the cluster until its agent restarts.
    """,
  flags: peerFlags
) { invocation in
  let query = try peer(invocation, isNeeded: true)
  try invocation.client.remove("/v1/operator/raft/peer", Dictionary(query, uniquingKeysWith: { $1 }))
  invocation.terminal.print("Removed peer with \(query[0].0) \"\(query[0].1)\"")
  return 0
}

let operatorRaftTransferLeadership = Command(
  path: ["operator", "raft", "transfer-leadership"], summary: "Transfer leadership to another server",
  details: "By default the target is the server with the most complete log.", flags: peerFlags
) { invocation in
  let query = try peer(invocation, isNeeded: false)
  let answer: JSONValue = try invocation.client.put("/v1/operator/raft/transfer-leadership", repeating: query)
  invocation.terminal.print("Server \(answer["To"]?.stringValue ?? "") leads now")
  return 0
}

private let offlineDetails = """
  Reads the data directory of a stopped server. Run it as the directory's owner.
  The output is meant for debugging and may change between versions.
  """

let operatorRaftInfo = Command(
  path: ["operator", "raft", "info"], arguments: "<data directory>",
  summary: "Show the index range of a stopped server's log",
  details: offlineDetails, completes: .files, usesAgent: false
) { invocation in
  let folder = try invocation.onlyArgument()
  let summary = try offline { try invocation.offline.logSummary(ofServer: folder) }
  invocation.terminal.print(
    """
    path:        \(summary.path)
    length:      \(summary.count)
    first index: \(summary.firstIndex)
    last index:  \(summary.lastIndex)
    """)
  return 0
}

let operatorRaftLogs = Command(
  path: ["operator", "raft", "logs"], arguments: "<data directory>",
  summary: "Print the entries of a stopped server's log as JSON", details: offlineDetails,
  flags: [.bool("pretty", "Indent each entry instead of printing one a line.")], completes: .files, usesAgent: false
) { invocation in
  let folder = try invocation.onlyArgument()
  var separator: String = "[\n"
  try offline {
    try invocation.offline.logEntries(ofServer: folder) { entry in
      // One at a time: the log may be larger than this machine's memory.
      invocation.terminal.write(Printed(lines: separator + JSON.text(entry, pretty: invocation.has("pretty"))).text)
      separator = ",\n"
    }
  }
  invocation.terminal.print(separator == "[\n" ? "[]" : "\n]")
  return 0
}

let operatorRaftMigrateBackend: Command = Command(
  path: ["operator", "raft", "migrate-backend"], arguments: "<data directory>",
  summary: "No effect: Serai has one format of its log", flags: [.bool("yes", "Do not ask for confirmation.")],
  completes: .files, usesAgent: false
) { invocation in
  _ = try invocation.onlyArgument()
  invocation.terminal.printError(NoEffect.warning("migrate-backend", because: "the log is always in segment files"))
  return 0
}

let operatorRaftState = Command(
  path: ["operator", "raft", "state"], arguments: "<data directory>",
  summary: "Replay a stopped server's log and print the state as JSON", details: offlineDetails,
  flags: [
    .value(
      "last-index", "index",
      "The last entry to apply; 0 or less counts back from the end. The newest entries may never have been "
        + "committed.")
  ], completes: .files, usesAgent: false
) { invocation in
  let folder = try invocation.onlyArgument()
  let last = Int64(try invocation.parsed.integer("last-index") ?? 0)
  let state = try offline { try invocation.offline.logState(ofServer: folder, through: last) }
  invocation.terminal.print(Printed(lines: JSON.text(state, pretty: true)))
  return 0
}

private func offline<Value>(_ body: () throws -> Value) throws(CommandFailure) -> Value {
  do { return try body() } catch { throw CommandFailure("\(error)") }
}

private let autopilotPath = "/v1/operator/autopilot/configuration"

let operatorAutopilotGetConfig = Command(
  path: ["operator", "autopilot", "get-config"], summary: "Show the autopilot configuration",
  flags: readFlags
) { invocation in
  guard let configuration = try invocation.fetch(AutopilotConfiguration.self, autopilotPath) else { return 0 }
  invocation.terminal.print(
    Table.keyValues([
      ("CleanupDeadServers", "\(configuration.cleanupDeadServers)"),
      ("LastContactThreshold", configuration.lastContactThreshold),
      ("MaxTrailingLogs", "\(configuration.maxTrailingLogs)"),
      ("MinQuorum", "\(configuration.minQuorum)"),
      ("ServerStabilizationTime", configuration.serverStabilizationTime),
    ]))
  return 0
}

let operatorAutopilotSetConfig = Command(
  path: ["operator", "autopilot", "set-config"], summary: "Update the autopilot configuration",
  details: "Settings that no flag gives are left unchanged.",
  flags: [
    .truth("cleanup-dead-servers", "Whether a failed server is removed once another has replaced it."),
    .value(
      "last-contact-threshold", "duration", "The longest time without contact after which a server is still healthy."),
    .value("max-trailing-logs", "count", "The most log entries that a healthy server may lag behind."),
    .value("min-quorum", "count", "The number of voters below which no server is removed."),
    .value("server-stabilization-time", "duration", "How long a new server must be healthy before it becomes a voter."),
    .withoutEffect("disable-upgrade-migration", "bool", because: "servers are never demoted for their version"),
    .truth("enable-redundancy-zones", "Only false is accepted."),
    .truth("enable-custom-upgrades", "Only false is accepted."),
  ]
) { invocation in
  var configuration: AutopilotConfiguration = try invocation.client.get(autopilotPath)
  try invocation.set("cleanup-dead-servers", &configuration.cleanupDeadServers)
  try invocation.set("enable-redundancy-zones", &configuration.enableRedundancyZones)
  try invocation.set("enable-custom-upgrades", &configuration.enableCustomUpgrades)
  if let text = invocation.parsed.value("last-contact-threshold") { configuration.lastContactThreshold = text }
  if let text = invocation.parsed.value("server-stabilization-time") { configuration.serverStabilizationTime = text }
  if let count = try invocation.parsed.integer("max-trailing-logs") {
    guard count >= 0 else { throw UsageError("-max-trailing-logs can't be negative") }
    configuration.maxTrailingLogs = UInt64(clamping: count)
  }
  if let count = try invocation.parsed.integer("min-quorum") { configuration.minQuorum = Int(clamping: count) }
  let isChanged: Bool = try invocation.client.put(
    autopilotPath, ["cas": "\(configuration.modifyIndex)"], body: configuration)
  guard isChanged else {
    throw CommandFailure("The configuration was changed by somebody else meanwhile: look at it and try again")
  }
  invocation.terminal.print("Configuration updated!")
  return 0
}

let operatorAutopilotHealth = Command(
  path: ["operator", "autopilot", "health"], summary: "Show the health of the servers",
  details: "The exit status is 2 if any server is unhealthy.", flags: readFlags
) { invocation in
  let bytes = try invocation.client.raw("/v1/operator/autopilot/health", also: .tooManyRequests)
  let health = try JSON.decode(OperatorHealth.self, from: bytes)
  let status: Int32 = health.healthy ? 0 : 2
  if try invocation.printedRaw(bytes) { return status }
  invocation.terminal.print("Healthy: \(health.healthy)\nFailureTolerance: \(health.failureTolerance)")
  let rows = health.servers.map { server in
    [
      server.name, server.id.description, server.address, server.serfStatus, server.version, "\(server.leader)",
      "\(server.voter)", "\(server.healthy)", server.lastContact, "\(server.lastIndex)",
    ]
  }
  invocation.terminal.print(
    Table.columns(
      ["Name", "ID", "Address", "SerfStatus", "Version", "Leader", "Voter", "Healthy", "LastContact", "LastIndex"],
      rows))
  return status
}
