internal import Async
internal import Model
internal import Netlink
internal import Workload

extension ClientNetworks {
  /// Closes a group's private ports to its neighbours on the bridge, and leads the addresses of `uses` to its proxy. Call it
  /// before any task is in the network.
  func preparePrivateServices(of plan: AllocationPlan, in network: OwnNetwork?) async throws(HookFailure) {
    guard let network, plan.group.hasPrivateServices else { return }

    // A port that the job also maps to the host is published on purpose.
    let mapped: [Int] = plan.ports.map(network.containerPort)
    let closed: [Int] = plan.group.services.filter(\.isPrivate).compactMap { Int($0.portLabel) }
    let rules: PrivatePorts = PrivatePorts(
      closed: closed.filter { !mapped.contains($0) }.map { UInt16(clamping: $0) },
      upstreams: plan.group.uses.isEmpty ? nil : (PrivateUpstreams.network, PrivateUpstreams.port))
    do {
      try await pool.run { try NetworkNamespace(path: network.namespacePath).run { try rules.install() } }
    } catch {
      throw .setup(
        "failed to set up private services, for which the kernel needs nft_nat and nft_reject_inet: \(error)")
    }
  }
}
