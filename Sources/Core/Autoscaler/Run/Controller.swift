internal import Codec
internal import Explain
internal import Model
internal import State

/// The control loop of one policy: observe the target, query the sources, decide, record, act.
struct Controller: Sendable {
  /// What the command under way is for.
  enum Step: Sendable {
    case describing
    /// A terminated node is being purged, and these are next.
    case purging(ArraySlice<Identifier>)
    case querying
    /// The scheduler is asked whether the work of the nodes that are to go fits elsewhere.
    case rehearsing(Decision, RemovalTrial, since: UInt64)
    /// The decision is being committed; `Report` is what holds if that succeeds.
    case deciding(Report)
    /// An event that changes nothing is being committed.
    case noting
    case operating(PoolOperation)
  }

  /// How many more nodes than are to go are rehearsed at most, which bounds the work of an evaluation.
  private static let spareCandidates: Int = 50

  /// The policy of the evaluation under way, or of the last one.
  private(set) var policy: Policy
  /// The policy of the next evaluation; nil once it is removed.
  var upcoming: Policy?
  private(set) var report: Report = Report(status: .pending, message: "not evaluated yet")
  private var step: Step?
  private var evaluatedAt: (wall: Timestamp, uptime: Nanoseconds)?
  /// In place of the evaluation interval, while an operation is unfinished.
  private var pause: Nanoseconds?
  private var count: Int?
  private var pool: PoolStatus?
  /// The index of the job or the record that the evaluation rests on.
  private var basis: UInt64 = 0
  private var cooldown: Cooldown = Cooldown()
  private var history: ValueHistory = ValueHistory()

  init(_ policy: Policy) { (self.policy, upcoming) = (policy, policy) }

  /// For a policy of which only an unfinished operation is left.
  init(retired name: String) {
    policy = Policy(name: name, target: .pool(Pool(provider: "", options: [:], filter: NodeFilter())), limits: 0...0)
  }

  /// Whether a change of a pool's size is on its way into the log.
  var isDecidingOnPool: Bool {
    if case .deciding? = step, case .pool = policy.target { true } else { false }
  }

  func isDue(_ situation: Situation) -> Bool {
    let interval: Nanoseconds = pause ?? upcoming?.evaluationInterval ?? .zero
    return step == nil && evaluatedAt.map { situation.uptime - $0.uptime >= interval } ?? true
  }

  func isDisposable(_ situation: Situation) -> Bool {
    upcoming == nil && step == nil && situation.state.clusterScaling(policy.name)?.operation == nil
  }

  // MARK: steps

  mutating func begin(_ situation: Situation) -> Command? {
    if let upcoming {
      if upcoming.checks != policy.checks { history = ValueHistory() }
      policy = upcoming
    }
    let state: StateReader = situation.state
    let record: ClusterScaling? = state.clusterScaling(policy.name)
    if let record, record.operation != nil { return operate(PoolOperation(record, policy: upcoming), nil, situation) }
    switch policy.target {
    case .group(let name):
      let job: StoredJob? = state.job(name.job)
      basis = job?.spec.value.jobModifyIndex ?? 0
      // The job has changed since its policy was read.
      if policy.jobModifyIndex ?? basis != basis { return nil }
      (evaluatedAt, pause) = ((situation.now, situation.uptime), nil)
      guard let group = job?.spec.value.group(named: name.group), job?.isStopped == false else {
        report = Report(status: .waiting, message: "no running job \"\(name.job.id)\" has a group \"\(name.group)\"")
        return nil
      }
      count = min(max(group.count ?? 1, 0), Policy.largestCount)
      if let problem = policy.problem {
        return note(Report(status: .error, message: problem, gist: problem), situation)
      }
      let scaled: ScalingEvent? = events(in: state).first { $0.count != nil }
      cooldown.note(scaled.map { Timestamp(nanoseconds: Int64(clamping: $0.time)) }, situation)
      return isCoolingDown(situation) ? nil : query()
    case .pool(let pool):
      (evaluatedAt, pause) = ((situation.now, situation.uptime), nil)
      basis = record?.modifyIndex ?? 0
      cooldown.note(record.flatMap { $0.lastScaled.isZero ? nil : $0.lastScaled }, situation)
      if isCoolingDown(situation) { return nil }
      step = .describing
      return .describe(pool)
    }
  }

