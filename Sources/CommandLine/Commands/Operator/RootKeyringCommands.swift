internal import Codec
internal import Model

let rootKeyringList = Command(
  path: ["operator", "root", "keyring", "list"], summary: "List the keys that variables are encrypted with",
  details: "What they are called; the keys themselves stay on the servers.", flags: readFlags + [verboseFlag]
) { invocation in
  try invocation.expectArguments(0...0)
  let bytes = try invocation.client.raw("/v1/operator/keyring/keys")
  if try invocation.printedRaw(bytes) { return 0 }
  invocation.terminal.print(table(try JSON.decode([RootKey].self, from: bytes), invocation))
  return 0
}

let rootKeyringRotate = Command(
  path: ["operator", "root", "keyring", "rotate"], summary: "Encrypt variables with a new key from now on",
  details: """
    All servers get the new key before it is used, so all must run. The keys before
    it go on decrypting.
    """,
  flags: [
    .bool("full", "Encrypt the variables that there are with it, too, before the command returns."),
    .bool("now", "Accepted for compatibility: a new key is always used at once."), verboseFlag,
  ]
) { invocation in
  try invocation.expectArguments(0...0)
  let answer: RootKeyRotation = try invocation.client.put(
    "/v1/operator/keyring/rotate", repeating: invocation.has("full") ? [("full", "true")] : [])
  invocation.terminal.print(table([answer.key], invocation))
  return 0
}

let rootKeyringRemove = Command(
  path: ["operator", "root", "keyring", "remove"], arguments: "<key id>",
  summary: "Remove a key that variables are not encrypted with any more",
  details: """
    On every server, so all must run. `list -verbose` shows the whole id. States that
    were saved while variables were encrypted with the key can't be read without it:
    keep its line of variables.key in a server's data directory for as long as them.
    """,
  flags: [.bool("force", "Also when variables are encrypted with it, which nobody can read then.")]
) { invocation in
  let id = try invocation.onlyArgument()
  try invocation.client.remove(
    "/v1/operator/keyring/key/\(id.pathEncoded)", invocation.has("force") ? ["force": "true"] : [:])
  invocation.terminal.print("Removed encryption key \(id)")
  return 0
}

private func table(_ keys: [RootKey], _ invocation: Invocation) -> String {
  Table.columns(
    ["Key", "State", "Create Time"],
    keys.map { [invocation.shown($0.keyID), $0.state, TimeText.absoluteUTC(nanoseconds: $0.createTime)] })
}
