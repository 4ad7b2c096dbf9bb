public import Net

/// An Ethernet address.
public struct MACAddress: Hashable, Sendable, CustomStringConvertible {
  /// The 48 bits, with the first byte as the most significant.
  public let value: UInt64

  /// A locally administered unicast address made from the low 48 bits of `bits`.
  public init(local bits: UInt64) { value = bits & 0xfcff_ffff_ffff | 0x0200_0000_0000 }

  /// From six bytes.
  public init?(bytes: [UInt8]) {
    guard bytes.count == 6 else { return nil }
    value = bytes.reduce(0) { $0 << 8 | UInt64($1) }
  }

  /// From six pairs of hexadecimal digits separated by colons or hyphens.
  public init?(_ text: String) {
    let parts = text.split(omittingEmptySubsequences: false) { $0 == ":" || $0 == "-" }
    guard parts.allSatisfy({ $0.utf8.count == 2 && $0.allSatisfy(\.isHexDigit) }) else { return nil }
    self.init(bytes: parts.compactMap { UInt8($0, radix: 16) })
  }

  /// The six bytes.
  public var bytes: [UInt8] { stride(from: 40, through: 0, by: -8).map { UInt8(truncatingIfNeeded: value >> $0) } }

  /// The IPv6 link-local address that an interface derives from it (RFC 4291, appendix A).
  public var linkLocalAddress: IPAddress {
    let identifier: UInt64 = ((value >> 24) ^ 0x02_0000) << 40 | 0xfffe << 24 | value & 0xff_ffff
    return IPAddress(.ipv6, value: 0xfe80 << 112 | UInt128(identifier))
  }

  /// Lower-case pairs separated by colons.
  public var description: String { bytes.map { ($0 < 16 ? "0" : "") + String($0, radix: 16) }.joined(separator: ":") }
}