  mutating func resume(with outcome: CommandResult, _ situation: Situation) -> Command? {
    let finished: Step? = step
    step = nil
    switch (finished, outcome) {
    case (.operating(let operation)?, _): return operate(operation, outcome, situation)
    case (.describing?, .pool(let status)):
      (pool, count) = (status, min(max(status.count, 0), Policy.largestCount))
      guard let busy = status.busy else { return purge(nodesToPurge(status, situation.state)[...]) }
      return note(Report(status: .waiting, message: "not scaling: \(busy)", gist: "provider"), situation)
    case (.describing?, .failed(let why)), (.rehearsing?, .failed(let why)):
      return note(Report(status: .error, message: "failed to read the pool: \(why)", gist: "target"), situation)
    // The next evaluation repeats a purge that has failed.
    case (.purging(let rest)?, _): return purge(rest)
    case (.querying?, .readings(let readings)): return decide(readings, situation)
    case (.rehearsing(let decision, let trial, let index)?, .pool(let status)):
      // Another policy may have removed a node that the trial has counted on.
      if situation.state.clusterScalings.contains(where: { $0.value.value.modifyIndex > index }) { return nil }
      return finish(trial, status, decision, situation)
    case (.deciding(let decided)?, .done):
      (report, history) = (decided, ValueHistory())
      guard let record = situation.state.clusterScaling(policy.name), record.operation != nil else { return nil }
      return operate(PoolOperation(record, policy: upcoming), nil, situation)
    case (.deciding?, .failed(let why)) where isCurrent(situation.state):
      return note(Report(status: .error, message: "failed to scale: \(why)", gist: "refused"), situation)
    default: return nil
    }
  }

  private mutating func isCoolingDown(_ situation: Situation) -> Bool {
    let left: Nanoseconds = cooldown.left(of: min(policy.cooldown, policy.cooldownOnScaleUp), situation)
    if left > .zero { report = Report(status: .cooldown, message: "cooling down for another \(left.inWholeSeconds)") }
    return left > .zero
  }

  private func nodesToPurge(_ status: PoolStatus, _ state: StateReader) -> [Identifier] {
    guard case .pool(let target) = policy.target, target.purgesNodes, !policy.isDryRun else { return [] }
    return target.terminatedNodes(of: policy.name, status, state)
  }

  /// Purges these nodes one by one, and then continues the evaluation.
  private mutating func purge(_ nodes: ArraySlice<Identifier>) -> Command {
    guard let node = nodes.first else { return query() }
    step = .purging(nodes.dropFirst())
    return .purge(node)
  }

  private mutating func query() -> Command {
    step = .querying
    return .query(policy.checks.compactMap(\.query), count: count ?? 0)
  }

  private mutating func operate(_ given: PoolOperation, _ outcome: CommandResult?, _ situation: Situation) -> Command? {
    var operation: PoolOperation = given
    let command: Command? = operation.next(after: outcome, situation)
    (report, count) = (operation.report ?? report, operation.status?.count ?? count)
    step = command == nil ? nil : .operating(operation)
    let isOver: Bool = situation.state.clusterScaling(policy.name)?.operation == nil
    (evaluatedAt, pause) = ((situation.now, situation.uptime), isOver ? nil : operation.pause)
    return command
  }

  // MARK: deciding

  private mutating func decide(_ answers: [Reading], _ situation: Situation) -> Command? {
    // Somebody has scaled, or changed the policy, while the sources were asked.
    guard let current = count, isCurrent(situation.state), upcoming == policy else { return nil }
    var bounded: Policy = policy
    if case .pool = policy.target, let pool { bounded.limits = policy.limits.clamped(to: pool.limits) }
    guard bounded.limits.overlaps(policy.limits) else {
      let message: String = "the provider allows only sizes outside of the policy's min and max: change one of them"
      return note(Report(status: .error, message: message, gist: "limits"), situation)
    }
    let readings: [Reading] = history.readings(for: policy.checks, answers, at: situation.uptime)
    let decision: Decision = Decision(bounded, current: current, readings: readings)
    guard decision.count != current else { return note(Report(unchanged: decision), situation) }
    let left: Nanoseconds = cooldown.left(
      of: decision.count > current ? policy.cooldownOnScaleUp : policy.cooldown, situation)
    if left > .zero {
      let lead = "not scaling from \(current) to \(decision.count) for another \(left.inWholeSeconds)"
      return note(Report(.cooldown, lead, decision), situation)
    }
    if let obstacle = obstacle(to: decision, situation.state) { return wait(decision, because: obstacle, situation) }

    guard decision.count < current, case .pool(let target) = policy.target, let pool else {
      return scale(decision, removing: [], situation)
    }
    return shrink(target, pool, decision, situation)
  }

