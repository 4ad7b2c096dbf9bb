import Codec
import Model
import State
import TestJobfiles
import Testing

@testable import Scheduler

/// The `resources`, `lifecycle` and `ephemeral_disk` blocks: what an allocation takes of its node.
@Suite struct ResourceBehaviourTests {
  struct Row: Behaviour {
    let sentence: String
    let file: Jobfile
    let demand: Demand
    init(_ sentence: String, _ file: Jobfile, cpu: Int32, memory: Int32, disk: Int32 = 300) {
      (self.sentence, self.file, demand) = (sentence, file, Demand(cpu: cpu, memory: memory, disk: disk))
    }
  }

  private static func task(_ name: String, _ cpu: Int, _ blocks: String = "") -> String {
    """
    task "\(name)" {
      driver = "exec"
      config { command = "/bin/true" }
      \(blocks)
      resources {
        cpu    = \(cpu)
        memory = \(cpu)
      }
    }
    """
  }
  private static func hook(_ name: String, sidecar: Bool = false) -> String {
    "lifecycle {\nhook = \"\(name)\"\nsidecar = \(sidecar)\n}"
  }

  static let rows = [
    Row("a task takes 100 MHz and 300 MB where it says nothing", Jobfile(resources: ""), cpu: 100, memory: 300),
    Row("cpu is in MHz and memory in MB", Jobfile(resources: "cpu = 250\nmemory = 2048"), cpu: 250, memory: 2_048),
    Row(
      "memory_max takes nothing: memory is what is counted",
      Jobfile(resources: "cpu = 100\nmemory = 256\nmemory_max = 4096"), cpu: 100, memory: 256),
    Row(
      "a secrets directory of a size that the job names counts as memory",
      Jobfile(resources: "cpu = 100\nmemory = 256\nsecrets = 50"), cpu: 100, memory: 306),
    Row("cores take their megahertz", Jobfile(resources: "cores = 2\nmemory = 256"), cpu: 2_000, memory: 256),
    Row("tasks of a group are added up", Jobfile(group: task("second", 200)), cpu: 700, memory: 456),
    Row(
      "what runs before the main tasks shares their room", Jobfile(group: task("first", 200, hook("prestart"))),
      cpu: 500,
      memory: 256),
    Row(
      "what runs before the main tasks and takes more decides",
      Jobfile(group: task("first", 900, hook("prestart"))), cpu: 900, memory: 900),
    Row(
      "what runs after the main tasks shares their room", Jobfile(group: task("last", 200, hook("poststop"))), cpu: 500,
      memory: 256),
    Row(
      "a sidecar runs beside the main tasks",
      Jobfile(group: task("side", 200, hook("prestart", sidecar: true))), cpu: 700, memory: 456),
    Row(
      "the disk is what ephemeral_disk says", Jobfile(group: "ephemeral_disk {\nsize = 500\n}"), cpu: 500, memory: 256,
      disk: 500),
  ]

  @Test(arguments: rows) func anAllocationTakes(_ row: Row) throws {
    var cluster = Cluster()
    var node = makeNode(1, cpu: 4_000)
    node.nodeResources?.cpu.totalCpuCores = 4
    node.nodeResources?.cpu.reservableCpuCores = [0, 1, 2, 3]
    try cluster.add(node)
    try cluster.run(row.file)
    let placed = try #require(cluster.running("a").first)
    #expect(placed.demand == row.demand)
    let shown = placed.allocatedResources
    #expect(shown.shared.diskMB == Int64(row.demand.disk))
    if shown.tasks.count == 1 { #expect(shown.tasks["main"]?.memory.memoryMB == Int64(row.demand.memory)) }
  }

  struct Disk: Behaviour {
    let sentence: String
    let block: String
    /// The nodes that a replacement may be on when the first one was on node 1, which has least room left.
    let nodes: Set<Int>
  }

  @Test(arguments: [
    Disk(sentence: "without sticky a new version goes where it is best", block: "", nodes: [2]),
    Disk(
      sentence: "with sticky it stays on its node where there is room", block: "ephemeral_disk {\nsticky = true\n}",
      nodes: [1]),
  ]) func aNewVersionFindsItsNode(_ row: Disk) throws {
    var cluster = Cluster()
    try cluster.addNodes(1)
    let job = try Jobfile(group: row.block).parsed()
    try cluster.run(job)
    try cluster.settle("a")
    // A second node that is fuller, which is what packing prefers.
    try cluster.add(makeNode(2))
    try cluster.run(
      Jobfile(
        id: "b", job: "constraint {\nattribute = \"${node.unique.name}\"\nvalue = \"node-2\"\n}",
        resources: "cpu = 3000\nmemory = 6000"))
    try cluster.settle("b")
    try cluster.run(job.destructivelyChanged())
    #expect(Set(cluster.places("a")) == row.nodes)
  }

  struct Room: Behaviour {
    let sentence: String
    let resources: String
    let dimension: String
  }

  @Test(arguments: [
    Room(sentence: "MHz that the node has not are waited for", resources: "cpu = 5000\nmemory = 10", dimension: "cpu"),
    Room(
      sentence: "memory that the node has not is waited for", resources: "cpu = 10\nmemory = 9000", dimension: "memory"),
    Room(
      sentence: "memory for secrets is waited for", resources: "cpu = 10\nmemory = 8000\nsecrets = 500",
      dimension: "memory"),
  ]) func withoutRoomTheDimensionIsNamed(_ row: Room) throws {
    var cluster = Cluster()
    try cluster.addNodes(2)
    let result = try cluster.run(Jobfile(resources: row.resources))
    #expect(result.evaluation.failedTGAllocs["web"]?.dimensionExhausted == [row.dimension: 2])
    #expect(result.blockedEvaluation != nil)
  }
}
