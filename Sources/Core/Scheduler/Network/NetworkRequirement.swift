import Model

/// What a group asks of a node's networks.
struct NetworkRequirement: Sendable {
  /// `host`, `bridge`, `none` or `cni/<name>`; nil without a `network` block.
  let mode: String?
  /// The modes `cni/<name>` that containers ask for by themselves.
  let taskModes: [String]
  let ports: [Request]

  struct Request: Sendable {
    let label: String
    /// The port on the host that is asked for; nil for any of the node's dynamic ones.
    let staticPort: UInt16?
    /// Inside the group's network namespace; −1 for the same as on the host, 0 for none in particular.
    let to: Int
    /// As the job has it: a name, or a node variable.
    let hostNetwork: String
    let hostNetworkName: Operand
    /// Whether the group has a network namespace, into which the port is mapped.
    let isMapped: Bool
    /// Whether others may hold the port as well, as programs that share one with SO_REUSEPORT do.
    let ignoresCollision: Bool

    /// The addresses that it can have on a node, the best first, each with its key in `PortUse`.
    func addresses(on node: Node) -> [(address: String, key: String)] {
      guard let name = hostNetworkName.value(on: node) else { return [] }
      let all: [String] = NodeAddress.all(in: name, on: node)
      // Without host networks, a mapped port answers on every address.
      if isMapped, all.count > 1, node.hostNetworks.isEmpty { return [(all[0], "")] }
      return all.map { ($0, PortAssignment.key($0)) }
    }
  }

  var hasStaticPorts: Bool { ports.contains { $0.staticPort != nil } }

  static let defaultHostNetwork = "default"

  init(group: TaskGroup, region: String) {
    mode = group.networks.first.map { $0.mode.isEmpty ? "host" : $0.mode }
    var ports: [Request] = []
    for network in group.networks + group.taskNetworks.map({ $0.network }) {
      for (list, isStatic) in [(network.reservedPorts, true), (network.dynamicPorts, false)] {
        for port in list {
          let name: String = port.hostNetwork.isEmpty ? Self.defaultHostNetwork : port.hostNetwork
          ports.append(
            Request(
              label: port.label, staticPort: isStatic ? UInt16(clamping: port.value) : nil, to: port.to,
              hostNetwork: name, hostNetworkName: Operand(name, region: region),
              isMapped: group.networks.first?.hasOwnNamespace == true,
              ignoresCollision: port.ignoreCollision))
        }
      }
    }
    self.ports = ports
    taskModes = Set(group.tasks.compactMap { ContainerOptions.cniMode(of: $0.config, driver: $0.driver) }).sorted()
  }

  /// Every node has the host's network and none; others are fingerprinted.
  func isOffered(_ mode: String, by node: Node) -> Bool {
    if mode == "host" || mode == "none" { return true }
    let resources = node.nodeResources
    return resources?.nodeNetworks.contains { $0.mode == mode } == true
      || resources?.networks.contains { $0.mode == mode } == true
  }

  /// The modes that a node lacks.
  func missingModes(on node: Node) -> [String] {
    ((mode.map { [$0] } ?? []) + taskModes).filter { !isOffered($0, by: node) }
  }

  /// The ports whose host network a node lacks.
  /// - Parameter isUnique: those whose network is named by something that is unique to a node, or else the others.
  func portsWithoutNetwork(on node: Node, isUnique: Bool) -> [Request] {
    ports.filter {
      $0.hostNetwork != Self.defaultHostNetwork && $0.hostNetworkName.isUniqueToNode == isUnique
        && $0.addresses(on: node).isEmpty
    }
  }

  /// Why a node can never serve the group's network; nil when it can.
  /// - Parameter isUnique: what only this node can answer, or else what its class does.
  func obstacle(on node: Node, isUnique: Bool) -> String? {
    if !isUnique, !missingModes(on: node).isEmpty { return "missing network" }
    return portsWithoutNetwork(on: node, isUnique: isUnique).first.map {
      "missing host network \"\($0.hostNetwork)\" for port \"\($0.label)\""
    }
  }
}

/// The addresses of a node from which ports are taken.
enum NodeAddress {
  /// Those of the host network of that name. A node that describes no addresses by name has its network resources' address
  /// as the default one.
  static func all(in hostNetwork: String, on node: Node) -> [String] {
    guard let resources = node.nodeResources else { return [] }
    var found: [String] = []
    for network in resources.nodeNetworks {
      for address in network.addresses where address.alias == hostNetwork { found.append(address.address) }
    }
    guard found.isEmpty, hostNetwork == NetworkRequirement.defaultHostNetwork else { return found }
    if let network = resources.networks.first(where: { !$0.ip.isEmpty }) { return [network.ip] }
    return resources.nodeNetworks.lazy.compactMap(\.addresses.first).first.map { [$0.address] } ?? []
  }
}
