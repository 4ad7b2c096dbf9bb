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
    let own: Nftables.Table = Nftables.Table(name: table)
    let messages: [Nftables.Message] = [own.add(flags: NetlinkSocket.create)] + chains(in: own)
    try tolerating(.fileExists) { () throws(SystemError) in
      try NetlinkSocket(protocol: NETLINK_NETFILTER)
        .transact(messages, family: Int32(IPAddress.Family.ipv4.number), to: ("add the nftables table", table))
    }
  }

  private func chains(in table: Nftables.Table) -> [Nftables.Message] {
    // Each protocol's number, and where its header has the checksum.
    let transports: [(number: UInt8, checksum: Int32)] = [(6, 16), (17, 6)]
    let requests: [[Attribute]] = transports.map { transport in
      Nftables.match(.network, 16, address.bytes) + Nftables.match(.network, 9, [transport.number])
        + Self.replacePort(at: 2, visible, with: real, checksum: transport.checksum)
    }
    let replies: [[Attribute]] = transports.map { transport in
      Nftables.match(.network, 12, address.bytes) + Nftables.match(.network, 9, [transport.number])
        + Self.replacePort(at: 0, real, with: visible, checksum: transport.checksum)
    }
    // While nothing listens, "port unreachable" must quote the request as it was sent, or the sender waits for a timeout.
    let refusals: [Attribute] =
      Nftables.match(.network, 9, [1]) + Nftables.match(.transport, 0, [3])
      + Nftables.match(.transport, 24, address.bytes)
      + Self.replacePort(at: 30, real, with: visible, checksum: 2)
    return table.chain("output", at: .output, priority: -500, rules: requests)
      + table.chain("input", at: .input, priority: .max, rules: replies + [refusals])
  }

  private static func replacePort(at offset: Int32, _ old: UInt16, with new: UInt16, checksum: Int32) -> [Attribute] {
    let write: [(Int32, Int32)] = [
      (5, Nftables.register), (2, Nftables.Header.transport.rawValue), (3, offset), (4, 2), (6, 1), (7, checksum),
    ]
    return Nftables.match(.transport, offset, rawBytes(of: old.bigEndian))
      + Nftables.load(constant: rawBytes(of: new.bigEndian))
      + Nftables.step("payload", write.map(Nftables.number))
  }
}
