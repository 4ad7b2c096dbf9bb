import Codec
import Explain
import Model
import State
import Testing

@testable import Scheduler

/// Updates, drains and restarts keep to one budget.
@Suite struct DisruptionBudgetTests {
  private func blocker(_ result: SchedulingResult) -> Identifier? {
    guard case .disruptionBudget(let unavailable)? = result.waits["web"].last else { return nil }
    return unavailable?.value.id
  }

  @Test(arguments: [0, 1]) func anUpdateReplacesTheSickInstanceFirst(sick: Int) throws {
    var web = try ServingCluster(ServingCluster.job("a"))
    let old = web.live
    try web.report(old[sick], passes: false)

    try web.run(ServingCluster.job("b"))
    #expect(web.standbys.map(\.previousAllocation) == [old[sick].id])
    try web.prepare()
    #expect(web.standbys.isEmpty && web.isLive(old[1 - sick]))

    try web.settle()
    #expect(web.releases == ["b", "b"])
  }

  @Test func aServiceThatIsDownEverywhereIsRepairedOneAtATime() throws {
    var web = try ServingCluster(ServingCluster.job("a", count: 3))
    for allocation in web.live { try web.report(allocation, passes: false) }

    try web.run(ServingCluster.job("b", count: 3))
    try web.prepare()
    try web.prepare()
    #expect(web.releases.sorted() == ["a", "a", "b"])

    try web.settle()
    #expect(web.releases == ["b", "b", "b"])
  }

  @Test func theBudgetIsAskedAgainWhenTheStandbyIsReady() throws {
    var web = try ServingCluster(ServingCluster.job("a"))
    let old = web.live
    try web.move([old[0].id])
    try web.report(old[1], passes: false)

    #expect(blocker(try web.prepare()) == old[1].id)
    #expect(web.isLive(old[0]) && web.standbys.count == 1)

    try web.report(old[1])
    try web.evaluate()
    #expect(!web.isLive(old[0]) && web.standbys.isEmpty)
  }

  @Test func anUpdateDuringADrainLeavesTheOtherInstanceAlone() throws {
    var web = try ServingCluster(ServingCluster.job("a"))
    let old = web.live
    try web.drain(old[1].nodeID)
    try web.prepare()

    try web.run(ServingCluster.job("b"))
    try web.prepare()
    #expect(web.isLive(old[0]) && web.releases == ["a", "b"])

    try web.settle()
    #expect(web.releases == ["b", "b"])
  }

  @Test(arguments: [true, false]) func aDrainWaitsForAnInstanceElsewhere(hasFailed: Bool) throws {
    var web = try ServingCluster(ServingCluster.job("a"))
    let old = web.live
    if hasFailed { try web.cluster.report(old[1].id, .failed) } else { try web.report(old[1], passes: false) }

    try web.drain(old[0].nodeID)
    var dryRun = web.dryRun
    #expect(web.standbys.isEmpty)
    #expect(dryRun.waits(of: try #require(web.stored))["web"].last?.code == .disruptionBudget)
    #expect(try dryRun.plan(ServingCluster.job("a")).waits["web"].last?.code == .disruptionBudget)

    if !hasFailed { try web.report(old[1]) }
    web.cluster.now = web.cluster.now + .minutes(1)
    try web.settle()
    #expect(!web.isLive(old[0]) && web.live.count == 2)
  }

  @Test func anInstanceThatFitsNowhereDoesNotBlockAnUpdate() throws {
    func job(_ release: String) -> Job {
      ServingCluster.job(release, count: 3) { $0.constraints = [makeConstraint("", "distinct_hosts", "true")] }
    }
    var web = try ServingCluster(job("a"), nodes: 2)

    try web.run(job("b"))
    try web.prepare()
    #expect(web.releases.sorted() == ["a", "b"])

    try web.settle()
    #expect(web.releases == ["b", "b"])
  }

  @Test func aDrainAndAnUpdateDoNotStopTheLastInstance() throws {
    func job(_ release: String) -> Job {
      ServingCluster.job(release) { $0.constraints = [makeConstraint("", "distinct_hosts", "true")] }
    }
    var web = try ServingCluster(job("a"), nodes: 2)
    try web.drain(web.live[0].nodeID)
    try web.settle()

    try web.run(job("b"))
    try web.settle()
    #expect(web.releases == ["a"])

    try web.addNode(3)
    try web.settle()
    #expect(web.releases == ["b", "b"])
  }

