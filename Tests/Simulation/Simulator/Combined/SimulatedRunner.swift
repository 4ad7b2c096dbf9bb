import Codec
import Drivers
import Lifecycle
import Model
import Promises
import Workload

/// Stands in for `AllocationRunner`: it carries out what the real `AllocationMachine` decides, and reports it.
final class SimulatedRunner {
  unowned let agent: SimulatedAgent
  let id: Identifier
  let shape: JobShape
  let group: GroupShape
  private(set) var plan: AllocationPlan
  var machine: AllocationMachine
  var local: AllocationLocalState = .init()
  var template: SimulatedTemplate = .init()
  /// The digest that a container has pulled.
  var image: String?
  /// It got its image as a standby.
  var isPrepared: Bool = false

  private var isBeingDestroyed: Bool = false
  private var check: ReportedCheck.Status = .pending
  private var timers: [AllocationMachine.Timer: Int] = [:]
  private var timerCount: Int = 0
  private var lastReport: AllocationClientUpdate?

  private static let checkInterval: Milliseconds = 1_000
  private static let maxKillTimeout: Nanoseconds = .seconds(30)

  init?(_ allocation: Allocation, of agent: SimulatedAgent) {
    guard let plan = try? AllocationPlan(allocation) else { return nil }
    self.agent = agent
    self.plan = plan
    id = allocation.id
    shape = agent.worker.world.history.shape(revision: plan.job.revision)
    group = shape.group(plan.groupNumber)
    machine = plan.machine(maxKillTimeout: Self.maxKillTimeout)
    machine.isStandby = allocation.isStandby
    machine.checksPass = shape.isBatch
  }

  var worker: Worker { agent.worker }
  var world: CombinedWorkload { worker.world }
  var allocation: Allocation { plan.allocation }
  var mainTask: TaskMachine? { machine.members[SimulatedProcess.mainTask]?.machine }
  var devices: [String] { plan.devices(of: SimulatedProcess.mainTask).flatMap(\.deviceIDs) }
  var hasBrokenDevice: Bool { group.gpus > 0 && worker.registration.brokenGPUs.contains(where: devices.contains) }

  func after(_ delay: Milliseconds, _ action: @escaping (SimulatedRunner) -> Void) {
    agent.after(delay) { [weak self] _ in if let self { action(self) } }
  }

  func when(_ condition: @escaping (SimulatedRunner) -> Bool, then action: @escaping (SimulatedRunner) -> Void) {
    if condition(self) { return action(self) }
    after(CombinedWorkload.pollInterval) { $0.when(condition, then: action) }
  }

  // MARK: Requests

  func update(_ newer: Allocation, isRolledBack: Bool) {
    plan = (try? AllocationPlan(newer)) ?? plan
    for task in plan.group.tasks {
      machine.members[task.name]?.machine.settings = plan.settings(of: task, maxKillTimeout: Self.maxKillTimeout)
    }

    if newer.desiredStatus != .run || isGivenUp {
      stop()
    } else if !machine.isStandby, newer.deploymentID != local.deploymentID {
      watchHealth()
    }
    if machine.awaitsWorkers, !newer.awaitsWorkers { handle(.workersRun) }
    followTemplate()
    report(evenIfSame: isRolledBack && !machine.finished || currentUpdate.disagrees(with: newer))

    // After the rest of the servers' message, which stops its predecessor.
    if machine.isStandby, !newer.isStandby { after(0) { $0.release() } }
  }

  /// Whether it may still use resources that the servers count as free.
  var isGivenUp: Bool {
    let isStandbyAgain: Bool = allocation.isStandby && (!machine.isStandby || machine.isReleased)
    return !machine.finished && (allocation.clientStatus.isTerminal || isStandbyAgain || isBeingDestroyed)
  }

  func stop() { handle(.stop) }

  func restart(reason: String) { handle(.restart(tasks: [SimulatedProcess.mainTask], all: false, reason: reason)) }

  func restartOnRequest() {
    restart(reason: StatusText.userRestart)
    handle(.verify(plan.restartWatch(now: worker.now)))
  }

  private func release() {
    guard !machine.isReleased else { return }
    handle(.release)
    handle(.verify(plan.releaseWatch(now: worker.now)))
  }

  func destroy() {
    if isBeingDestroyed { return }
    isBeingDestroyed = true
    stop()
    when(\.machine.finished) { $0.agent.forget($0.id) }
  }

  func watchHealth() {
    local.deploymentID = allocation.deploymentID
    handle(.watchHealth(plan.healthWatch(now: worker.now)))
  }

  // MARK: The machine

