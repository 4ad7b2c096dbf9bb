internal import CNIPlugins
internal import Net
internal import Netlink
internal import Synchronization

/// The links and addresses of the built-in bridge network, made in this process with the code of the `bridge` plugin.
final class BuiltInBridge: Sendable {
  private let settings: BridgeSettings
  private let owner: Owner
  private let cleanup: BackgroundCleanup
  /// The offset in the subnet of the address handed out last.
  private let lastOffset: Atomic<Int> = Atomic(1)

  init(settings: BridgeSettings, owner: Owner, cleanup: BackgroundCleanup) {
    self.settings = settings
    self.owner = owner
    self.cleanup = cleanup
  }

  /// Connects a namespace. It gets the address of `previous` if that is free and still fits the settings, and never one
  /// in `reserved`. When this throws, dropping the namespace undoes it.
  func connect(
    _ request: AttachmentRequest, to namespace: NetworkNamespace, previous: BridgeEndpoint?, reserved: Set<IPAddress>
  ) throws -> BridgeEndpoint {
    let parsed = try settings.parsed()
    let host = try RouteSocket()
    let mtu = try Self.uplinkMTU(host)
    let subnets: [IPNetwork] = [parsed.subnet] + (parsed.subnetIPv6.map { [$0] } ?? [])
    let bridge = try ensureBridge(named: settings.name, subnets: subnets, mtu: mtu, host: host)
    // Offsets fit the last two bytes of a MAC address. The first is the gateway's, and the last is for broadcast.
    let highest = Int(min(subnets.map(\.hostMask).min() ?? 0, 0xffff)) - 1
    func claim(_ offset: Int) throws -> (BridgeEndpoint, Link)? {
      let addresses = subnets.map { IPNetwork($0.first.advanced(by: UInt128(offset)), prefixLength: $0.prefixLength) }
      guard (2...highest).contains(offset), !reserved.contains(addresses[0].address) else { return nil }
      let endpoint = BridgeEndpoint(
        bridge: settings.name, address: addresses[0], addressIPv6: addresses.dropFirst().first)
      return try bridge.addVeth(
        named: endpoint.portName, peer: containerInterface, mac: endpoint.mac(tenant: request.tenant), in: namespace,
        mtu: mtu
      ).map { (endpoint, $0) }
    }
    // Going round reuses an address as late as possible.
    func claimNext() throws -> (BridgeEndpoint, Link)? {
      let start = lastOffset.load(ordering: .relaxed)
      for step in 0..<(highest - 1) {
        let offset = 2 + (start - 1 + step) % (highest - 1)
        guard let claimed = try claim(offset) else { continue }
        lastOffset.store(offset, ordering: .relaxed)
        return claimed
      }
      return nil
    }
    var claimed: (BridgeEndpoint, Link)?
    if let address = previous?.address.address, parsed.subnet.contains(address) {
      claimed = try claim(Int(address.value & parsed.subnet.hostMask))
    }
    if claimed == nil { claimed = try claimNext() }
    if claimed == nil {
      cleanup.waitUntilIdle()
      claimed = try claimNext()
    }
    guard let (endpoint, port) = claimed else {
      throw CNIError(
        .other,
        "no IP addresses available: all \(highest - 1) in \(subnets.map(\.description).joined(separator: " and ")) are in use; "
          + "set a larger bridge_network_subnet")
    }
    try filter(port, on: bridge, endpoint, request, isNew: true)
    try bridge.connect(port, hairpin: settings.hairpin, alias: owner.label(request.id))
    try configure(namespace, port, on: bridge, endpoint)
    return endpoint
  }

  /// Puts an attachment's link back on the bridge, and the bridge back in order. Returns false if the link is gone.
  func mend(_ request: AttachmentRequest, _ endpoint: BridgeEndpoint, in namespace: NetworkNamespace) throws -> Bool {
    let host = try RouteSocket()
    guard let port = try host.link(named: endpoint.portName), owner.marks(port.alias, as: request.id) else {
      return false
    }
    let bridge = try ensureBridge(
      named: endpoint.bridge, subnets: endpoint.addresses.map(\.subnet), mtu: port.mtu, host: host)
    try filter(port, on: bridge, endpoint, request, isNew: false)
    try bridge.connect(port, hairpin: settings.hairpin)
    guard port.master != bridge.link.index || !port.isUp else { return true }
    // A bridge that was made anew has another MAC address than the namespace remembers.
    let container = try namespace.routeSocket()
    if let inner = try container.link(named: containerInterface) {
      for address in endpoint.addresses { try container.deleteNeighbour(address.gateway.address, on: inner.index) }
    }
    try configure(namespace, port, on: bridge, endpoint)
    return true
  }

