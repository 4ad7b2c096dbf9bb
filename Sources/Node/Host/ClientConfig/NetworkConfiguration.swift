package import CNI
internal import CNIPlugins
public import Net

/// The client's options for bridge and CNI networks.
public struct NetworkConfiguration: Sendable, Equatable {
  /// `cni_path`: folders with CNI plugins, separated by colons.
  public var pluginPath: String = "/opt/cni/bin"
  /// `cni_config_dir`: the folder with the networks for mode `cni/<name>`.
  public var configDirectory: String = "/opt/cni/config"
  /// `bridge_network_name`.
  public var bridgeName: String = "nomad"
  /// `bridge_network_subnet`.
  public var subnet: String = "172.26.64.0/20"
  /// `bridge_network_subnet_ipv6`; empty for no IPv6.
  public var subnetIPv6: String = ""
  /// `bridge_network_hairpin_mode`; nil when it is not set, which leaves hairpin on.
  public var hairpin: Bool?
  /// `bridge_network_isolate_namespaces`.
  public var isolatesNamespaces: Bool = false
  /// `bridge_network_allow_routing`.
  public var allowsRouting: Bool = false
  /// `bridge_network_blocked_cidrs`.
  public var blockedNetworks: [String] = []
  /// `bind_wildcard_default_host_network`: without a `host_network` block, mapped ports answer on every address.
  /// Nil when it is not set: they then do unless `network_interface` is set.
  public var mapsEveryAddress: Bool?
  /// `bind_wildcard_container_ports`: the `ports` of a container with a network of its own are mapped like a group's.
  public var mapsContainerPortsLikeGroups: Bool = false
  /// `preferred_address_family`: `ipv4`, `ipv6`, or empty for `ipv4`.
  public var preferredFamily: String = ""
  /// The host of `advertise.rpc`, at which the cluster's other machines reach this one; empty if it is not set.
  public var advertisedHost: String = ""
  /// Where the agent itself listens.
  public var agentListeners: [HostPort] = []

  /// The ports of `agentListeners`, in order. No allocation gets them, on any address.
  package var agentPorts: [Int] { Set(agentListeners.map { Int($0.port) }).sorted() }

  /// Nomad's defaults.
  public init() {}

  /// Why the options cannot be used; nil when they can.
  public var problem: String? {
    guard ["", "ipv4", "ipv6"].contains(preferredFamily) else {
      return "preferred_address_family is \"\(preferredFamily)\": use \"ipv4\" or \"ipv6\""
    }
    do throws(CNIError) {
      try bridge.validate()
      return nil
    } catch {
      return error.description
    }
  }

  package var bridge: BridgeSettings {
    var bridge = BridgeSettings()
    // As on Nomad, an empty text stands for the default.
    if !bridgeName.isEmpty { bridge.name = bridgeName }
    if !subnet.isEmpty { bridge.subnet = subnet }
    bridge.subnetIPv6 = subnetIPv6
    bridge.hairpin = hairpin ?? true
    bridge.isolatesTenants = isolatesNamespaces
    bridge.allowsRouting = allowsRouting
    bridge.blockedNetworks = blockedNetworks
    bridge.agentListeners = agentListeners
    return bridge
  }

  /// What a `NetworkManager` is made with.
  package func settings(stateDirectory: String) -> NetworkSettings {
    var settings = NetworkSettings(stateDirectory: stateDirectory)
    settings.bridge = bridge
    if !pluginPath.isEmpty { settings.pluginPath = pluginPath.split(separator: ":").map(String.init) }
    if !configDirectory.isEmpty { settings.configDirectory = configDirectory }
    return settings
  }
}

extension ClientConfiguration {
  /// Whether a group's mapped ports answer on every address of the host. Who names an interface means to keep them off the
  /// others, and a mapped port passes the host's firewall.
  package var mapsGroupPortsEverywhere: Bool {
    (networks.mapsEveryAddress ?? networkInterface.isEmpty) && hostNetworks.isEmpty
  }

  /// Where other nodes best reach a mapped port; nil for its assigned address. That one is the default route's, which a
  /// firewall often closes where the cluster has a private network.
  package var clusterAddress: String? {
    guard mapsGroupPortsEverywhere, networkInterface.isEmpty else { return nil }
    // The bridge has no IPv6 by default.
    return IPAddress(networks.advertisedHost).flatMap { $0.isIPv6 ? nil : $0.description }
  }
}
