public import HTTP

/// A receiver of all tasks' output, as a `log_sink` block describes it.
public struct LogSinkConfiguration: Sendable {
  /// The protocol, and what only it needs.
  public enum Kind: Sendable {
    /// systemd's native protocol, on the socket at this path.
    case journald(path: String)
    /// - `facility`: a number of RFC 5424, section 6.2.1.
    case syslog(SyslogAddress, facility: Int)
    /// - `url`: of the push API.
    case loki(url: String, headers: HTTPHeaders)
  }

  /// Names the sink in logs, metrics and the files that hold its positions.
  public var name: String
  /// The protocol.
  public var kind: Kind
  /// Attached to every line, beside the labels of its task.
  public var labels: [String: String] = [:]
  /// For `https` and `tls` addresses.
  public var tls: HTTPClientConfiguration.TLS = HTTPClientConfiguration.TLS()
  /// A longer line is sent in pieces.
  public var maxLineBytes: Int
  /// How much unsent output of deleted allocations is kept.
  public var maxBacklogBytes: Int64 = 256 << 20

  /// The labels that every line gets from its task and node.
  public static let reservedLabels: [String] = [
    "namespace", "job", "parent_job", "group", "task", "alloc_id", "node", "node_id", "stream",
  ]

  /// A sink with the defaults of its kind.
  public init(name: String, kind: Kind) {
    (self.name, self.kind) = (name, kind)
    // rsyslog cuts messages at 8096 bytes, the header included.
    maxLineBytes = if case .syslog = kind { 7 << 10 } else { 60 << 10 }
  }
}
