import Autoscaler
import Codec
import Model
import State

/// The job, the provider, the nodes and the operators around the autoscaler.
extension AutoscalerSimulation {
  var poolPolicy: String {
    """
    scaling "pool" {
      min = \(limits.lowerBound)
      max = \(limits.upperBound)
      policy {
        check "load" {
          source = "prometheus"
          query  = "load"
          strategy "target-value" {
            target    = \(Self.loadPerInstance)
            threshold = 0
          }
        }
        target "cloud" {
          node_class = "pool"
          node_purge = \(limits.upperBound % 2 == 0)
        }
      }
    }
    """
  }

  var groupCount: Int { state.reader.job(Self.job)?.spec.value.taskGroups[0].count ?? 0 }
  var nodes: [Node] { state.reader.nodes.map(\.value.value) }

  /// The state as the leader sees it.
  var shownState: StateReader {
    var shown: State = state
    func apply(_ entry: LogEntry) { _ = shown.apply(entry, index: shown.reader.index + 1, time: shown.reader.time) }
    if bug == .hidesDrains { for node in nodes where node.drain { apply(drainEnd(of: node.id, completed: true)) } }
    if bug == .hidesDeployments, let id = state.reader.latestDeployment(ofJob: Self.job)?.value.id {
      apply(deploymentEnd(id))
    }
    return shown.reader
  }

  /// The first version of the job, or the next one.
  func registerJob() {
    var scaling: ScalingPolicy = ScalingPolicy()
    (scaling.min, scaling.max) = (Int64(limits.lowerBound), Int64(limits.upperBound))
    let strategy: JSONValue = ["target-value": ["target": .double(Self.loadPerInstance), "threshold": 0]]
    scaling.policy = ["check": ["load": ["source": "prometheus", "query": "load", "strategy": strategy]]]
    var group: TaskGroup = TaskGroup()
    (group.name, group.count, group.scaling) = ("web", max(groupCount, limits.lowerBound), scaling)
    var registration: JobRegistration = JobRegistration()
    (registration.job.id, registration.job.namespace, registration.job.type) = (
      Self.job.id, Self.job.namespace, .service
    )
    (registration.job.taskGroups, registration.job.meta) = ([group], ["version": "\(time)"])
    check(commit(.jobRegistration(registration)), "the job was refused")
  }

  func deploy() {
    guard state.reader.latestDeployment(ofJob: Self.job)?.value.isActive != true else { return }
    registerJob()
    var deployment: Deployment = Deployment()
    (deployment.id, deployment.namespace, deployment.jobID) = (
      Identifier(using: &random), Self.job.namespace, Self.job.id
    )
    deployment.jobVersion = state.reader.job(Self.job)?.spec.value.version ?? 0
    var plan: PlanResult = PlanResult()
    (plan.namespace, plan.jobID, plan.jobVersion) = (Self.job.namespace, Self.job.id, deployment.jobVersion)
    plan.deployment = deployment
    check(commit(.planResult(plan)), "the deployment was refused")
    occurred.insert(.deployment)
    later(atMost: 40_000) { [id = deployment.id] in self.commit(self.deploymentEnd(id)) }
  }

  private func deploymentEnd(_ id: Identifier) -> LogEntry {
    var change: DeploymentStatusChange = DeploymentStatusChange()
    (change.deployment, change.status) = (id, .successful)
    var updates: DeploymentStatusUpdates = DeploymentStatusUpdates()
    updates.updates = [change]
    return .deploymentStatusUpdates(updates)
  }

  private func drainEnd(of node: Identifier, completed: Bool) -> LogEntry {
    var update: NodeDrainUpdate = NodeDrainUpdate()
    (update.node, update.completed, update.markEligible) = (node, completed, !completed)
    return .nodeDrainUpdate(update)
  }

  func cancelDrain() {
    guard let node = nodes.first(where: \.drain) else { return }
    commit(drainEnd(of: node.id, completed: false))
    occurred.insert(.drainCancelled)
  }

  /// Machines boot and join, and drains end.
  func advanceWorld() {
    while machines.count < size {
      launched += 1
      var registration: NodeRegistration = NodeRegistration()
      (registration.node.id, registration.node.name) = (Identifier(high: 1, low: launched), "i-\(launched)")
      (registration.node.nodeClass, registration.node.status) = ("pool", .ready)
      machines.append(registration.node.name)
      later(atMost: 15_000) { [self] in
        if machines.contains(registration.node.name) { commit(.nodeRegistration(registration)) }
      }
    }
    for node in nodes where node.drain && random.chance(100) { commit(drainEnd(of: node.id, completed: true)) }
  }