  /// Why the target cannot be scaled now.
  private func obstacle(to decision: Decision, _ state: StateReader) -> String? {
    switch policy.target {
    case .group(let name):
      if let deployment = state.latestDeployment(ofJob: name.job)?.value, deployment.isActive {
        return "deployment \(deployment.id.short) is running"
      }
      // A sick instance is idle, which lowers the group's average. `job scale` warns a person, and nobody reads a warning here.
      return state.job(name.job)?.warning(aboutScaling: name.group, to: decision.count, state).map { "of \($0)" }
    case .pool(let pool):
      // A deployment may be waiting for the very nodes that would be added.
      guard decision.count < decision.current else { return nil }
      return pool.unsettled(state) ?? state.policyMovingServices.map { "policy \($0) is moving services off its nodes" }
    }
  }

  /// Selects the nodes to remove, or has the scheduler try that first.
  private mutating func shrink(_ target: Pool, _ status: PoolStatus, _ decision: Decision, _ situation: Situation)
    -> Command?
  {
    let state = situation.state
    let ranked = target.removals(Policy.largestCount, status, state, servers: situation.servers)
    if ranked.isEmpty {
      let none =
        "no node can be removed (it must be ready, eligible, outside of deployments, without a sticky volume or disk that cannot "
        + "migrate, matched to an instance and allowed by \(target.selector.rawValue))"
      return wait(decision, because: none, situation)
    }

    // Only working machines are ever removed, so counting the others would leave a pool that has nothing else.
    let working = target.workingMachines(status, state)
    let surplus = working - decision.limits.lowerBound
    guard surplus > 0 else {
      let few = "only \(working) of its machines can run work, and min is \(decision.limits.lowerBound)"
      return wait(decision, because: few, situation)
    }

    let orderedSize = policy.orderedSize(wanted: decision.count)
    let isOrdered = decision.current > orderedSize
    let count = min(decision.current - (isOrdered ? orderedSize : decision.count), surplus)

    let first = Array(ranked.prefix(count))
    let movesServices = first.contains { !state.services(onNode: $0.nodeID).isEmpty }
    if isOrdered || !movesServices { return scale(decision, removing: first, situation) }

    let trial = RemovalTrial(candidates: Array(ranked.prefix(count + Self.spareCandidates)), count: count)
    step = .rehearsing(decision, trial, since: state.index)
    return .describe(target, trial: trial)
  }

  /// Removes the first candidates that the cluster can do without.
  private mutating func finish(
    _ trial: RemovalTrial, _ status: PoolStatus, _ decision: Decision, _ situation: Situation
  )
    -> Command?
  {
    let state = situation.state
    guard case .pool(let target) = policy.target, isCurrent(state), upcoming == policy else { return nil }
    guard status.count == decision.current, status.busy == nil else { return nil }

    let chosen = Array(trial.candidates.filter { !status.neededNodes.contains($0.nodeID) }.prefix(trial.count))
    if chosen.isEmpty, let node = trial.candidates.first?.nodeID {
      let needed =
        "services of each node that could go would fit nowhere else (`serai node drain -enable -dry-run \(node.short)` "
        + "names some)"
      return wait(decision, because: needed, situation)
    }

    // A node may have changed during the trial. The next evaluation then begins again.
    let removable = target.removals(Policy.largestCount, status, state, servers: situation.servers)
    return chosen.allSatisfy(removable.contains) ? scale(decision, removing: chosen, situation) : nil
  }

  private mutating func wait(_ decision: Decision, because obstacle: String, _ situation: Situation) -> Command? {
    let lead = "not scaling from \(decision.current) to \(decision.count), because \(obstacle)"
    return note(Report(.waiting, lead, decision, gist: obstacle), situation)
  }

  private mutating func scale(_ decision: Decision, removing removals: [NodeRemoval], _ situation: Situation)
    -> Command?
  {
    let current: Int = decision.current
    let target: Int = removals.isEmpty ? decision.count : current - removals.count
    let names: String = removals.map(\.instanceID).prefix(20).joined(separator: ", ")
    let action: String = "from \(current) to \(target)" + (names.isEmpty ? "" : " by removing \(names)")
    if policy.isDryRun {
      return note(Report(.dryRun, "dry run: would scale \(action)", decision, gist: action), situation)
    }

    // Policies with the same interval decide in the same tick. The next evaluation finds the other one's decision in the state.
    if !removals.isEmpty, situation.isAnotherPoolDeciding { return nil }

    let decided = Report(.scaled, "scaling \(action)", decision)
    step = .deciding(decided)
    return commit(decided.event(count: target, previous: current), removals, situation.state)
  }

