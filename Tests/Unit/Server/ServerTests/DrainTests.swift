import Codec
import Model
import State
import Testing
import Transport

@testable import Server

/// The documented behaviour of drains.
@Suite(.timeLimit(.minutes(10))) struct DrainTests {
  private func drain(
    _ server: TestServer, _ node: FakeNode, deadline: Nanoseconds = .hours(1), ignoreSystem: Bool = false
  ) async throws {
    var request = NodeUpdateDrainRequest()
    var spec = DrainSpec()
    spec.deadline = deadline
    spec.ignoreSystemJobs = ignoreSystem
    request.drainSpec = spec
    request.meta = ["message": "new disk"]
    _ = try await server.server.nodes.drain(node.id, request)
    try await server.settle()
  }

  private func service(_ id: String, count: Int, parallel: Int = 1) -> Job {
    makeJob(id, count: count) { job in
      var migrate = MigrateStrategy()
      migrate.maxParallel = parallel
      job.taskGroups[0].migrate = migrate
    }
  }

  private func on(_ server: TestServer, _ node: FakeNode) -> [StoredAllocation] {
    server.reader.allocations(onNode: node.id).map(\.value).filter { !$0.isClientTerminal }
  }

  private func record(_ server: TestServer, _ node: FakeNode) -> Node? { server.reader.node(node.id)?.value }

  /// A server with a job on one node and a second, empty node.
  private func started(_ job: Job) async throws -> (TestServer, FakeNode, FakeNode) {
    let server = try await TestServer()
    let full = try await FakeNode(server, "full")
    try await server.run(job)
    try await full.runAll(server, healthy: true)
    let empty = try await FakeNode(server, "empty")
    return (server, full, empty)
  }

  @Test func aDrainedNodeTakesNothingNewAndServicesMoveAsManyAtATimeAsMigrateAllows() async throws {
    let (server, full, empty) = try await started(service("web", count: 3, parallel: 2))
    try await drain(server, full)
    #expect(record(server, full)?.schedulingEligibility == .ineligible)
    #expect(record(server, full)?.drainStrategy != nil && record(server, full)?.lastDrain?.status == .draining)
    let moving = on(server, full).filter { $0.desiredTransition.migrate == true }
    #expect(moving.count == 2, "max_parallel is 2")
    #expect(on(server, empty).count == 2)
    // The replacements run but are not healthy yet: the third stays where it is.
    try await full.runAll(server)
    try await empty.runAll(server)
    #expect(on(server, full).filter { $0.desiredTransition.migrate != true }.count == 1)
    try await empty.runAll(server, healthy: true)
    #expect(on(server, full).filter { $0.desiredTransition.migrate != true }.isEmpty)
    try await empty.runAll(server, healthy: true)
    try await full.runAll(server)
    let node = try #require(record(server, full))
    #expect(node.drainStrategy == nil && node.schedulingEligibility == .ineligible)
    #expect(node.lastDrain?.status == .complete)
    #expect(node.events.last?.message == "Node drain complete")
    #expect(server.running("web").count == 3)
    await full.close()
    await empty.close()
    try await server.remove()
  }

  @Test(arguments: [true, false]) func aDrainWaitsUntilAnUnusedRestartGrantExpires(reserves: Bool) async throws {
    let server = try await TestServer()
    let (first, second) = (try await FakeNode(server, "first"), try await FakeNode(server, "second"))
    var job = service("web", count: 2)
    job.constraints = [Constraint.with { ($0.operand, $0.rTarget) = ("distinct_hosts", "true") }]
    try await server.run(job)
    for node in [first, second] { try await node.runAll(server, healthy: true) }

    let request = RestartBatchRequest.with { $0.allocations = on(server, first).map(\.id) }
    let batch = try await server.server.dryRuns.restartBatch(request, of: JobKey("default", "web"), reserves: reserves)
    #expect(batch.allocations.count == 1)

    try await drain(server, second)
    try await server.pass(.seconds(9))
    #expect(server.running("web").count == (reserves ? 2 : 1))

    try await server.pass(.seconds(2))
    #expect(server.running("web").map(\.nodeID) == [first.id])
    for node in [first, second] { await node.close() }
    try await server.remove()
  }

  @Test func aRestartGrantIsRenewedByAskingAgainAndEndsWithTheNextBatch() async throws {
    let (server, full, empty) = try await started(service("web", count: 3))
    let ids = server.running("web").map(\.id)
    func ask(_ id: Identifier, after finished: [Identifier] = [], reserves: Bool = true) async throws -> [Identifier] {
      let request = RestartBatchRequest.with { ($0.allocations, $0.finished) = ([id], finished) }
      return try await server.server.dryRuns.restartBatch(request, of: JobKey("default", "web"), reserves: reserves)
        .allocations
    }

    for _ in 0..<2 {
      #expect(try await ask(ids[0]) == [ids[0]])
      try await server.pass(.seconds(6))
      try await full.beat()
    }
    #expect(try await ask(ids[1]).isEmpty)
    #expect(try await ask(ids[1], after: [ids[0]], reserves: false).isEmpty)
    #expect(try await ask(ids[1], after: [ids[0]]) == [ids[1]])

    for node in [full, empty] { await node.close() }
    try await server.remove()
  }

  @Test func theDrainIsCompleteWhenTheClientHasReportedTheEnds() async throws {
    let (server, full, empty) = try await started(service("web", count: 1))
    try await drain(server, full)
    try await empty.runAll(server, healthy: true)
    #expect(record(server, full)?.drainStrategy != nil, "the old one has not been reported as ended")
    try await full.runAll(server)
    #expect(record(server, full)?.drainStrategy == nil)
    await full.close()
    await empty.close()
    try await server.remove()
  }

  @Test(arguments: [JobType.batch, .sysbatch]) func batchJobsMayGoOnUntilTheDeadline(type: JobType) async throws {
    let (server, full, empty) = try await started(makeJob("sum", count: 1) { $0.type = type })
    try await drain(server, full, deadline: .minutes(10))
    #expect(on(server, full).allSatisfy { $0.desiredTransition.migrate != true })
    for _ in 0..<59 {
      try await server.pass(.seconds(10))
      try await full.beat()
      try await empty.beat()
    }
    #expect(on(server, full).allSatisfy { $0.desiredTransition.migrate != true })
    try await server.pass(.seconds(11))
    #expect(on(server, full).allSatisfy { $0.desiredTransition.migrate == true })
    #expect(on(server, empty).count == (type == .batch ? 0 : 1), "what the deadline stops is not replaced")
    try await full.runAll(server)
    #expect(record(server, full)?.lastDrain?.status == .complete)
    await full.close()
    await empty.close()
    try await server.remove()
  }

  @Test func aBatchJobThatEndsByItselfLetsTheDrainEnd() async throws {
    let (server, full, empty) = try await started(makeJob("sum", count: 1) { $0.type = .batch })
    try await drain(server, full, deadline: .zero)
    try await full.report(on(server, full).map(\.id), .complete, on: server)
    #expect(record(server, full)?.lastDrain?.status == .complete)
    #expect(on(server, empty).isEmpty, "finished work is not done again")
    await full.close()
    await empty.close()
    try await server.remove()
  }

  @Test func systemJobsGoLast() async throws {
    let server = try await TestServer()
    let full = try await FakeNode(server, "full")
    try await server.run(service("web", count: 1))
    try await server.run(makeJob("agent") { $0.type = .system })
    try await full.runAll(server, healthy: true)
    let empty = try await FakeNode(server, "empty")
    try await drain(server, full)
    #expect(on(server, full).first { $0.jobKey.id == "agent" }?.desiredTransition.migrate != true)
    try await empty.runAll(server, healthy: true)
    // The service has ended: now the system job goes.
    try await full.report(on(server, full).filter { $0.jobKey.id == "web" }.map(\.id), .complete, on: server)
    #expect(on(server, full).first { $0.jobKey.id == "agent" }?.isServerTerminal == true)
    #expect(record(server, full)?.drainStrategy != nil)
    try await full.runAll(server)
    #expect(record(server, full)?.lastDrain?.status == .complete)
    await full.close()
    await empty.close()
    try await server.remove()
  }

  @Test func systemJobsStayWhereTheyAreIgnored() async throws {
    let server = try await TestServer()
    let full = try await FakeNode(server, "full")
    try await server.run(makeJob("agent") { $0.type = .system })
    try await full.runAll(server)
    try await drain(server, full, ignoreSystem: true)
    #expect(record(server, full)?.lastDrain?.status == .complete)
    #expect(on(server, full).count == 1 && on(server, full).allSatisfy { $0.desiredStatus == .run })
    await full.close()
    try await server.remove()
  }

  @Test func forceMovesEverythingAtOnce() async throws {
    let server = try await TestServer()
    let full = try await FakeNode(server, "full")
    try await server.run(service("web", count: 3))
    try await server.run(makeJob("sum") { $0.type = .batch })
    try await server.run(makeJob("agent") { $0.type = .system })
    try await full.runAll(server, healthy: true)
    let empty = try await FakeNode(server, "empty")
    try await drain(server, full, deadline: .seconds(-1))
    #expect(on(server, full).count == 5)
    #expect(on(server, full).allSatisfy { $0.desiredTransition.migrate == true && $0.isServerTerminal })
    await full.close()
    await empty.close()
    try await server.remove()
  }

  @Test func anEmptyNodeIsDrainedAtOnce() async throws {
    let server = try await TestServer()
    let node = try await FakeNode(server, "one")
    try await drain(server, node)
    #expect(record(server, node)?.lastDrain?.status == .complete)
    await node.close()
    try await server.remove()
  }

  @Test(arguments: ["never", "before", "after", "by a drain"])
  func aNodeReopensAfterItsOwnDrainUnlessAnOperatorHasClosedIt(closed: String) async throws {
    let (server, full, empty) = try await started(makeJob("web"))
    func ask(_ spec: DrainSpec?) async throws {
      var request = NodeDrainRequest(nodeID: empty.id, secretID: empty.secret, drainSpec: spec)
      request.hasReturned = spec == nil
      try await empty.call(ClientRPC.drain, request, NodeDrainResponse.self)
      try await server.settle()
    }

    if closed == "before" { _ = try await server.server.nodes.setEligibility(empty.id, .ineligible) }
    try await ask(DrainSpec())
    #expect(record(server, empty)?.schedulingEligibility == .ineligible)
    if closed == "after" { _ = try await server.server.nodes.setEligibility(empty.id, .ineligible) }
    if closed == "by a drain" { try await drain(server, empty) }

    try await ask(nil)
    #expect(record(server, empty)?.schedulingEligibility == (closed == "never" ? .eligible : .ineligible))
    await full.close()
    await empty.close()
    try await server.remove()
  }

  @Test func aClientThatLeavesHasItsNodeDrainedAndHearsWhenThatIsDone() async throws {
    let (server, full, empty) = try await started(makeJob("sum") { $0.type = .batch })
    func ask(_ spec: DrainSpec? = nil) async throws -> Bool {
      let request = NodeDrainRequest(nodeID: full.id, secretID: full.secret, drainSpec: spec)
      return try await full.call(ClientRPC.drain, request, NodeDrainResponse.self).isDrained
    }
    // Without a deadline every field of the request's drain is zero: it is one all the same.
    #expect(try await !ask(DrainSpec()))
    #expect(try await !ask())
    #expect(record(server, full)?.drainStrategy != nil && record(server, full)?.schedulingEligibility == .ineligible)
    try await full.report(on(server, full).map(\.id), .complete, on: server)
    #expect(try await ask())
    let foreign = NodeDrainRequest(nodeID: full.id, secretID: empty.secret, drainSpec: DrainSpec())
    let error = await #expect(throws: RPCError.self) {
      try await empty.call(ClientRPC.drain, foreign, NodeDrainResponse.self)
    }
    #expect(error?.code == .permissionDenied)
    await full.close()
    await empty.close()
    try await server.remove()
  }

  @Test func aChangedDrainKeepsItsMetadata() async throws {
    let (server, full, empty) = try await started(makeJob("sum") { $0.type = .batch })
    try await drain(server, full)

    var longer = NodeUpdateDrainRequest()
    longer.drainSpec = .with { $0.deadline = .hours(5) }
    longer.meta = ["why": "let it finish"]
    _ = try await server.server.nodes.drain(full.id, longer)
    #expect(record(server, full)?.lastDrain?.meta == ["message": "new disk", "why": "let it finish"])

    await full.close()
    await empty.close()
    try await server.remove()
  }

  @Test func aDrainCanBeEnded() async throws {
    let (server, full, empty) = try await started(makeJob("sum") { $0.type = .batch })
    try await drain(server, full)
    var end = NodeUpdateDrainRequest()
    end.meta = ["cancel_message": "changed my mind"]
    _ = try await server.server.nodes.drain(full.id, end)
    #expect(record(server, full)?.schedulingEligibility == .ineligible, "not asked to be eligible")
    #expect(record(server, full)?.lastDrain?.status == .canceled)
    #expect(
      record(server, full)?.lastDrain?.meta == ["message": "new disk", "cancel_message": "changed my mind"])
    end.markEligible = true
    try await drain(server, full)
    _ = try await server.server.nodes.drain(full.id, end)
    #expect(record(server, full)?.schedulingEligibility == .eligible)
    await full.close()
    await empty.close()
    try await server.remove()
  }

  @Test func twoNodesDrainedTogetherKeepTheGroupsHealth() async throws {
    let server = try await TestServer()
    let one = try await FakeNode(server, "one") { $0.nodeResources?.cpu.cpuShares = 250 }
    let two = try await FakeNode(server, "two") { $0.nodeResources?.cpu.cpuShares = 250 }
    try await server.run(service("web", count: 4))
    for node in [one, two] { try await node.runAll(server, healthy: true) }
    let rest = try await FakeNode(server, "rest")
    try await drain(server, one)
    try await drain(server, two)
    let moving = (on(server, one) + on(server, two)).filter { $0.desiredTransition.migrate == true }
    #expect(moving.count == 1, "one at a time over both nodes")
    for node in [one, two, rest] { await node.close() }
    try await server.remove()
  }

  @Test func aDrainGoesOnWithTheNextLeader() async throws {
    let first = try await TestServer()
    let full = try await FakeNode(first, "full")
    try await first.run(makeJob("sum") { $0.type = .batch })
    try await full.runAll(first)
    try await drain(first, full, deadline: .minutes(5))
    await full.close()
    await first.stop()
    first.clock.advance(.minutes(6))
    let second = try await TestServer(at: first.path, clock: first.clock)
    try await second.settle()
    let left = second.reader.allocations(onNode: full.id).map(\.value)
    #expect(left.allSatisfy { $0.desiredTransition.migrate == true }, "the deadline passed without a leader")
    try await second.remove()
  }

  /// A replacement that is unhealthy when its time for it is over holds the drain back no longer.
  @Test func aReplacementIsWaitedForUntilItsHealthIsDecided() async throws {
    let (server, full, empty) = try await started(service("web", count: 2))
    try await drain(server, full)
    try await empty.runAll(server)
    #expect(on(server, full).filter { $0.desiredTransition.migrate == true }.count == 1, "nobody knows yet")
    try await empty.runAll(server, healthy: false)
    #expect(on(server, full).filter { $0.desiredTransition.migrate == true }.count == 2)
    await full.close()
    await empty.close()
    try await server.remove()
  }

  @Test func withoutADeadlineADrainTakesAsLongAsItTakes() async throws {
    let (server, full, empty) = try await started(makeJob("sum") { $0.type = .batch })
    try await drain(server, full, deadline: .zero)
    for _ in 0..<30 {
      try await server.pass(.seconds(10))
      try await full.beat()
      try await empty.beat()
    }
    #expect(on(server, full).allSatisfy { $0.desiredTransition.migrate != true })
    // A later word counts: everything goes now.
    try await drain(server, full, deadline: .seconds(-1))
    #expect(on(server, full).allSatisfy { $0.desiredTransition.migrate == true })
    await full.close()
    await empty.close()
    try await server.remove()
  }
}
