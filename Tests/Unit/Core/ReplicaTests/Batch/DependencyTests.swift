import Codec
import Model
import Scheduler
import State
import TestJobfiles
import Testing

@testable import Replica

@Suite struct DependencyTests {
  @Test(arguments: ["batch", "service", "system", "sysbatch"]) func aJobWaitsForOneThatIsRegisteredLater(type: String)
    throws
  {
    var cluster = PlayedCluster.batch()
    try cluster.submit(Jobfile(id: "app", type: type, job: after("job", "migrate")))
    #expect(
      cluster.health("app").status == .blocked
        && cluster.line.map(\.reason) == [#"waits for job "migrate" to be successful"#])
    try cluster.submit(work("migrate", slots: 4))
    cluster.changeLeader()
    cluster.run(for: .seconds(70))
    try #require(cluster.started == ["migrate", "app"])
    #expect(cluster.placed[1].createTime == cluster.placed[0].modifyTime && cluster.line.isEmpty)
  }

  @Test func aFailureFailsTheChainAfterTheLastAttemptAndAnotherRunMendsIt() throws {
    var cluster = PlayedCluster.batch()
    let second = work("b", job: after("job", "a"))
    try cluster.submit(
      work("a", fails: true), second, work("c", job: after("job", "b")), work("tidy", job: after("job", "c", "dead")))
    cluster.run(for: .minutes(5))
    #expect(cluster.started == ["a", "a", "tidy"] && cluster.health("c").status == .failed)
    #expect(cluster.health("b").reason.contains(#"job "a" has failed"#))
    #expect(
      DependencyGate.chain(of: JobKey("default", "tidy"), cluster.reader).map(\.state) == ["met", "failed", "failed"])
    try cluster.submit(work("a"), second)
    cluster.run(for: .minutes(5))
    #expect(cluster.started.suffix(2) == ["a", "b"] && cluster.health("b").status == .complete)
  }

  @Test(arguments: [
    (work("a"), true), (work("a", count: 0), true), (work("a", fails: true), false), (work("a", seconds: 3600), false),
    (work("a", slots: 5), false),
  ]) func scalingToZeroNeitherMakesNorUndoesASuccess(first: Jobfile, isMet: Bool) throws {
    var cluster = PlayedCluster.batch()
    try cluster.submit(first)
    cluster.run(for: .minutes(5))
    let job = try #require(cluster.stored("a")).spec.value
    var scaling = JobScaling()
    (scaling.namespace, scaling.jobID, scaling.group, scaling.event.count) = ("default", "a", job.taskGroups[0].name, 0)
    scaling.evaluations = [Evaluation(of: job, because: .jobScaling, random: &cluster.random)]
    cluster.propose(.jobScaling(scaling))
    try cluster.submit(work("b", job: after("job", "a")))
    cluster.run(for: .minutes(1))
    #expect(cluster.started.contains("b") == isMet && cluster.health("b").reason.contains("scaled to 0") != isMet)
  }

  @Test(arguments: [false, true]) func garbageCollectionDoesNotHideTheLastLaunch(fails: Bool) throws {
    var cluster: PlayedCluster = .batch()
    try cluster.submit(work("p", seconds: 600, job: "parameterized {}"))
    cluster.dispatch("p", as: "p/long")
    try cluster.submit(work("p", fails: fails, job: "parameterized {}"))
    cluster.dispatch("p", as: "p/last")
    cluster.run(for: .minutes(5))
    cluster.duties.garbage.force()
    cluster.work()

    try cluster.submit(work("merge", job: after("job", "p")))
    cluster.run(for: .minutes(10))
    #expect(cluster.started.contains("merge") != fails)
  }

