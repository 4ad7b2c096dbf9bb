internal import Codec
internal import HTTP
internal import Linux
internal import VaultAPI

/// The commands that talk to Vault.
let vaultCommands: [Command] = [
  Command(
    path: ["setup", "vault"], summary: "Configure Vault to accept workload identities",
    details: """
      Creates the JWT auth method "jwt-nomad", and a role and a policy called
      "nomad-workloads" that let each job read secret/data/<namespace>/<job>.
      A role or policy that exists is left as it is.

      Vault is reached by VAULT_ADDR, VAULT_TOKEN (or ~/.vault-token),
      VAULT_NAMESPACE, VAULT_CACERT, VAULT_CAPATH, VAULT_CLIENT_CERT,
      VAULT_CLIENT_KEY, VAULT_TLS_SERVER_NAME and VAULT_SKIP_VERIFY.
      """,
    flags: [
      .value("jwks-url", "url", "Where Vault fetches the signing keys. Default: \(VaultSetup.defaultKeysURL)."),
      .value("jwks-ca-file", "path", "A PEM file with the CA of that URL's certificate.", completion: .files),
      .value("kv-path", "mount", "The mount of the KV engine that the policy lets jobs read. Default: secret."),
      .bool("check", "Ask the servers whether all jobs and nodes use workload identities, and change nothing."),
      .bool("destroy", "Remove the auth method, its roles and the policy."),
      .bool("y", "Do not ask for confirmation."),
      verboseFlag,
    ] + readFlags
  ) { invocation in
    if invocation.has("check") { return try checkIdentities(invocation) }
    if invocation.has("json") || invocation.parsed.value("t") != nil { throw UsageError("-json and -t are for -check") }
    let setup = try VaultSetup(invocation)
    return try invocation.has("destroy") ? setup.destroy() : setup.create()
  }
]

private func checkIdentities(_ invocation: Invocation) throws -> Int32 {
  let path: String = "/v1/operator/upgrade-check/vault-workload-identity"
  guard let answer = try invocation.fetch(JSONObject.self, path) else { return 0 }
  let open: [String] = answer.members.filter { $0.value.arrayValue?.isEmpty == false }.map(\.key)
  guard open.isEmpty else {
    throw CommandFailure("The cluster has \(open.joined(separator: ", ")): see them with -json")
  }
  invocation.terminal.print("The cluster is ready: all tasks log in to Vault with workload identities.")
  return 0
}

private struct VaultSetup {
  static let defaultKeysURL: String = "http://localhost:4646/.well-known/jwks.json"
  private static let method: String = "jwt-nomad"
  /// Of the role and of the policy.
  private static let name: String = "nomad-workloads"
  private static let policyPath: String = "sys/policies/acl/" + name

  private let invocation: Invocation
  private let client: VaultClient
  private let token: String
  private var terminal: Terminal { invocation.terminal }

  init(_ invocation: Invocation) throws {
    func variable(_ name: String) -> String { invocation.environment["VAULT_" + name] ?? "" }
    var configuration: VaultConfiguration = VaultConfiguration { invocation.environment[$0] }
    if variable("ADDR").isEmpty { configuration.address = "https://127.0.0.1:8200" }
    // `vault login` leaves its token there.
    let saved = invocation.environment["HOME"].flatMap { try? LocalFile.text($0 + "/.vault-token") } ?? ""
    token = (variable("TOKEN").isEmpty ? saved : variable("TOKEN")).filter { !$0.isWhitespace }
    guard !token.isEmpty else {
      throw CommandFailure("no Vault token: set VAULT_TOKEN to one that may manage auth methods and policies")
    }
    self.invocation = invocation
    client = try VaultClient(configuration)
  }

