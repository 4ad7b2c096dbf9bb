import Codec
import Explain
import Model
import Scheduler
import State
import TestJobfiles
import Testing

/// A job reaches its goal, or says what keeps it from that.
@Suite struct SettlingTests {
  @Test(arguments: [false, true]) func aGroupThatIsScaledAwayIsCompleteOnlyIfItWasDone(wasDone: Bool) throws {
    var cluster = Cluster()
    try cluster.addNodes(1)
    try cluster.run(Jobfile(type: "batch", more: Jobfile.group("other")))
    for allocation in cluster.running("a") where wasDone { try cluster.report(allocation.id, .complete) }

    var scaling = JobScaling()
    scaling.namespace = "default"
    scaling.jobID = "a"
    scaling.group = "other"
    scaling.event.count = 0
    try cluster.apply(.jobScaling(scaling))
    try cluster.evaluate("a", .jobScaling)
    for allocation in cluster.allocations("a") { try cluster.report(allocation.id, .complete) }

    let health = JobHealth(
      of: try #require(cluster.reader.job(JobKey("default", "a"))), in: cluster.reader, waits: cluster.waits)
    #expect(health.status == (wasDone ? .complete : .failed))
  }

  @Test(arguments: ["service", "system", "batch", "sysbatch"], [NodeStatus.ready, .down])
  func whatIsStoppingIsLostWithItsNode(type: String, status: NodeStatus) throws {
    var cluster = Cluster()
    let node = try cluster.add(makeNode(1))
    try cluster.run(Jobfile(type: type))
    try cluster.settle("a")
    try cluster.stop("a")

    try cluster.setStatus(node, status)
    try cluster.evaluate("a", .nodeUpdate)
    #expect(cluster.allocations("a").map(\.clientStatus) == [status == .down ? .lost : .running])
  }

  @Test(arguments: [NodeEligibility.eligible, .ineligible])
  func aSystemJobNamesTheNodeThatItsUpdatePassedOver(eligibility: NodeEligibility) throws {
    var cluster = Cluster()
    let job = try Jobfile(type: "system", group: "update { max_parallel = 0 }").parsed()
    var update = NodeEligibilityUpdate()
    update.node = try cluster.add(makeNode(1))
    update.eligibility = eligibility
    try cluster.run(job)
    try cluster.settle("a")

    try cluster.apply(.nodeEligibilityUpdate(update))
    try cluster.run(job.destructivelyChanged())
    try cluster.settle("a")

    let health = JobHealth(
      of: try #require(cluster.reader.job(JobKey("default", "a"))), in: cluster.reader, waits: cluster.waits)
    #expect(health.reason.contains("until it is made eligible") == (eligibility == .ineligible))
  }

  @Test(arguments: [EndCause.stopped, .succeeded])
  func onlyAServiceThatEndedByItselfWaitsForItsRescheduleDelay(cause: EndCause) throws {
    var cluster = Cluster()
    try cluster.addNodes(1)
    try cluster.run(Jobfile())

    try cluster.report(try #require(cluster.running("a").first).id, .complete, cause: cause)
    try cluster.evaluate("a", .allocFailure)
    #expect(cluster.running("a").count == (cause == .stopped ? 1 : 0))
  }
}
