import Codec
import Log
import Model
import Raft
import Synchronization
import TestKit
import Testing
import Transport

@testable import Replica
@testable import Server
@testable import ServerConnection
@testable import State

/// An agent works beside the release before it, and refuses what is older.
@Suite(.timeLimit(.minutes(10))) struct OldPeerTests {
  private static let tooOld = "0.4.0"
  private static let oldest = "\(SeraiVersion.oldestPeer.major).\(SeraiVersion.oldestPeer.minor).0"

  /// Nobody answers at its address, so it stays a member without a vote.
  private func member(
    _ number: UInt64, running version: String = oldest, reading format: UInt8 = LogFormat.oldest,
    in region: String = "global"
  ) -> ServerMember {
    ServerMember(
      id: Identifier(high: number, low: 1), name: "s\(number).\(region)", region: region, datacenter: "dc1",
      rpcAddress: "127.0.0.1:\(number)", expect: 1, version: version, status: .alive, life: 1, logFormat: format)
  }

  private func join(_ member: ServerMember, _ server: Server) async {
    server.links.setJoinable(member.id, true)
    server.poolChanged(.joined(member))
    await server.core.poolChanged()
  }

  @Test(arguments: [("0.1.0", true), ("0.4.9", true), (oldest, false), ("0.10.0", false), ("1.0.0-rc1", false)])
  func versionsAreComparedAsNumbers(version: String, isRefused: Bool) {
    #expect((SeraiVersion.refusal(of: "it", running: version) != nil) == isRefused)
  }

  @Test func anOldServerJoinsOnlyOnceItIsUpgraded() async throws {
    let cluster = try await TestServer()
    let server = cluster.server
    let old = member(2, running: Self.tooOld)
    let other = member(3)
    await join(old, server)
    await join(other, server)
    try await until("the other server is a member") { server.raftStatus.peers.contains { $0.id == other.id } }
    #expect(!server.raftStatus.peers.contains { $0.id == old.id })

    await join(member(2), server)
    try await until("the upgraded server is a member") { server.raftStatus.peers.contains { $0.id == old.id } }
    try await cluster.remove()
  }

  @Test func anOldMemberIsCutOffAndBlocksNoWrite() async throws {
    let cluster = try await TestServer()
    let server = cluster.server
    let id = ServerID(member(2).id)
    await join(member(2), server)
    try await until("it is a member") { server.raftStatus.peers.count == 2 }
    #expect(!server.links.refuses(id))

    await join(member(2, running: Self.tooOld, reading: 5), server)
    #expect(server.links.refuses(id))
    let error = await #expect(throws: RPCError.self) { try await server.links.connection(to: id) }
    #expect(error?.message.contains("server \"s2.global\" runs Serai 0.4.0") == true)

    var orders = TemplateOrders()
    orders.keepsDecisions = true
    _ = try await server.core.propose(.templateOrders(orders))
    #expect(server.reader.logFormat == 6)

    await join(member(2), server)
    #expect(!server.links.refuses(id))
    try await cluster.remove()
  }

  @Test func jobsStayInTheFirstEditionBesideAnOldServer() async throws {
    let cluster = try await TestServer()
    let server = cluster.server
    await join(member(2, reading: 6), server)
    try await until("it is a member") { server.raftStatus.peers.count == 2 }

    _ = try await server.jobs.register(.with { $0.job = makeJob("web") }, namespace: "default")
    #expect(server.reader.job(JobKey("default", "web"))?.spec.value.edition == 0)
    try await cluster.remove()
  }

  @Test func anOldRegionIsNotAsked() async {
    let links = PeerLinks(name: "s1.global", region: "global", logger: .silent)
    for version in [Self.tooOld, Self.oldest] {
      links.apply(.joined(member(2, running: version, in: "west")))
      let error = await #expect(throws: RPCError.self) { try await RegionLinks(peers: links).connection(to: "west") }
      #expect(error?.message.contains("works only with") == (version == Self.tooOld))
    }
  }

  @Test func aNewFormatWaitsUntilEveryMemberReadsIt() async throws {
    let cluster = try await TestServer()
    let server = cluster.server
    let next = LogFormat.oldest + 1
    await join(member(2), server)
    try await until("it is a member") { server.raftStatus.peers.count == 2 }
    #expect(await server.core.replica.allRead(LogFormat.oldest))
    #expect(await !server.core.replica.allRead(next))

    // A server that is not a member does not count.
    await join(member(3, running: Self.tooOld, reading: 5), server)
    await join(member(2, reading: next), server)
    #expect(await server.core.replica.allRead(next))
    try await cluster.remove()
  }

  @Test func anOldClientIsRefusedAndKeepsItsAllocations() async throws {
    let server = try await TestServer()
    let client = try await FakeNode(server, "one") { $0.attributes["serai.version"] = Self.oldest }
    try await server.run(makeJob("web"))
    try await client.runAll(server)
    let running = server.allocations("web").map(\.id)

    var old = client.node
    old.attributes["serai.version"] = Self.tooOld
    func expectRefusal(of node: Node) async {
      let request = NodeRegisterRequest(node: node, secretID: client.secret)
      let error = await #expect(throws: RPCError.self) {
        try await client.call(ClientRPC.register, request, NodeHeartbeatResponse.self)
      }
      #expect(error?.code == .invalid && error?.message.contains("install \(SeraiVersion.text)") == true)
    }

    // For longer than any hold of a silent node.
    for _ in 0..<80 {
      await expectRefusal(of: old)
      try await server.pass(.seconds(5))
    }
    let held = try #require(server.reader.node(client.id)?.value)
    #expect(held.status == .initializing && held.events.count { $0.message.contains("runs Serai 0.4.0") } == 1)

    old.id = Identifier(high: 9, low: 9)
    await expectRefusal(of: old)
    #expect(server.reader.node(old.id) == nil)

    #expect(try await client.register().status == .ready)
    try await server.settle()
    #expect(server.allocations("web").filter { !$0.isTerminal }.map(\.id) == running && !running.isEmpty)
    await client.close()
    try await server.remove()
  }

  @Test func aClientRefusesAnOldServerAndKeepsItsNodeAlive() async throws {
    let calls = Mutex<[String]>([])
    let version = Mutex(Self.tooOld)
    let endpoint = try RPCEndpoint(
      configuration: RPCConfiguration(ourselves: RPCPeer(role: .server, region: "global", name: "old")),
      handler: { request in
        let isBeat = request.method == ClientRPC.updateStatus
        let status = isBeat ? try Binary.decode(NodeUpdateStatusRequest.self, from: request.body).status : nil
        calls.withLock { $0.append(status == .initializing ? "hold" : request.method) }
        return Binary.encode(NodeHeartbeatResponse.with { $0.heartbeatTTL = .seconds(1) })
      },
      streamHandler: { _, stream in _ = try await stream.read() })
    let link = ServerLink(
      endpoint: endpoint, servers: ["127.0.0.1:\(try endpoint.listen(address: "127.0.0.1", port: 0))"],
      identity: NodeIdentity(id: .none, secretID: .none),
      client: .init(
        node: { Node() }, received: { _ in }, updates: UpdateQueue(), hasAllocations: { true }, isReached: { _ in },
        askVersion: { _, _, _ in version.withLock { $0 } }),
      log: .silent)

    await link.start()
    try await until("the client has tried again") { calls.withLock { $0.count >= 3 } }
    #expect(calls.withLock { $0.prefix(3) } == [ClientRPC.register, "hold", "hold"])
    #expect(await link.server == nil)

    version.withLock { $0 = Self.oldest }
    _ = try await link.connection(timeout: .seconds(60))
    await link.close()
    await endpoint.close()
  }
}
