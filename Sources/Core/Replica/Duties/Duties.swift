public import Codec
public import Model
public import Scheduler
public import State

/// What a leader does of its own accord: it evaluates, watches heartbeats and deployments, drains nodes, launches periodic
/// jobs and collects garbage.
///
/// Pure: it is told what changed and what time it is, and says what to propose next. Everything here is rebuilt from the
/// state when a server becomes leader, so nothing is lost with the one before.
struct Duties {
  /// Something for the shell to do.
  enum Action {
    case propose(LogEntry)
    case notice(Notice)
    /// A step that came to nothing. There may be more.
    case proceed
  }

  var heartbeats: Heartbeats
  var evaluations = EvaluationQueue()
  private(set) var queue: JobQueue = JobQueue()
  private(set) var dependencies: DependencyWatch = DependencyWatch()
  var deployments = DeploymentWatch()
  var drains = NodeDrains()
  var launches: PeriodicLaunches
  var garbage: GarbageCollection
  private var purged: PurgedJobs = PurgedJobs()
  private var templates: TemplateRollouts = TemplateRollouts()
  private var random: RandomBits
  private var actions: [Action] = []
  /// The evaluation of the last plan.
  private(set) var lastScheduled: ScheduledEvaluation?

  init(configuration: DutyConfiguration, random: RandomBits) {
    heartbeats = Heartbeats(configuration)
    launches = PeriodicLaunches(timeZone: configuration.timeZone)
    garbage = GarbageCollection(configuration)
    self.random = random
  }

  /// Takes over with the state as it is.
  mutating func begin(_ whole: State, now: Timestamp) {
    let state: StateReader = whole.reader
    actions = []
    queue = JobQueue(whole)
    dependencies.begin(state)
    heartbeats.begin(state, now: now)
    evaluations.begin(state)
    deployments.begin(state)
    drains.begin(state)
    launches.begin(state, now: now)
    garbage.begin(now: now)
    purged.begin(state)
    templates.begin(state)
  }

  /// The wall clock was set: moves the timers that exist only here.
  mutating func shift(by step: Nanoseconds) {
    heartbeats.shift(by: step)
    deployments.shift(by: step)
    drains.shift(by: step)
    garbage.shift(by: step)
  }

  /// Stored times were corrected: rebuilds what has accumulated from them.
  mutating func rereadTimes(_ state: State, now: Timestamp) {
    queue = JobQueue(state)
    evaluations.begin(state.reader)
    launches.begin(state.reader, now: now)
  }

  /// Learns what an entry changed.
  mutating func note(_ changes: Changes, _ state: StateReader, columns: NodeColumns, now: Timestamp) {
    for record in changes.records {
      purged.note(record, state)
      switch record {
      case .node(let node):
        heartbeats.note(node, state, now: now)
        drains.note(node)
        templates.note(node: node.value, state)
        if node.value.hasCSIPlugins { evaluations.csiVolumesChanged() }
      case .nodeRemoved(let node):
        heartbeats.forget(node.value.id)
        drains.forget(node.value.id)
      case .evaluation(let evaluation):
        evaluations.note(evaluation.value, state)
        templates.note(JobKey(evaluation.value.namespace, evaluation.value.jobID))
      case .evaluationRemoved(let id): evaluations.forget(id)
      case .deployment(let deployment):
        deployments.note(deployment.value)
        templates.note(JobKey(deployment.value.namespace, deployment.value.jobID))
      case .deploymentRemoved(let id): deployments.forget(id)
      case .job(let key, let job):
        launches.note(key, job, now: now)
        templates.note(key)
        drains.markDirty()
      case .jobRemoved(let key): launches.forget(key)
      case .allocation(let allocation), .allocationRemoved(let allocation):
        drains.markDirty()
        templates.note(allocation.value)
      case .schedulerConfiguration: evaluations.rulesChanged(state)
      case .row(let row) where row.table == .csiVolumes || (row.table == .csiClaims && row.isRemoval):
        evaluations.csiVolumesChanged()
        drains.markDirty()
      case .row(let row) where [.nodePools, .namespaces, .quotas].contains(row.table) && !row.isRemoval:
        evaluations.rulesChanged(state)
      case .row, .service, .serviceRemoved: break
      }
    }
    queue.note(changes, state, columns)
    dependencies.note(changes, state)
    if !changes.freedQuotas.isEmpty { evaluations.quotasFreed(changes.freedQuotas, state) }
    if !changes.freedNodes.isEmpty { evaluations.roomAppeared(on: changes.freedNodes, columns: columns) }
  }

