internal import CNI
internal import ClientConfig
internal import Isolation
internal import Model
internal import Net
internal import Services
internal import Workload

/// Keeps what the agent does for an allocation, from the host's network, within the fences of its tasks.
struct DialFence: Sendable {
  let purpose: DialPurpose
  let plan: AllocationPlan
  let own: [OwnNetwork]
  let networks: ClientNetworks
  let gate: EgressGate?

  /// Nil where nothing could be refused.
  var dialGuard: DialGuard? {
    let node: NetworkConfiguration = networks.configuration
    let isFenced: Bool =
      node.isolatesNamespaces || !node.blockedNetworks.isEmpty || !plan.namespace.allowsHostNetwork || gate != nil
    return isFenced || CloudMetadata.isSecret ? DialGuard { refusal(of: $0, at: $1) } : nil
  }

  private func refusal(of place: HostPort, at address: IPAddress?) -> String? {
    if let address {
      if CloudMetadata.isSecret, CloudMetadata.addresses.contains(where: { IPAddress($0) == address }) {
        return "the cloud's metadata service has this machine's join token"
      }
      if isOwn(address, place.port) { return nil }
      if let reason = refusalByNode(of: address) { return reason }
    }
    if purpose == .image { return nil }
    let namespace: String = "the namespace \"\(plan.allocation.namespace)\""
    if gate?.allows(place, at: address) == false { return "the network policy of \(namespace) does not name it" }
    guard let address, address.isLoopback || address.isUnspecified, !plan.namespace.allowsHostNetwork,
      plan.namespace.egressMode != .deny
    else { return nil }
    return "\(namespace) does not allow the host's network, to which its loopback belongs"
  }

  private func isOwn(_ address: IPAddress, _ port: UInt16) -> Bool {
    if own.contains(where: { IPAddress($0.status.address) == address || IPAddress($0.status.addressIPv6) == address }) {
      return true
    }
    if plan.ports.contains(where: { $0.hostPort == port && IPAddress($0.hostIP) == address }) { return true }
    // A task on the host's network may listen on any of its ports.
    return purpose == .check && plan.namespace.allowsHostNetwork
      && plan.group.tasks.contains { plan.group.networkMode(of: $0) ?? "host" == "host" }
      && (address.isLoopback || (try? EgressGate.nodeAddresses())?.contains(address) == true)
  }

  private func refusalByNode(of address: IPAddress) -> String? {
    let subnet: IPNetwork? = networks.subnets.compactMap { IPNetwork($0) }.first { $0.contains(address) }
    if let subnet, address != subnet.first.advanced(by: 1),
      networks.manager.isIsolated(address, from: plan.allocation.namespace)
    {
      return "the address is on the bridge, and not one of this namespace"
    }
    // As for tasks, a network around the whole bridge leaves that open.
    return networks.configuration.blockedNetworks.compactMap { IPNetwork($0) }.first {
      $0.contains(address) && $0.prefixLength >= subnet?.prefixLength ?? 0
    }
    .map { "this node blocks \($0) (bridge_network_blocked_cidrs)" }
  }
}
