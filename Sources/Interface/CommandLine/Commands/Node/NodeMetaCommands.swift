internal import Codec
internal import Model

let nodeFlag = Flag.value("node-id", "node", "The node. Default: that of the addressed agent.")

func nodeQuery(_ invocation: Invocation, _ intent: Intent) throws -> [String: String] {
  guard let name = invocation.parsed.value("node-id") else { return [:] }
  return ["node_id": try invocation.node(name, intent).id.description]
}

let nodeMetaRead = Command(
  path: ["node", "meta", "read"], summary: "Show the metadata of a node", flags: readFlags + [nodeFlag]
) { invocation in
  let bytes = try invocation.client.raw("/v1/client/metadata", try nodeQuery(invocation, .reading))
  guard let metadata = try invocation.decode(NodeMetadata.self, bytes) else { return 0 }
  func section(_ title: String, _ pairs: [(key: String, value: String)]) {
    invocation.terminal.print(invocation.terminal.bold(Printed(title)))
    invocation.terminal.print(pairs.isEmpty ? "<none>" : Table.keyValues(pairs.sorted { $0.key < $1.key }))
  }
  section("All Meta", metadata.meta.map { ($0.key, $0.value) })
  invocation.terminal.print("")
  section("Dynamic Meta", metadata.dynamic.map { ($0.key, $0.value ?? "<unset>") })
  invocation.terminal.print("")
  section("Static Meta", metadata.fixed.map { ($0.key, $0.value) })
  return 0
}

let nodeMetaApply = Command(
  path: ["node", "meta", "apply"], arguments: "<key=value>...", summary: "Update the metadata of a node",
  details: "Values set here persist across agent restarts and override its configuration.",
  flags: [nodeFlag, .value("unset", "keys", "Comma-separated keys to remove.")]
) { invocation in
  let pairs = try keyValues(invocation.arguments, flag: "meta apply")
  let removed = (invocation.parsed.value("unset") ?? "").split(atASCII: ",").map(String.init)
  guard !pairs.isEmpty || !removed.isEmpty else { throw UsageError("give key=value pairs, or -unset") }

  let query = try nodeQuery(invocation, .changing)
  if !removed.isEmpty {
    let current: NodeMetadata = try invocation.client.get("/v1/client/metadata", query)
    if let unknown = removed.first(where: { current.meta[$0] == nil }) {
      throw CommandFailure("The node has no metadata \"\(unknown)\" to unset, so nothing was changed")
    }
  }

  var meta = JSONObject()
  for (key, value) in pairs.sorted(by: { $0.key < $1.key }) { meta[key] = .string(value) }
  for key in removed { meta[key] = .null }
  let body: JSONValue = ["Meta": .object(meta)]
  let _: NodeMetadata = try invocation.client.put("/v1/client/metadata", query, body: body)
  return 0
}
