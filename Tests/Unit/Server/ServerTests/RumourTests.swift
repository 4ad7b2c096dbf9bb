import Codec
import Log
import Model
import Raft
import Replica
import Testing
import Transport

@testable import Server

/// What a server believes of gossip without a key.
@Suite(.timeLimit(.minutes(5))) struct RumourTests {
  /// A server that answers probes.
  private final class Peer: Sendable {
    let endpoint: RPCEndpoint
    let member: ServerMember

    init(_ number: UInt64, status: ServerMember.Status = .alive, answering edit: (inout ProbeAnswer) -> Void = { _ in })
      throws
    {
      let reply = Callback<[UInt8]>()
      endpoint = try RPCEndpoint(
        configuration: RPCConfiguration(ourselves: RPCPeer(role: .server, region: "global", name: "s\(number).global")),
        handler: { _ in reply.action ?? [] })
      let port = try endpoint.listen(address: "127.0.0.1", port: 0)
      var member = ServerMember(
        id: Identifier(high: number, low: 1), name: "s\(number).global", region: "global", datacenter: "dc1",
        rpcAddress: "127.0.0.1:\(port)", expect: 3, version: SeraiVersion.text, status: status,
        life: 1_800_000_000_000, logFormat: 7)
      member.listeners = ServerListeners(http: "s:4646", serf: "s:4648", consulAPI: "s:8500")
      member.caID = "ca"
      self.member = member

      var answer = ProbeAnswer()
      answer.id = member.id
      answer.record = ServerRecord(member)
      edit(&answer)
      reply.set(Binary.encode(answer))
    }
  }

  /// Runs `body` with the links of a server whose one other member is recorded at the address of `peer`.
  private func withLinks(to peer: Peer, _ body: (PeerLinks) async throws -> Void) async throws {
    let own = try Peer(1)
    let executor = try CoreExecutor()
    defer { executor.close() }
    let links = PeerLinks(name: own.member.name, region: "global", logger: .silent)
    links.attach(own.endpoint, inbox: CoreInbox(executor))
    links.setMembers([ServerID(peer.member.id): peer.member.rpcAddress])
    try await body(links)
    links.close()
    for server in [own, peer] { await server.endpoint.close() }
  }

  private func hear(_ rumour: ServerMemberChange, _ links: PeerLinks) async -> Bool {
    links.doubt(rumour) {}
    return await links.verify(rumour)
  }

  private func changed(_ member: ServerMember, _ edit: (inout ServerMember) -> Void) -> ServerMember {
    var member = member
    edit(&member)
    return member
  }

  @Test(arguments: ["s2.global", "clone.global"]) func aFalseAddressIsNotBelieved(name: String) async throws {
    let peer = try Peer(2)
    let other = try Peer(3)
    var forged = peer.member
    forged.name = name
    forged.rpcAddress = other.member.rpcAddress
    forged.life += 1
    try await withLinks(to: peer) { links in
      #expect(await !hear(.joined(forged), links))
      #expect(links.address(of: ServerID(forged.id)) == peer.member.rpcAddress)
      #expect(links.aliveMembers.isEmpty && links.autopilotServers().isEmpty)

      #expect(await hear(.joined(peer.member), links))
      await other.endpoint.close()
      #expect(await !hear(.updated(forged), links))
      #expect(links.aliveMembers == [peer.member])
      #expect(links.pool == [peer.member])
    }
  }

  @Test func aServerThatHasMovedIsFound() async throws {
    let before = try Peer(2)
    let after = try Peer(2)
    try await withLinks(to: before) { links in
      #expect(await hear(.joined(before.member), links))
      #expect(await hear(.updated(after.member), links))
      #expect(links.address(of: ServerID(after.member.id)) == after.member.rpcAddress)
    }
    await after.endpoint.close()
  }

  @Test func aServersOwnWordCounts() async throws {
    let peer = try Peer(2)
    let forged = changed(peer.member) { member in
      member.listeners.http = "stranger:4646"
      member.logFormat = 1
      member.version = "0.1.0"
    }
    try await withLinks(to: peer) { links in
      #expect(await hear(.joined(forged), links))
      #expect(links.aliveMembers == [peer.member])
      #expect(!links.refuses(ServerID(forged.id)))
    }
  }

  @Test(arguments: [true, false]) func onlyAnOlderServerIsBelievedWithoutARecord(isStarting: Bool) async throws {
    let peer = try Peer(2) { answer in
      answer.record = nil
      answer.isStarting = isStarting
    }
    try await withLinks(to: peer) { links in
      #expect(await hear(.joined(peer.member), links) == !isStarting)
      #expect(links.aliveMembers == (isStarting ? [] : [peer.member]))
    }
  }

  @Test(arguments: [true, false]) func aServerIsGoneOnlyOnceItIsSilent(wasSeen: Bool) async throws {
    let peer = try Peer(2)
    let left = changed(peer.member) { $0.status = .left }
    try await withLinks(to: peer) { links in
      if wasSeen { #expect(await hear(.joined(peer.member), links)) }
      #expect(await !hear(.left(left), links))
      #expect(await !hear(.removed(left), links))
      #expect(links.autopilotServers().allSatisfy { $0.state == .alive })

      await peer.endpoint.close()
      #expect(await hear(.removed(left), links))
      #expect(links.autopilotServers().map(\.state) == [.forgotten])
      #expect(links.pool.isEmpty)
    }
  }

  /// The second of two voters can be removed only while it still answers.
  @Test func aGoodbyeIsBelievedAtOnce() async throws {
    let peer = try Peer(2, status: .left)
    try await withLinks(to: peer) { links in
      links.apply(.joined(changed(peer.member) { $0.status = .alive }))
      #expect(await hear(.left(peer.member), links))
      #expect(links.autopilotServers().map(\.state) == [.left])
    }
  }

  @Test func newerNewsWinsOverALateAnswer() async throws {
    let peer = try Peer(2)
    try await withLinks(to: peer) { links in
      links.doubt(.joined(peer.member)) {}
      links.apply(.failed(changed(peer.member) { $0.status = .failed }))
      #expect(await links.verify(.joined(peer.member)))
      #expect(links.pool.map(\.status) == [.failed])
    }
  }

  @Test func aNewServerThatIsSilentStaysACandidate() async throws {
    let peer = try Peer(2)
    let new = try Peer(3)
    await new.endpoint.close()
    try await withLinks(to: peer) { links in
      #expect(await !hear(.joined(new.member), links))
      #expect(links.unknownCandidates == [new.member])
      #expect(links.autopilotServers().isEmpty)
    }
  }
}
