internal import Async
internal import ClientConfig
internal import Codec
internal import Lifecycle
package import Workload

/// A frozen task cannot act on a signal, so its `kill_timeout` must never run during a freeze.
extension AllocationRunner {
  /// Call this before the tasks are frozen. It waits for those that are shutting down.
  package func prepare(for freeze: Freeze) async {
    let limit: Duration = .nanoseconds(context.configuration.maxKillTimeout.count)
    let isCalm = await waitUntil(within: limit) { !machine.order.contains(where: isShuttingDown) }

    self.freeze = freeze
    if !isCalm { freeze.interrupt() }
  }

  func thawIfShuttingDown() {
    if let freeze, machine.order.contains(where: isShuttingDown) { freeze.interrupt() }
  }

  private func isShuttingDown(_ name: String) -> Bool {
    guard let task = machine.members[name]?.machine else { return false }
    return [.killing, .forceKilling].contains(task.phase) || task.isRunning && task.isOnNotice
  }
}
