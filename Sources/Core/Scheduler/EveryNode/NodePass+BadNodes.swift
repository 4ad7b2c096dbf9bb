import Codec
import Model
import State

/// Finds the nodes that a rollout does not wait for.
extension NodePass {
  /// Fills in `before` and `leftOut`.
  /// - Parameter allocations: the newest first.
  mutating func noteLastAllocations(_ allocations: [Shared<StoredAllocation>], _ plan: SchedulingRun) {
    guard let rollout else { return }

    for allocation in allocations where allocation.value.job.value.createIndex == job.createIndex {
      if let slot = plan.columns.slot(of: allocation.value.nodeID), before[slot] == nil { before[slot] = allocation }
    }

    // What was placed outside of the deployment stays so, also if it recovers.
    if let deployment = rollout.deployment, deployment.isActive {
      leftOut = Set(before.filter { $0.value.value.runs(job) && $0.value.value.deploymentID != deployment.id }.keys)
    }

    // That look at every allocation is worth its cost only in a rollout.
    guard
      rollout.deployment?.isActive == true
        || allocations.contains(where: { !$0.value.runs(job) && !$0.value.isTerminal })
    else { return }

    let standbys: [Shared<StoredAllocation>] = plan.standbys.unclaimed.values.filter {
      $0.value.groupName == group.name
    }
    let bad: Set<Identifier> = BadNodes(of: job, among: allocations + standbys, plan.state).ids
    guard !bad.isEmpty else { return }
    let all: Set<Int> = leftOut.union(bad.compactMap(plan.columns.slot(of:)))

    // The version has to prove itself somewhere, if need be on a bad node. A node that is only silent will do.
    let inUse: [Int] = before.filter { slot, last in
      !last.value.isTerminal && plan.columns.nodes[slot]?.value.schedulingEligibility == .eligible
    }.map(\.key)
    let nodes: [Int] = selection.slots(plan.columns).map(Int.init) + inUse
    let hasOtherNode: Bool = nodes.contains { !all.contains($0) && suits($0, plan.columns) }
    if hasOtherNode { leftOut = all }
  }

  func isLeftOut(_ allocation: StoredAllocation, _ plan: SchedulingRun) -> Bool {
    !leftOut.isEmpty && plan.columns.slot(of: allocation.nodeID).map(leftOut.contains) == true
  }
}
