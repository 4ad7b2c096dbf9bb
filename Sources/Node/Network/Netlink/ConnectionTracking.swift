internal import CNetlink
public import Linux
public import Net

/// The kernel's table of tracked connections, in the calling thread's namespace.
public enum ConnectionTracking {
  /// One direction of a connection.
  public struct Tuple: Equatable, Sendable {
    /// The sender.
    public let source: IPAddress
    /// The receiver.
    public let destination: IPAddress
    /// The receiver's port; 0 for protocols without ports.
    public let destinationPort: UInt16

    init?(_ attributes: Attributes) {
      let ip = attributes.nested(CTA_TUPLE_IP.rawValue)
      guard let source = ip.address(CTA_IP_V4_SRC.rawValue) ?? ip.address(CTA_IP_V6_SRC.rawValue),
        let destination = ip.address(CTA_IP_V4_DST.rawValue) ?? ip.address(CTA_IP_V6_DST.rawValue)
      else { return nil }
      self.source = source
      self.destination = destination
      let port = attributes.nested(CTA_TUPLE_PROTO.rawValue).value(CTA_PROTO_DST_PORT.rawValue, as: UInt16.self)
      destinationPort = UInt16(bigEndian: port ?? 0)
    }
  }

  /// Deletes the UDP flows that `isStale` selects by their original and reply tuples, and returns how many.
  ///
  /// The kernel walks its whole hash table for each family, which takes milliseconds even if few flows are tracked.
  @discardableResult
  public static func deleteUDPFlows(
    of families: Set<IPAddress.Family>, where isStale: (_ original: Tuple, _ reply: Tuple) -> Bool
  ) throws(SystemError) -> Int {
    let count = try? Files.readText("/proc/sys/net/netfilter/nf_conntrack_count")
    guard count != nil, count != "0\n" else { return 0 }
    let socket = try NetlinkSocket(protocol: NETLINK_NETFILTER)
    var deleted = 0
    for family in families {
      let header = nfgenmsg(nfgen_family: family.number, version: 0, res_id: 0)
      let stale: [[Attribute]] = try socket.dump(
        type(IPCTNL_MSG_CT_GET), header: header, udpOnly, to: ("list conntrack entries", "")
      ) { reply in
        let original = reply.attributes.nested(CTA_TUPLE_ORIG.rawValue)
        guard original.nested(CTA_TUPLE_PROTO.rawValue).bytes(CTA_PROTO_NUM.rawValue) == [udp],
          let forward = Tuple(original), let backward = Tuple(reply.attributes.nested(CTA_TUPLE_REPLY.rawValue)),
          isStale(forward, backward)
        else { return nil }
        return [CTA_TUPLE_ORIG.rawValue | UInt32(NLA_F_NESTED), CTA_ZONE.rawValue, CTA_ID.rawValue].compactMap { key in
          reply.attributes.bytes(key & ~UInt32(NLA_F_NESTED)).map { Attribute(key, bytes: $0) }
        }
      }
      for key in stale {
        let existed = try tolerating(.noSuchFile) { () throws(SystemError) in
          try socket.request(type(IPCTNL_MSG_CT_DELETE), header: header, key, to: ("delete a conntrack entry", ""))
        }
        if existed { deleted += 1 }
      }
    }
    return deleted
  }

  private static let udp: UInt8 = 17

  /// Has the kernel leave out other protocols. Before Linux 5.8 it ignores this.
  private static var udpOnly: [Attribute] {
    let protocolNumberFlag: UInt32 = 1 << 3
    let tuple = Attribute(CTA_TUPLE_PROTO.rawValue, [Attribute(CTA_PROTO_NUM.rawValue, value: udp)])
    return [
      Attribute(CTA_TUPLE_ORIG.rawValue, [tuple]),
      Attribute(CTA_FILTER.rawValue, [Attribute(CTA_FILTER_ORIG_FLAGS.rawValue, value: protocolNumberFlag)]),
    ]
  }

  private static func type(_ message: cntl_msg_types) -> UInt32 {
    UInt32(NFNL_SUBSYS_CTNETLINK) << 8 | message.rawValue
  }
}
