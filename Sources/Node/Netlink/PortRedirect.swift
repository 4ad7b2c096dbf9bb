internal import CNetlink
public import Linux
public import Net

/// Leads TCP and UDP from one port of an IPv4 loopback address to another, so that a server can answer at the first without
/// holding it.
///
/// The rules rewrite each packet and keep no state, so they need no connection tracking. Packets have the real port from
/// before the first chain that a task could add until after its last, so its own firewall sees whole connections.
public struct PortRedirect: Sendable {
  private let address: IPAddress
  private let visible: UInt16
  private let real: UInt16

  /// Packets for `address` and `visible` go to `real`.
  public init(_ address: IPAddress, from visible: UInt16, to real: UInt16) {
    (self.address, self.visible, self.real) = (address, visible, real)
  }

  /// Adds the nftables table `table` to the calling thread's namespace, unless it is there.
  /// - Throws: on a kernel without nftables.
  public func install(as table: String) throws(SystemError) {
    // NFT_MSG_NEWTABLE, NFT_MSG_NEWCHAIN and NFT_MSG_NEWRULE. The attributes' numbers are those of linux/netfilter/nf_tables.h.
    let (newTable, newChain, newRule): (Int32, Int32, Int32) = (0, 3, 6)
    let name: Attribute = Attribute(1, text: table)
    var messages: [(type: Int32, flags: Int32, attributes: [Attribute])] = [(newTable, NetlinkSocket.create, [name])]
    for chain in chains {
      let hook: Attribute = Attribute(4, [Self.number(1, chain.hook), Self.number(2, chain.priority)])
      messages.append(
        (newChain, NLM_F_CREATE, [name, Attribute(3, text: chain.name), hook, Attribute(7, text: "filter")]))
      for rule in chain.rules {
        messages.append(
          (newRule, NLM_F_CREATE | NLM_F_APPEND, [name, Attribute(2, text: chain.name), Attribute(4, rule)]))
      }
    }
    try tolerating(.fileExists) { () throws(SystemError) in
      try NetlinkSocket(protocol: NETLINK_NETFILTER)
        .transact(messages, family: Int32(IPAddress.Family.ipv4.number), to: ("add the nftables table", table))
    }
  }

  /// NFT_PAYLOAD_NETWORK_HEADER and NFT_PAYLOAD_TRANSPORT_HEADER.
  private enum Header: Int32 {
    case network = 1
    case transport = 2
  }

  private var chains: [(name: String, hook: Int32, priority: Int32, rules: [[Attribute]])] {
    // Each protocol's number, and where its header has the checksum.
    let transports: [(number: UInt8, checksum: Int32)] = [(6, 16), (17, 6)]
    let requests: [[Attribute]] = transports.map { transport in
      Self.match(.network, 16, address.bytes) + Self.match(.network, 9, [transport.number])
        + Self.replacePort(at: 2, visible, with: real, checksum: transport.checksum)
    }
    let replies: [[Attribute]] = transports.map { transport in
      Self.match(.network, 12, address.bytes) + Self.match(.network, 9, [transport.number])
        + Self.replacePort(at: 0, real, with: visible, checksum: transport.checksum)
    }
    // While nothing listens, "port unreachable" must quote the request as it was sent, or the sender waits for a timeout.
    let refusals: [Attribute] =
      Self.match(.network, 9, [1]) + Self.match(.transport, 0, [3]) + Self.match(.transport, 24, address.bytes)
      + Self.replacePort(at: 30, real, with: visible, checksum: 2)
    // NF_INET_LOCAL_OUT and NF_INET_LOCAL_IN.
    return [("output", 3, -500, requests), ("input", 1, .max, replies + [refusals])]
  }

  /// Goes on with the rule only if the header has `bytes` at `offset`.
  private static func match(_ header: Header, _ offset: Int32, _ bytes: [UInt8]) -> [Attribute] {
    [
      expression(
        "payload", [number(1, 1), number(2, header.rawValue), number(3, offset), number(4, Int32(bytes.count))]),
      expression("cmp", [number(1, 1), number(2, 0), Attribute(3, [Attribute(1, bytes: bytes)])]),
    ]
  }

  private static func replacePort(at offset: Int32, _ old: UInt16, with new: UInt16, checksum: Int32) -> [Attribute] {
    match(.transport, offset, rawBytes(of: old.bigEndian)) + [
      expression("immediate", [number(1, 1), Attribute(2, [Attribute(1, value: new.bigEndian)])]),
      expression(
        "payload",
        [
          number(5, 1), number(2, Header.transport.rawValue), number(3, offset), number(4, 2), number(6, 1),
          number(7, checksum),
        ]),
    ]
  }

  private static func expression(_ name: String, _ data: [Attribute]) -> Attribute {
    Attribute(1, [Attribute(1, text: name), Attribute(2, data)])
  }

  private static func number(_ type: Int32, _ value: Int32) -> Attribute { Attribute(type, value: value.bigEndian) }
}
