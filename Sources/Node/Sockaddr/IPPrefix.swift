internal import Glibc

/// An IPv4 or IPv6 address with the length of its network prefix.
package struct IPPrefix: Sendable, Equatable {
  let isIPv4: Bool
  /// The address as a number; an IPv4 address takes the low 32 bits.
  package var value: UInt128
  /// From 0 to `width`.
  var length: Int

  /// Parses `10.0.0.0/8` or `fe80::1/64`; an address alone is a network of one host.
  init?(_ text: String) {
    let parts = text.split(separator: "/", maxSplits: 1, omittingEmptySubsequences: false)
    let address = String(parts[0])
    let isIPv4 = !address.contains(":")
    var bytes = [UInt8](repeating: 0, count: isIPv4 ? 4 : 16)
    let width = bytes.count * 8
    guard inet_pton(isIPv4 ? AF_INET : AF_INET6, address, &bytes) == 1,
      let length = parts.count == 2 ? Int(parts[1]) : width, (0...width).contains(length)
    else { return nil }
    self.isIPv4 = isIPv4
    self.value = bytes.reduce(0) { $0 << 8 | UInt128($1) }
    self.length = length
  }

  /// Bits in an address.
  var width: Int { isIPv4 ? 32 : 128 }
  var allBits: UInt128 { UInt128.max >> (128 - width) }
  var hostMask: UInt128 { allBits >> length }
  var netmask: UInt128 { allBits & ~hostMask }
  /// The network's first address.
  package var first: UInt128 { value & netmask }
  /// The network's last address.
  package var last: UInt128 { value | hostMask }
  /// The address without the prefix length.
  package var address: String { text(of: value) }
  /// The address, with the prefix length unless the network has only this host.
  var cidr: String { length == width ? address : "\(address)/\(length)" }

  /// Whether all of `other` lies in this network.
  package func contains(_ other: IPPrefix) -> Bool {
    isIPv4 == other.isIPv4 && first <= other.first && other.last <= last
  }

  /// The bytes of an address of this family, in network order.
  package func bytes(of number: UInt128) -> [UInt8] {
    (0..<width / 8).reversed().map { UInt8(truncatingIfNeeded: number >> ($0 * 8)) }
  }

  /// An address of this family in its usual notation.
  package func text(of number: UInt128) -> String {
    var text = [CChar](repeating: 0, count: Int(INET6_ADDRSTRLEN))
    guard inet_ntop(isIPv4 ? AF_INET : AF_INET6, bytes(of: number), &text, socklen_t(INET6_ADDRSTRLEN)) != nil else {
      return ""
    }
    return String(decoding: text.prefix { $0 != 0 }.map { UInt8(truncatingIfNeeded: $0) }, as: UTF8.self)
  }
}
