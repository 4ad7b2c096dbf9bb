import Codec
import Explain
import Model
import Scheduler
import State
import TestJobfiles
import Testing

@testable import Replica

@Suite struct WaitReasonTests {
  @Test func theAdviceOnAReservationSuitsTheJob() throws {
    var cluster = PlayedCluster.batch()
    try cluster.submit(work("long", slots: 3, seconds: 3600), work("large", slots: 4))
    try cluster.submit(work("plain"), work("p", job: "parameterized {}"))
    cluster.dispatch("p", as: "p/1")
    #expect(cluster.health("plain").reason.hasSuffix("raise this job's priority above 50"))
    #expect(cluster.health("p/1").reason.contains(#"raise the priority of job "p" above 50, stop this launch"#))

    cluster = PlayedCluster.batch()
    try cluster.submit(work("long", slots: 3, seconds: 3600), work("begun", count: 2))
    try cluster.submit(work("large", slots: 4, job: "priority = 60"))
    cluster.run(for: .minutes(2))
    #expect(cluster.health("begun").reason.hasSuffix("above 60, which also runs its completed instances again"))
  }

  @Test func aJobWhoseBlockedEvaluationWasDeletedIsNotComplete() throws {
    var cluster = PlayedCluster.batch()
    try cluster.submit(work("large", slots: 5))
    try cluster.configure(#"{"PauseEvalBroker": true}"#)

    var reaping = Reaping()
    reaping.evaluations = cluster.reader.evaluations(ofJob: JobKey("default", "large")).map(\.value)
      .filter { $0.status == .blocked }.map(\.id)
    cluster.propose(.reaping(reaping))
    try cluster.configure(#"{"PauseEvalBroker": false}"#)

    #expect(cluster.health("large").status == .failed && cluster.health("large").reason.contains("serai job eval"))
  }

  /// What health, `job why` and the queue say, if they agree.
  private func reason(of id: String, _ cluster: PlayedCluster) throws -> WaitCode {
    let code = cluster.health(id).waitReason
    let why = PlacementExplanation.explain(try #require(cluster.stored(id)).key, cluster.waits)
    #expect(why?.groups.first?.waitReason ?? "" == code)
    #expect(cluster.line.first { $0.jobID == id }?.waitReason ?? "" == code)
    #expect(code == "" || cluster.waits.jobCounts[code] != nil)
    return code
  }

  @Test(arguments: [
    (work("new"), 0, WaitCode.reserved), (work("new", slots: 5), 0, .resources),
    (work("new", job: "priority = 51"), 0, ""),
    (work("new"), 4000, .reservedQuota), (work("new", slots: 4), 4000, .quota),
    (work("new", resources: "device \"none\" {}"), 0, .constraints),
    (work("new", job: after("job", "first")), 0, .dependency),
    (work("new", job: "gang = true", more: Jobfile.group("b")), 0, .reserved),
  ]) func thePlanAndEveryViewGiveTheSameReason(file: Jobfile, quota: Int, code: WaitCode) throws {
    var cluster = PlayedCluster.batch()
    if quota > 0 { try cluster.limit(#""CPU": \#(quota)"#) }
    try cluster.submit(work("first"), work("wide", slots: 4))

    var dryRun = cluster.dryRun
    #expect(try dryRun.plan(file.parsed()).waitCodes["web"] ?? "" == code)
    try cluster.submit(file)
    #expect(try reason(of: "new", cluster) == code)
  }

  @Test func aQuotaHidesNoConstraint() throws {
    var cluster = PlayedCluster.batch()
    try cluster.limit(#""CPU": 500"#)
    try cluster.submit(work("feasible"), work("infeasible", resources: "device \"none\" {}"))

    #expect(try reason(of: "feasible", cluster) == .quota)
    #expect(try reason(of: "infeasible", cluster) == .constraints)
  }

  @Test func aPausedSchedulerListsTheJobsThatItHasNotSeen() throws {
    var cluster = PlayedCluster.batch()
    try cluster.configure(#"{"PauseEvalBroker": true}"#)
    try cluster.submit(work("new", count: 2))

    #expect(cluster.line.map(\.waitReason) == [.schedulerPaused])
    #expect(cluster.line.map(\.allocations) == [2])
  }

  @Test(arguments: [(99, true), (100, false)]) func noAdviceExceedsTheHighestPriority(priority: Int, advises: Bool)
    throws
  {
    var cluster = PlayedCluster.batch()
    try cluster.submit(work("first"), work("wide", slots: 4, job: "priority = \(priority)"), work("small"))

    #expect(try reason(of: "small", cluster) == .reserved)
    #expect(cluster.health("small").reason.contains("raise") == advises)
  }

  @Test func aSystemDeploymentThatPlacesNothingDoesNotSucceed() throws {
    var cluster = PlayedCluster.batch()
    try cluster.submit(Jobfile(id: "agent", type: "system", resources: "cpu = 500"))
    cluster.run(for: .minutes(1))
    try cluster.limit(#""CPU": 600"#)
    cluster.stop("agent")
    cluster.run(for: .minutes(1))

    try cluster.submit(Jobfile(id: "agent", type: "system", resources: "cpu = 1000"))
    cluster.run(for: .minutes(1))
    #expect(cluster.stored("agent")?.versions.map(\.stable) == [false, false, true])
  }

  @Test func theReasonIsCurrentAlthoughFruitlessAttemptsWriteNothing() throws {
    var cluster = PlayedCluster.batch()
    try cluster.submit(work("a", slots: 2, seconds: 900), work("b", slots: 2, seconds: 900), work("wide", slots: 4))
    try cluster.submit(Jobfile(id: "small", job: "priority = 40"))
    #expect(try reason(of: "small", cluster) == .resources)

    let written = cluster.reader.index(of: .evaluations)
    cluster.finish("a")
    cluster.run(for: .minutes(3))
    #expect(try reason(of: "small", cluster) == .reserved)
    #expect(cluster.reader.index(of: .evaluations) == written)
  }

  @Test(arguments: ["default", "other"]) func onlyAJobOfTheSameNamespaceIsNamed(namespace: String) throws {
    var cluster = PlayedCluster.batch()
    try cluster.submit(work("first"), work("wide", slots: 4, job: "namespace = \"\(namespace)\""), work("small"))
    #expect(try reason(of: "small", cluster) == .reserved)
    #expect(cluster.health("small").reason.contains("wide") == (namespace == "default"))
  }

  @Test func thePeriodicRetryPlacesWhatNothingHasWokenAndSaysSo() throws {
    var cluster = PlayedCluster.batch()
    try cluster.submit(work("large", slots: 5))

    // The node grows behind the queue's back.
    var registration = NodeRegistration()
    registration.node = try #require(cluster.clients.values.first).registration
    registration.node.nodeResources?.cpu.cpuShares = 8000
    cluster.index += 1
    _ = try cluster.state.apply(.nodeRegistration(registration), index: cluster.index, time: cluster.now).get()

    cluster.run(for: .minutes(2))
    #expect(cluster.started == ["large"])
    #expect(cluster.violations == ["job large@default was placed only by the periodic retry"])
  }

  @Test(arguments: ["", Jobfile.group("other")])
  func aSystemDeploymentWithAGroupThatExcludesAllNodesDoesNotSucceed(otherGroup: String) throws {
    var cluster = PlayedCluster.batch()
    var file = Jobfile(id: "agent", type: "system", more: otherGroup)
    try cluster.submit(file)
    cluster.run(for: .minutes(1))

    file.group += "\nconstraint {\nattribute = \"${node.class}\"\nvalue = \"none\"\n}"
    try cluster.submit(file)
    cluster.run(for: .minutes(1))
    #expect(cluster.stored("agent")?.versions.map(\.stable) == [false, true])
    #expect(cluster.health("agent").waitReason == .constraints)
    #expect(cluster.health("agent").reason.contains("1 node does not meet the constraint"))
  }
}
