internal import Codec
internal import Model

let nodeIdentityGet: Command = Command(
  path: ["node", "identity", "get"], arguments: "<node>", summary: "Show the claims of a node's identity",
  details: """
    A node's identity is its registration: iat is when the servers accepted it,
    and exp when it lapses unless a heartbeat extends it.
    """,
  flags: readFlags, completes: .nodes
) { invocation in
  let answer: JSONValue = try invocation.client.get(
    "/v1/client/identity", ["node_id": try invocation.nodeID(invocation.onlyArgument(), .reading).description])
  let claims: JSONValue = answer["Claims"] ?? .null
  if try invocation.printedRaw(value: claims) { return 0 }
  let rows: [[String]] = (claims.objectValue?.members ?? []).sorted { $0.key < $1.key }.map { name, value in
    if case .int(let seconds) = value, (0...Int64.max / 1_000_000_000).contains(seconds) {
      return [name, TimeText.absolute(nanoseconds: seconds * 1_000_000_000)]
    }
    return [name, value.stringValue ?? JSON.text(value)]
  }
  invocation.terminal.print(Table.columns(["Claim Key", "Claim Value"], rows))
  return 0
}

let nodeIdentityRenew: Command = Command(
  path: ["node", "identity", "renew"], arguments: "<node>", summary: "Have a node register with the servers again",
  details: "The node keeps its ID, its secret and its allocations.", completes: .nodes
) { invocation in
  try invocation.client.send(
    "/v1/client/identity/renew",
    body: ["NodeID": .string(try invocation.nodeID(invocation.onlyArgument(), .changing).description)] as JSONObject)
  return 0
}
