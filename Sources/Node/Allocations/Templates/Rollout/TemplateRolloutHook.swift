internal import Async
package import Codec
internal import Lifecycle
package import Model
package import ServerConnection
internal import Synchronization
package import Workload

/// Keeps a record of an allocation for the next agent, without writing it to a disk.
package protocol TemplateRolloutMemory {
  func load<Value: Record>(_ type: Value.Type, of context: any HookContext) -> Value?
  func save(_ value: some Record, of context: any HookContext)
  func remove(of context: any HookContext)
}

/// The shell around `TemplateTurn`: keeps the values that an allocation's templates are rendered with, restarts its tasks when
/// these change, and watches their health after that.
package final class TemplateRolloutHook: AllocationHook {
  /// The part of the turn that outlasts a reboot. Nobody else may know of a bad value that a later one has replaced.
  package struct State: Record {
    var failed: [SourceChange] = []
    var failure: String = ""

    package init() {}

    package mutating func visit<V: FieldVisitor>(_ v: inout V) {
      v.field(1, "Failed", &failed)
      v.field(2, "Failure", &failure)
    }
  }

  /// It holds secrets, so it is not the hook's `state`.
  private struct Kept: Record {
    var turn: TemplateTurn = TemplateTurn()
    /// By task.
    var values: [String: HeldValues] = [:]
    /// What the tasks of the present turn had before it.
    var before: [String: HeldValues] = [:]
    /// Whether the allocation worked with that.
    var workedBefore: Bool = false

    mutating func visit<V: FieldVisitor>(_ v: inout V) {
      v.field(1, "Turn", &turn)
      v.field(2, "Values", &values)
      v.field(3, "Before", &before)
      v.field(4, "WorkedBefore", &workedBefore)
    }
  }

  /// Whether the group has a rolling update, for renderings on other threads.
  private final class Flag: Sendable { let value: Atomic<Bool> = Atomic(false) }

  package static let name: String = "template_rollout"
  package var state: State = .init()
  /// The tasks that try changes from which they can return.
  private var tasksInTurn: Set<String> = []
  /// The tasks that hold back a halted change.
  private var haltedTasks: Set<String> = []
  private var heldValues: HeldValueWatch = .init()
  private var kept: Kept = Kept()
  private var saved: Kept = Kept()
  /// The generation of values that each task was last set up with.
  private var rendered: [String: Int] = [:]
  /// The tasks that have got other values and need not wait out a restart delay, once.
  private var mayCutBackOff: Set<String> = []
  /// How often each task had failed at the last look.
  private var failures: [String: Int] = [:]
  /// Whether it has run and passed its checks since a task last failed.
  private var hasWorked: Bool = false
  private var health: HealthWatch?
  private var serversAwaySince: Timestamp?
  private var announcedHalt: UInt64 = 0
  private var events: [(task: String, text: String)] = []
  private var timer: Task<Void, Never>?
  private let isRolling: Flag = Flag()
  private let servers: ServerLink
  private let memory: any TemplateRolloutMemory

  package init(servers: ServerLink, memory: any TemplateRolloutMemory) {
    (self.servers, self.memory) = (servers, memory)
  }

  package var tasksOnTrial: Set<String> {
    haltedTasks.isEmpty || !heldValues.isOnTrial(at: .now) ? tasksInTurn : tasksInTurn.union(haltedTasks)
  }

  package func restore(in context: isolated any HookContext) async {
    guard context.plan.mayHoldValues, let found = memory.load(Kept.self, of: context) else {
      kept.turn = TemplateTurn(afterFailing: state.failed, because: state.failure)
      return
    }
    (kept, saved, rendered) = (found, found, found.values.mapValues(\.generation))
    if let order = context.plan.allocation.templateOrder, order.verdict == .halt { announcedHalt = order.request }
    if kept.turn.status.phase == .trying, canRevert(context) { tasksInTurn = Set(kept.before.keys) }
  }

  package func postrun(in context: isolated any HookContext) async throws(HookFailure) {
    detach()
    (kept.values, kept.before, saved) = ([:], [:], Kept())
    if context.plan.mayHoldValues { memory.remove(of: context) }
  }

  package func detach() { timer?.cancel() }

  package func apply(to update: inout AllocationClientUpdate) {
    if kept.turn != TemplateTurn() { update.condition.templates = kept.turn.status }
  }

  package func update(in context: isolated any HookContext) {
    isRolling.value.store(context.plan.rollingUpdate != nil, ordering: .relaxed)
    advance(in: context)
  }

  package func tasksChanged(in context: isolated any HookContext) { advance(in: context) }

  // MARK: - For the tasks' template hooks

  func holdsValues(of task: HookTask) -> @Sendable () -> Bool {
    { [isRolling, servers] in
      task.spec.keepsRunning && isRolling.value.load(ordering: .relaxed) && servers.rollsOutTemplates
    }
  }

  func values(of task: String) -> HeldValues { kept.values[task] ?? HeldValues() }

  /// Takes what a rendering has found.
  func note(
    _ found: HeldValues, of task: String, restart: TemplateTurn.Restart? = nil, in context: isolated any HookContext
  ) {
    guard context.plan.mayHoldValues, context.plan.task(task)?.keepsRunning == true, !context.machine.isStopping,
      found.generation == values(of: task).generation
    else { return }
    if found != values(of: task) { kept.values[task] = found }
    advance(restart: found.newer.isEmpty ? nil : restart, in: context)
  }

  /// The values that a task is set up with. One that is down anyway may take newer ones without a turn.
  /// - Parameter avoided: the halted changes that `found` is from before.
  func valuesForStart(
    of task: String, found: HeldValues, avoiding avoided: [SourceChange], in context: isolated any HookContext
  ) -> HeldValues {
    if !found.newer.isEmpty { kept.turn.avoid(avoided) }

    let history: [TaskEvent] = context.machine.members[task]?.machine.state.events ?? []
    let recent: ArraySlice<TaskEvent> = history[(history.lastIndex { $0.type == .started } ?? 0)...]
    let isByUser: Bool = recent.contains { $0.restartCause == .user }
    let hasFailed: Bool = recent.last { $0.type == .restarting }?.isRestartAfterFailure == true
    note(found, of: task, restart: isByUser ? .byUser : hasFailed ? .afterFailure : nil, in: context)
    rendered[task] = values(of: task).generation
    return values(of: task)
  }

  // MARK: - The turn

  /// It is called in the middle of the runner's steps, so whatever touches a task is left to `act`.
  private func advance(restart: TemplateTurn.Restart? = nil, in context: isolated any HookContext) {
    guard !kept.values.isEmpty, !context.machine.isLeaving, !context.isDestroyed else {
      tasksInTurn = []
      haltedTasks = []
      return
    }
    let (now, reported): (Moment, TemplateStatus) = (.now, kept.turn.status)
    var wait: Nanoseconds = min(judgeHealth(now, in: context) ?? .seconds(1), .seconds(1))
    if context.machine.finished { return }
    holdChanges(now, in: context)

    // The earlier version that it has started with has worked for the others.
    let valuesWork: Bool = hasWorked || kept.turn.isHalted(by: nil)
    if kept.turn.takes(in: situation(restart, now, in: context), now: now) {
      take(fromWorking: valuesWork, in: context)
    }
    let isHalted: Bool = kept.turn.isHalted(by: context.plan.allocation.templateOrder)
    haltedTasks = isHalted ? Set(kept.values.filter { !$0.value.newer.isEmpty }.keys) : []
    if let order = context.plan.allocation.templateOrder, order.verdict == .halt,
      order.request == kept.turn.status.request,
      announcedHalt != order.request, order.haltedBy != context.id
    {
      announcedHalt = order.request
      let text: String =
        "Holding back \(order.changes.summary): allocation \(order.haltedBy.description.prefix(8)) did not get healthy with it"
      events += kept.values.filter { !$0.value.newer.isEmpty }.map { ($0.key, text) }
    }
    if kept != saved { memory.save(kept, of: context) }
    saved = kept
    if kept.turn.askAt > now.steady { wait = min(wait, kept.turn.askAt - now.steady) }
    let hasWork: Bool = kept.turn.status != reported || !events.isEmpty || !tasksToRestart(in: context).isEmpty
    let hook: HookReference<TemplateRolloutHook> = HookReference(self, in: context)
    if hasWork { Task { await hook { $0.act(in: $1) } } }
    timer?.cancel()
    guard kept.turn.status.phase != .idle || !kept.turn.status.waiting.isEmpty else { return serversAwaySince = nil }
    timer = Task { [servers, wait] in
      guard await sleep(for: .nanoseconds(wait.count)) else { return }
      let areAway: Bool = await servers.server == nil
      await hook { hook, context in
        hook.serversAwaySince = areAway ? hook.serversAwaySince ?? Moment.now.steady : nil
        hook.advance(in: context)
      }
    }
  }

  private func act(in context: isolated any HookContext) {
    if state.failed != kept.turn.status.failed {
      state.failed = kept.turn.status.failed
      state.failure = kept.turn.status.failure
      context.hookStateChanged()
    }

    while !events.isEmpty {
      let (task, text): (String, String) = events.removeFirst()
      context.note(.template, text, of: task)
    }
    let tasks: [String] = tasksToRestart(in: context)
    mayCutBackOff = []
    if !tasks.isEmpty { context.handle(.restart(tasks: tasks, all: false, reason: TemplateChange.restartReason)) }
    context.checksChanged()
  }

  private var outdatedTasks: [String] {
    kept.values.filter { $0.value.generation != rendered[$0.key] ?? 0 }.keys.sorted()
  }

  private func tasksToRestart(in context: isolated any HookContext) -> [String] {
    outdatedTasks.filter { name in
      let phase: TaskMachine.Phase? = context.machine.members[name]?.machine.phase
      return phase == .running || phase == .backingOff && mayCutBackOff.contains(name)
    }
  }

  private func holdChanges(_ now: Moment, in context: isolated any HookContext) {
    var (changes, splay): ([SourceChange], Int64) = ([], 0)
    for task in context.plan.group.tasks {
      for (index, template) in task.templates.enumerated() {
        guard let newer = kept.values[task.name]?.newer[String(index)] else { continue }
        changes += newer.changes.filter { !changes.has($0) }
        splay = max(splay, template.splay?.count ?? 0)
      }
    }
    kept.turn.hold(changes, splay: Nanoseconds(.random(in: 0...splay)), now: now)
  }

  private func situation(_ restart: TemplateTurn.Restart?, _ now: Moment, in context: isolated any HookContext)
    -> TemplateTurn.Situation
  {
    let plan: AllocationPlan = context.plan
    var situation: TemplateTurn.Situation = TemplateTurn.Situation()
    (situation.order, situation.restart) = (plan.allocation.templateOrder, restart)
    situation.takesTurns = plan.rollingUpdate != nil && servers.rollsOutTemplates
    (situation.isSingle, situation.works) = (plan.job.type == .service && plan.group.count == 1, works(context))
    situation.hasFailedTask = context.machine.watchedTasks.contains(where: \.hasFailed)
    situation.hasStoppedWorking = heldValues.hasStoppedWorking(at: now)
    if let since = serversAwaySince, let update = plan.rollingUpdate {
      // Without the servers, allocations go by their numbers.
      let step: Int64 = min(update.minHealthyTime ?? .seconds(10), .hours(1)).count + Nanoseconds.seconds(10).count
      let place: Int64 = Int64(min(plan.index / (update.maxParallel ?? 1), 10_000))
      situation.isAlone = now.steady - since - Nanoseconds(place * step) >= update.healthyDeadline ?? .minutes(5)
    }
    return situation
  }

  private func take(fromWorking: Bool, in context: isolated any HookContext) {
    if kept.before.isEmpty { kept.workedBefore = fromWorking }
    heldValues.valuesChanged(isRetry: kept.turn.isRetry, now: .now)
    for (task, old) in kept.values where !old.newer.isEmpty {
      if kept.turn.isRetry {
        events.append((task, "The old values have stopped working: trying \(kept.turn.status.taken.summary) again"))
      }
      if kept.before[task] == nil { kept.before[task] = HeldValues(current: old.current) }
      use(old.current.merging(old.newer.mapValues { HeldAnswers(bySubject: $0.bySubject) }) { _, new in new }, in: task)
    }
    if kept.turn.status.phase == .idle { kept.before = [:] }
    tasksInTurn = canRevert(context) ? Set(kept.before.keys) : []
  }

  private func use(_ answers: [String: HeldAnswers], in task: String) {
    kept.values[task] = HeldValues(current: answers, generation: values(of: task).generation + 1)
    mayCutBackOff.insert(task)
    health = nil
  }

  // MARK: - Health

  private func canRevert(_ context: isolated any HookContext) -> Bool {
    (kept.turn.isRetry || kept.workedBefore && context.plan.rollingUpdate?.autoRevert == true)
      && !context.machine.watchedTasks.contains(where: \.isDead)
  }

  private func works(_ context: isolated any HookContext) -> Bool {
    context.machine.watchedTasks.allSatisfy(\.isRunning) && (context.machine.checksPass || !context.plan.needsChecks)
  }

  /// A group's checks go on through a restart if Consul runs them or another task stays up. Their result is then from before the
  /// restart, until they have run again.
  private func newWatch(_ now: Moment, in context: isolated any HookContext) -> HealthWatch {
    let plan: AllocationPlan = context.plan
    let goOn: Bool = plan.needsChecks && (context.results.hasExternalChecks || plan.group.tasks.count > 1)
    let intervals: [Nanoseconds] =
      goOn ? plan.group.services.flatMap(\.checks).map { min($0.interval, .hours(1)) + min($0.timeout, .hours(1)) } : []
    let lag: Nanoseconds = intervals.max() ?? .zero
    return HealthWatch(
      minimumHealthyTime: max(plan.rollingUpdate?.minHealthyTime ?? .seconds(10), lag),
      deadline: now.steady + (plan.rollingUpdate?.healthyDeadline ?? .minutes(5)) + lag)
  }

  /// - Returns: when its health may be known without anything else happening.
  private func judgeHealth(_ now: Moment, in context: isolated any HookContext) -> Nanoseconds? {
    var problem: String?
    var hasFailed: Bool = false
    for (name, member) in context.machine.members where member.machine.failures != failures[name] ?? 0 {
      (failures[name], hasWorked) = (member.machine.failures, false)
      tasksInTurn.remove(name)
      hasFailed = hasFailed || kept.values[name] != nil
      if kept.before[name] != nil { problem = "task \"\(name)\" \(member.machine.state.lastFailure)" }
    }
    if works(context), context.machine.unsettledTasks(at: now.wall, rescheduled: []).isEmpty { hasWorked = true }

    // A task that is about to restart with other values says nothing about these.
    let runs: Bool = outdatedTasks.isEmpty && context.machine.watchedTasks.allSatisfy(\.isRunning)
    heldValues.look(
      runs: runs, works: runs && works(context), hasFailed: hasFailed, update: context.plan.rollingUpdate, now: now)

    guard kept.turn.status.phase != .idle else { return nil }

    // A failure before any task has been set up with the new values is not theirs.
    let isUntried: Bool = !outdatedTasks.isEmpty && kept.before.keys.allSatisfy(outdatedTasks.contains)
    if isUntried, problem != nil || context.machine.watchedTasks.contains(where: \.hasFailed) { return nil }

    var watch: HealthWatch = health.take() ?? newWatch(now, in: context)
    let hasRestarted: Bool = outdatedTasks.allSatisfy { context.machine.members[$0]?.machine.phase == .paused }
    let passes: Bool = hasRestarted && (context.machine.checksPass || !context.plan.needsChecks)
    switch problem.map({ .unhealthy($0) }) ?? watch.look(at: context.machine.watchedTasks, checksPass: passes, now: now)
    {
    case .wait(let again):
      // As in a deployment, `healthy_deadline` begins when the old process has ended.
      let isStopping: Bool = outdatedTasks.contains { context.machine.members[$0]?.machine.isRunning == true }
      health = isStopping ? nil : watch
      return again
    case .healthy:
      kept.turn.becameHealthy()
      kept.before = [:]
      tasksInTurn = []
    case .unhealthy(let reason):
      let isNews: Bool = kept.turn.status.phase == .trying
      let serves = problem == nil && runs && works(context)
      let reverts: Bool = kept.turn.becameUnhealthy(reason, canRevert: canRevert(context), works: serves)
      if reverts { heldValues.valuesChanged(isRetry: kept.turn.isRetry, now: now) }
      let text: String = "Not healthy with the change of \(kept.turn.status.taken.summary): \(reason)"
      for (task, old) in kept.before where isNews {
        events.append((task, text + (reverts ? "; returning to the values before" : "")))
        if reverts { use(old.current, in: task) }
      }
    }
    return nil
  }
}

extension AllocationPlan {
  var rollingUpdate: UpdateStrategy? { job.rollingUpdate(of: group) }
  /// Nobody is asked about a restart, so `manual` goes by the checks too.
  fileprivate var needsChecks: Bool { rollingUpdate?.healthCheck != "task_states" }
  fileprivate var mayHoldValues: Bool {
    job.isLongRunning && group.tasks.contains { $0.templates.contains(where: \.takesTurns) }
  }
}

extension JobTask {
  var keepsRunning: Bool { lifecycle.map { $0.hook.isEmpty || $0.sidecar } ?? true }
}

extension TaskState {
  /// It quotes no error, which may hold the value that has caused it.
  fileprivate var lastFailure: String {
    guard let event = events.last(where: { ![.restarting, .notRestarting, .allocUnhealthy].contains($0.type) }),
      event.type == .terminated
    else { return "could not start" }
    return event.details["oom_killed"] == "true"
      ? "ran out of memory" : "exited with status \(event.details["exit_code"] ?? "unknown")"
  }
}
