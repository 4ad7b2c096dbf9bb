internal import CNIPlugins
internal import Net
internal import Netlink

/// An attachment's place on the built-in bridge.
struct BridgeEndpoint: Equatable, Sendable {
  var bridge: String
  var address: IPNetwork
  var addressIPv6: IPNetwork?

  var addresses: [IPNetwork] { [address] + (addressIPv6.map { [$0] } ?? []) }

  /// The host's end of the veth pair. Its name holds the address, so creating the link is what reserves the address:
  /// the kernel refuses a second link of that name, whichever agent asks, and frees the name with the namespace.
  var portName: String { "veth" + String((address.address.value | 1 << 32), radix: 16).dropFirst() }

  /// Four bytes that all of a tenant's attachments share, and the last two of the address.
  func mac(tenant: String) -> MACAddress {
    let prefix = UInt64(hexDigest("\(address.subnet) \(tenant)", digits: 8), radix: 16) ?? 0
    return MACAddress(local: prefix << 16 | UInt64(address.address.value & 0xffff))
  }
}

/// The network of `network_interface`, on a host whose default route has another interface.
struct HiddenNetwork {
  let interface: String
  /// The host's own addresses in it.
  let addresses: [IPAddress]
  /// The default route's interface.
  let uplink: String
}

/// The iptables rules of the built-in bridge.
struct BridgeRules {
  let names: ChainNames
  let blocked: [IPNetwork]
  var spared: [HostPort] = []

  /// The chain of an attachment's port mappings.
  func chainName(_ id: String) -> String {
    names.name(.portMapping, containerID: id, interfaceName: containerInterface)
  }

  /// Whether this agent made the chain.
  func owns(_ chain: String) -> Bool { names.owns(chain, .portMapping) || names.owns(chain, .blocking) }

  func portForwarding(_ request: AttachmentRequest, _ endpoint: BridgeEndpoint) -> [PortForwarding] {
    endpoint.addresses.map { address in
      var forwarding = PortForwarding(
        request.ports, to: address, chain: chainName(request.id), network: "nomad", containerID: request.id)
      (forwarding.hostInterface, forwarding.spared) = (endpoint.bridge, spared)
      return forwarding
    }
  }

  /// Forwarding is accepted for the whole bridge and not for each address, so its cost does not grow.
  func forwarding(bridge: String) -> RuleSet {
    var set = Forwarding.rules(adminChain: "NOMAD-ADMIN")
    set.sharedRules += ["-i", "-o"].map { Forwarding.chain.appending([$0, bridge, "-j", "ACCEPT"]) }
    return set
  }

  /// Everything that one attachment needs in one family, apart from `blocking` and `closing`.
  func rules(_ forwarding: PortForwarding, bridge: String) -> RuleSet {
    var set = self.forwarding(bridge: bridge)
    set.sharedRules.append(
      Chain(.nat, "POSTROUTING").appending(["-s", "\(forwarding.target.subnet)", "!", "-o", bridge, "-j", "MASQUERADE"])
    )
    set.merge(forwarding.rules)
    return set
  }

  /// Drops what is routed to the bridge, except replies and connections to mapped ports.
  ///
  /// It is in the mangle table, so that no ACCEPT of another firewall comes before it. Like the shared rules, it outlasts the attachments.
  /// - Parameter hidden: a private network of the host, which is closed to the uplink.
  static func closing(bridge: String, hiding hidden: HiddenNetwork? = nil) -> RuleGroup {
    let chain = Chain(.mangle, "CNI-IN-" + bridge)
    var rules: [[String]] = [["-m", "conntrack", "!", "--ctstate", "RELATED,ESTABLISHED,DNAT", "-j", "DROP"]]
    var ways: [[String]] = [["!", "-i", bridge, "-o", bridge]]

    if let hidden {
      rules += hidden.addresses.map { ["-i", hidden.uplink, "-m", "conntrack", "--ctorigdst", "\($0)", "-j", "DROP"] }
      // The bridge needs forwarding, with which the host would also route strangers to the other nodes' private addresses.
      ways.append(["-i", hidden.uplink, "-o", hidden.interface])
    }
    return RuleGroup(
      chain: chain, rules: rules, entries: ways.map { Chain(.mangle, "FORWARD").inserting($0 + ["-j", chain.name]) })
  }

  static let separatingChain: Chain = .init(.mangle, "CNI-NO-ROUTING")

  /// Drops what is routed from one of these interfaces to another, unless a rule of the host has redirected it.
  static func separating(_ interfaces: [String]) -> RuleGroup {
    let rules: [[String]] = interfaces.flatMap { from in
      interfaces.filter { $0 != from }.map { ["-i", from, "-o", $0, "-j", "DROP"] }
    }
    let unasked: [String] = ["-m", "conntrack", "!", "--ctstate", "RELATED,ESTABLISHED,DNAT"]
    let entry: Rule = Chain(.mangle, "FORWARD").appending(unasked + ["-j", separatingChain.name])
    return RuleGroup(chain: separatingChain, rules: rules, entries: [entry])
  }

  /// Marks, before DNAT, what is addressed to the subnet itself from outside it. The ports of isolated attachments drop it.
  func markings(bridge: String, subnet: IPNetwork) -> [Rule] {
    let bit: String = "0x" + String(PortFilter.routedMark, radix: 16)
    let fromOtherMachine: [String] = ["!", "-i", bridge]
    // The bridge has two subnets after a change of the settings. The answers of a mapped port pass.
    let fromOtherSubnet: [String] = ["-i", bridge, "!", "-s", "\(subnet)", "-m", "conntrack", "!", "--ctstate", "DNAT"]
    return [fromOtherMachine, fromOtherSubnet].map { origin in
      Chain(.mangle, "PREROUTING").inserting(
        ["-d", "\(subnet)"] + origin + ["-j", "MARK", "--set-xmark", "\(bit)/\(bit)"])
    }
  }

  /// Drops what attachments send to blocked networks, except replies to connections from there.
  ///
  /// It is in the mangle table, which comes before DNAT and every ACCEPT, and sees packets for the host as well. A network
  /// that contains the whole subnet, such as 172.16.0.0/12, leaves the neighbours and the gateway reachable.
  func blocking(bridge: String, subnet: IPNetwork) -> RuleGroup? {
    let networks = blocked.filter { $0.family == subnet.family }
    guard !networks.isEmpty else { return nil }
    let chain = Chain(.mangle, names.name(.blocking, containerID: "\(subnet)", interfaceName: bridge))
    func drop(_ network: IPNetwork) -> [String] {
      (network.prefixLength == 0 ? [] : ["-d", "\(network)"]) + ["-j", "DROP"]
    }
    func isInside(_ network: IPNetwork) -> Bool {
      network.prefixLength >= subnet.prefixLength && network.overlaps(subnet)
    }
    let rules: [[String]] =
      networks.filter(isInside).map(drop) + [["-d", "\(subnet)", "-j", "RETURN"]]
      + networks.filter { !isInside($0) }.map(drop)
    // INVALID packets have no direction. Neighbour discovery is UNTRACKED and passes.
    let entries: [Rule] = [["--ctdir", "ORIGINAL", "--ctstate", "NEW,ESTABLISHED"], ["--ctstate", "INVALID"]].map {
      state in
      Chain(.mangle, "PREROUTING").inserting(
        ["-s", "\(subnet)", "-i", bridge, "-m", "conntrack"] + state + ["-j", chain.name])
    }
    return RuleGroup(chain: chain, rules: rules, entries: entries)
  }
}
