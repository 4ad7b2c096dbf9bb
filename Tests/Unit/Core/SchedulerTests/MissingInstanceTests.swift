import Codec
import Model
import State
import Testing

@testable import Scheduler

/// Which instances without an allocation count against the disruption budget.
@Suite struct MissingInstanceTests {
  private func onePerNode(count: Int) -> Job {
    ServingCluster.job("a", count: count) { $0.constraints = [makeConstraint("", "distinct_hosts", "true")] }
  }

  private func mayRestartOne(_ web: ServingCluster) throws -> Bool {
    !RestartStep(of: try #require(web.stored), among: [web.live[0].id], size: 1, web.cluster.reader).batch.isEmpty
  }

  @Test(arguments: [1, 2]) func whatAFailedDeploymentHasNotPlacedHoldsUpOnlyTheLastInstance(nodes: Int) throws {
    var web = try ServingCluster(onePerNode(count: 4), nodes: nodes)
    try web.cluster.setDeployment(of: "web", .failed)
    try web.evaluate()

    #expect(web.live.count == nodes && web.stored?.queued["web", default: 0] == 4 - nodes)
    #expect(try mayRestartOne(web) == (nodes > 1))
  }

  @Test func anInstanceThatHasFailedCountsAlsoAfterAFailedDeployment() throws {
    var web = try ServingCluster(onePerNode(count: 3), nodes: 3)
    try web.cluster.setDeployment(of: "web", .failed)
    try web.cluster.report(web.live[2].id, .failed)
    try web.evaluate()

    #expect(web.live.count == 2)
    #expect(try !mayRestartOne(web))
  }

  @Test func thePlanThatMovesAnOutdatedSystemAllocationGivesItsNodeTheNext() throws {
    var web = try ServingCluster(ServingCluster.job("a", type: .system))
    let old = web.live
    try web.run(ServingCluster.job("b", type: .system))
    try web.cluster.setDeployment(of: "web", .paused)

    try web.move([old[1].id])
    try web.prepare()
    #expect(!web.isLive(old[1]) && web.releases == ["a", "a", "a"])

    let step = RestartStep(of: try #require(web.stored), among: [old[2].id], size: 1, web.cluster.reader)
    #expect(step.batch.isEmpty)
  }

  @Test(arguments: [JobType.service, .system]) func restartsThatFindNoNodeKeepToTheBudget(type: JobType) throws {
    var web = try ServingCluster(ServingCluster.job("a", type: type, count: 3))
    let old = web.live
    try web.run(ServingCluster.job("b", type: type, count: 3) { $0.editTask { $0.resources?.memoryMB = 1 << 20 } })

    for allocation in old {
      try web.move([allocation.id])
      try web.settle()
    }
    #expect(old.count(where: web.isLive) == (type == .service ? 2 : 3))
    #expect(web.live.allSatisfy { $0.desiredTransition.migrate != true })
  }

  @Test func anUpdateThatFitsNowhereDoesNotWaitForAnInstanceThatServes() throws {
    var web = try ServingCluster(ServingCluster.job("a"))
    let result = try web.run(ServingCluster.job("b") { $0.editTask { $0.resources?.memoryMB = 1 << 20 } })
    #expect(result.waits["web"].map(\.code) == [.resources])
  }

  @Test(arguments: [3, 4]) func aTemplatesTurnLetsNoDrainPassAMissingInstance(nodes: Int) throws {
    var web = try ServingCluster(onePerNode(count: 4), nodes: nodes)
    let restarting = web.live[0]
    try web.report(restarting) { $0.condition?.templates = ServingCluster.askingForTurn }
    try #require(try web.orderTemplates() == [.take])

    try web.beginDrain(restarting.nodeID)
    try web.report(restarting, passes: false) {
      $0.condition?.templates = TemplateStatus()
      $0.condition?.templates?.phase = .trying
    }

    try web.evaluate()
    #expect(web.isLive(restarting))

    try web.report(restarting)
    try web.evaluate()
    #expect(web.isLive(restarting) == (nodes == 3))
  }

  @Test(arguments: [true, false]) func anUpdateSparesTheLastInstanceWhileOthersFitNowhere(addsNode: Bool) throws {
    func job(_ release: String, count: Int) -> Job {
      ServingCluster.job(release, count: count) { $0.constraints = [makeConstraint("", "distinct_hosts", "true")] }
    }
    var web = try ServingCluster(job("a", count: 3), nodes: 1)

    try web.run(job("b", count: 3))
    try web.settle()
    #expect(web.releases == ["a"])
    #expect(try web.evaluate().waits["web"].contains { $0.code == .disruptionBudget })
    #expect(try !mayRestartOne(web))

    if addsNode { try web.addNode(2) } else { try web.run(job("b", count: 1)) }
    try web.settle()
    #expect(web.releases == (addsNode ? ["b", "b"] : ["b"]))
  }

  @Test func onlyAnUpdateThatHasReplacedAllInstancesWaitsForCapacityWithoutADeadline() throws {
    func job(_ release: String) -> Job {
      ServingCluster.job(release, count: 3) { $0.constraints = [makeConstraint("", "distinct_hosts", "true")] }
    }
    var web = try ServingCluster(job("a"), nodes: 2)
    var isWaiting: Bool? { web.records?.rollout.progressBy.isZero }
    #expect(isWaiting == false)

    try web.run(job("b"))
    try web.prepare()
    try web.step()
    #expect(isWaiting == false)

    try web.settle()
    #expect(isWaiting == true)

    try web.addNode(3)
    try web.evaluate()
    #expect(isWaiting == false)
  }

  @Test(arguments: [true, false]) func anInstanceServesBetweenItsCrashesIfItPassesItsChecks(passes: Bool) throws {
    var web = try ServingCluster(onePerNode(count: 2), nodes: 1)
    try web.report(web.live[0], passes: passes) {
      $0.taskStates["main"]?.restarts = 2
      $0.condition?.unsettledTasks = ["main"]
    }
    #expect(try mayRestartOne(web) == !passes)
  }

  @Test func aRestartStopsNothingOnANodeThatTheNewVersionExcludes() throws {
    var web = try ServingCluster(ServingCluster.job("a", type: .system))
    let old = web.live
    try web.run(
      ServingCluster.job("b", type: .system) { $0.constraints = [makeConstraint("${node.class}", "=", "none")] })

    try web.move(old.map(\.id))
    #expect(old.allSatisfy(web.isLive) && web.live.allSatisfy { $0.desiredTransition.migrate != true })
  }

  @Test(arguments: [true, false]) func anotherNodeOfTheRackMakesUpForLostSysbatchWork(isSameRack: Bool) throws {
    var cluster = Cluster()
    func add(_ number: UInt64, rack: String) throws {
      var node = makeNode(number)
      node.meta["rack"] = rack
      try cluster.add(node)
    }
    try add(1, rack: "a")
    let job = makeJob("web", type: .sysbatch, count: 1) {
      $0.constraints = [makeConstraint("${meta.rack}", "distinct_property", "1")]
    }
    try cluster.run(job)
    try cluster.report(cluster.running("web")[0].id, .lost)

    var closure = NodeEligibilityUpdate()
    closure.node = identifier(1)
    closure.eligibility = .ineligible
    try cluster.apply(.nodeEligibilityUpdate(closure))
    try add(2, rack: isSameRack ? "a" : "b")
    try cluster.evaluate("web")
    try cluster.report(cluster.running("web")[0].id, .complete)

    let stored = try #require(cluster.reader.job(JobKey("default", "web")))
    let progress = BatchProgress(of: stored.spec.value, cluster.reader.allocations(ofJob: stored.key))
    #expect(progress.succeeded == 1 && progress.unfinished.count == (isSameRack ? 0 : 1))
  }

  @Test(arguments: [true, false]) func aRestartedInstanceIsAvailableOnlyWhenItsNodeHasVerifiedIt(isVerifying: Bool)
    throws
  {
    var web = try ServingCluster(ServingCluster.job("a"))
    try web.report(web.live[1]) { $0.condition?.isVerifying = isVerifying }
    #expect(try mayRestartOne(web) == !isVerifying)

    var payload = AllocationClientUpdates()
    payload.updates = [AllocationStatusChange()]
    payload.updates[0].condition = web.live[1].condition
    let entry = LogEntry.allocationClientUpdates(payload)
    #expect(entry.format == (isVerifying ? 5 : 4))
  }
}