  func handle(_ input: AllocationMachine.Input) {
    let isOnTrial: Bool = self.isOnTrial
    machine.members[SimulatedProcess.mainTask]?.machine.isOnTrial = isOnTrial
    let effects: [AllocationMachine.Effect] = machine.handle(
      input, now: worker.now, random: world.simulator.random.next())
    if !shape.isBatch, mainTask?.phase != .running {
      check = .pending
      machine.checksPass = false
    }
    followTemplate()
    report()

    for effect in effects {
      switch effect {
      case .task(let name, let effect): perform(effect, of: name)
      case .setTimer(let timer, let delay): setTimer(timer, after: delay)
      case .released: beginAfterPredecessors()
      case .finished: timers = [:]
      }
    }
  }

  private func perform(_ effect: TaskMachine.Effect, of name: String) {
    let process: SimulatedProcess? = worker.processes[id]?[name]
    switch effect {
    case .prepare: after(world.draw(5...900)) { $0.prepare(name) }
    case .setUp: after(world.draw(5...200)) { $0.setUp(name) }
    case .cancelSetUp: break
    case .start(let attempt): after(world.draw(1...20)) { $0.startProcess(name, attempt: attempt) }
    case .signal: process?.signal()
    case .killAll: process?.kill()
    case .setTimer(let timer, let delay): setTimer(.task(name, timer), after: delay)
    case .cancelTimers:
      for timer in [TaskMachine.Timer.restart, .shutdownDelay, .killTimeout] { timers[.task(name, timer)] = nil }
    case .destroy: worker.processes[id]?[name] = nil
    }
  }

  private func setTimer(_ timer: AllocationMachine.Timer, after delay: Nanoseconds) {
    timerCount += 1
    timers[timer] = timerCount
    after(Milliseconds(delay)) { [timerCount] in if $0.timers[timer] == timerCount { $0.handle(.timer(timer)) } }
  }

  var artifactFailure: TaskEvent? {
    let hasDownloaded: Bool = isPrepared || mainTask?.attempt != 0
    let isBlocked: Bool = !shape.isBatch && !hasDownloaded && worker.suffers(.failDownloadsOnNode)
    return group.flaw == .missingArtifact || isBlocked
      ? .artifactFailure("connection refused", at: worker.now.wall) : nil
  }

  private func setUp(_ name: String) {
    guard name == SimulatedProcess.mainTask else { return handle(.task(name, .setUp)) }
    if group.volume == .movable, !worker.hasVolume {
      return handle(.task(name, .setUpFailed(.hookFailure("the node has no such volume", at: worker.now.wall))))
    }
    if let artifactFailure { return handle(.task(name, .setUpFailedForNow(artifactFailure))) }
    when {
      $0.mainTask?.killAsked == true || !$0.hasBrokenDevice && $0.renderTemplate()
    } then: { runner in
      runner.pullImage { $0.handle(.task(name, .setUp)) }
    }
  }

  private func startProcess(_ name: String, attempt: Int) {
    if name == SimulatedProcess.mainTask, group.flaw == .missingProgram {
      return handle(.task(name, .startFailed(DriverError(.commandNotFound, "no such file"))))
    }
    let process: SimulatedProcess = .init(name, attempt: attempt, of: self)
    worker.processes[id, default: [:]][name] = process
    handle(.task(name, .started))
    scheduleCheck()
  }

  /// The next run of the check that may have another result.
  func scheduleCheck() {
    after(world.draw(1...Self.checkInterval)) { runner in
      guard !runner.shape.isBatch, runner.mainTask?.phase == .running else { return }
      let passes: Bool = runner.worker.processes[runner.id]?[SimulatedProcess.mainTask]?.isServing == true
      runner.check = passes ? .passing : .critical
      runner.handle(.checks(pass: passes))
    }
  }

  // MARK: Reports

  private var unsettledTasks: [String: Nanoseconds] {
    machine.unsettledTasks(at: worker.now.wall, rescheduled: allocation.rescheduleTracker?.events ?? [])
  }

  private var currentUpdate: AllocationClientUpdate {
    var update: AllocationClientUpdate = machine.report(for: allocation)
    update.deploymentID = local.deploymentID
    update.condition.disk = local.disk
    update.condition.unsettledTasks = unsettledTasks.keys.sorted()
    update.deploymentStatus = machine.deploymentStatus(for: allocation)

    if template.turn != TemplateTurn() { update.condition.templates = template.turn.status }
    if !shape.isBatch {
      update.condition.images[GroupShape.image] = image
      update.condition.checks = [ReportedCheck()]
      update.condition.checks[0].status = check
    }
    return update
  }

  func report(evenIfSame: Bool = false) {
    let update: AllocationClientUpdate = currentUpdate
    if !update.condition.unsettledTasks.isEmpty { setTimer(.settled, after: unsettledTasks.values.min() ?? .zero) }

    guard evenIfSame || update != lastReport else { return }
    lastReport = update
    agent.report(update)
  }
}

extension AllocationPlan {
  var groupNumber: Int { GroupShape.names.firstIndex(of: group.name) ?? 0 }
}
