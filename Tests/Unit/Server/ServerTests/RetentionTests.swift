import Codec
import Model
import Replica
import State
import TestKit
import Testing

@testable import Server

/// The leader's indexes and timers show in no API, so this test counts every collection in them by reflection.
@Suite(.timeLimit(.minutes(10))) struct RetentionTests {
  @Test func noCollectionOfTheLeaderGrowsWithObjectsThatAreGone() async throws {
    let server = try await TestServer()
    for round in 0..<2 { try await churn(round, on: server) }
    let before = await sizes(of: server)

    let rounds = 2..<8
    for round in rounds { try await churn(round, on: server) }
    let grown = await sizes(of: server).filter { $0.value >= before[$0.key, default: 0] + rounds.count }
    #expect(grown.isEmpty, "\(grown)")

    try await server.run(makeJob("stays"))
    #expect(await sizes(of: server)[".state.reader.storage.tables.jobs"] == 1, "what stays is counted")
    try await server.remove()
  }

  private func churn(_ round: Int, on server: TestServer) async throws {
    let node = try await FakeNode(server, "node-\(round)") { $0.nodeClass = "class-\(round)" }
    var jobs = [JobType.service, .batch, .system, .sysbatch].map { type in
      makeJob("\(type)-\(round)") { job in
        job.type = type
        job.taskGroups[0].name = "group-\(round)"
      }
    }
    jobs.append(makeJob("blocked-\(round)", cpu: 5000 + round))
    jobs.append(makeJob("queued-\(round)", cpu: 900 + round) { $0.type = .batch })
    for job in jobs { try await server.run(job) }
    try await node.runAll(server, healthy: true)
    try await node.report(server.reader.allocations(onNode: node.id).map(\.value.id), .failed, on: server)

    for job in jobs {
      _ = try await server.server.jobs.deregister(JobKey("default", job.id), purge: round % 2 == 0)
    }
    try await server.settle()
    try await node.runAll(server)
    await node.close()
    for _ in 0..<4 { try await server.pass(.hours(25)) }
  }

  /// The number of elements at each path. Raft's log ends with the next snapshot, and `RecentFigures` at 32 entries.
  private func sizes(of server: TestServer) async -> [String: Int] {
    var sizes: [String: Int] = [:]
    func visit(_ value: Any, at path: String) {
      if value is String || [".core", ".state.recentFigures"].contains(path) { return }

      if let elements = value as? any Sequence {
        for element in elements {
          sizes[path, default: 0] += 1
          visit(element, at: path + "[]")
        }
      } else {
        for child in Mirror(reflecting: value).children { visit(child.value, at: "\(path).\(child.label ?? "")") }
      }
    }

    visit(await server.server.core.replica, at: "")
    return sizes
  }
}
