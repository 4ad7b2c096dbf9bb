internal import CNetlink

/// The counter that the kernel raises by one with every nftables transaction in the calling thread's namespace.
public enum NftablesGeneration {
  /// nil if the kernel has no nftables.
  public static var current: UInt32? {
    // NFT_MSG_GETGEN and NFTA_GEN_ID.
    let (message, attribute): (Int32, Int32) = (NFNL_SUBSYS_NFTABLES << 8 | 16, 1)
    let payloads = try? NetlinkSocket(protocol: NETLINK_NETFILTER)
      .request(message, header: nfgenmsg(), to: ("get the nftables generation", ""))
    return payloads?.first.flatMap(Reply<nfgenmsg>.init)?.attributes.value(attribute, as: UInt32.self)?.bigEndian
  }
}