  /// Starts to delete an attachment's link. Dropping the namespace would do it too, unless a process is left in there.
  func disconnect(_ id: String, _ endpoint: BridgeEndpoint) throws {
    if let port = try RouteSocket().link(named: endpoint.portName), owner.marks(port.alias, as: id) {
      cleanup.deleteLink(port.index)
    }
  }

  func ensureBridge(named name: String, subnets: [IPNetwork], mtu: Int?, host: RouteSocket) throws -> Bridge {
    let index = try host.link(named: name)?.index
    for subnet in subnets
    where try !host.addresses(subnet.family).contains(where: { $0.link == index && $0.address == subnet.gateway }) {
      try Self.checkOverlap(of: subnet, bridge: name, host: host)
    }
    let bridge = try Bridge(named: name, mtu: mtu, host: host)
    for subnet in subnets { try bridge.route(as: subnet.gateway) }
    return bridge
  }

  /// Throws if the host reaches part of the subnet by another interface. Default routes, and the halves that VPNs
  /// replace them with, do not count.
  static func checkOverlap(of subnet: IPNetwork, bridge: String, host: RouteSocket) throws {
    let routes = try host.routes(subnet.family)
    let index = try host.link(named: bridge)?.index
    guard
      let route = routes.first(where: { route in
        route.table == Route.mainTable && route.destination.prefixLength > (subnet.family == .ipv4 ? 1 : 7)
          && route.destination.overlaps(subnet) && (route.link == nil || route.link != index)
      })
    else { return }
    let device = try route.link.flatMap { try host.link(index: $0) }.map { " on \($0.name)" } ?? ""
    let option = "bridge_network_subnet" + (subnet.family == .ipv6 ? "_ipv6" : "")
    throw CNIError(
      .invalidConfiguration,
      "the bridge subnet \(subnet) overlaps the host's route to \(route.destination)\(device): set \(option) to an unused range"
    )
  }

  private func filter(
    _ port: Link, on bridge: Bridge, _ endpoint: BridgeEndpoint, _ request: AttachmentRequest, isNew: Bool
  )
    throws
  {
    let mac = endpoint.mac(tenant: request.tenant)
    try bridge.filter(
      port, .ingress,
      with: PortFilter.antiSpoofing(mac: mac, ipv4: endpoint.address.address, ipv6: endpoint.addressIPv6?.address))
    if settings.isolatesTenants || request.isIsolated {
      let gateways = endpoint.addresses.map(\.gateway)
      try bridge.filter(
        port, .egress, with: PortFilter.tenantIsolation(mac: mac, bridge: bridge.link.mac, gateways: gateways))
    } else if !isNew {
      try bridge.filter(port, .egress, with: nil)
    }
  }

  private func configure(_ namespace: NetworkNamespace, _ port: Link, on bridge: Bridge, _ endpoint: BridgeEndpoint)
    throws
  {
    try namespace.run {
      try Bridge.configure(
        interface: containerInterface, addresses: endpoint.addresses.map { ($0, $0.gateway.address) },
        routes: endpoint.addresses.map { Route(to: .everything($0.family), via: nil, link: nil) })
    }
    try bridge.activate(port, addresses: endpoint.addresses.map(\.address))
  }

  /// The MTU of the default route's interface if it is below Ethernet's, as in many clouds and tunnels. Larger packets
  /// from the bridge would depend on path MTU discovery.
  private static func uplinkMTU(_ host: RouteSocket) throws -> Int? {
    try uplink(host).flatMap { (1280..<1500).contains($0.mtu) ? $0.mtu : nil }
  }

  /// The interface of the default route.
  static func uplink(_ host: RouteSocket) throws -> Link? {
    // Only looked up: 192.0.2.1 is reserved for documentation, so no more specific route leads there.
    try host.outgoingLink(to: IPAddress(.ipv4, value: 0xc000_0201)).flatMap { try host.link(index: $0) }
  }
}

/// Marks the namespaces and links of one agent, so that it never removes another's.
package struct Owner: Sendable {
  package let name: String

  init(stateDirectory: String) { name = "serai:" + hexDigest(stateDirectory, digits: 16) }

  /// It has a digest of the ID, because whoever shares the host's network can read the labels of links.
  package func label(_ id: String) -> String { "\(name):\(hexDigest(id, digits: 16))" }

  func marks(_ label: String?, as id: String) -> Bool { label == self.label(id) }

  /// Whether this agent wrote a label.
  func owns(_ label: String) -> Bool { label.hasPrefix(name + ":") }

  /// The IDs by their labels.
  func index(_ ids: [String]) -> [String: String] {
    Dictionary(ids.map { (label($0), $0) }) { first, _ in first }
  }
}
