import Codec
import Model
import Scheduler
import State
import TestJobfiles
import Testing

/// `distinct_hosts` and `distinct_property` beyond a job's first placement.
@Suite struct DistinctTests {
  static let hosts: String = "constraint {\ndistinct_hosts = true\n}\n"
  static let racks: String = "constraint {\ndistinct_property = \"${meta.rack}\"\n}\n"

  private var cluster: Cluster = .init()
  private var racksInUse: [String: Int] { cluster.counts("a") { $0.meta["rack"] } }

  /// One more node for each letter, which names its rack.
  private mutating func join(_ racks: String) throws {
    for rack in racks {
      var node: Node = makeNode(UInt64(cluster.reader.nodes.count + 1))
      node.meta["rack"] = String(rack)
      try cluster.add(node)
    }
  }

  /// Reports the tasks as running, so that the instances are available and a rollout may stop others.
  private mutating func serve() throws {
    var task = TaskState()
    task.state = .running

    var payload = AllocationClientUpdates()
    payload.updates = cluster.running("a").map { allocation in
      var update = AllocationStatusChange()
      update.id = allocation.id
      update.clientStatus = .running
      update.taskStates = ["main": task]
      return update
    }
    try cluster.apply(.allocationClientUpdates(payload))
    for _ in payload.updates { try cluster.evaluate("a") }
  }

  private mutating func roll(_ file: Jobfile) throws {
    try cluster.run(file)
    for _ in 0..<4 {
      try cluster.settle("a", healthy: true)
      try cluster.evaluate("a")
    }
  }

  @Test(arguments: [hosts, racks], ["service", "batch"])
  mutating func aNewRuleMovesOnlyWhatBreaksIt(rule: String, type: String) throws {
    try join("a")
    try roll(Jobfile(type: type, count: 2))
    try join("b")

    try roll(Jobfile(type: type, count: 2, group: rule))
    #expect(cluster.places("a") == [1, 2])
    #expect(cluster.allocations("a").count == 3)
  }

  @Test mutating func withoutAFreeNodeTheOldVersionKeepsRunning() throws {
    try join("a")
    try roll(Jobfile(more: Jobfile.group("other")))

    try roll(Jobfile(job: Self.hosts, more: Jobfile.group("other")))
    #expect(cluster.running("a").compactMap(\.job.value.version).sorted() == [0, 1])
  }

  @Test mutating func aGangThatBreaksANewRuleRestartsAsAWhole() throws {
    // `InvariantCheck` knows only waits for capacity, and a gang also waits for its members to stop.
    cluster.collectsViolations = true
    try join("a")
    try roll(Jobfile(type: "batch", count: 2, job: "gang = true"))
    try join("b")

    try roll(Jobfile(type: "batch", count: 2, job: "gang = true", group: Self.hosts))
    #expect(cluster.places("a") == [1, 2])
    #expect(cluster.allocations("a").count == 4)
  }

  @Test mutating func anUpdateMovesWithinItsRack() throws {
    try join("ab")
    try roll(Jobfile(count: 2, group: Self.racks))
    try join("a")

    let elsewhere: String =
      "constraint {\nattribute = \"${node.unique.name}\"\noperator = \"!=\"\nvalue = \"node-1\"\n}"
    try roll(Jobfile(count: 2, group: Self.racks + elsewhere))
    #expect(cluster.places("a") == [2, 3])
  }

  @Test mutating func aDisconnectedAllocationLeavesItsRackToItsOwnReplacement() throws {
    try join("a")
    try roll(Jobfile(count: 2, group: Self.racks + "disconnect {\nlost_after = \"1h\"\n}"))
    try join("aa")

    try cluster.setStatus(identifier(1), .disconnected)
    try cluster.evaluate("a", .nodeUpdate)
    #expect(cluster.running("a").map(\.nameIndex) == [0, 0])
  }

  @Test mutating func aStickyDiskDoesNotOpenARack() throws {
    let sticky: String = "ephemeral_disk {\nsticky = true\n}\n"
    try join("a")
    try roll(Jobfile(count: 2, group: sticky))
    try join("b")

    try roll(Jobfile(count: 2, group: sticky + Self.racks))
    #expect(racksInUse == ["a": 1, "b": 1])
  }

  @Test(arguments: ["system", "sysbatch"], [false, true])
  mutating func jobsOnEveryNodeKeepToTheLimit(type: String, isAddedLater: Bool) throws {
    try join("aabb")
    if isAddedLater { try roll(Jobfile(type: type)) }

    try roll(Jobfile(type: type, group: Self.racks))
    try serve()
    #expect(racksInUse == ["a": 1, "b": 1])
    #expect(cluster.allocations("a").count == (isAddedLater ? 4 : 2))

    try cluster.setStatus(try #require(cluster.running("a").first).nodeID, .down)
    try cluster.evaluate("a", .nodeUpdate)
    #expect(racksInUse == ["a": 1, "b": 1], "another node of the rack takes over")
  }

  @Test mutating func allGroupsOfASystemJobShareEachNode() throws {
    try join("ab")
    try cluster.run(Jobfile(type: "system", job: "constraint { distinct_hosts = true }", more: Jobfile.group("logs")))
    #expect(cluster.running("a").count == 4)
  }

  @Test mutating func finishedSysbatchWorkKeepsItsRack() throws {
    try join("aa")
    try roll(Jobfile(type: "sysbatch", group: Self.racks))
    try cluster.report(try #require(cluster.running("a").first).id, .complete)

    try join("b")
    try cluster.evaluate("a", .nodeUpdate)
    #expect(cluster.places("a") == [3])
  }
}
