import Codec
import Model
import State

/// Compares what runs of a service or batch job with what should, group by group, and decides about its deployments.
struct JobReconciler {
  /// The job's current version; nil when it was purged.
  let job: Job?
  let allocations: [Shared<StoredAllocation>]
  let latestDeployment: Deployment?
  let now: Timestamp
  let evaluationPriority: Int
  /// The current version has been gone back to: it needs no canaries.
  let isReturn: Bool
  let nodeCondition: (Identifier) -> GroupReconciler.NodeCondition
  let stillSuits: (TaskGroup, Identifier) -> Bool
  let score: (TaskGroup, Identifier) -> Double

  let state: Shared<StateReader>
  /// The allocations that take a new size in place.
  var resizable: Set<Identifier> = []
  /// Whether an allocation of a removed group may keep running until the new version is prepared.
  var waitsForNewVersion: (StoredAllocation) -> Bool = { _ in false }
  /// The groups that a dependency keeps from starting.
  var heldGroups: Set<String> = []
  /// The allocations that `distinct_hosts` or `distinct_property` keeps from being updated in place.
  var crowded: Set<Identifier> = []
  /// Nil if `allocations` has all of the job's.
  var scope: EvaluationScope?

  struct Decision {
    var groups: [GroupDecision] = []
    /// The rollout that placements belong to; active.
    var deployment: Deployment?
    /// Whether `deployment` is begun by this evaluation.
    var beginsDeployment = false
    var deploymentChanges: [DeploymentStatusChange] = []
    var desiredTotals: [String: Int] = [:]
    var rollouts: [String: Rollout] = [:]
    /// The gang may not restart yet, and waits in the queue meanwhile.
    var gangKeepsPosition: Bool = false
  }

  func decide(random: inout RandomBits) -> Decision {
    var decision = Decision()
    guard let job, job.stop != true else {
      stopEverything(into: &decision)
      return decision
    }
    if job.gang == true, let restart = restartOfGang(job) { return restart }
    var byGroup: [String: [Shared<StoredAllocation>]] = [:]
    for allocation in allocations { byGroup[allocation.value.groupName, default: []].append(allocation) }

    let isForThisVersion =
      latestDeployment.map { $0.jobVersion == job.version && $0.jobCreateIndex == job.createIndex } ?? false
    let current = isForThisVersion ? latestDeployment : nil
    let superseded = isForThisVersion ? nil : latestDeployment
    if let superseded, superseded.isActive {
      decision.deploymentChanges.append(
        DeploymentStatusChange(superseded.id, .cancelled, "Cancelled due to newer version of job"))
    }

    for (index, group) in job.taskGroups.enumerated() {
      if heldGroups.contains(group.name) {
        stop(byGroup.removeValue(forKey: group.name) ?? [], group: group.name, reason: .updated, into: &decision)
        continue
      }
      let own = byGroup.removeValue(forKey: group.name) ?? []
      let rollout = Rollout(of: group, in: job, among: own, state.value)
      decision.rollouts[group.name] = rollout

      let reconciler = GroupReconciler(
        job: job, group: group, groupIndex: index, now: now, deployment: current, supersededDeployment: superseded,
        isReturn: isReturn, nodeCondition: nodeCondition, stillSuits: stillSuits, score: score,
        state: state, rollout: rollout, resizable: resizable, crowded: crowded, scope: scope?.groups[group.name])
      decision.groups.append(reconciler.decide(own))
    }
    for name in byGroup.keys.sorted() {
      stop(byGroup[name] ?? [], group: name, reason: .groupRemoved, into: &decision)
    }
    decideDeployment(job, current: current, into: &decision, random: &random)
    for index in decision.groups.indices { decision.groups[index].countStops() }
    pairRenamedGroups(of: job, in: &decision)
    return decision
  }

  /// A group that comes while another goes may be the same under a new name, and need its ports. So it replaces that one.
  private func pairRenamedGroups(of job: Job, in decision: inout Decision) {
    let leaving: [Shared<StoredAllocation>] = decision.groups.flatMap(\.stops)
      .filter { $0.reason == .groupRemoved && waitsForNewVersion($0.allocation.value) }.map(\.allocation)
    guard !leaving.isEmpty else { return }

    var byIndex: [Int: [Shared<StoredAllocation>]] = Dictionary(grouping: leaving) { Int($0.value.nameIndex) }
    var paired: Set<Identifier> = []

    for position in decision.groups.indices {
      // A replacement would get its predecessor's data.
      guard let index = decision.groups[position].groupIndex, job.taskGroups[index].ephemeralDisk?.keepsData != true
      else { continue }

      var unpaired: [PlacementRequest] = []
      for request in decision.groups[position].placements {
        guard request.cause == .new, !request.isCanary, request.otherVersion == nil,
          let old = byIndex[request.nameIndex]?.first,
          old.value.job.value.group(named: job.taskGroups[index].name) == nil
        else {
          unpaired.append(request)
          continue
        }

        byIndex[request.nameIndex]?.removeFirst()
        paired.insert(old.value.id)
        decision.groups[position].replacements.append(Replacement(renaming: old))
      }
      decision.groups[position].placements = unpaired
    }

    for position in decision.groups.indices {
      decision.groups[position].stops.removeAll { paired.contains($0.allocation.value.id) }
    }
  }

