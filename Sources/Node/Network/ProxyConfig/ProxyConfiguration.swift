// The file that a client writes and `serai-proxy` follows. A running proxy outlives an upgrade of its agent, so fields are only
// ever added.

public import Codec

/// All that a proxy knows.
public struct ProxyConfiguration: Record {
  /// The service whose certificate it shows as a caller.
  public var service: String = ""
  /// Whom it trusts.
  public var roots: MeshRoots = MeshRoots()
  /// By service: its own, those that a terminating gateway stands in for, and the callers of its upstreams.
  public var certificates: [String: MeshCertificate] = [:]
  /// Where the mesh reaches it; nil for an ingress gateway.
  public var inbound: ProxyInbound?
  /// Where plain connections enter the mesh.
  public var upstreams: [ProxyUpstream] = []
  /// HTTP paths that are open without a certificate.
  public var exposed: [ProxyExposure] = []
  /// Where it serves its metrics to Prometheus.
  public var metrics: MeshAddress?
  /// How long a caller may take for its handshake, or for its request to an exposed path.
  public var handshakeTimeout: Nanoseconds = .seconds(10)
  /// The allocation is stopping: callers that can try another instance are told to.
  public var isLeaving: Bool = false

  /// Every field at its default.
  public init() {}

  /// The service whose certificate it shows to an upstream.
  public func caller(of upstream: ProxyUpstream) -> String { upstream.caller.isEmpty ? service : upstream.caller }

  /// Its name in the task's secrets directory.
  public static let fileName: String = "proxy.json"
  /// Where the proxy finds it.
  public static let path: String = "/secrets/" + fileName

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Service", &service)
    v.field(2, "Roots", &roots)
    v.field(3, "Certificates", &certificates)
    v.field(4, "Inbound", &inbound)
    v.field(5, "Upstreams", &upstreams)
    v.field(6, "Exposed", &exposed)
    v.field(7, "Metrics", &metrics)
    v.field(8, "HandshakeTimeout", &handshakeTimeout)
    v.field(9, "IsLeaving", &isLeaving)
  }
}

/// The listener for mutual TLS.
public struct ProxyInbound: Record {
  /// Where it listens.
  public var address: MeshAddress = MeshAddress()
  /// One for a sidecar. A terminating gateway chooses among its own by the name that the caller sends (SNI).
  public var services: [ProxyService] = []
  /// How long connecting to a service may take.
  public var connectTimeout: Nanoseconds = .seconds(5)

  /// Every field at its default.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Address", &address)
    v.field(2, "Services", &services)
    v.field(3, "ConnectTimeout", &connectTimeout)
  }
}

/// A service behind a proxy.
public struct ProxyService: Record {
  /// Its name in the mesh.
  public var name: String = ""
  /// Where its programs listen.
  public var targets: [MeshAddress] = []
  /// Who may call it.
  public var intentions: MeshIntentions = MeshIntentions()
  /// Set if they expect TLS.
  public var tls: ProxyTargetTLS?
  /// Tried when no target answers. The connection comes from the first target's address, which is one of the proxy's own.
  public var fallback: MeshAddress?

  /// Every field at its default.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Name", &name)
    v.field(2, "Targets", &targets)
    v.field(3, "Intentions", &intentions)
    v.field(4, "TLS", &tls)
    v.field(226, "Fallback", &fallback, .omitEmpty)
  }
}

/// How a terminating gateway speaks TLS to a service outside the mesh. The paths are the task's.
public struct ProxyTargetTLS: Record {
  /// PEM of the CA of the service's certificate.
  public var caFile: String = ""
  /// PEM of the gateway's certificate; empty for none.
  public var certificateFile: String = ""
  /// PEM of its key.
  public var keyFile: String = ""
  /// The name that is sent, and that the certificate must have; empty to check the CA only.
  public var serverName: String = ""

  /// Every field at its default.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "CAFile", &caFile)
    v.field(2, "CertificateFile", &certificateFile)
    v.field(3, "KeyFile", &keyFile)
    v.field(4, "ServerName", &serverName)
  }
}

/// A plain listener that leads to a service of the mesh.
public struct ProxyUpstream: Record {
  /// The service.
  public var service: String = ""
  /// Its datacenter; empty for the caller's.
  public var datacenter: String = ""
  /// Where the proxy listens, unless on `socketPath`.
  public var address: MeshAddress = MeshAddress()
  /// A Unix socket to listen on.
  public var socketPath: String = ""
  /// Its permissions.
  public var socketMode: Int = 0o666
  /// The healthy instances.
  public var instances: [MeshAddress] = []
  /// How long a caller waits for an instance, retries included.
  public var connectTimeout: Nanoseconds = .seconds(5)
  /// Whether callers speak TLS to the listener, which shows the proxy's certificate and asks for none.
  public var servesTLS: Bool = false
  /// How many connections may be open; 0 for any number.
  public var maxConnections: Int = 0
  /// The service whose certificate the proxy shows to this one; empty for its own.
  public var caller: String = ""
  /// Whether connections are refused until the service has had an instance. Start scripts take an open port for a ready service.
  public var opensWithInstance: Bool = false

  /// Every field at its default.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Service", &service)
    v.field(2, "Datacenter", &datacenter)
    v.field(3, "Address", &address)
    v.field(4, "SocketPath", &socketPath)
    v.field(5, "SocketMode", &socketMode)
    v.field(6, "Instances", &instances)
    v.field(7, "ConnectTimeout", &connectTimeout)
    v.field(8, "ServesTLS", &servesTLS)
    v.field(9, "MaxConnections", &maxConnections)
    v.field(225, "Caller", &caller, .omitEmpty)
    v.field(227, "OpensWithInstance", &opensWithInstance, .omitEmpty)
  }
}

/// A plain listener that lets requests for some paths through.
public struct ProxyExposure: Record {
  /// Where it listens.
  public var address: MeshAddress = MeshAddress()
  /// Where the program listens.
  public var target: MeshAddress = MeshAddress()
  /// The whole paths, without a query.
  public var paths: [String] = []
  /// HTTP/2 without TLS instead of HTTP/1.
  public var isHTTP2: Bool = false

  /// Every field at its default.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Address", &address)
    v.field(2, "Target", &target)
    v.field(3, "Paths", &paths)
    v.field(4, "IsHTTP2", &isHTTP2)
  }
}
