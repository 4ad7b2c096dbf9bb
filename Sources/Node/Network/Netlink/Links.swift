internal import CNetlink
public import Linux

/// A network interface.
public struct Link: Equatable, Sendable {
  /// The interface index, unique in its namespace.
  public let index: Int32
  /// The interface name.
  public let name: String
  /// The driver, such as `veth` or `bridge`; empty for hardware.
  public let kind: String
  /// The free text that `ip link` shows as "alias".
  public let alias: String
  /// The Ethernet address.
  public let mac: MACAddress?
  /// The maximum transmission unit.
  public let mtu: Int
  /// Whether it is administratively up.
  public let isUp: Bool
  /// The index of the bridge that it is a port of.
  public let master: Int32?
  /// For a veth, the index of the other end in that end's namespace.
  public let peer: Int32?

  /// Whether the kernel accepts `name` for an interface and takes it literally.
  public static func isValidName(_ name: String) -> Bool {
    (1...15).contains(name.utf8.count) && name != "." && name != ".."
      && name.utf8.allSatisfy { $0 > 0x20 && $0 < 0x7f && !"/:%".utf8.contains($0) }
  }

  init(_ reply: Reply<ifinfomsg>) {
    let attributes = reply.attributes
    index = reply.header.ifi_index
    name = attributes.text(IFLA_IFNAME) ?? ""
    kind = attributes.nested(IFLA_LINKINFO).text(IFLA_INFO_KIND) ?? ""
    alias = attributes.text(IFLA_IFALIAS) ?? ""
    mac = attributes.bytes(IFLA_ADDRESS).flatMap(MACAddress.init(bytes:))
    mtu = Int(attributes.value(IFLA_MTU, as: UInt32.self) ?? 0)
    isUp = reply.header.ifi_flags & upFlag != 0
    master = attributes.value(IFLA_MASTER, as: Int32.self)
    peer = attributes.value(IFLA_LINK, as: Int32.self)
  }
}

/// IFF_UP.
private let upFlag: UInt32 = 0x1
/// IFF_PROMISC.
private let promiscuousFlag: UInt32 = 0x100

/// Reads and changes the links, addresses and routes of the network namespace that it was opened in.
///
/// It may be handed to a thread in another namespace, but serves one thread at a time.
public struct RouteSocket {
  /// The index of `lo` in every namespace.
  public static let loopbackIndex: Int32 = 1

  let socket: NetlinkSocket

  /// Opens a socket in the calling thread's namespace.
  public init() throws(SystemError) { socket = try NetlinkSocket(protocol: NETLINK_ROUTE) }

  /// RTEXT_FILTER_SKIP_STATS.
  private var withoutStatistics: Attribute { Attribute(IFLA_EXT_MASK, value: UInt32(1 << 3)) }

  /// Every link.
  public func links() throws(SystemError) -> [Link] {
    try socket.dump(RTM_GETLINK, header: ifinfomsg(), [withoutStatistics], to: ("list links", "")) { Link($0) }
  }

  /// The link of that name, if there is one.
  public func link(named name: String) throws(SystemError) -> Link? {
    try link(ifinfomsg(), [Attribute(IFLA_IFNAME, text: name)], name)
  }

  /// The link with that index, if there is one.
  public func link(index: Int32) throws(SystemError) -> Link? { try link(header(index), [], "#\(index)") }

  private func link(_ header: ifinfomsg, _ attributes: [Attribute], _ object: String) throws(SystemError) -> Link? {
    var payloads: [[UInt8]] = []
    try tolerating(.noDevice) { () throws(SystemError) in
      payloads = try socket.request(
        RTM_GETLINK, header: header, attributes + [withoutStatistics], to: ("get link", object))
    }
    return payloads.first.flatMap(Reply<ifinfomsg>.init).map(Link.init)
  }

  /// Creates a bridge, which is down. Returns false if the name is taken.
  ///
  /// Without an address of its own a bridge would use the lowest of its ports' and change it as they come and go.
  @discardableResult
  public func addBridge(named name: String, mac: MACAddress, mtu: Int?) throws(SystemError) -> Bool {
    try addLink(name, common(name, mac, mtu) + [Attribute(IFLA_LINKINFO, [Attribute(IFLA_INFO_KIND, text: "bridge")])])
  }

