public import Codec
internal import HTTP
internal import Linux

/// One `consul` block of the agent: how a cluster is reached, and what the agent does there.
public struct ConsulConfiguration: Record {
  /// What jobs call the cluster.
  public var name: String = Self.defaultName
  /// A block that is not counts as absent.
  public var isEnabled: Bool = true
  /// `host:port`, a URL or `unix:///path`.
  public var address: String = "127.0.0.1:8500"
  /// `user:password` for basic authentication.
  public var auth: String = ""
  /// The agent's own ACL token.
  public var token: String = ""
  /// Whether an address without a scheme speaks HTTPS.
  public var usesTLS: Bool = false
  /// Whether Consul's certificate is verified.
  public var verifiesTLS: Bool = true
  /// Authorities to trust instead of the system's.
  public var caFile: String = ""
  /// A directory of such files.
  public var caPath: String = ""
  /// The agent's certificate.
  public var certificateFile: String = ""
  /// Its key.
  public var keyFile: String = ""
  /// Expected in Consul's certificate instead of the address's host.
  public var tlsServerName: String = ""
  /// Consul's gRPC port, as `host:port` or `unix:///path`; empty for the port that Consul names, on the host of `address`.
  public var grpcAddress: String = ""
  /// The CA of that port's certificate; empty if it has no TLS.
  public var grpcCAFile: String = ""
  /// Whether tasks that join the mesh themselves get the agent's TLS settings and files.
  public var sharesTLS: Bool = true
  /// The Consul Enterprise namespace of the agent, and of jobs that name none.
  public var namespace: String = ""
  /// Of a request that does not wait for news; a Go duration.
  public var timeout: String = "5s"
  /// Whether the agent registers itself.
  public var advertises: Bool = true
  /// Whether its checks go to the advertised addresses instead of the bound ones.
  public var checksUseAdvertise: Bool = false
  /// Of the agent's own services.
  public var tags: [String] = []
  /// Whether a client looks for servers in the catalog.
  public var clientJoins: Bool = true
  /// The clients' service.
  public var clientServiceName: String = "nomad-client"
  /// Its check.
  public var clientHTTPCheckName: String = "Nomad Client HTTP Check"
  /// Of that check.
  public var clientFailuresBeforeCritical: Int = 0
  /// Of that check.
  public var clientFailuresBeforeWarning: Int = 0
  /// Whether a server without a leader looks for others in the catalog.
  public var serverJoins: Bool = true
  /// The servers' service.
  public var serverServiceName: String = "nomad"
  /// The check of the HTTP port.
  public var serverHTTPCheckName: String = "Nomad Server HTTP Check"
  /// The check of the RPC port.
  public var serverRPCCheckName: String = "Nomad Server RPC Check"
  /// The check of the gossip port.
  public var serverSerfCheckName: String = "Nomad Server Serf Check"
  /// Of those checks.
  public var serverFailuresBeforeCritical: Int = 0
  /// Of those checks.
  public var serverFailuresBeforeWarning: Int = 0
  /// The auth method with which services log in.
  public var serviceAuthMethod: String = "nomad-workloads"
  /// The auth method with which tasks log in.
  public var taskAuthMethod: String = "nomad-workloads"
  /// The identity that servers give to services without one.
  public var serviceIdentity: ConsulIdentityDefaults?
  /// The identity that servers give to tasks with a `consul` block.
  public var taskIdentity: ConsulIdentityDefaults?

  /// Every field at its default.
  public init() {}

  /// The name of the cluster that a block or a job means when it names none.
  public static let defaultName: String = "default"

  /// The defaults, with what Consul's usual environment variables say. Those of a cluster other than the default one
  /// end in `_<name>`.
  /// - Throws: when `CONSUL_HTTP_TOKEN_FILE` can't be read.
  public init(name: String = defaultName, environment: (String) -> String?) throws(ConsulError) {
    self.name = name
    func variable(_ stem: String) -> String? {
      environment("CONSUL_" + stem + (name == Self.defaultName ? "" : "_" + name)).flatMap { $0.isEmpty ? nil : $0 }
    }
    let texts: [(String, WritableKeyPath<Self, String>)] = [
      ("HTTP_ADDR", \.address), ("HTTP_AUTH", \.auth), ("HTTP_TOKEN", \.token), ("CACERT", \.caFile),
      ("CAPATH", \.caPath), ("CLIENT_CERT", \.certificateFile), ("CLIENT_KEY", \.keyFile),
      ("TLS_SERVER_NAME", \.tlsServerName), ("NAMESPACE", \.namespace), ("GRPC_ADDR", \.grpcAddress),
      ("GRPC_CACERT", \.grpcCAFile),
    ]
    for (stem, field) in texts { self[keyPath: field] = variable(stem) ?? self[keyPath: field] }
    usesTLS = ["1", "t", "true"].contains(variable("HTTP_SSL")?.lowercased())
    verifiesTLS = !["0", "f", "false"].contains(variable("HTTP_SSL_VERIFY")?.lowercased())
    guard let path = variable("HTTP_TOKEN_FILE") else { return }
    do {
      token = try TextFile.decode(Files.read(path)).filter { !$0.isWhitespace }
    } catch {
      throw ConsulError("CONSUL_HTTP_TOKEN_FILE: \(error)")
    }
  }