  func create() throws -> Int32 {
    let mount: String = (invocation.parsed.value("kv-path") ?? "secret").split(separator: "/").joined(separator: "/")
    // Quotes, braces and wildcards would change what the policy grants.
    guard !mount.isEmpty, mount.allSatisfy({ $0.isLetter || $0.isNumber || "/-_.".contains($0) }) else {
      throw UsageError("-kv-path must be a path of letters, digits and /-_.")
    }
    let url = invocation.parsed.value("jwks-url")
    var settings: JSONObject = [
      "jwks_url": .string(url ?? Self.defaultKeysURL), "jwt_supported_algs": ["RS256", "EdDSA"],
      "default_role": .string(Self.name),
    ]
    if let path = invocation.parsed.value("jwks-ca-file") { settings["jwks_ca_pem"] = .string(try authority(at: path)) }
    guard agrees("Create the auth method \"\(Self.method)\" and the role and policy \"\(Self.name)\"") else { return 1 }
    if try accessor() == nil { try send(.post, "sys/auth/" + Self.method, ["type": "jwt"]) }
    let path = "auth/\(Self.method)/config"
    if try url != nil || settings["jwks_ca_pem"] != nil || send(.get, path) == nil {
      do { try send(.post, path, settings) } catch let error as VaultError where error.status == 400 {
        throw CommandFailure(
          "\(error)\nVault must be able to fetch \(url ?? Self.defaultKeysURL): start the servers, or name another "
            + "address with -jwks-url. Vault shows no client certificate: for agents with verify_https_client, as those of "
            + "`setup cluster`, name a proxy that has one")
      }
      terminal.print("Configured the auth method \"\(Self.method)\" with the keys at \(url ?? Self.defaultKeysURL).")
    } else {
      terminal.print("The auth method \"\(Self.method)\" is configured already.")
    }
    guard let accessor = try accessor() else { throw CommandFailure("Vault does not list the new auth method") }
    try ensure("policy", at: Self.policyPath, ["policy": .string(Self.policy(accessor: accessor, mount: mount))])
    try ensure("role", at: "auth/\(Self.method)/role/\(Self.name)", Self.role)
    let namespace: Printed =
      client.configuration.namespace.isEmpty ? "" : "  namespace = \"\(client.configuration.namespace)\"\n"
    terminal.print(
      """

      Add this to the configuration of every server and client, and restart them:

      vault {
        enabled = true
        address = "\(client.configuration.address)"
      \(namespace)
        default_identity {
          aud = ["vault.io"]
          ttl = "1h"
        }
      }
      """)
    return 0
  }

  func destroy() throws -> Int32 {
    guard agrees("Remove the auth method \"\(Self.method)\", revoking its tokens, and the policy \"\(Self.name)\"")
    else {
      return 1
    }
    try send(.delete, "sys/auth/" + Self.method)
    try send(.delete, Self.policyPath)
    terminal.print("Removed the auth method \"\(Self.method)\" and the policy \"\(Self.name)\".")
    return 0
  }

  private func agrees(_ action: String) -> Bool {
    if invocation.has("y") || confirm("\(action) in Vault at \(client.configuration.address)? [y/N] ", terminal) {
      return true
    }
    terminal.printError("Nothing was changed. Use -y to run without being asked.")
    return false
  }

  private func authority(at path: String) throws -> String {
    let text = try LocalFile.text(path)
    guard text.contains("-----BEGIN CERTIFICATE-----") else {
      throw CommandFailure("\(path) has no PEM certificate: -jwks-ca-file takes the CA's certificate")
    }
    return text
  }

  @discardableResult private func send(_ method: HTTPMethod, _ path: String, _ body: JSONObject? = nil) throws
    -> VaultResponse?
  {
    try client.perform(VaultRequest(method, path, body: body, token: token))
  }

  /// The id by which policies refer to the auth method; nil if it is not mounted.
  private func accessor() throws -> String? {
    try send(.get, "sys/auth")?.data[Self.method + "/"]?["accessor"]?.stringValue
  }

  private func ensure(_ kind: String, at path: String, _ body: JSONObject) throws {
    guard try send(.get, path) == nil else { return terminal.print("The \(kind) \"\(Self.name)\" exists already.") }
    try send(.post, path, body)
    terminal.print("Created the \(kind) \"\(Self.name)\".")
  }

  private static let role: JSONObject = [
    "role_type": "jwt", "bound_audiences": ["vault.io"],
    // Vault keeps one alias, and so one set of metadata, for each value of the user claim. With the job's id alone, jobs of
    // the same name in different namespaces would overwrite each other's and read each other's secrets.
    "user_claim": "sub",
    "claim_mappings": [
      "nomad_namespace": "nomad_namespace", "nomad_job_id": "nomad_job_id", "nomad_task": "nomad_task",
    ],
    "token_type": "service", "token_policies": [.string(name)], "token_period": "30m",
  ]

  private static func policy(accessor: String, mount: String) -> String {
    let metadata = "identity.entity.aliases.\(accessor).metadata"
    let own = "{{\(metadata).nomad_namespace}}/{{\(metadata).nomad_job_id}}"
    let rules = [("data/\(own)", "read"), ("data/\(own)/*", "read"), ("metadata/*", "list")]
    return rules.map { "path \"\(mount)/\($0.0)\" {\n  capabilities = [\"\($0.1)\"]\n}\n" }.joined(separator: "\n")
  }
}
