import Codec
import Lifecycle
import Model
import Promises
import State

extension CombinedWorkload {
  /// Plays a step, and records it unless there was nothing for it to hit.
  func play(_ planned: Step) {
    var step: Step = planned
    let duration: Milliseconds = step.until - step.time
    let worker: Worker? = step.node.map { workers[$0] }
    recordView()

    switch step.action {
    case .submit, .scale, .stop, .purge, .dispatch, .sweep, .promote, .failDeployment, .drain, .makeIneligible,
      .makeEligible,
      .rebalance, .collectOnServers, .saveSnapshot, .restoreSnapshot, .moveVolume, .promoteTemplates, .forceReschedule,
      .purgeNode, .cancelMove, .backUpVolume, .restoreVolume:
      return command(step)
    case .stopAllocation, .moveAllocation, .restartAllocation, .crashTask, .failCheck:
      guard let process = target(of: step) else { return }
      step.allocation = process.allocation.description
      step.node = process.worker.number
      if step.action == .stopAllocation || step.action == .moveAllocation { return command(step) }
      hit(process, with: step)

    case .breakRelease: brokenReleases[step.amount] = max(step.until, brokenReleases[step.amount] ?? 0)
    case .breakNode, .repairNode: worker?.isBroken = step.action == .breakNode
    case .crashOnNode, .failChecksOnNode, .failDownloadsOnNode:
      worker?.spoiledUntil[step.action] = step.until
      after(duration) { for process in worker?.mainProcesses ?? [] { process.followEnvironment() } }
    case .breakDevice:
      worker?.setHealth(ofGPU: step.amount, to: false)
      after(duration) { worker?.setHealth(ofGPU: planned.amount, to: true) }
    case .pushImage: latestImage = "sha256:\(now)"
    case .setValue:
      value = step.amount
      for worker in workers { worker.agent?.scheduleSync() }
    case .acceptValue, .revokeOlderValues: break

    case .join: worker?.startAgent()
    case .collectOnNode: worker?.agent?.collectGarbage()
    case .retire where worker.flatMap({ committed.node($0.id) })?.value.drainStrategy != nil:
      step.time += Self.pollInterval
      if step.time < step.until { after(Self.pollInterval) { [step] in self.play(step) } }
      return
    case .retire, .cutPower, .killAgent:
      guard let worker, worker.agent != nil else { return }
      worker.killAgent()
      if step.action != .killAgent { worker.cutPower() }
      after(duration) { worker.startAgent() }
    case .shutDown:
      guard let agent = worker?.agent else { return }
      agent.stopTasksForShutdown()
      var powerOff: Step = step
      powerOff.action = .cutPower
      powerOff.time += JobShape.killTimeout
      agent.after(JobShape.killTimeout) { [powerOff] _ in self.play(powerOff) }
    case .destroyNode:
      step.action = .cutPower
      step.until = Milliseconds(Nanoseconds.hours(24))
      return play(step)
    case .cutNetwork: if let worker { worker.cutUntil = max(worker.cutUntil, step.until) }
    case .delayReports: worker?.reportsDelayedUntil = step.until

    case .killLeader, .pauseLeader, .killServers:
      // One fault at a time, so that the history knows when the servers had a majority.
      guard simulator.hosts.allSatisfy({ $0.server != nil && $0.pausedUntil < simulator.now }) else { return }
      harmServers(with: step)
    case .stepClock:
      stepClock(of: worker, by: step.amount)
      after(duration) { self.stepClock(of: worker, by: -planned.amount) }
    }

    record(step)
    for process in workers.flatMap(\.mainProcesses) { process.followEnvironment() }
  }

  static let pollInterval: Milliseconds = 100

  func record(_ step: Step) {
    simulator.note("step: \(step) \(step.allocation.prefix(8))")
    history.add(step)
  }

  private func target(of step: Step) -> SimulatedProcess? {
    let running: [SimulatedProcess] = workers.flatMap(\.mainProcesses).filter { $0.shape.id == step.job }
    return running.isEmpty ? nil : running[step.amount % running.count]
  }

  private func hit(_ process: SimulatedProcess, with step: Step) {
    switch step.action {
    case .crashTask: process.crash()
    case .failCheck: process.failCheck(until: step.until)
    default: process.runner?.restartOnRequest()
    }
  }

  private func harmServers(with step: Step) {
    let duration: Milliseconds = step.until - step.time
    if step.action == .pauseLeader { return simulator.inject(.pauseLeader(for: duration.nanoseconds), 0) }

    let victims: [Host] = simulator.hosts.filter { step.action == .killServers || $0 === simulator.leaderHost }
    for host in victims {
      simulator.crash(host)
      after(duration) { self.simulator.start(host) }
    }
  }

  private func stepClock(of worker: Worker?, by amount: Milliseconds) {
    let step: Int64 = Nanoseconds.milliseconds(Int64(amount)).count
    if let worker {
      worker.clockError += step
    } else {
      for host in simulator.hosts { host.clock.setWall(error: host.clock.wallError + step) }
    }
  }
}
