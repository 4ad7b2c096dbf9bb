internal import Async
internal import Model
internal import Netlink
internal import Workload

extension ClientNetworks {
  /// Holds a network to the `connections` of its namespace's `traffic_limits`, before any task is in it.
  func limitConnections(of network: OwnNetwork?, to limits: TrafficLimits?) async throws(HookFailure) {
    guard let path = network?.namespacePath, let count = limits?.connections, count > 0 else { return }
    do {
      try await pool.run {
        try NetworkNamespace(path: path).run { try ConnectionLimit.install(Int32(clamping: count)) }
      }
    } catch {
      throw .setup("failed to limit the connections, for which the kernel needs the module nft_connlimit: \(error)")
    }
  }
}
