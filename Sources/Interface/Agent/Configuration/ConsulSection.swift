internal import Codec
internal import ConsulAPI
internal import Glibc
internal import HCL
internal import Model
internal import Server

/// The `consul` blocks: from files, flags and the environment to one configuration for each cluster.
enum ConsulSection {
  /// Where the `-consul-…` flags are put, until they are merged into the default cluster's block.
  static let flagsKey: String = "ConsulFlags"

  /// Nomad passes over names that it does not know in this block, so real files have some.
  static var schema: BlockSchema {
    BlockSchema(
      [
        string("name", "Name"), bool("enabled", "Enabled"), string("address", "Addr"),
        string("grpc_address", "GRPCAddr"),
        string("auth", "Auth"), string("token", "Token"), bool("ssl", "EnableSSL"), bool("verify_ssl", "VerifySSL"),
        bool("share_ssl", "ShareSSL"), string("ca_file", "CAFile"), string("ca_path", "CAPath"),
        string("tls_server_name", "TLSServerName"), string("grpc_ca_file", "GRPCCAFile"),
        string("cert_file", "CertFile"), string("key_file", "KeyFile"), string("namespace", "Namespace"),
        bool("auto_advertise", "AutoAdvertise"), bool("checks_use_advertise", "ChecksUseAdvertise"),
        string("client_service_name", "ClientServiceName"), string("client_http_check_name", "ClientHTTPCheckName"),
        int("client_failures_before_critical", "ClientFailuresBeforeCritical"),
        int("client_failures_before_warning", "ClientFailuresBeforeWarning"),
        bool("client_auto_join", "ClientAutoJoin"),
        string("server_service_name", "ServerServiceName"), string("server_http_check_name", "ServerHTTPCheckName"),
        string("server_rpc_check_name", "ServerRPCCheckName"), string("server_serf_check_name", "ServerSerfCheckName"),
        int("server_failures_before_critical", "ServerFailuresBeforeCritical"),
        int("server_failures_before_warning", "ServerFailuresBeforeWarning"),
        bool("server_auto_join", "ServerAutoJoin"),
        bool("allow_unauthenticated", "AllowUnauthenticated"), strings("tags", "Tags"), string("timeout", "Timeout"),
        string("service_auth_method", "ServiceIdentityAuthMethod"),
        string("task_auth_method", "TaskIdentityAuthMethod"),
        bool("use_identity", "UseIdentity"), one("service_identity", "ServiceIdentity") { identitySchema },
        one("task_identity", "TaskIdentity") { identitySchema },
      ], open: true)
  }

  private static var identitySchema: BlockSchema {
    BlockSchema([
      strings("aud", "Audience"), duration("ttl", "TTL"), bool("env", "Env"), bool("file", "File"),
      string("filepath", "Filepath"), stringMap("extra_claims", "ExtraClaims"),
    ])
  }

  /// Leaves one block for each enabled cluster: the environment, then its blocks in order, then the flags. An empty text
  /// or a timeout of zero replaces nothing. There is a default cluster if a block, a flag or `CONSUL_HTTP_ADDR` asks for one.
  /// - Parameter hasIdentities: `-dev-consul`.
  static func resolve(
    _ object: inout JSONObject, hasIdentities: Bool = false,
    environment: (String) -> String? = { getenv($0).map { String(cString: $0) } }
  ) throws(ConfigurationError) {
    var blocks = (object["Consuls"]?.arrayValue ?? []).compactMap(\.objectValue)
    if environment("CONSUL_HTTP_ADDR")?.isEmpty == false { blocks.insert(JSONObject(), at: 0) }
    if hasIdentities {
      let identity: JSONValue = ["Audience": ["consul.io"], "TTL": .int(Nanoseconds.hours(1).count)]
      blocks.insert(["ServiceIdentity": identity, "TaskIdentity": identity], at: 0)
    }
    if let flags = object[flagsKey]?.objectValue { blocks.append(flags) }
    object[flagsKey] = nil
    var clusters: [String: JSONObject] = [:]
    for var block in blocks {
      for (key, value) in block.members
      where value == "" || key == "Timeout" && Nanoseconds(parsing: value.stringValue ?? "") == .zero {
        block[key] = nil
      }
      let name = block["Name"]?.stringValue ?? ConsulConfiguration.defaultName
      do {
        let defaults = JSON.encode(try ConsulConfiguration(name: name, environment: environment))
        clusters[name] = merged(try clusters[name] ?? JSON.decode(JSONObject.self, from: defaults), with: block)
      } catch {
        throw ConfigurationError("consul: \(error)")
      }
    }
    let enabled = clusters.sorted { $0.key < $1.key }.map(\.value).filter { $0["Enabled"] != false }
    object["Consuls"] = enabled.isEmpty ? nil : .array(enabled.map(JSONValue.object))
  }

  /// The options that are set and do nothing, by their names in files: those that Nomad has dropped, and unknown ones.
  static func unusedOptions(in object: JSONObject) -> [String] {
    let used = (try? JSON.decode(JSONObject.self, from: JSON.encode(ConsulConfiguration())))?.keys ?? []
    let given = (object["Consuls"]?.arrayValue ?? []).flatMap { $0.objectValue?.keys ?? [] }
    // Nomad takes extra claims here, and gives them only to identities for Vault.
    let claims: [[String]] = [["ServiceIdentity", "ExtraClaims"], ["TaskIdentity", "ExtraClaims"]].filter { path in
      (object["Consuls"]?.arrayValue ?? []).contains { $0[path[0]]?[path[1]] != nil }
    }
    return (Set(given).subtracting(used).map { [$0] } + claims).map { "consul." + OptionNames.inFiles($0, schema) }
  }

  static func problems(of clusters: [ConsulConfiguration]) -> [String] {
    clusters.flatMap { cluster in
      var problems = cluster.problems
      if !cluster.name.allSatisfy({ $0.isASCII && ($0.isLetter || $0.isNumber || $0 == "-" || $0 == "_") }) {
        problems.append("name: \"\(cluster.name)\" may have only letters, digits, - and _")
      }
      for (option, identity) in [
        ("service_identity", cluster.serviceIdentity), ("task_identity", cluster.taskIdentity),
      ] {
        if let identity, identity.ttl < .zero { problems.append("\(option).ttl must not be negative") }
        if let problem = identity?.workloadIdentity.filepathProblem { problems.append("\(option).\(problem)") }
      }
      return problems.map { "consul.\($0)" }
    }
  }
}

extension ConsulConfiguration {
  /// As the API shows it.
  var redacted: ConsulConfiguration {
    var shown = self
    (shown.token, shown.auth) = (token.isEmpty ? "" : "<redacted>", auth.isEmpty ? "" : "<redacted>")
    return shown
  }

  /// What servers add to jobs.
  var identities: ConsulIdentities {
    ConsulIdentities(service: serviceIdentity?.workloadIdentity, task: taskIdentity?.workloadIdentity)
  }
}

extension ConsulIdentityDefaults {
  var workloadIdentity: WorkloadIdentity {
    var identity: WorkloadIdentity = WorkloadIdentity()
    (identity.audience, identity.ttl, identity.env) = (audience, ttl, env)
    (identity.file, identity.filepath) = (file || !filepath.isEmpty, filepath)
    return identity
  }
}
