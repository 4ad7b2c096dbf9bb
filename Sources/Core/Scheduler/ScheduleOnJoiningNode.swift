import Codec
import Model
import State

/// A node that joins costs the same in a cluster of any size: a system job is evaluated on that node alone.
extension SchedulingRun {
  /// Nil if the evaluation is not of such a node, or if the answer concerns other nodes too. The run is then as it was.
  func scheduleOnJoiningNode(_ job: Shared<Job>, random: inout RandomBits) -> SchedulingResult? {
    guard let slot = joiningSlot, decidesNodeByNode(job.value) else { return nil }

    let own: [Shared<StoredAllocation>] = state.allocations(onNode: evaluation.nodeID).filter { $0.value.jobKey == key }
    guard own.allSatisfy({ isSettled($0.value, in: job.value) }) else { return nil }

    var run: SchedulingRun = self
    run.notePresent(own)
    run.placeGroups(of: job.value, on: slot, beside: own, random: &random)

    // The blocked evaluation speaks for all nodes, and a stop can change what a rollout does next.
    let stopsOwn: Bool = own.contains { run.stopped.contains($0.value.id) }
    guard run.failed.isEmpty, !stopsOwn, run.plan.placements.isEmpty || hasBegun(job.value) else { return nil }

    // A plan cancels the blocked evaluations that it does not name. What waits on other nodes keeps waiting.
    run.queued = state.job(key)?.queued ?? [:]
    run.plan.evaluations = [run.finishedEvaluation] + state.blockedEvaluations(ofJob: key).map(\.value)

    var result: SchedulingResult = run.result(random: &random)
    result.coversWholeJob = false
    return result
  }

  private var joiningSlot: Int? {
    guard evaluation.triggeredBy == .nodeUpdate, let slot = columns.slot(of: evaluation.nodeID) else { return nil }
    guard columns.isCandidate(slot), let node = columns.nodes[slot] else { return nil }

    // The evaluation for the loss of a node also stands for the nodes that were lost with it.
    return node.value.lastMissedHeartbeatIndex < evaluation.createIndex ? slot : nil
  }

  private func decidesNodeByNode(_ job: Job) -> Bool {
    let isHeldAsAWhole: Bool =
      job.hasDependencies || job.multiregion != nil || state.job(key)?.spec.value.version != job.version
    let hasSingleInstances: Bool = job.taskGroups.allSatisfy { $0.count ?? 1 <= 1 }
    return !isHeldAsAWhole && hasSingleInstances && !mayPlaceUnderDistinctRules(job) && job.parentKey == nil
  }

  /// Whether a deployment counts the allocation's node already, and has nothing left to do there.
  private func isSettled(_ allocation: StoredAllocation, in job: Job) -> Bool {
    guard allocation.runs(job), !allocation.isStandby, allocation.desiredTransition.migrate != true else {
      return false
    }
    return allocation.isTerminal
      ? job.type == .sysbatch && allocation.hasSucceeded : allocation.clientStatus != .unknown
  }

  /// The first placement of a version begins its deployment, which has to count all nodes.
  private func hasBegun(_ job: Job) -> Bool {
    state.currentDeployment(ofJob: key) != nil
      || state.allocationsByJob[key]?.contains { state.allocation($0.key)?.value.runs(job) == true } == true
  }

  private mutating func placeGroups(
    of job: Job, on slot: Int, beside own: [Shared<StoredAllocation>], random: inout RandomBits
  ) {
    let deployment: Deployment? = state.currentDeployment(ofJob: key)
    let active: Deployment? = deployment?.isActive == true ? deployment : nil
    plan.deploymentID = active?.id ?? .none

    for (index, group) in job.taskGroups.enumerated() where group.count ?? 1 > 0 {
      var pass: NodePass = .init(job: job, group: group, groupIndex: index, deployment: deployment, run: self)
      pass.onlySlot = slot
      pass.isDeployed = active?.taskGroups[group.name] != nil
      pass.run(own.filter { $0.value.groupName == group.name }, plan: &self, random: &random)

      if pass.updates.place > 0, let total = active?.taskGroups[group.name]?.desiredTotal {
        plan.desiredTotals[group.name] = total + 1
      }
    }
  }
}
