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

  /// Fails an allocation whose address the node has given up, so that the servers replace it. Its ports are booked on that address,
  /// and its tasks have it in their environment.
  package func failIfAddressChanged(on node: Node, present: Set<IPAddress>) {
    let nodeAddress = nodeValues["attr.unique.network.ip-address"] ?? ""
    guard !machine.isStopping, let old = plan.changedAddress(on: node, nodeAddress: nodeAddress, present: present)
    else {
      return
    }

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
