import Codec
import Model
import State
import TestJobfiles
import Testing

@testable import Scheduler

/// The `update` block of system jobs as its page of the job specification describes it: the first step of going over to
/// another version on four nodes.
@Suite struct SystemUpdateBehaviourTests {
  struct Row: Behaviour {
    let sentence: String
    /// What stands in the `update` block.
    let block: String
    var type = "system"
    /// How many of the four nodes have the new version after the first step.
    let replaced: Int
    /// On how many it is a canary.
    var canaries = 0
    var isDeployed = true
  }

  static let rows = [
    Row(sentence: "one node at a time goes over where nothing is said", block: "", replaced: 1),
    Row(sentence: "max_parallel nodes go over at a time", block: "max_parallel = 3", replaced: 3),
    Row(
      sentence: "max_parallel = 0 replaces everything without a deployment", block: "max_parallel = 0", replaced: 4,
      isDeployed: false),
    Row(
      sentence: "canary is a percentage of the nodes, whose old allocations make room",
      block: "max_parallel = 4\ncanary = 50", replaced: 2, canaries: 2),
    Row(
      sentence: "a part of a node counts as one", block: "max_parallel = 4\ncanary = 1", replaced: 1, canaries: 1),
    Row(
      sentence: "no more canaries at a time than max_parallel", block: "max_parallel = 1\ncanary = 50", replaced: 1,
      canaries: 1),
    Row(
      sentence: "canary = 100 proves the version everywhere", block: "max_parallel = 4\ncanary = 100", replaced: 4,
      canaries: 4),
  ]

  @Test(arguments: rows) func aNewVersionOfASystemJob(_ row: Row) throws {
    var cluster = Cluster()
    try cluster.addNodes(4)
    let job = try Jobfile(type: row.type, group: "update {\n\(row.block)\n}").parsed()
    try cluster.run(job)
    try cluster.settle("a", healthy: true)
    try cluster.evaluate("a", .deploymentWatcher)
    var next = job
    next.taskGroups[0].tasks[0].env["VERSION"] = "2"
    try cluster.run(next)
    let new = cluster.running("a").filter { $0.job.value.version == 1 }
    #expect(cluster.running("a").count == 4 && new.count == row.replaced)
    #expect(new.count { $0.deploymentStatus?.canary == true } == row.canaries)
    #expect((cluster.deployment("a")?.jobVersion == 1) == row.isDeployed)
  }
}
