import Codec
import Model
import Scheduler
import State
import Testing

/// The `disconnect` block, sentence by sentence.
@Suite struct DisconnectScenarioTests {
  private func job(
    _ id: String = "a", type: JobType = .service, count: Int = 2, lostAfter: Int64? = 600, replace: Bool = true,
    stopAfter: Int64? = nil, reconcile: String = "best_score"
  ) -> Job {
    makeJob(id, type: type, count: count) { job in
      var disconnect = DisconnectStrategy()
      disconnect.lostAfter = lostAfter.map { .seconds($0) }
      disconnect.replace = replace
      disconnect.stopOnClientAfter = stopAfter.map { .seconds($0) }
      disconnect.reconcile = reconcile
      job.taskGroups[0].disconnect = disconnect
    }
  }

  /// A cluster of three nodes of which the first, with one of the job's allocations, has gone silent.
  private func silent(_ job: Job) throws -> (cluster: Cluster, original: Identifier, node: Identifier) {
    var cluster = Cluster()
    try cluster.addNodes(3)
    try cluster.run(job)
    try cluster.settle(job.id)
    let original = try #require(cluster.running(job.id).first)
    try cluster.setStatus(original.nodeID, .disconnected)
    return (cluster, original.id, original.nodeID)
  }

  private func onNode(_ cluster: Cluster, _ node: Identifier) -> [StoredAllocation] {
    cluster.running("a").filter { $0.nodeID == node }
  }

  @Test func anAllocationIsUnknownUntilLostAfterAndReplacedMeanwhile() throws {
    var (cluster, original, node) = try silent(job())
    let silentOnes = onNode(cluster, node).count
    let result = try cluster.evaluate("a", .nodeUpdate)
    #expect(cluster.reader.allocation(original)?.value.clientStatus == .unknown)
    #expect(cluster.reader.allocation(original)?.value.desiredStatus == .run)
    #expect(result.plan.placements.count == silentOnes)
    #expect(result.plan.placements.contains { $0.previous == original })
    let timeout = try #require(result.plan.evaluations.first { $0.triggeredBy == .maxDisconnectTimeout })
    #expect(timeout.waitUntil == cluster.now + .seconds(600))
    // Nothing more to do until then.
    #expect(try cluster.evaluate("a", .nodeUpdate).changesNothing)
    cluster.now = cluster.now + .seconds(600)
    let second = try cluster.work(on: timeout)
    #expect(second.plan.placements.isEmpty)
    #expect(cluster.reader.allocation(original)?.value.clientStatus == .lost)
    #expect(cluster.running("a").count == 2)
  }

  @Test(arguments: [JobType.batch, .service], [true, false])
  func aSecondCopyWaitsForTheReportOfANodeThatIsBack(type: JobType, isReported: Bool) throws {
    var cluster = Cluster()
    try cluster.addNodes(1)
    try cluster.run(job(type: type, count: 1))
    try cluster.settle("a")
    let original = try #require(cluster.running("a").first)
    try cluster.setStatus(original.nodeID, .disconnected)
    try cluster.evaluate("a", .nodeUpdate)

    try cluster.setStatus(original.nodeID, .ready)
    #expect(try cluster.evaluate("a", .nodeUpdate).plan.placements.isEmpty)

    if isReported { try cluster.report(original.id, type == .batch ? .complete : .running) }
    cluster.now = cluster.now + .seconds(11)
    #expect(try cluster.evaluate("a", .nodeUpdate).plan.placements.count == (isReported ? 0 : 1))
  }

  /// The unknown one has left its place to its replacement, whatever the new version says about others.
  @Test func aVersionThatReplacesNothingCountsWhatIsReplacedAlready() throws {
    var cluster = try silent(job()).cluster
    try cluster.evaluate("a", .nodeUpdate)
    try cluster.run(job(count: 6, replace: false).destructivelyChanged())
    #expect(try cluster.evaluate("a").plan.placements.isEmpty, "all six were placed at once")
  }

