public import Codec
public import Model
internal import PlanValidation
public import Scheduler
public import State

/// What a leader does of its own accord: it evaluates, watches heartbeats and deployments, drains nodes, launches periodic
/// jobs and collects garbage.
///
/// Pure: it is told what changed and what time it is, and says what to propose next. Everything here is rebuilt from the
/// state when a server becomes leader, so nothing is lost with the one before.
package struct Duties: Sendable {
  /// Something for the shell to do.
  package enum Action {
    case propose(LogEntry)
    case notice(Notice)
    /// A mistake in Serai itself. Tests and simulations fail on it; a server logs it and goes on.
    case brokenInvariant(String)
    /// A step that came to nothing. There may be more.
    case proceed
  }

  /// The most jobs that a duty looks at in one call of `next`. A new leader looks at all, which takes seconds in a large cluster.
  /// Requests wait during a call.
  static let jobsPerStep: Int = 16

  var heartbeats: Heartbeats
  private(set) var queue: WaitQueue = .init()
  private(set) var dependencies: DependencyWatch = DependencyWatch()
  private var instances: InstanceWatch = .init()
  var drains = NodeDrains()
  var launches: PeriodicLaunches
  var garbage: GarbageCollection
  private var purged: PurgedJobs = PurgedJobs()
  private var restarts: RestartGrants = .init()
  private var disks: DiskController = .init()
  /// Returns what is wrong with a plan. Tests replace it, because the scheduler makes no invalid plan on request.
  var validate: @Sendable (PlanResult, State) -> String? = { PlanValidator.problem(of: $0, in: $1) }
  private var random: RandomBits
  private var actions: [Action] = []
  /// The evaluation of the last plan.
  private(set) var lastScheduled: ScheduledEvaluation?

  package init(configuration: DutyConfiguration, random: RandomBits) {
    heartbeats = Heartbeats(configuration)
    launches = PeriodicLaunches(timeZone: configuration.timeZone)
    garbage = GarbageCollection(configuration)
    self.random = random
  }

  package mutating func forceGarbageCollection() { garbage.force() }

  /// Takes over with the state as it is.
  package mutating func begin(_ whole: State, now: Timestamp) {
    let state: StateReader = whole.reader
    actions = []
    queue = WaitQueue(whole)
    dependencies.begin(state)
    heartbeats.begin(state, now: now)
    instances.begin(state)
    drains.begin(state)
    launches.begin(state, now: now)
    garbage.begin(now: now)
    purged.begin(state)
    restarts.begin(state, now: now)
    disks.begin(state)
  }

  /// The wall clock was set: moves the timers that exist only here.
  mutating func shift(by step: Nanoseconds, _ state: StateReader) {
    instances.begin(state)
    heartbeats.shift(by: step)
    queue.shift(by: step)
    drains.shift(by: step)
    restarts.shift(by: step)
    garbage.shift(by: step)
  }

  /// Stored times were corrected: rebuilds what has accumulated from them.
  mutating func rereadTimes(_ state: State, now: Timestamp) {
    queue = WaitQueue(state)
    launches.begin(state.reader, now: now)
    instances.begin(state.reader)
  }

  /// Learns what an entry changed.
  package mutating func note(_ changes: Changes, _ state: StateReader, columns: NodeColumns, now: Timestamp) {
    if let key = changes.instances?.job { disks.note(key) }

    for record in changes.records {
      purged.note(record, state)
      disks.note(record, state)
      switch record {
      case .node(let node):
        heartbeats.note(node, state, now: now)
        drains.note(node)
      case .nodeRemoved(let node):
        heartbeats.forget(node.value.id)
        drains.forget(node.value.id)
      case .job(let key, let job):
        launches.note(key, job, now: now)
        drains.markDirty()
      case .jobRemoved(let key): launches.forget(key)
      case .allocation(let allocation), .allocationRemoved(let allocation):
        drains.markDirty()
        restarts.note(allocation.value, now: now)
      case .row(let row) where row.table == .csiVolumes || (row.table == .csiClaims && row.isRemoval):
        drains.markDirty()
      case .row(let row) where row.table == .hostVolumes: drains.markDirty()
      case .row, .service, .serviceRemoved, .evaluation, .evaluationRemoved, .deployment, .deploymentRemoved,
        .schedulerConfiguration:
        break
      }
    }
    for name in changes.deletedNamespaces { purged.note(deletedNamespace: name, state) }
    queue.note(changes, state, columns)
    instances.note(changes, state)
    dependencies.note(changes, state)

  }

  /// The next thing to do; nil when there is nothing until `nextDeadline` or the next change.
  package mutating func next(
    _ state: State, now: Timestamp, heardUntil: Timestamp? = nil, features: ClusterFeatures, stopwatch: () -> Int64
  ) -> Action? {
    if !actions.isEmpty { return actions.removeFirst() }
    if let silence = heartbeats.expired(now: min(heardUntil ?? now, now), state.reader) {
      if let alarm = silence.alarm { actions.append(.notice(Notice(.error, alarm))) }
      for node in silence.update.updates {
        actions.append(.notice(Notice(.warning, "node \(node.node) is \(node.status.rawValue): \(node.message)")))
      }
      return .propose(.nodeStatusUpdate(silence.update.withEvaluations(state.reader, random: &random)))
    }
    // Drains, the scheduler and garbage collection all go by the disks.
    if let entry = disks.next(state.reader) { return .propose(entry) }
    if !disks.isQuiet { return .proceed }
    if let entry = restarts.next(state.reader, now: now) { return .propose(entry) }
    if let entry = drains.next(state.reader, now: now, random: &random) {
      return .propose(entry)
    }
    switch launches.next(state.reader, now: now, random: &random) {
    case .launch(let launch)?: return .propose(.childJobLaunch(launch))
    case .skip(let time, let message)?:
      actions.append(.notice(Notice(.info, message)))
      return .propose(.childJobLaunch(time))
    case nil: break
    }
    if let action = dependencies.next(state.reader, now: now, random: &random) { return action }
    queue.advance(to: now)
    if queue.isQuiet && !instances.isDue(now: now) { return reap(state.reader, now: now) }

    let cluster: ClusterSnapshot = .init(state, now: now, features: features)
    if let entry = instances.next(in: cluster, &queue, random: &random) {
      lastScheduled = nil
      return .propose(entry)
    }
    if !instances.isQuiet { return .proceed }

    // An operator may have all evaluations wait.
    let isIdle: Bool = queue.isQuiet || state.reader.schedulerConfiguration.pauseEvalBroker
    return (isIdle ? nil : schedule(cluster, stopwatch: stopwatch)) ?? reap(state.reader, now: now)
  }

  /// The scheduler's answer to the next entry of the queue.
  private mutating func schedule(_ cluster: ClusterSnapshot, stopwatch: () -> Int64) -> Action? {
    guard let attempt = queue.next(in: cluster) else { return nil }
    let job: JobKey = .init(attempt.evaluation.namespace, attempt.evaluation.jobID)
    lastScheduled = ScheduledEvaluation(attempt.evaluation, now: cluster.now)

    let began: Int64 = stopwatch()
    let result: SchedulingResult = Scheduler.schedule(
      attempt.evaluation, in: queue.context(for: job, in: cluster), random: &random)
    // The evaluation stays in the queue, and sees the failure next.
    if let cause = result.deploymentFailure, let deployment = cluster.state.reader.currentDeployment(ofJob: job),
      deployment.isActive
    {
      return .propose(
        DeploymentWatch.failure(of: deployment, because: cause, DryRun(cluster, queue: queue), random: &random))
    }

    switch queue.record(result, of: attempt, cluster.state.reader) {
    case .fruitless: return .proceed
    case .missedWakeUp: actions.append(.brokenInvariant("job \(job) was placed only by the periodic retry"))
    case .changed: break
    }

    // A trap would stop every server that takes over, so only the evaluation fails.
    if let problem = result.brokenInvariant ?? validate(result.plan, cluster.state) {
      actions.append(.brokenInvariant("the plan for job \(job) is invalid: \(problem)"))
      let text = "the scheduler's plan was refused: \(problem)"
      return .propose(
        .evaluationUpdate(.init(refusing: attempt.evaluation, because: text, in: cluster, random: &random)))
    }

    // The scheduler knows no clock: how long it took is written into what it has decided.
    var plan: PlanResult = result.plan
    let spent = Nanoseconds((stopwatch() - began) / Int64(max(plan.placements.count, 1)))
    for index in plan.metrics.indices { plan.metrics[index].allocationTime = spent }
    return .propose(.planResult(plan))
  }

  /// Whether `next` may have something.
  func areDue(now: Timestamp) -> Bool {
    !actions.isEmpty || !instances.isQuiet || !drains.isQuiet
      || !queue.isQuiet || !dependencies.isQuiet || !purged.isQuiet
      || !disks.isQuiet || garbage.isForced
      || nextDeadline.map { $0 <= now } ?? false
  }

  private mutating func reap(_ state: StateReader, now: Timestamp) -> Action? {
    if let reaping = purged.next(state) { return .propose(.reaping(reaping)) }
    let tokens: Action? = garbage.expiredTokens(state, now: now).map { .propose(.aclChange($0)) }
    guard let reaping = garbage.next(state, now: now) else { return tokens }
    if let tokens { actions.append(tokens) }
    return .propose(.reaping(reaping))
  }

  /// When there may be something to do although nothing changes.
  package var nextDeadline: Timestamp? {
    // Asked for at every turn of the server: without a list.
    var earliest = heartbeats.nextDeadline
    func consider(_ deadline: Timestamp?) {
      if let deadline, earliest.map({ deadline < $0 }) ?? true { earliest = deadline }
    }
    consider(queue.nextDeadline)
    consider(instances.nextDeadline)
    consider(dependencies.nextDeadline)
    consider(drains.nextDeadline)
    consider(restarts.nextDeadline)
    consider(launches.nextDeadline)
    consider(garbage.nextDeadline)
    return earliest
  }
}

/// One evaluation for each job that has something on a node.
public func nodeEvaluations(_ node: Identifier, _ state: StateReader, random: inout RandomBits) -> [Evaluation] {
  var jobs: [JobKey: Shared<Job>] = [:]
  for allocation in state.allocations(onNode: node) where !allocation.value.isClientTerminal {
    jobs[allocation.value.jobKey] = allocation.value.job
  }
  return jobs.sorted { $0.key < $1.key }.map { key, job in
    var evaluation = Evaluation(of: state.job(key)?.spec.value ?? job.value, because: .nodeUpdate, random: &random)
    evaluation.nodeID = node
    evaluation.nodeModifyIndex = state.node(node)?.value.modifyIndex ?? 0
    return evaluation
  }
}
