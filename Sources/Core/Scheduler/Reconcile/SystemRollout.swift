import Codec
package import Model
import State

/// How one group of a system job goes over to a new version: as many nodes at a time as its `update` block allows, each
/// only after those before have proven healthy and `stagger` has passed, first on the nodes of its canaries.
///
/// Source: "update Block" of Nomad's public jobspec documentation. Of a system job `canary` is a percentage of the nodes
/// that the group runs on.
struct SystemRollout {
  let strategy: UpdateStrategy
  /// The group's part of the version's deployment; nil where that has not begun.
  let state: DeploymentState?
  let deployment: Deployment?
  /// The job's version has been gone back to: it needs no canaries.
  let isReturn: Bool

  /// - Returns: nil where everything is replaced at once.
  init?(_ job: Job, _ group: TaskGroup, _ deployment: Deployment?, isReturn: Bool = false) {
    guard job.type == .system, let strategy = job.rollingUpdate(of: group) else {
      return nil
    }
    self.strategy = strategy
    self.deployment = deployment
    self.isReturn = isReturn
    state = deployment?.taskGroups[group.name]
  }

  /// What one look at all nodes has found.
  struct Outcome {
    /// How many the group runs on when all is done.
    var nodes = 0
    /// How many run another version that has to be replaced.
    var outdated = 0
    /// On how many the version proves itself first.
    var canaries = 0
    /// How many nodes have a canary or could get one.
    var canaryNodes: Int = 0

    /// Whether the group's part of the deployment is done.
    /// - Parameter awaitsNode: whether a node that suits it is full or away. Such nodes are not waited for, unless there is no other.
    func completes(_ state: DeploymentState, awaitsNode: Bool) -> Bool {
      let isUntried: Bool = nodes == 0 && awaitsNode
      return outdated == 0 && state.healthyAllocs >= nodes && !state.awaitsPromotion && !isUntried
    }
  }

  /// How long a step may take. Waiting for `stagger` is no lack of progress: the time is enough for it and for the next
  /// allocation to become healthy. Zero stays zero: the first unhealthy allocation ends the deployment.
  var progressDeadline: Nanoseconds {
    let asked = strategy.progressDeadline ?? .minutes(10)
    if asked == .zero { return .zero }
    return max(asked, (strategy.stagger ?? .seconds(30)) + (strategy.healthyDeadline ?? .minutes(5)))
  }

  /// Paused by hand, or failed: the version has to be let go on, or be another one, before anything more gets it.
  var isHalted: Bool { deployment?.status == .paused || deployment?.status == .failed }

  /// What the rollout allows, before the disruption budget is asked.
  struct Step: Equatable {
    /// How many nodes may be on their way to the new version.
    var replacements: Int
    /// Whether those are canaries.
    var areCanaries = false
    /// How many canaries the version has to prove itself on in all; 0 for none.
    var canaries = 0
    /// How many canaries are placed and have not ended.
    var liveCanaries: Int = 0
    /// Whether an allocation of this version is unhealthy, so that nothing else is put at risk.
    var isInDoubt: Bool = false
    /// No further node begins before this.
    var due: Timestamp?

    /// A canary's replacement is a canary too: there may be no other node left on which to earn the promotion.
    func needsCanary(after predecessor: StoredAllocation?) -> Bool {
      canaries > 0 && predecessor?.deploymentStatus?.canary == true
    }

    /// Whether this canary was stopped, as by a drain, and another node has taken its part.
    func hasMadeUp(for predecessor: StoredAllocation) -> Bool {
      needsCanary(after: predecessor) && predecessor.isServerTerminal && liveCanaries >= canaries
    }
  }

