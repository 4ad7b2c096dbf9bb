import Codec
import Explain
import Model
import Scheduler
import State
import Testing

@Suite struct BatchScenarioTests {
  @Test func whatHasCompletedDoesNotRunAgain() throws {
    var cluster = Cluster()
    try cluster.addNodes(2)
    let job = makeJob("b", type: .batch, count: 3)
    try cluster.run(job)
    for allocation in cluster.running("b") { try cluster.report(allocation.id, .complete) }
    let result = try cluster.evaluate("b")
    #expect(result.changesNothing && result.annotations.desiredTGUpdates["web"]?.ignore == 3)
    // Nor when its node goes away.
    try cluster.setStatus(identifier(1), .down)
    try cluster.setStatus(identifier(2), .down)
    #expect(try cluster.evaluate("b", .nodeUpdate).changesNothing)
    // Registered again unchanged: still done. Changed: all of it runs again.
    #expect(try cluster.run(job).changesNothing)
    try cluster.setStatus(identifier(1), .ready)
    try cluster.run(job.destructivelyChanged())
    #expect(cluster.running("b").count == 3)
  }

  @Test(arguments: [JobType.batch, .sysbatch]) func whatADrainStoppedRunsAgainOnlyInANewVersion(type: JobType) throws {
    var cluster = Cluster()
    try cluster.addNodes(1)
    let job = makeJob("b", type: type, count: 1)
    try cluster.run(job)
    let first = try #require(cluster.running("b").first)
    try cluster.transition([first.id]) { ($0.migrate, $0.migrateDisablePlacement) = (true, true) }
    try cluster.evaluate("b", .nodeDrain)
    #expect(cluster.allocations("b").map(\.desiredStatus) == [.stop])
    #expect(try cluster.evaluate("b", .nodeUpdate).changesNothing)
    try cluster.report(first.id, .complete)
    #expect(try cluster.evaluate("b", .nodeUpdate).changesNothing)
    try cluster.run(job.destructivelyChanged())
    #expect(cluster.running("b").count == 1)
  }

  @Test(arguments: [JobType.batch, .sysbatch], [EndCause.stopped, .succeeded])
  func aDrainedJobIsCompleteOnlyIfItsWorkEndedFirst(type: JobType, cause: EndCause) throws {
    var cluster: Cluster = .init()
    try cluster.addNodes(2)
    try cluster.run(makeJob("b", type: type, count: type == .batch ? 2 : 1))
    let ids: [Identifier] = cluster.running("b").map(\.id)
    try cluster.report(ids[0], .complete, cause: .succeeded)
    try cluster.transition([ids[1]]) { ($0.migrate, $0.migrateDisablePlacement) = (true, true) }
    try cluster.evaluate("b", .nodeDrain)
    try cluster.report(ids[1], .complete, cause: cause)

    let job: StoredJob = try #require(cluster.reader.job(JobKey("default", "b")))
    #expect(
      JobHealth(of: job, in: cluster.reader, waits: cluster.waits).status == (cause == .succeeded ? .complete : .failed)
    )
  }

  @Test(arguments: [JobType.batch, .sysbatch], [EndCause.stopped, .succeeded])
  func lostWorkRunsAgainUnlessItTurnsOutToBeDone(type: JobType, cause: EndCause) throws {
    var cluster: Cluster = .init()
    try cluster.addNodes(1)
    try cluster.run(makeJob("b", type: type, count: 1))
    let first: StoredAllocation = try #require(cluster.running("b").first)
    try cluster.setStatus(first.nodeID, .down)
    try cluster.evaluate("b", .nodeUpdate)

    try cluster.setStatus(first.nodeID, .ready)
    try cluster.report(first.id, .complete, cause: cause)
    try cluster.evaluate("b")
    #expect(cluster.running("b").count == (cause == .succeeded ? 0 : 1))
  }

  @Test(arguments: [0, 30] as [Int64]) func aStopWithRescheduleFollowsTheRescheduleBlock(delay: Int64) throws {
    var cluster = Cluster()
    try cluster.addNodes(2)
    var policy = ReschedulePolicy()
    (policy.attempts, policy.interval, policy.unlimited) = (1, .hours(24), false)
    (policy.delay, policy.delayFunction) = (.seconds(delay), "constant")
    try cluster.run(makeJob("b", type: .batch, count: 1) { $0.taskGroups[0].reschedulePolicy = policy })
    func stop() throws -> Identifier {
      try cluster.settle("b")
      let id = try #require(cluster.running("b").first).id
      try cluster.transition([id]) { ($0.migrate, $0.reschedule) = (true, true) }
      try cluster.evaluate("b", .allocStop)
      #expect(cluster.reader.allocation(id)?.value.desiredStatus == .stop)
      try cluster.report(id, .complete)
      return id
    }
    let first = try stop()
    if delay > 0 {
      let later = try #require(cluster.last?.plan.evaluations.first { $0.waitUntil == cluster.now + .seconds(delay) })
      #expect(try cluster.evaluate("b", .nodeUpdate).changesNothing && cluster.running("b").isEmpty)
      cluster.now = cluster.now + .seconds(delay)
      try cluster.work(on: later)
    }
    #expect(cluster.running("b").map(\.previousAllocation) == [first])

    // The one attempt is used up, until there is a new version.
    _ = try stop()
    cluster.now = cluster.now + .hours(1)
    #expect(try cluster.evaluate("b", .nodeUpdate).changesNothing && cluster.running("b").isEmpty)
    try cluster.run(makeJob("b", type: .batch, count: 1).destructivelyChanged())
    #expect(cluster.running("b").count == 1)
  }

  @Test func aServiceThatIsStoppedWithRescheduleIsReplacedAtOnce() throws {
    var cluster = Cluster()
    try cluster.addNodes(2)
    try cluster.run(makeJob("s", count: 1))
    let first = try #require(cluster.running("s").first).id
    try cluster.transition([first]) { ($0.migrate, $0.reschedule) = (true, true) }
    try cluster.evaluate("s", .allocStop)
    #expect(cluster.running("s").map(\.previousAllocation) == [first])
  }

  @Test func theRestGoesOnBesideTheCompleted() throws {
    var cluster = Cluster()
    try cluster.addNodes(2)
    try cluster.run(makeJob("b", type: .batch, count: 3))
    try cluster.settle("b")
    let all = cluster.running("b")
    try cluster.report(all[0].id, .complete)
    try cluster.setStatus(all[1].nodeID, .down)
    try cluster.evaluate("b", .nodeUpdate)
    let lost = all.dropFirst().filter { $0.nodeID == all[1].nodeID }.count
    #expect(cluster.running("b").count == 2)
    #expect(cluster.last?.plan.placements.count == lost)
  }
}