  /// Whether `address` is one of HTTPS.
  public var isHTTPS: Bool { address.hasPrefix("https://") || usesTLS && !address.hasPrefix("http://") }

  /// What keeps the block from working, each beginning with the option's name.
  public var problems: [String] {
    var problems: [String] = []
    if !address.contains("{{"), (try? HTTPAddress(parsing: address)) == nil {
      problems.append("address: \"\(address)\" is not host:port, an http or https URL, or unix:///path")
    }
    if !grpcAddress.isEmpty, !grpcAddress.contains("{{"), (try? HTTPAddress(parsing: grpcAddress)) == nil {
      problems.append("grpc_address: \"\(grpcAddress)\" is not host:port or unix:///path")
    }
    if (Nanoseconds(parsing: timeout) ?? .zero) <= .zero {
      problems.append("timeout: \"\(timeout)\" is not a duration such as 5s")
    }
    if certificateFile.isEmpty != keyFile.isEmpty { problems.append("cert_file and key_file must be set together") }
    if token.utf8.contains(where: { $0 < 0x20 }) { problems.append("token: it contains a control character") }
    return problems
  }

  /// Each field once, with its name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Name", &name)
    v.field(2, "Enabled", &isEnabled)
    v.field(3, "Addr", &address)
    v.field(4, "Auth", &auth)
    v.field(5, "Token", &token)
    v.field(6, "EnableSSL", &usesTLS)
    v.field(7, "VerifySSL", &verifiesTLS)
    v.field(8, "CAFile", &caFile)
    v.field(9, "CAPath", &caPath)
    v.field(10, "CertFile", &certificateFile)
    v.field(11, "KeyFile", &keyFile)
    v.field(12, "TLSServerName", &tlsServerName)
    v.field(13, "Namespace", &namespace)
    v.field(14, "Timeout", &timeout)
    v.field(15, "AutoAdvertise", &advertises)
    v.field(16, "ChecksUseAdvertise", &checksUseAdvertise)
    v.field(17, "Tags", &tags)
    v.field(18, "ClientAutoJoin", &clientJoins)
    v.field(19, "ClientServiceName", &clientServiceName)
    v.field(20, "ClientHTTPCheckName", &clientHTTPCheckName)
    v.field(21, "ClientFailuresBeforeCritical", &clientFailuresBeforeCritical)
    v.field(22, "ClientFailuresBeforeWarning", &clientFailuresBeforeWarning)
    v.field(23, "ServerAutoJoin", &serverJoins)
    v.field(24, "ServerServiceName", &serverServiceName)
    v.field(25, "ServerHTTPCheckName", &serverHTTPCheckName)
    v.field(26, "ServerRPCCheckName", &serverRPCCheckName)
    v.field(27, "ServerSerfCheckName", &serverSerfCheckName)
    v.field(28, "ServerFailuresBeforeCritical", &serverFailuresBeforeCritical)
    v.field(29, "ServerFailuresBeforeWarning", &serverFailuresBeforeWarning)
    v.field(30, "ServiceIdentityAuthMethod", &serviceAuthMethod)
    v.field(31, "TaskIdentityAuthMethod", &taskAuthMethod)
    v.field(32, "ServiceIdentity", &serviceIdentity)
    v.field(33, "TaskIdentity", &taskIdentity)
    v.field(130, "GRPCAddr", &grpcAddress)
    v.field(131, "GRPCCAFile", &grpcCAFile)
    v.field(132, "ShareSSL", &sharesTLS)
  }
}

/// A `service_identity` or `task_identity` block.
public struct ConsulIdentityDefaults: Record {
  /// The `aud` claim.
  public var audience: [String] = []
  /// Zero for no expiry.
  public var ttl: Nanoseconds = .zero
  /// Whether the task gets the identity in its environment.
  public var env: Bool = false
  /// Whether the task gets it in a file.
  public var file: Bool = false
  /// Where that file is; empty for the usual place.
  public var filepath: String = ""

  /// Every field at its default.
  public init() {}

  /// Each field once, with its name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Audience", &audience)
    v.field(2, "TTL", &ttl)
    v.field(3, "Env", &env)
    v.field(4, "File", &file)
    v.field(5, "Filepath", &filepath)
  }
}