  // MARK: The end of a job

  private func stopEverything(into decision: inout Decision) {
    var byGroup: [String: [Shared<StoredAllocation>]] = [:]
    for allocation in allocations { byGroup[allocation.value.groupName, default: []].append(allocation) }
    for name in byGroup.keys.sorted() { stop(byGroup[name] ?? [], group: name, reason: .jobStopped, into: &decision) }
    if let latestDeployment, latestDeployment.isActive {
      decision.deploymentChanges.append(
        DeploymentStatusChange(latestDeployment.id, .cancelled, "Cancelled because job is stopped"))
    }
    for index in decision.groups.indices { decision.groups[index].countStops() }
  }

  private func stop(
    _ allocations: [Shared<StoredAllocation>], group: String, reason: StopReason, into decision: inout Decision
  ) {
    var ending = GroupDecision(name: group, groupIndex: nil)
    for allocation in allocations where !allocation.value.isTerminal {
      switch nodeCondition(allocation.value.nodeID) {
      case .down: ending.stops.append((allocation, .nodeLost))
      case .gone: ending.stops.append((allocation, .nodeGone))
      case .available: ending.stops.append((allocation, reason))
      }
    }
    decision.groups.append(ending)
  }

  // MARK: Deployments

  private func decideDeployment(
    _ job: Job, current: Deployment?, into decision: inout Decision, random: inout RandomBits
  ) {
    if let current {
      guard current.isActive else { return }
      decision.deployment = current
      for group in job.taskGroups {
        if let state = current.taskGroups[group.name], state.desiredTotal != max(group.count ?? 1, 0) {
          decision.desiredTotals[group.name] = max(group.count ?? 1, 0)
        }
      }
      if isComplete(current, decision) {
        decision.deploymentChanges.append(
          DeploymentStatusChange(current.id, .successful, "Deployment completed successfully"))
      }
      return
    }
    let isFirstOfVersion = !allocations.contains {
      $0.value.job.value.version == job.version && $0.value.job.value.createIndex == job.createIndex
    }
    let hasUpdates = decision.groups.contains {
      !$0.inPlace.isEmpty || $0.isOutdated || $0.updates.canary > 0
    }
    let hasPlacements = decision.groups.contains { !$0.placements.isEmpty || !$0.replacements.isEmpty }
    guard hasUpdates || (isFirstOfVersion && hasPlacements) else { return }
    var deployment = Deployment()
    for (group, groupDecision) in zip(job.taskGroups, decision.groups) {
      guard let strategy = job.rollingUpdate(of: group),
        max(group.count ?? 1, 0) > 0
      else { continue }
      deployment.taskGroups[group.name] = state(of: group, strategy: strategy, decision: groupDecision)
    }
    guard !deployment.taskGroups.isEmpty else { return }
    let needsPromotion = deployment.taskGroups.values.contains { $0.desiredCanaries > 0 && !$0.autoPromote }
    let promotesItself = deployment.taskGroups.values.contains { $0.desiredCanaries > 0 && $0.autoPromote }
    deployment.id = Identifier(using: &random)
    deployment.namespace = job.namespace ?? "default"
    deployment.jobID = job.id
    deployment.jobVersion = job.version ?? 0
    deployment.jobSpecModifyIndex = job.jobModifyIndex ?? 0
    deployment.jobCreateIndex = job.createIndex ?? 0
    deployment.status = .running
    deployment.statusDescription =
      needsPromotion
      ? "Deployment is running but requires manual promotion"
      : promotesItself ? "Deployment is running pending automatic promotion" : "Deployment is running"
    deployment.evalPriority = evaluationPriority
    decision.deployment = deployment
    decision.beginsDeployment = true
  }

  private func state(of group: TaskGroup, strategy: UpdateStrategy, decision: GroupDecision) -> DeploymentState {
    var state = DeploymentState()
    state.autoRevert = strategy.autoRevert ?? false
    state.autoPromote = strategy.autoPromote ?? false
    state.progressDeadline = strategy.progressDeadline ?? .minutes(10)
    state.desiredTotal = max(group.count ?? 1, 0)
    state.promoted = isReturn
    if decision.updates.canary > 0 { state.desiredCanaries = strategy.canary ?? 0 }
    return state
  }

  /// Everything placed, proven, and nothing left to replace.
  private func isComplete(_ deployment: Deployment, _ decision: Decision) -> Bool {
    guard deployment.status == .running, heldGroups.isEmpty else { return false }
    for group in decision.groups where group.groupIndex != nil {
      guard let state = deployment.taskGroups[group.name] else { continue }
      if group.advancesVersion { return false }
      if state.desiredCanaries > 0 && !state.promoted { return false }
      if state.healthyAllocs < decision.desiredTotals[group.name] ?? state.desiredTotal { return false }
    }
    return !deployment.hasRelapsed(state.value)
  }
}

extension GroupDecision {
  /// Fills in how many allocations are stopped without being replaced one for one.
  mutating func countStops() {
    var count = 0
    for stop in stops {
      switch stop.reason {
      case .migrating, .rescheduled: continue
      default: count += 1
      }
    }
    updates.stop = UInt64(count)
  }
}
