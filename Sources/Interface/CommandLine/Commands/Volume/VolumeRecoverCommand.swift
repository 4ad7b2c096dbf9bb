internal import Codec
internal import Model

let volumeRecover: Command = .init(
  path: ["volume", "recover"], arguments: "<volume>", summary: "Choose the data of an unavailable host volume",
  details: """
    A host volume whose data is missing stays unavailable until the data is back.
    Its status names the copies that other nodes have. Choose one with -node, or
    start afresh with -empty. Waiting jobs then start. No copy is deleted.

    With a whole ID, -node also brings back a volume that was created after the
    snapshot that the servers were restored from.
    """,
  flags: [
    .value("node", "node", "Use the copy on this node."),
    .bool("empty", "Make a new, empty directory on the volume's node."),
  ]
) { invocation in
  let argument = try invocation.onlyArgument()
  let startsEmpty = invocation.has("empty")
  guard startsEmpty != (invocation.parsed.value("node") != nil) else {
    throw UsageError("give one of -node and -empty")
  }

  // The servers cannot list a volume that they have forgotten.
  let known = Identifier(argument) == nil ? try invocation.hostVolume(argument, .changing) : nil
  let id = known?.id.description ?? argument

  var query = startsEmpty ? ["empty": "true"] : [:]
  query["node_id"] = try invocation.volumeNode()?.description
  let answer: HostVolumeMessage = try invocation.client.put(
    "/v1/volume/host/\(id)/recover", query, body: JSONObject(), namespace: known?.namespace)
  guard let volume = answer.volume else { throw CommandFailure("the agent's answer has no volume") }

  invocation.terminal.print(
    "Volume \"\(volume.name)\" \(startsEmpty ? "starts empty" : "uses the copy") on node \(volume.nodeID.short)")
  return 0
}
