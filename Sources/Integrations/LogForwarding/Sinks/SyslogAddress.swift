internal import Net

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
    let url: URLParts = URLParts(text)
    if url.scheme == "unix" {
      guard url.authority.isEmpty, !url.path.isEmpty, url.tail.utf8.count < 108 else { return nil }
      self = .unix(path: url.tail)
      return
    }
    guard url.userInfo == nil, url.tail.isEmpty, !url.hostAndPort.utf8.contains(UInt8(ascii: " ")),
      let place = HostPort(url.hostAndPort, defaultPort: url.scheme == "tls" ? 6514 : 514)
    else { return nil }
    switch url.scheme {
    case "udp": self = .udp(host: place.host, port: place.port)
    case "tcp": self = .tcp(host: place.host, port: place.port)
    case "tls": self = .tls(host: place.host, port: place.port)
    default: return nil
    }
  }
}
