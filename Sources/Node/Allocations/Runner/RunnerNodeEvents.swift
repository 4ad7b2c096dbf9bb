internal import Codec
internal import Lifecycle
internal import Log
package import Model
package import Net
internal import Workload

/// What the rest of the node tells an allocation.
extension AllocationRunner {
  /// The reconciler cannot repair a network under its tasks, so they restart, which sets it up again.
  package func networkBroke(_ attachment: String, reason: String) {
    let isShared = attachment == id.description
    if isShared { hooks.prerun = nil }
    let affected = machine.order.filter { name in
      guard machine.members[name]?.machine.phase == .running else { return false }
      return isShared ? results(of: name).networkOwner == .group : results(of: name).network?.id == attachment
    }
    if affected.isEmpty { return }
    log.warn("restarting tasks whose network is broken", ["reason": reason])
    handle(.restart(tasks: affected, all: false, reason: "The network is set up again because \(reason)"))
  }

  /// An allocation counts as faulty while its host lacks an address at which it is published, and fails if the node has another.
  package func followAddresses(on node: Node, present: Set<IPAddress>) {
    if machine.isStopping || isDestroyed { return }
    let nodeAddress = nodeValues["attr.unique.network.ip-address"] ?? ""
    let missing = plan.missingAddresses(nodeAddress: nodeAddress, present: present)

    for hook in hooks.allocation { hook.noteMissing(Set(missing.map(\.address)), in: self) }
    if let replaced = missing.first(where: { $0.isReplaced(on: node) }) { fail(publishedAt: replaced.address) }
  }

  /// Has the servers replace the allocation. Its ports are booked on the old address, and its tasks have that in their environment.
  private func fail(publishedAt old: IPAddress) {
    // The other tasks end with it, in their order.
    let mainTasks = machine.order.filter { machine.members[$0]?.stage == .main }
    guard !mainTasks.contains(where: { machine.members[$0]?.machine.killAsked == true }),
      let task = mainTasks.first(where: { machine.members[$0]?.machine.isDead == false })
    else { return }

    log.warn("failing the allocation because the node's address has changed", ["address": old.description])
    let problem = "the node's address has changed, so nothing answers at \(old), where this allocation is published"
    handle(.task(task, .kill(event: .setupFailure(problem, at: Moment.now.wall), fails: true)))
  }

  package func reportDriverMessage(_ message: String, of name: String) {
    guard machine.members[name] != nil, !isDestroyed else { return }
    report(.driverMessage(redacted(message, of: name), at: Moment.now.wall), of: name)
  }

}
