import Codec
import Model
import State

extension SchedulingRun {
  /// System and sysbatch jobs: `count` allocations of each group on every node that suits (0 or 1 for system jobs).
  mutating func scheduleOnEveryNode(_ job: Shared<Job>, random: inout RandomBits) -> SchedulingResult {
    let allocations: [Shared<StoredAllocation>] = listStandbys()
    cancelUnclaimedStandbys { $0.job.value.version != job.value.version }
    let (known, new) = systemDeployment(job, allocations, random: &random)
    var rollouts: [String: SystemRollout.Outcome] = [:]
    var records: [String: Rollout] = [:]
    var byGroup: [String: [Shared<StoredAllocation>]] = [:]
    for allocation in allocations { byGroup[allocation.value.groupName, default: []].append(allocation) }
    var followUps: [Evaluation] = []
    let crowded: Set<Identifier> = holdDistinctPlaces(of: job.value, allocations)
    let isOver: Bool = isFinishedLaunch(job.value, allocations)
    // Waiting to make up for a loss does not open a launch to other nodes again.
    if isOver { waitTrigger = .nodeUpdate }

    for (index, group) in job.value.taskGroups.enumerated() {
      var byIndex = Dictionary(grouping: byGroup.removeValue(forKey: group.name) ?? []) { Int($0.value.nameIndex) }
      (annotations.desiredTGUpdates[group.name], queued[group.name]) = (DesiredUpdates(), 0)
      let count: Int = min(max(group.count ?? 1, 0), job.value.type == .system ? 1 : .max)
      for nameIndex in 0..<count {
        if shouldStop() { break }
        var pass = NodePass(job: job.value, group: group, groupIndex: index, deployment: known, run: self)
        if nameIndex > 0, pass.requirement.distinctHosts != nil { break }
        pass.nameIndex = nameIndex
        pass.crowded = crowded
        pass.updates = annotations.desiredTGUpdates[group.name] ?? DesiredUpdates()
        pass.isDeployed = new?.taskGroups[group.name] != nil || (known?.isActive == true && pass.rollout?.state != nil)
        let existing = byIndex.removeValue(forKey: nameIndex) ?? []
        if isOver { pass.allowedNodes = Set(existing.map(\.value.nodeID)) }
        // Not earlier: the groups before this one may have taken the capacity or the quota.
        pass.resizable = resizable(among: existing)
        let placedBefore = plan.placements.count
        pass.run(existing, plan: &self, random: &random)
        followUps += followUp(pass.timeouts, because: .maxDisconnectTimeout, random: &random)
        followUps += followUp(pass.delayed, random: &random)
        if pass.rollout != nil {
          rollouts[group.name] = pass.outcome
          records[group.name] = pass.record
        }
        if let due = pass.due, !hasTimer(forStepAt: due, among: followUps) {
          var next = successor(.rollingUpdate, random: &random)
          next.waitUntil = due
          next.statusDescription = "created for the next step of a rolling update"
          followUps.append(next)
        }
        // No node took this instance, so none takes the next.
        if existing.isEmpty, byIndex.isEmpty, plan.placements.count == placedBefore { break }
      }
      stopAll(byIndex.sorted { $0.key < $1.key }.flatMap(\.value), of: group.name, .countReduced)
    }
    for name in byGroup.keys.sorted() { stopAll(byGroup[name] ?? [], of: name, .groupRemoved) }
    cancelUnclaimedStandbys()
    store(records)
    finish(known, new, rollouts)
    return finish(followUps: followUps, random: &random)
  }

  /// Whether an allocation that was told to migrate runs on until the budget allows its stop, also if its node has been closed since.
  func awaitsRestart(_ allocation: StoredAllocation) -> Bool {
    allocation.desiredTransition.prepare == true && isWorthKeeping(allocation) && !state.isDraining(allocation.nodeID)
  }

  private func hasTimer(forStepAt due: Timestamp, among new: [Evaluation]) -> Bool {
    (new + state.pendingEvaluations(ofJob: key).map(\.value)).contains {
      $0.triggeredBy == .rollingUpdate && $0.status == .pending && $0.waitUntil == due && $0.id != evaluation.id
    }
  }

  /// Whether a periodic or dispatched launch is over, and is only evaluated because of what happens on nodes. It may make up
  /// for an instance that was lost, but begins no other: that first run would open it to all nodes again.
  private func isFinishedLaunch(_ job: Job, _ allocations: [Shared<StoredAllocation>]) -> Bool {
    let nodeTriggers: [EvaluationTrigger] = [
      .nodeUpdate, .nodeDrain, .reconnect, .maxDisconnectTimeout, .allocFailure, .allocStop, .preemption,
    ]
    guard job.type == .sysbatch, job.parentKey != nil, nodeTriggers.contains(evaluation.triggeredBy) else {
      return false
    }

    // A restart by an operator begins the same run again.
    let runs: [StoredAllocation] = allocations.map(\.value).filter { $0.stopReason != .migrating }
    let instances: [[StoredAllocation]] = Array(Dictionary(grouping: runs, by: Instance.init).values)

    // A first run that has just been preempted is about to wait.
    let isPreempted: Bool =
      evaluation.triggeredBy == .preemption && instances.contains { $0.allSatisfy { $0.desiredStatus == .evict } }
    if isPreempted { return false }

    let isWaiting: Bool = state.evaluations(ofJob: key).contains {
      $0.value.status == .blocked && $0.value.triggeredBy == .queuedAllocs
    }

    // A second run of an instance does not open the launch to other nodes again.
    return !isWaiting && instances.allSatisfy { $0.contains(where: \.isTerminal) }
  }

  private mutating func stopAll(_ allocations: [Shared<StoredAllocation>], of group: String, _ reason: StopReason) {
    var updates: DesiredUpdates = annotations.desiredTGUpdates[group] ?? DesiredUpdates()
    for allocation in allocations where !allocation.value.isTerminal {
      stop(allocation, unlessLost: reason)
      updates.stop += 1
    }
    annotations.desiredTGUpdates[group] = updates
  }
}
