import Codec
import Model
import Replica
import Scheduler
import State

/// The log entries that the servers' endpoints make of requests; nil for a request that they would refuse.
struct Commands {
  let dice: any HasRandom
  let state: StateReader
  /// The leader's wall clock.
  let now: Timestamp

  /// The IDs of simulated jobs are unique across namespaces.
  func key(_ id: String) -> JobKey { state.jobs.first { $0.key.id == id }?.key ?? JobKey("default", id) }

  private func evaluation(of job: Job, _ trigger: EvaluationTrigger) -> Evaluation {
    Evaluation(of: job, because: trigger, random: &dice.random)
  }

  // MARK: Jobs

  func register(_ job: Job, keptVersions: Int = State.keptJobVersions) -> LogEntry {
    var payload: JobRegistration = .init()
    payload.job = job
    payload.job.submitTime = now.nanoseconds
    if keptVersions != State.keptJobVersions { payload.keptVersions = keptVersions }
    if !job.launchesChildren { payload.evaluations = [evaluation(of: job, .jobRegister)] }
    return .jobRegistration(payload)
  }

  func scale(_ id: String, group: Int = 0, to count: Int) -> LogEntry? {
    guard let job = state.job(key(id)), !job.isStopped, group < job.spec.value.taskGroups.count else { return nil }
    var payload: JobScaling = .init()
    payload.namespace = job.key.namespace
    payload.jobID = id
    payload.group = job.spec.value.taskGroups[group].name
    payload.event.count = Int64(count)
    payload.evaluations = [evaluation(of: job.spec.value, .jobScaling)]
    return .jobScaling(payload)
  }

  func stop(_ id: String, purge: Bool) -> LogEntry? {
    guard let job = state.job(key(id)) else { return nil }
    var payload: JobDeregistration = .init()
    payload.namespace = job.key.namespace
    payload.jobID = id
    payload.purge = purge
    payload.evaluations = [evaluation(of: job.spec.value, .jobDeregister)]
    return .jobDeregistration(payload)
  }

  /// - Parameter row: of a sweep.
  func dispatch(_ id: String, row: Int? = nil) -> LogEntry? {
    guard let job = state.job(key(id)), !job.isStopped else { return nil }
    var payload: ChildJobLaunch = .init()
    payload.namespace = job.key.namespace
    payload.parentID = id

    var prefix: String = ""
    if let row {
      prefix = "sweep-\(row)-1-"
      payload.idempotencyToken = "\(Sweep.tokenPrefix)\(row)-1"
      guard state.child(of: job.key, withToken: payload.idempotencyToken) == nil else { return nil }
    }

    payload.childID =
      "\(id)/dispatch-\(prefix)\(now.nanoseconds / 1_000_000_000)-\(Identifier(using: &dice.random).short)"
    payload.evaluations = [evaluation(of: job.spec.value, .jobRegister)]
    payload.evaluations[0].jobID = payload.childID
    return .childJobLaunch(payload)
  }

  func promote(_ id: String) -> LogEntry? {
    guard let job = state.job(key(id)), let deployment = activeDeployment(of: id) else { return nil }
    guard deployment.obstacleToPromotion(state) == nil else { return nil }

    var payload: DeploymentPromotion = .init()
    payload.deployment = deployment.id
    payload.evaluations = [evaluation(of: job.spec.value, .deploymentWatcher)]
    return .deploymentPromotion(payload)
  }

  func promoteTemplates(of id: String) -> LogEntry? {
    var payload = TemplateOrders()
    payload.orders = TemplateRollouts.promotion(of: key(id), in: state)
    return payload.orders.isEmpty ? nil : .templateOrders(payload)
  }

  func forceReschedule(_ id: String) -> LogEntry? {
    guard let job = state.job(key(id)) else { return nil }

    var payload = AllocationTransitions()
    payload.allocations = state.failuresToReschedule(ofJob: job.key).map(\.id)
    payload.transition.forceReschedule = true
    payload.evaluations = [evaluation(of: job.spec.value, .jobRegister)]
    return .allocationTransitions(payload)
  }

  func failDeployment(of id: String) -> LogEntry? {
    guard let deployment = activeDeployment(of: id) else { return nil }
    return .deploymentStatusUpdates(
      DeploymentWatch.failure(of: deployment, state, "Deployment marked as failed", random: &dice.random).update)
  }

