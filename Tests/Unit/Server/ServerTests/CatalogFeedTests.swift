import Codec
import Log
import Model
import Scheduler
import ServerConnection
import State
import TestKit
import Testing
import Transport

@testable import Server

private func service(_ name: String, tag: String = "a", isNomads: Bool = false) -> OfferedService {
  .with { ($0.name, $0.tags, $0.catalog) = (name, [tag], isNomads ? nil : CatalogDetails()) }
}

extension FakeNode {
  fileprivate func offer(_ services: [OfferedService], by ids: [Identifier]) async throws {
    let updates = ids.map { id in
      AllocationClientUpdate.with { ($0.id, $0.clientStatus, $0.services) = (id, .running, services) }
    }
    try await call(
      ClientRPC.updateAllocations, NodeUpdateAllocationsRequest(nodeID: id, secretID: secret, updates: updates),
      NodeUpdateAllocationsResponse.self)
  }

  fileprivate func register(changing change: (inout Node) -> Void) async throws {
    var changed = node
    change(&changed)
    try await call(ClientRPC.register, NodeRegisterRequest(node: changed, secretID: secret), NodeHeartbeatResponse.self)
  }

  fileprivate func follow(_ topics: [String: UInt64]) async throws -> RPCStream {
    let stream = try await connection.openStream(
      method: ClientRPC.followCatalog, body: Binary.encode(NodeCredentials(nodeID: id, secretID: secret)))
    try await stream.write(ClientRPC.frame(CatalogInterest.with { $0.added = topics }))
    return stream
  }
}

extension RPCStream {
  /// The one batch that is on its way.
  fileprivate func batch() async throws -> (updates: [TopicUpdate], bytes: Int) {
    var (reader, size, updates) = (CatalogBatchReader(), 0, [TopicUpdate]())
    while updates.isEmpty {
      let bytes = try #require(try await read())
      size += bytes.count
      try reader.read(bytes) { batch, _ in updates += batch }
    }
    return (updates, size)
  }
}

