internal import Net

/// The special-purpose address ranges that address templates select by.
enum AddressRanges {
  /// The ranges that an RFC reserves, by its number.
  static let byRFC: [Int: [IPNetwork]] = [
    919: "255.255.255.255", 1112: "240.0.0.0/4", 1122: "0.0.0.0/8 127.0.0.0/8",
    1918: "10.0.0.0/8 172.16.0.0/12 192.168.0.0/16", 2544: "198.18.0.0/15", 2928: "2001::/23", 3056: "2002::/16",
    3068: "192.88.99.0/24", 3171: "224.0.0.0/4", 3849: "2001:db8::/32", 3927: "169.254.0.0/16", 4193: "fc00::/7",
    4291: ":: ::1 ::ffff:0:0/96 fe80::/10 fec0::/10 ff00::/8", 4380: "2001::/32", 4843: "2001:10::/28",
    5180: "2001:2::/48", 5737: "192.0.2.0/24 198.51.100.0/24 203.0.113.0/24", 6052: "64:ff9b::/96",
    6333: "192.0.0.0/29", 6598: "100.64.0.0/10", 6666: "100::/64", 7335: "192.0.0.0/29",
    6890: """
    0.0.0.0/8 10.0.0.0/8 100.64.0.0/10 127.0.0.0/8 169.254.0.0/16 172.16.0.0/12 192.0.0.0/24 192.0.2.0/24 \
    192.88.99.0/24 192.168.0.0/16 198.18.0.0/15 198.51.100.0/24 203.0.113.0/24 240.0.0.0/4 :: ::1 64:ff9b::/96 \
    ::ffff:0:0/96 100::/64 2001::/23 2001:db8::/32 2002::/16 fc00::/7 fe80::/10
    """,
  ].mapValues(list)

  /// What RFC 6890 forbids routers to forward.
  private static let notForwardable: [IPNetwork] = list(
    """
    0.0.0.0/8 127.0.0.0/8 169.254.0.0/16 192.0.0.0/24 192.0.2.0/24 198.51.100.0/24 203.0.113.0/24 240.0.0.0/4 \
    :: ::1 ::ffff:0:0/96 2001:db8::/32 2001:10::/28 fe80::/10
    """)

  /// The kinds of address that the selector `flags` knows, apart from `forwardable` and `global unicast`.
  static let byKind: [String: [IPNetwork]] = [
    "link-local unicast": "169.254.0.0/16 fe80::/10", "link-local multicast": "224.0.0.0/24 ff02::/16",
    "interface-local multicast": "ff01::/16", "unspecified": "0.0.0.0 ::", "loopback": "127.0.0.0/8 ::1",
    "multicast": "224.0.0.0/4 ff00::/8",
  ].mapValues(list)

  private static let notGlobalUnicast: [IPNetwork] = list(
    "0.0.0.0 127.0.0.0/8 169.254.0.0/16 224.0.0.0/4 255.255.255.255 :: ::1 fe80::/10 ff00::/8")

  static func isForwardable(_ prefix: IPNetwork) -> Bool { !notForwardable.covers(prefix) }
  static func isGlobalUnicast(_ prefix: IPNetwork) -> Bool { !notGlobalUnicast.covers(prefix) }
  /// Whether the address is in any special-purpose range, and so is not a public one.
  static func isPrivate(_ prefix: IPNetwork) -> Bool { byRFC[6890, default: []].covers(prefix) }

  private static func list(_ text: String) -> [IPNetwork] {
    text.split(separator: " ").compactMap { IPNetwork(addressOrCIDR: String($0)) }
  }
}

extension [IPNetwork] {
  /// Whether one of these networks has the address of `prefix`, whatever its prefix length.
  func covers(_ prefix: IPNetwork) -> Bool {
    contains { $0.contains(prefix.address) }
  }
}