  @Test(arguments: [TemplateStatus.Phase.idle, .trying, .broken])
  func aNodeThatAValueHasTakenDownIsNoBadNode(phase: TemplateStatus.Phase) throws {
    var web = try ServingCluster(ServingCluster.job("a", type: .system))
    let old = web.live
    if phase != .idle {
      try web.report(old[0]) { $0.condition?.templates = ServingCluster.askingForTurn }
      try #require(try web.orderTemplates() == [.take])
    }
    try web.report(old[0], passes: false, healthy: false) {
      $0.condition?.templates = TemplateStatus()
      $0.condition?.templates?.phase = phase
    }

    let step = RestartStep(of: try #require(web.stored), among: [old[1].id], size: 1, web.cluster.reader)
    #expect(step.batch == (phase == .idle ? [old[1].id] : []))
  }

  @Test(arguments: [JobType.service, .system]) func aRestartUsesTheBudgetFromItsGrantUntilItsNodeReports(type: JobType)
    throws
  {
    var web = try ServingCluster(ServingCluster.job("a", type: type, count: 3))
    let old = web.live
    func batch() throws -> [Identifier] {
      RestartStep(of: try #require(web.stored), among: [old[1].id, old[0].id], size: 1, web.cluster.reader).batch
    }

    var grant = AllocationTransitions()
    grant.allocations = [old[0].id]
    grant.grantsRestart = true
    try web.cluster.apply(.allocationTransitions(grant))
    #expect(LogEntry.allocationTransitions(grant).format == 6)

    // An event, such as that of a signal, says nothing of the restart.
    try web.report(old[0], healthy: true) { $0.taskStates["main"]?.events = [TaskEvent()] }
    #expect(try batch() == [old[0].id])

    try web.report(old[0], healthy: true) { $0.taskStates["main"]?.restarts = 1 }
    #expect(try batch() == [old[1].id])
  }

  @Test func aMoveThatWasGrantedFirstAsksAgainAfterARestartGrant() throws {
    var web = try ServingCluster(
      ServingCluster.job("a", count: 3) { $0.constraints = [makeConstraint("", "distinct_hosts", "true")] })
    let old = web.live
    try web.beginDrain(old[0].nodeID)

    var grant = AllocationTransitions()
    grant.allocations = [old[1].id]
    grant.grantsRestart = true
    try web.cluster.apply(.allocationTransitions(grant))
    try web.move([old[0].id])
    #expect(web.isLive(old[0]))

    grant.grantsRestart = false
    try web.cluster.apply(.allocationTransitions(grant))
    try web.evaluate()
    #expect(!web.isLive(old[0]))
  }

  @Test(arguments: [ReportedCheck.Status.pending, .critical])
  func onlyAFailedCheckShowsThatAStopTakesNothingAway(status: ReportedCheck.Status) throws {
    var web = try ServingCluster(ServingCluster.job("a", count: 3))
    let old = web.live
    try web.report(old[0], passes: false)
    try web.report(old[1]) { $0.condition?.checks[0].status = status }

    let step = RestartStep(of: try #require(web.stored), among: [old[1].id], size: 1, web.cluster.reader)
    #expect(step.batch == (status == .critical ? [old[1].id] : []))
  }

  @Test(arguments: [JobType.service, .system], [(true, true), (true, false), (false, true)])
  func aFailureHaltsNothingIfItsInstanceWasDownAndOthersServe(type: JobType, facts: (wasDown: Bool, othersServe: Bool))
    throws
  {
    var web = try ServingCluster(ServingCluster.job("a", type: type, count: 3))
    let all = web.live

    let asking = ServingCluster.askingForTurn
    for other in all[1...] { try web.report(other, passes: facts.othersServe) }
    try web.report(all[0], passes: !facts.wasDown) { $0.condition?.templates = asking }
    #expect(try web.orderTemplates() == [.take])

    var broken = TemplateStatus()
    broken.phase = .broken
    broken.taken = asking.waiting
    broken.failed = asking.waiting
    try web.report(all[0], passes: false) { $0.condition?.templates = broken }
    for other in all[1...] { try web.report(other, passes: facts.othersServe) { $0.condition?.templates = asking } }

    // A service's sick instance still uses the budget.
    let unhalted: [TemplateOrder.Verdict] = type == .system ? [.take] : []
    #expect(try web.orderTemplates() == (facts.wasDown && facts.othersServe ? unhalted : [.halt, .halt]))
  }

  @Test func aForcedRescheduleEndsTheDelayOfASystemAllocation() throws {
    var web = try ServingCluster(ServingCluster.job("a", type: .system), nodes: 1)
    try web.cluster.report(web.live[0].id, .failed)
    try web.evaluate()
    let second = web.live[0]
    try web.cluster.report(second.id, .failed)
    #expect(try web.evaluate().waits["web"].map(\.code) == [.delay])

    try web.cluster.transition([second.id]) { $0.forceReschedule = true }
    try web.evaluate()
    #expect(web.live.map(\.previousAllocation) == [second.id])
  }

  @Test func aSystemJobWantsNoMoreCanariesThanItHasNodesLeft() throws {
    var web = try ServingCluster(ServingCluster.job("a", type: .system))
    var canaries: Int? {
      web.cluster.reader.currentDeployment(ofJob: web.live[0].jobKey)?.taskGroups["web"]?.desiredCanaries
    }
    try web.run(ServingCluster.job("b", type: .system) { $0.update?.canary = 100 })
    try web.settle()
    #expect(canaries == 3)

    try web.beginDrain(web.live[0].nodeID)
    try web.move([web.live[0].id])
    #expect(canaries == 2 && web.releases == ["b", "b"])
  }

  @Test func aVersionThatExcludesAllNodesHasPlacedNothing() throws {
    var web = try ServingCluster(ServingCluster.job("a", type: .system))
    try web.run(
      ServingCluster.job("b", type: .system) { $0.constraints = [makeConstraint("${node.class}", "=", "none")] })

    let why = try #require(PlacementExplanation.explain(web.live[0].jobKey, WaitReport(web.dryRun))?.groups.first)
    #expect(why.placed == 0 && why.waitReason == .constraints && why.metrics?.nodesFiltered == 3)
    #expect(why.reasons.last == "an earlier version keeps running with 3 allocations")
  }

  @Test(arguments: [true, false]) func aRestartOnAnIneligibleNodeStopsNothing(othersServe: Bool) throws {
    var web = try ServingCluster(ServingCluster.job("a", type: .system))
    let old = web.live
    try web.report(old[0], passes: othersServe) {
      $0.condition?.templates = TemplateStatus()
      $0.condition?.templates?.phase = othersServe ? .idle : .trying
    }

    var closure = NodeEligibilityUpdate()
    closure.node = old[1].nodeID
    closure.eligibility = .ineligible
    try web.cluster.apply(.nodeEligibilityUpdate(closure))
    try web.move([old[1].id])
    #expect(web.isLive(old[1]))

    let request = web.cluster.reader.allocation(old[1].id)?.value.desiredTransition
    #expect((request?.migrate == true) == !othersServe, "it is given up as soon as it has had its turn")
  }

  @Test func aRestartOfAnOutdatedSystemAllocationAsksTheBudget() throws {
    var web = try ServingCluster(ServingCluster.job("a", type: .system))
    let old = web.live
    try web.run(ServingCluster.job("b", type: .system))
    try web.cluster.setDeployment(of: "web", .paused)
    try web.report(old[0], passes: false)

    try web.move([old[1].id])
    #expect(web.isLive(old[1]))

    try web.report(old[0])
    try web.settle()
    #expect(!web.isLive(old[1]) && web.releases == ["a", "a", "a"])
  }

  @Test func aTaskThatWasToldToRestartIsNotAvailable() throws {
    var web = try ServingCluster(ServingCluster.job("a"))
    let old = web.live
    func batch() throws -> [Identifier] {
      RestartStep(of: try #require(web.stored), among: [old[1].id], size: 1, web.cluster.reader).batch
    }
    #expect(try batch() == [old[1].id])

    var event = TaskEvent()
    event.type = .restartSignaled
    try web.report(old[0]) { $0.taskStates["main"]?.events = [event] }
    #expect(try batch().isEmpty)
  }

  @Test func aReportFromBeforeARebootCountsForNothing() throws {
    var web = try ServingCluster(ServingCluster.job("a", count: 1), nodes: 1)
    func passes(inEpoch epoch: UInt64) throws -> Bool {
      try web.report(web.live[0]) { $0.sequence = epoch << Node.reportCounterBits + 1 }
      return web.live[0].passes(in: web.cluster.reader)
    }

    var node = makeNode(1)
    node.attributes[Node.bootEpochAttribute] = "3"
    try web.cluster.add(node)
    #expect(try !passes(inEpoch: 2))
    #expect(try passes(inEpoch: 3))
  }

  @Test func aRestartTakesTheSickOnesFirstAndKeepsToItsBatchSize() throws {
    var web = try ServingCluster(ServingCluster.job("a", count: 4))
    let ids = web.live.map(\.id)
    try web.report(web.live[3], passes: false)
    let job = try #require(web.stored)

    #expect(RestartStep(of: job, among: ids, size: 2, web.cluster.reader).batch == [ids[3], ids[0]])
    #expect(RestartStep(of: job, among: Array(ids[..<3]), size: 2, web.cluster.reader).batch == [ids[0]])
    #expect(RestartStep(of: job, among: Array(ids[..<3]), size: 1, web.cluster.reader).refusal != nil)
  }

  @Test func aNodeThatFailedBeforeHoldsNoSystemUpdate() throws {
    var web = try ServingCluster(ServingCluster.job("a", type: .system), nodes: 4)
    func failOnLastNode() throws {
      for allocation in web.live where allocation.nodeID == identifier(4) {
        try web.cluster.report(allocation.id, .failed, healthy: false)
      }
    }
    try failOnLastNode()

    try web.run(ServingCluster.job("b", type: .system))
    for _ in 0..<4 {
      try web.prepare()
      try failOnLastNode()
      try web.step()
      try failOnLastNode()
    }
    #expect(web.releases == ["b", "b", "b"])
    #expect(web.cluster.deployment("web")?.status == .successful)
  }

  @Test(arguments: [true, false]) func aSystemUpdateLeavesOutTheNodesThatHaveFailedByThemselves(recovers: Bool) throws {
    var web = try ServingCluster(ServingCluster.job("a", type: .system))
    let old = web.live
    try web.report(old[0], passes: false)
    try web.run(ServingCluster.job("b", type: .system))

    try web.report(old[0], passes: recovers)
    try web.report(old[1], passes: false)
    try web.evaluate()
    #expect(
      Set(web.instances.filter { $0.standing == .fallen }.map(\.holder)) == Set(old[(recovers ? 1 : 0)...1].map(\.id)))
    #expect(web.cluster.deployment("web")?.taskGroups["web"]?.desiredTotal == (recovers ? 2 : 1))
  }

  @Test func aNodeThatFailsWithTheNewVersionHoldsASystemUpdate() throws {
    var web = try ServingCluster(ServingCluster.job("a", type: .system))
    try web.run(ServingCluster.job("b", type: .system))
    try web.prepare()

    let new = try #require(web.live.first { $0.job.value.version == 1 })
    try web.report(new, passes: false, healthy: false)
    try web.settle()
    #expect(web.releases.sorted() == ["a", "a", "b"])
  }

  /// A system job on the nodes whose names match.
  private func agent(on nodes: String, maxParallel: Int = 1) -> Job {
    var constraint = Constraint()
    constraint.lTarget = "${node.unique.name}"
    constraint.operand = "regexp"
    constraint.rTarget = nodes

    return ServingCluster.job("a", type: .system) { job in
      job.constraints = [constraint]
      job.update?.maxParallel = maxParallel
    }
  }

  @Test(arguments: [true, false]) func aSystemJobLeavesExcludedNodesOnceItWorksOnTheNewOnes(works: Bool) throws {
    var web = try ServingCluster(agent(on: "[12]"))
    let old = web.live
    #expect(try web.run(agent(on: "3")).waits["web"].map(\.code) == [.disruptionBudget])

    try web.report(try #require(web.live.first { $0.nodeID == identifier(3) }), passes: works, healthy: works)
    try web.evaluate()
    #expect(old.count(where: web.isLive) == (works ? 1 : 2))

    if !works { try web.cluster.setDeployment(of: "web", .failed) }
    try web.settle()
    #expect(old.count(where: web.isLive) == (works ? 0 : 2))
  }

  @Test func withoutARolloutASystemJobLeavesExcludedNodesAtOnce() throws {
    var web = try ServingCluster(agent(on: "[12]"))
    try web.run(agent(on: "3", maxParallel: 0))
    #expect(web.live.map(\.nodeID) == [identifier(3)])
  }

  @Test(arguments: [true, false]) func aDrainIsWarnedOfASickInstance(isSick: Bool) throws {
    var web = try ServingCluster(ServingCluster.job("a"))
    let old = web.live
    try web.report(old[0], passes: !isSick)
    try web.beginDrain(old[1].nodeID)

    let warning = "no further allocation is stopped until \(old[0].name) is available"
    #expect(web.stored?.drainWarnings(web.cluster.reader) == (isSick ? [warning] : []))
  }

  @Test func aDrainIsToldHowToResumeAPausedInstance() throws {
    var web = try ServingCluster(ServingCluster.job("a"))
    let old = web.live
    var (task, update, payload) = (TaskState(), AllocationStatusChange(), AllocationClientUpdates())
    (task.state, task.paused) = (.pending, "force_pause")
    (update.id, update.clientStatus, update.taskStates) = (old[0].id, .pending, ["main": task])
    payload.updates = [update]
    try web.cluster.apply(.allocationClientUpdates(payload))
    try web.beginDrain(old[1].nodeID)

    let command = "`serai alloc pause -state run -namespace default \(old[0].id.description.prefix(8)) main`"
    #expect(web.stored?.drainWarnings(web.cluster.reader).first?.contains(command) == true)
  }

  @Test(arguments: ["3", "2", "[23]"]) func aCrashingVersionTakesNoExcludedNodeDown(nodes: String) throws {
    var web = try ServingCluster(agent(on: "[12]"))
    var job = agent(on: nodes)
    job.editTask { $0.env["RELEASE"] = "crashing" }
    try web.run(job)

    for _ in 0..<4 {
      try web.prepare()
      for new in web.live where new.job.value.version == 1 { try web.cluster.report(new.id, .failed) }
      try web.evaluate()
    }
    #expect(web.live.contains { $0.nodeID == identifier(1) })
  }

  @Test(arguments: [("none", 256, WaitCode.constraints), ("3", 1_000_000, .resources)])
  func aVersionThatFitsNowhereStopsNothing(nodes: String, memory: Int, code: WaitCode) throws {
    var web = try ServingCluster(agent(on: "[12]"))
    let old = web.live
    var job = agent(on: nodes)
    job.editTask { $0.resources?.memoryMB = memory }

    #expect(try web.run(job).waitCodes == ["web": code])
    try web.settle()
    #expect(old.allSatisfy(web.isLive) && web.cluster.deployment("web")?.status == .running)

    let health = JobHealth(of: try #require(web.stored), in: web.cluster.reader, waits: WaitReport(web.dryRun))
    #expect(health.waitReason == code && health.reason.hasPrefix("version 1 cannot be placed"))
  }

  @Test func aSystemJobThatChangesAllItsNodesHasItsCanaryOnANewOne() throws {
    var web = try ServingCluster(agent(on: "[12]"), nodes: 4)
    let old = web.live
    var job = agent(on: "[34]")
    job.taskGroups[0].update?.canary = 50

    try web.run(job)
    try web.settle()
    #expect(old.allSatisfy(web.isLive))
    #expect(web.live.filter { $0.job.value.version == 1 }.map(\.deploymentStatus?.canary) == [true])

    var promotion = DeploymentPromotion()
    promotion.deployment = try #require(web.cluster.deployment("web")).id
    try web.cluster.apply(.deploymentPromotion(promotion))
    try web.settle()
    #expect(Set(web.live.map(\.nodeID)) == [identifier(3), identifier(4)])
    #expect(web.cluster.deployment("web")?.status == .successful)
  }

  @Test func anExcludedAllocationMakesWayWhereItsDistinctRuleAllowsOnlyOne() throws {
    var distinct = Constraint()
    distinct.lTarget = "${node.datacenter}"
    distinct.operand = "distinct_property"

    var jobs = [agent(on: "1"), agent(on: "2")]
    for index in jobs.indices { jobs[index].constraints.append(distinct) }
    var web = try ServingCluster(jobs[0])

    try web.run(jobs[1])
    #expect(web.live.isEmpty)
    try web.settle()
    #expect(web.live.map(\.nodeID) == [identifier(2)])
  }
}
