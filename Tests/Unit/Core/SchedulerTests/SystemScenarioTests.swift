import Codec
import Glibc
import Model
import Scheduler
import State
import Testing

@Suite struct SystemScenarioTests {
  @Test func everyNodeThatSuitsGetsOne() throws {
    var cluster = Cluster()
    try cluster.addNodes(4) { number, node in if number == 3 { node.attributes["kernel.name"] = "windows" } }
    let job = makeJob("s", type: .system) { $0.constraints = [makeConstraint("${attr.kernel.name}", "=", "linux")] }
    let result = try cluster.run(job)
    #expect(Set(cluster.running("s").map(\.nodeID)) == [identifier(1), identifier(2), identifier(3)])
    #expect(result.evaluation.failedTGAllocs.isEmpty)
    #expect(try cluster.evaluate("s").changesNothing)
    // A new node gets one too.
    try cluster.add(makeNode(9))
    #expect(try cluster.evaluate("s", .nodeUpdate).plan.placements.count == 1)
    // A node that is lost loses it, and no other takes it.
    try cluster.setStatus(identifier(1), .down)
    let lost = try cluster.evaluate("s", .nodeUpdate)
    #expect(lost.plan.placements.isEmpty && cluster.running("s").count == 3)
  }

  @Test func countIsTheNumberOnEachNode() throws {
    var cluster = Cluster()
    try cluster.addNodes(2)
    for count in [0, 3, 1, 0] {
      let result = try cluster.run(makeJob("s", type: .sysbatch) { $0.taskGroups[0].count = count })
      #expect(cluster.running("s").map { Int($0.nameIndex) }.sorted() == (0..<count).flatMap { [$0, $0] })
      #expect(result.annotations.desiredTGUpdates["web"]?.place == (count == 3 ? 6 : 0))
      #expect(try cluster.evaluate("s").changesNothing)
    }
  }

  @Test func aFullNodeIsReportedAndWaitedFor() throws {
    var cluster = Cluster()
    try cluster.addNodes(2)
    try cluster.run(makeJob("a", count: 1, cpu: 3_900))
    let result = try cluster.run(makeJob("s", type: .system))
    #expect(cluster.running("s").count == 1)
    #expect(result.evaluation.failedTGAllocs["web"]?.dimensionExhausted == ["cpu": 1])
    #expect(result.blockedEvaluation != nil)
  }

  /// Every allocation says how full it makes its own node, by the published formula.
  @Test(arguments: [JobType.system, .sysbatch]) func everyAllocationHasTheScoreOfItsNode(_ type: JobType) throws {
    var cluster = Cluster()
    try cluster.addNodes(2) { number, node in if number == 1 { node.nodeResources?.cpu.cpuShares = 1_000 } }
    try cluster.run(makeJob("s", type: type, cpu: 500, memory: 4_096))
    try #require(cluster.running("s").count == 2)
    for allocation in cluster.running("s") {
      let metrics = try #require(allocation.allocation(includingJob: false).metrics)
      let shown = try #require(metrics.scoreMetaData.first)
      let freeCPU = allocation.nodeID == identifier(1) ? 3_500.0 / 4_000 : 0.5
      let expected = (20 - pow(10, freeCPU) - pow(10, 0.5)) / 18
      #expect(metrics.scoreMetaData.count == 1 && metrics.nodesEvaluated == 2)
      #expect(shown.nodeID == allocation.nodeID && abs(shown.normScore - expected) < 1e-5)
      #expect(shown.scores == ["binpack": shown.normScore])
    }
    // A snapshot keeps it.
    var pieces: [[UInt8]] = []
    var encoder = StateEncoder(cluster.reader)
    while let piece = encoder.next() { pieces.append(piece) }
    var decoder = StateDecoder()
    for piece in pieces { try decoder.add(piece) }
    let restored = try decoder.finish().reader
    for allocation in cluster.running("s") {
      let metrics = restored.allocation(allocation.id)?.value.allocation(includingJob: false).metrics
      #expect(metrics == allocation.allocation(includingJob: false).metrics)
    }
  }