@Suite(.timeLimit(.minutes(10))) struct CatalogFeedTests {
  @Test func aChangeCostsItsRowAndReachesOnlyItsFollowers() async throws {
    let server = try await TestServer()
    let node = try await FakeNode(server, "one") { $0.meta["large"] = String(repeating: "m", count: 5000) }
    try await server.run(makeJob("job", count: 3))
    let ids = server.running("job").map(\.id)
    let others = (0..<1000).map { service("other-\($0)") }
    try await node.offer([service("web")], by: ids)
    let stream = try await node.follow(["service/web": 0])
    let first = try await stream.batch()
    #expect(first.updates.map(\.rows.count) == [3] && first.bytes < 1000)

    try await node.offer([service("web")] + others, by: [ids[0]])
    try await node.offer([service("web", tag: "b")] + others, by: [ids[0]])
    let delta = try await stream.batch()
    #expect(
      delta.updates.flatMap(\.rows).map { $0.records?.instances.map(\.service.tags) } == [[["b"]]] && delta.bytes < 400)

    for (known, rows) in [(delta, 0), (first, 3)] {
      let again = try await node.follow(["service/web": known.updates[0].heading.digest]).batch()
      #expect(again.updates.map(\.rows.count) == [rows])
    }
    await node.close()
    try await server.remove()
  }

  @Test func onlyAMemberOfRaftIsListedAsAServer() async throws {
    let cluster = try await TestServer()
    let node = try await FakeNode(cluster, "one")
    func listedNames() async throws -> Set<String> {
      let rows = try await node.follow(["\(CatalogTopic(.servers))": 0]).batch().updates.flatMap(\.rows)
      return Set(rows.flatMap { $0.records?.instances.map(\.node.name) ?? [] })
    }

    let other = ServerMember(
      id: Identifier(high: 2, low: 1), name: "other.global", region: "global", datacenter: "dc1",
      rpcAddress: "127.0.0.1:2", expect: 1, version: "1", status: .alive, life: 1, logFormat: 7)
    cluster.server.poolChanged(.joined(other))
    #expect(try await !listedNames().contains("other"))

    cluster.server.links.setJoinable(other.id, true)
    await cluster.server.core.poolChanged()
    try await until("the new member is listed") { try await listedNames().contains("other") }
    await node.close()
    try await cluster.remove()
  }

  @Test func aTopicMayBeLargerThanAMessage() async throws {
    let server = try await TestServer()
    let node = try await FakeNode(server, "one")
    try await server.run(makeJob("job", count: 3))
    for each in server.running("job") {
      try await node.offer([service("web", tag: String(repeating: "t", count: 22 << 20))], by: [each.id])
    }
    let whole = try await node.follow(["service/web": 0]).batch()
    #expect(whole.updates.map(\.rows.count) == [3] && whole.bytes > RPCLimits().maxMessageBytes)
    await node.close()
    try await server.remove()
  }

  @Test func withACLsANodeFollowsRegistrationsWhileItRunsTheirNamespace() async throws {
    let server = try await TestServer { $0.acl.isEnabled = true }
    let node = try await FakeNode(server, "one")
    try await server.run(makeJob("job"))
    let ids = server.running("job").map(\.id)
    try await node.offer([service("web", isNomads: true)], by: ids)
    let (own, others) = (
      ["registrations/default/web", "registry/default"], ["nonsense", "registrations/team/web", "registry/team"]
    )
    func refused(_ updates: [TopicUpdate]) -> [String] {
      updates.map(\.heading).filter { !$0.refusal.isEmpty }.map(\.topic).sorted()
    }
    let stream = try await node.follow((own + others).reduce(into: [:]) { $0[$1] = 0 })
    let first = try await stream.batch().updates
    #expect(refused(first) == others && first.flatMap(\.rows).count == 2)
    _ = try await server.server.core.propose(
      .schedulerConfiguration(
        .with { ($0.configuration.schedulerAlgorithm, $0.configuration.pauseEvalBroker) = ("binpack", true) }))
    try await node.report(ids, .complete, on: server)
    #expect(refused(try await stream.batch().updates) == own)
    await node.close()
    try await server.remove()
  }

  @Test func registeringAgainIsWrittenOnlyIfItSaysSomethingNew() async throws {
    let server = try await TestServer()
    let node = try await FakeNode(server, "one")
    let before = server.reader.index
    #expect(try await node.register().heartbeatTTL > .zero && server.reader.index == before)
    try await node.register { $0.meta["rack"] = "2" }
    #expect(server.reader.node(node.id)?.value.meta["rack"] == "2")
    await node.close()
    try await server.remove()
  }

  @Test func aReportIsWrittenOnlyIfItSaysSomethingNew() async throws {
    let server = try await TestServer()
    let node = try await FakeNode(server, "one")
    try await server.run(makeJob("job", count: 1, cpu: 400))
    let id = try #require(server.allocations("job").first).id
    try await node.report([id], .running, on: server)
    let before = server.reader.index
    var same = AllocationClientUpdate()
    (same.id, same.clientStatus) = (id, .running)
    try await node.call(
      ClientRPC.updateAllocations,
      NodeUpdateAllocationsRequest(nodeID: node.id, secretID: node.secret, updates: [same]),
      NodeUpdateAllocationsResponse.self)
    #expect(server.reader.index == before)
    try await node.report([id], .failed, on: server)
    #expect(server.reader.allocation(id)?.value.clientStatus == .failed)
    await node.close()
    try await server.remove()
  }

  /// A real client's copies after each of many random changes, beside what the API would answer.
  @Test func copiesFollowTheState() async throws {
    let server = try await TestServer {
      $0.variableCipher = VariableCipher(seal: { plain, _ in plain }, open: { sealed, _ in sealed })
    }
    let nodes = [try await FakeNode(server, "one"), try await FakeNode(server, "two")]
    try await server.run(makeJob("job", count: 4, cpu: 400))
    let door = try RPCEndpoint(
      configuration: RPCConfiguration(ourselves: RPCPeer(role: .server, region: "global", name: "door")),
      handler: { try await server.server.handle($0) ?? [] },
      streamHandler: { request, stream in
        _ = try await server.server.handle(request, stream)
      })
    let own = try await FakeNode(server, "follower")
    let link = ServerLink(
      endpoint: door, servers: ["127.0.0.1:\(try door.listen(address: "127.0.0.1", port: 0))"],
      identity: NodeIdentity(id: own.id, secretID: own.secret),
      client: .init(
        node: { own.node }, received: { _ in }, updates: UpdateQueue(), hasAllocations: { false }, isReached: { _ in }),
      log: .silent)
    await link.start()
    let feed = CatalogFeed(servers: link, log: .silent)
    var random = RandomBits(seed: 1)
    for step in 0..<200 {
      try await change(server, nodes, &random)
      if step % 50 == 9 { try await link.connection(timeout: .seconds(60)).close() }
      for (topic, facts) in Self.expected(server.reader, nodes[0].id) {
        func found() -> Set<String>? { feed.lookUp([topic]).reading.map { Self.facts($0.topics[0], topic.kind) } }
        try await until("\(topic) has \(facts) at step \(step)", orSay: { "\(found() ?? [])" }) { found() == facts }
      }
    }
    feed.stop()
    await link.close()
    await door.close()
    for node in nodes + [own] { await node.close() }
    try await server.remove()
  }

  private func change(_ server: TestServer, _ nodes: [FakeNode], _ random: inout RandomBits)
    async throws
  {
    func any<Value>(_ values: Value...) -> Value { values[Int.random(in: values.indices, using: &random)] }
    let node = nodes[any(0, 1)]
    switch any(0, 1, 2, 2, 2) {
    case 0:
      try await node.register {
        ($0.name, $0.datacenter, $0.meta["rack"]) = (any("One", "two"), any("dc1", "dc2"), any("1", "2"))
      }
    case 1:
      let intention = Intention(from: any("a", "*"), to: any("web", "web2", "*"), allows: any(true, false))
      _ = try await server.server.core.propose(
        .intentionChange(.with { ($0.intention, $0.isDeletion) = (intention, any(true, false, false)) }))
    default:
      let services: [OfferedService] = (0..<any(0, 2, 3)).map { number in
        var made = service(any("web", "Web", "db"), tag: any("a", "b"), isNomads: any(true, false, false))
        made.portLabel = "port\(number)"
        made.catalog?.mesh = any(nil, MeshEndpoint(.terminating, services: [any("web", "db")]))
        made.catalog?.checks = [.with { $0.status = any("passing", "critical") }]
        return made
      }
      try await node.offer(services, by: [server.reader.allocations(onNode: node.id)[any(0, 1)].value.id])
    }
  }

  private static func expected(_ state: StateReader, _ node: Identifier) -> [(CatalogTopic, Set<String>)] {
    func topic(_ kind: CatalogTopic.Kind, _ name: String = "", _ fill: (inout CatalogRecords) -> Void) -> (
      CatalogTopic, Set<String>
    ) {
      (CatalogTopic(kind, name), facts(.with(fill), kind))
    }
    let (all, registered) = (
      state.catalogInstances, state.allocations.flatMap { state.registrations(of: $0.value.value) }
    )
    let web = all.filter { $0.service.name != "db" }
    return [
      topic(.service, "WEB") { $0.instances = web }, topic(.hosts, "web") { $0.nodes = web.map(\.node) },
      topic(.mesh, "web") { $0.instances = all.filter { $0.details.mesh?.services == ["web"] } },
      topic(.offers, "\(node)") { $0.instances = all.filter { $0.node.id == node } },
      topic(.names) { $0.instances = all },
      topic(.registrations, "default/web") { $0.registrations = registered.filter { $0.serviceName == "web" } },
      topic(.registry, "default") { $0.registrations = registered },
      topic(.node, "one") { $0.nodes = state.catalogNodes.filter { ["one", "One"].contains($0.name) } },
      topic(.nodes) { $0.nodes = state.catalogNodes }, topic(.datacenters) { $0.nodes = state.catalogNodes },
      topic(.intentions, "web") {
        $0.intentions = state.intentions.map(\.value.value).filter { $0.destination == "web" }
      },
    ]
  }

  /// What readers of a topic rely on.
  private static func facts(_ records: CatalogRecords, _ kind: CatalogTopic.Kind) -> Set<String> {
    switch kind {
    case .names:
      Set(
        records.instances.flatMap { each in
          each.service.tags.map { "\(each.service.name) \(each.node.datacenter) \($0)" }
        })
    case .registry: Set(records.registrations.flatMap { each in each.tags.map { "\(each.serviceName) \($0)" } })
    case .datacenters: Set(records.nodes.map(\.datacenter))
    case .intentions: Set(records.intentions.map { "\($0.source) \($0.allows)" })
    case .registrations: Set(records.registrations.map { JSON.text($0) })
    case .hosts, .node, .nodes: Set(records.nodes.map { JSON.text($0) })
    default: Set(records.instances.map { "\($0.id) \($0.node.name) \($0.node.datacenter) \(JSON.text($0.service))" })
    }
  }
}
