public import Codec

// Empty fields are left out: older versions of Consul refuse names that they don't know, even with empty values.

/// A service as it is registered with the local Consul agent.
public struct ConsulRegistration: Record {
  /// Unique on the Consul agent.
  public var id: String = ""
  /// The service's name.
  public var name: String = ""
  /// Empty for a plain service.
  public var kind: String = ""
  /// Labels that consumers select by.
  public var tags: [String] = []
  /// Where it is reached.
  public var address: String = ""
  /// 0 for none.
  public var port: Int = 0
  /// Its metadata.
  public var meta: [String: String] = [:]
  /// Further addresses by name.
  public var taggedAddresses: [String: ConsulAddress] = [:]
  /// Nil for Consul's defaults.
  public var weights: ConsulWeights?
  /// Whether others may change its tags.
  public var enableTagOverride: Bool = false
  /// Its health checks.
  public var checks: [ConsulCheckDefinition] = []
  /// Of a sidecar or a gateway.
  public var proxy: JSONObject?
  /// Of a native service of the mesh.
  public var connect: JSONObject?

  /// Every field at its default.
  public init() {}

  /// Whether Consul's record says the same, checks apart. Consul adds tagged addresses of its own.
  func matches(_ service: ConsulService) -> Bool {
    service.name == name && service.address == address && service.port == port && service.meta == meta
      && service.enableTagOverride == enableTagOverride && (enableTagOverride || service.tags == tags)
      && service.weights == weights ?? ConsulWeights()
      && taggedAddresses.allSatisfy { service.taggedAddresses[$0.key] == $0.value }
      && service.taggedAddresses.keys.allSatisfy { taggedAddresses[$0] != nil || Self.addedByConsul.contains($0) }
  }

  private static let addedByConsul: Set<String> = ["lan_ipv4", "lan_ipv6", "wan_ipv4", "wan_ipv6"]

  /// Each field once, with its name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "ID", &id, .omitEmpty)
    v.field(2, "Name", &name, .omitEmpty)
    v.field(3, "Kind", &kind, .omitEmpty)
    v.field(4, "Tags", &tags, .omitEmpty)
    v.field(5, "Address", &address, .omitEmpty)
    v.field(6, "Port", &port, .omitEmpty)
    v.field(7, "Meta", &meta, .omitEmpty)
    v.field(8, "TaggedAddresses", &taggedAddresses, .omitEmpty)
    v.field(9, "Weights", &weights, .omitEmpty)
    v.field(10, "EnableTagOverride", &enableTagOverride, .omitEmpty)
    v.field(11, "Checks", &checks, .omitEmpty)
    v.field(12, "Proxy", &proxy, .omitEmpty)
    v.field(13, "Connect", &connect, .omitEmpty)
  }
}

/// A health check of a `ConsulRegistration`. One of `http`, `tcp`, `grpc`, `ttl` and `aliasService` is set.
public struct ConsulCheckDefinition: Record {
  /// Set by `identify`.
  public var id: String = ""
  /// For people.
  public var name: String = ""
  /// Free text.
  public var notes: String = ""
  /// Before its first run; empty for critical.
  public var status: String = ""
  /// A Go duration.
  public var interval: String = ""
  /// A Go duration.
  public var timeout: String = ""
  /// A URL.
  public var http: String = ""
  /// Empty for GET.
  public var method: String = ""
  /// Of the request.
  public var header: [String: [String]] = [:]
  /// Of the request.
  public var body: String = ""
  /// `host:port`
  public var tcp: String = ""
  /// `host:port[/service]`
  public var grpc: String = ""
  /// Whether gRPC runs over TLS.
  public var grpcUsesTLS: Bool = false
  /// Expected in the certificate.
  public var tlsServerName: String = ""
  /// Whether any certificate is accepted.
  public var tlsSkipsVerification: Bool = false
  /// For a check whose results are reported: how long one holds.
  public var ttl: String = ""
  /// In a row.
  public var successesBeforePassing: Int = 0
  /// In a row.
  public var failuresBeforeWarning: Int = 0
  /// In a row.
  public var failuresBeforeCritical: Int = 0
  /// The id of a service whose health the check repeats.
  public var aliasService: String = ""

  /// Every field at its default.
  public init() {}

  /// Sets an id that changes with the definition, which Consul does not give back for comparing.
  /// - Parameter place: tells it from equal checks, such as the service's id and the check's number.
  public mutating func identify(at place: String) {
    id = place
    let bytes = Binary.encode(self)
    id = "_nomad-check-" + [0, 1].map { String(XXHash64.hash(bytes, seed: $0), radix: 16) }.joined()
  }

  /// Each field once, with its name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "CheckID", &id, .omitEmpty)
    v.field(2, "Name", &name, .omitEmpty)
    v.field(3, "Notes", &notes, .omitEmpty)
    v.field(4, "Status", &status, .omitEmpty)
    v.field(5, "Interval", &interval, .omitEmpty)
    v.field(6, "Timeout", &timeout, .omitEmpty)
    v.field(7, "HTTP", &http, .omitEmpty)
    v.field(8, "Method", &method, .omitEmpty)
    v.field(9, "Header", &header, .omitEmpty)
    v.field(10, "Body", &body, .omitEmpty)
    v.field(11, "TCP", &tcp, .omitEmpty)
    v.field(12, "GRPC", &grpc, .omitEmpty)
    v.field(13, "GRPCUseTLS", &grpcUsesTLS, .omitEmpty)
    v.field(14, "TLSServerName", &tlsServerName, .omitEmpty)
    v.field(15, "TLSSkipVerify", &tlsSkipsVerification, .omitEmpty)
    v.field(16, "TTL", &ttl, .omitEmpty)
    v.field(17, "SuccessBeforePassing", &successesBeforePassing, .omitEmpty)
    v.field(18, "FailuresBeforeWarning", &failuresBeforeWarning, .omitEmpty)
    v.field(19, "FailuresBeforeCritical", &failuresBeforeCritical, .omitEmpty)
    v.field(20, "AliasService", &aliasService, .omitEmpty)
  }
}
