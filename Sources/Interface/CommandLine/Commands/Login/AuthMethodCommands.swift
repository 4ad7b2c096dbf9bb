internal import Codec
internal import Model

private let methodFlags: [Flag] =
  [
    .value("type", "type", "OIDC or JWT.", completion: .oneOf(["OIDC", "JWT"])),
    .value("max-token-ttl", "duration", "The lifetime of the tokens that logins get."),
    .value("token-locality", "locality", "local or global.", completion: .oneOf(["local", "global"])),
    .value("token-name-format", "format", "The tokens' name. Default: ${auth_method_type}-${auth_method_name}."),
    .bool("default", "Use this method when `login` names none."),
    .value("config", "json", "The configuration as JSON, @<file>, or \"-\" for standard input.", completion: .files),
  ] + readFlags

let authMethodCreate = Command(
  path: ["acl", "auth-method", "create"], summary: "Create an auth method",
  details: "Every flag but -token-name-format and -default is required.",
  flags: [.value("name", "name", "The method's name: letters, digits and hyphens.")] + methodFlags
) { invocation in
  for flag in ["name", "type", "max-token-ttl", "token-locality", "config"] where invocation.parsed.value(flag) == nil {
    throw UsageError("-\(flag) is required")
  }
  var method = AuthMethod()
  method.name = invocation.parsed.value("name") ?? ""
  try applyFlags(to: &method, invocation)
  return try showMethod(try invocation.client.put("/v1/acl/auth-method", body: method), invocation)
}

let authMethodUpdate = Command(
  path: ["acl", "auth-method", "update"], arguments: "<name>", summary: "Update an auth method",
  details: "What no flag names stays as it is. -config replaces the whole configuration.", flags: methodFlags
) { invocation in
  let path: String = try methodPath(invocation)
  let old: AuthMethod = try invocation.client.get(path)
  guard methodFlags.dropLast(readFlags.count).contains(where: { invocation.parsed.value($0.name) != nil }) else {
    throw UsageError("name at least one setting to update")
  }
  var method: AuthMethod = old
  try applyFlags(to: &method, invocation)
  return try showMethod(try invocation.client.put(path, body: method), invocation)
}

let authMethodList = Command(path: ["acl", "auth-method", "list"], summary: "List auth methods", flags: readFlags) {
  invocation in
  guard let answer = try invocation.fetch([AuthMethodListStub].self, "/v1/acl/auth-methods") else { return 0 }
  let rows: [[String]] = answer.map {
    [$0.name, $0.type, "\($0.isDefault)"]
  }
  invocation.terminal.print(
    rows.isEmpty ? "No ACL auth methods found" : Table.columns(["Name", "Type", "Default"], rows))
  return 0
}

let authMethodInfo = Command(
  path: ["acl", "auth-method", "info"], arguments: "<name>", summary: "Show an auth method", flags: readFlags
) { invocation in try showMethod(try invocation.client.get(try methodPath(invocation)), invocation) }

let authMethodDelete = Command(
  path: ["acl", "auth-method", "delete"], arguments: "<name>", summary: "Delete an auth method and its binding rules",
  details: "Tokens that it has issued stay valid until they expire."
) { invocation in
  try invocation.client.remove(try methodPath(invocation))
  invocation.terminal.print("ACL auth method \(try invocation.onlyArgument()) successfully deleted")
  return 0
}

private func methodPath(_ invocation: Invocation) throws -> String {
  "/v1/acl/auth-method/\(try invocation.onlyArgument().pathEncoded)"
}

private func applyFlags(to method: inout AuthMethod, _ invocation: Invocation) throws {
  let parsed: ParsedArguments = invocation.parsed
  method.type = parsed.value("type")?.uppercased() ?? method.type
  method.maxTokenTTL = try parsed.duration("max-token-ttl") ?? method.maxTokenTTL
  method.tokenLocality = parsed.value("token-locality") ?? method.tokenLocality
  method.tokenNameFormat = parsed.value("token-name-format") ?? method.tokenNameFormat
  if parsed.value("default") != nil { method.isDefault = parsed.has("default") }
  if let given = parsed.value("config") { method.config = try readConfig(given) }
}