  @Test func theScoreCountsVictimsAsGone() throws {
    var cluster = Cluster()
    try cluster.addNodes(1)
    try cluster.run(makeJob("low", count: 1, cpu: 3_900) { $0.priority = 10 })
    try cluster.run(makeJob("s", type: .system, cpu: 2_000, memory: 4_096) { $0.priority = 80 })
    let placed = try #require(cluster.running("s").first)
    let shown = try #require(placed.allocation(includingJob: false).metrics?.scoreMetaData.first)
    #expect(abs(shown.normScore - (20 - 2 * pow(10, 0.5)) / 18) < 1e-5)
  }

  // MARK: Deployments

  private func deployed(_ change: @Sendable (inout UpdateStrategy) -> Void = { _ in }) -> Job {
    makeJob("s", type: .system) { job in
      var update = UpdateStrategy()
      update.maxParallel = 1
      update.stagger = .seconds(10)
      change(&update)
      job.update = update
    }
  }

  private func version(_ cluster: Cluster, _ version: UInt64) -> Int {
    cluster.running("s").count { $0.job.value.version == version }
  }

  /// No more than `max_parallel` nodes change at a time.
  @Test func aSystemJobGoesOverToANewVersionNodeByNode() throws {
    var cluster = Cluster()
    try cluster.addNodes(4)
    try cluster.run(deployed())
    var deployment = try #require(cluster.deployment("s"))
    #expect(deployment.taskGroups["web"]?.desiredTotal == 4 && deployment.taskGroups["web"]?.placedAllocs == 4)
    #expect(cluster.running("s").count == 4, "the first version is placed on all nodes at once")
    try cluster.settle("s", healthy: true)
    try cluster.evaluate("s", .deploymentWatcher)
    #expect(cluster.deployment("s")?.status == .successful)

    let next = deployed().destructivelyChanged()
    #expect(try cluster.run(next).plan.placements.count == 1)
    deployment = try #require(cluster.deployment("s"))
    #expect(deployment.jobVersion == 1 && deployment.taskGroups["web"]?.desiredTotal == 4)
    for step in 2...4 {
      // Nothing goes on before the last one is healthy, however long it takes.
      cluster.now = cluster.now + .seconds(60)
      #expect(try cluster.evaluate("s", .deploymentWatcher).plan.placements.isEmpty)
      try cluster.settle("s", healthy: true)
      #expect(try cluster.evaluate("s", .deploymentWatcher).plan.placements.count == 1)
      #expect(version(cluster, 1) == step)
    }
    try cluster.settle("s", healthy: true)
    try cluster.evaluate("s", .deploymentWatcher)
    #expect(cluster.deployment("s")?.status == .successful && version(cluster, 1) == 4)
    #expect(try cluster.evaluate("s").changesNothing)
  }

  /// `stagger` passes between one step and the next.
  @Test func betweenTwoStepsStaggerPasses() throws {
    var cluster = Cluster()
    try cluster.addNodes(3)
    try cluster.run(deployed())
    try cluster.settle("s", healthy: true)
    try cluster.run(deployed().destructivelyChanged())
    try cluster.settle("s", healthy: true)
    let early = try cluster.evaluate("s", .deploymentWatcher)
    #expect(early.plan.placements.isEmpty)
    #expect(early.wakeAt == cluster.now + .seconds(10))
    cluster.now = cluster.now + .seconds(10)
    #expect(try cluster.evaluate("s", .rollingUpdate).plan.placements.count == 1)
  }

  /// An update whose steps are further apart than its deadline could never end well.
  @Test(arguments: [(20, 40), (0, 0), (600, 600)]) func theProgressDeadlineLeavesTimeForStagger(
    _ asked: Int, _ given: Int
  ) throws {
    var cluster = Cluster()
    try cluster.addNodes(2)
    try cluster.run(
      deployed {
        $0.stagger = .seconds(30)
        $0.healthyDeadline = .seconds(10)
        $0.progressDeadline = .seconds(Int64(asked))
      })
    #expect(cluster.deployment("s")?.taskGroups["web"]?.progressDeadline == .seconds(Int64(given)))
  }

