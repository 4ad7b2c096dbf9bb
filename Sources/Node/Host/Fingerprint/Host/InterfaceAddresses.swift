internal import Glibc
internal import Net

/// An address of one of the host's network interfaces.
package struct InterfaceAddress: Equatable, Sendable {
  enum Family: String, Sendable {
    case ipv4, ipv6
  }

  package var interface: String
  var family: Family
  /// Text form without prefix length or zone.
  package var address: String
  /// Network bits, 24 of 192.0.2.1/24.
  package var prefixLength: Int
  /// The interface's flags, as netdevice(7) lists them.
  package var flags: UInt32 = 0

  /// Valid on this link only (fe80::/10, 169.254/16): nobody elsewhere can connect to it.
  var isLinkLocal: Bool {
    switch family {
    case .ipv4: address.hasPrefix("169.254.")
    case .ipv6:
      UInt16(address.prefix(4), radix: 16).map { $0 & 0xffc0 == 0xfe80 } ?? false
    }
  }

  /// Only this host can reach it.
  package var isLoopback: Bool { family == .ipv4 ? address.hasPrefix("127.") : address == "::1" }

  /// The address that other hosts most probably reach this one at, where no route says it: a private one of IPv4 first, as
  /// that is what the hosts of one cluster have in common. Nil when there are none but loopback and link-local ones.
  package static func reachable(among addresses: [InterfaceAddress]) -> InterfaceAddress? {
    let candidates = addresses.filter { !$0.isLoopback && !$0.isLinkLocal }
    return candidates.first(where: \.isPrivate) ?? candidates.first { $0.family == .ipv4 } ?? candidates.first
  }

  /// Of a range that no router of the internet knows (RFC 1918).
  private var isPrivate: Bool {
    guard family == .ipv4 else { return false }
    let parts = address.split(separator: ".").compactMap { Int($0) }
    guard parts.count == 4 else { return false }
    return parts[0] == 10 || (parts[0] == 172 && 16...31 ~= parts[1]) || (parts[0] == 192 && parts[1] == 168)
  }

  /// The addresses of all interfaces that are up (getifaddrs(3)), in the kernel's order; empty when the kernel refuses.
  package static func ofThisHost(includingDown: Bool = false) -> [InterfaceAddress] {
    var list: UnsafeMutablePointer<ifaddrs>?
    guard getifaddrs(&list) == 0 else { return [] }
    defer { freeifaddrs(list) }
    var found: [InterfaceAddress] = []
    var next = list
    while let entry = next?.pointee {
      next = entry.ifa_next
      guard includingDown || entry.ifa_flags & UInt32(IFF_UP) != 0, let socketAddress = entry.ifa_addr else { continue }
      guard let address = ip(socketAddress) else { continue }
      found.append(
        InterfaceAddress(
          interface: String(cString: entry.ifa_name), family: address.isIPv6 ? .ipv6 : .ipv4,
          address: address.description,
          prefixLength: entry.ifa_netmask.flatMap(ip)?.value.nonzeroBitCount ?? address.family.bitCount,
          flags: entry.ifa_flags))
    }
    return found
  }

  /// Nil for another family than IPv4 and IPv6.
  private static func ip(_ pointer: UnsafeMutablePointer<sockaddr>) -> IPAddress? {
    let family: Int32 = Int32(pointer.pointee.sa_family)
    guard family == AF_INET || family == AF_INET6 else { return nil }
    // Where `sin_addr` and `sin6_addr` lie.
    let place: Range<Int> = family == AF_INET ? 4..<8 : 8..<24
    return IPAddress(bytes: Array(UnsafeRawBufferPointer(start: pointer, count: place.upperBound)[place]))
  }
}
