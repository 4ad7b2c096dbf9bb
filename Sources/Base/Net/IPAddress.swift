internal import Glibc

/// An IPv4 or IPv6 address.
public struct IPAddress: Hashable, Comparable, Sendable, CustomStringConvertible {
  /// The two versions of IP.
  public enum Family: CaseIterable, Sendable {
    case ipv4, ipv6

    /// The length of an address in bits.
    public var bitCount: Int { self == .ipv4 ? 32 : 128 }

    /// AF_INET or AF_INET6.
    public var number: UInt8 { UInt8(self == .ipv4 ? AF_INET : AF_INET6) }
  }

  /// The version of IP.
  public let family: Family
  /// The address as a number.
  public let value: UInt128

  /// Bits of `value` that do not fit the family are dropped.
  public init(_ family: Family, value: UInt128) {
    self.family = family
    self.value = family == .ipv4 ? value & 0xffff_ffff : value
  }

  /// From 4 or 16 bytes in network order.
  public init?(bytes: [UInt8]) {
    guard bytes.count == 4 || bytes.count == 16 else { return nil }
    self.init(bytes.count == 4 ? .ipv4 : .ipv6, value: bytes.reduce(0) { $0 << 8 | UInt128($1) })
  }

  /// From dotted decimal or the notation of RFC 4291, without a zone.
  public init?(_ text: String) {
    let family: Family = text.utf8.contains(UInt8(ascii: ":")) ? .ipv6 : .ipv4
    var bytes: UInt128 = 0
    guard !text.utf8.contains(0), inet_pton(Int32(family.number), text, &bytes) == 1 else { return nil }
    self.init(family, networkOrder: bytes)
  }

  init(_ family: Family, networkOrder bytes: UInt128) {
    self.init(family, value: UInt128(bigEndian: bytes) >> (128 - family.bitCount))
  }

  /// Memory that begins with `bytes`.
  var networkOrder: UInt128 { (value << (128 - family.bitCount)).bigEndian }

  /// The bytes in network order.
  public var bytes: [UInt8] {
    stride(from: family.bitCount - 8, through: 0, by: -8).map { UInt8(truncatingIfNeeded: value >> $0) }
  }

  /// Whether it is an IPv6 address.
  public var isIPv6: Bool { family == .ipv6 }
  /// Whether it is in 127.0.0.0/8 or is ::1.
  public var isLoopback: Bool { isIPv6 ? value == 1 : value >> 24 == 127 }
  /// Whether it is 0.0.0.0 or ::.
  public var isUnspecified: Bool { value == 0 }
  /// `a.b.c.d` for `::ffff:a.b.c.d`; any other address as it is.
  public var unmapped: IPAddress { value >> 32 == 0xffff ? IPAddress(.ipv4, value: value) : self }

  /// The address `offset` places further on, wrapping around at the end of the address space.
  public func advanced(by offset: UInt128) -> IPAddress { IPAddress(family, value: value &+ offset) }

  /// The canonical text, as `ip` and `iptables-save` print it.
  public var description: String {
    String(unsafeUninitializedCapacity: 64) { text in
      var bytes: UInt128 = networkOrder
      return text.withMemoryRebound(to: CChar.self) { text in
        inet_ntop(Int32(family.number), &bytes, text.baseAddress, 64).map { strlen($0) } ?? 0
      }
    }
  }

  /// IPv4 comes before IPv6.
  public static func < (left: IPAddress, right: IPAddress) -> Bool {
    (left.family.bitCount, left.value) < (right.family.bitCount, right.value)
  }
}
