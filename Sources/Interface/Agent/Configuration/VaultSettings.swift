internal import Codec
internal import Glibc
internal import Model
internal import VaultAPI

/// An agent's enabled `vault` blocks. Blocks with the same name are merged, the later over the earlier, and all
/// over the environment.
struct VaultSettings {
  /// What the client connects to.
  private(set) var clusters: [VaultConfiguration] = []
  /// What the server gives tasks to log in with, by the cluster's name.
  private(set) var identities: [String: WorkloadIdentity] = [:]
  private(set) var problems: [String] = []
  /// The options of the login by a server's own token, which workload identities have replaced.
  private(set) var withoutEffect: [String] = []

  init(_ blocks: [JSONObject], environment: (String) -> String? = { getenv($0).map { String(cString: $0) } }) {
    let defaults: VaultConfiguration = VaultConfiguration(environment: environment)
    var byName: [String: JSONObject] = [:]
    for var block in blocks {
      let name = block["Name"]?.stringValue.flatMap { $0.isEmpty ? nil : $0 } ?? "default"
      block["Name"] = .string(name)
      byName[name] = merged(byName[name] ?? JSONObject(), with: block)
    }
    for (name, block) in byName.sorted(by: { $0.key < $1.key }) where block["Enabled"] == true {
      do { try add(name, block, over: defaults) } catch { problems.append("vault \"\(name)\": \(error)") }
    }
  }

  private mutating func add(_ name: String, _ given: JSONObject, over environment: VaultConfiguration) throws {
    var block = given
    for key in block.keys where block[key] == "" { block[key] = nil }
    var defaults: VaultConfiguration = environment
    // A block that names its authorities trusts no others.
    if block["TLSCaFile"] != nil || block["TLSCaPath"] != nil { (defaults.caFile, defaults.caPath) = ("", "") }
    block = merged(try JSON.decode(JSONObject.self, from: JSON.encode(defaults)), with: block)
    let cluster = try JSON.decode(VaultConfiguration.self, from: JSON.encode(block))
    _ = try VaultClient(cluster)
    guard cluster.certificateFile.isEmpty == cluster.keyFile.isEmpty else {
      throw ConfigurationError(
        "cert_file and key_file (or VAULT_CLIENT_CERT and VAULT_CLIENT_KEY) must be set together")
    }
    var identity = try JSON.decode(
      WorkloadIdentity.self, from: JSON.encode(block["DefaultIdentity"] ?? ["TTL": Self.hour]))
    // The audience that `serai setup vault` binds its role to.
    if identity.audience.isEmpty { identity.audience = ["vault.io"] }
    guard identity.ttl == .zero || identity.ttl >= .seconds(1) else {
      throw ConfigurationError("default_identity.ttl is \(identity.ttl): it must be at least 1s")
    }
    if !identity.filepath.isEmpty { identity.file = true }
    if let problem = identity.filepathProblem { throw ConfigurationError("default_identity." + problem) }
    clusters.append(cluster)
    identities[name] = identity
    for (key, option) in [
      ("Token", "token"), ("TaskTokenTTL", "task_token_ttl"), ("AllowUnauthenticated", "allow_unauthenticated"),
    ]
    where block[key] != nil {
      withoutEffect.append("vault." + option)
    }
  }

  private static let hour: JSONValue = .int(Nanoseconds.hours(1).count)
}
