internal import Glibc

/// An IPv4 or IPv6 address.
public struct IPAddress: Hashable, Comparable, Sendable, CustomStringConvertible {
  /// The two versions of IP.
  public enum Family: CaseIterable, Sendable {
    case ipv4, ipv6

    /// The length of an address in bits.
    public var bitCount: Int { self == .ipv4 ? 32 : 128 }

    var number: UInt8 { UInt8(self == .ipv4 ? AF_INET : AF_INET6) }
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
    var bytes = [UInt8](repeating: 0, count: family.bitCount / 8)
    guard !text.utf8.contains(0), inet_pton(Int32(family.number), text, &bytes) == 1 else { return nil }
    self.init(bytes: bytes)
  }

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

  /// The address `offset` places further on, wrapping around at the end of the address space.
  public func advanced(by offset: UInt128) -> IPAddress { IPAddress(family, value: value &+ offset) }

  /// The canonical text, as `ip` and `iptables-save` print it.
  public var description: String {
    var text = [CChar](repeating: 0, count: 64)
    inet_ntop(Int32(family.number), bytes, &text, socklen_t(text.count))
    return String(decoding: text.prefix { $0 != 0 }.map(UInt8.init(bitPattern:)), as: UTF8.self)
  }

  /// IPv4 comes before IPv6.
  public static func < (left: IPAddress, right: IPAddress) -> Bool {
    (left.family.bitCount, left.value) < (right.family.bitCount, right.value)
  }
}

/// An address with a prefix length: a subnet, or an interface's address in its subnet.
public struct IPNetwork: Hashable, Sendable, CustomStringConvertible {
  /// The address as it was given, host bits included.
  public let address: IPAddress
  /// The number of leading bits that name the network.
  public let prefixLength: Int

  /// The prefix length is clamped to the length of the address; by default the network holds only `address`.
  public init(_ address: IPAddress, prefixLength: Int = 128) {
    self.address = address
    self.prefixLength = max(0, min(prefixLength, address.family.bitCount))
  }

  /// From CIDR notation.
  public init?(_ cidr: String) {
    let parts = cidr.split(separator: "/", omittingEmptySubsequences: false)
    guard parts.count == 2, let address = IPAddress(String(parts[0])),
      parts[1].utf8.allSatisfy({ (0x30...0x39).contains($0) }), let length = Int(parts[1]),
      length <= address.family.bitCount
    else { return nil }
    self.init(address, prefixLength: length)
  }

  /// 0.0.0.0/0 or ::/0.
  public static func everything(_ family: IPAddress.Family) -> IPNetwork {
    IPNetwork(IPAddress(family, value: 0), prefixLength: 0)
  }

  /// The version of IP.
  public var family: IPAddress.Family { address.family }
  /// The host bits, which is also the number of addresses less one.
  public var hostMask: UInt128 { .max >> (128 - family.bitCount + prefixLength) }
  /// The lowest address.
  public var first: IPAddress { IPAddress(family, value: address.value & ~hostMask) }
  /// The highest address, which is the broadcast address in IPv4.
  public var last: IPAddress { IPAddress(family, value: address.value | hostMask) }
  /// The same network with the host bits cleared.
  public var subnet: IPNetwork { IPNetwork(first, prefixLength: prefixLength) }

  /// Whether `other` is in this network.
  public func contains(_ other: IPAddress) -> Bool { other.family == family && other.value & ~hostMask == first.value }

  /// Whether the two have an address in common.
  public func overlaps(_ other: IPNetwork) -> Bool { contains(other.address) || other.contains(address) }

  /// CIDR notation.
  public var description: String { "\(address)/\(prefixLength)" }
}
