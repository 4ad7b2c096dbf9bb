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

  /// From CIDR notation, or from an address alone, which is a network of one host.
  public init?(addressOrCIDR text: String) {
    guard let network = IPAddress(text).map({ IPNetwork($0) }) ?? IPNetwork(text) else { return nil }
    self = network
  }

  /// 0.0.0.0/0 or ::/0.
  public static func everything(_ family: IPAddress.Family) -> IPNetwork {
    IPNetwork(IPAddress(family, value: 0), prefixLength: 0)
  }

  /// The version of IP.
  public var family: IPAddress.Family { address.family }
  /// The host bits, which is also the number of addresses less one.
  public var hostMask: UInt128 { .max >> (128 - family.bitCount + prefixLength) }
  /// The network bits, such as 255.255.0.0.
  public var netmask: IPAddress { IPAddress(family, value: ~hostMask) }
  /// The lowest address.
  public var first: IPAddress { IPAddress(family, value: address.value & ~hostMask) }
  /// The highest address, which is the broadcast address in IPv4.
  public var last: IPAddress { IPAddress(family, value: address.value | hostMask) }
  /// The same network with the host bits cleared.
  public var subnet: IPNetwork { IPNetwork(first, prefixLength: prefixLength) }

  /// Whether `other` is in this network.
  public func contains(_ other: IPAddress) -> Bool { other.family == family && other.value & ~hostMask == first.value }

  /// Whether all of `other` is in this network.
  public func contains(_ other: IPNetwork) -> Bool { prefixLength <= other.prefixLength && contains(other.address) }

  /// Whether the two have an address in common.
  public func overlaps(_ other: IPNetwork) -> Bool { contains(other.address) || other.contains(address) }

  /// CIDR notation.
  public var description: String { "\(address)/\(prefixLength)" }
}
