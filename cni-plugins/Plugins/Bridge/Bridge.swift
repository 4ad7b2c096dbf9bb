internal import Linux
package import Net
package import Netlink

/// A Linux bridge on the host, and the steps that connect a container to it.
package struct Bridge {
  package let link: Link
  private let host: RouteSocket

  /// Finds the bridge or creates it, and brings it up.
  package init(named name: String, mtu: Int?, host: RouteSocket) throws {
    var found = try host.link(named: name)
    if found == nil {
      do { try host.addBridge(named: name, mac: MACAddress(local: .random(in: 0...(.max))), mtu: mtu) } catch {
        throw Self.explain(error, module: "bridge")
      }
      // A container must not be able to become the host's router. The setting is absent without IPv6.
      try? NetworkSysctl.set("ipv6/conf/\(name)/accept_ra", to: 0)
      // The host needs the link-local address to resolve neighbours; detecting duplicates would hold it back for a second.
      try? NetworkSysctl.set("ipv6/conf/\(name)/accept_dad", to: 0)
      found = try host.link(named: name)
    }
    guard let found, found.kind == "bridge" else {
      throw CNIError(.invalidConfiguration, "the interface \"\(name)\" exists and is not a bridge: choose another name")
    }
    if !found.isUp { try host.setLink(found.index, up: true) }
    link = found
    self.host = host
  }

  /// Makes the host the router of the gateway's subnet.
  package func route(as gateway: IPNetwork) throws {
    if gateway.family == .ipv6 { try NetworkSysctl.set("ipv6/conf/\(link.name)/disable_ipv6", to: 0) }
    try host.addAddress(gateway, to: link.index)
    try NetworkSysctl.enableForwarding(gateway.family)
  }

  /// Creates a veth pair from the host into `namespace` and returns the host's end, or nil if a name is taken.
  package func addVeth(named name: String, peer: String, mac: MACAddress?, in namespace: NetworkNamespace, mtu: Int?)
    throws -> Link?
  {
    do {
      guard try host.addVeth(named: name, peer: peer, peerMAC: mac, in: namespace, mtu: mtu) else { return nil }
    } catch {
      throw Self.explain(error, module: "veth")
    }
    // A bridge port needs no address of its own, nor the routes and announcements that come with one.
    try? NetworkSysctl.set("ipv6/conf/\(name)/disable_ipv6", to: 1)
    return try host.link(named: name)
  }

  /// Filters what passes a port; nil removes the filter.
  package func filter(_ port: Link, _ direction: RouteSocket.Direction, with program: [BPFInstruction]?) throws {
    guard let program else { return try host.removeFilter(on: port.index, direction) }
    do { try host.setFilter(program, on: port.index, direction) } catch {
      throw error.errno == .noSuchFile ? Self.missing("sch_ingress cls_bpf", error) : CNIError(error)
    }
  }

  /// Makes `port` a port of the bridge and brings it up.
  package func connect(_ port: Link, hairpin: Bool, isolated: Bool = false, alias: String? = nil) throws {
    do { try host.setLink(port.index, up: true, master: link.index, alias: alias) } catch {
      // EXFULL.
      guard error.errno.rawValue == 54 else { throw error }
      throw CNIError(.other, "the bridge \"\(link.name)\" has 1023 ports, the most that Linux allows")
    }
    try host.setBridgePort(port.index, hairpin: hairpin, isolated: isolated)
  }

  /// Gives the container's end its addresses and routes and brings it up. Call it inside the container's namespace.
  ///
  /// A route without a gateway goes through that of the first address of its family.
  package static func configure(
    interface name: String, addresses: [(address: IPNetwork, gateway: IPAddress?)], routes: [Route],
    detectDuplicates: Bool = false
  ) throws {
    let socket = try RouteSocket()
    guard let link = try socket.link(named: name) else {
      throw CNIError(.other, "the container has no interface \"\(name)\"")
    }
    // The announcements correct neighbours that remember the address's previous owner.
    try NetworkSysctl.set("ipv4/conf/\(name)/arp_notify", to: 1)
    if addresses.contains(where: { $0.address.family == .ipv6 }) {
      try NetworkSysctl.set("ipv6/conf/\(name)/disable_ipv6", to: 0)
      try NetworkSysctl.set("ipv6/conf/\(name)/ndisc_notify", to: 1)
      try NetworkSysctl.set("ipv6/conf/\(name)/accept_dad", to: detectDuplicates ? 1 : 0)
    }
    for entry in addresses { try socket.addAddress(entry.address, to: link.index, detectDuplicates: detectDuplicates) }
    try socket.setLink(link.index, up: true)
    for var route in routes {
      route.link = link.index
      // RT_SCOPE_LINK and narrower have no gateway.
      if route.gateway == nil, route.scope ?? 0 < 253 {
        route.gateway = addresses.first { $0.address.family == route.destination.family }?.gateway
      }
      try socket.addRoute(route)
    }
    // Asking for a link makes the kernel act on its carrier now instead of up to a second later.
    _ = try socket.link(index: link.index)
  }

  /// Makes the port forward at once and has the host forget who had `addresses` before. Call it after `configure`.
  package func activate(_ port: Link, addresses: [IPAddress]) throws {
    _ = try host.link(index: port.index)
    _ = try host.link(index: link.index)
    for address in addresses { try host.deleteNeighbour(address, on: link.index) }
  }

  private static func explain(_ error: SystemError, module: String) -> CNIError {
    error.errno == .notSupported ? missing(module, error) : CNIError(error)
  }

  private static func missing(_ modules: String, _ error: SystemError) -> CNIError {
    CNIError(.unavailable, "\(error): run `modprobe -a \(modules)`")
  }
}
