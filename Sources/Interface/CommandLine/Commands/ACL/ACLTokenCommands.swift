internal import Codec
internal import Model

private let tokenFlags: [Flag] =
  [
    .value("name", "text", "What the token is for."),
    .value(
      "type", "type", "client or management. A new token is a client token by default.",
      completion: .oneOf(["client", "management"])),
    .repeated("policy", "name", "A policy of the token. May be repeated."),
    .repeated("role-id", "id", "A role of the token. May be repeated."),
    .repeated("role-name", "name", "A role of the token, by its name. May be repeated."),
  ] + readFlags

let aclBootstrap = Command(
  path: ["acl", "bootstrap"], arguments: "[<file or ->]", summary: "Create the first management token",
  details: """
    Works once. With a file, or "-" for standard input, the UUID in it becomes the
    token's secret. To bootstrap again, write the reset index that the refusal names
    to <data_dir>/server/acl-bootstrap-reset on the leader.
    """, flags: readFlags, completes: .files
) { invocation in
  try invocation.expectArguments(0...1)
  var body = JSONObject()
  if let path = invocation.arguments.first {
    let secret: String = try LocalFile.text(path).filter { !$0.isWhitespace }
    guard Identifier(secret)?.isNone == false else { throw CommandFailure("\(path) must hold a UUID and nothing else") }
    body["BootstrapSecret"] = .string(secret)
  }
  // There is only one chance to see the token, so a mistake in the output flags must show before.
  if invocation.has("json"), invocation.parsed.value("t") != nil { throw UsageError("-json and -t exclude each other") }
  if let template = invocation.parsed.value("t") {
    _ = try renderTemplate(template, over: try JSON.decode(JSONValue.self, from: JSON.encode(ACLToken())))
  }

  // No token counts here, and without one the command reaches a server of this host in a way that names the operator.
  var settings: ConnectionSettings = invocation.settings
  settings.token = nil
  return try printToken(try APIClient(settings: settings).put("/v1/acl/bootstrap", body: body), invocation)
}

let aclTokenCreate = Command(
  path: ["acl", "token", "create"], arguments: "[secret file or -]", summary: "Create a token",
  flags: tokenFlags + [
    .bool("global", "Mark the token as valid in all regions."),
    .value("ttl", "duration", "Let the token expire after this time, such as 8h. By default it never does."),
    .value("accessor", "uuid", "Create a client token with this accessor ID, and the secret ID that the file has."),
  ]
) { invocation in
  var token = ACLToken()
  (token.type, token.global) = ("client", invocation.has("global"))
  token.expirationTTL = try invocation.parsed.duration("ttl") ?? .zero
  let accessor: String? = invocation.parsed.value("accessor")
  guard invocation.arguments.count == (accessor == nil ? 0 : 1) else {
    throw UsageError("-accessor and one file with the secret ID, or \"-\" for standard input, go together")
  }
  token = try changed(token, by: invocation)
  guard let accessor else { return try printToken(try invocation.client.put("/v1/acl/token", body: token), invocation) }
  let secret: String = try LocalFile.text(invocation.arguments[0])
  guard let accessorID = Identifier(accessor), let secretID = Identifier(secret.filter { !$0.isWhitespace }),
    !accessorID.isNone, !secretID.isNone
  else { throw UsageError("the accessor ID and the secret ID must be UUIDs") }
  guard token.type != "management" else { throw UsageError("-accessor is only for client tokens") }
  (token.accessorID, token.secretID) = (accessorID, secretID)
  let path: String = "/v1/acl/token/\(accessorID)"
  // The request would change that token and keep its secret.
  if let known: ACLToken = try invocation.client.optional(path), known.secretID != secretID {
    throw CommandFailure("Token \(accessorID) exists with another secret: delete it first")
  }
  return try printToken(try invocation.client.put(path, body: token), invocation)
}

let aclTokenUpdate = Command(
  path: ["acl", "token", "update"], arguments: "<accessor id>", summary: "Change a token",
  details: "What no flag gives stays as it is. -policy replaces all policies, and -role-id\nor -role-name all roles.",
  flags: tokenFlags
) { invocation in
  let path: String = try tokenPath(invocation)
  let token: ACLToken = try changed(try invocation.client.get(path), by: invocation)
  return try printToken(try invocation.client.put(path, body: token), invocation)
}

let aclTokenDelete = Command(path: ["acl", "token", "delete"], arguments: "<accessor id>", summary: "Delete a token") {
  invocation in
  try invocation.client.remove(try tokenPath(invocation))
  invocation.terminal.print("Token \(try invocation.onlyArgument()) successfully deleted")
  return 0
}