  /// `canary` of a system job is a share of its nodes, and no more than have to change.
  @Test(
    arguments: [(20, 10, 2), (1, 10, 1), (50, 2, 2), (100, 10, 5), (45, 1, 1)]) func canariesAreAPercentageOfTheNodes(
      _ percentage: Int, _ parallel: Int, _ first: Int
    ) throws
  {
    var cluster = Cluster()
    try cluster.addNodes(parallel == 10 && percentage < 100 ? 10 : 5)
    let job = deployed {
      $0.canary = percentage
      $0.maxParallel = parallel
    }
    try cluster.run(job)
    #expect(cluster.deployment("s")?.taskGroups["web"]?.desiredCanaries == 0, "a first version has nothing to prove")
    try cluster.settle("s", healthy: true)
    let result = try cluster.run(job.destructivelyChanged())
    #expect(result.plan.placements.count == first && result.plan.placements.allSatisfy(\.canary))
    #expect(cluster.deployment("s")?.statusDescription == "Deployment is running but requires manual promotion")
  }

  /// Nomad stops at `max_parallel` canaries. Jobs that were written for Serai 0.4 count on the whole percentage.
  @Test func maxParallelPacesCanariesButDoesNotLimitThem() throws {
    var cluster = Cluster()
    try cluster.addNodes(4)
    let job = deployed { $0.canary = 50 }
    try cluster.run(job)
    try cluster.settle("s", healthy: true)

    #expect(try cluster.run(job.destructivelyChanged()).plan.placements.map(\.canary) == [true])
    #expect(cluster.deployment("s")?.taskGroups["web"]?.desiredCanaries == 2)

    for expected in [[true], []] {
      try cluster.settle("s", healthy: true)
      cluster.now = cluster.now + .seconds(60)
      #expect(try cluster.evaluate("s", .deploymentWatcher).plan.placements.map(\.canary) == expected)
    }
  }

