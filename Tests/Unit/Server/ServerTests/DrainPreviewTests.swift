import Codec
import Model
import State
import TestJobfiles
import Testing

@testable import Server

@Suite(.timeLimit(.minutes(10))) struct DrainPreviewTests {
  struct Row: Behaviour {
    let sentence: String
    /// They run on the node that is drained, which has 1024 MiB and the host volume `data`.
    let files: [Jobfile]
    /// The other node's memory; nil for no such node.
    var otherMemory: Int64? = 1024
    var otherHasVolume: Bool = false
    /// The job of each stranded allocation, with a part of the reason.
    var stranded: [String: String] = [:]
  }

  private static func job(_ id: String, memory: Int = 300, count: Int = 1, job: String = "", group: String = "")
    -> Jobfile
  {
    Jobfile(id: id, count: count, job: job, group: group, resources: "cpu = 100\nmemory = \(memory)")
  }

  private static let volume: String = "volume \"v\" {\ntype = \"host\"\nsource = \"data\"\n}"
  private static let pinned: String = "constraint {\nattribute = \"${node.unique.name}\"\nvalue = \"full\"\n}"

  static let rows: [Row] = [
    Row(sentence: "what fits elsewhere is not named", files: [job("a", count: 2), job("b")]),
    Row(
      sentence: "the only node has nowhere to send anything", files: [job("a")], otherMemory: nil,
      stranded: ["a": "no other node is ready and eligible in node pool \"default\""]),
    Row(
      sentence: "jobs that fit one by one compete for the room, by priority",
      files: [job("a"), job("b", job: "priority = 55")], otherMemory: 500,
      stranded: ["a": "1 other node has less than"]),
    Row(
      sentence: "of a group only those are named that are left over", files: [job("a", count: 3)], otherMemory: 700,
      stranded: ["a": "of memory free"]),
    Row(
      sentence: "a host volume holds its allocation", files: [job("a", group: volume), job("b")],
      stranded: ["a": "1 other node has no usable host volume \"data\""]),
    Row(
      sentence: "also if another node has one of that name", files: [job("a", group: volume)], otherHasVolume: true,
      stranded: ["a": "is in the sticky host volume \"data\" on node \"full\""]),
    Row(
      sentence: "unless they are interchangeable",
      files: [job("a", group: "volume \"v\" {\ntype = \"host\"\nsource = \"data\"\ninterchangeable = true\n}")],
      otherHasVolume: true),
    Row(
      sentence: "so does a constraint", files: [job("a", job: pinned)],
      stranded: ["a": "1 other node does not meet the constraint ${node.unique.name} = full"]),
    Row(sentence: "a system job is meant to end with its node", files: [Jobfile(type: "system")], otherMemory: nil),
  ]

  private static func node(_ server: TestServer, _ name: String, memory: Int64 = 1024, hasVolume: Bool = false)
    async throws -> FakeNode
  {
    try await FakeNode(server, name) {
      $0.nodeResources?.memory.memoryMB = memory
      if hasVolume { $0.hostVolumes["data"] = .with { $0.path = "/srv" } }
    }
  }

  private static func drain(_ node: FakeNode, on server: TestServer, deadline: Nanoseconds) async throws {
    _ = try await server.server.nodes.drain(node.id, .with { $0.drainSpec = .with { $0.deadline = deadline } })
    try await server.settle()
  }

  private static func preview(
    _ node: FakeNode, on server: TestServer, deadline: Nanoseconds = .hours(1), mayRead: Bool = true
  ) async throws -> DrainPreview {
    try await server.server.dryRuns.previewDrain(of: node.id, .with { $0.deadline = deadline }) { _ in mayRead }
  }

  @Test(arguments: rows) func thePreviewSaysWhatTheDrainThenDoes(_ row: Row) async throws {
    let server = try await TestServer()
    let full = try await Self.node(server, "full", hasVolume: true)
    for file in row.files { try await server.register(file) }
    try await full.runAll(server, healthy: true)
    var other: FakeNode?
    if let memory = row.otherMemory {
      other = try await Self.node(server, "other", memory: memory, hasVolume: row.otherHasVolume)
    }
    let before = server.reader.allocations(onNode: full.id).map(\.value)

    let preview = try await Self.preview(full, on: server)
    #expect(preview.allocations == row.files.map(\.count).reduce(0, +) && preview.hidden == 0)
    #expect(preview.stranded.map(\.jobID) == row.stranded.keys.sorted())
    for entry in preview.stranded {
      #expect(entry.reason.contains(row.stranded[entry.jobID] ?? "?"), "\(entry.reason)")
    }
    #expect(server.reader.node(full.id)?.value.schedulingEligibility == .eligible, "nothing has changed")
    let blind = try await Self.preview(full, on: server, mayRead: false)
    #expect(blind.stranded.isEmpty && blind.allocations == 0 && blind.hidden == row.stranded.count)

    try await Self.drain(full, on: server, deadline: .seconds(-1))
    let unreplaced = before.filter {
      $0.job.value.type == .service && server.reader.allocation($0.id)?.value.nextAllocation.isNone == true
    }
    #expect(Set(unreplaced.map(\.id)) == Set(preview.stranded.map(\.allocationID)))
    await full.close()
    await other?.close()
    try await server.remove()
  }

  @Test func batchWorkIsNamedWhereADeadlineWouldEndIt() async throws {
    let server = try await TestServer()
    let full = try await Self.node(server, "full")
    try await server.register(Jobfile(type: "batch"))
    #expect(try await Self.preview(full, on: server).stranded.map { $0.reason.contains("not moved") } == [true])
    #expect(try await Self.preview(full, on: server, deadline: .zero).stranded == [])
    await full.close()
    try await server.remove()
  }

  @Test func nodesThatAreRemovedTogetherCompeteForTheFreeCapacity() async throws {
    let server = try await TestServer()
    var nodes: [FakeNode] = []
    // Each node has one job, and the only free capacity is for one of them. The job of "full" cannot move at all.
    for (name, constraint) in [("full", Self.pinned), ("first", ""), ("second", "")] {
      let node = try await Self.node(server, name, memory: 400)
      try await server.register(Self.job(name, job: constraint))
      try await node.runAll(server, healthy: true)
      nodes.append(node)
    }
    let spare = try await Self.node(server, "spare", memory: 400)
    let ids = nodes.map(\.id)

    #expect(try await server.server.dryRuns.neededNodes(among: ids, removing: 1) == [ids[0]])
    #expect(try await server.server.dryRuns.neededNodes(among: ids, removing: 2) == [ids[0], ids[2]])
    #expect(try await server.server.dryRuns.neededNodes(among: [ids[1], spare.id], removing: 2) == [spare.id])
    #expect(try await server.server.dryRuns.neededNodes(among: [spare.id, ids[1]], removing: 2) == [ids[1]])
    for node in nodes + [spare] { await node.close() }
    try await server.remove()
  }

  @Test func aDrainInProgressGetsTheRoomFirst() async throws {
    let server = try await TestServer()
    let first = try await Self.node(server, "first", memory: 600)
    try await server.register(Self.job("a", count: 2))
    try await first.runAll(server, healthy: true)
    let second = try await Self.node(server, "second", memory: 300)
    try await server.register(Self.job("b"))
    let spare = try await Self.node(server, "spare", memory: 700)
    #expect(try await Self.preview(second, on: server).stranded == [])
    try await Self.drain(first, on: server, deadline: .hours(1))
    try #require(server.reader.allocations(onNode: spare.id).count == 1, "one moves at a time")
    #expect(try await Self.preview(second, on: server).stranded.map(\.name) == ["b.web[0]"])
    for node in [first, second, spare] { await node.close() }
    try await server.remove()
  }

  @Test func whatWouldBePreemptedAndFindNoPlaceIsNamed() async throws {
    let server = try await TestServer {
      $0.schedulerConfiguration = .with { $0.preemptionConfig.serviceSchedulerEnabled = true }
    }
    let other = try await Self.node(server, "other", memory: 400)
    try await server.register(Self.job("low", job: "priority = 10"))
    try await other.runAll(server, healthy: true)
    let full = try await Self.node(server, "full", memory: 400)
    try await server.register(Self.job("high", job: "priority = 90"))
    let stranded = try await Self.preview(full, on: server).stranded
    #expect(stranded.map(\.name) == ["low.web[0]"])
    #expect(stranded.first?.reason.hasPrefix("it would be preempted on node other, and ") == true)
    for node in [full, other] { await node.close() }
    try await server.remove()
  }
}