  /// The replacement of a replacement stands in as well: when the first is given up nothing is missing.
  @Test func whatWasUpdatedMeanwhileIsNotReplacedAgain() throws {
    var (cluster, original, node) = try silent(job())
    try cluster.evaluate("a", .nodeUpdate)
    func settleOthers() throws {
      for allocation in cluster.allocations("a") where allocation.nodeID != node && !allocation.isClientTerminal {
        try cluster.report(allocation.id, allocation.isServerTerminal ? .complete : .running, healthy: true)
      }
    }
    try settleOthers()
    try cluster.run(job().destructivelyChanged())
    for _ in 0..<3 {
      try settleOthers()
      try cluster.evaluate("a", .deploymentWatcher)
    }
    cluster.now = cluster.now + .seconds(600)
    try cluster.evaluate("a", .maxDisconnectTimeout)
    #expect(cluster.reader.allocation(original)?.value.clientStatus == .lost)
    #expect(cluster.names("a") == ["a.web[0]", "a.web[1]"])
    #expect(cluster.running("a").allSatisfy { $0.job.value.version == 1 })
  }

  /// Neither of the two has the current version, and nothing links them but their name.
  @Test func aReconnectedAllocationYieldsToItsUpdatedReplacement() throws {
    var (cluster, original, node) = try silent(job())
    try cluster.evaluate("a", .nodeUpdate)
    try cluster.run(job().destructivelyChanged())
    for _ in 0..<4 {
      for allocation in cluster.allocations("a") where allocation.nodeID != node && !allocation.isClientTerminal {
        try cluster.report(allocation.id, allocation.isServerTerminal ? .complete : .running, healthy: true)
      }
      try cluster.evaluate("a", .deploymentWatcher)
    }
    var third = job(count: 5)
    third.taskGroups[0].tasks[0].env = ["VERSION": "third"]
    var update = UpdateStrategy()
    (update.maxParallel, update.canary) = (1, 1)
    third.taskGroups[0].update = update
    try cluster.run(third)
    try cluster.setStatus(node, .ready)
    try cluster.report(original, .running)
    try #require(cluster.reader.allocation(original)?.value.desiredStatus == .run)
    try cluster.evaluate("a", .nodeUpdate)
    #expect(cluster.reader.allocation(original)?.value.desiredStatus == .stop)
    #expect(cluster.running("a").count { $0.job.value.version == 1 } == 2)
  }

  @Test func withoutLostAfterAnAllocationIsLostAtOnce() throws {
    var (cluster, original, _) = try silent(job(lostAfter: nil))
    try cluster.evaluate("a", .nodeUpdate)
    #expect(cluster.reader.allocation(original)?.value.clientStatus == .lost && cluster.running("a").count == 2)
  }

  @Test func withoutReplaceNothingStandsIn() throws {
    var (cluster, original, _) = try silent(job(replace: false))
    #expect(try cluster.evaluate("a", .nodeUpdate).plan.placements.isEmpty)
    #expect(cluster.reader.allocation(original)?.value.clientStatus == .unknown)
    cluster.now = cluster.now + .seconds(10_000)
    #expect(try cluster.evaluate("a", .maxDisconnectTimeout).changesNothing)
    #expect(cluster.running("a").count == 2)
  }

  @Test func stopOnClientAfterDelaysTheReplacement() throws {
    var (cluster, original, _) = try silent(job(lostAfter: nil, stopAfter: 120))
    let result = try cluster.evaluate("a", .nodeUpdate)
    #expect(result.plan.placements.isEmpty && cluster.reader.allocation(original)?.value.clientStatus == .running)
    let timeout = try #require(result.plan.evaluations.first { $0.triggeredBy == .maxDisconnectTimeout })
    cluster.now = try #require(timeout.waitUntil)
    #expect(!(try cluster.work(on: timeout).plan.placements.isEmpty))
    #expect(cluster.reader.allocation(original)?.value.clientStatus == .lost && cluster.running("a").count == 2)
  }

