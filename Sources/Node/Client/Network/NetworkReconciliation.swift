internal import Codec
internal import Log
internal import Model

extension Client {
  /// How often the host's namespaces, links, addresses and rules are compared with the live allocations.
  private static let reconciliationInterval: Duration = .seconds(10)

  /// Reconciles now and then periodically, until it is cancelled.
  func keepReconcilingNetworks() async {
    while true {
      await reconcileNetworks()
      do { try await Task.sleep(for: Self.reconciliationInterval) } catch { return }
    }
  }

  private func reconcileNetworks() async {
    // Tasks that only the supervisor knows of keep their networks until the servers have spoken.
    var live = Set(unexplained.keys.map(\.description))
    for (id, runner) in runners where await !runner.isFinished { live.insert(id.description) }
    for (id, reason) in await networks.reconcile(keeping: live) {
      let allocation = AttachmentPlanner.allocation(of: id)
      await runners.first { $0.key.description == allocation }?.value.networkBroke(id, reason: reason)
    }
  }
}
