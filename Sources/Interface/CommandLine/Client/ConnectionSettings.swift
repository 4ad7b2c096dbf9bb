/// Which agent to ask and as whom: flags first, then the environment, then defaults.
struct ConnectionSettings: Sendable {
  static let defaultAddress: String = "http://127.0.0.1:4646"

  var address: String = defaultAddress
  /// `address` and the agents that may stand in for it; nil if there are none.
  var agents: AgentList?
  var region: String?
  var namespace: String?
  var token: String?
  var caCertificate: String?
  var caPath: String?
  var clientCertificate: String?
  var clientKey: String?
  var tlsServerName: String?
  var tlsSkipVerify = false
  /// `user:password` for basic authentication.
  var httpAuth: String?

  init(parsed: ParsedArguments, environment: (String) -> String?) {
    func setting(_ flag: String, _ variable: String) -> String? {
      if let value = parsed.value(flag) { return value }
      guard let value = environment(variable), !value.isEmpty else { return nil }
      return value
    }
    let given: String? = setting("address", "NOMAD_ADDR")
    let listed: String = parsed.value("address") == nil ? environment("SERAI_ADDRS") ?? "" : ""
    address = given ?? AgentList.addresses(in: listed).first ?? address
    agents = AgentList(listed, preferring: given)
    while address.hasSuffix("/"), !address.hasPrefix("unix://") { address.removeLast() }
    region = setting("region", "NOMAD_REGION")
    namespace = setting("namespace", "NOMAD_NAMESPACE")
    token = setting("token", "NOMAD_TOKEN")
    caCertificate = setting("ca-cert", "NOMAD_CACERT")
    caPath = setting("ca-path", "NOMAD_CAPATH")
    clientCertificate = setting("client-cert", "NOMAD_CLIENT_CERT")
    clientKey = setting("client-key", "NOMAD_CLIENT_KEY")
    tlsServerName = setting("tls-server-name", "NOMAD_TLS_SERVER_NAME")
    let skip = environment("NOMAD_SKIP_VERIFY")?.lowercased()
    tlsSkipVerify = parsed.has("tls-skip-verify") || parsed.has("insecure") || skip == "true" || skip == "1"
    httpAuth = environment("NOMAD_HTTP_AUTH").flatMap { $0.isEmpty ? nil : $0 }
  }
}