  /// - Parameters:
  ///   - outdated: how many nodes run another version that has to be replaced.
  ///   - nodes: how many nodes the group runs on, or is to.
  ///   - current: the group's allocations of this version, but those that were told to end or are left out of the rollout.
  func step(outdated: Int, nodes: Int, current: [StoredAllocation], isDeployed: Bool, now: Timestamp) -> Step {
    var step: Step = .init(replacements: 0)
    let percentage: Int = min(max(strategy.canary ?? 0, 0), 100)
    let isPromoted: Bool = state?.promoted ?? isReturn

    if isDeployed, percentage > 0, !isPromoted {
      // Decided when the deployment begins: nodes that join or return later do not raise it.
      step.canaries = state.map { max($0.desiredCanaries, 0) } ?? min(max((nodes * percentage + 99) / 100, 1), outdated)
    }

    step.liveCanaries = current.count { !$0.isTerminal && $0.deploymentStatus?.canary == true }

    // One that has been replaced is its replacement's to make good.
    step.isInDoubt =
      isDeployed && current.contains { $0.deploymentStatus?.healthy == false && $0.nextAllocation.isNone }
    if outdated == 0 || isHalted || step.isInDoubt { return step }

    step.replacements = outdated
    if step.canaries > 0 {
      step.replacements = max(step.canaries - step.liveCanaries, 0)
      step.areCanaries = true
    }

    let last: Timestamp? = current.filter { !$0.previousAllocation.isNone }.map(\.createTime).max()
    if let last, let stagger = strategy.stagger, last + stagger > now, step.replacements > 0 {
      step.due = last + stagger
    }
    return step
  }
}

extension SchedulingRun {
  /// The deployment of a system job's current version: the one that goes on, or a new one where something is to be proven.
  mutating func systemDeployment(
    _ job: Shared<Job>, _ allocations: [Shared<StoredAllocation>], random: inout RandomBits
  ) -> (known: Deployment?, new: Deployment?) {
    let latest = latestDeployment
    let isOfThisVersion =
      latest.map { $0.jobVersion == job.value.version && $0.jobCreateIndex == job.value.createIndex } ?? false
    if let latest, latest.isActive, !isOfThisVersion {
      plan.deploymentUpdates.append(
        DeploymentStatusChange(latest.id, .cancelled, "Cancelled due to newer version of job"))
    }
    if isOfThisVersion { return (latest, nil) }
    let isFirstOfVersion = !allocations.contains {
      $0.value.job.value.version == job.value.version && $0.value.job.value.createIndex == job.value.createIndex
    }
    guard isFirstOfVersion else { return (nil, nil) }
    var deployment = Deployment()
    for group in job.value.taskGroups where group.count != 0 {
      guard let rollout = SystemRollout(job.value, group, nil) else { continue }
      var state = DeploymentState()
      state.autoRevert = rollout.strategy.autoRevert ?? false
      state.autoPromote = rollout.strategy.autoPromote ?? false
      state.progressDeadline = rollout.progressDeadline
      state.promoted = isReturn
      deployment.taskGroups[group.name] = state
    }
    guard !deployment.taskGroups.isEmpty else { return (nil, nil) }
    deployment.id = Identifier(using: &random)
    deployment.namespace = key.namespace
    deployment.jobID = key.id
    deployment.jobVersion = job.value.version ?? 0
    deployment.jobSpecModifyIndex = job.value.jobModifyIndex ?? 0
    deployment.jobCreateIndex = job.value.createIndex ?? 0
    deployment.status = .running
    deployment.evalPriority = evaluation.priority
    return (nil, deployment)
  }

