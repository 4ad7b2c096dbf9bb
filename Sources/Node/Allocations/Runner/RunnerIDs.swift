internal import Codec
internal import Drivers
internal import Isolation
internal import Lifecycle
internal import Model
internal import Workload

// What the allocation has of the node's user ids and low ports.
extension AllocationRunner {
  /// Takes back what the allocation had under an earlier agent.
  func restoreIDs(_ stored: AllocationLocalState) {
    // The earlier agent may have ended before it had opened the ports of a finished allocation.
    context.closedPorts.set(plan.ports.map(\.hostPort), heldBy: id.description)
    holdPorts()

    userIDs = context.identifiers.range(heldBy: id.description)
    guard stored.firstUserID > 0 else { return }
    let range = UserNamespace(
      firstID: UInt32(clamping: stored.firstUserID), firstHighID: UInt32(clamping: stored.firstHighUserID))
    userIDs = range
    context.identifiers.restore(range, for: id.description)
  }

  /// Closes its ports to the tasks of other allocations until it has finished.
  func holdPorts() {
    context.closedPorts.set(
      machine.finished || machine.isStandby ? [] : plan.ports.map(\.hostPort), heldBy: id.description)
  }

  func addIDs(to request: inout TaskStart, _ task: JobTask, isIsolated: Bool) {
    request.userNamespace = context.identifiers.range(for: id.description)
    guard isIsolated else { return }
    request.poolIDs = context.identifiers.all
    request.lowPorts = context.closedPorts.grant(to: id.description)
    request.namedIDs = task.templates.flatMap { [$0.uid, $0.gid] }.compactMap { $0.flatMap(UInt32.init(exactly:)) }
      .filter { $0 >= IDRangePool.rangeSize && $0 != .max }
  }
}