  func remove(_ machine: String) {
    machines.removeAll { $0 == machine }
    size -= 1
    guard let node = nodes.first(where: { $0.name == machine }) else { return }
    var change: NodeStatusChange = NodeStatusChange()
    (change.node, change.status) = (node.id, .down)
    var update: NodeStatusUpdate = NodeStatusUpdate()
    update.updates = [change]
    commit(.nodeStatusUpdate(update))
  }

  /// Decisions of a deposed leader reach the log here, which is worse than Raft allows: check-and-set alone must stop them.
  /// - Parameter wasCurrent: whether it led when it issued the command. A call to the provider then arrives in any case.
  func perform(_ command: Command, for policy: String, by leader: Leader, wasCurrent: Bool) -> CommandResult {
    if case .query(_, let count) = command { return .readings([reading(count, for: policy, by: leader)]) }
    if hasFaults, random.chance(60) { return .failed("unavailable") }
    switch command {
    case .describe: return .pool(PoolStatus(count: size, instances: machines))
    case .scaleGroup(let job, let request):
      var scaling: JobScaling = JobScaling()
      (scaling.namespace, scaling.jobID, scaling.group) = (job.namespace, job.id, request.target["Group"] ?? "")
      (scaling.event.count, scaling.event.error, scaling.event.meta) = (request.count, request.error, request.meta)
      if request.jobModifyIndex != 0, bug != .skipsCheckAndSet { scaling.expectedIndex = request.jobModifyIndex }
      return decide(.jobScaling(scaling), request.count, from: groupCount, policy, leader)
    case .record(var update):
      if bug == .skipsCheckAndSet { update.expectedIndex = state.reader.clusterScaling(policy)?.modifyIndex ?? 0 }
      let from: Int = Int(update.event.previousCount)
      return decide(.clusterScaling(update), update.operation?.count, from: from, policy, leader)
    case .drain(let node, let request) where leader.frozen == nil:
      var update: NodeDrainUpdate = NodeDrainUpdate()
      (update.node, update.markEligible, update.meta) = (node, request.markEligible, request.meta)
      if request.drainSpec == nil { occurred.insert(.nodeReleased) } else { update.strategy = DrainStrategy() }
      return commit(.nodeDrainUpdate(update)) ? .done : .failed("no such node")
    case .purge(let node) where leader.frozen == nil:
      check(!machines.contains(state.reader.node(node)?.value.name ?? ""), "a running node was purged")
      var removal: NodeDeregistration = NodeDeregistration()
      removal.nodes = [node]
      return commit(.nodeDeregistration(removal)) ? .done : .failed("no such node")
    case .grow(_, let count) where wasCurrent:
      check(count <= limits.upperBound, "the pool grew to \(count)")
      size = max(size, count)
      occurred.insert(.poolGrown)
      return .done
    case .terminate(_, let instance) where wasCurrent && machines.contains(instance):
      remove(instance)
      check(size >= limits.lowerBound, "the pool shrank to \(size)")
      occurred.insert(.nodeTerminated)
      return .done
    default: return .failed("refused")
    }
  }

  private func reading(_ count: Int, for policy: String, by leader: Leader) -> Reading {
    let isUsable: Bool = !hasFaults || !random.chance(150)
    leader.hadData[policy] = isUsable
    if isUsable { return .values([load / Double(max(count, 1))]) }
    occurred.insert(.dataMissing)
    let bad: [Reading] = [.missing("stale"), .failed("down"), .values([]), .values([1, .nan]), .values([.infinity])]
    return bug == .takesMissingForZero ? .values([0]) : bad[random.below(bad.count)]
  }

  private func decide(_ entry: LogEntry, _ count: Int64?, from: Int, _ policy: String, _ leader: Leader)
    -> CommandResult
  {
    let before: StateReader = state.reader
    guard commit(entry) else {
      if count != nil { occurred.insert(.staleDecisionRefused) }
      return .failed("the record has changed")
    }
    if let count { checkDecision(from: from, to: Int(count), policy, leader, before) }
    if case .clusterScaling(let update) = entry, update.endsOperation { lastScaled[policy] = time }
    if case .jobScaling = entry, count != nil {
      lastScaled[policy] = time
      occurred.insert(.groupScaled)
    }
    return .done
  }
}
