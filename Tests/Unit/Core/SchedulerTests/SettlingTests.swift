import Codec
import Model
import Scheduler
import State
import TestJobfiles
import Testing

/// A job reaches its goal, or says what keeps it from that.
@Suite struct SettlingTests {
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

    let health = JobHealth(of: try #require(cluster.reader.job(JobKey("default", "a"))), in: cluster.reader)
    #expect(health.reason.contains("until it is made eligible") == (eligibility == .ineligible))
  }
}