  @Test(arguments: [false, true]) func aFailedLaunchCountsIfItWasWaitedFor(wasWaitedFor: Bool) throws {
    var cluster: PlayedCluster = .batch()
    let merge: Jobfile = work("merge", job: after("job", "p"))
    try cluster.submit(work("p", fails: true, job: "parameterized {}"))
    cluster.dispatch("p", as: "p/bad")
    try cluster.submit(work("p", seconds: 600, job: "parameterized {}"))
    cluster.dispatch("p", as: "p/good")

    if wasWaitedFor { try cluster.submit(merge) }
    cluster.run(for: .minutes(5))
    try #require(cluster.health("p/bad").status == .failed)
    if !wasWaitedFor { try cluster.submit(merge) }

    cluster.stop("p/bad")
    cluster.changeLeader()
    cluster.duties.garbage.force()
    cluster.work()
    cluster.run(for: .minutes(10))
    #expect(cluster.started.contains("merge") != wasWaitedFor)
    #expect(cluster.health("merge").reason.contains("p/bad") == wasWaitedFor)
    #expect(cluster.health("merge").reason.contains("launch that work again first") == wasWaitedFor)

    // Another try begins a new wait.
    cluster.dispatch("p", as: "p/again")
    try cluster.submit(merge)
    cluster.run(for: .minutes(15))
    #expect(cluster.health("merge").status == .complete)
  }

  @Test func aTimeoutOutlivesItsLeader() throws {
    var cluster = PlayedCluster.batch()
    try cluster.submit(work("b", job: after("job", "a", timeout: "10m")))
    cluster.run(for: .minutes(9))
    cluster.changeLeader()
    #expect(cluster.stored("b")?.status == .pending)
    cluster.run(for: .seconds(61))
    #expect(cluster.stored("b")?.status == .dead && cluster.health("b").reason.contains("timed out"))
  }

  @Test func successOutlivesStopAndCollectionButNotAPurge() throws {
    var cluster = PlayedCluster.batch()
    try cluster.submit(work("a"), work("unnamed"), work("p", job: "parameterized {}\n" + after("job", "a")))
    cluster.run(for: .minutes(2))
    cluster.stop("a")
    cluster.duties.garbage.force()
    cluster.work()
    cluster.dispatch("p", as: "p/1")
    #expect(cluster.started == ["a", "p/1"])
    cluster.stop("a", purge: true)
    cluster.dispatch("p", as: "p/2")
    #expect(cluster.line.map(\.jobID) == ["p/2"])
    try cluster.submit(work("a"))
    cluster.stop("a")
    #expect(cluster.health("p/2").reason.contains("was stopped"))
  }

  @Test func aServiceThatIsScaledToZeroIsNotHealthy() throws {
    var cluster = PlayedCluster.batch()
    try cluster.submit(Jobfile(id: "db", count: 0), work("migrate", job: after("job", "db", "healthy")))
    cluster.run(for: .minutes(1))
    #expect(cluster.started.isEmpty)

    try cluster.submit(Jobfile(id: "db"))
    cluster.run(for: .minutes(2))
    #expect(cluster.started == ["db", "migrate"])
  }

  @Test func aStoppedJobThatItsTagKeepsStaysSuccessful() throws {
    var cluster = PlayedCluster.batch()
    try cluster.submit(work("a"))
    cluster.run(for: .minutes(2))

    var tagging = JobVersionTagging()
    tagging.namespace = "default"
    tagging.jobID = "a"
    tagging.version = 0
    tagging.tag.name = "first"
    cluster.propose(.jobVersionTagging(tagging))
    cluster.stop("a")
    cluster.duties.garbage.force()
    cluster.work()

    try cluster.submit(work("b", job: after("job", "a")))
    #expect(cluster.started == ["a", "b"])
  }

  @Test func theLaunchOfAPurgedJobDoesNotCountForItsSuccessor() throws {
    var cluster = PlayedCluster.batch()
    let parent: Jobfile = work("p", job: "parameterized {}")
    try cluster.submit(parent)
    cluster.dispatch("p", as: "p/old")
    cluster.run(for: .minutes(2))

    cluster.stop("p", purge: true)
    try cluster.submit(parent, work("merge", job: after("job", "p")))
    #expect(cluster.started == ["p/old"])

    cluster.dispatch("p", as: "p/new")
    cluster.run(for: .minutes(2))
    #expect(cluster.started == ["p/old", "p/new", "merge"])
  }