  @Test func theOtherNodesWaitForTheCanariesPromotion() throws {
    var cluster = Cluster()
    try cluster.addNodes(5)
    let job = deployed {
      $0.canary = 40
      $0.maxParallel = 5
    }
    try cluster.run(job)
    try cluster.settle("s", healthy: true)
    try cluster.run(job.destructivelyChanged())
    try cluster.settle("s", healthy: true)
    cluster.now = cluster.now + .seconds(60)
    #expect(try cluster.evaluate("s", .deploymentWatcher).plan.placements.isEmpty)
    try cluster.add(makeNode(9))
    #expect(
      try cluster.evaluate("s", .nodeUpdate).plan.placements.map(\.jobVersion) == [0],
      "a node that joins gets the proven version")
    try cluster.settle("s", healthy: true)
    let deployment = try #require(cluster.deployment("s"))
    #expect(deployment.status == .running && deployment.taskGroups["web"]?.desiredCanaries == 2)
    var promotion = DeploymentPromotion()
    promotion.deployment = deployment.id
    cluster.index += 1
    _ = try cluster.state.apply(.deploymentPromotion(promotion), index: cluster.index, time: cluster.now).get()
    #expect(try cluster.evaluate("s", .deploymentWatcher).plan.placements.count == 4)
    try cluster.settle("s", healthy: true)
    try cluster.evaluate("s", .deploymentWatcher)
    #expect(cluster.deployment("s")?.status == .successful && version(cluster, 1) == 6)
  }

  @Test(arguments: [true, false]) func theReplacementOfACanaryCanBePromoted(hasFailed: Bool) throws {
    var cluster = Cluster()
    try cluster.addNodes(1)
    let job = deployed { $0.canary = 50 }
    try cluster.run(job)
    try cluster.settle("s", healthy: true)
    let canary = try #require(try cluster.run(job.destructivelyChanged()).plan.placements.first)

    if hasFailed {
      try cluster.report(canary.id, .failed)
    } else {
      try cluster.transition([canary.id]) { $0.migrate = true }
    }
    #expect(try cluster.evaluate("s", hasFailed ? .allocFailure : .allocStop).plan.placements.map(\.canary) == [true])
    try cluster.settle("s", healthy: true)

    var promotion = DeploymentPromotion()
    promotion.deployment = try #require(cluster.deployment("s")).id
    cluster.index += 1
    _ = try cluster.state.apply(.deploymentPromotion(promotion), index: cluster.index, time: cluster.now).get()
    try cluster.evaluate("s", .deploymentWatcher)
    #expect(cluster.deployment("s")?.status == .successful)
  }

  @Test func anUnhealthyNodeHoldsTheRolloutAndNewNodesGetTheProvenVersion() throws {
    var cluster = Cluster()
    try cluster.addNodes(3)
    let job = deployed { $0.maxParallel = 2 }
    try cluster.run(job)
    try cluster.settle("s", healthy: true)
    try cluster.run(job.destructivelyChanged())
    try cluster.settle("s", healthy: false)
    cluster.now = cluster.now + .seconds(60)
    #expect(try cluster.evaluate("s", .deploymentWatcher).plan.placements.isEmpty)
    try cluster.setDeployment(of: "s", .failed)
    try cluster.add(makeNode(9))
    #expect(
      try cluster.evaluate("s", .nodeUpdate).plan.placements.map(\.jobVersion) == [0],
      "what has failed is not tried elsewhere")
    #expect(version(cluster, 1) == 2)

    // Each node gets back the version with which it was last available.
    try cluster.transition(cluster.running("s").map(\.id)) { $0.migrate = true }
    try cluster.evaluate("s", .allocStop)
    #expect(version(cluster, 0) == 4)
  }

  @Test func whileCanariesWaitAnEarlierVersionThatGoesOnFailingIsBegunLaterEachTime() throws {
    var cluster = Cluster()
    try cluster.addNodes(2)
    let job = deployed { $0.canary = 50 }
    try cluster.run(job)
    try cluster.settle("s", healthy: true)
    try cluster.run(job.destructivelyChanged())
    func failEarlier() throws -> SchedulingResult {
      let earlier = try #require(cluster.running("s").first { $0.job.value.version == 0 })
      try cluster.report(earlier.id, .failed)
      return try cluster.evaluate("s", .allocFailure)
    }
    #expect(try failEarlier().plan.placements.map(\.jobVersion) == [0])
    let second = try failEarlier()
    #expect(second.plan.placements.isEmpty)
    let follow = try #require(second.plan.evaluations.last)
    #expect(follow.triggeredBy == .allocReschedule && follow.waitUntil != nil)
    cluster.now = cluster.now + .seconds(60)
    #expect(try cluster.work(on: follow).plan.placements.map(\.jobVersion) == [0])
  }

  /// It would only have to be stopped again.
  @Test func anEarlierVersionDoesNotReturnWhereTheNewOneMayNotRun() throws {
    var cluster = Cluster()
    try cluster.addNodes(3)
    let job = deployed { $0.canary = 30 }
    try cluster.run(job)
    try cluster.settle("s", healthy: true)
    var next = job.destructivelyChanged()
    next.constraints = [makeConstraint("${node.unique.name}", "!=", "node-3")]
    try cluster.run(next)
    try cluster.settle("s", healthy: true)

    let excluded = try #require(cluster.running("s").first { $0.nodeID == identifier(3) })
    try cluster.report(excluded.id, .failed)
    #expect(try cluster.evaluate("s").plan.placements.isEmpty)
    #expect(cluster.running("s").count == 2)
  }

  @Test func whatWasStoppedWithTheJobDoesNotReturnWhenTheNextVersionFails() throws {
    var cluster = Cluster()
    try cluster.addNodes(2)
    try cluster.run(deployed())
    try cluster.settle("s", healthy: true)
    try cluster.stop("s")
    try cluster.settle("s")
    try cluster.setStatus(identifier(2), .down)
    try cluster.run(deployed().destructivelyChanged())
    try cluster.setDeployment(of: "s", .failed)
    try cluster.setStatus(identifier(2), .ready)
    try cluster.evaluate("s", .nodeUpdate)
    #expect(version(cluster, 2) == 2)
  }

  /// Found by the simulator: the other nodes waited for ever for one that had been drained.
  @Test(arguments: [false, nil] as [Bool?]) func anUnprovenNodeThatIsDrainedHoldsNoRollout(healthy: Bool?) throws {
    var cluster = Cluster()
    try cluster.addNodes(2)
    try cluster.run(deployed())
    try cluster.settle("s", healthy: true)
    try cluster.run(deployed().destructivelyChanged())
    try cluster.settle("s", healthy: healthy)
    cluster.now = cluster.now + .seconds(60)
    let first = try #require(cluster.running("s").first { $0.job.value.version == 1 })
    try cluster.drain(first.nodeID)
    try cluster.evaluate("s", .nodeDrain)
    try cluster.settle("s")
    #expect(cluster.running("s").map(\.job.value.version) == [1])
  }

  @Test func aNodeThatJoinsWhileTheRolloutGoesOnBelongsToIt() throws {
    var cluster = Cluster()
    try cluster.addNodes(2)
    try cluster.run(deployed())
    try cluster.settle("s", healthy: true)
    try cluster.run(deployed().destructivelyChanged())
    try cluster.add(makeNode(9))
    #expect(try cluster.evaluate("s", .nodeUpdate).plan.placements.count == 1)
    let state = try #require(cluster.deployment("s")?.taskGroups["web"])
    #expect(state.desiredTotal == 3 && state.placedAllocs == 2)
  }

  /// What runs on a node that takes nothing new stays what it is, and nobody waits for it.
  @Test(arguments: [1, 2, 3] as [UInt64]) func aNodeThatIsNotEligibleHoldsNoRollout(closed: UInt64) throws {
    var cluster = Cluster()
    try cluster.addNodes(3)
    try cluster.run(deployed())
    try cluster.settle("s", healthy: true)
    try cluster.evaluate("s", .deploymentWatcher)
    func setEligible(_ isEligible: Bool) throws {
      var payload = NodeEligibilityUpdate()
      payload.node = identifier(closed)
      payload.eligibility = isEligible ? .eligible : .ineligible
      try cluster.apply(.nodeEligibilityUpdate(payload))
    }
    try setEligible(false)
    #expect(try cluster.run(deployed().destructivelyChanged()).plan.placements.count == 1)
    for _ in 0..<2 {
      try cluster.settle("s", healthy: true)
      cluster.now = cluster.now + .seconds(10)
      try cluster.evaluate("s", .deploymentWatcher)
    }
    #expect(version(cluster, 1) == 2 && cluster.deployment("s")?.status == .successful)
    let result = try cluster.evaluate("s")
    #expect(result.changesNothing && !result.plan.evaluations.contains { $0.triggeredBy == .rollingUpdate })
    try setEligible(true)
    try cluster.evaluate("s", .nodeUpdate)
    #expect(version(cluster, 1) == 3)
  }

  @Test(arguments: [1, 2, 3] as [UInt64]) func aNodeWithoutRoomForTheNewVersionHoldsNoRollout(small: UInt64) throws {
    var cluster = Cluster()
    for number in 1...3 as ClosedRange<UInt64> { try cluster.add(makeNode(number, cpu: number == small ? 600 : 4_000)) }
    try cluster.run(deployed())
    try cluster.settle("s", healthy: true)
    try cluster.evaluate("s", .deploymentWatcher)
    var next = deployed()
    next.taskGroups[0].tasks[0].resources?.cpu = 1_000
    #expect(try cluster.run(next).plan.placements.count == 1)
    try cluster.settle("s", healthy: true)
    cluster.now = cluster.now + .seconds(10)
    try cluster.evaluate("s", .deploymentWatcher)
    #expect(version(cluster, 1) == 2 && version(cluster, 0) == 1)
  }

  /// `max_parallel = 0` changes everything at once and deploys nothing.
  @Test func forcedUpdatesChangeAllNodesAtOnceAndNothingIsDeployed() throws {
    var cluster = Cluster()
    try cluster.addNodes(4)
    let job = deployed { $0.maxParallel = 0 }
    try cluster.run(job)
    try cluster.settle("s")
    #expect(try cluster.run(job.destructivelyChanged()).plan.placements.count == 4)
    #expect(cluster.deployment("s") == nil)
  }

  @Test func aSysbatchJobRunsOnceOnEachNode() throws {
    var cluster = Cluster()
    try cluster.addNodes(3)
    let job = makeJob("s", type: .sysbatch)
    try cluster.run(job)
    for allocation in cluster.running("s") { try cluster.report(allocation.id, .complete) }
    #expect(try cluster.evaluate("s").changesNothing)
    try cluster.run(job.destructivelyChanged())
    #expect(cluster.running("s").count == 3)
  }

  @Test func aStoppedSystemJobStopsEverywhere() throws {
    var cluster = Cluster()
    try cluster.addNodes(3)
    try cluster.run(makeJob("s", type: .system))
    try cluster.stop("s")
    #expect(cluster.running("s").isEmpty)
  }
}
