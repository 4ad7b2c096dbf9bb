import Codec
import Model
import Reconciler
import State

/// What an instance's disk means for the choice of its node.
extension SchedulingRun {
  /// The node with the data. Until all servers store disks, that is the previous allocation's.
  func nodeWithData(for request: PlacementRequest, of group: TaskGroup) -> Identifier? {
    if let disk = disk(for: request, of: group) { return disk.nodeID }
    guard let previous = request.previous?.value else { return nil }

    // Its empty disk has been given up, so that the instance can leave a node that cannot start it.
    return previous.job.value.hasSafeDefaults && previous.hasFailedToStart ? nil : previous.nodeID
  }

  /// The disk that ties a placement to its node; nil if the placement may go elsewhere.
  func pinningDisk(for request: PlacementRequest, of group: TaskGroup) -> InstanceDisk? {
    guard let disk = disk(for: request, of: group), !disk.mayMigrate(to: group, state) else { return nil }
    if state.isRequired(disk) { return disk }
    guard columns.slot(of: disk.nodeID).map(columns.isCandidate) == true else { return nil }

    // A hand-over that has failed, as into a smaller size, must not turn into an empty start elsewhere.
    let hasFailed: Bool = state.allocations(onNode: disk.nodeID).contains {
      $0.value.condition.disk?.phase == .failed && $0.value.condition.disk?.source == disk.allocID
    }
    if hasFailed { return disk }

    // Data is not given up for the capacity or the ports that the instance itself is about to free.
    let isStopping: Bool = state.allocations(onNode: disk.nodeID).contains {
      $0.value.isServerTerminal && $0.value.holdsResources && DiskKey($0.value) == DiskKey(disk)
    }
    return isStopping ? disk : nil
  }

  /// The ended allocation whose booked disk a placement gets only on that allocation's node.
  func keptDisk(for request: PlacementRequest, of group: TaskGroup) -> StoredAllocation? {
    guard group.ephemeralDisk?.migrate != true, let disk = disk(for: request, of: group),
      let holder = state.allocation(disk.allocID)?.value, holder.keepsDisk,
      let slot = columns.slot(of: holder.nodeID), columns.diskPolicies[slot] != nil
    else { return nil }
    return holder
  }

  /// The eligible nodes that a pinning disk rules out, for the figures of a failed placement.
  func nodes(without disk: InstanceDisk, in selection: NodeSelection) -> [(slot: Int, reason: String)] {
    let others: [Int32] = selection.slots(columns).filter { columns.ids[Int($0)] != disk.nodeID }
    return others.map { (Int($0), "missing sticky disk") }
  }

  private func disk(for request: PlacementRequest, of group: TaskGroup) -> InstanceDisk? {
    guard group.keepsData else { return nil }

    let scope: Identifier = request.isCanary ? plan.deploymentID : .none
    return state.disks[DiskKey(key, group: group.name, index: request.nameIndex, scope: scope)]?.value
  }
}