  /// - Parameter freeSlots: with 1, the first of the earlier version's two instances starts at once.
  @Test(arguments: [0, 1]) func anEarlierBatchVersionContinuesOnlyIfItHasStarted(freeSlots: Int) throws {
    var cluster = PlayedCluster.batch()
    try cluster.submit(work("busy", slots: 4 - freeSlots), work("b", count: 2))
    try cluster.submit(work("b", count: 2, job: after("job", "a")))
    cluster.run(for: .minutes(5))
    #expect(cluster.started.count { $0 == "b" } == 2 * freeSlots)
    #expect(cluster.line.map(\.waitReason) == [.dependency])

    try cluster.submit(work("a"))
    cluster.run(for: .minutes(5))
    #expect(cluster.health("b").status == .complete && cluster.violations == [])
  }

  @Test(arguments: [false, true]) func stagesRunInOrderInEachLaunch(fails: Bool) throws {
    var cluster = PlayedCluster.batch()
    let stages =
      Jobfile.group("tidy", after("group", "load", "dead")) + "\n" + Jobfile.group("load", after("group", "web"))
    try cluster.submit(
      work("p", fails: fails, job: "parameterized {}", more: stages), work("next", job: after("job", "p")))
    cluster.dispatch("p", as: "p/1")
    cluster.run(for: .minutes(10))
    #expect(cluster.placed.map(\.groupName) == (fails ? ["web", "web", "tidy"] : ["web", "load", "tidy", "web"]))
    #expect(cluster.health("next").status == (fails ? .failed : .complete) && cluster.violations == [])
  }

  @Test func aServiceKeepsItsVersionRunningWhileTheNextWaits() throws {
    var cluster = PlayedCluster.batch()
    var app = Jobfile(
      id: "app", job: after("job", "db", "healthy"), more: Jobfile.group("front", after("group", "web", "healthy")))
    try cluster.submit(app, Jobfile(id: "db"))
    cluster.run(for: .minutes(2))
    #expect(cluster.placed.map(\.name) == ["db.web[0]", "app.web[0]", "app.front[0]"])
    #expect(cluster.deployment("app")?.status == .successful)
    cluster.stop("db", purge: true)
    app.count = 2
    try cluster.submit(app)
    cluster.run(for: .minutes(2))
    for version in 0..<8 {
      app.task = "env { V = \(version) }"
      try cluster.submit(app)
    }
    let lost = try #require(cluster.running("app").first)
    cluster.end(lost.id, on: lost.nodeID, failed: true)
    cluster.run(for: .minutes(2))
    #expect(cluster.running("app").map(\.job.value.version) == [1, 1, 1])
    try cluster.submit(Jobfile(id: "db"))
    cluster.run(for: .minutes(5))
    #expect(cluster.running("app").map(\.job.value.version) == [9, 9, 9] && cluster.violations == [])
  }

  /// Returns a cluster five minutes after a new version of `db` was submitted, together with a job that waits for its health.
  private func updating(_ first: Jobfile) throws -> PlayedCluster {
    var cluster = PlayedCluster.batch(nodes: 3)
    try cluster.submit(first)
    cluster.run(for: .minutes(2))

    var second = first
    second.task = "env { V = 1 }"
    try cluster.submit(second, work("report", job: after("job", "db", "healthy")))
    cluster.run(for: .minutes(5))
    return cluster
  }

  @Test(arguments: ["max_parallel = 1", "canary = 30\nauto_promote = true"])
  func aSystemJobIsNotHealthyBeforeItsUpdateHasReachedAllNodes(update: String) throws {
    let cluster = try updating(Jobfile(id: "db", type: "system", group: "update {\n\(update)\n}"))
    #expect(cluster.started.last == "report")
  }

