internal import CNI
internal import CNIPlugins
package import ClientConfig
package import Codec
internal import Drivers
internal import Model
internal import Net
package import Workload

/// Turns a `network` block, or a task's request for a network of its own, into what CNI is asked for. Pure.
package struct AttachmentPlanner {
  package let plan: AllocationPlan
  package let configuration: ClientConfiguration
  /// The first address of the node's default network; empty if it is not known.
  var nodeAddress: String = ""

  /// The id of a task's own attachment. Task names may hold anything, so it has a digest of the name.
  package static func id(ofTask name: String, in allocation: Identifier) -> String {
    let digits = String(XXHash64.hash(Array(name.utf8)), radix: 16)
    return "\(allocation)-" + String(repeating: "0", count: 16 - digits.count) + digits
  }

  /// The allocation that an attachment belongs to, as text.
  package static func allocation(of id: String) -> String { String(id.prefix(36)) }

  /// The group's `network` block with its variables replaced; a default one without a block.
  /// - Throws: `.invalid` for a name that `CNI_ARGS` or a resolver file cannot hold.
  func network(_ text: Interpolation) throws(ClientError) -> NetworkResource {
    var network = plan.group.networks.first ?? NetworkResource()
    network.hostname = text(network.hostname)
    if var dns = plan.group.networks.lazy.compactMap(\.dns).first {
      (dns.servers, dns.searches, dns.options) = (text(dns.servers), text(dns.searches), text(dns.options))
      network.dns = dns
    }
    if var cni = network.cni {
      cni.args = Dictionary(cni.args.sorted { $0.key < $1.key }.map { (text($0.key), text($0.value)) }) { _, last in
        last
      }
      network.cni = cni
    }
    if let problem = network.problemsWithNames(where: { _ in true }).first {
      throw ClientError(.invalid, "network: \(problem)")
    }
    return network
  }

  /// The request for the allocation's namespace, with every port mapped.
  func request(for network: NetworkResource) throws(ClientError) -> AttachmentRequest {
    var request = try request(
      id: plan.allocation.id.description, mode: network.mode, ports: plan.ports, isOfGroup: true)
    request.arguments.merge(network.cni?.args ?? [:]) { own, _ in own }
    return request
  }

  /// The request for a task's own namespace, with the ports that it names mapped.
  func request(for task: JobTask, mode: String, _ asked: TaskNetworkRequest) throws(ClientError) -> AttachmentRequest {
    let visible = plan.ports(visibleTo: task)
    // Ports inside a task's `resources` are mapped without being named.
    let own = (task.resources?.networks ?? []).flatMap { $0.reservedPorts + $0.dynamicPorts }.map(\.label)
    var ports: [TaskEnvironmentInput.Port] = []
    let mapped: [String] = visible.map(\.label).filter { asked.portMap[$0] != nil }
    for label in Set(asked.ports + mapped + own).sorted() {
      guard var port = visible.first(where: { $0.label == label }) else {
        throw ClientError(.invalid, TaskNetworkRequest.problem(ofUnknownPort: label))
      }
      port.to = asked.portMap[label] ?? port.to
      ports.append(port)
    }
    var request: AttachmentRequest = try request(
      id: Self.id(ofTask: task.name, in: plan.allocation.id), mode: mode, ports: mode == "none" ? [] : ports,
      isOfGroup: false)
    request.addresses = asked.addresses.compactMap { IPAddress($0) }
    return request
  }

  private func request(
    id: String, mode: String, ports: [TaskEnvironmentInput.Port], isOfGroup: Bool
  ) throws(ClientError) -> AttachmentRequest {
    var request = AttachmentRequest(id: id, mode: try Self.mode(named: mode))
    request.tenant = plan.allocation.namespace
    request.isIsolated = plan.namespace.isStrict
    for port in ports { request.ports += try mappings(of: port, on: addresses(of: port, isOfGroup: isOfGroup)) }
    request.ownAddresses = Set(ports.compactMap { IPAddress($0.hostIP) })
    // A name that `CNI_ARGS` cannot carry is left out: the job is valid, and most plugins never read it.
    request.arguments = [
      "NOMAD_REGION": configuration.region, "NOMAD_NAMESPACE": plan.allocation.namespace, "NOMAD_JOB_ID": plan.job.id,
      "NOMAD_GROUP_NAME": plan.group.name, "NOMAD_ALLOC_ID": plan.allocation.id.description,
    ].filter { NetworkResource.isArgumentText($0.value) }
    return request
  }

  private static func mode(named name: String) throws(ClientError) -> NetworkMode {
    if name == "bridge" { return .bridge }
    if name == "none" { return .none }
    guard name.hasPrefix("cni/") else { throw ClientError(.invalid, "\"\(name)\" is no network mode") }
    return .cni(String(name.dropFirst(4)))
  }

  private func mappings(of port: TaskEnvironmentInput.Port, on addresses: [IPAddress?]) throws(ClientError)
    -> [CNIPlugins.PortMapping]
  {
    guard let outside = UInt16(exactly: port.hostPort), let inside = UInt16(exactly: port.containerPort), inside > 0
    else {
      throw ClientError(
        .invalid, "port \"\(port.label)\" maps \(port.hostPort) to \(port.to): use ports from 1 to 65535")
    }
    return addresses.flatMap { address in
      [CNIPlugins.PortMapping.Transport.tcp, .udp].map {
        CNIPlugins.PortMapping(hostPort: outside, containerPort: inside, transport: $0, hostAddress: address)
      }
    }
  }

  /// The host's addresses on which a port answers; nil stands for all of them.
  private func addresses(of port: TaskEnvironmentInput.Port, isOfGroup: Bool) -> [IPAddress?] {
    let networks: NetworkConfiguration = configuration.networks
    guard let address = IPAddress(port.hostIP), !address.isUnspecified else { return [nil] }
    // The same port may be another allocation's on the node's first address, and with that on loopback.
    let isFirst: Bool = nodeAddress.isEmpty || port.hostIP == nodeAddress
    guard isOfGroup || networks.mapsContainerPortsLikeGroups && isFirst else {
      // A development agent of Nomad has its ports on 127.0.0.1.
      return configuration.isDevelopment && isFirst ? addressAndLoopback(of: port, address) : [address]
    }
    guard configuration.mapsGroupPortsEverywhere else {
      return isFirst ? addressAndLoopback(of: port, address) : [address]
    }
    // A bridge without IPv6 is reached by a relay, which listens only on addresses that are named.
    return address.isIPv6 && (networks.subnetIPv6.isEmpty || address.isLoopback) ? [nil, address] : [nil]
  }

  private func addressAndLoopback(of port: TaskEnvironmentInput.Port, _ address: IPAddress) -> [IPAddress?] {
    // With a host network on loopback, the scheduler gives the ports of 127.0.0.1 to others.
    let isLoopbackTaken = configuration.hostNetworks.contains {
      $0.interface == "lo" || IPNetwork($0.cidr)?.contains(IPAddress(.ipv4, value: 0x7F00_0001)) == true
    }
    let isDefault = !(plan.group.networks + plan.group.taskNetworks.map(\.network)).contains { network in
      (network.reservedPorts + network.dynamicPorts).contains {
        $0.label == port.label && !["", "default"].contains($0.hostNetwork)
      }
    }
    return isDefault && !isLoopbackTaken && !address.isLoopback ? [address, IPAddress("127.0.0.1")] : [address]
  }
}
