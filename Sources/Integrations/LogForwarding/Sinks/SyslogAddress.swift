internal import Transport

/// Where a syslog daemon listens.
public enum SyslogAddress: Sendable, Equatable {
  /// A datagram socket of this host.
  case unix(path: String)
  /// RFC 5426.
  case udp(host: String, port: UInt16)
  /// RFC 6587, with a line feed after each message.
  case tcp(host: String, port: UInt16)
  /// RFC 5425.
  case tls(host: String, port: UInt16)

  /// Reads `unix:///path`, or `udp://`, `tcp://` or `tls://` with a host and an optional port.
  public init?(parsing text: String) {
    let parts: [Substring] = text.split(separator: ":", maxSplits: 1)
    guard parts.count == 2, parts[1].hasPrefix("//") else { return nil }
    let rest: String = String(parts[1].dropFirst(2))
    if parts[0] == "unix" {
      guard rest.hasPrefix("/"), rest.utf8.count < 108 else { return nil }
      self = .unix(path: rest)
      return
    }
    guard !rest.contains(where: { "/@?# ".contains($0) }),
      let (host, port) = try? Resolver.split(rest, defaultPort: parts[0] == "tls" ? 6514 : 514)
    else { return nil }
    switch parts[0] {
    case "udp": self = .udp(host: host, port: port)
    case "tcp": self = .tcp(host: host, port: port)
    case "tls": self = .tls(host: host, port: port)
    default: return nil
    }
  }
}
