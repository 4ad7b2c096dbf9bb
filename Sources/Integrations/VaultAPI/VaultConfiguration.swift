public import Codec
internal import HTTP
internal import Net

/// How one Vault cluster is reached: an agent's `vault` block, or the environment of `serai setup vault`.
public struct VaultConfiguration: Record {
  /// What jobs call the cluster.
  public var name: String = "default"
  /// A URL, or `unix:///path`.
  public var address: String = "https://vault.service.consul:8200"
  /// The namespace of tasks that name none.
  public var namespace: String = ""
  /// The role of tasks that name none; empty for the auth method's default.
  public var role: String = ""
  /// Where the JWT auth method is mounted.
  public var authPath: String = "jwt-nomad"
  /// A PEM file of authorities to trust instead of the system's.
  public var caFile: String = ""
  /// A directory of such files.
  public var caPath: String = ""
  /// The client certificate.
  public var certificateFile: String = ""
  /// Its key.
  public var keyFile: String = ""
  /// The name in Vault's certificate, if it is not the address' host.
  public var serverName: String = ""
  /// Believe any certificate.
  public var skipsVerification: Bool = false
  /// The longest pause between two attempts to log in or to renew a token.
  public var retryInterval: Nanoseconds = .seconds(8)

  /// The documented defaults.
  public init() {}

  /// The defaults, with what Vault's usual environment variables say.
  public init(environment: (String) -> String?) {
    let texts: [(String, WritableKeyPath<Self, String>)] = [
      ("ADDR", \.address), ("NAMESPACE", \.namespace), ("CACERT", \.caFile), ("CAPATH", \.caPath),
      ("CLIENT_CERT", \.certificateFile), ("CLIENT_KEY", \.keyFile), ("TLS_SERVER_NAME", \.serverName),
    ]
    for (stem, field) in texts {
      if let value = environment("VAULT_" + stem), !value.isEmpty { self[keyPath: field] = value }
    }
    if caFile.isEmpty, let certificates = environment("VAULT_CACERT_BYTES"), !certificates.isEmpty {
      caFile = HTTPClientConfiguration.TLS.file(holding: certificates) ?? ""
    }
    skipsVerification = ["1", "t", "true"].contains(environment("VAULT_SKIP_VERIFY")?.lowercased())
  }

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Name", &name)
    v.field(2, "Addr", &address)
    v.field(3, "Namespace", &namespace)
    v.field(4, "Role", &role)
    v.field(5, "JWTAuthBackendPath", &authPath)
    v.field(6, "TLSCaFile", &caFile)
    v.field(7, "TLSCaPath", &caPath)
    v.field(8, "TLSCertFile", &certificateFile)
    v.field(9, "TLSKeyFile", &keyFile)
    v.field(10, "TLSServerName", &serverName)
    v.field(11, "TLSSkipVerify", &skipsVerification)
    v.field(12, "ConnectionRetryIntv", &retryInterval)
  }

  /// The URL that paths are appended to, and the settings of the HTTP client.
  func connection() throws(VaultError) -> (base: String, settings: HTTPClientConfiguration) {
    guard URLParts(address).scheme != nil, let parsed = try? HTTPAddress(parsing: address) else {
      throw VaultError("\"\(address)\" is no address of Vault: write a URL such as https://vault.example.com:8200")
    }
    func given(_ text: String) -> String? { text.isEmpty ? nil : text }
    var settings = HTTPClientConfiguration()
    settings.unixSocketPath = parsed.unixSocketPath
    (settings.tls.caFile, settings.tls.caPath) = (given(caFile), given(caPath))
    (settings.tls.certificateFile, settings.tls.keyFile) = (given(certificateFile), given(keyFile))
    (settings.tls.serverName, settings.tls.skipVerify) = (given(serverName), skipsVerification)
    return (parsed.base, settings)
  }
}
