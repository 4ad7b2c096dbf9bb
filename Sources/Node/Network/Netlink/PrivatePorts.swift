internal import CNetlink
public import Linux

/// The rules in the network namespace of a group that offers or uses private services.
public struct PrivatePorts: Sendable {
  private static let table: Nftables.Table = .init(name: "serai-private")

  /// NFPROTO_INET.
  private static let family: Int32 = 1
  /// NF_IP_PRI_NAT_DST.
  private static let natPriority: Int32 = -100

  private let closed: [UInt16]
  private let upstreams: (network: [UInt8], port: UInt16)?

  /// - Parameters:
  ///   - closed: TCP ports that accept connections only from the namespace itself.
  ///   - upstreams: every TCP port of the IPv4 addresses that begin with the bytes of `network` leads to `port`.
  public init(closed: [UInt16], upstreams: (network: [UInt8], port: UInt16)?) {
    self.closed = closed
    self.upstreams = upstreams
  }

  /// Sets the rules of the calling thread's namespace, in one transaction.
  public func install() throws(SystemError) {
    let table: Nftables.Table = Self.table
    var messages: [Nftables.Message] = [table.add()] + table.chain("input", at: .input, rules: closed.map(Self.refusal))
    if let (network, port) = upstreams {
      let rule: Nftables.Steps = Self.redirection(of: network, to: port)
      messages += table.chain("output", at: .output, type: "nat", priority: Self.natPriority, rules: [rule])
    }
    try NetlinkSocket(protocol: NETLINK_NETFILTER)
      .transact(messages, family: Self.family, to: ("add the nftables table", table.name))
  }

  private static var isTCP: Nftables.Steps { Nftables.load(.transport) + Nftables.equals([6]) }

  private static func refusal(of port: UInt16) -> Nftables.Steps {
    let isFromOutside = Nftables.load(.inputLink) + Nftables.equals(rawBytes(of: RouteSocket.loopbackIndex), false)
    let isToPort = Nftables.match(.transport, 2, rawBytes(of: port.bigEndian))
    // SYN without ACK. The kernel may give the same port to an outgoing connection, whose answers must pass.
    let opens = Nftables.load(.transport, 13, count: 1) + Nftables.mask([0x12]) + Nftables.equals([0x02])
    // NFTA_REJECT_TYPE with NFT_REJECT_TCP_RESET.
    let reset = Nftables.step("reject", [Nftables.number(1, 1)])
    return [isFromOutside, isTCP, isToPort, opens, reset].flatMap { $0 }
  }

  private static func redirection(of network: [UInt8], to port: UInt16) -> Nftables.Steps {
    let ipv4: UInt8 = 2
    let isToNetwork = Nftables.load(.family) + Nftables.equals([ipv4]) + Nftables.match(.network, 16, network)
    // NFTA_NAT_TYPE with NFT_NAT_DNAT, NFTA_NAT_FAMILY and NFTA_NAT_REG_PROTO_MIN. The address stays.
    let nat: [Attribute] = [
      Nftables.number(1, 1), Nftables.number(2, Int32(ipv4)), Nftables.number(5, Nftables.register),
    ]
    let newPort = Nftables.load(constant: rawBytes(of: port.bigEndian))
    return [isToNetwork, isTCP, newPort, Nftables.step("nat", nat)].flatMap { $0 }
  }
}
