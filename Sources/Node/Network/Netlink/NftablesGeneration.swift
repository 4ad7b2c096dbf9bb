internal import CNetlink
internal import Glibc
public import Linux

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

/// Tells of rules, chains and tables that are deleted from nftables in the namespace of the thread that made it.
public final class NftablesDeletions: Sendable {
  private let socket: FileDescriptor

  /// Subscribes to the kernel's notifications.
  public init() throws(SystemError) {
    let number: Int32 = Glibc.socket(AF_NETLINK, Int32(SOCK_RAW.rawValue | SOCK_CLOEXEC.rawValue), NETLINK_NETFILTER)
    guard number >= 0 else { throw SystemError("open a netlink socket", "nftables", Errno(rawValue: errno)) }
    socket = FileDescriptor(adopting: number)
    var address: sockaddr_nl = sockaddr_nl()
    // NFNLGRP_NFTABLES.
    (address.nl_family, address.nl_groups) = (UInt16(AF_NETLINK), 1 << 6)
    let status: Int32 = withUnsafeBytes(of: address) {
      bind(number, $0.baseAddress?.assumingMemoryBound(to: sockaddr.self), socklen_t($0.count))
    }
    guard status == 0 else { throw SystemError("subscribe to", "nftables", Errno(rawValue: errno)) }
  }

  /// Blocks until something has been deleted, or notifications were lost. Returns false when the socket has failed.
  public func wait() -> Bool {
    // NFT_MSG_DELTABLE, NFT_MSG_DELCHAIN and NFT_MSG_DELRULE.
    let deletions: [Int32] = [2, 5, 8].map { NFNL_SUBSYS_NFTABLES << 8 | $0 }
    var bytes: [UInt8] = [UInt8](repeating: 0, count: 16 << 10)
    while true {
      let count: Int = recv(socket.number, &bytes, 16 << 10, 0)
      if count < 0, errno != EINTR { return errno == ENOBUFS }
      var offset: Int = 0
      while offset + MemoryLayout<nlmsghdr>.size <= count {
        let header: nlmsghdr = bytes.withUnsafeBytes { $0.loadUnaligned(fromByteOffset: offset, as: nlmsghdr.self) }
        if deletions.contains(Int32(header.nlmsg_type)) { return true }
        offset += max(Int(header.nlmsg_len) + 3, MemoryLayout<nlmsghdr>.size) & ~3
      }
    }
  }
}
