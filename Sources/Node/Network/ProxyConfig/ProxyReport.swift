// The file that `serai-proxy` writes and its client reads.

public import Codec

/// A proxy's connection metrics. The file exists from the moment when the proxy listens.
public struct ProxyReport: Record {
  /// One for each service and direction.
  public var routes: [RouteCounts] = []

  /// Every field at its default.
  public init() {}

  /// Its name, beside the configuration.
  public static let fileName: String = "proxy-report.json"

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Routes", &routes)
  }
}

/// The connections to one service, since the proxy started.
public struct RouteCounts: Record {
  /// `inbound`, `upstream` or `exposed`.
  public var direction: String = ""
  /// The service that is called; empty for callers of a terminating gateway that named none of its services.
  public var service: String = ""
  /// Connections that were let through.
  public var connections: Int = 0
  /// Those of them that are open.
  public var active: Int = 0
  /// Connections for which no instance could be reached.
  public var failures: Int = 0
  /// Attempts after a connection's first.
  public var retries: Int = 0
  /// From callers, without TLS.
  public var receivedBytes: Int = 0
  /// To callers, without TLS.
  public var sentBytes: Int = 0
  /// Callers that were refused, by reason.
  public var refusals: [String: Int] = [:]

  /// Every field at its default.
  public init() {}

  /// Every figure, under the name and labels of its metric.
  public var samples: [(name: String, labels: [String: String], value: Int, isGauge: Bool)] {
    let labels: [String: String] = ["direction": direction, "service": service]
    return [
      ("connections", labels, connections, false), ("active_connections", labels, active, true),
      ("connect_failures", labels, failures, false), ("connect_retries", labels, retries, false),
      ("received_bytes", labels, receivedBytes, false), ("sent_bytes", labels, sentBytes, false),
    ]
      + refusals.sorted { $0.key < $1.key }.map { reason, count in
        ("refusals", labels.merging(["reason": reason]) { known, _ in known }, count, false)
      }
  }

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Direction", &direction)
    v.field(2, "Service", &service)
    v.field(3, "Connections", &connections)
    v.field(4, "Active", &active)
    v.field(5, "Failures", &failures)
    v.field(6, "Retries", &retries)
    v.field(7, "ReceivedBytes", &receivedBytes)
    v.field(8, "SentBytes", &sentBytes)
    v.field(9, "Refusals", &refusals)
  }
}
