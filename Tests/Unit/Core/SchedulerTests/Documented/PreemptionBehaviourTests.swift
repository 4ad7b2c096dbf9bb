import Codec
import Model
import State
import TestJobfiles
import Testing

@testable import Scheduler

/// What the page about preemption says, case by case: a full node, and a job that asks for room on it.
@Suite struct PreemptionBehaviourTests {
  struct Row: Behaviour {
    let sentence: String
    /// The jobs that fill the node, with their priority and what they take.
    let holders: [(id: String, priority: Int, blocks: String, resources: String)]
    let priority: Int
    let blocks: String
    let resources: String
    /// Whose allocations go; empty where the job waits.
    let victims: [String]
    init(
      _ sentence: String, holders: [(String, Int, String, String)], priority: Int, blocks: String = "",
      _ resources: String, victims: [String]
    ) {
      (self.sentence, self.priority, self.blocks, self.resources) = (sentence, priority, blocks, resources)
      self.holders = holders.map { (id: $0.0, priority: $0.1, blocks: $0.2, resources: $0.3) }
      self.victims = victims
    }
  }

  private static func takes(_ cpu: Int, _ memory: Int) -> String { "cpu = \(cpu)\nmemory = \(memory)" }
  private static let port = "network {\nport \"http\" {\nstatic = 8080\n}\n}"

  static let rows = [
    Row(
      "a job that is ten above preempts", holders: [("low", 50, "", takes(4_000, 1_000))], priority: 60,
      takes(500, 100),
      victims: ["low"]),
    Row(
      "a job that is nine above does not", holders: [("low", 51, "", takes(4_000, 1_000))], priority: 60,
      takes(500, 100),
      victims: []),
    Row(
      "the lowest priority goes first",
      holders: [("low", 20, "", takes(2_000, 1_000)), ("middle", 40, "", takes(2_000, 1_000))], priority: 80,
      takes(2_000, 100), victims: ["low"]),
    Row(
      "no more go than are needed",
      holders: [("a1", 20, "", takes(1_000, 100)), ("a2", 20, "", takes(3_000, 100))], priority: 80, takes(1_000, 100),
      victims: ["a1"]),
    Row(
      "memory is made room of, too", holders: [("low", 20, "", takes(100, 8_000))], priority: 80, takes(100, 4_000),
      victims: ["low"]),
    Row(
      "disk is made room of, too", holders: [("low", 20, "ephemeral_disk {\nsize = 90000\n}", takes(100, 100))],
      priority: 80, blocks: "ephemeral_disk {\nsize = 20000\n}", takes(100, 100), victims: ["low"]),
    Row(
      "a static port is made room of, too", holders: [("low", 20, port, takes(100, 100))], priority: 80, blocks: port,
      takes(100, 100), victims: ["low"]),
    Row(
      "a static port that somebody too near holds is waited for", holders: [("near", 75, port, takes(100, 100))],
      priority: 80, blocks: port, takes(100, 100), victims: []),
    Row(
      "several resources at once",
      holders: [("cpu", 20, "", takes(3_900, 100)), ("memory", 20, "", takes(50, 8_000))], priority: 80,
      takes(2_000, 4_000), victims: ["cpu", "memory"]),
    Row(
      "where there is room nobody goes", holders: [("low", 20, "", takes(1_000, 1_000))], priority: 80, takes(500, 100),
      victims: []),
  ]

  @Test(arguments: rows) func roomIsMade(_ row: Row) throws {
    var cluster = Cluster()
    try cluster.addNodes(1)
    try cluster.allowPreemption()
    for holder in row.holders {
      try cluster.run(
        Jobfile(id: holder.id, job: "priority = \(holder.priority)", group: holder.blocks, resources: holder.resources))
      try cluster.settle(holder.id)
      #expect(cluster.running(holder.id).count == 1)
    }
    let file = Jobfile(id: "urgent", job: "priority = \(row.priority)", group: row.blocks, resources: row.resources)
    let planned = try cluster.plan(try file.parsed())
    try cluster.run(file)
    let gone = row.holders.map(\.id).filter { id in cluster.allocations(id).contains { $0.desiredStatus == .evict } }
    #expect(gone == row.victims)
    #expect(planned.plan.placements.flatMap(\.preempted).count == row.victims.count, "the plan shows them")
    guard !row.victims.isEmpty else { return }
    let placed = try #require(cluster.running("urgent").first)
    #expect(placed.preemptedAllocations.count == row.victims.count, "it says whom it has preempted")
    for id in row.victims {
      let victim = try #require(cluster.allocations(id).first { $0.desiredStatus == .evict })
      #expect(victim.preemptedByAllocation == placed.id, "they say by whom")
    }
  }
}
