import Codec
import Model
import State
import Testing

@testable import Server

@Suite(.timeLimit(.minutes(10))) struct ReportOrderTests {
  @Test func theNewestReportStandsAndARepetitionIsFree() async throws {
    let server: TestServer = try await .init()
    let node: FakeNode = try await .init(server, "one")
    try await server.run(makeJob("job", count: 1))
    let id: Identifier = try #require(server.running("job").first).id
    var stored: StoredAllocation? { server.reader.allocation(id)?.value }

    @discardableResult
    func send(_ reports: (sequence: UInt64, unsettled: [String])...) async throws -> NodeUpdateAllocationsResponse {
      var request: NodeUpdateAllocationsRequest = .init(nodeID: node.id, secretID: node.secret, updates: [])
      for report in reports {
        var update: AllocationClientUpdate = .init()
        update.id = id
        update.clientStatus = .running
        update.sequence = report.sequence
        update.condition.unsettledTasks = report.unsettled
        request.updates.append(update)
      }

      let answer: NodeUpdateAllocationsResponse = try await node.call(
        ClientRPC.updateAllocations, request, NodeUpdateAllocationsResponse.self)
      try await server.settle()
      return answer
    }

    try await send((1, []))
    let index: UInt64 = server.reader.index
    #expect(try await send((1, [])).index == index)

    // The third report says the same as the first, and overtakes the second.
    #expect(try await send((3, [])).supersededBy == 0)
    #expect(try await send((2, ["main"])).supersededBy == 3)
    #expect(stored?.condition.unsettledTasks == [])

    // These share a log entry.
    try await send((4, ["main"]), (6, []), (5, ["main"]))
    #expect(stored?.condition.unsettledTasks == [])

    try await send((7, ["main"]))
    #expect(stored?.condition.unsettledTasks == ["main"])
    await node.close()
    try await server.remove()
  }
}
