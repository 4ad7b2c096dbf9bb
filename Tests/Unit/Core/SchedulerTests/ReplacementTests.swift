import Codec
import Explain
import Model
import State
import Testing

@testable import Scheduler

/// The order of an instance's stop and start, and the version that it gets.
@Suite struct ReplacementTests {
  private static func overlapping(_ job: inout Job) {
    job.migrate = MigrateStrategy()
    job.migrate?.overlap = true
  }

  private static func withCanary(_ job: inout Job) { job.update?.canary = 1 }

  // MARK: One at a time

  @Test(arguments: [true, false]) func aReplacementElsewhereWaitsForItsPredecessor(isForced: Bool) throws {
    var web = try ServingCluster(ServingCluster.job("a", count: 1))
    let old = web.live[0]
    try web.drain(old.nodeID)
    if isForced { try web.cluster.transition([old.id]) { $0.migrate = true } }

    if isForced { try web.evaluate() } else { try web.prepare() }
    #expect(web.live.map(\.awaitsPredecessor) == [true])
    #expect(try web.evaluate().changesNothing)

    try web.cluster.report(old.id, .complete)
    try web.evaluate()
    #expect(web.live.map(\.awaitsPredecessor) == [false])
  }

  @Test func aPredecessorOnALostNodeIsNotWaitedFor() throws {
    var web = try ServingCluster(ServingCluster.job("a", count: 1))
    let old = web.live[0]
    try web.drain(old.nodeID)
    try web.prepare()

    try web.cluster.setStatus(old.nodeID, .down)
    try web.evaluate()
    #expect(web.live.map(\.awaitsPredecessor) == [false])
  }

  @Test(arguments: [overlapping, withCanary] as [@Sendable (inout Job) -> Void])
  func aMoveThatOverlapsStopsTheOldOneWhenTheNewOneIsAvailable(option: @Sendable (inout Job) -> Void) throws {
    var web = try ServingCluster(ServingCluster.job("a", count: 1, option))
    let old = web.live[0]
    try web.drain(old.nodeID)
    try web.prepare()

    let new = try #require(web.live.first { $0.id != old.id })
    try web.report(new)
    try web.evaluate()
    #expect(web.isLive(old) && !new.awaitsPredecessor)

    try web.step()
    #expect(web.live.map(\.id) == [new.id])
  }

  /// An instance whose node has returned from a reboot, so that only its replacement serves.
  private func rebooted() throws -> (web: ServingCluster, original: StoredAllocation, replacement: StoredAllocation) {
    var web = try ServingCluster(
      ServingCluster.job("a", count: 1) { job in
        job.taskGroups[0].disconnect = DisconnectStrategy()
        job.taskGroups[0].disconnect?.lostAfter = .hours(1)
        job.taskGroups[0].disconnect?.reconcile = "keep_original"
      })
    let original = web.live[0]
    try web.cluster.setStatus(original.nodeID, .disconnected)
    try web.evaluate()
    try web.step()

    let replacement = try #require(web.live.first { $0.id != original.id })
    try web.cluster.setStatus(original.nodeID, .ready)
    try web.report(original, passes: false) { [now = web.cluster.now] in
      $0.taskStates["main"]?.startedAt = now + .seconds(1)
    }
    return (web, original, replacement)
  }

  @Test(arguments: [false, true]) func aReplacementRunsUntilTheOriginalServesAgain(isDrained: Bool) throws {
    var (web, original, replacement) = try rebooted()
    if isDrained { try web.drain(replacement.nodeID) }

    #expect(try web.evaluate().wakeAt != nil)
    #expect(web.isLive(original) && web.isLive(replacement))
    #expect(try web.evaluate().changesNothing)

    try web.report(original)
    try web.evaluate()
    #expect(web.live.map(\.id) == [original.id])
  }

  @Test func anOriginalThatNeverServesAgainGivesWay() throws {
    var (web, _, replacement) = try rebooted()
    let deadline = try web.evaluate().wakeAt

    web.cluster.now = try #require(deadline)
    try web.evaluate()
    #expect(web.live.map(\.id) == [replacement.id])
  }

