import Codec
import Model
import TestKit
import Testing

@testable import Server
@testable import State

@Suite struct LogFormatTests {
  /// Nobody answers at its address, so it stays a member without a vote.
  private func member(_ number: UInt64, reading format: UInt8) -> ServerMember {
    ServerMember(
      id: Identifier(high: number, low: 1), name: "s\(number).global", region: "global", datacenter: "dc1",
      rpcAddress: "127.0.0.1:\(number)", expect: 1, version: "1", status: .alive, life: 1, logFormat: format)
  }

  private func join(_ member: ServerMember, _ server: Server) async {
    server.links.setJoinable(member.id, true)
    server.poolChanged(.joined(member))
    await server.core.poolChanged()
  }

  /// Format 0 stands for a release that is older than the entry, which needs format 1.
  @Test func anEntryIsRefusedUntilEveryMemberReadsIt() async throws {
    let cluster = try await TestServer()
    let server = cluster.server
    var namespace = Namespace()
    namespace.name = "new"
    await join(member(2, reading: 1), server)
    try await until("it is a member") { server.raftStatus.peers.count == 2 }
    await join(member(2, reading: 0), server)
    let error = await #expect(throws: ServerError.self) { try await server.namespaces.upsertNamespace(namespace) }
    #expect(error?.kind == .unavailable)
    #expect(error?.message.contains("needs log format 1, but server s2.global") == true)
    #expect(server.reader.namespace("new") == nil)

    await join(member(2, reading: 1), server)
    // A server that is not a member does not count.
    await join(member(3, reading: 0), server)
    _ = try await server.namespaces.upsertNamespace(namespace)
    #expect(server.reader.namespace("new") != nil)
    try await cluster.remove()
  }

  @Test(arguments: [2, 3] as [UInt8]) func aStoppedJobKeepsItsSourceWhereAllMembersDo(_ format: UInt8) async throws {
    let cluster = try await TestServer()
    let (server, key) = (cluster.server, JobKey("default", "web"))
    await join(member(2, reading: format), server)
    try await until("it is a member") { server.raftStatus.peers.count == 2 }
    var request = JobRegisterRequest()
    request.job = makeJob("web")
    request.submission = JobSubmission()
    request.submission?.source = "job \"web\" {}"
    _ = try await server.jobs.register(request, namespace: "default")
    _ = try await server.jobs.deregister(key, purge: false)
    let job = try #require(server.reader.job(key))
    #expect(job.isStopped && (job.versions[0].submission != nil) == (format == 3))
    #expect(server.reader.logFormat == (format == 3 ? 3 : 1))
    try await cluster.remove()
  }

  @Test func aServerThatCannotReadTheStateIsNotAdmitted() async throws {
    let cluster = try await TestServer()
    let server = cluster.server
    var saved = State()
    saved.reader.logFormat = 2
    var encoder = StateEncoder(saved.reader)
    var piece = RestorePiece()
    piece.bytes = Blob(encoder.next() ?? [])
    var end = RestoreEnd()
    end.pieces = 1
    _ = try await server.core.propose(.restorePiece(piece))
    _ = try await server.core.propose(.restoreEnd(end))
    let (old, new) = (member(2, reading: 1), member(3, reading: 2))
    await join(old, server)
    await join(new, server)
    try await until("the new server is a member") { server.raftStatus.peers.contains { $0.id == new.id } }
    #expect(!server.raftStatus.peers.contains { $0.id == old.id })
    try await cluster.remove()
  }
}
