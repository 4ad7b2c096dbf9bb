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

  @Test mutating func aFinishedJobDoesNotWaitOutLostAfter() throws {
    let (away, other) = try disconnectShard(attempts: 0)
    try cluster.report(other.id, .complete)
    try cluster.evaluate("a", .nodeUpdate)
    #expect(cluster.reader.evaluations(ofJob: away.jobKey).count { $0.value.isOpen } == 1)

    try cluster.setStatus(away.nodeID, .ready)
    try cluster.report(away.id, .complete)
    try cluster.evaluate("a", .reconnect)
    #expect(cluster.reader.job(away.jobKey)?.status == .dead)
  }

  @Test(arguments: [0, 1]) mutating func aSecondCopyNeedsARescheduleAttempt(attempts: Int) throws {
    _ = try disconnectShard(attempts: attempts)
    #expect(cluster.allocations("a").count == 2 + attempts)
  }

  @Test(arguments: [AllocationClientStatus.running, .failed], [EndCause.succeeded, .stopped])
  mutating func aLateResultEndsTheReplacement(copy: AllocationClientStatus, cause: EndCause) throws {
    try cluster.addNodes(2)
    try cluster.run(Jobfile(type: "batch"))
    let lost = try #require(cluster.running("a").first)
    try cluster.setStatus(lost.nodeID, .down)
    try cluster.evaluate("a", .nodeUpdate)
    try cluster.report(try #require(cluster.running("a").first).id, copy)

    try cluster.setStatus(lost.nodeID, .ready)
    try cluster.report(lost.id, .complete, cause: cause)
    cluster.now = cluster.now + .minutes(1)
    try cluster.evaluate("a", .queuedAllocs)
    #expect(cluster.running("a").count == (cause == .succeeded ? 0 : 1))
  }

  @Test(arguments: ["batch", "sysbatch"], [EndCause.succeeded, .stopped])
  mutating func aLateResultEndsTheReplacementOnTheSameNode(type: String, cause: EndCause) throws {
    try cluster.addNodes(1)
    try cluster.run(Jobfile(type: type))
    let lost = try #require(cluster.running("a").first)
    for status in [NodeStatus.down, .ready] {
      try cluster.setStatus(lost.nodeID, status)
      try cluster.evaluate("a", .nodeUpdate)
    }

    try cluster.report(lost.id, .complete, cause: cause)
    try cluster.evaluate("a", .reconnect)
    #expect(cluster.running("a").count == (cause == .succeeded ? 0 : 1))
  }

  /// Starts the launch "a/1" of a sysbatch job on a single node.
  private mutating func dispatchOnOneNode() throws {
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
  }

  @Test mutating func makingUpForLostWorkOpensALaunchToNoOtherNode() throws {
    try dispatchOnOneNode()
    let node = try #require(cluster.running("a/1").first).nodeID
    for status in [NodeStatus.down, .ready] {
      try cluster.setStatus(node, status)
      try cluster.evaluate("a/1", .nodeUpdate)
    }

    try cluster.add(makeNode(2))
    cluster.now = cluster.now + .seconds(10)
    try cluster.evaluate("a/1", .nodeUpdate)
    #expect(cluster.places("a/1") == [1])
  }

  @Test(arguments: outcomes) mutating func aNewNodeRunsOnlyUnfinishedLaunches(status: AllocationClientStatus) throws {
    try dispatchOnOneNode()
    try cluster.report(try #require(cluster.running("a/1").first).id, status)

    try cluster.add(makeNode(2))
    try cluster.evaluate("a/1", .nodeUpdate)
    #expect(cluster.places("a/1") == (status == .running ? [1, 2] : []))
  }

  @Test(arguments: [1, 2], [false, true])
  mutating func theAttemptsOfASecondCopyCountAgainstItsOriginal(attempts: Int, returnsRunning: Bool) throws {
    let (away, _) = try disconnectShard(attempts: attempts)
    let copy = try #require(cluster.running("a").first { $0.previousAllocation == away.id })
    try cluster.report(copy.id, .failed)
    cluster.now = cluster.now + .minutes(1)
    try cluster.evaluate("a", .allocFailure)
    try cluster.report(try #require(cluster.running("a").first { $0.previousAllocation == copy.id }).id, .failed)

    try cluster.setStatus(away.nodeID, .ready)
    if returnsRunning {
      try cluster.report(away.id, .running)
      try cluster.evaluate("a", .reconnect)
    }
    try cluster.report(away.id, .failed)
    cluster.now = cluster.now + .minutes(1)
    try cluster.evaluate("a", .allocFailure)
    #expect(cluster.running("a").map(\.nameIndex) == (attempts == 1 ? [1] : [0, 1]))
  }
}
