internal import Codec
internal import Model

let rootKeyringList = Command(
  path: ["operator", "root", "keyring", "list"], summary: "List the keys that encrypt variables",
  details: "Shows only metadata. Key material never leaves the servers.", flags: readFlags + [verboseFlag]
) { invocation in
  guard let answer = try invocation.fetch([RootKey].self, "/v1/operator/keyring/keys") else { return 0 }
  invocation.terminal.print(table(answer, invocation))
  return 0
}

let rootKeyringRotate = Command(
  path: ["operator", "root", "keyring", "rotate"], summary: "Generate a new key for encrypting variables",
  details: """
    The new key is distributed to every server before it is used, so all must be
    running. Earlier keys remain available for decryption.
    """,
  flags: [
    .bool("full", "Also re-encrypt all existing variables before returning."),
    .bool("now", "Use the new key immediately. This is the default."),
    .value("prepublish", "time", "Publish the new signing key now, and use the key after this time, such as 1h."),
    verboseFlag,
  ]
) { invocation in
  var query: [(String, String)] = invocation.has("full") ? [("full", "true")] : []
  if let delay = try invocation.parsed.duration("prepublish"), delay > .zero {
    guard !invocation.has("now"), !invocation.has("full") else {
      throw UsageError("-prepublish excludes -now and -full")
    }
    let (time, overflows): (Int64, Bool) = invocation.clock().addingReportingOverflow(delay.count)
    if overflows { throw UsageError("-prepublish is too long") }
    query = [("publish_time", "\(time)")]
  }
  let answer: RootKeyRotation = try invocation.client.put("/v1/operator/keyring/rotate", repeating: query)
  invocation.terminal.print(table([answer.key], invocation))
  return 0
}

let rootKeyringRemove = Command(
  path: ["operator", "root", "keyring", "remove"], arguments: "<key id>",
  summary: "Remove a key that no longer encrypts any variable",
  details: """
    Removes the key from every server, so all must be running. `list -verbose`
    shows full key IDs. Restoring a snapshot that carries the key brings it back.
    For one whose key ring is absent, keep the key's line from variables.key in a
    server's data directory.
    """,
  flags: [.bool("force", "Remove the key even if variables are encrypted with it. They become unreadable.")]
) { invocation in
  let id = try invocation.onlyArgument()
  try invocation.client.remove(
    "/v1/operator/keyring/key/\(id.pathEncoded)", invocation.has("force") ? ["force": "true"] : [:])
  invocation.terminal.print("Removed encryption key \(id)")
  return 0
}

private func table(_ keys: [RootKey], _ invocation: Invocation) -> Printed {
  let showsPublication: Bool = keys.contains { $0.publishTime > 0 }
  return Table.columns(
    ["Key", "State", "Create Time"] + (showsPublication ? ["Publish Time"] : []),
    keys.map { key in
      let times: [Int64] = [key.createTime] + (showsPublication ? [key.publishTime] : [])
      return [invocation.shown(key.keyID), key.state] + times.map { TimeText.absolute(nanoseconds: $0, inUTC: true) }
    })
}