/// A misspelt key is refused: without its `BoundAudiences` a method would accept tokens that are meant for others.
private func readConfig(_ given: String) throws -> AuthMethodConfig {
  let path: String? = given == "-" ? given : given.hasPrefix("@") ? String(given.dropFirst()) : nil
  let bytes: [UInt8] = try path.map { try LocalFile.read($0, limit: 1 << 20) } ?? Array(given.utf8)
  let source: String = path == "-" ? "standard input" : path ?? "-config (write @<file> for a file)"
  var unknown: [String]? = []
  let config: AuthMethodConfig = try CommandFailure.wrapping("Error reading \(source)") {
    try JSON.decode(AuthMethodConfig.self, from: Array(try TextFile.decode(bytes).utf8), unknownKeys: &unknown)
  }
  if let key = unknown?.first {
    throw CommandFailure("Error reading \(source): an auth method has no setting \"\(key)\"")
  }
  return config
}

private func showMethod(_ answer: JSONValue, _ invocation: Invocation) throws -> Int32 {
  if try invocation.printedRaw(value: answer) { return 0 }
  let method: AuthMethod = try JSON.decode(AuthMethod.self, from: JSON.encode(answer))
  let terminal: Terminal = invocation.terminal
  terminal.print(
    Table.keyValues([
      ("Name", method.name), ("Type", method.type), ("Locality", method.tokenLocality),
      ("Max Token TTL", "\(method.maxTokenTTL)"), ("Token Name Format", method.tokenNameFormat),
      ("Default", "\(method.isDefault)"), ("Create Index", "\(method.createIndex)"),
      ("Modify Index", "\(method.modifyIndex)"),
    ]))
  guard let config = method.config else { return 0 }
  terminal.print("\n" + terminal.bold("Auth Method Config") + "\n\n" + Table.keyValues(rows(config)))
  return 0
}

private func rows(_ config: AuthMethodConfig) -> [(key: String, value: String)] {
  func list(_ texts: [String]) -> String { texts.joined(separator: ",") }
  func pem(_ texts: [String]) -> String { texts.allSatisfy(\.isEmpty) ? "" : "\(texts.count) in PEM (see -json)" }
  func map(_ pairs: [String: String]) -> String {
    pairs.sorted { $0.key < $1.key }.map { "{\($0.key): \($0.value)}" }.joined(separator: "; ")
  }
  var rows: [(key: String, value: String)] = [
    ("JWT Validation Public Keys", pem(config.publicKeys)), ("JWKS URL", config.jwksURL),
    ("OIDC Discovery URL", config.discoveryURL), ("OIDC Client ID", config.clientID),
    ("OIDC Client Secret", config.clientSecret),
  ]
  if let assertion = config.clientAssertion {
    rows += [
      ("OIDC Client Assertion KeySource", assertion.keySource),
      ("OIDC Client Assertion Algorithm", assertion.keyAlgorithm),
      ("OIDC Client Assertion Audience", list(assertion.audience)),
    ]
  }
  return rows + [
    ("OIDC Enable PKCE", "\(config.enablesPKCE)"), ("OIDC Disable UserInfo", "\(config.disablesUserInfo)"),
    ("OIDC Scopes", list(config.scopes)), ("Bound audiences", list(config.boundAudiences)),
    ("Bound issuer", list(config.boundIssuers)), ("Allowed redirects URIs", list(config.allowedRedirectURIs)),
    ("Discovery CA pem", pem(config.discoveryCAs)), ("JWKS CA cert", pem([config.jwksCA])),
    ("Signing algorithms", list(config.signingAlgorithms)), ("Expiration Leeway", "\(config.expirationLeeway)"),
    ("NotBefore Leeway", "\(config.notBeforeLeeway)"), ("ClockSkew Leeway", "\(config.clockSkewLeeway)"),
    ("Claim mappings", map(config.claimMappings)), ("List claim mappings", map(config.listClaimMappings)),
  ]
}
