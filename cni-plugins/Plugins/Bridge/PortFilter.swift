package import Net
package import Netlink

/// Programs that filter the frames of one bridge port.
///
/// They are attached to the host's end of the veth, where the container cannot reach them. They cost the same however
/// many containers there are, survive a flush of iptables and disappear with the link.
package enum PortFilter {
  /// Offsets in an Ethernet frame.
  private enum Offset {
    /// SKF_AD_OFF + SKF_AD_MARK, where a program finds the packet's mark.
    static let mark: UInt32 = 0xFFFF_F014
    static let sourceMAC: UInt32 = 6
    static let etherType: UInt32 = 12
    static let ipv4Source: UInt32 = 26
    static let ipv4Destination: UInt32 = 30
    static let arpSenderMAC: UInt32 = 22
    static let arpSenderAddress: UInt32 = 28
    static let ipv6NextHeader: UInt32 = 20
    static let ipv6HopLimit: UInt32 = 21
    static let ipv6Source: UInt32 = 22
    static let icmpv6Type: UInt32 = 54
    static let advertisedTarget: UInt32 = 62
  }

  /// The bit of a packet's mark that says that another machine has addressed it to the bridge's subnet.
  package static let routedMark: UInt32 = 0x1000

  private typealias Test = FrameTest

  private static let isIPv4: Test = .bytes([0x08, 0x00], at: Offset.etherType)
  private static let isARP: Test = .bytes([0x08, 0x06], at: Offset.etherType)
  private static let isIPv6: Test = .bytes([0x86, 0xdd], at: Offset.etherType)

  /// Passes frames from `mac` only.
  static func only(from mac: MACAddress) -> [BPFInstruction] { Test.bytes(mac.bytes, at: Offset.sourceMAC).program }

  /// Passes what a container sends in its own name: IP, ARP and neighbour discovery with its own addresses.
  package static func antiSpoofing(mac: MACAddress, ipv4: IPAddress, ipv6: IPAddress?) -> [BPFInstruction] {
    let ownIPv4: Test = .all([
      isIPv4, .bytes(ipv4.bytes, at: Offset.ipv4Source), .not(.bytes([127], at: Offset.ipv4Destination)),
    ])
    // The kernel ignores ARP with other address lengths than those that these offsets assume.
    let ownARP: Test = .all([
      isARP, .bytes(mac.bytes, at: Offset.arpSenderMAC), .bytes(ipv4.bytes, at: Offset.arpSenderAddress),
    ])
    let allowed: [Test] = [ownIPv4, ownARP] + (ipv6.map { [ownIPv6([$0, mac.linkLocalAddress])] } ?? [])
    return Test.all([.bytes(mac.bytes, at: Offset.sourceMAC), .any(allowed)]).program
  }

  private static func ownIPv6(_ addresses: [IPAddress]) -> Test {
    func isOwn(at offset: UInt32) -> Test { .any(addresses.map { .bytes($0.bytes, at: offset) }) }
    func nextHeader(_ number: UInt8) -> Test { .bytes([number], at: Offset.ipv6NextHeader) }
    func type(_ number: UInt8) -> Test { .bytes([number], at: Offset.icmpv6Type) }
    let (routerAdvertisement, neighbourAdvertisement, redirect) = (type(134), type(136), type(137))
    let harmlessICMP: Test = .all([
      nextHeader(58), .not(routerAdvertisement), .not(redirect),
      .any([.not(neighbourAdvertisement), isOwn(at: Offset.advertisedTarget)]),
    ])
    // Neighbour discovery counts only with a hop limit of 255, so only there could extension headers hide it.
    let harmless: Test = .any([
      .not(.bytes([255], at: Offset.ipv6HopLimit)), nextHeader(6), nextHeader(17), harmlessICMP,
    ])
    return .all([isIPv6, isOwn(at: Offset.ipv6Source), harmless])
  }

  /// Keeps from a container the packets of neighbours whose MAC address does not begin with the same four bytes.
  ///
  /// A packet that a neighbour sends by way of the host has the bridge's MAC address and is dropped as well, as is one
  /// with `routedMark`. Connections to mapped ports pass, because they are masqueraded as the gateway.
  package static func tenantIsolation(mac: MACAddress, bridge: MACAddress?, gateways: [IPNetwork]) -> [BPFInstruction] {
    var foreign: [Test] = gateways.map { gateway in
      let (isFamily, source) = gateway.family == .ipv4 ? (isIPv4, Offset.ipv4Source) : (isIPv6, Offset.ipv6Source)
      return .all([isFamily, .network(gateway, at: source), .not(.bytes(gateway.address.bytes, at: source))])
    }
    foreign.append(.field(offset: Offset.mark, size: 4, mask: routedMark, value: routedMark))
    let linkLocal = IPNetwork(mac.linkLocalAddress, prefixLength: 10)
    let fromHost: Test = .any(bridge.map { [.bytes($0.bytes, at: Offset.sourceMAC)] } ?? [])
    foreign.append(.all([isIPv6, .network(linkLocal, at: Offset.ipv6Source), .not(fromHost)]))
    return Test.any([.bytes(Array(mac.bytes.prefix(4)), at: Offset.sourceMAC), .not(.any(foreign))]).program
  }
}
