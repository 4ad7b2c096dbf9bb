extension ScenarioGenerator {
  /// Adds the steps of one use of `feature`; none if it is only a property of jobs or of the cluster.
  mutating func drawOperation() {
    // Features meet only if operations often stay with one job and one node.
    if chance(percent: 15) { focus.job = number(0...jobs.count - 1) }
    if chance(percent: 20) { focus.node = number(0...scenario.cluster.nodes - 1) }
    var job: JobShape = jobs[focus.job]
    let node: Int = focus.node
    let task: Int = number(0...11)
    // Either shorter than a heartbeat's time, or long enough for the servers to act.
    let duration: Milliseconds = chance(percent: 45) ? number(300...2_500) : number(5_000...18_000)

    switch feature {
    case .service, .system, .batch, .sysbatch, .dependency, .scarcity, .quota: submitNewJob()
    case .update, .brokenRelease:
      drawRelease(of: &job, flawPercent: 60)
      if isUntidy, job.kind == .service, chance(percent: 25) { job.groups[0].count = number(1...4) }
      submit(job)
    case .inPlaceUpdate:
      drawPlacement(of: &job)
      submit(job)
    case .scale: if job.kind == .service { add(.scale, job: job.id, amount: number(0...4)) }
    case .stop: add(pick([.stop, .purge]), job: job.id)
    case .canary: if job.hasCanary { add(pick([.promote, .failDeployment]), job: job.id) }
    case .dispatch, .maxRunning:
      for _ in 0..<number(1...2) where job.launch == .dispatch { add(.dispatch, job: job.id) }
    case .template: if job.hasTemplate { changeValue(rotatingAfter: duration) }

    case .allocationStop: add(.stopAllocation, job: job.id, amount: task)
    case .allocationRestart: add(.restartAllocation, job: job.id, amount: task)
    case .crash: add(.crashTask, job: job.id, amount: task)
    case .failingCheck: if !job.isBatch { add(.failCheck, job: job.id, amount: task, lasting: duration) }
    case .crashLoop:
      let releases: [Int] = scenario.steps.filter { $0.job == job.id }.compactMap { $0.shape?.groups[0].release }
      add(.breakRelease, job: job.id, amount: pick(releases), lasting: duration)
    case .badNode: if !scenario.steps.contains(where: { $0.action == .breakNode }) { add(.breakNode, node: node) }

    case .drain:
      add(.drain, node: node, amount: pick([-1, 3_000, 30_000, 30_000]))
      if chance(percent: 80) { add(.makeEligible, node: node, after: duration) }
    case .retirement:
      add(.drain, node: node, amount: 30_000)
      add(.retire, node: node, after: 200, lasting: 15_000)
      add(.makeEligible, node: node, after: 16_000)
    case .ineligibility:
      add(.makeIneligible, node: node)
      if chance(percent: 60) { add(.makeEligible, node: node, after: duration) }
    case .serverGarbage: add(.collectOnServers)
    case .clientGarbage: add(.collectOnNode, node: node)
    case .restore:
      add(.saveSnapshot)
      add(.restoreSnapshot, after: duration)

    case .agentRestart: add(.killAgent, node: node, lasting: duration)
    case .reboot: add(.cutPower, node: node, lasting: duration)
    case .shutdown: add(.shutDown, node: node, lasting: JobShape.killTimeout + duration)
    case .nodeLoss: if !scenario.steps.contains(where: { $0.action == .destroyNode }) { add(.destroyNode, node: node) }
    case .partition: add(.cutNetwork, node: node, lasting: duration)
    case .lateReport: add(.delayReports, node: node, lasting: duration)
    case .election: add(pick([.killLeader, .pauseLeader]), lasting: duration)
    case .massLoss: loseNodes(sparing: node, for: number(6_000...30_000))
    case .outage:
      add(.killServers, lasting: duration)
      if chance(percent: 50) { loseNodes(sparing: nil, for: duration) }
    case .clockStep:
      let error: Milliseconds = pick([-20_000, 20_000, 86_400_000])
      add(.stepClock, node: chance(percent: 30) ? node : nil, amount: error, lasting: duration)

    case .periodic, .autoRevert, .constraint, .distinct, .limitedReschedule, .restart, .disconnect, .stickyDisk,
      .migratingDisk, .gang, .timeLimit, .lifecycle, .staticPort, .slowStop, .preemption, .shortHistory, .join,
      .severalGroups, .infeasibleGroup, .hostVolume, .device, .container, .overlap, .resize, .rebalance, .jobRestart,
      .requiredDisk, .leaderGroup, .checkpoint, .deviceFailure, .sweep, .portSwap, .scarceMemory, .scarceDisk,
      .memoryResize, .spread, .pool, .namespace, .volumeMove, .secondBadNode, .untidyStart, .backup:
      break
    }
  }

  /// The nodes go together, and return one by one.
  private mutating func loseNodes(sparing spared: Int?, for duration: Milliseconds) {
    let action: Action = pick([.cutPower, .cutNetwork])
    for node in 0..<scenario.cluster.nodes where node != spared {
      add(action, node: node, lasting: duration + number(0...9_000))
    }
  }

  private mutating func changeValue(rotatingAfter delay: Milliseconds) {
    enum Change: CaseIterable { case valid, mistyped, rotated }
    lastValue += 1

    switch pick(Change.allCases) {
    case .valid:
      add(.acceptValue, amount: lastValue)
      add(.setValue, amount: lastValue)
    case .mistyped: add(.setValue, amount: -lastValue)
    case .rotated:
      add(.setValue, amount: lastValue)
      add(.acceptValue, amount: lastValue, after: delay)
      add(.revokeOlderValues, amount: lastValue, after: delay)
    }
  }
}
