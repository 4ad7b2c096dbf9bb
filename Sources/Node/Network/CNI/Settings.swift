public import CNIPlugins
internal import Linux
public import Net
internal import Netlink

/// The options of the built-in bridge network, as the user wrote them.
public struct BridgeSettings: Sendable {
  /// The bridge's interface name.
  public var name: String = "nomad"
  /// The IPv4 subnet. The bridge has its first address.
  public var subnet: String = "172.26.64.0/20"
  /// The IPv6 subnet; empty for none.
  public var subnetIPv6: String = ""
  /// Whether a port gets its own frames back, which a task needs to reach its own mapped port.
  public var hairpin: Bool = true
  /// Whether attachments of different tenants are cut off from each other, except for mapped ports.
  public var isolatesTenants: Bool = false
  /// Whether other machines, and the host's other networks, may connect to the attachments' own addresses.
  public var allowsRouting: Bool = false
  /// The interface whose addresses the default route's interface does not lead to, unless routing is allowed; empty for none.
  public var privateInterface: String = ""
  /// CIDRs that attachments cannot open connections to.
  public var blockedNetworks: [String] = []
  /// The agent's own listeners, which no mapped port covers.
  public var agentListeners: [HostPort] = []

  /// The defaults.
  public init() {}

  /// Throws if the name or a CIDR is invalid.
  public func validate() throws(CNIError) { _ = try parsed() }

  /// The bridge's IPv4 address.
  public var gateway: IPAddress? { IPNetwork(subnet)?.gateway.address }

  /// The bridge's addresses of both families.
  var gateways: [IPAddress] { [subnet, subnetIPv6].compactMap { IPNetwork($0)?.gateway.address } }

  struct Parsed {
    let subnet: IPNetwork
    let subnetIPv6: IPNetwork?
    let blocked: [IPNetwork]
  }

  func parsed() throws(CNIError) -> Parsed {
    guard Link.isValidName(name), !name.hasSuffix("+"), !["all", "default"].contains(name) else {
      throw CNIError(.invalidConfiguration, "bridge_network_name \(quoted(name)) is invalid: \(interfaceNameRule)")
    }
    var blocked: [IPNetwork] = []
    for text in blockedNetworks {
      guard let network = IPNetwork(text) else {
        throw CNIError(
          .invalidConfiguration, "the blocked network \(quoted(text)) is not a CIDR such as \"10.0.0.0/8\"")
      }
      blocked.append(network.subnet)
    }
    return Parsed(
      subnet: try Self.parse(subnet, .ipv4), subnetIPv6: subnetIPv6.isEmpty ? nil : try Self.parse(subnetIPv6, .ipv6),
      blocked: blocked)
  }

  private static let reserved: [IPNetwork] = [
    "0.0.0.0/8", "127.0.0.0/8", "224.0.0.0/3", "::/8", "fe80::/10", "ff00::/8",
  ]
  .compactMap { IPNetwork($0) }

  private static func parse(_ text: String, _ family: IPAddress.Family) throws(CNIError) -> IPNetwork {
    let (option, example) =
      family == .ipv4
      ? ("bridge_network_subnet", "172.26.64.0/20") : ("bridge_network_subnet_ipv6", "fd00:a110:c8::/80")
    func invalid(_ problem: String) -> CNIError {
      CNIError(.invalidConfiguration, "\(option) \(quoted(text)) \(problem)")
    }
    guard let network = IPNetwork(text)?.subnet, network.family == family else {
      throw invalid("is not an \(family == .ipv4 ? "IPv4" : "IPv6") CIDR such as \"\(example)\"")
    }
    guard network.hostMask >= 3 else {
      throw invalid("is too small: use a prefix of at most \(family.bitCount - 2) bits")
    }
    if let range = reserved.first(where: network.overlaps) {
      throw invalid("overlaps the reserved range \(range): use a private one such as \"\(example)\"")
    }
    return network
  }
}

/// How one agent makes networks.
public struct NetworkSettings: Sendable {
  /// Where the agent records its attachments. The path also marks what the agent owns on the host.
  public var stateDirectory: String
  /// The built-in bridge network.
  public var bridge: BridgeSettings = BridgeSettings()
  /// The directories of CNI plugins.
  public var pluginPath: [String] = ["/opt/cni/bin"]
  /// The directory of CNI network configurations.
  public var configDirectory: String = "/opt/cni/config"
  /// The path of `serai-cni`, which stands in for those of its plugins that `pluginPath` lacks.
  public var bundledPlugins: String? = (try? Files.readLink("/proc/self/exe")).map {
    Files.parent(of: $0) + "/serai-cni"
  }
  /// How long one call of a plugin may take.
  public var pluginTimeout: Duration = .seconds(60)
  /// Where namespaces are mounted; `ip netns` looks in the default.
  public var namespaceDirectory: String = "/var/run/netns"
  /// The environment of plugins. Its `PATH` also decides which iptables is used.
  public var environment: [String: String] = processEnvironment()

  /// The defaults.
  public init(stateDirectory: String) { self.stateDirectory = stateDirectory }
}

extension IPNetwork {
  /// The first host address of the subnet, which the bridge has.
  var gateway: IPNetwork { IPNetwork(first.advanced(by: 1), prefixLength: prefixLength) }
}
