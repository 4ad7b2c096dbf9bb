import Codec
import Lifecycle
import Model
import Promises
import Scheduler
import State
import Workload

/// Stands in for `TemplateRolloutHook`, around the real `TemplateTurn`.
struct SimulatedTemplate {
  fileprivate(set) var turn: TemplateTurn = .init()
  /// What the main task was last set up with.
  fileprivate(set) var rendered: Int?

  fileprivate var isOnTrial: Bool = false
  fileprivate var heldValues: HeldValueWatch = .init()
  /// What the allocation is to run with, and what it had before the present turn.
  fileprivate var current: Int?
  fileprivate var before: Int?
  fileprivate var workedBefore: Bool = false
  fileprivate var hasWorked: Bool = false
  fileprivate var failures: Int = 0
  fileprivate var health: HealthWatch?
  fileprivate var isTimerSet: Bool = false

  var forNextBoot: SimulatedTemplate {
    var kept: SimulatedTemplate = .init()
    kept.turn = TemplateTurn(afterFailing: turn.status.failed, because: turn.status.failure)
    return kept
  }

  var forNextAgent: SimulatedTemplate {
    var kept: SimulatedTemplate = self
    kept.failures = 0
    kept.health = nil
    kept.heldValues = .init()
    kept.isTimerSet = false
    return kept
  }
}

extension SimulatedRunner {
  /// False while the variable is not known.
  func renderTemplate() -> Bool {
    guard shape.hasTemplate else { return true }
    if template.current == nil, let newest = agent.value { template.current = firstValue(newest) }

    let hasFailed: Bool = mainTask?.state.events.last { $0.type == .restarting }?.isRestartAfterFailure == true
    followTemplate(restart: hasFailed ? .afterFailure : nil)
    template.rendered = template.current
    return template.rendered != nil
  }

  var isOnTrial: Bool {
    let isHalted: Bool = template.turn.isHalted(by: allocation.templateOrder) && !machine.stopAsked
    return template.isOnTrial || isHalted && template.heldValues.isOnTrial(at: worker.now)
  }

  /// Stands in for `EarlierValues`.
  private func firstValue(_ newest: Int) -> Int {
    let job: JobKey = .init(allocation.namespace, allocation.jobID)
    let halted: [SourceChange] = TemplateRollouts.changesToAvoid(inGroup: plan.group.name, of: job, in: world.committed)
    let held: [VariableRevision] = TemplateRollouts.heldVersions(
      inGroup: plan.group.name, of: job, on: allocation.nodeID, in: world.committed)

    let bases: [UInt64] = halted.bases(of: Self.change(to: newest)) + held.map(\.modifyIndex)
    let others: [Int] = halted.has(Self.change(to: newest)) ? world.earlierValues : []
    let candidates: [Int] = bases.map { Int(truncatingIfNeeded: $0) } + others
    guard let earlier = candidates.first(where: { $0 != newest && !halted.has(Self.change(to: $0)) }) else {
      return newest
    }

    template.turn.avoid([Self.change(to: newest)])
    return earlier
  }

  private static func change(to value: Int) -> SourceChange {
    SourceChange(template: "local/env", source: "variable", mark: value)
  }

  func followTemplate(restart: TemplateTurn.Restart? = nil) {
    guard template.current != nil, !machine.isLeaving else { return template.isOnTrial = false }
    judgeTurn()
    if machine.finished { return }
    if let newest = agent.value { take(newest, restart: restart) }

    guard template.turn.status.phase != .idle || !template.turn.status.waiting.isEmpty, !template.isTimerSet else {
      return
    }
    template.isTimerSet = true
    after(CombinedWorkload.pollInterval) { runner in
      runner.template.isTimerSet = false
      if runner.template.rendered != runner.template.current { runner.restart(reason: "Template changed") }
      runner.followTemplate()
      runner.report()
    }
  }

  private var works: Bool { machine.watchedTasks.allSatisfy(\.isRunning) && machine.checksPass }

  private var canRevert: Bool {
    (template.turn.isRetry || template.workedBefore && shape.autoReverts)
      && !machine.watchedTasks.contains(where: \.isDead)
  }

  private func take(_ newest: Int, restart: TemplateTurn.Restart?) {
    var change: SourceChange = Self.change(to: newest)
    change.base = VariableRevision()
    change.base?.modifyIndex = UInt64(truncatingIfNeeded: template.current ?? 0)
    template.turn.hold(newest == template.current ? [] : [change], splay: .milliseconds(100), now: worker.now)

    var situation: TemplateTurn.Situation = .init()
    situation.order = allocation.templateOrder
    situation.restart = restart
    situation.isSingle = shape.kind == .service && plan.group.count == 1
    situation.works = works
    situation.hasFailedTask = machine.watchedTasks.contains(where: \.hasFailed)
    situation.hasStoppedWorking = template.heldValues.hasStoppedWorking(at: worker.now)
    let valueWorks: Bool = template.hasWorked || template.turn.isHalted(by: nil)
    guard template.turn.takes(in: situation, now: worker.now) else { return }

    if template.before == nil {
      template.before = template.current
      template.workedBefore = valueWorks
    }
    template.current = newest
    template.health = nil
    template.heldValues.valuesChanged(isRetry: template.turn.isRetry, now: worker.now)
    template.isOnTrial = canRevert
  }

  private func judgeTurn() {
    let hasFailed: Bool = mainTask?.failures != template.failures
    template.failures = mainTask?.failures ?? 0
    template.hasWorked = works || template.hasWorked && !hasFailed
    if hasFailed { template.isOnTrial = false }

    let runs: Bool = template.rendered == template.current && machine.watchedTasks.allSatisfy(\.isRunning)
    template.heldValues.look(
      runs: runs, works: runs && works, hasFailed: hasFailed, update: plan.group.update, now: worker.now)
    guard template.turn.status.phase != .idle, let update = plan.group.update else { return }

    let isUntried: Bool = template.rendered != template.current
    if isUntried, hasFailed || machine.watchedTasks.contains(where: \.hasFailed) { return }

    let deadline: Timestamp = worker.now.steady + (update.healthyDeadline ?? .zero)
    var watch: HealthWatch =
      template.health.take() ?? .init(minimumHealthyTime: update.minHealthyTime ?? .zero, deadline: deadline)
    let passes: Bool = template.rendered == template.current && machine.checksPass

    switch hasFailed
      ? .unhealthy("it exited") : watch.look(at: machine.watchedTasks, checksPass: passes, now: worker.now)
    {
    case .wait:
      let isStopping: Bool = template.rendered != template.current && mainTask?.isRunning == true
      template.health = isStopping ? nil : watch
    case .healthy:
      template.turn.becameHealthy()
      template.before = nil
      template.isOnTrial = false
    case .unhealthy(let reason):
      let serves = !hasFailed && runs && works
      guard template.turn.becameUnhealthy(reason, canRevert: canRevert, works: serves) else { return }
      template.current = template.before
      template.heldValues.valuesChanged(isRetry: template.turn.isRetry, now: worker.now)
    }
  }
}
