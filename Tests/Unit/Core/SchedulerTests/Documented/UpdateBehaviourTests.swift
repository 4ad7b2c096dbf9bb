import Codec
import Model
import State
import TestJobfiles
import Testing

@testable import Scheduler

/// The `update` block as its page of the job specification describes it: the first step of going over to another version.
/// What follows from health and time is in ServerTests.
@Suite struct UpdateBehaviourTests {
  struct Row: Behaviour {
    let sentence: String
    let file: Jobfile
    /// How many of the four old allocations, in each group, the first step replaces, and how many canaries it adds.
    let replaced: [String: Int]
    let canaries: [String: Int]
    let isDeployed: Bool
    init(
      _ sentence: String, _ file: Jobfile, replaced: [String: Int], canaries: [String: Int] = [:],
      isDeployed: Bool = true
    ) {
      (self.sentence, self.file, self.replaced) = (sentence, file, replaced)
      (self.canaries, self.isDeployed) = (canaries, isDeployed)
    }
  }

  private static func update(_ text: String) -> String { "update {\n\(text)\n}" }

  static let rows = [
    Row("without a block one at a time is replaced", Jobfile(count: 4), replaced: ["web": 1]),
    Row(
      "max_parallel are replaced at a time", Jobfile(count: 4, group: update("max_parallel = 3")), replaced: ["web": 3]),
    Row(
      "max_parallel = 0 replaces everything without a deployment", Jobfile(count: 4, group: update("max_parallel = 0")),
      replaced: ["web": 4], isDeployed: false),
    Row("a job's block holds for its groups", Jobfile(count: 4, job: update("max_parallel = 2")), replaced: ["web": 2]),
    Row(
      "a group's block is laid over the job's",
      Jobfile(count: 4, job: update("max_parallel = 2\ncanary = 3"), group: update("canary = 1")), replaced: ["web": 0],
      canaries: ["web": 1]),
    Row(
      "groups are updated side by side",
      Jobfile(count: 4, job: update("max_parallel = 2"), more: Jobfile.group("db", count: 4)),
      replaced: ["web": 2, "db": 2]),
    Row(
      "canaries are added and nothing is stopped", Jobfile(count: 4, group: update("max_parallel = 2\ncanary = 1")),
      replaced: ["web": 0], canaries: ["web": 1]),
    Row(
      "as many canaries as instances are a second set beside the first",
      Jobfile(count: 4, group: update("max_parallel = 4\ncanary = 4")), replaced: ["web": 0], canaries: ["web": 4]),
    Row(
      "batch jobs are replaced at once and without a deployment", Jobfile(type: "batch", count: 4),
      replaced: ["web": 4],
      isDeployed: false),
  ]

  @Test(arguments: rows) func aNewVersionComesInSteps(_ row: Row) throws {
    var cluster = Cluster()
    try cluster.addNodes(6)
    let job = try row.file.parsed()
    try cluster.run(job)
    try cluster.settle("a", healthy: true)
    try cluster.evaluate("a", .deploymentWatcher)
    let before = Set(cluster.running("a").map(\.id))
    #expect(before.count == 4 * row.replaced.count)
    var next = job
    for index in next.taskGroups.indices { next.taskGroups[index].tasks[0].env["VERSION"] = "2" }
    try cluster.run(next)
    for (group, count) in row.replaced {
      let running = cluster.running("a").filter { $0.groupName == group }
      #expect(running.filter { before.contains($0.id) }.count == 4 - count, "\(group)")
      let canaries = running.filter { $0.deploymentStatus?.canary == true }.count
      #expect(canaries == row.canaries[group] ?? 0, "\(group)")
      #expect(running.count == 4 + canaries)
    }
    let deployment = cluster.deployment("a")
    #expect((deployment?.jobVersion == 1) == row.isDeployed)
  }

  @Test func aChangeThatRunningAllocationsTakeOverNeedsNoCanaries() throws {
    var cluster = Cluster()
    try cluster.addNodes(3)
    let file = Jobfile(count: 3, group: Self.update("canary = 1"))
    try cluster.run(file)
    try cluster.settle("a", healthy: true)
    try cluster.evaluate("a", .deploymentWatcher)
    let before = cluster.running("a").map(\.id)
    var changed = try file.parsed()
    changed.taskGroups[0].tasks[0].killTimeout = .seconds(9)
    try cluster.run(changed)
    #expect(cluster.running("a").map(\.id) == before)
    #expect(cluster.running("a").allSatisfy { $0.job.value.version == 1 })
  }

  @Test func theProgressDeadlineBeginsWithTheFirstAllocation() throws {
    var cluster = Cluster()
    try cluster.run(Jobfile(more: Jobfile.group("db")))
    let waiting = try #require(cluster.deployment("a"))
    #expect(waiting.taskGroups.values.allSatisfy { $0.requireProgressBy.isZero }, "there is no room yet")
    cluster.now = cluster.now + .hours(1)
    // Room for one of the two.
    try cluster.add(makeNode(1, cpu: 600))
    try cluster.evaluate("a", .queuedAllocs)
    let began = try #require(cluster.deployment("a"))
    #expect(began.id == waiting.id)
    #expect(began.taskGroups.values.allSatisfy { $0.requireProgressBy == cluster.now + .minutes(10) })
  }
}
