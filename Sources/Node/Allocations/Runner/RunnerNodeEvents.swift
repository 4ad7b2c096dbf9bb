internal import Codec
internal import Lifecycle
internal import Log
internal import Model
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

  package func reportDriverMessage(_ message: String, of name: String) {
    guard machine.members[name] != nil, !isDestroyed else { return }
    report(.driverMessage(redacted(message, of: name), at: Moment.now.wall), of: name)
  }

}
