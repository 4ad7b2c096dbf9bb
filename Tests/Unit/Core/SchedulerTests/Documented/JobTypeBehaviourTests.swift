import Codec
import Model
import State
import TestJobfiles
import Testing

@testable import Scheduler

/// What the page about schedulers says of the four types of jobs.
@Suite struct JobTypeBehaviourTests {
  enum Ending: Sendable { case complete, failed, lost }

  struct Row: Behaviour {
    let sentence: String
    let type: String
    /// What becomes of one of the job's allocations.
    let ending: Ending
    /// Whether another one takes its place, at once or after its delay.
    let isReplaced: Bool
    init(_ sentence: String, _ type: String, _ ending: Ending, isReplaced: Bool) {
      (self.sentence, self.type, self.ending, self.isReplaced) = (sentence, type, ending, isReplaced)
    }
  }

  static let rows = [
    Row("a service that ends by itself has failed", "service", .complete, isReplaced: true),
    Row("a service that fails is replaced", "service", .failed, isReplaced: true),
    Row("a service whose node is lost is replaced", "service", .lost, isReplaced: true),
    Row("a batch job that has succeeded is done", "batch", .complete, isReplaced: false),
    Row("a batch job that fails is tried again", "batch", .failed, isReplaced: true),
    Row("a batch job whose node is lost is done again", "batch", .lost, isReplaced: true),
    Row("a system job's place is its node: nobody takes over from a lost one", "system", .lost, isReplaced: false),
    Row("a sysbatch job that has succeeded on a node is done there", "sysbatch", .complete, isReplaced: false),
    Row("a sysbatch job that has failed on a node is not rescheduled", "sysbatch", .failed, isReplaced: false),
    Row("a sysbatch job's place is its node, too", "sysbatch", .lost, isReplaced: false),
  ]

  @Test(arguments: rows) func anEndIsFollowedByAsTheTypeSays(_ row: Row) throws {
    var cluster = Cluster()
    try cluster.addNodes(3)
    try cluster.run(Jobfile(type: row.type))
    try cluster.settle("a")
    let ended = try #require(cluster.running("a").first)
    let count = cluster.allocations("a").count
    switch row.ending {
    case .complete: try cluster.report(ended.id, .complete)
    case .failed: try cluster.report(ended.id, .failed)
    case .lost: try cluster.setStatus(ended.nodeID, .down)
    }
    let result = try cluster.evaluate("a", row.ending == .lost ? .nodeUpdate : .allocFailure)
    for next in result.plan.evaluations {
      guard let due = next.waitUntil else { continue }
      cluster.now = due
      try cluster.work(on: next)
    }
    #expect((cluster.allocations("a").count > count) == row.isReplaced)
  }

  struct Joining: Behaviour {
    let sentence: String
    let type: String
    let places: [Int]
  }

  @Test(arguments: [
    Joining(sentence: "a system job goes to nodes that join, too", type: "system", places: [1, 2, 9]),
    Joining(sentence: "a sysbatch job goes to nodes that join, too", type: "sysbatch", places: [1, 2, 9]),
    Joining(sentence: "a service has its count whatever nodes there are", type: "service", places: [1]),
  ]) func aNodeJoins(_ row: Joining) throws {
    var cluster = Cluster()
    try cluster.addNodes(row.type == "service" ? 1 : 2)
    try cluster.run(Jobfile(type: row.type))
    try cluster.add(makeNode(9))
    try cluster.evaluate("a", .nodeUpdate)
    #expect(cluster.places("a") == row.places)
  }

  /// Full nodes, an operator who has switched nothing, and a job of a high priority.
  @Test(arguments: [("system", true), ("sysbatch", false), ("service", false), ("batch", false)])
  func onlySystemJobsPreemptUnlessTheOperatorSaysSo(_ type: String, preempts: Bool) throws {
    var cluster = Cluster()
    try cluster.addNodes(1)
    try cluster.run(Jobfile(id: "low", job: "priority = 20", resources: "cpu = 3900\nmemory = 256"))
    try cluster.settle("low")
    let result = try cluster.run(Jobfile(type: type, job: "priority = 90"))
    #expect(result.plan.placements.contains { !$0.preempted.isEmpty } == preempts)
    #expect(cluster.allocations("low").contains { $0.desiredStatus == .evict } == preempts)
  }
}