  /// The next thing to do; nil when there is nothing until `nextDeadline` or the next change.
  mutating func next(
    _ state: State, now: Timestamp, heardUntil: Timestamp? = nil, usesStandbys: Bool = false, stopwatch: () -> Int64
  ) -> Action? {
    if !actions.isEmpty { return actions.removeFirst() }
    if let silence = heartbeats.expired(now: min(heardUntil ?? now, now), state.reader) {
      if let alarm = silence.alarm { actions.append(.notice(Notice(.error, alarm))) }
      for node in silence.update.updates {
        actions.append(.notice(Notice(.warning, "node \(node.node) is \(node.status.rawValue): \(node.message)")))
      }
      return .propose(.nodeStatusUpdate(silence.update.withEvaluations(state.reader, random: &random)))
    }
    if let entry = deployments.next(state, now: now, random: &random) { return .propose(entry) }
    if let entry = drains.next(state.reader, now: now, usesStandbys: usesStandbys, random: &random) {
      return .propose(entry)
    }
    if let entry = templates.next(state.reader, random: &random) { return .propose(entry) }
    switch launches.next(state.reader, now: now, random: &random) {
    case .launch(let launch)?: return .propose(.childJobLaunch(launch))
    case .skip(let time, let message)?:
      actions.append(.notice(Notice(.info, message)))
      return .propose(.childJobLaunch(time))
    case nil: break
    }
    if let action = dependencies.next(state.reader, now: now, random: &random) { return action }
    evaluations.wake(now: now)
    // An operator may have all evaluations wait.
    if state.reader.schedulerConfiguration.pauseEvalBroker { return reap(state.reader, now: now) }
    return schedule(state, now: now, usesStandbys: usesStandbys, stopwatch: stopwatch) ?? reap(state.reader, now: now)
  }

  /// The scheduler's answer to the evaluation whose turn it is.
  private mutating func schedule(_ state: State, now: Timestamp, usesStandbys: Bool, stopwatch: () -> Int64) -> Action?
  {
    let waiting: Evaluation? = queue.next(in: state, now: now)
    if !queue.releasedNodes.isEmpty {
      evaluations.roomAppeared(on: queue.releasedNodes.sorted(), columns: state.columns)
      queue.releasedNodes = []
    }
    if let update = evaluations.unblocked(columns: state.columns) { return .propose(.evaluationUpdate(update)) }
    let pending: Evaluation? = evaluations.next(before: waiting, state.reader)
    guard let evaluation = pending ?? waiting else { return nil }
    lastScheduled = ScheduledEvaluation(evaluation, now: now)
    let began: Int64 = stopwatch()
    let job: Shared<Job>? = state.reader.job(JobKey(evaluation.namespace, evaluation.jobID))?.spec
    let reservations: [Reservation] = job.map { queue.reservations(before: $0.value, in: state, now: now) } ?? []
    let heldQuota: QuotaAmounts = job.map { queue.heldQuota(before: $0.value, in: state, now: now) } ?? QuotaAmounts()
    var plan: PlanResult = Scheduler.schedule(
      evaluation, state: state.reader, columns: state.columns, now: now, random: &random, usesStandbys: usesStandbys,
      reservations: reservations, heldQuota: heldQuota
    ).plan
    if pending == nil, !queue.tried(evaluation, plan, state.reader) { return .proceed }
    // The scheduler knows no clock: how long it took is written into what it has decided.
    let spent = Nanoseconds((stopwatch() - began) / Int64(max(plan.placements.count, 1)))
    for index in plan.metrics.indices { plan.metrics[index].allocationTime = spent }
    return .propose(.planResult(plan))
  }

  /// Whether `next` may have something.
  func areDue(now: Timestamp) -> Bool {
    !actions.isEmpty || !deployments.isQuiet || !drains.isQuiet || !evaluations.isQuiet
      || !queue.isQuiet || !dependencies.isQuiet || !templates.isQuiet || !purged.isQuiet || garbage.isForced
      || nextDeadline.map { $0 <= now } ?? false
  }

  private mutating func reap(_ state: StateReader, now: Timestamp) -> Action? {
    if let reaping = purged.next() { return .propose(.reaping(reaping)) }
    let tokens: Action? = garbage.expiredTokens(state, now: now).map { .propose(.aclChange($0)) }
    guard let reaping = garbage.next(state, now: now) else { return tokens }
    if let tokens { actions.append(tokens) }
    return .propose(.reaping(reaping))
  }

  /// When there may be something to do although nothing changes.
  var nextDeadline: Timestamp? {
    // Asked for at every turn of the server: without a list.
    var earliest = heartbeats.nextDeadline
    func consider(_ deadline: Timestamp?) {
      if let deadline, earliest.map({ deadline < $0 }) ?? true { earliest = deadline }
    }
    consider(evaluations.nextDeadline)
    consider(deployments.nextDeadline)
    consider(dependencies.nextDeadline)
    consider(drains.nextDeadline)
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

extension Evaluation {
  /// A pending evaluation of a job.
  public init<G: RandomNumberGenerator>(of job: Job, because trigger: EvaluationTrigger, random: inout G) {
    self.init()
    id = Identifier(using: &random)
    namespace = job.namespace ?? "default"
    priority = job.priority ?? 50
    type = (job.type ?? .service).rawValue
    triggeredBy = trigger
    jobID = job.id
    status = .pending
  }
}
