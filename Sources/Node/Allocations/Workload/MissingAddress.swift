package import Model
package import Net
internal import Netlink

/// An address at which an allocation is published, and which its host does not have.
package struct MissingAddress {
  package let address: IPAddress
  let hostNetwork: String

  /// Whether the node has given it up for another. Without a successor in its host network, it may only be late, or float between
  /// nodes.
  package func isReplaced(on node: Node) -> Bool {
    let offered = node.nodeResources?.nodeNetworks.flatMap(\.addresses) ?? []
    let successors = offered.filter { $0.alias == hostNetwork }.compactMap { IPAddress($0.address) }
      .filter { $0.family == address.family && !$0.isLoopback }
    return !successors.isEmpty && !successors.contains(address)
  }
}

extension AllocationPlan {
  /// The ports of batch work without services do not count, because its progress is worth more.
  /// - Parameters:
  ///   - nodeAddress: the node's when the allocation's services were planned.
  ///   - present: the addresses of the host's interfaces, except loopback and link-local ones.
  package func missingAddresses(nodeAddress: String, present: Set<IPAddress>) -> [MissingAddress] {
    let services = group.allServices
    guard job.isLongRunning || !services.isEmpty else { return [] }

    let declared = (group.networks + group.taskNetworks.map(\.network)).flatMap { $0.reservedPorts + $0.dynamicPorts }
    var published: [(address: String, hostNetwork: String)] = ports.map { port in
      (port.hostIP, declared.first { $0.label == port.label }?.hostNetwork ?? "")
    }
    let usesNodeAddress = services.contains { service in
      service.address.isEmpty && ["", "auto", "host"].contains(service.addressMode)
        && !declared.contains { $0.label == service.portLabel }
    }
    if usesNodeAddress { published.append((nodeAddress, "")) }

    return published.compactMap { text, hostNetwork in
      guard let address = IPAddress(text), !present.contains(address) else { return nil }
      let isLinkLocal = EgressRuleset.linkLocal.contains { $0.contains(address) }
      if address.isLoopback || isLinkLocal || address.isUnspecified { return nil }
      return MissingAddress(address: address, hostNetwork: hostNetwork.isEmpty ? "default" : hostNetwork)
    }
  }
}