  private func isCurrent(_ state: StateReader) -> Bool {
    switch policy.target {
    case .group(let name): state.job(name.job)?.spec.value.jobModifyIndex == basis
    case .pool: state.clusterScaling(policy.name)?.modifyIndex ?? 0 == basis
    }
  }

  // MARK: recording

  /// Ends an evaluation that changes nothing, with an event if that is news.
  private mutating func note(_ outcome: Report, _ situation: Situation) -> Command? {
    report = outcome
    let events: [ScalingEvent] = events(in: situation.state)
    guard outcome.isNews(after: events.first) else { return nil }
    // A group's cooldown counts from its last event with a count, which must not be pushed out while that runs.
    if case .group = policy.target, events.firstIndex(where: { $0.count != nil }) == State.keptScalingEvents - 1,
      cooldown.left(of: max(policy.cooldown, policy.cooldownOnScaleUp), situation) > .zero
    {
      return nil
    }
    step = .noting
    return commit(outcome.event(count: nil, previous: count), [], situation.state)
  }

  private func commit(_ event: ScalingEvent, _ removals: [NodeRemoval], _ state: StateReader) -> Command {
    switch policy.target {
    case .group(let name):
      var request: ScalingRequest = ScalingRequest()
      request.count = event.count
      request.message = event.message
      request.error = event.error
      request.meta = event.meta
      request.target = ["Group": name.group]
      request.jobModifyIndex = basis
      return .scaleGroup(name.job, request)
    case .pool(let pool):
      var update: ClusterScalingUpdate = ClusterScalingUpdate()
      (update.policy, update.expectedIndex, update.event) = (policy.name, basis, event)
      if let count = event.count {
        var operation: ScalingOperation = ScalingOperation()
        (operation.count, operation.removals) = (count, removals)
        update.operation = operation
        if count == 0 { update.exampleNode = SchedulerQuery.example(among: pool.filter.nodes(in: state)) }
      }
      return .record(update)
    }
  }

  private func events(in state: StateReader) -> [ScalingEvent] {
    switch policy.target {
    case .group(let name): state.job(name.job)?.scalingEvents[name.group] ?? []
    case .pool: state.clusterScaling(policy.name)?.events ?? []
    }
  }

  func status(in state: StateReader) -> AutoscalerPolicyStatus {
    var status: AutoscalerPolicyStatus = AutoscalerPolicyStatus()
    (status.name, status.dryRun, status.count) = (policy.name, policy.isDryRun, count.map(Int64.init))
    (status.min, status.max) = (Int64(policy.limits.lowerBound), Int64(policy.limits.upperBound))
    (status.status, status.statusDescription) = (report.status.rawValue, report.message)
    (status.evaluatedAt, status.events) = (evaluatedAt?.wall ?? .zeroValue, events(in: state))
    switch policy.target {
    case .group(let name):
      status.target = ["Namespace": name.job.namespace, "Job": name.job.id, "Group": name.group]
      status.count = state.job(name.job)?.spec.value.group(named: name.group).map { Int64($0.count ?? 1) }
    case .pool(let pool):
      let filter: NodeFilter = pool.filter
      status.target = [
        "Target": pool.provider, "NodeClass": filter.nodeClass, "Datacenter": filter.datacenter,
        "NodePool": filter.nodePool,
      ].compactMapValues { $0 }
    }
    return status
  }
}

extension Report {
  /// For a decision that wants another count.
  fileprivate init(_ status: PolicyStatus, _ lead: String, _ decision: Decision, gist: String = "") {
    self.init(status: status, message: "\(lead): \(decision.sentence)", meta: decision.meta, gist: gist)
  }

  /// For a decision that leaves the count as it is.
  fileprivate init(unchanged decision: Decision) {
    let troubled: [Decision.Vote] = decision.votes.filter { $0.count == nil }
    let status: PolicyStatus =
      troubled.contains { !$0.lacksData }
      ? .error : !troubled.isEmpty ? .noData : decision.wanted != decision.count ? .limited : .steady
    let gist: String =
      status == .limited
      ? (decision.wanted > decision.count ? "max" : "min") : troubled.map(\.check.name).joined(separator: ", ")
    self.init(
      status: status, message: "staying at \(decision.current): \(decision.sentence)", meta: decision.meta, gist: gist)
  }
}