  /// Its node counted as ready all the time, as when no server ran for a while.
  @Test(arguments: [JobType.service, .batch])
  func whatItsClientEndedInSilenceIsMadeUpForAtOnce(type: JobType) throws {
    var wanted = job(type: type, lostAfter: nil, stopAfter: 120)
    var never = ReschedulePolicy()
    (never.attempts, never.unlimited) = (0, false)
    wanted.taskGroups[0].reschedulePolicy = never
    var cluster = Cluster()
    try cluster.addNodes(3)
    try cluster.run(wanted)
    try cluster.settle("a")
    try cluster.report(try #require(cluster.running("a").first).id, .lost)
    #expect(try cluster.evaluate("a", .allocFailure).plan.placements.count == 1)
    #expect(cluster.running("a").count == 2)
  }

  @Test func maxClientDisconnectIsLostAfter() throws {
    let old = makeJob("a", count: 2) { $0.taskGroups[0].maxClientDisconnect = .seconds(60) }
    var (cluster, original, _) = try silent(old)
    #expect(!(try cluster.evaluate("a", .nodeUpdate).plan.placements.isEmpty))
    #expect(cluster.reader.allocation(original)?.value.clientStatus == .unknown)
  }

  /// Four ways to say which of the two stays when the node is back.
  @Test(arguments: [("keep_original", true), ("keep_replacement", false), ("longest_running", true)])
  func theStrategySaysWhoStays(strategy: String, original keeps: Bool) throws {
    var (cluster, original, node) = try silent(job(reconcile: strategy))
    try cluster.evaluate("a", .nodeUpdate)
    cluster.now = cluster.now + .seconds(60)
    let replacement = try #require(cluster.reader.allocation(original)?.value.nextAllocation)
    try cluster.reportRunning(replacement, since: cluster.now)
    try cluster.setStatus(node, .ready)
    // Not heard of yet: both stay.
    #expect(try cluster.evaluate("a", .nodeUpdate).changesNothing)
    for allocation in onNode(cluster, node) {
      try cluster.reportRunning(allocation.id, since: cluster.now + .seconds(-3_600))
    }
    let result = try cluster.evaluate("a", .reconnect)
    #expect(result.plan.placements.isEmpty && cluster.running("a").count == 2)
    #expect((cluster.reader.allocation(original)?.value.desiredStatus == .run) == keeps)
    #expect((cluster.reader.allocation(replacement)?.value.desiredStatus == .run) == !keeps)
    #expect(try cluster.evaluate("a", .reconnect).changesNothing)
  }

  @Test(arguments: [true, false]) func theBetterScoreStays(originalIsBetter: Bool) throws {
    var cluster = Cluster()
    try cluster.addNodes(2)
    try cluster.run(job(count: 1))
    try cluster.settle("a")
    let original = try #require(cluster.running("a").first)
    try cluster.setStatus(original.nodeID, .disconnected)
    try cluster.evaluate("a", .nodeUpdate)
    let replacement = try #require(cluster.running("a").first { $0.id != original.id })
    // The fuller node packs better.
    let fuller = originalIsBetter ? original.nodeID : replacement.nodeID
    try cluster.setStatus(original.nodeID, .ready)
    let name = try #require(cluster.reader.node(fuller)?.value.name)
    try cluster.run(
      makeJob("b", count: 3) { $0.constraints = [makeConstraint("${node.unique.name}", "=", name)] })
    try cluster.report(original.id, .running)
    try cluster.report(replacement.id, .running)
    try cluster.evaluate("a", .reconnect)
    #expect(cluster.running("a").map(\.id) == [originalIsBetter ? original.id : replacement.id])
  }

  @Test func anOlderVersionGivesWay() throws {
    var (cluster, original, node) = try silent(job(reconcile: "keep_original"))
    try cluster.evaluate("a", .nodeUpdate)
    try cluster.settle("a")
    for _ in 0..<6 {
      try cluster.run(job(reconcile: "keep_original").destructivelyChanged())
      for allocation in cluster.running("a") where allocation.clientStatus != .unknown {
        try cluster.report(allocation.id, .running, healthy: true)
      }
      for allocation in cluster.allocations("a") where allocation.isServerTerminal && !allocation.isClientTerminal {
        try cluster.report(allocation.id, .complete)
      }
    }
    try cluster.setStatus(node, .ready)
    if cluster.reader.allocation(original)?.value.isServerTerminal == false { try cluster.report(original, .running) }
    try cluster.evaluate("a", .reconnect)
    #expect(cluster.reader.allocation(original)?.value.isServerTerminal == true)
    #expect(cluster.running("a").count == 2)
  }

  /// Names are given once, whatever has happened to an original and to what stood in for it.
  private func expectEachNameOnce(_ cluster: Cluster, _ count: Int = 2) {
    #expect(cluster.names("a").sorted() == (0..<count).map { "a.web[\($0)]" })
  }

  @Test func anOriginalThatWasKeptIsReplacedAgainAndComesBackAgain() throws {
    var (cluster, original, node) = try silent(job(reconcile: "keep_original"))
    for round in 0..<3 {
      let result = try cluster.evaluate("a", .nodeUpdate)
      #expect(result.plan.placements.contains { $0.previous == original }, "round \(round)")
      let replacement = try #require(cluster.reader.allocation(original)?.value.nextAllocation)
      try cluster.settle("a")
      try cluster.setStatus(node, .ready)
      for allocation in onNode(cluster, node) { try cluster.report(allocation.id, .running) }
      try cluster.evaluate("a", .reconnect)
      expectEachNameOnce(cluster)
      #expect(cluster.reader.allocation(replacement)?.value.isServerTerminal == true)
      try cluster.report(replacement, .complete)
      try cluster.setStatus(node, .disconnected)
    }
  }

  @Test func anOriginalThatWasKeptAndFailsIsRescheduledByItsPolicy() throws {
    var delayed = job(reconcile: "keep_original")
    var policy = ReschedulePolicy()
    policy.unlimited = true
    policy.delay = .seconds(30)
    policy.delayFunction = "constant"
    delayed.taskGroups[0].reschedulePolicy = policy
    var (cluster, original, node) = try silent(delayed)
    try cluster.evaluate("a", .nodeUpdate)
    try cluster.settle("a")
    try cluster.setStatus(node, .ready)
    for allocation in onNode(cluster, node) { try cluster.report(allocation.id, .running) }
    try cluster.evaluate("a", .reconnect)
    try cluster.report(original, .failed)
    let result = try cluster.evaluate("a", .allocFailure)
    #expect(result.plan.placements.isEmpty)
    let later = try #require(result.plan.evaluations.first { $0.waitUntil != nil })
    cluster.now = cluster.now + .seconds(30)
    #expect(try cluster.work(on: later).plan.placements.map(\.previous) == [original])
    expectEachNameOnce(cluster)
  }

  @Test(arguments: ["keep_original", "keep_replacement"])
  func anOriginalMeetsTheSuccessorOfItsReplacement(reconcile: String) throws {
    var (cluster, original, node) = try silent(job(reconcile: reconcile))
    try cluster.evaluate("a", .nodeUpdate)
    try cluster.settle("a")
    let replacement = try #require(cluster.reader.allocation(original)?.value.nextAllocation)
    let second = try #require(cluster.reader.allocation(replacement)?.value.nodeID)
    try cluster.drain(second)
    try cluster.transition(on: second) { $0.migrate = true }
    try cluster.evaluate("a", .nodeDrain)
    for allocation in cluster.allocations("a") where allocation.isServerTerminal && !allocation.isClientTerminal {
      try cluster.report(allocation.id, .complete)
    }
    for allocation in cluster.running("a") where allocation.clientStatus == .pending {
      try cluster.report(allocation.id, .running)
    }
    try cluster.setStatus(node, .ready)
    for allocation in onNode(cluster, node) where allocation.clientStatus == .unknown {
      try cluster.report(allocation.id, .running)
    }
    try cluster.evaluate("a", .reconnect)
    expectEachNameOnce(cluster)
    #expect((cluster.reader.allocation(original)?.value.desiredStatus == .run) == (reconcile == "keep_original"))
  }

  @Test func aSystemAllocationComesBackToItsNode() throws {
    var (cluster, original, node) = try silent(job(type: .system, count: 1))
    let result = try cluster.evaluate("a", .nodeUpdate)
    #expect(result.plan.placements.isEmpty)
    #expect(cluster.reader.allocation(original)?.value.clientStatus == .unknown)
    #expect(result.plan.evaluations.contains { $0.triggeredBy == .maxDisconnectTimeout })
    try cluster.setStatus(node, .ready)
    try cluster.report(original, .running)
    let back = try cluster.evaluate("a", .reconnect)
    #expect(back.plan.placements.isEmpty && back.plan.changes.isEmpty && cluster.running("a").count == 3)
  }

  @Test func aStoppedJobStopsWhatIsUnknownToo() throws {
    var (cluster, original, _) = try silent(job())
    try cluster.evaluate("a", .nodeUpdate)
    try cluster.stop("a")
    #expect(cluster.running("a").isEmpty && cluster.reader.allocation(original)?.value.isServerTerminal == true)
  }
}

extension Cluster {
  /// A client reports an allocation that has been running for a while.
  mutating func reportRunning(_ allocation: Identifier, since: Timestamp) throws(StateError) {
    var task = TaskState()
    task.state = .running
    task.startedAt = since
    var update = AllocationStatusChange()
    update.id = allocation
    update.clientStatus = .running
    update.taskStates = ["main": task]
    var payload = AllocationClientUpdates()
    payload.updates = [update]
    try apply(.allocationClientUpdates(payload))
  }
}
