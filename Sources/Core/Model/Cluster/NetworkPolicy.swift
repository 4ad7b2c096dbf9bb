public import Codec

/// What a namespace's allocations may connect to (`network_policy` block).
public struct NetworkPolicy: Record {
  /// The name of a `Mode`.
  public var `default`: String = ""
  /// Services, networks and host names, each with an optional port.
  public var egress: [String] = []

  /// Every field at its default.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Default", &`default`)
    v.field(2, "Egress", &egress)
  }

  /// What happens to a connection that no entry names.
  public enum Mode: String, Sendable { case allow, audit, deny }

  /// A mode of a later version counts as the strictest.
  public var mode: Mode { Mode(rawValue: `default`) ?? .deny }

  /// The longest `egress`.
  public static let mostEntries: Int = 4096
}

/// A destination that the policy did not name, in `GET /v1/namespace/:name/egress`.
public struct EgressObservation: Record {
  /// The destination of the row that counts the allocations on the host's network, whose traffic is not seen.
  public static let unobserved: String = "(host network)"

  /// As an entry of `egress`.
  public var destination: String = ""
  /// How often it was tried.
  public var count: Int = 0
  /// The jobs that tried it.
  public var jobs: [String] = []
  /// Whether the policy names it by now.
  public var isAllowed: Bool = false

  /// Every field at its default.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Destination", &destination)
    v.field(2, "Count", &count)
    v.field(3, "Jobs", &jobs)
    v.field(4, "Allowed", &isAllowed)
  }
}
