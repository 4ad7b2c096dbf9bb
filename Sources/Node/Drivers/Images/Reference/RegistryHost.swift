internal import Net

/// A host name or IP address with an optional port.
struct RegistryHost: Hashable, Sendable, CustomStringConvertible {
  /// In lower case; an IPv6 address has its brackets.
  let name: String
  let port: UInt16?
  /// Nil for a host name.
  let address: IPAddress?

  init?(parsing text: String) {
    guard text.utf8.allSatisfy({ $0 > 0x20 && $0 < 0x7F }), let (host, digits) = HostPort.split(text.lowercased())
    else { return nil }
    port = digits.flatMap { UInt16($0) }
    if let digits, !digits.utf8.allSatisfy(\.isDigit) || (port ?? 0) == 0 { return nil }
    address = IPAddress(host)
    if text.hasPrefix("[") {
      guard address?.isIPv6 == true else { return nil }
      name = "[\(host)]"
    } else {
      guard host.utf8.count <= 253, host.byteSplit(".").allSatisfy(Self.isLabel) else { return nil }
      name = host
    }
  }

  var description: String { name + (port.map { ":\($0)" } ?? "") }

  var isLoopback: Bool { name == "localhost" || address?.isLoopback == true }

  private static func isLabel(_ label: String) -> Bool {
    label.utf8.first?.isLetterOrDigit == true && label.utf8.allSatisfy { $0.isLetterOrDigit || "-_".utf8.contains($0) }
  }
}
