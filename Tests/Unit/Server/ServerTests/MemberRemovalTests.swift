import Codec
import Model
import Raft
import TestKit
import Testing

@testable import Server

@Suite struct MemberRemovalTests {
  private static func server(_ number: UInt64, life: UInt64 = 1) -> ServerMember {
    // Nobody answers at the address: it becomes a member without a vote and stays that.
    ServerMember(
      id: Identifier(high: number, low: 1), name: "s\(number).global", region: "global", datacenter: "dc1",
      rpcAddress: "127.0.0.1:\(number)", expect: 1, version: "1", status: .alive, life: life, logFormat: 6)
  }

  @Test func whoWasTakenOutStaysOutUntilItsProcessBeginsAnew() async throws {
    let cluster = try await TestServer()
    let server = cluster.server
    func join(_ member: ServerMember) {
      server.links.setJoinable(member.id, true)
      server.poolChanged(.joined(member))
    }
    func isMember(_ member: ServerMember) -> Bool { server.raftStatus.peers.contains { $0.id == member.id } }
    let gone = Self.server(2)
    join(gone)
    try await until("a new server is a member") { isMember(gone) }
    try await server.operations.removePeer(id: gone.id, address: nil)
    // Autopilot would take the other one in first.
    let next = Self.server(3)
    join(next)
    try await until("the next server is a member") { isMember(next) }
    #expect(!isMember(gone))
    join(Self.server(2, life: 2))
    try await until("the server is a member again after its restart") { isMember(gone) }
    try await cluster.remove()
  }
}
