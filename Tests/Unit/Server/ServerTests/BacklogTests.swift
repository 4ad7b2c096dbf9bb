import Codec
import Model
import State
import Testing

@testable import Server

/// Many jobs that wait for the same room.
@Suite(.timeLimit(.minutes(10))) struct BacklogTests {
  @Test func freedRoomWakesAFewAndMoreRoomWakesAllByPriority() async throws {
    let server = try await TestServer()
    let node = try await FakeNode(server, "one")
    let names: [String] = (0..<60).map { "job-\($0)" }
    for name in names { try await server.run(makeJob(name, cpu: 1000) { $0.type = .batch }) }
    try await server.run(makeJob("minor", cpu: 1000) { ($0.type, $0.priority) = (.batch, 45) })
    func placed() -> [String] { (names + ["minor"]).filter { !server.allocations($0).isEmpty } }

    let before: UInt64 = server.reader.index
    try await node.report(server.running("job-0").map(\.id), .complete, on: server)
    #expect(placed() == ["job-0", "job-1"])
    let touched = server.reader.evaluations.filter { $0.value.value.modifyIndex > before }
    #expect(touched.count < 10)

    // Room for all but one.
    let large = try await FakeNode(server, "large") {
      $0.nodeResources?.cpu.cpuShares = 58_000
      $0.nodeResources?.memory.memoryMB = 100_000
      $0.nodeResources?.disk.diskMB = 100_000
    }
    try await server.settle()
    #expect(placed() == names)
    await node.close()
    await large.close()
    try await server.remove()
  }
}