  @Test(arguments: [("service", 1), ("system", 30)])
  func aJobCanTestCanariesBeforeTheyArePromoted(type: String, canary: Int) throws {
    let cluster = try updating(Jobfile(id: "db", type: type, group: "update {\ncanary = \(canary)\n}"))

    #expect(cluster.deployment("db")?.taskGroups["web"]?.awaitsPromotion == true)
    #expect(cluster.health("report").status == .complete)
  }

  @Test func canariesDoNotEndTheWaitForAnotherGroupOfASystemJob() throws {
    var cluster = PlayedCluster.batch(nodes: 3)
    let rolling = Jobfile.group("logs", "update {\nmax_parallel = 1\n}")
    var agent = Jobfile(id: "agent", type: "system", group: "update {\ncanary = 30\n}", more: rolling)
    try cluster.submit(agent)
    cluster.run(for: .minutes(2))

    agent.task = "env { V = 1 }"
    agent.more = rolling.replacing("driver", with: "env { V = 1 }\ndriver")
    try cluster.submit(agent, work("report", job: after("job", "agent", "healthy")))
    cluster.run(for: .minutes(5))

    #expect(cluster.deployment("agent")?.taskGroups["web"]?.awaitsPromotion == true)
    #expect(cluster.started.last == "report")
  }

  @Test func aServiceWithFewerCanariesThanInstancesIsHealthyOnlyAfterItsUpdate() throws {
    var cluster = try updating(Jobfile(id: "db", count: 2, group: "update {\ncanary = 1\n}"))
    #expect(!cluster.started.contains("report"))

    var promotion = DeploymentPromotion()
    promotion.deployment = try #require(cluster.deployment("db")).id
    let job = try #require(cluster.stored("db")).spec.value
    promotion.evaluations = [Evaluation(of: job, because: .deploymentWatcher, random: &cluster.random)]
    cluster.propose(.deploymentPromotion(promotion))
    cluster.run(for: .minutes(2))
    #expect(cluster.started.last == "report")
  }

  @Test(arguments: [0, 1]) func anIneligibleNodeDoesNotKeepASystemJobFromBeingHealthy(maxParallel: Int) throws {
    var cluster = PlayedCluster.batch(nodes: 3)
    var agent = Jobfile(id: "agent", type: "system", group: "update {\nmax_parallel = \(maxParallel)\n}")
    try cluster.submit(agent)
    cluster.run(for: .minutes(2))

    var closing = NodeEligibilityUpdate()
    closing.node = try #require(cluster.running("agent").first).nodeID
    closing.eligibility = .ineligible
    cluster.propose(.nodeEligibilityUpdate(closing))

    agent.task = "env { V = 1 }"
    try cluster.submit(agent, work("report", job: after("job", "agent", "healthy")))
    cluster.run(for: .minutes(5))
    try #require(cluster.running("agent").contains { $0.job.value.version == 0 })
    #expect(cluster.started.last == "report")
  }

  @Test(arguments: [false, true]) func aSystemJobIsNotHealthyWhileItIsDownOnAnEligibleNode(closesNode: Bool) throws {
    var cluster = PlayedCluster.batch(nodes: 3)
    try cluster.submit(Jobfile(id: "agent", type: "system"))
    cluster.run(for: .minutes(2))

    // The first failure is made up for at once, and the second after a delay of 15 seconds or more.
    let node = try #require(cluster.running("agent").first).nodeID
    for _ in 0..<2 {
      let allocation = try #require(cluster.running("agent").first { $0.nodeID == node })
      cluster.end(allocation.id, on: node, failed: true)
      cluster.run(for: .seconds(5))
    }
    try #require(cluster.running("agent").count == 2)

    try cluster.submit(work("report", job: after("job", "agent", "healthy")))
    #expect(!cluster.started.contains("report"))

    if closesNode {
      var closing = NodeEligibilityUpdate()
      closing.node = node
      closing.eligibility = .ineligible
      cluster.propose(.nodeEligibilityUpdate(closing))
    }
    cluster.run(for: closesNode ? .seconds(1) : .minutes(2))
    #expect(cluster.started.last == "report")
  }

