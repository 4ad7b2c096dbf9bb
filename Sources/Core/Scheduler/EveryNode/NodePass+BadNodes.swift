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

    // An earlier version's allocation that had no time to serve or to fail says nothing of its node.
    var judged: [Identifier: Shared<StoredAllocation>] = [:]
    for record in allocations where record.value.job.value.createIndex == job.createIndex {
      guard judged[record.value.nodeID] == nil, record.value.runs(job) || record.value.hasOutcome(plan.state) else {
        continue
      }
      judged[record.value.nodeID] = record
    }

    // A rollback goes to a version that has proven itself, so no node is needed to try it first.
    let badNodes: BadNodes = .init(of: job, among: rollout.isReturn ? [] : allocations, plan.state)
    let bad: [Shared<StoredAllocation>] = badNodes.allocations(among: Array(judged.values))
    let all: Set<Int> = leftOut.union(bad.compactMap { plan.columns.slot(of: $0.value.nodeID) })

    guard !bad.isEmpty else { return }

    // The version has to prove itself somewhere, if need be on a bad node. A node that is only silent will do.
    let inUse: [Int] = before.filter { !$0.value.value.isTerminal }.map(\.key)
    let nodes: [Int] = selection.slots(plan.columns).map(Int.init) + inUse
    let hasOtherNode: Bool = nodes.contains { !all.contains($0) && suits($0, plan.columns) }
    if hasOtherNode { leftOut = all }
  }

  func isLeftOut(_ allocation: StoredAllocation, _ plan: SchedulingRun) -> Bool {
    !leftOut.isEmpty && plan.columns.slot(of: allocation.nodeID).map(leftOut.contains) == true
  }
}
