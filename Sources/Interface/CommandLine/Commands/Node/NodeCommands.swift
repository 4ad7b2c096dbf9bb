internal import Codec
internal import Model

let nodeStatus = Command(
  path: ["node", "status"], aliases: [["node-status"]], arguments: "[node]", summary: "List nodes, or show one",
  flags: readFlags + [
    .bool("self", "Use the node of the addressed agent."),
    .bool("allocs", "Show the number of running allocations on each node."),
    .bool("short", "Omit resources."), .bool("stats", "Show the node's detailed resource usage."),
    .bool("quiet", "Print only IDs."), .bool("os", "Show each node's operating system."), filterFlag,
    verboseFlag, uiFlag,
  ] + pageFlags, completes: .nodes
) { invocation in
  try invocation.expectArguments(0...1)
  let client = invocation.client
  if invocation.has("self") {
    let agent: AgentSelf = try client.get("/v1/agent/self")
    guard let id = agent.stats["client"]?["node_id"] else {
      throw CommandFailure("The agent that is asked runs no client")
    }
    return try NodeDetails(invocation).show(id)
  }
  if let prefix = invocation.arguments.first { return try NodeDetails(invocation).show(prefix) }
  return try listNodes(invocation)
}

private func listNodes(_ invocation: Invocation) throws -> Int32 {
  let client = invocation.client
  var query = try invocation.page
  if invocation.has("os") { query["os"] = "true" }
  let (bytes, nextPage) = try client.page("/v1/nodes", query)
  guard let nodes = try invocation.decode([NodeListStub].self, bytes) else { return 0 }
  if nodes.isEmpty {
    if !invocation.has("quiet") { invocation.terminal.print("No nodes registered") }
    return 0
  }
  invocation.terminal.print(try nodeTable(nodes, invocation))
  invocation.printNextPage(nextPage)
  return 0
}

/// The table of nodes that `node status` and `node pool nodes` show; with -quiet their ids alone.
func nodeTable(_ nodes: [NodeListStub], _ invocation: Invocation) throws -> Printed {
  if invocation.has("quiet") { return Printed(list: nodes.map { invocation.shown($0.id) }) }
  var header = ["ID", "Node Pool", "DC", "Name", "Class"]
  if invocation.has("os") { header.append("OS") }
  if invocation.has("verbose") { header += ["Address", "Version"] }
  header += ["Drain", "Eligibility", "Status"]
  if invocation.has("allocs") { header.append("Running Allocs") }
  let rows = try nodes.map { node -> [String] in
    var row = [invocation.shown(node.id), node.nodePool, node.datacenter, node.name, node.nodeClass]
    if invocation.has("os") { row.append(node.attributes["os.name"] ?? "") }
    if invocation.has("verbose") {
      row += [node.address, node.seraiVersion.isEmpty ? node.version : node.seraiVersion]
    }
    row += ["\(node.drain)", node.schedulingEligibility.rawValue, node.status.rawValue]
    if invocation.has("allocs") {
      let allocations: [Allocation] = try invocation.client.allocations(onNode: node.id)
      row.append("\(allocations.filter { $0.clientStatus == .running }.count)")
    }
    return row
  }
  return Table.columns(header, rows)
}

let nodeEligibility = Command(
  path: ["node", "eligibility"], arguments: "<node>", summary: "Set whether a node is eligible for scheduling",
  flags: [
    .bool("enable", "Allow new allocations on the node."),
    .bool("disable", "Prevent new allocations on the node. Running ones are not affected."),
    .bool("self", "Use the node of the addressed agent."),
    .bool("yes", "Accepted for compatibility: the command never prompts."),
  ], completes: .nodes
) { invocation in
  try invocation.expectArguments(0...1)
  let client = invocation.client
  guard invocation.has("enable") != invocation.has("disable") else {
    throw UsageError("give one of -enable and -disable")
  }
  let node = try invocation.node(try nodeArgument(invocation), .changing)
  var body = JSONObject()
  body["Eligibility"] = invocation.has("enable") ? "eligible" : "ineligible"
  try client.send("/v1/node/\(node.id)/eligibility", body: body)
  invocation.terminal.print(
    "Node \"\(node.id)\" scheduling eligibility set: \(invocation.has("enable") ? "eligible" : "ineligible") for scheduling"
  )
  return 0
}

let nodeEndHold: Command = .init(
  path: ["node", "end-hold"], summary: "Stop waiting for silent nodes, and replace their allocations",
  details: """
    When most nodes miss their heartbeats at once, or after an outage of the servers,
    silent nodes are "initializing" and keep their allocations for up to
    failover_heartbeat_ttl. This gives up all of them now. They can still rejoin.
    Instances with a sticky disk there wait for it, unless it has required = false.
    """
) { invocation in
  let answer: JSONObject = try invocation.client.put("/v1/nodes/end-hold", body: JSONObject())
  let nodes: [JSONValue] = answer["NodeIDs"]?.arrayValue ?? []

  if nodes.isEmpty { invocation.terminal.print("No node is on hold") }
  for case .string(let id) in nodes { invocation.terminal.print("Node \"\(id)\" is no longer waited for") }
  return 0
}

let nodeConfig = Command(
  path: ["node", "config"], aliases: [["client-config"]], arguments: "[server...]",
  summary: "Show or update a client's list of servers",
  details: """
    The addressed agent must run a client. The client learns of more servers from
    those in the list. A restart resets the list to the agent's configuration.
    """,
  flags: [
    .bool("servers", "List the client's known servers."),
    .bool("update-servers", "Replace the list with the arguments, each host:port. The default port is 4647."),
  ]
) { invocation in
  guard invocation.has("servers") != invocation.has("update-servers") else {
    throw UsageError("give one of -servers and -update-servers")
  }
  if invocation.has("servers") {
    try invocation.expectArguments(0...0)
    let servers: [String] = try invocation.client.get("/v1/agent/servers")
    for server in servers { invocation.terminal.print(server) }
    return 0
  }
  guard !invocation.arguments.isEmpty else { throw UsageError("-update-servers needs at least one server") }
  try invocation.client.send("/v1/agent/servers", repeating: invocation.arguments.map { ("address", $0) })
  invocation.terminal.print("Updated server list")
  return 0
}
