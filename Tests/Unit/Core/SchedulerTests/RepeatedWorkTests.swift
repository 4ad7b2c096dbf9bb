import Codec
import Model
import Scheduler
import State
import TestJobfiles
import Testing

/// Nodes that go, return and join make no work run twice, and stop none that is unrelated.
@Suite struct RepeatedWorkTests {
  static let outcomes: [AllocationClientStatus] = [.running, .complete, .failed]

  private var cluster: Cluster = .init()

  /// Runs a shard on each of two nodes, and cuts off the first shard.
  private mutating func disconnectShard(attempts: Int) throws -> (away: StoredAllocation, other: StoredAllocation) {
    let blocks: String = """
      disconnect { lost_after = "1h" }
      constraint { distinct_hosts = true }
      reschedule { attempts = \(attempts) }
      """
    try cluster.addNodes(3)
    try cluster.run(Jobfile(type: "batch", count: 2, group: blocks))
    try cluster.settle("a")

    let shards: [StoredAllocation] = cluster.running("a")
    try cluster.setStatus(shards[0].nodeID, .disconnected)
    try cluster.evaluate("a", .nodeUpdate)
    return (shards[0], shards[1])
  }

  @Test(arguments: outcomes, outcomes)
  mutating func aReturningNodeAffectsOnlyItsOwnShard(original: AllocationClientStatus, copy: AllocationClientStatus)
    throws
  {
    let (away, other) = try disconnectShard(attempts: 1)
    let replacement = try #require(cluster.running("a").first { $0.previousAllocation == away.id })
    try cluster.report(replacement.id, copy)
    try cluster.setStatus(away.nodeID, .ready)
    try cluster.report(away.id, original)

    cluster.now = cluster.now + .minutes(1)
    for _ in 0..<2 { try cluster.evaluate("a", .reconnect) }

    let isDone: Bool = original == .complete || copy == .complete
    #expect(cluster.running("a").last?.id == other.id)
    #expect(cluster.running("a").map(\.nameIndex) == (isDone ? [1] : [0, 1]))
  }

  @Test(arguments: [0, 1]) mutating func aSecondCopyNeedsARescheduleAttempt(attempts: Int) throws {
    _ = try disconnectShard(attempts: attempts)
    #expect(cluster.allocations("a").count == 2 + attempts)
  }

  @Test(arguments: outcomes) mutating func aNewNodeRunsOnlyUnfinishedLaunches(status: AllocationClientStatus) throws {
    try cluster.addNodes(1)
    var parent: JobRegistration = .init()
    parent.job = try Jobfile(type: "sysbatch", job: "parameterized {}").parsed()
    try cluster.apply(.jobRegistration(parent))

    var launch: ChildJobLaunch = .init()
    launch.namespace = "default"
    launch.parentID = "a"
    launch.childID = "a/1"
    try cluster.apply(.childJobLaunch(launch))
    try cluster.evaluate("a/1")
    try cluster.report(try #require(cluster.running("a/1").first).id, status)

    try cluster.add(makeNode(2))
    try cluster.evaluate("a/1", .nodeUpdate)
    #expect(cluster.places("a/1") == (status == .running ? [1, 2] : []))
  }
}