let aclTokenInfo = Command(
  path: ["acl", "token", "info"], arguments: "<accessor id>", summary: "Show a token", flags: readFlags
) { invocation in
  try printToken(try invocation.client.get(try tokenPath(invocation)), invocation)
}

let aclTokenSelf = Command(path: ["acl", "token", "self"], summary: "Show the token in use", flags: readFlags) {
  invocation in
  let bytes: [UInt8] = try invocation.client.raw("/v1/acl/token/self")
  let token = try JSON.decode(JSONValue.self, from: bytes)
  switch token["AccessorID"]?.stringValue {
  case "acls-disabled" where token["Name"] == "Operator":
    throw CommandFailure("No token is in use: as an operator of this server you need none")
  case "anonymous": throw CommandFailure("No token is in use: set NOMAD_TOKEN or pass -token")
  case "acls-disabled": throw CommandFailure("ACL support disabled")
  default: return try printToken(try JSON.decode(ACLToken.self, from: bytes), invocation)
  }
}

let aclTokenList = Command(path: ["acl", "token", "list"], summary: "List tokens", flags: readFlags) { invocation in
  let bytes: [UInt8] = try invocation.client.raw("/v1/acl/tokens")
  if try invocation.printedRaw(bytes) { return 0 }
  let now = Timestamp(nanoseconds: invocation.clock())
  let rows: [[String]] = try JSON.decode([ACLTokenListStub].self, from: bytes).map { token in
    [
      token.name, token.type, "\(token.global)", "\(token.accessorID)",
      "\(token.expirationTime.map { $0 <= now } ?? false)",
    ]
  }
  invocation.terminal.print(Table.columns(["Name", "Type", "Global", "Accessor ID", "Expired"], rows))
  return 0
}

/// A token as commands print it, with its secret.
func tokenText(_ token: ACLToken) -> Printed {
  func time(_ time: Timestamp) -> String {
    String(time.description.dropLast().map { $0 == "T" ? " " : $0 }) + " +0000 UTC"
  }
  let pairs: [(key: String, value: String)] = [
    ("Accessor ID", "\(token.accessorID)"), ("Secret ID", "\(token.secretID)"), ("Name", token.name),
    ("Type", token.type),
    ("Global", "\(token.global)"), ("Create Time", time(token.createTime)),
    ("Expiry Time", token.expirationTime.map(time) ?? ""), ("Create Index", "\(token.createIndex)"),
    ("Modify Index", "\(token.modifyIndex)"),
  ]
  if token.isManagement { return Table.keyValues(pairs + [("Policies", "n/a"), ("Roles", "n/a")]) }
  let roles: Printed =
    token.roles.isEmpty ? "<none>" : Table.columns(["ID", "Name"], token.roles.map { ["\($0.id)", $0.name] })
  return Table.keyValues(pairs + [("Policies", "[\(token.policies.joined(separator: " "))]")]) + "\n\nRoles\n" + roles
}

private func printToken(_ token: ACLToken, _ invocation: Invocation) throws -> Int32 {
  if try !invocation.printedRaw(JSON.encode(token)) { invocation.terminal.print(tokenText(token)) }
  return 0
}

private func tokenPath(_ invocation: Invocation) throws -> String {
  guard let accessor = Identifier(try invocation.onlyArgument()), !accessor.isNone else {
    throw UsageError("the argument must be a token's accessor ID: see `serai acl token list`")
  }
  return "/v1/acl/token/\(accessor)"
}

/// `base` with what the flags give.
private func changed(_ base: ACLToken, by invocation: Invocation) throws -> ACLToken {
  let parsed: ParsedArguments = invocation.parsed
  var token: ACLToken = base
  token.name = parsed.value("name") ?? token.name
  token.type = parsed.value("type") ?? token.type
  if token.isManagement { (token.policies, token.roles) = ([], []) }
  for name in parsed.all("policy") { try invocation.requirePolicy(name) }
  if !parsed.all("policy").isEmpty { token.policies = parsed.all("policy") }
  let byID: [ACLRoleLink] = try parsed.all("role-id").map { text in
    guard let id = Identifier(text), !id.isNone else { throw UsageError("-role-id needs a UUID, not \"\(text)\"") }
    return ACLRoleLink(id: id, name: "")
  }
  let roles: [ACLRoleLink] = byID + parsed.all("role-name").map { ACLRoleLink(name: $0) }
  if !roles.isEmpty { token.roles = roles }
  return token
}
