package import Model
package import Net

extension AllocationPlan {
  /// An address at which the allocation is published, and which the node has given up for another.
  ///
  /// An address without a successor in its host network may only be late, or float between nodes, so it does not count. Nor do the
  /// ports of batch work without services, whose progress is worth more.
  /// - Parameters:
  ///   - nodeAddress: the node's when the allocation's services were planned.
  ///   - present: the addresses of the host's interfaces.
  package func changedAddress(on node: Node, nodeAddress: String, present: Set<IPAddress>) -> IPAddress? {
    let services = group.allServices
    guard job.isLongRunning || !services.isEmpty else { return nil }

    let declared = (group.networks + group.taskNetworks.map(\.network)).flatMap { $0.reservedPorts + $0.dynamicPorts }
    var published: [(address: String, hostNetwork: String)] = ports.map { port in
      (port.hostIP, declared.first { $0.label == port.label }?.hostNetwork ?? "")
    }
    let usesNodeAddress = services.contains { service in
      service.address.isEmpty && ["", "auto", "host"].contains(service.addressMode)
        && !declared.contains { $0.label == service.portLabel }
    }
    if usesNodeAddress { published.append((nodeAddress, "")) }

    let offered = node.nodeResources?.nodeNetworks.flatMap(\.addresses) ?? []
    for (text, hostNetwork) in published {
      guard let address = IPAddress(text), !address.isLoopback, !address.isUnspecified, !present.contains(address)
      else {
        continue
      }
      let alias = hostNetwork.isEmpty ? "default" : hostNetwork
      let successors = offered.filter { $0.alias == alias }.compactMap { IPAddress($0.address) }
        .filter { $0.family == address.family && !$0.isLoopback }
      if !successors.isEmpty, !successors.contains(address) { return address }
    }
    return nil
  }
}
