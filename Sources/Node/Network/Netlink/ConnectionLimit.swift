internal import CNetlink
public import Linux

/// Bounds the connections that a network namespace has opened. Each also takes an entry of the host's connection table, which all
/// allocations share, and whose overflow drops the packets of all.
public enum ConnectionLimit {
  private static let table: Nftables.Table = .init(name: "serai-connections")

  /// NFPROTO_INET.
  private static let family: Int32 = 1
  /// The bit of IP_CT_NEW in a connection's state.
  private static let newState: UInt32 = 8
  private static let loopbackIndex: UInt32 = 1
  /// After the network policy: what that refuses is no connection.
  private static let priority: Int32 = 1000

  /// Limits the calling thread's namespace. A limit that it has already stays, because a new rule would count from zero.
  /// - Throws: on a kernel without nftables' `connlimit`.
  public static func install(_ count: Int32) throws(SystemError) {
    let leavesNamespace: Nftables.Steps =
      Nftables.load(.outputLink) + Nftables.equals(rawBytes(of: loopbackIndex), false)
    let isNew: Nftables.Steps =
      Nftables.load(connection: .state) + Nftables.mask(rawBytes(of: newState)) + Nftables.equals([0, 0, 0, 0], false)
    // NFTA_CONNLIMIT_COUNT, and NFTA_CONNLIMIT_FLAGS with NFT_CONNLIMIT_F_INV.
    let isTooMany: Nftables.Steps = Nftables.step("connlimit", [Nftables.number(1, count), Nftables.number(2, 1)])
    // NFTA_REJECT_TYPE with NFT_REJECT_TCP_RESET, so that connect(2) fails at once.
    let resetTCP: Nftables.Steps =
      Nftables.load(.transport) + Nftables.equals([6]) + Nftables.step("reject", [Nftables.number(1, 1)])

    let messages: [Nftables.Message] =
      [table.add(flags: NetlinkSocket.create)] + table.chain("refuse", rules: [resetTCP, Nftables.drop])
      + table.chain(
        "output", at: .output, priority: priority,
        rules: [leavesNamespace + isNew + isTooMany + Nftables.go(to: "refuse")])
    try tolerating(.fileExists) { () throws(SystemError) in
      try NetlinkSocket(protocol: NETLINK_NETFILTER)
        .transact(messages, family: family, to: ("add the nftables table", table.name))
    }
  }
}
