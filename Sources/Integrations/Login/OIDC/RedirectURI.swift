/// Compares redirect URIs.
enum RedirectURI {
  /// Exactly, but for the port of a loopback address, which a command picks as it can (RFC 8252 §7.3). An empty list leaves the
  /// check to the provider.
  static func isAllowed(_ uri: String, by allowed: [String]) -> Bool {
    let wanted: [UInt8] = withoutLoopbackPort(uri)
    return allowed.isEmpty || allowed.contains { withoutLoopbackPort($0) == wanted }
  }

  private static func withoutLoopbackPort(_ uri: String) -> [UInt8] {
    let bytes = Array(uri.utf8)
    for scheme in ["http", "https"] {
      for host in ["localhost", "127.0.0.1", "[::1]"] {
        let origin = Array("\(scheme)://\(host):".utf8)
        guard bytes.starts(with: origin) else { continue }
        let rest = bytes.dropFirst(origin.count).drop { (UInt8(ascii: "0")...UInt8(ascii: "9")).contains($0) }
        if rest.isEmpty || rest.first == UInt8(ascii: "/") { return origin.dropLast() + rest }
      }
    }
    return bytes
  }
}
