internal import Codec
internal import Linux
internal import Model

let serverMembers = Command(
  path: ["server", "members"], aliases: [["server", "status"], ["server-members"]],
  summary: "List the servers of all regions",
  flags: readFlags + [
    .bool("verbose", "Also show each server's protocol version and tags."),
    .bool("detailed", "Same as -verbose."), uiFlag,
  ]
) { invocation in
  let answer: AgentMembers = try invocation.client.get("/v1/agent/members")
  var leaders: [String: String] = [:]
  for region in Set(answer.members.filter { $0.status == "alive" }.compactMap { $0.tags["region"] }).sorted() {
    do {
      leaders[region] = try invocation.asking(region: region).client.get("/v1/status/leader") as String
    } catch {
      invocation.terminal.printError("Error determining the leader of region \"\(region)\": \(error)")
    }
  }
  let members = answer.members.sorted { $0.name < $1.name }
  func isLeader(_ member: AgentMember) -> String {
    let address = hostPort(member.tags["rpc_addr"] ?? member.addr, Int(member.tags["port"] ?? "") ?? 4647)
    // The leader may have the address of a server that is gone.
    return "\(member.status == "alive" && address == leaders[member.tags["region"] ?? ""])"
  }
  // Scripts expect the list alone, and among the tags the one thing that no server says of itself.
  let marked = members.map { member -> AgentMember in
    var member = member
    member.tags["Leader"] = isLeader(member)
    return member
  }
  if try invocation.printedRaw(JSON.encode(marked)) { return 0 }
  let isVerbose = invocation.has("verbose") || invocation.has("detailed")
  var header = ["Name", "Address", "Port", "Status", "Leader", "Raft Version", "Build", "Datacenter", "Region"]
  if isVerbose {
    header.insert("Protocol", at: 5)
    header.append("Tags")
  }
  let rows = members.map { member -> [String] in
    var row = [member.name, member.addr, "\(member.port)", member.status, isLeader(member)]
    if isVerbose { row.append("\(member.protocolCur)") }
    row += [
      member.tags["raft_vsn"] ?? "3", member.tags["build"] ?? "", member.tags["dc"] ?? "", member.tags["region"] ?? "",
    ]
    if isVerbose {
      row.append(member.tags.sorted { $0.key < $1.key }.map { "\($0.key)=\($0.value)" }.joined(separator: ","))
    }
    return row
  }
  invocation.terminal.print(Table.columns(header, rows))
  return 0
}

let serverJoin = Command(
  path: ["server", "join"], aliases: [["server-join"]], arguments: "<address> [<address>...]",
  summary: "Join the addressed server to other servers",
  details: """
    Each address is a gossip address, host:port; the default port is 4648.
    Reaching one member of the cluster is enough.
    """
) { invocation in
  guard !invocation.arguments.isEmpty else { throw UsageError("server join needs at least one address") }
  let answer: JoinResponse = try invocation.client.put(
    "/v1/agent/join", repeating: invocation.arguments.map { ("address", $0) })
  guard answer.error.isEmpty else { throw CommandFailure("Error joining: \(answer.error)") }
  invocation.terminal.print("Joined \(answer.numJoined) servers successfully")
  return 0
}

let serverForceLeave = Command(
  path: ["server", "force-leave"], aliases: [["server-force-leave"]], arguments: "<name>",
  summary: "Mark a failed server as having left",
  details: """
    The name is the one that `server members` shows, node.region. A server that is
    still running rejoins. The name may be given without the agent's region.
    """,
  flags: [.bool("prune", "Also remove the server from the member list.")]
) { invocation in
  let given: String = try invocation.onlyArgument()
  // The API takes a name that no server has, as scripts expect that repeat themselves; a person has mistyped it.
  let members: AgentMembers = try invocation.client.get("/v1/agent/members")
  let names: [String] = [given, "\(given).\(members.serverRegion)"]
  guard let name = names.first(where: members.members.map(\.name).contains) else {
    throw CommandFailure("No server is called \"\(given)\": `serai server members` lists their names")
  }
  var query = [("node", name)]
  if invocation.has("prune") { query.append(("prune", "true")) }
  try invocation.client.send("/v1/agent/force-leave", repeating: query)
  return 0
}
