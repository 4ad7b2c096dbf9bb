internal import Codec
internal import HTTP
internal import Linux

/// A Consul or a Vault whose status `operator debug` captures.
struct DebugNeighbour {
  /// Each flag with the variable that it overrides.
  private static let settings: [(flag: String, placeholder: String, help: String, variable: String)] = [
    ("consul-http-addr", "addr", "The address of a Consul agent.", "CONSUL_HTTP_ADDR"),
    ("consul-auth", "user:password", "Basic authentication for Consul.", "CONSUL_HTTP_AUTH"),
    ("consul-token", "token", "The token for Consul.", "CONSUL_HTTP_TOKEN"),
    ("consul-token-file", "path", "A file with that token.", "CONSUL_HTTP_TOKEN_FILE"),
    ("consul-ca-cert", "path", "The CA of Consul's certificate.", "CONSUL_CACERT"),
    ("consul-ca-path", "path", "A directory of such CAs.", "CONSUL_CAPATH"),
    ("consul-client-cert", "path", "The client certificate for Consul.", "CONSUL_CLIENT_CERT"),
    ("consul-client-key", "path", "The key of that certificate.", "CONSUL_CLIENT_KEY"),
    ("vault-address", "addr", "The address of Vault.", "VAULT_ADDR"),
    ("vault-token", "token", "The token for Vault.", "VAULT_TOKEN"),
    ("vault-ca-cert", "path", "The CA of Vault's certificate.", "VAULT_CACERT"),
    ("vault-ca-path", "path", "A directory of such CAs.", "VAULT_CAPATH"),
    ("vault-client-cert", "path", "The client certificate for Vault.", "VAULT_CLIENT_CERT"),
    ("vault-client-key", "path", "The key of that certificate.", "VAULT_CLIENT_KEY"),
  ]

  static let flags: [Flag] = settings.map {
    .value(
      $0.flag, $0.placeholder, "\($0.help) Overrides \($0.variable).",
      completion: $0.placeholder == "path" ? .files : .nothing)
  }

  /// What is asked, and the file for each answer.
  let pages: [(path: String, file: String)]
  private let base: String
  private let headers: HTTPHeaders
  private let configuration: HTTPClientConfiguration

  /// Those whose address a flag or the environment gives.
  static func named(by invocation: Invocation) throws -> [DebugNeighbour] {
    func value(_ flag: String) -> String? {
      let variable: String? = settings.first { $0.flag == flag }.flatMap { invocation.environment[$0.variable] }
      return (invocation.parsed.value(flag) ?? variable).flatMap { $0.isEmpty ? nil : $0 }
    }
    func neighbour(_ name: String, at address: String, _ headers: HTTPHeaders, _ paths: [String: String])
      -> DebugNeighbour
    {
      var configuration: HTTPClientConfiguration = HTTPClientConfiguration()
      (configuration.tls.caFile, configuration.tls.caPath) = (value(name + "-ca-cert"), value(name + "-ca-path"))
      configuration.tls.certificateFile = value(name + "-client-cert")
      configuration.tls.keyFile = value(name + "-client-key")
      let usesTLS: Bool = ["-ca-cert", "-ca-path", "-client-cert"].contains { value(name + $0) != nil }
      let base: String =
        ["http://", "https://"].contains(where: address.hasPrefix)
        ? address : (usesTLS ? "https://" : "http://") + address
      return DebugNeighbour(
        pages: paths.map { ($0.key, "\(name)-\($0.value).json") },
        base: base.hasSuffix("/") ? String(base.dropLast()) : base,
        headers: headers, configuration: configuration)
    }
    var found: [DebugNeighbour] = []
    if let address = value("consul-http-addr") {
      var headers: HTTPHeaders = [:]
      let token: String? = try value("consul-token") ?? value("consul-token-file").map { try LocalFile.text($0) }
      headers["X-Consul-Token"] = token?.filter { !$0.isWhitespace }
      headers["Authorization"] = value("consul-auth").map { "Basic " + Blob(Array($0.utf8)).base64 }
      let paths: [String: String] = [
        "status/leader": "leader", "agent/self": "agent-self", "agent/members": "agent-members",
        "agent/metrics": "agent-metrics", "agent/host": "agent-host",
      ]
      found.append(neighbour("consul", at: address, headers, paths))
    }
    if let address = value("vault-address") {
      var headers: HTTPHeaders = [:]
      headers["X-Vault-Token"] = value("vault-token")
      found.append(neighbour("vault", at: address, headers, ["sys/health": "sys-health"]))
    }
    return found
  }

  /// The body of the answer. A sealed Vault tells of itself with a status that is no success.
  func get(_ path: String) throws -> [UInt8] {
    let request: HTTPClientRequest = HTTPClientRequest(
      url: "\(base)/v1/\(path)", headers: headers, timeout: .seconds(10))
    let result: HTTPClient.Result = try HTTPClient.perform(request, configuration: configuration)
    guard result.status.isSuccess || result.body.first == UInt8(ascii: "{") else {
      throw APIError(request, result.status, result.body)
    }
    return result.body
  }
}