  private func activeDeployment(of id: String) -> Deployment? {
    state.latestDeployment(ofJob: key(id)).flatMap { $0.value.isActive ? $0.value : nil }
  }

  func stop(_ allocation: StoredAllocation, prepare: Bool) -> LogEntry {
    var payload: AllocationTransitions = .init()
    payload.allocations = [allocation.id]
    payload.transition.migrate = true
    if prepare { payload.transition.prepare = true }
    payload.evaluations = [evaluation(of: allocation.job.value, .allocStop)]
    return .allocationTransitions(payload)
  }

  static func configureScheduler(spreads: Bool, preempts: Bool, in state: StateReader) -> LogEntry {
    var payload: SchedulerConfigurationUpdate = .init()
    payload.configuration = state.schedulerConfiguration
    payload.configuration.schedulerAlgorithm = spreads ? "spread" : "binpack"
    payload.configuration.preemptionConfig.serviceSchedulerEnabled = preempts
    payload.configuration.preemptionConfig.batchSchedulerEnabled = preempts
    payload.configuration.preemptionConfig.sysBatchSchedulerEnabled = preempts
    return .schedulerConfiguration(payload)
  }

  // MARK: Nodes

  func register(_ node: Node) -> LogEntry {
    var payload: NodeRegistration = .init()
    payload.node = node
    payload.evaluations = evaluationsOfSystemJobs(for: node.id)
    return .nodeRegistration(payload)
  }

  /// For the heartbeat of a node that is not ready.
  func markReady(_ node: Identifier) -> LogEntry {
    var change: NodeStatusChange = .init()
    change.node = node
    change.status = .ready
    change.message = "Node reregistered by heartbeat"

    var payload: NodeStatusUpdate = .init()
    payload.updates = [change]
    payload.evaluations = evaluationsOfSystemJobs(for: node)
    return .nodeStatusUpdate(payload)
  }

  /// As after missed heartbeats.
  func markDown(_ node: Identifier, as status: NodeStatus = .down) -> LogEntry {
    var payload = NodeStatusUpdate()
    payload.updates = [NodeStatusChange()]
    payload.updates[0].node = node
    payload.updates[0].status = status
    payload.evaluations = evaluationsOfJobs(on: node)
    return .nodeStatusUpdate(payload)
  }

  func purge(_ node: Identifier) -> LogEntry {
    var payload = NodeDeregistration()
    payload.nodes = [node]
    payload.evaluations = evaluationsOfJobs(on: node)
    return .nodeDeregistration(payload)
  }

  func report(_ changes: [AllocationStatusChange], from node: Identifier) -> LogEntry {
    var batch: AllocationUpdateBatch = .init()
    batch.add(changes, from: node, state)
    return .allocationClientUpdates(batch.entry(state, random: &dice.random))
  }

  func drain(_ node: Identifier, deadline: Nanoseconds) -> LogEntry? {
    guard state.node(node) != nil else { return nil }
    var strategy: DrainStrategy = .init()
    strategy.deadline = deadline
    strategy.startedAt = now
    if deadline > .zero { strategy.forceDeadline = now + deadline }

    var payload: NodeDrainUpdate = .init()
    payload.node = node
    payload.strategy = strategy
    return .nodeDrainUpdate(payload)
  }

  func endDrain(_ node: Identifier) -> LogEntry? {
    guard state.node(node)?.value.drainStrategy != nil else { return nil }
    var payload: NodeDrainUpdate = .init()
    payload.node = node
    payload.markEligible = true
    payload.evaluations = evaluationsOfSystemJobs(for: node)
    return .nodeDrainUpdate(payload)
  }

  func setEligible(_ node: Identifier, _ isEligible: Bool) -> LogEntry? {
    guard let known = state.node(node), known.value.drainStrategy == nil else { return nil }
    var payload: NodeEligibilityUpdate = .init()
    payload.node = node
    payload.eligibility = isEligible ? .eligible : .ineligible
    if isEligible { payload.evaluations = evaluationsOfSystemJobs(for: node) }
    return .nodeEligibilityUpdate(payload)
  }

  private func evaluationsOfJobs(on node: Identifier) -> [Evaluation] {
    var bits = RandomBits(seed: dice.random.next())
    return nodeEvaluations(node, state, random: &bits)
  }

  private func evaluationsOfSystemJobs(for node: Identifier) -> [Evaluation] {
    systemEvaluations(for: node, state, random: &dice.random)
  }
}
