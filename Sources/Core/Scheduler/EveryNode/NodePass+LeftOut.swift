import Codec
import Model
import State

/// Finds the nodes that a deployment does not wait for.
extension NodePass {
  /// Fills in `record`, `before` and `leftOut`.
  /// - Parameter allocations: the newest first.
  mutating func noteLastAllocations(_ allocations: [Shared<StoredAllocation>], _ plan: SchedulingRun) {
    guard let rollout else { return }
    for allocation in allocations where allocation.value.job.value.createIndex == job.createIndex {
      if let slot = plan.columns.slot(of: allocation.value.nodeID), before[slot] == nil { before[slot] = allocation }
    }

    // The pass for a node that joins has only that node's allocations.
    var all: [Shared<StoredAllocation>] {
      onlySlot == nil
        ? allocations : plan.state.allocations(ofJob: plan.key).filter { $0.value.groupName == group.name }
    }
    record = Rollout(of: group, in: job, among: all, plan.state)
    if onlySlot == nil { record.noteFailure(among: before.values.map(\.value), of: job, plan.state) }
    guard isDeployed else { return }

    // What was placed outside of the deployment stays so, also if it recovers.
    leftOut = Set(
      before.filter { $0.value.value.runs(job) && $0.value.value.deploymentID != rollout.deployment?.id }.keys)
    guard !record.leftOutNodes.isEmpty else { return }
    record.includeRecoveredNodes(among: before.values.map(\.value), plan.state)
    let down = leftOut.union(record.leftOutNodes.compactMap(plan.columns.slot(of:)))

    // The version has to prove itself somewhere, if need be on a node that was down. A node that is only silent will do.
    let inUse = before.filter { slot, last in
      !last.value.isTerminal && plan.columns.nodes[slot]?.value.schedulingEligibility == .eligible
    }

    // Under `distinct_property`, the nodes that were down may take the only place that a free node could have.
    let sharesPlaces = !GroupRequirement(job: job, group: group).distinctProperties.isEmpty
    let nodes = (sharesPlaces ? [] : selection.slots(plan.columns).map(Int.init)) + inUse.keys
    let hasOtherNode = nodes.contains { !down.contains($0) && suits($0, plan.columns) }
    if hasOtherNode { leftOut = down }
  }

  func isLeftOut(_ allocation: StoredAllocation, _ plan: SchedulingRun) -> Bool {
    !leftOut.isEmpty && plan.columns.slot(of: allocation.nodeID).map(leftOut.contains) == true
  }
}
