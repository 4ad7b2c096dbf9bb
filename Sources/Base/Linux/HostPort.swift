/// `host:port` as it stands in URLs and configurations, with brackets around an IPv6 address (RFC 3986 §3.2.2).
public func hostPort(_ host: String, _ port: some LosslessStringConvertible) -> String {
  host.contains(":") ? "[\(host)]:\(port)" : "\(host):\(port)"
}
