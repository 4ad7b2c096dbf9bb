package import Codec
package import Model

/// The life of an allocation, pure: it holds its tasks' machines, lets them begin in the order of their lifecycle hooks,
/// ends them together, and says how the allocation does and whether its deployment may count it as healthy.
///
/// - prestart tasks begin first; main tasks wait until those without `sidecar` have ended well and those with it run;
/// - poststart tasks begin when all main tasks run; poststop tasks when all others have ended;
/// - when the main tasks have ended, sidecars are ended; when the leader ends, or any task fails, all others are.
package struct AllocationMachine: Sendable {
  package enum Stage: Sendable, Equatable {
    case prestart, prestartSidecar, main, poststart, poststartSidecar, poststop

    var isSidecar: Bool { self == .prestartSidecar || self == .poststartSidecar }
  }

  /// A task and its place in the order.
  package struct Member: Sendable {
    package var stage: Stage
    var isLeader: Bool
    /// A sidecar that runs on until the poststop tasks have ended, because they need it too.
    var servesPoststop: Bool = false
    package var machine: TaskMachine
  }

  package enum Input: Sendable {
    /// A standby prepares its tasks, and fails if that takes longer.
    case prepare(within: Nanoseconds)
    /// The servers let a standby take over.
    case release
    /// Everything is ready to let the first tasks begin.
    case begin
    case task(String, TaskMachine.Input)
    /// The servers, or this node, want the allocation ended.
    case stop
    /// A task cannot use its device. The allocation ends as interrupted, so that it is replaced without using an attempt.
    /// The servers judge by the problem's cause and severity whether to hold it against the job.
    case deviceFailed(task: String, problem: String, cause: String = "", severity: String = "")
    /// Stop the tasks until the next boot.
    case hostShutdown
    /// Restart running tasks. With `all`, those that ended as well; several then begin in the order of their first start.
    case restart(tasks: [String], all: Bool, reason: String)
    case signal(tasks: [String], String, reason: String)
    /// The whole allocation cannot run; its tasks fail with this reason.
    case setUpFailed(String)
    case timer(Timer)
    /// A new job version is applied in place: the deployment counts anew.
    case watchHealth(HealthWatch?)
    /// It has been asked to restart, and does not count as available until this watch has a verdict.
    case verify(HealthWatch?)
    /// Whether all checks pass that the allocation's health depends on.
    case checks(pass: Bool)
    /// The group's `max_run_duration` is over: all tasks are stopped, and poststop tasks don't start.
    case outOfTime(limit: Nanoseconds)
    /// The other members of the gang that it leads run.
    case workersRun
  }

  package enum Timer: Hashable, Sendable {
    case task(String, TaskMachine.Timer)
    case minimumHealthyTime, healthyDeadline
    /// The watch of `Input.verify` may have a verdict.
    case verification
    /// A task has run long enough after a crash loop.
    case settled
    /// With the time that preparing was allowed.
    case preparationDeadline(Nanoseconds)
  }

  package enum Effect: Equatable, Sendable {
    case task(String, TaskMachine.Effect)
    case setTimer(Timer, after: Nanoseconds)
    /// It is no standby any more, and begins as a new allocation does.
    case released
    /// The last task has ended.
    case finished
  }

  package var members: [String: Member] = [:]
  /// Names in the job's order.
  package private(set) var order: [String] = []
  package var stopAsked = false
  package var finished = false
  package var health: HealthWatch?
  /// The watch over a restart. It is not stored: under the next agent the checks begin anew anyway.
  var verification: HealthWatch?
  package var checksPass = true
  /// It was stopped because of `max_run_duration`.
  package var ranOutOfTime: Bool = false
  /// It leads a gang, and its main tasks wait for the other members.
  package var awaitsWorkers: Bool = false
  /// It is only being prepared. If it ends like that, none of its tasks runs, not even a poststop task.
  package var isStandby: Bool = false
  /// The servers have released it. It stays a standby until the preparations that are under way have ended.
  package private(set) var isReleased: Bool = false
  /// The host shuts down. It is not stored: the next agent runs after the boot.
  private(set) var isHostStopping: Bool = false
  /// Whether the shutdown has interrupted a task, which has waited for the group's `shutdown_delay`.
  private var hasInterrupted: Bool = false

  package init() {}

  package mutating func add(
    _ name: String, stage: Stage, isLeader: Bool, servesPoststop: Bool = false, machine: TaskMachine
  ) {
    order.append(name)
    members[name] = Member(stage: stage, isLeader: isLeader, servesPoststop: servesPoststop, machine: machine)
  }

  /// One step; effects are to be carried out in order.
  package mutating func handle(_ input: Input, now: Moment, random: UInt64) -> [Effect] {
    var effects: [Effect] = []
    switch input {
    case .begin:
      isReady = true
      for name in order where awaitsWorkers && members[name]?.stage == .main {
        members[name]?.machine.emit(.driverMessage("Waiting for the other members of the gang to run", at: now.wall))
      }
    case .workersRun: awaitsWorkers = false
    case .prepare(let limit):
      guard isStandby, !stopAsked else { break }
      for name in order where members[name]?.stage != .poststop {
        tell(name, .preparation(.begin), now, random, &effects)
      }
      effects.append(.setTimer(.preparationDeadline(limit), after: limit))
    case .release:
      guard isStandby, !isStopping else { break }
      isReleased = true
      for name in order { tell(name, .preparation(.release), now, random, &effects) }
    case .timer(.preparationDeadline(let limit)):
      // One task fails, and takes its siblings with it. After the release, all give up what they are doing.
      for name in isReleased ? unpreparedTasks : Array(unpreparedTasks.prefix(1)) {
        tell(name, .preparation(.deadline(limit)), now, random, &effects)
      }
    case .task(let name, let input): tell(name, input, now, random, &effects)
    case .stop: stopAsked = true
    case .deviceFailed(let name, let problem, let cause, let severity):
      guard let member = members[name], !member.machine.isDead, !member.machine.killAsked else { break }

      // Finished work is not run again for the sake of its poststop task, so that task fails.
      let fails: Bool = member.stage == .poststop && !stopAsked
      if !fails { stopAsked = true }
      let event: TaskEvent = .deviceFailed(problem, cause: cause, severity: severity, at: now.wall)
      tell(name, .kill(event: event, fails: fails), now, random, &effects)
    case .hostShutdown:
      isHostStopping = true
      for name in order {
        for effect in members[name]?.machine.beginHostShutdown(now) ?? [] { effects.append(.task(name, effect)) }
      }
    case .restart(let tasks, let all, let reason):
      // A task that was ended for good does not come back, so the later stages would wait for it for ever.
      let isInOrder: Bool = all && tasks.count > 1 && !members.values.contains(where: \.machine.killAsked)

      for name in tasks {
        guard let machine = members[name]?.machine, all || !machine.isDead, !stopAsked, !ranOutOfTime else { continue }
        if isInOrder, machine.takesRestart { members[name]?.machine.restartsInOrder = true }
        tell(name, .restart(reason: reason), now, random, &effects)
      }
    case .signal(let tasks, let signal, let reason):
      for name in tasks { tell(name, .signal(signal, reason: reason), now, random, &effects) }
    case .setUpFailed(let problem):
      for name in order where members[name]?.machine.isDead == false {
        tell(name, .kill(event: .setupFailure(problem, at: now.wall), fails: true), now, random, &effects)
      }
    case .timer(.task(let name, let timer)): tell(name, .timer(timer), now, random, &effects)
    case .timer(.minimumHealthyTime), .timer(.healthyDeadline), .timer(.verification), .timer(.settled): break
    case .verify(let watch): verification = watch
    case .watchHealth(let watch):
      health = watch
      if let watch { effects.append(.setTimer(.healthyDeadline, after: max(watch.deadline - now.steady, .zero))) }
    case .checks(let pass): checksPass = pass
    case .outOfTime(let limit):
      ranOutOfTime = true
      for name in tasksEndedByTimeLimit { end(name, .outOfTime(limit: limit, at: now.wall), now, random, &effects) }
    }
    settle(now, random, &effects)
    watchHealth(now, &effects)
    effects += continueVerification(now)
    if !finished, !order.isEmpty, all({ _ in true }, \.isDead) {
      finished = true
      effects.append(.finished)
    }
    if isStandby, isReleased, !isStopping, unpreparedTasks.isEmpty {
      isStandby = false
      effects.append(.released)
    }
    return effects
  }

  private mutating func tell(
    _ name: String, _ input: TaskMachine.Input, _ now: Moment, _ random: UInt64, _ effects: inout [Effect]
  ) {
    members[name]?.machine.isOutOfTime = ranOutOfTime
    guard members[name] != nil, let result = members[name]?.machine.handle(input, now: now, random: random) else {
      return
    }
    for effect in result { effects.append(.task(name, effect)) }
  }

  /// Applies the rules until nothing moves any more: each rule only ends tasks or lets them begin, so it ends.
  private mutating func settle(_ now: Moment, _ random: UInt64, _ effects: inout [Effect]) {
    var before = -1
    while effects.count != before || endingMoved {
      before = effects.count
      endingMoved = false
      // An interrupted task that fails must not end its siblings out of order.
      let isInterrupting: Bool = isHostStopping && mayHaveProcesses
      if stopAsked || !isInterrupting { endWhatMustEnd(now, random, &effects) }
      if isInterrupting { interruptTasks(now, random, &effects) }
      beginWhatMayBegin(now, random, &effects)
    }
  }

  private mutating func interruptTasks(_ now: Moment, _ random: UInt64, _ effects: inout [Effect]) {
    let waitsForGroup: Bool = !hasInterrupted
    for name in tasksToInterrupt {
      tell(name, .interrupt(waitsForGroup: waitsForGroup), now, random, &effects)
      hasInterrupted = true
    }
  }

  /// A task may end without an effect (it had not begun): the rules must be looked at again all the same.
  private var endingMoved = false

  private mutating func end(
    _ name: String, _ event: TaskEvent?, _ now: Moment, _ random: UInt64, _ effects: inout [Effect]
  ) {
    guard let machine = members[name]?.machine, !machine.isDead, !machine.killAsked else { return }
    // The group waits once, not again for its sidecars when the others have ended.
    if members.values.contains(where: \.machine.groupHasWaited) { members[name]?.machine.groupHasWaited = true }
    tell(name, .kill(event: event, fails: false), now, random, &effects)
    endingMoved = true
  }

  private mutating func endWhatMustEnd(_ now: Moment, _ random: UInt64, _ effects: inout [Effect]) {
    let candidates = order.filter { isStandby || members[$0]?.stage != .poststop }
    let awaitsPoststop = !isStandby && !all({ $0 == .poststop }, \.isDead)
    let working = candidates.filter { !awaitsPoststop || members[$0]?.servesPoststop == false }
    if let failed = candidates.first(where: { members[$0]?.machine.hasFailed == true }) {
      for name in working where name != failed {
        end(name, .siblingFailed(failed, at: now.wall), now, random, &effects)
      }
    }
    if let leader = order.first(where: { members[$0]?.isLeader == true }), members[leader]?.machine.isDead == true {
      failUnstartedWork(after: leader, now, random, &effects)
      for name in working where name != leader { end(name, .leaderDead(at: now.wall), now, random, &effects) }
    }
    if stopAsked {
      stopTasks(working, now, random, &effects)
      // A paused poststop task would keep a stopped allocation, and its resources, for as long as the pause lasts.
      for name in order where members[name]?.machine.phase == .paused { end(name, nil, now, random, &effects) }
    }
    let mains = order.filter { members[$0]?.stage == .main }
    if !mains.isEmpty, mains.allSatisfy({ members[$0]?.machine.isDead == true }) {
      for name in working where members[name]?.stage.isSidecar == true {
        end(name, .mainDead(at: now.wall), now, random, &effects)
      }
    }
  }

  /// A leader's result is the allocation's. A prestart task's success must not pass for that of work which it kept from starting.
  private mutating func failUnstartedWork(
    after leader: String, _ now: Moment, _ random: UInt64, _ effects: inout [Effect]
  ) {
    guard members[leader]?.stage == .prestart, members[leader]?.machine.hasSucceeded == true else { return }

    let problem: String = "its leader, prestart task \"\(leader)\", ended first; set `leader` on a main task"
    for name in order where members[name]?.stage == .main {
      tell(name, .kill(event: .setupFailure(problem, at: now.wall), fails: true), now, random, &effects)
    }
  }

  /// The leader goes first, then main tasks and what runs only once, then sidecars, so that a log shipper sees the end.
  private mutating func stopTasks(_ working: [String], _ now: Moment, _ random: UInt64, _ effects: inout [Effect]) {
    if let leader = working.first(where: { members[$0]?.isLeader == true }), members[leader]?.machine.isDead == false {
      end(leader, nil, now, random, &effects)
      if members[leader]?.machine.isDead == false { return }
    }
    let sidecars = working.filter { members[$0]?.stage.isSidecar == true }
    let others = working.filter { members[$0]?.stage.isSidecar == false }
    for name in others { end(name, nil, now, random, &effects) }
    if others.allSatisfy({ members[$0]?.machine.isDead == true }) {
      for name in sidecars { end(name, nil, now, random, &effects) }
    }
  }

  /// Whether what it had to wait for is over.
  private var isReady = false

  private mutating func beginWhatMayBegin(_ now: Moment, _ random: UInt64, _ effects: inout [Effect]) {
    guard isReady || stopAsked, !isStandby, !isHostStopping else { return }

    // A prestart task expects the main tasks to be down, and a poststart task must not take the old process for the new one.
    if members.values.contains(where: { $0.machine.restartsInOrder && $0.machine.mayHaveProcess }) { return }

    for name in order {
      guard let member = members[name], member.machine.phase == .waiting, mayBegin(member.stage) else { continue }
      tell(name, .mayStart, now, random, &effects)
    }
  }

  private func mayBegin(_ stage: Stage) -> Bool {
    switch stage {
    case .prestart, .prestartSidecar: return !stopAsked
    case .main:
      return !stopAsked && !awaitsWorkers && all({ $0 == .prestart }) { $0.isDead && !$0.hasFailed }
        && all({ $0 == .prestartSidecar }, \.isRunning)
    case .poststart, .poststartSidecar:
      return !stopAsked && all({ $0 == .main }, \.isRunning)
    case .poststop:
      return members.values.allSatisfy { $0.stage == .poststop || $0.servesPoststop || $0.machine.isDead }
    }
  }

  private func all(_ stages: (Stage) -> Bool, _ condition: (TaskMachine) -> Bool) -> Bool {
    members.values.allSatisfy { !stages($0.stage) || condition($0.machine) }
  }

  /// Whether something can be served: by a task while it runs and is not being stopped; by the group, for which the name
  /// is empty, while that holds for any of its main tasks.
  package func serves(_ task: String) -> Bool {
    if !task.isEmpty { return members[task]?.machine.phase == .running }
    return !isLeaving && members.values.contains { $0.stage == .main && $0.machine.phase == .running }
  }

  /// Whether a service of the group is to be found: from when what serves it first runs until that has ended or is to
  /// end. It stays while tasks start again: templates that name it would change, and start tasks again in their turn.
  /// - Parameter task: the one that serves it; empty for any main task.
  package func offers(_ task: String) -> Bool {
    !isLeaving
      && members.contains { name, member in
        (task.isEmpty ? member.stage == .main : name == task) && !member.machine.state.startedAt.isZero
          && !member.machine.isDead && !member.machine.killAsked && !member.machine.schedule.isPaused
      }
  }

  /// Of a task, or for the empty name of the main tasks: whether one is being stopped for a restart that was asked for, and how
  /// often they have failed under this agent.
  package func restarts(of task: String) -> (isOrdered: Bool, failures: Int) {
    let machines = members.filter { task.isEmpty ? $0.value.stage == .main : $0.key == task }.map(\.value.machine)
    return (machines.contains(where: \.restartAsked), machines.reduce(0) { $0 + $1.failures })
  }

  // MARK: - What the servers are told

  /// The allocation's client status and its description.
  ///
  /// Law 6: while a task still has processes the allocation counts as running, even when it is known to fail, because
  /// its ports, memory and cores are taken.
  package var status: (status: AllocationClientStatus, description: String) {
    let machines = members.values.map(\.machine)
    let failed = machines.contains(where: \.hasFailed)
    if machines.allSatisfy(\.isDead) {
      if machines.isEmpty { return (.pending, "No tasks have started") }
      if isStandby {
        return failed ? (.failed, StatusText.failedToPrepare) : (.complete, StatusText.stoppedBeforeStart)
      }
      if failed { return (.failed, "Failed tasks") }
      return (.complete, ranOutOfTime ? StatusText.outOfTime : "All tasks have completed")
    }
    if failed || machines.contains(where: { $0.isRunning || $0.mayHaveProcess && $0.attempt > 0 && $0.killAsked }) {
      return (.running, "Tasks are running")
    }

    let started: [TaskMachine] = machines.filter { !$0.state.startedAt.isZero }
    if started.isEmpty { return (.pending, "No tasks have started") }

    // A task between two attempts keeps its allocation running, and a paused task does not.
    let isPaused: Bool =
      machines.contains(where: \.isHeldByPause) && started.allSatisfy { $0.isHeldByPause || $0.isDead }
    return isPaused ? (.pending, "Tasks are paused") : (.running, "Tasks are running")
  }

  /// The tasks that its health depends on. A poststart task counts until it has done its work.
  package var watchedTasks: [TaskMachine] {
    order.compactMap { members[$0] }.filter {
      $0.stage == .main || $0.stage.isSidecar || $0.stage == .poststart && ($0.machine.hasFailed || !$0.machine.isDead)
    }.map(\.machine)
  }

  private mutating func watchHealth(_ now: Moment, _ effects: inout [Effect]) {
    guard var watch = health, watch.verdict == nil, !isLeaving else { return }
    let finding = watch.look(at: watchedTasks, checksPass: checksPass, now: now)
    switch finding {
    case .wait(let again): if let again { effects.append(.setTimer(.minimumHealthyTime, after: again)) }
    case .healthy: break
    case .unhealthy(let reason):
      for name in order where members[name]?.stage != .poststop {
        members[name]?.machine.emit(.unhealthy(reason, at: now.wall))
      }
    }
    health = watch
  }

  package var hasRunningMainTask: Bool { members.values.contains { $0.stage == .main && $0.machine.isRunning } }

  /// It is to end, or has ended.
  package var isStopping: Bool { stopAsked || finished }

  /// Whether a task's log may still grow.
  package func mayStillWrite(task: String) -> Bool { members[task].map { !$0.machine.isDead } ?? false }
}
