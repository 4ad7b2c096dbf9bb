internal import Codec
internal import Linux
internal import Model

let gossipKeyringGenerate = Command(
  path: ["operator", "gossip", "keyring", "generate"], aliases: [["operator", "keygen"]],
  summary: "Generate a gossip encryption key",
  details: "Use it for server.encrypt or with operator gossip keyring install.",
  usesAgent: false
) { invocation in
  invocation.terminal.print(Blob(try Randomness.bytes(32)).base64)
  return 0
}

let gossipKeyringList = Command(
  path: ["operator", "gossip", "keyring", "list"], summary: "List the gossip encryption keys",
  details: "Shows how many servers have each key, and which key is the primary.", flags: readFlags
) { invocation in
  guard let answer = try invocation.fetch(KeyringResponse.self, "/v1/agent/keyring/list") else { return 0 }
  invocation.terminal.print("==> Gathering installed encryption keys...")
  let rows = answer.keys.sorted { $0.key < $1.key }.map { key, count in
    [key, "\(count)/\(answer.numNodes)", "\(answer.primaryKeys[key] ?? 0)/\(answer.numNodes)"]
  }
  invocation.terminal.print(Table.columns(["Key", "Installed", "Primary"], rows))
  return 0
}

let gossipKeyringInstall = change(
  "install", "Install a gossip key for decryption", "Installing new gossip encryption key...")
let gossipKeyringUse = change(
  "use", "Make an installed gossip key the primary key", "Changing primary gossip encryption key...")
let gossipKeyringRemove = change(
  "remove", "Remove a gossip key other than the primary", "Removing gossip encryption key...")

private func change(_ verb: String, _ summary: String, _ progress: String) -> Command {
  Command(
    path: ["operator", "gossip", "keyring", verb], arguments: "<key>", summary: summary,
    details: "Applies to every live server, and reports those on which it fails."
  ) { invocation in
    var body = KeyringRequest()
    body.key = try invocation.onlyArgument()
    invocation.terminal.print("==> \(progress)")
    try invocation.client.send("/v1/agent/keyring/\(verb)", body: body)
    return 0
  }
}
