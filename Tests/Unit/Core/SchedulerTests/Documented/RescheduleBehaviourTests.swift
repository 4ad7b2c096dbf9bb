import Codec
import Model
import State
import TestJobfiles
import Testing

@testable import Scheduler

/// The `reschedule` block as its page of the job specification describes it.
@Suite struct RescheduleBehaviourTests {
  struct Row: Behaviour {
    let sentence: String
    let file: Jobfile
    /// Seconds from each failure to the next attempt; nil: there is none.
    let delays: [Int64?]
    /// Seconds that every attempt runs before it fails.
    let runs: Int64
    init(_ sentence: String, _ file: Jobfile, runs: Int64 = 1, _ delays: [Int64?]) {
      (self.sentence, self.file, self.runs, self.delays) = (sentence, file, runs, delays)
    }
  }

  private static func file(_ block: String, job: String = "", type: String = "service") -> Jobfile {
    Jobfile(type: type, job: job, group: block.isEmpty ? "" : "reschedule {\n\(block)\n}")
  }

  static let rows = [
    Row(
      "a service is tried again without end, after 30 s that double up to an hour", file(""),
      [30, 60, 120, 240, 480, 960, 1_920, 3_600, 3_600]),
    Row("a batch job is tried once again in a day, after 5 s", file("", type: "batch"), [5, nil]),
    Row(
      "a constant delay stays as it is", file("delay = \"10s\"\ndelay_function = \"constant\"\nunlimited = true"),
      [10, 10, 10, 10]),
    Row(
      "max_delay has no meaning for a constant delay",
      file("delay = \"10s\"\ndelay_function = \"constant\"\nmax_delay = \"6s\"\nunlimited = true"), [10, 10]),
    Row(
      "an exponential delay doubles until max_delay",
      file("delay = \"5s\"\ndelay_function = \"exponential\"\nmax_delay = \"30s\"\nunlimited = true"),
      [5, 10, 20, 30, 30]),
    Row(
      "a fibonacci delay is the sum of the two before",
      file("delay = \"5s\"\ndelay_function = \"fibonacci\"\nmax_delay = \"1h\"\nunlimited = true"),
      [5, 5, 10, 15, 25, 40]),
    Row(
      "a fibonacci delay stops at max_delay",
      file("delay = \"5s\"\ndelay_function = \"fibonacci\"\nmax_delay = \"12s\"\nunlimited = true"), [5, 5, 10, 12, 12]),
    Row(
      "attempts are the most within an interval",
      file("attempts = 2\ninterval = \"1h\"\ndelay = \"5s\"\ndelay_function = \"constant\"\nunlimited = false"),
      [5, 5, nil]),
    Row(
      "attempts that are older than the interval do not count",
      file("attempts = 2\ninterval = \"1m\"\ndelay = \"5s\"\ndelay_function = \"constant\"\nunlimited = false"),
      runs: 40,
      [5, 5, 5, 5]),
    Row(
      "no attempts and unlimited = false switch it off", file("attempts = 0\nunlimited = false"), [nil]),
    Row(
      "a job's block holds for its groups",
      file("", job: "reschedule {\ndelay = \"7s\"\ndelay_function = \"constant\"\nunlimited = true\n}"), [7, 7]),
    Row(
      "what a group leaves open is the job's",
      file("delay = \"8s\"", job: "reschedule {\ndelay = \"7s\"\ndelay_function = \"constant\"\nunlimited = true\n}"),
      [8, 8]),
  ]

  @Test(arguments: rows) func aFailedAllocationIsTriedAgain(_ row: Row) throws {
    var cluster = Cluster()
    try cluster.addNodes(3)
    try cluster.run(row.file)
    var found: [Int64?] = []
    for _ in row.delays {
      let attempt = try #require(cluster.running("a").first)
      try cluster.report(attempt.id, .running)
      cluster.now = cluster.now + .seconds(row.runs)
      try cluster.report(attempt.id, .failed)
      let failed = cluster.now
      let result = try cluster.evaluate("a", .allocFailure)
      guard let next = result.plan.evaluations.first(where: { $0.waitUntil != nil }), let due = next.waitUntil else {
        found.append(cluster.running("a").isEmpty ? nil : 0)
        break
      }
      found.append((due - failed).count / 1_000_000_000)
      cluster.now = due
      try cluster.work(on: next)
    }
    #expect(found == row.delays)
  }

  @Test(arguments: ["system", "sysbatch"]) func jobsThatRunOnEveryNodeAreNotRescheduled(_ type: String) throws {
    var cluster = Cluster()
    try cluster.addNodes(2)
    try cluster.run(Jobfile(type: type))
    let failed = try #require(cluster.running("a").first)
    try cluster.report(failed.id, .failed)
    let result = try cluster.evaluate("a", .allocFailure)
    #expect(!result.plan.evaluations.contains { $0.waitUntil != nil }, "nothing is planned for later")
    #expect(
      !result.plan.placements.contains { result.plan.nodes[$0.node] != failed.nodeID }, "no other node takes it over")
  }

  @Test func theReplacementPrefersANodeOnWhichNoneBeforeItHasFailed() throws {
    var cluster = Cluster()
    try cluster.addNodes(3)
    try cluster.run(Self.file("delay = \"5s\"\ndelay_function = \"constant\"\nunlimited = true"))
    var nodes: Set<Identifier> = []
    for _ in 0..<3 {
      let attempt = try #require(cluster.running("a").first)
      #expect(nodes.insert(attempt.nodeID).inserted, "each attempt on a node of its own")
      try cluster.report(attempt.id, .failed)
      cluster.now = cluster.now + .seconds(6)
      try cluster.evaluate("a", .allocFailure)
    }
    #expect(cluster.running("a").count == 1, "where all have failed once, one of them is taken")
  }
}
