import Codec
import Explain
import Model
import Reconciler
import State
import Testing

@testable import Scheduler

/// The rules of docs/reference/updates.md. The simulator's regressions show them with a leader and nodes.
@Suite struct RolloutRuleTests {
  private func crash(_ allocation: StoredAllocation, in web: inout ServingCluster) throws {
    try web.cluster.report(allocation.id, .failed, healthy: allocation.deploymentStatus?.healthy ?? false)
    web.cluster.now = web.cluster.now + .minutes(2)
    try web.evaluate()
  }

  @Test(arguments: [true, false]) func aLowerCountWaitsForItsCanaries(isPromoted: Bool) throws {
    var web = try ServingCluster(ServingCluster.job("a", count: 3))
    try web.run(ServingCluster.job("b", count: 1) { $0.update?.canary = 1 })
    try web.step()
    try crash(try #require(web.live.last), in: &web)
    #expect(web.releases.sorted() == ["a", "a", "a", "b"])

    var promotion = DeploymentPromotion()
    promotion.deployment = try #require(web.cluster.deployment("web")).id
    if isPromoted {
      try web.cluster.apply(.deploymentPromotion(promotion))
    } else {
      try web.cluster.setDeployment(of: "web", .failed)
    }
    try web.settle()
    #expect(web.releases == (isPromoted ? ["b"] : ["a", "a", "a"]))
  }

  /// The count is 3 in the proven version, 1 in a scaling that is cut short, and then 2.
  @Test func instancesThatAScalingHasRemovedDoNotReturnBeforeAPromotion() throws {
    var web = try ServingCluster(ServingCluster.job("a", count: 3))
    try web.run(ServingCluster.job("a", count: 1))
    try web.run(ServingCluster.job("b", count: 2) { $0.update?.canary = 1 })

    #expect(web.instances.count == 1)
    #expect(web.releases.sorted() == ["a", "b"])
  }

  @Test func theBudgetCountsEveryInstanceThatIsRestoredBeforeAPromotion() throws {
    var web = try ServingCluster(ServingCluster.job("a", count: 3))
    try web.run(ServingCluster.job("b", count: 4) { $0.update?.canary = 1 })
    try web.cluster.report(try #require(web.live.last).id, .failed)

    let budget = try #require(web.cluster.reader.budget(of: "web", in: JobKey("default", "web")))
    #expect(web.instances.count == 3 && !budget.permits(restarting: web.live.filter { $0.version == 0 }[0], limit: 1))
  }

  @Test(arguments: [true, false]) func onlyACanaryThatServesCanBePromoted(serves: Bool) throws {
    var web = try ServingCluster(ServingCluster.job("a"))
    try web.run(ServingCluster.job("b") { $0.update?.canary = 1 })
    try web.step()
    try web.report(try #require(web.live.first { $0.isCanary }), passes: serves)

    let deployment = try #require(web.cluster.deployment("web"))
    #expect((deployment.obstacleToPromotion(web.cluster.reader) == nil) == serves)
  }

  @Test func anInstanceIsNotStoppedForAPromotedCanaryThatRestartsWithAValue() throws {
    var web = try ServingCluster(ServingCluster.job("a"))
    try web.run(ServingCluster.job("b") { $0.update?.canary = 1 })
    try web.step()
    let canary = try #require(web.live.first { $0.isCanary })
    try web.report(canary) {
      $0.condition?.templates = TemplateStatus()
      $0.condition?.templates?.phase = .trying
    }

    var promotion = DeploymentPromotion()
    promotion.deployment = try #require(web.cluster.deployment("web")).id
    try web.cluster.apply(.deploymentPromotion(promotion))
    try web.evaluate()
    #expect(web.releases.sorted() == ["a", "a", "b"])

    try web.report(canary)
    try web.evaluate()
    #expect(web.releases == ["b", "a"])
  }

  @Test(arguments: [true, false]) func eachInstanceReturnsToItsLastAvailableVersionUnlessItHasData(hasData: Bool) throws
  {
    func job(_ release: String) -> Job { Self.job(release, count: 3, hasData: hasData) }
    var web = try ServingCluster(job("a"))
    try web.run(job("b"))
    try web.prepare()
    try web.step()
    try web.prepare()
    try web.cluster.setDeployment(of: "web", .failed)
    #expect(web.releases == ["b", "b", "a"])

    for allocation in web.live { try crash(allocation, in: &web) }
    #expect(web.releases == (hasData ? ["b", "a"] : ["b", "a", "a"]))
    #expect(try web.evaluate().waits["web"].map(\.code) == (hasData ? [.notRescheduled] : []))
  }

  @Test func anInstanceKeepsItsLastAvailableVersionWhenItsAllocationsAreCollected() throws {
    var web = try ServingCluster(ServingCluster.job("a"), nodes: 1)
    try web.run(ServingCluster.job("b"))
    try web.prepare()
    try web.step()
    try web.cluster.setDeployment(of: "web", .failed)

    try web.cluster.setStatus(identifier(1), .down)
    try web.evaluate()
    try web.cluster.collectAllocations()
    try web.cluster.restart()
    #expect(web.cluster.allocations("web").isEmpty)

    try web.addNode(2)
    try web.evaluate()
    #expect(web.releases == ["b", "a"])
  }

  @Test func garbageCollectionHandsNoVolumeBackToAnOlderVersion() throws {
    func job(_ release: String) -> Job {
      var volume = VolumeRequest()
      volume.name = "data"
      volume.type = "host"
      volume.source = "data"
      return ServingCluster.job(release, count: 1) { $0.taskGroups[0].volumes["data"] = volume }
    }
    func collect(_ cluster: inout Cluster) throws {
      let evidence = Evidence(in: cluster.reader)
      var reaping = Reaping()
      reaping.allocations = cluster.allocations("web").filter { $0.isClientTerminal && !evidence.includes($0) }.map(
        \.id)
      try cluster.apply(.reaping(reaping))
    }

    var node = makeNode(2)
    node.hostVolumes["data"] = HostVolumeInfo()
    var web = try ServingCluster(job("a"), nodes: 1)
    try web.cluster.add(node)
    try web.settle()
    try web.run(job("b"))
    try web.prepare()
    try web.cluster.setDeployment(of: "web", .failed)
    #expect(web.releases == ["b"])

    try web.cluster.setStatus(node.id, .down)
    try web.settle()
    try collect(&web.cluster)

    try web.cluster.setStatus(node.id, .ready)
    try web.evaluate()
    try collect(&web.cluster)
    #expect(web.releases == ["b"] && web.cluster.allocations("web").count == 1)
  }

  @Test func aNodeThatWasLeftOutReturnsToTheProvenVersionToo() throws {
    var web = try ServingCluster(ServingCluster.job("a", type: .system))
    let sick = web.live[0]
    try web.report(sick, passes: false)
    try web.run(ServingCluster.job("b", type: .system))
    try web.prepare()
    try web.cluster.setDeployment(of: "web", .failed)

    let trial = try #require(web.live.first { $0.nodeID == sick.nodeID })
    #expect(trial.version == 1)
    try web.report(trial)
    try crash(trial, in: &web)
    #expect(web.live.filter { $0.nodeID == sick.nodeID }.map(\.version) == [0])
  }

  @Test func theInstancesThatAFailedVersionHasAddedCountInTheBudget() throws {
    var web = try ServingCluster(ServingCluster.job("a", count: 2))
    try web.run(ServingCluster.job("b", count: 4))
    try web.cluster.setDeployment(of: "web", .failed)
    for allocation in web.live.suffix(2) { try crash(allocation, in: &web) }
    try web.settle()
    #expect(web.releases == ["a", "a", "a", "a"])

    try web.report(web.live[3], passes: false)
    let step = RestartStep(of: try #require(web.stored), among: [web.live[0].id], size: 1, web.cluster.reader)
    #expect(step.batch.isEmpty)
  }

  @Test(arguments: [0, 2]) func aLowerCountRemovesTheSickInstance(sick: Int) throws {
    var web = try ServingCluster(ServingCluster.job("a", count: 3))
    let old = web.live
    try web.report(old[sick], passes: false)

    let smaller = ServingCluster.job("a", count: 1)
    #expect(smaller.outageWarnings(in: web.cluster.reader).isEmpty)
    try web.run(smaller)
    #expect(web.live.map(\.id) == [old[sick == 0 ? 1 : 0].id])
  }

  @Test(arguments: [0, 1]) func aLowerCountRemovesAnInstanceThatServesBetweenItsCrashes(crashing: Int) throws {
    var web = try ServingCluster(ServingCluster.job("a"))
    let old = web.live
    try web.report(old[crashing]) {
      $0.taskStates["main"]?.restarts = 2
      $0.condition?.unsettledTasks = ["main"]
    }

    try web.run(ServingCluster.job("a", count: 1))
    #expect(web.live.map(\.id) == [old[1 - crashing].id])
  }

  @Test func aLowerCountRemovesAReplacementThatHasYetToProveItself() throws {
    var web = try ServingCluster(ServingCluster.job("a"))
    let available = web.live[1]
    try crash(web.live[0], in: &web)
    try #require(web.live.count == 2)
    try web.report(web.live[0])

    try web.run(ServingCluster.job("a", count: 1))
    #expect(web.live.map(\.id) == [available.id])
  }

  @Test(arguments: [true, false]) func aBrokenNodeCountsAgainIfItReturnsWithTheFailedVersionsData(hasData: Bool) throws
  {
    func job(_ release: String) -> Job {
      ServingCluster.job(release, type: .system) {
        $0.taskGroups[0].ephemeralDisk = EphemeralDisk()
        $0.taskGroups[0].ephemeralDisk?.sticky = hasData
      }
    }
    var web = try ServingCluster(job("a"))
    try web.run(job("b"))
    try web.prepare()
    for old in web.cluster.allocations("web") where old.isServerTerminal { try web.cluster.report(old.id, .complete) }
    let broken = try #require(web.live.first { $0.version == 1 })
    try web.report(broken, passes: false, healthy: false)
    try web.cluster.setDeployment(of: "web", .failed)

    for eligibility in [NodeEligibility.ineligible, .eligible] {
      var update = NodeEligibilityUpdate()
      (update.node, update.eligibility) = (broken.nodeID, eligibility)
      try web.cluster.apply(.nodeEligibilityUpdate(update))
      try web.evaluate()
    }

    try web.run(job("c"))
    try web.prepare()
    #expect(web.releases.sorted() == (hasData ? ["a", "a", "c"] : ["a", "c", "c"]))
  }

  @Test(arguments: [1, 4]) func aNewCountDoesNotDeployAFailedVersionAgain(count: Int) throws {
    var web = try ServingCluster(ServingCluster.job("a"))
    try web.run(ServingCluster.job("b"))
    try web.prepare()
    try web.cluster.setDeployment(of: "web", .failed)
    try crash(web.live[0], in: &web)
    try web.settle()

    try web.run(ServingCluster.job("b", count: count))
    try web.settle()
    #expect(web.releases == Array(repeating: "a", count: count) && web.cluster.deployment("web")?.status == .failed)
  }

  @Test func aLowerCountSparesAServingInstanceThatIsBeingDrained() throws {
    var web = try ServingCluster(ServingCluster.job("a", count: 3))
    let old = web.live
    try web.drain(old[0].nodeID)
    for other in old[1...] { try web.report(other, passes: false) }

    try web.run(ServingCluster.job("a", count: 2))
    #expect(web.live.map(\.id) == [old[0].id, old[1].id])
  }

  private static func job(_ release: String, count: Int, hasData: Bool) -> Job {
    ServingCluster.job(release, count: count) {
      $0.taskGroups[0].ephemeralDisk = EphemeralDisk()
      $0.taskGroups[0].ephemeralDisk?.sticky = hasData
    }
  }

  @Test(arguments: [true, false]) func aLowerCountKeepsTheLowestIndexesOfAGroupWithData(hasData: Bool) throws {
    var web = try ServingCluster(Self.job("a", count: 3, hasData: hasData))
    try web.cluster.report(web.live[0].id, .failed)

    let smaller = Self.job("a", count: 2, hasData: hasData)
    #expect(smaller.outageWarnings(in: web.cluster.reader).map { $0.contains("index 0") } == (hasData ? [true] : []))
    try web.run(smaller)
    try web.settle()
    #expect(web.live.map(\.nameIndex) == (hasData ? [0, 1] : [1, 2]))
  }

  @Test func aHighIndexThatHasOutlivedItsCountKeepsItsData() throws {
    var web = try ServingCluster(Self.job("a", count: 3, hasData: false))
    try web.cluster.report(web.live[0].id, .failed)
    try web.run(Self.job("a", count: 2, hasData: false))
    try web.settle()

    try web.run(Self.job("a", count: 2, hasData: true))
    try web.settle()
    #expect(web.live.map(\.nameIndex) == [1, 2] && web.live.allSatisfy { $0.group?.keepsData == true })
  }

  @Test func dataIsRefusedWhileAnIndexIsAboveTheCount() throws {
    var web = try ServingCluster(Self.job("a", count: 3, hasData: false))
    try web.cluster.report(web.live[0].id, .failed)
    try web.run(Self.job("a", count: 2, hasData: false))
    try web.settle()

    let state = web.cluster.reader
    #expect(Self.job("a", count: 2, hasData: true).highIndexProblems(in: state).count == 1)
    #expect(Self.job("a", count: 3, hasData: true).highIndexProblems(in: state).isEmpty)
    #expect(Self.job("b", count: 2, hasData: false).highIndexProblems(in: state).isEmpty)
  }

  @Test(arguments: [1, 60]) func aSlowStartCountsOnceItHasServedLongEnough(seconds: Int64) throws {
    var web = try ServingCluster(ServingCluster.job("a", count: 1))
    try web.run(ServingCluster.job("b", count: 1))
    try web.prepare()
    let slow = web.live[0]
    try web.report(slow, passes: false, healthy: false)
    try web.cluster.setDeployment(of: "web", .failed)

    try web.report(slow, healthy: false) { [now = web.cluster.now] in $0.taskStates["main"]?.startedAt = now }
    web.cluster.now = web.cluster.now + .seconds(seconds)
    try web.evaluate()
    try web.report(slow, passes: false, healthy: false)
    try crash(slow, in: &web)
    #expect(web.releases == [seconds == 60 ? "b" : "a"])
  }

  @Test(arguments: [true, false]) func theFinalFailureOfAnInstanceThatWasDownEndsNoDeployment(wasDown: Bool) throws {
    func job(_ release: String) -> Job {
      ServingCluster.job(release) {
        $0.taskGroups[0].reschedulePolicy = ReschedulePolicy()
        $0.taskGroups[0].reschedulePolicy?.attempts = 0
        $0.taskGroups[0].reschedulePolicy?.unlimited = false
      }
    }
    var web = try ServingCluster(job("a"))
    if wasDown { try web.cluster.report(web.live[0].id, .failed) }
    try web.run(job("b"))
    try web.prepare()
    #expect(web.releases == ["b", "a"])

    try web.cluster.report(web.live[0].id, .failed, healthy: false)
    #expect(try web.evaluate().deploymentFailure == (wasDown ? nil : .unhealthy))
  }

  @Test func aRevertRepairsTheBrokenInstanceBeforeTheOthersHaveTheirVerdicts() throws {
    var web = try ServingCluster(ServingCluster.job("a", count: 3))
    try web.run(ServingCluster.job("b", count: 3))
    try web.prepare()
    try web.report(web.live[0], passes: false, healthy: false)

    try web.run(ServingCluster.job("a", count: 3))
    try web.prepare()
    #expect(web.releases == ["a", "a", "a"] && web.live.allSatisfy { $0.deploymentStatus?.healthy == nil })
  }

  @Test func aVersionNeedsItsCanaryWhileOnlyTheOriginalOfAFailedMoveServes() throws {
    var web = try ServingCluster(ServingCluster.job("a", count: 1) { $0.update?.canary = 1 })
    let original = web.live[0]
    try web.drain(original.nodeID)
    try web.prepare()
    try web.cluster.report(try #require(web.live.first { $0.id != original.id }).id, .failed, healthy: false)

    try web.run(ServingCluster.job("b", count: 1) { $0.update?.canary = 1 })
    #expect(web.isLive(original))
    #expect(web.live.filter { $0.version == 1 }.map(\.isCanary) == [true])
  }

  @Test func crashesSoonAfterEachVerdictAreNoProgress() throws {
    var web = try ServingCluster(ServingCluster.job("a"))
    try web.run(ServingCluster.job("b"))
    try web.prepare()

    var failures: [DeploymentFailureCause?] = []
    for _ in 0..<3 {
      let copy = web.live[0]
      try web.report(copy, healthy: true)
      try web.evaluate()

      web.cluster.now = web.cluster.now + .minutes(4)
      try web.cluster.report(copy.id, .failed, healthy: true)
      try web.cluster.transition([copy.id]) { $0.forceReschedule = true }
      failures.append(try web.evaluate().deploymentFailure)
    }
    #expect(failures.map { $0 != nil } == [false, false, true])
  }

  @Test(arguments: [true, false]) func aFailedVersionDisplacesAReturningOriginalOnlyIfItServes(serves: Bool) throws {
    func job(_ release: String) -> Job {
      ServingCluster.job(release, count: 1) {
        $0.taskGroups[0].disconnect = DisconnectStrategy()
        $0.taskGroups[0].disconnect?.lostAfter = .minutes(10)
      }
    }
    var web = try ServingCluster(job("a"))
    let original = web.live[0]
    try web.cluster.setStatus(original.nodeID, .disconnected)
    try web.settle()

    try web.run(job("b"))
    try web.prepare()
    try web.report(try #require(web.live.first { $0.version == 1 }), passes: serves, healthy: serves)
    try web.cluster.setDeployment(of: "web", .failed)

    try web.cluster.setStatus(original.nodeID, .ready)
    try web.report(original, healthy: true)
    try web.settle()
    #expect(web.releases == [serves ? "b" : "a"] && web.isLive(original) == !serves)
  }

  @Test(arguments: [true, false], ["a", "b"])
  func aServingOriginalIsNotStoppedForACopyThatHasYetToWork(copyServes: Bool, release: String) throws {
    func job(_ release: String) -> Job {
      ServingCluster.job(release, count: 1) {
        $0.taskGroups[0].disconnect = DisconnectStrategy()
        $0.taskGroups[0].disconnect?.lostAfter = .minutes(10)
        $0.taskGroups[0].disconnect?.reconcile = "keep_replacement"
      }
    }
    var web = try ServingCluster(job("a"))
    let original = web.live[0]
    try web.cluster.setStatus(original.nodeID, .disconnected)
    try web.run(job(release))
    let copy = try #require(web.live.first { $0.id != original.id })
    if copyServes { try web.report(copy, healthy: true) }

    try web.cluster.setStatus(original.nodeID, .ready)
    try web.report(original, healthy: true)
    try web.evaluate()
    #expect(web.live.map(\.id) == [copyServes ? copy.id : original.id])
  }

  @Test func aCopyThatGaveWayDoesNotHideTheFailureOfItsOriginal() throws {
    func job(_ release: String) -> Job {
      ServingCluster.job(release, count: 1) {
        $0.update?.canary = 1
        $0.taskGroups[0].disconnect = DisconnectStrategy()
        $0.taskGroups[0].disconnect?.lostAfter = .minutes(10)
      }
    }
    var web = try ServingCluster(job("a"))
    let original = web.live[0]
    try web.cluster.setStatus(original.nodeID, .disconnected)
    try web.evaluate()
    try web.cluster.setStatus(original.nodeID, .ready)
    try web.report(original, healthy: true)
    try web.settle()
    try #require(web.cluster.allocations("web").contains { $0.stopReason == .originalKept })

    try web.run(job("b"))
    try web.cluster.report(original.id, .failed, healthy: true)
    #expect(try web.evaluate().waits["web"].contains { $0.code == .delay })
    #expect(web.releases == ["b"])

    web.cluster.now = web.cluster.now + .minutes(2)
    try web.evaluate()
    let restored = try #require(web.live.first { !$0.isCanary })
    #expect(restored.previousAllocation == original.id && restored.nodeID != original.nodeID)
  }

  @Test func aRenamedGroupIsUpdatedWithinTheBudget() throws {
    var web = try ServingCluster(ServingCluster.job("a"))
    try web.run(ServingCluster.job("a") { $0.taskGroups[0].name = "front" })
    try web.prepare()
    #expect(web.live.map(\.groupName).sorted() == ["front", "web"])

    try web.settle()
    #expect(web.live.map(\.groupName) == ["front", "front"] && web.cluster.deployment("web")?.status == .successful)
  }

  @Test(arguments: [true, false]) func aRenamedGroupIsToldFromOneThatComesOrGoes(comes: Bool) throws {
    func job(_ name: String, hasCron: Bool) -> Job {
      ServingCluster.job("a", count: 3) { job in
        var cron = job.taskGroups[0]
        cron.name = "cron"
        cron.count = 1
        job.taskGroups[0].name = name
        if hasCron { job.taskGroups.insert(cron, at: 0) }
      }
    }
    var web = try ServingCluster(job("web", hasCron: !comes))
    try web.run(job("front", hasCron: comes))
    try web.prepare()

    #expect(web.live.map(\.groupName).filter { $0 != "cron" }.sorted() == ["front", "web", "web"])
  }

  @Test func aCountOfZeroDoesNotProveAVersionThatHasFailed() throws {
    var web = try ServingCluster(ServingCluster.job("a"))
    try web.run(ServingCluster.job("b"))
    try web.cluster.setDeployment(of: "web", .failed)
    try web.run(ServingCluster.job("b", count: 0))
    try web.step()
    #expect(web.live.isEmpty)

    try web.run(ServingCluster.job("b"))
    #expect(web.releases == ["a", "a"] && web.cluster.deployment("web")?.status == .failed)
  }

  @Test func aNewCountDoesNotRedeployWhatHasFailedInPlace() throws {
    func job(count: Int) -> Job {
      ServingCluster.job("a", count: count) { $0.taskGroups[0].shutdownDelay = .seconds(1) }
    }
    var web = try ServingCluster(ServingCluster.job("a"))
    try web.run(job(count: 2))
    try web.cluster.setDeployment(of: "web", .failed)
    try web.run(job(count: 3))

    #expect(web.live.last?.version == 0 && web.live.count == 3 && web.cluster.deployment("web")?.status == .failed)
  }

  @Test func aScalingDoesNotRedeployWhatHasFailedAfterItsPromotion() throws {
    var web = try ServingCluster(ServingCluster.job("a", count: 3))
    try web.run(ServingCluster.job("b", count: 3) { $0.update?.canary = 1 })
    try web.step()
    var promotion = DeploymentPromotion()
    promotion.deployment = try #require(web.cluster.deployment("web")).id
    try web.cluster.apply(.deploymentPromotion(promotion))
    try web.evaluate()
    try web.cluster.setDeployment(of: "web", .failed)

    var scaling = JobScaling()
    scaling.namespace = "default"
    scaling.jobID = "web"
    scaling.group = "web"
    scaling.event.count = 4
    try web.cluster.apply(.jobScaling(scaling))
    try web.settle()
    #expect(web.releases.sorted() == ["a", "a", "b", "b"] && web.cluster.deployment("web")?.status == .failed)
  }

  @Test func instancesThatFoundNoNodeJoinTheDeploymentInTheirOrder() throws {
    let job = ServingCluster.job("a", count: 5) { $0.constraints = [makeConstraint("", "distinct_hosts", "true")] }
    var web = try ServingCluster(job, nodes: 1)
    #expect(try web.evaluate().evaluation.queuedAllocations["web"] == 4)

    try web.addNode(2)
    try web.addNode(3)
    #expect(try web.evaluate().evaluation.queuedAllocations["web"] == 2)
    #expect(web.live.map(\.nameIndex) == [0, 1, 2] && Set(web.live.map(\.deploymentID)).count == 1)
  }

  @Test func aFailedScalingForbidsNothing() throws {
    func job(count: Int) -> Job {
      ServingCluster.job("a", count: count) { $0.constraints = [makeConstraint("", "distinct_hosts", "true")] }
    }
    var web = try ServingCluster(job(count: 1), nodes: 1)
    try web.run(job(count: 2))
    #expect(web.cluster.deployment("web")?.lacksOnlyCapacity(web.cluster.reader) == false)
    try web.step()
    #expect(web.cluster.deployment("web")?.lacksOnlyCapacity(web.cluster.reader) == true)

    try web.cluster.setDeployment(of: "web", .failed)
    try web.addNode(2)
    try crash(web.live[0], in: &web)
    #expect(web.live.map(\.version) == [1, 1])
  }

  @Test func theSameFileTriesAgainOnceTheBadNodeIsDrained() throws {
    let key = JobKey("default", "web")
    var web = try ServingCluster(ServingCluster.job("a", type: .system))
    try web.run(ServingCluster.job("b", type: .system))
    try web.prepare()
    let broken = try #require(web.live.first { $0.version == 1 })
    try web.cluster.report(broken.id, .failed, healthy: false)

    let deployment = try #require(web.cluster.deployment("web"))
    var failure = DeploymentStatusUpdates()
    failure.updates = [DeploymentStatusChange(deployment.id, .failed, "")]
    failure.updates[0].failures = DeploymentFailures.atFailure(of: deployment, state: web.cluster.reader, waits: nil)
    try web.cluster.apply(.deploymentStatusUpdates(failure))
    #expect(!web.cluster.reader.retriesUnchangedJob(key))

    try web.beginDrain(broken.nodeID)
    try web.cluster.collectAllocations()
    var registration = JobRegistration()
    registration.job = ServingCluster.job("b", type: .system)
    registration.forcesVersion = web.cluster.reader.retriesUnchangedJob(key)
    try web.cluster.apply(.jobRegistration(registration))

    try web.settle()
    #expect(web.releases == ["b", "b"] && web.cluster.deployment("web")?.status == .successful)
    #expect(!web.cluster.reader.retriesUnchangedJob(key))
  }

  /// Each further try of a system job's revert would leave one more failed node out, and then stop the job on the next.
  @Test func aRevertThatHasFailedIsNeitherTriedAgainNorAdvised() throws {
    let key = JobKey("default", "web")
    var web = try ServingCluster(ServingCluster.job("a"))
    var stability = JobStability()
    (stability.namespace, stability.jobID, stability.version, stability.stable) = ("default", "web", 0, true)
    try web.cluster.apply(.jobStability(stability))

    for (release, advice) in [("b", "`serai job revert -namespace default web 0`"), ("a", "with a changed `meta`")] {
      try web.run(ServingCluster.job(release))
      try web.prepare()
      try web.cluster.setDeployment(of: "web", .failed)
      #expect(!web.cluster.reader.retriesUnchangedJob(key))
      #expect(try #require(web.cluster.reader.job(key)).remedyForFailedDeployment.hasSuffix(advice))
    }
  }

  @Test func withoutAStableVersionTheAdviceNamesTheProvenOne() throws {
    var web = try ServingCluster(ServingCluster.job("a"))
    var stability = JobStability()
    (stability.namespace, stability.jobID, stability.version, stability.stable) = ("default", "web", 0, false)
    try web.cluster.apply(.jobStability(stability))

    for release in ["b", "c"] {
      try web.run(ServingCluster.job(release))
      try web.cluster.setDeployment(of: "web", .failed)
    }
    #expect(try #require(web.stored).remedyForFailedDeployment.hasSuffix("`serai job revert -namespace default web 0`"))
  }

  /// Each of the three nodes has one instance, and none has the memory for the new version.
  @Test func anUpdateThatFitsNowhereNamesWhatItsOwnNodeLacksAndCanBeTriedAgain() throws {
    func job(_ release: String, memory: Int) -> Job {
      ServingCluster.job(release, count: 3) { job in
        job.constraints = [makeConstraint("", "distinct_hosts", "true")]
        job.editTask { $0.resources?.memoryMB = memory }
      }
    }
    let key = JobKey("default", "web")
    var web = try ServingCluster(job("a", memory: 100))

    let metric = try #require(web.run(job("b", memory: 1_000_000)).evaluation.failedTGAllocs["web"])
    #expect(metric.dimensionExhausted == ["memory": 1] && metric.nodesFiltered == 2)
    #expect(!web.cluster.reader.retriesUnchangedJob(key))

    let deployment = try #require(web.cluster.deployment("web"))
    var failure = DeploymentStatusUpdates()
    failure.updates = [DeploymentStatusChange(deployment.id, .failed, "")]
    failure.updates[0].failures = DeploymentFailures.atFailure(of: deployment, state: web.cluster.reader, waits: nil)
    try web.cluster.apply(.deploymentStatusUpdates(failure))
    #expect(web.cluster.reader.retriesUnchangedJob(key))
  }

  @Test func aNodeWhoseClockIsBehindDoesNotSkipTheRescheduleDelay() throws {
    var web = try ServingCluster(ServingCluster.job("a", count: 1))
    let failed = try #require(web.live.first)
    try web.cluster.report(failed.id, .failed, finishedAt: web.cluster.now + .hours(-24))
    try web.evaluate()
    #expect(web.live.isEmpty)

    web.cluster.now = web.cluster.now + .minutes(2)
    try web.evaluate()
    #expect(web.live.count == 1)
  }

  @Test(arguments: [1, 2]) func aNewVersionAvoidsTheNodeOnWhichItsInstanceHasFailed(nodes: Int) throws {
    var affinity = Affinity()
    affinity.lTarget = "${node.unique.name}"
    affinity.operand = "="
    affinity.rTarget = "node-1"
    affinity.weight = 100

    var web = try ServingCluster(ServingCluster.job("a", count: 1) { $0.affinities = [affinity] }, nodes: nodes)
    try #require(web.live.map(\.nodeID) == [identifier(1)])

    try web.cluster.report(web.live[0].id, .failed)
    try web.run(ServingCluster.job("b", count: 1) { $0.affinities = [affinity] })
    #expect(web.releases == ["b"] && web.live.map(\.nodeID) == [identifier(UInt64(nodes))])
  }

  @Test(arguments: [true, false]) func aSickInstanceThatIsStoppedLeavesItsNode(isSick: Bool) throws {
    var web = try ServingCluster(ServingCluster.job("a"))
    let old = web.live[0]
    try web.report(old, passes: !isSick)

    try web.cluster.transition([old.id]) { $0.migrate = true }
    try web.evaluate()
    #expect(!web.isLive(old) && web.live.count == 2)
    #expect((web.live[0].nodeID != old.nodeID) == isSick)
  }

  @Test(arguments: [true, false]) func aDelayNamesItsCommandIfATemplateMayBeTheCause(hasTemplate: Bool) throws {
    var web = try ServingCluster(
      ServingCluster.job("a", count: 1) { job in job.editTask { $0.templates = hasTemplate ? [Template()] : [] } })
    try web.cluster.report(web.live[0].id, .failed)
    try web.evaluate()

    let health = JobHealth(of: try #require(web.stored), in: web.cluster.reader, waits: WaitReport(web.dryRun))
    #expect(health.waitReason == .delay)
    #expect(health.reason.contains("`serai job eval -force-reschedule ") == hasTemplate)
  }

  @Test(arguments: [1, 2, 5]) func aStandbyIsTriedOnUpToThreeNodes(nodes: Int) throws {
    var web = try ServingCluster(ServingCluster.job("a", count: 1), nodes: nodes)
    try web.run(ServingCluster.job("b", count: 1))

    var tried: [Identifier] = []
    while let standby = web.standbys.first, tried.count <= nodes {
      tried.append(standby.nodeID)
      try web.cluster.report(standby.id, .failed)
      if try web.evaluate().deploymentFailure == .preparation { break }
    }
    #expect(tried.count == min(nodes, 3) && Set(tried).count == tried.count && web.releases == ["a"])
  }

  @Test(arguments: [true, nil]) func onlyAnExplicitOverlapMakesADrainWaitForANode(overlap: Bool?) throws {
    var job = ServingCluster.job("a", count: 1) { $0.update?.canary = 1 }
    job.taskGroups[0].migrate?.overlap = overlap
    var web = try ServingCluster(job, nodes: 1)
    try web.drain(identifier(1))
    #expect(web.releases == (overlap == true ? ["a"] : []))
  }

  @Test func onlyAChangeOfTheRecordsIsStored() throws {
    var web = try ServingCluster(ServingCluster.job("a"))
    #expect(LogEntry.planResult(try web.run(ServingCluster.job("b")).plan).format == 7)
    #expect(web.records?.rollout.proven == 0)
    #expect(try web.evaluate().plan.records == nil)
  }

  @Test(arguments: [JobType.service, .system]) func anAdoptionInMidRolloutChangesNothing(type: JobType) throws {
    var web = try ServingCluster(ServingCluster.job("a", type: type, count: 3))
    try web.run(ServingCluster.job("b", type: type, count: 3))

    for step in 0..<8 {
      var adopted = web
      try adopted.cluster.restart()
      #expect(adopted.instances == web.instances && adopted.records?.rollout == web.records?.rollout)

      try adopted.forgetRecords()
      let plan = try adopted.evaluate().plan
      #expect(plan.placements.isEmpty && plan.changes.isEmpty)
      #expect(adopted.instances.map(\.allocations) == web.instances.map(\.allocations))

      if step.isMultiple(of: 2) { try web.prepare() } else { try web.step() }
    }
  }

}
