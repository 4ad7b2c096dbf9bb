internal import Net
internal import TemplateEngine

/// An address of a network interface, as address templates see it.
struct HostAddress: Sendable, Equatable {
  var prefix: IPNetwork
  var interface: String
  /// The names of the interface's flags that are set.
  var flags: [String]
  /// Whether the default route leads through the interface.
  var isDefault: Bool = false
  var link: LinkDetails = LinkDetails()

  /// The flags of netdevice(7), by the names and in the order that templates know.
  static let flagBits: [(name: String, bit: UInt32)] = [
    ("up", 0x1), ("loopback", 0x8), ("broadcast", 0x2), ("pointtopoint", 0x10), ("multicast", 0x1000),
    ("running", 0x40),
  ]

  /// The addresses of all interfaces, in the order of the interfaces' indexes.
  static func ofThisHost() -> [HostAddress] {
    let route = RouteTable.defaultRoute(route: HostFiles.text("/proc/net/route") ?? "")
    let found = InterfaceAddress.ofThisHost(includingDown: true).compactMap { entry -> HostAddress? in
      guard let prefix = IPNetwork(addressOrCIDR: "\(entry.address)/\(entry.prefixLength)") else { return nil }
      let flags = flagBits.filter { entry.flags & $0.bit != 0 }.map(\.name)
      return HostAddress(
        prefix: prefix, interface: entry.interface, flags: flags, isDefault: entry.interface == route?.interface,
        link: LinkDetails(of: entry.interface))
    }
    return found.sorted { $0.link.index < $1.link.index }
  }

  /// What `attr` and `join` give for a name.
  func attribute(_ name: String) throws(FunctionFailure) -> String {
    // A network of one or two IPv4 hosts has no network and broadcast addresses to leave out.
    let margin: UInt128 = prefix.isIPv4 && prefix.prefixLength < 31 ? 1 : 0
    switch name.lowercased() {
    case "name": return interface
    case "flags": return flags.joined(separator: "|")
    case "type": return prefix.isIPv4 ? "IPv4" : "IPv6"
    case "address", "host": return prefix.address.description
    case "string": return prefix.cidr
    case "port": return "0"
    case "network": return prefix.first.description
    case "netmask": return prefix.netmask.description
    case "mask_bits": return String(prefix.prefixLength)
    case "first_usable": return prefix.first.advanced(by: margin).description
    case "last_usable": return prefix.last.advanced(by: 0 &- margin).description
    case "size": return prefix.hostMask == .max ? "340282366920938463463374607431768211456" : "\(prefix.hostMask + 1)"
    case "octets": return prefix.address.bytes.map { String($0) }.joined(separator: " ")
    case "hex": return digits(radix: 16, count: prefix.family.bitCount / 4)
    case "binary": return digits(radix: 2, count: prefix.family.bitCount)
    case "broadcast" where prefix.isIPv4: return prefix.last.description
    case "uint32" where prefix.isIPv4, "uint128" where !prefix.isIPv4: return String(prefix.address.value)
    default:
      throw FunctionFailure(
        "\(prefix.address) has no attribute \"\(name)\"; use one such as address, name, network, netmask or mask_bits")
    }
  }

  private func digits(radix: Int, count: Int) -> String {
    let digits = String(prefix.address.value, radix: radix)
    return String(repeating: "0", count: max(count - digits.count, 0)) + digits
  }
}

extension IPNetwork {
  var isIPv4: Bool { family == .ipv4 }
  /// The address, with the prefix length unless the network has only this host.
  var cidr: String { prefixLength == family.bitCount ? address.description : description }
}
