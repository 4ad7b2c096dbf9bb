import Codec
import Drivers
import Lifecycle
import Model
import Promises
import State
import Workload

/// How an allocation begins, and goes on under the next agent. These decisions are still
/// made in the runner's shell, so this file follows `RunnerBeginning.swift`, faults included.
extension SimulatedRunner {
  struct Stored {
    let allocation: Allocation
    var local: AllocationLocalState
    var tasks: [String: (local: TaskLocalState, state: TaskState)]
    /// Kept in memory, so only its failures outlive a reboot.
    var template: SimulatedTemplate
    let image: String?
  }

  var stored: Stored {
    var local: AllocationLocalState = local
    local.stopAsked = machine.stopAsked
    local.finished = machine.finished
    local.ranOutOfTime = machine.ranOutOfTime
    local.healthy = machine.health?.verdict
    local.healthDecidedAt = machine.health?.decidedAt ?? .zeroValue
    return Stored(
      allocation: allocation, local: local,
      tasks: machine.members.mapValues { (TaskLocalState($0.machine), $0.machine.state) },
      template: template.forNextAgent, image: image)
  }

  func start() {
    if allocation.taskStates.values.contains(where: { !$0.startedAt.isZero }) {
      // It was deleted here, and a restored state wants it again.
      var reported: Stored = stored
      reported.tasks = allocation.taskStates.mapValues { (TaskLocalState(reported: $0), $0) }
      return restore(reported)
    }
    report()
    if machine.isStandby { standBy() } else { beginAfterPredecessors() }
  }

  func beginAfterPredecessors() {
    takeOver {
      $0.watchHealth()
      $0.begin()
    }
  }

  private func begin() {
    local.runClock.begin(at: worker.now, bootID: worker.bootID)
    followTimeLimit()
    handle(.begin)
  }

  private func followTimeLimit() {
    guard let limit = plan.group.maxRunDuration, let runTime = plan.runTimeUntilStop else { return }
    guard !machine.finished, !machine.ranOutOfTime else { return }

    let elapsed: Nanoseconds = local.runClock.elapsed(at: worker.now, bootID: worker.bootID)
    if elapsed >= runTime { return handle(.outOfTime(limit: limit)) }
    after(Milliseconds(runTime - elapsed)) { if !$0.machine.finished { $0.handle(.outOfTime(limit: limit)) } }
  }

  // MARK: Standbys

  private func standBy() { handle(.prepare(within: plan.preparationDeadline)) }

  /// One attempt at the steps that can fail here. The generated jobs say that their tasks supply nothing for each other.
  func prepare(_ name: String) {
    guard name == SimulatedProcess.mainTask else { return handle(.task(name, .preparation(.ready))) }
    if let artifactFailure { return handle(.task(name, .preparation(.failed(artifactFailure, isTemporary: true)))) }

    pullImage { runner in
      guard runner.group.flaw != .missingProgram else {
        let event: TaskEvent = .driverFailure("no such file", at: runner.worker.now.wall)
        return runner.handle(.task(name, .preparation(.failed(event, isTemporary: false))))
      }
      runner.isPrepared = true
      runner.handle(.task(name, .preparation(.ready)))
    }
  }

  // MARK: Predecessors

  private func mustWait(for other: SimulatedRunner) -> Bool {
    let isEndingNamesake: Bool = other.allocation.name == allocation.name && other.allocation.desiredStatus != .run
    return other !== self && (other.isGivenUp || isEndingNamesake || allocation.startsAfter.contains(other.id))
  }

  private var predecessors: [Identifier] { machine.isStopping ? [] : agent.orderedRunners.filter(mustWait).map(\.id) }

  private func hasEnded(_ other: Identifier) -> Bool { agent.runners[other]?.machine.finished ?? true }

  private func takeOver(then proceed: @escaping (SimulatedRunner) -> Void) {
    let awaited: [Identifier] = predecessors

    when { runner in
      (!runner.allocation.awaitsPredecessor || runner.machine.isStopping)
        && awaited.allSatisfy(runner.hasEnded)
    } then: { runner in
      runner.obtainDisk(then: proceed)
    }
  }

  // MARK: The next agent

  func restore(_ stored: Stored) {
    for (name, task) in stored.tasks {
      guard var member = machine.members[name] else { continue }
      task.local.restore(&member.machine, state: task.state)
      machine.members[name] = member
    }
    local = stored.local
    template = stored.template
    image = stored.image
    machine.stopAsked = local.stopAsked || allocation.desiredStatus != .run
    machine.finished = local.finished
    machine.ranOutOfTime = local.ranOutOfTime
    if local.runClock.hasBegun { machine.isStandby = false }
    if machine.isStandby { return standBy() }

    let found: [String: SimulatedProcess] = worker.processes[id] ?? [:]
    let lostTasks: [String] = machine.order.filter { found[$0] == nil }
    for (name, process) in found where !process.isRunning { machine.members[name]?.machine.noteExit() }
    for name in machine.order {
      guard let process = found[name] else { continue }
      handle(.task(name, .recovered(process.outcome.map { .exited($0) } ?? .running, attempt: process.attempt)))
    }
    scheduleCheck()

    // What has no process left may have been replaced meanwhile.
    let mayBeReplaced: Bool =
      !found.values.contains(where: \.isRunning) && !machine.isStopping && !plan.job.runsOnEveryNode
    let hasBegun: Bool =
      !found.isEmpty || local.runClock.hasBegun
      || stored.tasks.values.contains { $0.state.state != .pending || !$0.state.startedAt.isZero }
    let awaited: [Identifier] = hasBegun && found.isEmpty ? predecessors : []
    when {
      (!mayBeReplaced || $0.agent.hasSynced) && awaited.allSatisfy($0.hasEnded)
    } then: { runner in
      if hasBegun { runner.resume(lostTasks) } else { runner.takeOver { $0.resume(lostTasks) } }
    }
  }

  private func resume(_ lostTasks: [String]) {
    if let healthy = local.healthy, machine.health == nil {
      machine.health = HealthWatch(minimumHealthyTime: .zero, deadline: worker.now.steady)
      machine.health?.verdict = healthy
      machine.health?.decidedAt = local.healthDecidedAt
    } else if machine.health == nil {
      watchHealth()
    }

    for name in lostTasks where worker.processes[id]?[name] == nil {
      handle(.task(name, .recovered(.unknown, attempt: 0)))
    }
    begin()
  }
}
