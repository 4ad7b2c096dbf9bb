internal import Glibc

/// A host name or IP address with an optional port.
struct RegistryHost: Hashable, Sendable, CustomStringConvertible {
  /// In lower case; an IPv6 address has its brackets.
  let name: String
  let port: UInt16?

  init?(parsing text: String) {
    var parts = text.lowercased().byteSplit(":")
    let hasPort = parts.count > 1 && text.utf8.last != UInt8(ascii: "]")
    let digits = hasPort ? parts.removeLast() : ""
    name = parts.joined(separator: ":")
    port = UInt16(digits)
    guard digits.utf8.allSatisfy(\.isDigit), !hasPort || (port ?? 0) > 0,
      text.utf8.allSatisfy({ $0 > 0x20 && $0 < 0x7F })
    else { return nil }
    if name.hasPrefix("[") {
      guard address?.count == 16 else { return nil }
    } else {
      guard name.utf8.count <= 253, name.byteSplit(".").allSatisfy(Self.isLabel) else { return nil }
    }
  }

  var description: String { name + (port.map { ":\($0)" } ?? "") }

  var isLoopback: Bool { name == "localhost" || isIn("127.0.0.0/8") == true || isIn("::1/128") == true }

  /// Whether this is an address within a network such as `10.0.0.0/8`; nil if the network is malformed.
  func isIn(_ network: String) -> Bool? {
    let parts = network.byteSplit("/")
    guard parts.count == 2, let base = Self.bytes(ofAddress: parts[0]), let length = Int(parts[1]),
      (0...base.count * 8).contains(length)
    else { return nil }
    guard let address, address.count == base.count else { return false }
    return (0..<length).allSatisfy { (address[$0 / 8] ^ base[$0 / 8]) & (0x80 >> ($0 % 8)) == 0 }
  }

  private var address: [UInt8]? {
    Self.bytes(ofAddress: name.hasPrefix("[") && name.hasSuffix("]") ? String(name.dropFirst().dropLast()) : name)
  }

  private static func bytes(ofAddress text: String) -> [UInt8]? {
    var bytes = [UInt8](repeating: 0, count: 16)
    if inet_pton(AF_INET, text, &bytes) == 1 { return Array(bytes.prefix(4)) }
    return inet_pton(AF_INET6, text, &bytes) == 1 ? bytes : nil
  }

  private static func isLabel(_ label: String) -> Bool {
    label.utf8.first?.isLetterOrDigit == true && label.utf8.allSatisfy { $0.isLetterOrDigit || "-_".utf8.contains($0) }
  }
}