  /// Creates a veth pair, which is down, with the peer in another namespace. Returns false if either name is taken.
  public func addVeth(named name: String, peer: String, peerMAC: MACAddress?, in namespace: NetworkNamespace, mtu: Int?)
    throws(SystemError) -> Bool
  {
    // By default a veth gets a queue for each CPU and then gives up all but one, which waits for an RCU grace period.
    let queues = [Attribute(IFLA_NUM_TX_QUEUES, value: UInt32(1)), Attribute(IFLA_NUM_RX_QUEUES, value: UInt32(1))]
    let other = Attribute(
      VETH_INFO_PEER, bytes: rawBytes(of: ifinfomsg()),
      common(peer, peerMAC, mtu) + queues + [Attribute(IFLA_NET_NS_FD, value: namespace.descriptor.number)])
    let info = Attribute(IFLA_LINKINFO, [Attribute(IFLA_INFO_KIND, text: "veth"), Attribute(IFLA_INFO_DATA, [other])])
    return try addLink(name, common(name, MACAddress(local: .random(in: 0...(.max))), mtu) + queues + [info])
  }

  private func common(_ name: String, _ mac: MACAddress?, _ mtu: Int?) -> [Attribute] {
    [
      Attribute(IFLA_IFNAME, text: name), mac.map { Attribute(IFLA_ADDRESS, bytes: $0.bytes) },
      mtu.map { Attribute(IFLA_MTU, value: UInt32(clamping: $0)) },
    ].compactMap { $0 }
  }

  private func addLink(_ name: String, _ attributes: [Attribute]) throws(SystemError) -> Bool {
    try tolerating(.fileExists) { () throws(SystemError) in
      try socket.request(
        RTM_NEWLINK, flags: NetlinkSocket.create, header: ifinfomsg(), attributes, to: ("add link", name))
    }
  }

  /// Changes the properties that are given and leaves the others.
  public func setLink(
    _ index: Int32, up: Bool? = nil, promiscuous: Bool? = nil, master: Int32? = nil, alias: String? = nil
  ) throws(SystemError) {
    var header = header(index)
    for case (let flag, let isOn?) in [(upFlag, up), (promiscuousFlag, promiscuous)] {
      header.ifi_change |= flag
      if isOn { header.ifi_flags |= flag }
    }
    let attributes: [Attribute?] = [
      master.map { Attribute(IFLA_MASTER, value: $0) }, alias.map { Attribute(IFLA_IFALIAS, bytes: Array($0.utf8)) },
    ]
    try socket.request(RTM_SETLINK, header: header, attributes.compactMap { $0 }, to: ("set link", "#\(index)"))
  }

  /// Sets whether a bridge port gets its own frames back, and whether it is cut off from other isolated ports.
  public func setBridgePort(_ index: Int32, hairpin: Bool, isolated: Bool = false) throws(SystemError) {
    let flags = [
      Attribute(IFLA_BRPORT_MODE, value: UInt8(hairpin ? 1 : 0)),
      Attribute(IFLA_BRPORT_ISOLATED, value: UInt8(isolated ? 1 : 0)),
    ]
    try socket.request(
      RTM_NEWLINK, header: header(index), [Attribute(IFLA_LINKINFO, [Attribute(IFLA_INFO_SLAVE_DATA, flags)])],
      to: ("set bridge port", "#\(index)"))
  }

  /// Deletes a link if it exists. It disappears at once, but the call waits some 20 ms for the kernel to free it.
  public func deleteLink(_ index: Int32) throws(SystemError) {
    try tolerating(.noDevice) { () throws(SystemError) in
      try socket.request(RTM_DELLINK, header: header(index), to: ("delete link", "#\(index)"))
    }
  }

  private func header(_ index: Int32) -> ifinfomsg {
    var header = ifinfomsg()
    header.ifi_index = index
    return header
  }
}
