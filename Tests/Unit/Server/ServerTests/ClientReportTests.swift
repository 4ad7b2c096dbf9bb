import Codec
import Model
import State
import Testing

@testable import Server

/// What clients say at the same time shares an entry of the log.
@Suite(.timeLimit(.minutes(10))) struct ClientReportTests {
  /// Gives the reports to the server in one turn, and waits for what becomes of each.
  private func outcomes(
    of reports: [ClientReport], on server: TestServer
  ) async throws -> [Result<ServerCore.Applied, ServerError>] {
    let (stream, continuation) = AsyncStream.makeStream(of: (Int, Result<ServerCore.Applied, ServerError>).self)
    server.server.core.inbox.give { core in
      for (place, report) in reports.enumerated() {
        core.take(report) { _, result in continuation.yield((place, result)) }
      }
    }
    var outcomes: [Int: Result<ServerCore.Applied, ServerError>] = [:]
    for await (place, result) in stream {
      outcomes[place] = result
      if outcomes.count == reports.count { break }
    }
    return try reports.indices.map { try #require(outcomes[$0]) }
  }

  private func event(_ text: String, of node: FakeNode, secret: Identifier? = nil) -> ClientReport {
    var event = NodeEvent()
    event.message = text
    return .events(NodeEmitEventsRequest(nodeID: node.id, secretID: secret ?? node.secret, events: [event]))
  }

  private func failure(of allocation: StoredAllocation, on node: FakeNode) -> ClientReport {
    var update = AllocationClientUpdate()
    update.id = allocation.id
    update.clientStatus = .failed
    return .allocations(NodeUpdateAllocationsRequest(nodeID: node.id, secretID: node.secret, updates: [update]))
  }

  @Test func reportsOfOneTurnAreOneEntryAndARefusedOneHarmsNoOther() async throws {
    let server = try await TestServer()
    let (one, other) = (try await FakeNode(server, "one"), try await FakeNode(server, "other"))
    let outcomes = try await outcomes(
      of: [event("a", of: one), event("b", of: other, secret: one.secret), event("c", of: other)], on: server)
    #expect(try outcomes[0].get().index == outcomes[2].get().index)
    #expect(throws: ServerError.self) { try outcomes[1].get() }
    #expect(server.reader.node(one.id)?.value.events.last?.message == "a")
    #expect(server.reader.node(other.id)?.value.events.map(\.message) == ["Node registered", "c"])
    await one.close()
    await other.close()
    try await server.remove()
  }

  @Test func aFailureIsNotTakenBack() async throws {
    let server = try await TestServer()
    let node = try await FakeNode(server, "one")
    try await server.run(makeJob("web", count: 2))
    try await node.runAll(server)
    let ids = server.running("web").map(\.id)
    try await node.report([ids[0]], .failed, on: server)
    try await node.report(ids, .complete, on: server)
    #expect(ids.map { server.reader.allocation($0)?.value.clientStatus } == [.failed, .complete])
    await node.close()
    try await server.remove()
  }

  @Test func aJobThatFailsOnTwoNodesAtOnceIsEvaluatedOnce() async throws {
    let server = try await TestServer()
    let nodes = [try await FakeNode(server, "one"), try await FakeNode(server, "other")]
    // One has room for one of them only.
    try await server.run(makeJob("web", count: 2, cpu: 600))
    for node in nodes { try await node.runAll(server) }
    let running = server.running("web")
    try #require(Set(running.map(\.nodeID)).count == 2)
    let reports = running.compactMap { run in nodes.first { $0.id == run.nodeID }.map { failure(of: run, on: $0) } }
    let outcomes = try await outcomes(of: reports, on: server)
    #expect(Set(try outcomes.map { try $0.get().index }).count == 1)
    // What follows it for a later time has one before it.
    #expect(server.evaluations("web").count { $0.triggeredBy == .allocFailure && $0.previousEval.isNone } == 1)
    for run in running { #expect(server.reader.allocation(run.id)?.value.clientStatus == .failed) }
    for node in nodes { await node.close() }
    try await server.remove()
  }

  @Test func anEntryTakesNoMoreThanItShould() async throws {
    let server = try await TestServer()
    let node = try await FakeNode(server, "one")
    let outcomes = try await outcomes(of: (0..<600).map { event("\($0)", of: node) }, on: server)
    #expect(Set(try outcomes.map { try $0.get().index }).count == 3)
    #expect(server.reader.node(node.id)?.value.events.map(\.message) == (590..<600).map(String.init))
    await node.close()
    try await server.remove()
  }
}
