import Codec
import Model
import State
import TestKit
import Testing
import Transport

@testable import Server

/// A copy of the state keeps every row that has been replaced since.
@Suite(.timeLimit(.minutes(10))) struct OldStateTests {
  private final class Witness: @unchecked Sendable {
    weak var row: Shared<NodePool>?
  }

  enum Waiter: CaseIterable { case leader, blockingQuery, allocationStream }

  private func describePool(_ description: String, on server: TestServer) async throws {
    var pool = NodePool()
    (pool.name, pool.description) = ("pool", description)
    _ = try await server.server.namespaces.upsertNodePool(pool)
  }

  @Test(arguments: Waiter.allCases) func whoWaitsKeepsNoOldState(_ waiter: Waiter) async throws {
    let earlier = try await TestServer()
    try await describePool("as the leader finds it", on: earlier)
    await earlier.stop()
    let server = try await TestServer(at: earlier.path)
    server.server.attach(server.endpoint)
    let node = try await FakeNode(server, "one")
    let watches = server.server.core.watches
    try await until("the leader waits for rollouts, authorities and claims") { watches.waitingCount >= 3 }
    if waiter != .leader { try await describePool("as the others find it", on: server) }
    let witness = Witness()
    witness.row = server.reader.nodePools[Name("pool")]
    #expect(witness.row != nil)

    var query: Task<Void, Never>?
    var stream: RPCStream?
    if waiter == .blockingQuery {
      let before = watches.waitingCount
      query = Task {
        _ = await server.server.reader(watching: [.table(.jobs)], deadline: server.clock.now + .hours(1)) { _ in false }
      }
      try await until("the query waits") { watches.waitingCount > before }
    } else if waiter == .allocationStream {
      stream = try await node.connection.openStream(
        method: ClientRPC.watchAllocations,
        body: Binary.encode(NodeWatchAllocationsRequest(nodeID: node.id, secretID: node.secret)))
      #expect(try await stream?.read() != nil)
    }

    // The event buffer keeps the last writes.
    try await until("the replaced row is freed") {
      for number in 0..<50 { try await describePool("\(number)", on: server) }
      return witness.row == nil
    }
    query?.cancel()
    stream?.cancel()
    await node.close()
    try await server.remove()
  }
}