  /// Enters what the groups' passes have found into the deployment. Only here does that of a system job succeed.
  mutating func finish(_ known: Deployment?, _ new: Deployment?, _ rollouts: [String: SystemRollout.Outcome]) {
    if var new {
      // Where nothing is placed or updated there is nothing to prove.
      let deployed = Set(new.taskGroups.keys)
      let updates = deployed.compactMap { annotations.desiredTGUpdates[$0] }
      let hasBegun: Bool = updates.contains { $0.place + $0.destructiveUpdate + $0.inPlaceUpdate + $0.canary > 0 }

      // A restart places a standby, which none of those numbers counts.
      let hasMember: Bool = plan.placements.contains { !$0.outsideDeployment }
      guard hasBegun || hasMember || rollouts.values.contains(where: { $0.outdated > 0 }) else { return }
      for (name, rollout) in rollouts {
        new.taskGroups[name]?.desiredTotal = rollout.nodes
        new.taskGroups[name]?.desiredCanaries = rollout.canaries
      }
      let needsPromotion = new.taskGroups.values.contains { $0.desiredCanaries > 0 && !$0.autoPromote }
      let promotesItself = new.taskGroups.values.contains { $0.desiredCanaries > 0 && $0.autoPromote }
      new.statusDescription =
        needsPromotion
        ? "Deployment is running but requires manual promotion"
        : promotesItself ? "Deployment is running pending automatic promotion" : "Deployment is running"
      plan.deployment = new
      plan.deploymentID = new.id
      return
    }
    guard let known, known.isActive else { return }
    plan.deploymentID = known.id
    for (name, rollout) in rollouts {
      if let state = known.taskGroups[name], state.desiredTotal != rollout.nodes {
        plan.desiredTotals[name] = rollout.nodes
      }
    }
    limitCanaries(of: known, to: rollouts)

    let isDone: Bool = known.taskGroups.allSatisfy { name, state in
      let lacksNode: Bool = failed[name] != nil || waits[name].contains(where: \.isOfAbsentNode)
      let awaitsNode: Bool = lacksNode && rollouts[name]?.nodes == 0 && !isAvailableSomewhere(in: [name])
      return rollouts[name]?.completes(state, awaitsNode: awaitsNode) ?? true
    }
    guard known.status == .running else { return }

    // Rule 2: nothing succeeds over nothing. A node that was left out will do, once it is available.
    let hasNoNode: Bool = rollouts.values.allSatisfy { $0.nodes == 0 } && !isAvailableSomewhere(in: Set(rollouts.keys))
    if rollouts.values.contains(where: { $0.nodes == 0 }) { isReplacing = true }

    if isDone, !hasNoNode, areAvailable(rollouts, in: known) {
      plan.deploymentUpdates.append(DeploymentStatusChange(known.id, .successful, "Deployment completed successfully"))
    } else if !known.taskGroups.values.contains(where: \.awaitsPromotion) {
      let description: String = hasNoNode ? "Deployment is running but waits for a node" : "Deployment is running"
      if description != known.statusDescription {
        plan.deploymentUpdates.append(DeploymentStatusChange(known.id, .running, description))
      }
    }
  }

  private func isAvailableSomewhere(in groups: Set<String>) -> Bool {
    state.allocations(ofJob: key).lazy.map(\.value).contains {
      $0.version == plan.jobVersion && groups.contains($0.groupName) && !stopped.contains($0.id)
        && Availability(of: $0, ignoresChecks: false, state).isAvailable
    }
  }

  private func areAvailable(_ rollouts: [String: SystemRollout.Outcome], in deployment: Deployment) -> Bool {
    let available = deployment.availableInstances(besides: stopped, state)
    return rollouts.allSatisfy { name, outcome in available[name, default: 0] >= outcome.nodes }
  }

  /// Nodes may have left since the deployment began. With more canaries than nodes it could never be promoted.
  private mutating func limitCanaries(of known: Deployment, to rollouts: [String: SystemRollout.Outcome]) {
    var limited: Deployment = known
    for (name, state) in known.taskGroups where state.awaitsPromotion {
      guard let nodes = rollouts[name]?.canaryNodes, nodes > 0, nodes < state.desiredCanaries else { continue }

      limited.taskGroups[name]?.desiredCanaries = nodes
      plan.deployment = limited
    }
  }
}

extension WaitReason {
  /// A node that suits the group is silent, down, draining or ineligible.
  fileprivate var isOfAbsentNode: Bool {
    switch self {
    case .disconnected: true
    case .constraints(let shortage): !shortage.closedNodes.isEmpty
    default: false
    }
  }
}

extension DeploymentState {
  /// Its canaries have to be promoted before the rest is replaced.
  package var awaitsPromotion: Bool { desiredCanaries > 0 && !promoted }
}
