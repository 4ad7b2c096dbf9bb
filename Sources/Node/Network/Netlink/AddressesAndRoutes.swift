internal import CNetlink
internal import Glibc
public import Linux
public import Net

/// An entry of a routing table.
public struct Route: Equatable, Sendable {
  /// RT_TABLE_MAIN.
  public static let mainTable: UInt32 = 254

  /// The addresses that it leads to.
  public var destination: IPNetwork
  /// The next hop; nil when the destination is on the link.
  public var gateway: IPAddress?
  /// The index of the outgoing link.
  public var link: Int32?
  /// The routing table.
  public var table: UInt32 = mainTable
  /// The metric; lower wins.
  public var priority: UInt32?
  /// The scope; by default universe with a gateway and link without.
  public var scope: UInt8?
  /// The path's MTU.
  public var mtu: UInt32?
  /// The maximum segment size that TCP advertises.
  public var advertisedMSS: UInt32?

  /// A route in the main table.
  public init(to destination: IPNetwork, via gateway: IPAddress?, link: Int32?) {
    self.destination = destination
    self.gateway = gateway
    self.link = link
  }
}

extension RouteSocket {
  /// The addresses of one family, each with the index of its link.
  public func addresses(_ family: IPAddress.Family) throws(SystemError) -> [(link: Int32, address: IPNetwork)] {
    var header = ifaddrmsg()
    header.ifa_family = family.number
    return try socket.dump(RTM_GETADDR, header: header, to: ("list addresses", "")) { reply in
      guard let address = reply.attributes.address(IFA_LOCAL) ?? reply.attributes.address(IFA_ADDRESS),
        address.family == family
      else { return nil }
      return (
        Int32(bitPattern: reply.header.ifa_index), IPNetwork(address, prefixLength: Int(reply.header.ifa_prefixlen))
      )
    }
  }

  /// Gives a link an address unless it has it. Without `detectDuplicates` an IPv6 address is usable at once.
  public func addAddress(_ address: IPNetwork, to link: Int32, detectDuplicates: Bool = false) throws(SystemError) {
    var header = header(address, link)
    var attributes = [Attribute(IFA_LOCAL, bytes: address.address.bytes)]
    if address.family == .ipv6 {
      if !detectDuplicates { header.ifa_flags = UInt8(IFA_F_NODAD) }
    } else if address.prefixLength < 31 {
      attributes.append(Attribute(IFA_BROADCAST, bytes: address.last.bytes))
    }
    try tolerating(.fileExists) { () throws(SystemError) in
      try socket.request(
        RTM_NEWADDR, flags: NetlinkSocket.create, header: header, attributes, to: ("add address", "\(address)"))
    }
  }

  /// Takes an address from a link if it has it.
  public func deleteAddress(_ address: IPNetwork, from link: Int32) throws(SystemError) {
    try tolerating(Errno(rawValue: EADDRNOTAVAIL)) { () throws(SystemError) in
      try socket.request(
        RTM_DELADDR, header: header(address, link), [Attribute(IFA_LOCAL, bytes: address.address.bytes)],
        to: ("delete address", "\(address)"))
    }
  }

  private func header(_ address: IPNetwork, _ link: Int32) -> ifaddrmsg {
    var header = ifaddrmsg()
    header.ifa_family = address.family.number
    header.ifa_prefixlen = UInt8(address.prefixLength)
    header.ifa_index = UInt32(bitPattern: link)
    return header
  }

  /// The unicast routes of one family in all tables, without scope and metrics.
  public func routes(_ family: IPAddress.Family) throws(SystemError) -> [Route] {
    var header = rtmsg()
    header.rtm_family = family.number
    return try socket.dump(RTM_GETROUTE, header: header, to: ("list routes", "")) { reply in
      guard reply.header.rtm_family == family.number, reply.header.rtm_type == RTN_UNICAST else { return nil }
      let attributes = reply.attributes
      let destination = attributes.address(RTA_DST.rawValue) ?? IPAddress(family, value: 0)
      var route = Route(
        to: IPNetwork(destination, prefixLength: Int(reply.header.rtm_dst_len)),
        via: attributes.address(RTA_GATEWAY.rawValue), link: attributes.value(RTA_OIF.rawValue, as: Int32.self))
      route.table = attributes.value(RTA_TABLE.rawValue, as: UInt32.self) ?? UInt32(reply.header.rtm_table)
      route.priority = attributes.value(RTA_PRIORITY.rawValue, as: UInt32.self)
      return route
    }
  }

  /// The index of the link that packets to `address` leave by; nil if there is no route.
  public func outgoingLink(to address: IPAddress) -> Int32? {
    var header = rtmsg()
    header.rtm_family = address.family.number
    header.rtm_dst_len = UInt8(address.family.bitCount)
    let payloads = try? socket.request(
      RTM_GETROUTE, header: header, [Attribute(RTA_DST.rawValue, bytes: address.bytes)], to: ("get route", ""))
    return payloads?.first.flatMap(Reply<rtmsg>.init)?.attributes.value(RTA_OIF.rawValue, as: Int32.self)
  }

  /// Adds a route unless the same one exists. A route to the same destination by another link keeps its precedence.
  public func addRoute(_ route: Route) throws(SystemError) {
    var header = rtmsg()
    header.rtm_family = route.destination.family.number
    header.rtm_dst_len = UInt8(route.destination.prefixLength)
    header.rtm_protocol = UInt8(RTPROT_BOOT)
    header.rtm_type = UInt8(RTN_UNICAST)
    header.rtm_scope = route.scope ?? UInt8((route.gateway == nil ? RT_SCOPE_LINK : RT_SCOPE_UNIVERSE).rawValue)
    let metrics: [Attribute] = [
      route.mtu.map { Attribute(RTAX_MTU, value: $0) }, route.advertisedMSS.map { Attribute(RTAX_ADVMSS, value: $0) },
    ].compactMap { $0 }
    let attributes: [Attribute?] = [
      Attribute(RTA_DST.rawValue, bytes: route.destination.first.bytes),
      Attribute(RTA_TABLE.rawValue, value: route.table),
      route.gateway.map { Attribute(RTA_GATEWAY.rawValue, bytes: $0.bytes) },
      route.link.map { Attribute(RTA_OIF.rawValue, value: $0) },
      route.priority.map { Attribute(RTA_PRIORITY.rawValue, value: $0) },
      metrics.isEmpty ? nil : Attribute(RTA_METRICS.rawValue, metrics),
    ]
    try tolerating(.fileExists) { () throws(SystemError) in
      try socket.request(
        RTM_NEWROUTE, flags: NLM_F_CREATE | NLM_F_APPEND, header: header, attributes.compactMap { $0 },
        to: ("add route", "\(route.destination)" + (route.gateway.map { " via \($0)" } ?? "")))
    }
  }

  /// Forgets which Ethernet address `address` had on a link.
  public func deleteNeighbour(_ address: IPAddress, on link: Int32) throws(SystemError) {
    var header = ndmsg()
    header.ndm_family = address.family.number
    header.ndm_ifindex = link
    try tolerating(.noSuchFile) { () throws(SystemError) in
      try socket.request(
        RTM_DELNEIGH, header: header, [Attribute(NDA_DST, bytes: address.bytes)], to: ("delete neighbour", "\(address)")
      )
    }
  }
}
