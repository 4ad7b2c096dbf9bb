import Codec
import Explain
import Model
import Scheduler
import State
import TestKit
import Testing

/// The smallest sets of requirements whose relaxation would place a group.
@Suite struct PlacementExplanationTests {
  private func explain(_ id: String, _ cluster: Cluster) throws -> JobWhyGroup {
    let response = PlacementExplanation.explain(
      JobKey("default", id), cluster.waits)
    return try #require(response?.groups.first)
  }

  private func texts(_ relaxation: JobWhyRelaxation) -> Set<String> { Set(relaxation.requirements.map(\.text)) }

  @Test func whatIsPlacedNeedsNoExplanation() throws {
    var cluster = Cluster()
    try cluster.addNodes(2)
    try cluster.run(makeJob("a"))
    let response = PlacementExplanation.explain(
      JobKey("default", "a"), cluster.waits)
    #expect(response?.groups == [])
    #expect(
      PlacementExplanation.explain(JobKey("default", "b"), cluster.waits) == nil
    )
  }

  @Test(arguments: [
    ("6.1.0-18-amd64", "\"6.1.0-18-amd64\" (its suffix makes it a pre-release"),
    ("6.10.7-200.fc40.x86_64", "(not a valid version)"), ("4.19", "\"4.19\""),
  ])
  func aValueThatIsNoReleaseIsCalledSo(value: String, words: String) throws {
    var cluster = Cluster()
    try cluster.addNodes(1) { _, node in node.meta["kernel"] = value }
    try cluster.run(makeJob("a") { $0.constraints = [makeConstraint("${meta.kernel}", "version", ">= 5.15")] })
    let response = PlacementExplanation.explain(JobKey("default", "a"), cluster.waits, showsNodes: true)
    let reasons: String = try #require(response?.groups.first).reasons.joined()
    #expect(reasons.contains(words), "\(reasons)")
  }

  /// A canary comes beside what runs; it is missing although the count is there.
  @Test func aCanaryWithoutAPlaceIsExplained() throws {
    var cluster = Cluster()
    try cluster.addNodes(2)
    func version(_ cpu: Int) -> Job {
      makeJob("a", count: 2, cpu: cpu) { job in
        job.constraints = [makeConstraint("", "distinct_hosts", "true")]
        var update = UpdateStrategy()
        update.canary = 1
        job.taskGroups[0].update = update
      }
    }
    try cluster.run(version(100))
    try cluster.settle("a", healthy: true)
    try cluster.run(version(200))
    let group = try explain("a", cluster)
    #expect(group.placed == 2 && group.desired == 3)
    #expect(group.relaxations.map { texts($0) } == [["distinct_hosts"]])
  }

  @Test func roomForSomeIsNotEnoughWhereAllAreWantedAtOnce() throws {
    var cluster = Cluster()
    try cluster.addNodes(2)
    try cluster.run(makeJob("a", count: 3, cpu: 3_000) { $0.allAtOnce = true })
    let group = try explain("a", cluster)
    #expect(group.placed == 0 && group.desired == 3)
    #expect(group.relaxations.map { texts($0) } == [["all_at_once"]] && group.relaxations[0].opensNodes == 2)
  }

  /// The old version runs on; its own room counts as free for the new one.
  @Test(arguments: [JobType.service, .system]) func aVersionThatIsTooLargeIsExplained(_ type: JobType) throws {
    var cluster = Cluster()
    try cluster.addNodes(2)
    try cluster.run(makeJob("a", type: type, count: 2, cpu: 3_000))
    try cluster.settle("a", healthy: true)
    try cluster.run(makeJob("a", type: type, count: 2, cpu: 4_500))
    let group = try explain("a", cluster)
    #expect(group.placed < 2 && group.desired == 2, "\(group)")
    #expect(group.relaxations.map { texts($0) } == [["cpu 4500 MHz"]])
    #expect(group.relaxations.first?.requirements.first?.available == 4_000)
  }

  /// Six nodes, each of which something else keeps closed.
  @Test func theSmallestSetsAreFound() throws {
    var cluster = Cluster()
    try cluster.addNodes(6) { number, node in
      switch number {
      case 0, 1: node.attributes["kernel.name"] = "windows"
      case 2: node.nodeResources?.memory.memoryMB = 1_000
      case 3:
        node.nodeResources?.memory.memoryMB = 2_000
        node.datacenter = "dc2"
      case 4:
        node.drivers = [:]
        node.attributes["driver.exec"] = nil
      default: node.nodeResources?.memory.memoryMB = 1_500
      }
    }
    let job = makeJob("a", count: 2, memory: 4_096) {
      $0.datacenters = ["dc1"]
      $0.constraints = [makeConstraint("${attr.kernel.name}", "=", "linux")]
    }
    try cluster.run(job)
    let group = try explain("a", cluster)
    #expect(group.desired == 2 && group.placed == 0 && group.nodes == 6)
    // The node in dc2 needs two things, one of which opens others by itself.
    #expect(
      group.relaxations.map { texts($0) } == [
        ["${attr.kernel.name} = linux"], ["memory 4096 MB"], ["driver \"exec\""],
      ])
    #expect(group.relaxations.map(\.opensNodes) == [2, 2, 1])
    #expect(group.relaxations[1].requirements[0].available == 1_500)
    #expect(Set(group.relaxations[0].examples) == [identifier(1), identifier(2)])
  }

  @Test func severalRequirementsMayHaveToGoTogether() throws {
    var cluster = Cluster()
    try cluster.addNodes(2) { number, node in
      node.datacenter = "dc2"
      if number == 0 { node.nodePool = "gpu" }
    }
    var pool = NodePoolUpsert()
    var record = NodePool()
    record.name = "gpu"
    pool.pools = [record]
    try cluster.apply(.nodePoolUpsert(pool))
    try cluster.run(
      makeJob("a", count: 1, cpu: 8_000) { job in
        job.datacenters = ["dc1"]
        var network = NetworkResource()
        network.reservedPorts = [makePort("http", 80)]
        job.taskGroups[0].networks = [network]
      })
    let group = try explain("a", cluster)
    #expect(group.relaxations.map { texts($0) } == [["cpu 8000 MHz", "datacenters dc1"]])
    #expect(group.relaxations[0].opensNodes == 1)
  }

  /// Relaxing what is named does place the group, and nothing less does: checked by changing the job so.
  @Test(arguments: Sample.seeds(10, of: 40)) func relaxingASetPlacesTheGroup(seed: Int) throws {
    var random = RandomBits(seed: UInt64(seed))
    func draw(_ range: ClosedRange<Int>) -> Int { Int.random(in: range, using: &random) }
    var cluster = Cluster(seed: UInt64(seed))
    try cluster.addNodes(draw(1...8)) { _, node in
      node.datacenter = "dc\(draw(1...2))"
      node.meta["rack"] = "r\(draw(1...2))"
      node.nodeResources?.cpu.cpuShares = Int64(draw(1...4) * 500)
      node.nodeResources?.memory.memoryMB = Int64(draw(1...4) * 512)
    }
    func job(cpu: Int?, memory: Int?, rack: Bool, datacenter: Bool) -> Job {
      makeJob("a", count: 1, cpu: cpu ?? 1, memory: memory ?? 1) { job in
        job.datacenters = datacenter ? ["dc1"] : ["*"]
        if rack { job.constraints = [makeConstraint("${meta.rack}", "=", "r1")] }
      }
    }
    var asked = (cpu: draw(1...4) * 500, memory: draw(1...4) * 512)
    var demanding: Job { job(cpu: asked.cpu, memory: asked.memory, rack: true, datacenter: true) }
    while try !cluster.plan(demanding).plan.placements.isEmpty {
      asked.cpu += 500
    }
    try #require(try cluster.run(demanding).plan.placements.isEmpty)
    let group = try explain("a", cluster)
    #expect(!group.relaxations.isEmpty)
    func places(_ relaxed: Set<String>) throws -> Bool {
      let changed = job(
        cpu: relaxed.contains("cpu \(asked.cpu) MHz") ? nil : asked.cpu,
        memory: relaxed.contains("memory \(asked.memory) MB") ? nil : asked.memory,
        rack: !relaxed.contains("${meta.rack} = r1"), datacenter: !relaxed.contains("datacenters dc1"))
      return !(try cluster.plan(changed)).plan.placements.isEmpty
    }
    for relaxation in group.relaxations {
      let set = texts(relaxation)
      #expect(try places(set), "seed \(seed): \(set)")
      for spared in set { #expect(!(try places(set.subtracting([spared]))), "seed \(seed): \(set)") }
    }
  }
}
