internal import Codec
internal import ConsulAPI
internal import HTTP
internal import Linux

/// The commands that talk to Consul.
let consulCommands: [Command] = [setupConsul]

private let setupConsul = Command(
  path: ["setup", "consul"], summary: "Configure Consul for logins with workload identities",
  details: """
    Creates a JWT auth method, binding rules that give each service the right to
    register itself, and a role with which tasks read the catalog and the
    key-value store. Then prints the agents' consul block. It can be repeated: it
    updates the auth method and leaves the other objects as they are.

    Consul is reached by CONSUL_HTTP_ADDR, CONSUL_HTTP_TOKEN and its other usual
    variables. The token needs acl:write.
    """,
  flags: [
    .value("jwks-url", "url", "Where Consul fetches the servers' keys. Default: \(ConsulSetup.defaultKeysURL)."),
    .value("jwks-ca-file", "path", "A PEM file with the CA of that URL's certificate.", completion: .files),
    .value("job-namespace", "name", "The namespace whose tasks get the role. Default: default."),
    .bool("destroy", "Remove what this command has created, and with it the tokens of all logins."),
    .bool("y", "Do not ask for confirmation."),
  ], usesAgent: false
) { invocation in
  var configuration = try ConsulConfiguration { invocation.environment[$0] }
  // Consul fetches the keys before it answers.
  configuration.timeout = "30s"
  let setup = ConsulSetup(
    client: try ConsulClient(configuration), terminal: invocation.terminal,
    keysURL: invocation.parsed.value("jwks-url") ?? ConsulSetup.defaultKeysURL,
    keysCA: try invocation.parsed.value("jwks-ca-file").map { try LocalFile.text($0) },
    namespace: invocation.parsed.value("job-namespace") ?? "default")
  let destroys = invocation.has("destroy")
  let question =
    "This \(destroys ? "removes" : "creates") the auth method \"\(setup.method)\" with its binding rules, the policy "
    + "\"\(setup.policy)\" and the role \"\(setup.role)\" in Consul at \(configuration.address). Continue? [y/N] "
  guard invocation.has("y") || confirm(question, invocation.terminal) else {
    throw CommandFailure("nothing was changed: answer yes, or pass -y")
  }
  try waiting { () async throws(ConsulError) in destroys ? try await setup.destroy() : try await setup.create() }
  if !destroys { invocation.terminal.print(Printed(lines: setup.instructions)) }
  return 0
}

/// The ACL objects of `setup consul`. They have the names that Nomad gives them, which its users' rules refer to.
private struct ConsulSetup: Sendable {
  static let defaultKeysURL: String = "http://localhost:4646/.well-known/jwks.json"

  let client: ConsulClient
  let terminal: Terminal
  let keysURL: String
  let keysCA: String?
  let namespace: String
  let method: String = "nomad-workloads"
  let policy: String = "policy-nomad-tasks"

  var role: String { "nomad-\(namespace)-tasks" }

  var instructions: String {
    """

    Add this block to the configuration of servers and clients, and give the agents
    a token of their own in CONSUL_HTTP_TOKEN:

    consul {
      address = "\(client.configuration.address)"

      service_identity {
        aud = ["consul.io"]
        ttl = "1h"
      }

      task_identity {
        aud = ["consul.io"]
        ttl = "1h"
      }
    }
    """
  }

  func create() async throws(ConsulError) {
    do throws(ConsulError) { try await ensureMethod(algorithms: ["RS256", "EdDSA"]) } catch {
      // Older versions of Consul don't have it.
      guard error.description.contains("EdDSA") else { throw error }
      try await ensureMethod(algorithms: ["RS256"])
    }
    let rules = try await list("binding-rules").filter { $0["AuthMethod"] == .string(method) }
    for (subject, selector, type, name) in [
      ("services", "\"nomad_service\" in value", "service", "${value.nomad_service}"),
      ("tasks", "\"nomad_service\" not in value", "role", "nomad-${value.nomad_namespace}-tasks"),
    ] {
      let exists = rules.contains { $0["Selector"] == .string(selector) && $0["BindType"] == .string(type) }
      let rule: JSONObject = [
        "AuthMethod": .string(method), "Description": .string("Serai \(subject)"), "Selector": .string(selector),
        "BindType": .string(type), "BindName": .string(name),
      ]
      try await create("binding-rule", rule, "the binding rule for \(subject)", unless: exists)
    }
    let reading = ["node", "service", "key"].map { "\($0)_prefix \"\" {\n  policy = \"read\"\n}\n" }.joined()
    try await create(
      "policy", ["Name": .string(policy), "Description": "What Serai's templates read", "Rules": .string(reading)],
      "the policy \"\(policy)\"", unless: try await find(policy, in: "policies") != nil)
    try await create(
      "role", ["Name": .string(role), "Description": "Serai tasks", "Policies": [["Name": .string(policy)]]],
      "the role \"\(role)\"", unless: try await find(role, in: "roles") != nil)
  }

  func destroy() async throws(ConsulError) {
    let objects: [(kind: String, name: String, id: String?)] = [
      ("role", role, try await find(role, in: "roles")?["ID"]?.stringValue),
      ("policy", policy, try await find(policy, in: "policies")?["ID"]?.stringValue),
      // Its binding rules and tokens go with it.
      ("auth-method", method, try await find(method, in: "auth-methods").map { _ in method }),
    ]
    for (kind, name, id) in objects {
      if let id { try await client.send(.delete, "acl/\(kind)/\(id)") }
      terminal.print("\(id == nil ? "Found no" : "Deleted the") \(kind.replacing("-", with: " ")) \"\(name)\"")
    }
  }

  private func ensureMethod(algorithms: [JSONValue]) async throws(ConsulError) {
    var claims = JSONObject()
    for name in ["consul_namespace", "nomad_job_id", "nomad_namespace", "nomad_service", "nomad_task"] {
      claims[name] = .string(name)
    }
    var config: JSONObject = [
      "JWKSURL": .string(keysURL), "BoundAudiences": ["consul.io"], "JWTSupportedAlgs": .array(algorithms),
      "ClaimMappings": .object(claims),
    ]
    config["JWKSCACert"] = keysCA.map(JSONValue.string)
    let body: JSONObject = [
      "Name": .string(method), "Type": "jwt", "Description": "Serai's workload identities", "Config": .object(config),
    ]
    let exists = try await find(method, in: "auth-methods") != nil
    try await client.send(.put, exists ? "acl/auth-method/\(method)" : "acl/auth-method", body: JSON.encode(body))
    terminal.print("\(exists ? "Updated" : "Created") the auth method \"\(method)\"")
  }

  private func create(_ kind: String, _ body: JSONObject, _ title: String, unless exists: Bool)
    async throws(ConsulError)
  {
    if !exists { try await client.send(.put, "acl/" + kind, body: JSON.encode(body)) }
    terminal.print("\(exists ? "Kept" : "Created") \(title)")
  }

  private func find(_ name: String, in kinds: String) async throws(ConsulError) -> JSONValue? {
    try await list(kinds).first { $0["Name"] == .string(name) }
  }

  private func list(_ kinds: String) async throws(ConsulError) -> [JSONValue] {
    do throws(ConsulError) { return try await client.send(.get, "acl/" + kinds).decoded() } catch {
      guard error.status == 401 || error.status == 403 else { throw error }
      throw ConsulError("\(error): enable ACLs in Consul, and set CONSUL_HTTP_TOKEN to a token with acl:write")
    }
  }
}