  @Test func aRollbackFailsTheWaitForAHealthyService() throws {
    var cluster = PlayedCluster.batch()
    var database = Jobfile(id: "db", group: "update {\nauto_revert = true\n}")
    try cluster.submit(database)
    cluster.run(for: .minutes(2))

    let report: Jobfile = work("report", job: after("job", "db", "healthy"))
    database.task = #"env { CONDUCT = "fails" }"#
    try cluster.submit(database, report)
    cluster.run(for: .minutes(15))
    try #require(cluster.stored("db")?.spec.value.version == 2)
    #expect(!cluster.started.contains("report") && cluster.health("report").reason.contains("was rolled back"))

    // Another try goes by the restored version.
    try cluster.submit(report)
    cluster.run(for: .minutes(2))
    #expect(cluster.started.last == "report")
  }

  @Test func goingBackToTheRunningVersionDoesNotWaitForAFailedMigration() throws {
    var cluster = PlayedCluster.batch()
    let first = Jobfile(id: "app", job: after("job", "migrate"))
    try cluster.submit(work("migrate"), first)
    cluster.run(for: .minutes(3))

    var second = first
    second.task = "env { V = 1 }"
    try cluster.submit(work("migrate", fails: true), second)
    cluster.run(for: .minutes(5))
    try #require(cluster.health("app").waitReason == .dependencyFailed)

    try cluster.submit(first)
    cluster.run(for: .minutes(1))
    #expect(cluster.health("app").status == .healthy && cluster.started.count { $0 == "app" } == 1)

    try cluster.submit(second)
    #expect(cluster.health("app").waitReason == .dependencyFailed)
  }

  @Test(arguments: ["a", "b"]) func aFailedRowDoesNotCountOnceItIsRetried(retriedRow: String) throws {
    var cluster = PlayedCluster.batch()
    try cluster.submit(work("p", fails: true, job: "parameterized {}"), work("merge", job: after("job", "p")))
    cluster.dispatch("p", as: "p/bad", token: Sweep.token(ofRow: "a", launch: 1))
    try cluster.submit(work("p", seconds: 600, job: "parameterized {}"))
    cluster.dispatch("p", as: "p/slow", token: Sweep.token(ofRow: "b", launch: 1))
    cluster.run(for: .minutes(5))
    try #require(cluster.health("p/bad").status == .failed)

    cluster.dispatch("p", as: "p/retry", token: Sweep.token(ofRow: retriedRow, launch: 2))
    cluster.run(for: .minutes(15))
    #expect(cluster.health("merge").status == (retriedRow == "a" ? .complete : .failed))
  }

  @Test func aCycleOfJobsIsFound() throws {
    var cluster = PlayedCluster.batch()
    try cluster.submit(work("a", job: after("job", "b")), work("b", group: after("job", "c")))
    #expect(
      DependencyGate.cycle(through: try work("c", job: after("job", "a")).parsed(), cluster.reader) == [
        "c", "a", "b", "c",
      ])
    #expect(DependencyGate.cycle(through: try work("d", job: after("job", "a")).parsed(), cluster.reader) == nil)
  }

  @Test(arguments: [
    (work("a", group: after("group", "b"), more: Jobfile.group("b", after("group", "web"))), "cycle"),
    (work("a", job: after("job", "")), "name is missing"),
    (work("a", job: after("job", "a")), "itself"), (work("a", group: after("group", "x")), "no group"),
    (work("a", job: after("job", "b", "done")), "status"), (work("a", job: "dependency {}"), "names nothing"),
    (work("a", job: "gang = true", group: after("job", "b")), "together"), (Jobfile(job: "gang = true"), "batch"),
    (work("a", count: 1025, job: "gang = true"), "1024"),
    (work("a", job: "parameterized { max_running = 0 }"), "max_running"),
  ]) func mistakesAreRefused(_ file: Jobfile, _ words: String) throws {
    #expect(try file.parsed().validate().map { $0.problem.contains(words) } == [true])
  }
}