  @Test func aMigratingDiskForbidsTheOverlap() throws {
    var web = try ServingCluster(
      ServingCluster.job("a", count: 1) { job in
        Self.overlapping(&job)
        job.taskGroups[0].ephemeralDisk = EphemeralDisk()
        job.taskGroups[0].ephemeralDisk?.migrate = true
      })

    try web.drain(web.live[0].nodeID)
    try web.prepare()
    #expect(web.live.map(\.awaitsPredecessor) == [true])
  }

  @Test func anOverlapWhoseReplacementFailsIsGivenUp() throws {
    var web = try ServingCluster(ServingCluster.job("a", count: 1, Self.overlapping))
    let old = web.live[0]
    let target = try #require((1...3).map(identifier).first { $0 != old.nodeID })
    try web.cluster.apply(
      .allocationTransitions(RebalancingMove(allocation: old, target: target).request(random: &web.cluster.random)))
    try web.evaluate()
    try web.prepare()

    try web.report(try #require(web.live.first { $0.nodeID == target }), passes: false, healthy: false)
    try web.settle()
    #expect(web.live.map(\.id) == [old.id] && web.live[0].desiredTransition == DesiredTransition())
  }

  @Test func theHealthNamesAFailedOverlapUntilTheNextTrySucceeds() throws {
    var web = try ServingCluster(ServingCluster.job("a", count: 1, Self.overlapping))
    let old = web.live[0]
    try web.drain(old.nodeID)
    try web.prepare()

    try web.report(try #require(web.live.first { $0.id != old.id }), passes: false, healthy: false)
    try web.settle()
    #expect(web.health.status == .degraded && web.health.reason.contains("the new copy of web.web[0]"))

    web.cluster.now = web.cluster.now + .minutes(1)
    try web.settle()
    #expect(!web.isLive(old) && web.health.status == .healthy)
  }

  @Test func theHealthCountsTheOldInstancesOfARenamedGroup() throws {
    var web = try ServingCluster(ServingCluster.job("a", count: 3))
    try web.run(ServingCluster.job("b", count: 3) { $0.taskGroups[0].name = "front" })
    try web.prepare()
    try web.report(try #require(web.live.first { $0.groupName == "front" }), passes: false, healthy: false)
    try web.cluster.setDeployment(of: "web", .failed)
    try web.evaluate()

    #expect(web.health.status == .degraded)
    #expect(web.health.passing == 2 && web.health.wanted == 3)
  }

  @Test(arguments: [0, 1]) func aLowerCountKeepsTheLowestIndexAlsoInAFailedMove(moved: Int) throws {
    var web = try ServingCluster(ServingCluster.job("a", count: 2, Self.overlapping))
    let old = web.live.sorted { $0.nameIndex < $1.nameIndex }
    try web.beginDrain(old[moved].nodeID)
    try web.move([old[moved].id])
    try web.prepare()

    let new = try #require(web.live.first { $0.previousAllocation == old[moved].id })
    try web.cluster.report(new.id, .failed)
    try web.run(ServingCluster.job("b", count: 1, Self.overlapping))
    #expect(web.isLive(old[0]))

    try web.settle()
    #expect(web.releases == ["b"] && web.live.map(\.nameIndex) == [0])
  }

  // MARK: Versions

  @Test func aFailedInstanceGetsThePromotedVersionAfterItsDelay() throws {
    var web = try ServingCluster(ServingCluster.job("good", Self.withCanary))
    let old = web.live
    try web.run(ServingCluster.job("rejected", Self.withCanary))
    try web.step()
    try web.cluster.setDeployment(of: "web", .failed)
    try web.run(ServingCluster.job("next", Self.withCanary))
    try web.step()

    try web.cluster.report(old[1].id, .failed)
    #expect(try web.evaluate().waits["web"].map(\.code) == [.delay])
    #expect(web.releases.sorted() == ["good", "next"])

    web.cluster.now = web.cluster.now + .seconds(30)
    try web.evaluate()
    #expect(web.releases.sorted() == ["good", "good", "next"])
    #expect(web.live.first { $0.previousAllocation == old[1].id }?.rescheduleTracker?.events.count == 1)
  }

  @Test func theStableVersionStaysInTheHistoryAndReplacesWhatWasCollected() throws {
    var web = try ServingCluster(ServingCluster.job("good", count: 1, Self.withCanary))
    let old = web.live[0]
    for number in 1...9 { try web.run(ServingCluster.job("broken \(number)", count: 1, Self.withCanary)) }
    #expect(web.stored?.versions.map(\.spec.value.version) == [9, 8, 7, 6, 5, 4, 0])

    var reaping = Reaping()
    reaping.allocations = [old.id]
    try web.cluster.apply(.reaping(reaping))
    try web.evaluate()
    #expect(web.releases.sorted() == ["broken 9", "good"])
  }

  // MARK: Resizing

  private static func sized(_ memory: Int, resize: String? = "in_place") -> Job {
    ServingCluster.job("a") { job in
      job.editTask {
        $0.resources?.memoryMB = memory
        $0.resources?.resize = resize
      }
    }
  }

  @Test(arguments: [("in_place", 4_000, 2), ("in_place", 5_000, 1), ("in_place", 100, 1), (nil, 4_000, 0)])
  func aNewSizeIsTakenInPlaceAsFarAsItFits(resize: String?, memory: Int, kept: Int) throws {
    var web = try ServingCluster(Self.sized(1_000), nodes: 1)
    let result = try web.run(Self.sized(memory, resize: resize))

    #expect(result.annotations.desiredTGUpdates["web"]?.inPlaceUpdate == UInt64(kept))
    #expect(web.live.count { $0.demand.memory == memory } == kept)
  }

  @Test(arguments: [(800, 0), (1_000, 1), (1_200, 2)])
  func aHigherMemoryMaxIsTakenInPlaceAsFarAsTheQuotaAllows(limit: Int, resized: Int) throws {
    func job(memoryMax: Int) -> Job {
      ServingCluster.job("b") { job in
        job.editTask {
          $0.resources?.memoryMaxMB = memoryMax
          $0.resources?.resize = "in_place"
        }
      }
    }

    var web = try ServingCluster(ServingCluster.job("a"))
    var update = SchedulerConfigurationUpdate()
    update.configuration = web.cluster.reader.schedulerConfiguration
    update.configuration.memoryOversubscriptionEnabled = true
    try web.cluster.apply(.schedulerConfiguration(update))
    try web.run(job(memoryMax: 300))
    try web.settle()

    var change = QuotaChange()
    change.quota.name = "q"
    change.quota.limits = [QuotaLimit()]
    change.quota.limits[0].region = "global"
    change.quota.limits[0].regionLimit.memoryMaxMB = limit
    try web.cluster.apply(.quotaChange(change))
    var upsert = NamespaceUpsert()
    upsert.namespaces = [try #require(web.cluster.reader.namespace("default")).value]
    upsert.namespaces[0].quota = "q"
    try web.cluster.apply(.namespaceUpsert(upsert))

    try web.run(job(memoryMax: 600))
    let usage = web.cluster.reader.usage(of: change.quota, region: "global")
    #expect(usage.used.map(\.value.regionLimit.memoryMaxMB) == [600 + 300 * resized])
  }

  @Test func aSizeThatTheNodeRefusesIsReplacedWithinTheBudget() throws {
    var web = try ServingCluster(Self.sized(1_000))
    let old = web.live
    try web.run(Self.sized(100))
    try web.report(old[0], healthy: true) { $0.condition?.refusesResize = true }

    try web.evaluate()
    try web.prepare()
    #expect(old.count(where: web.isLive) == 1)

    try web.step()
    try web.report(old[1], healthy: true) { $0.condition?.refusesResize = true }
    try web.settle()
    #expect(!old.contains(where: web.isLive) && web.live.count == 2)
  }

  @Test func aRefusedShrinkKeepsItsBookingAndGoingBackReplacesNothing() throws {
    var web = try ServingCluster(Self.sized(1_000))
    let old = web.live
    try web.run(Self.sized(100))
    try web.report(old[0]) { $0.condition?.refusesResize = true }
    #expect(web.live.map(\.demand.memory) == [1_000, 1_000])
    #expect(web.live.map { $0.passes(in: web.cluster.reader) } == [false, true])

    try web.run(Self.sized(1_000))
    try web.settle()
    #expect(old.allSatisfy(web.isLive) && web.live.map(\.demand.memory) == [1_000, 1_000])
  }

  // MARK: Rebalancing

  private func rebalance(_ web: inout ServingCluster) throws -> Int {
    var dryRun = web.dryRun
    let moves = try dryRun.rebalance([JobKey("default", "web")])
    for move in moves { try web.cluster.apply(.allocationTransitions(move.request(random: &web.cluster.random))) }
    return moves.count
  }

  @Test func rebalancingRestoresASpreadWithTheFewestMovesOneAtATime() throws {
    var spread = Spread()
    spread.attribute = "${node.unique.name}"
    var web = try ServingCluster(ServingCluster.job("a", count: 6) { $0.spreads = [spread] }, nodes: 1)
    #expect(try rebalance(&web) == 0)

    for number in [2, 3] as [UInt64] { try web.addNode(number) }
    #expect(try rebalance(&web) == 4)
    try web.evaluate()
    #expect(web.standbys.count == 1)

    try web.settle()
    #expect(Dictionary(grouping: web.live, by: \.nodeID).values.map(\.count) == [2, 2, 2])
    #expect(try rebalance(&web) == 0)
  }

  @Test(arguments: [(2, false, false, 2), (2, true, false, 0), (1, false, false, 0), (1, false, true, 1)])
  func rebalancingLeavesDataAndOnlyInstancesAlone(count: Int, isSticky: Bool, overlaps: Bool, moves: Int) throws {
    var affinity = Affinity()
    affinity.lTarget = "${node.unique.name}"
    affinity.operand = "!="
    affinity.rTarget = "node-1"
    affinity.weight = 100

    let job = ServingCluster.job("a", count: count) { job in
      job.affinities = [affinity]
      job.taskGroups[0].ephemeralDisk = EphemeralDisk()
      job.taskGroups[0].ephemeralDisk?.sticky = isSticky
      if overlaps { Self.overlapping(&job) }
    }
    var web = try ServingCluster(job, nodes: 1)
    for number in [2, 3] as [UInt64] { try web.addNode(number) }
    #expect(try rebalance(&web) == moves)
  }

  @Test(arguments: [true, false]) func theDiskOfTheVersionThatMovesDecidesAboutAnOverlap(migrates: Bool) throws {
    func job(_ release: String, migrates: Bool) -> Job {
      ServingCluster.job(release, count: 1) { job in
        Self.withCanary(&job)
        job.taskGroups[0].ephemeralDisk = EphemeralDisk()
        job.taskGroups[0].ephemeralDisk?.migrate = migrates
      }
    }
    var web = try ServingCluster(job("a", migrates: migrates))
    let old = web.live[0]
    try web.run(job("rejected", migrates: !migrates))
    try web.cluster.setDeployment(of: "web", .failed)
    try web.settle()

    try web.drain(old.nodeID)
    try web.prepare()
    #expect(web.isLive(old) != migrates)
    #expect(web.live.filter { $0.id != old.id }.map(\.awaitsPredecessor) == [migrates])
  }

  @Test func aSystemJobsNewGroupAndAResizeDoNotTakeTheSameCapacity() throws {
    var job = ServingCluster.job("a", type: .system) { $0.editTask { $0.resources?.resize = "in_place" } }
    var web = try ServingCluster(job, nodes: 1)

    job.editTask { $0.resources?.memoryMB = 5_000 }
    job.taskGroups.insert(job.taskGroups[0], at: 0)
    job.taskGroups[0].name = "first"
    try web.run(job)
    #expect(web.live.map(\.demand.memory).sorted() == [5_000])
  }

  @Test(arguments: [true, false]) func aStopThatItsNodeNeverHeardKeepsToTheDisconnectBlock(replaces: Bool) throws {
    var web = try ServingCluster(
      ServingCluster.job("a", count: 1) { job in
        job.taskGroups[0].disconnect = DisconnectStrategy()
        job.taskGroups[0].disconnect?.lostAfter = .hours(1)
        job.taskGroups[0].disconnect?.replace = replaces
      })
    let node = web.live[0].nodeID
    try web.drain(node)
    try web.prepare()
    #expect(Disconnection.longest(on: node, web.cluster.reader) == (replaces ? nil : .hours(1)))

    for status in [NodeStatus.disconnected, .down] {
      try web.cluster.setStatus(node, status)
      #expect(try web.evaluate().waits["web"].map(\.code) == (replaces ? [] : [.disconnected]))
      #expect(web.live.map(\.awaitsPredecessor) == [!replaces])
    }

    try web.cluster.stop("web")
    #expect(web.cluster.reader.allocations(onNode: node).map(\.value.clientStatus) == [.lost])
  }

  @Test(arguments: [false, true]) func aPlanWarnsOfAStickyDiskThatStaysBehind(migrates: Bool) throws {
    var job = ServingCluster.job("a", count: 1)
    job.taskGroups[0].ephemeralDisk = EphemeralDisk()
    job.taskGroups[0].ephemeralDisk?.sticky = true
    job.taskGroups[0].ephemeralDisk?.migrate = migrates
    var web = try ServingCluster(job)

    var elsewhere = Constraint()
    elsewhere.lTarget = "${node.unique.id}"
    elsewhere.operand = "!="
    elsewhere.rTarget = "\(web.live[0].nodeID)"
    job.constraints = [elsewhere]

    let warnings = try web.run(job).warnings(in: web.cluster.reader, namesJobs: true)
    #expect(warnings.joined().contains("starts with an empty disk") == !migrates)
  }

  @Test(arguments: [true, false]) func anUpdateThatComesBeforeTheDrainsMoveOverlapsToo(overlaps: Bool) throws {
    func job(_ release: String) -> Job {
      ServingCluster.job(release, count: 1) { if overlaps { Self.overlapping(&$0) } }
    }
    var web = try ServingCluster(job("a"))
    let old = web.live[0]

    try web.beginDrain(old.nodeID)
    try web.run(job("b"))
    try web.prepare()

    try web.evaluate()
    #expect(web.releases.sorted() == (overlaps ? ["a", "b"] : ["b"]))

    try web.step()
    #expect(web.releases == ["b"])
  }

  @Test(arguments: [true, false]) func aRequestedRescheduleKeepsToTheDisconnectBlock(replaces: Bool) throws {
    var web = try ServingCluster(
      ServingCluster.job("a", type: .batch, count: 1) { job in
        job.update = nil
        job.taskGroups[0].disconnect = DisconnectStrategy()
        job.taskGroups[0].disconnect?.lostAfter = .hours(1)
        job.taskGroups[0].disconnect?.replace = replaces
      })
    let old = web.live[0]

    try web.cluster.transition([old.id]) { $0.reschedule = true }
    try web.evaluate()
    #expect(!web.isLive(old))
    #expect(Disconnection.longest(on: old.nodeID, web.cluster.reader) == (replaces ? nil : .hours(1)))
  }

  @Test(arguments: [JobType.service, .system]) func aJobThatIsPinnedToADrainingNodeNamesIt(type: JobType) throws {
    var pin = Constraint()
    pin.lTarget = "${node.unique.name}"
    pin.operand = "="
    pin.rTarget = "node-2"
    var web = try ServingCluster(ServingCluster.job("a", type: type, count: 1) { $0.constraints = [pin] })

    for node in [1, 2] as [UInt64] { try web.beginDrain(identifier(node)) }
    try web.move(web.live.map(\.id))
    try web.step()

    let health = JobHealth(of: try #require(web.stored), in: web.cluster.reader, waits: WaitReport(web.dryRun))
    #expect(health.waitReason == .constraints)
    #expect(health.reason.contains(#"node "node-2" is feasible but draining; 1 other node does not meet"#))
  }

  @Test func anOverlapThatFindsNoNodeSaysSo() throws {
    var web = try ServingCluster(ServingCluster.job("a", count: 1, Self.overlapping), nodes: 1)
    try web.drain(identifier(1))

    let health = JobHealth(of: try #require(web.stored), in: web.cluster.reader, waits: WaitReport(web.dryRun))
    #expect(health.passing == 1 && health.reason.hasPrefix("a replacement cannot be placed: no node is ready"))

    let why = try #require(PlacementExplanation.explain(JobKey("default", "web"), WaitReport(web.dryRun))?.groups.first)
    #expect(why.placed == 1 && why.desired == 1 && why.waitReason == .constraints)
    #expect(why.reasons.last == "the group keeps 1 allocation running that cannot move yet")
  }
}

extension ServingCluster {
  fileprivate var health: JobHealth {
    stored.map { JobHealth(of: $0, in: cluster.reader, waits: WaitReport(dryRun)) } ?? JobHealth()
  }
}
