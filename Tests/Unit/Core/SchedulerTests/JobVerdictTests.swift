import Codec
import Explain
import Model
import Scheduler
import State
import Testing

/// Whether a command keeps waiting for a job, and how its wait ends.
@Suite struct JobVerdictTests {
  private static let key = JobKey("default", "web")

  private func deployed(_ job: Job, nodes: Int = 1) throws -> ServingCluster {
    var web = try ServingCluster(job, nodes: nodes)
    if web.cluster.deployment("web")?.isActive == true { try web.cluster.setDeployment(of: "web", .successful) }
    return web
  }

  private func outcome(_ web: ServingCluster) -> JobVerdict.Outcome { JobVerdict(ofJob: Self.key, web.dryRun).outcome }

  private func sized(_ release: String, count: Int, memory: Int) -> Job {
    ServingCluster.job(release, count: count) { $0.editTask { $0.resources?.memoryMB = memory } }
  }

  @Test func aJobWorksOnlyWhileAllItsInstancesAreAvailable() throws {
    var web = try deployed(ServingCluster.job("a"))
    #expect(outcome(web) == .succeeded)

    try web.report(web.live[0], passes: false)
    #expect(outcome(web) == .failed)
    try web.report(web.live[0])
    #expect(outcome(web) == .succeeded)

    try web.run(ServingCluster.job("b"))
    #expect(outcome(web) == .pending)
    try web.cluster.setDeployment(of: "web", .paused)
    #expect(outcome(web) == .blocked)
    try web.cluster.setDeployment(of: "web", .failed)
    #expect(outcome(web) == .failed)
  }

  @Test func aFailureHasTheCauseThatTheHealthGives() throws {
    let job = ServingCluster.job("a") { job in
      job.taskGroups.append(job.taskGroups[0])
      job.taskGroups[1].name = "other"
    }
    var web = try deployed(job, nodes: 2)
    try web.report(web.live[0], passes: false)

    let stored = try #require(web.cluster.reader.job(Self.key))
    let health = JobHealth(of: stored, in: web.cluster.reader, waits: WaitReport(web.dryRun))
    #expect(health.reason.hasPrefix("group ") && JobVerdict(ofJob: Self.key, web.dryRun).reason == health.reason)
  }

  @Test(arguments: [true, false]) func aPortThatIsBeingReleasedIsWaitedFor(purges: Bool) throws {
    let job = ServingCluster.job("a", count: 1) { job in
      var network = NetworkResource()
      network.reservedPorts = [makePort("http", 8080)]
      job.editGroup { $0.networks = [network] }
    }
    var web = try deployed(job)
    try web.report(web.live[0]) { $0.sequence = 7 }
    try web.cluster.stop("web", purge: purges)

    try #require(try !web.run(job).evaluation.failedTGAllocs.isEmpty)
    #expect(outcome(web) == .pending)

    web.cluster.now = web.cluster.now + .minutes(6)
    #expect(outcome(web) == .blocked, "the old task hangs")
  }

  @Test(arguments: [
    (2, 3_600, JobVerdict.Outcome.pending), (8, 900, .pending), (2, 9_000, .blocked), (9, 1_800, .blocked),
  ])
  func anUpdateOnAFullNodeIsBlockedOnlyIfItsResultDoesNotFit(count: Int, memory: Int, expected: JobVerdict.Outcome)
    throws
  {
    var web = try deployed(sized("a", count: 4, memory: 1_800))
    try #require(try !web.run(sized("b", count: count, memory: memory)).evaluation.failedTGAllocs.isEmpty)
    #expect(outcome(web) == expected)
  }

  @Test(arguments: [true, false]) func aRestartedInstanceIsJudgedWhenItsNodeHasWatchedIt(passes: Bool) throws {
    var web = try deployed(ServingCluster.job("a", count: 1))
    let allocation = web.live[0]
    func outcome(in job: JobKey = Self.key) -> JobVerdict.Outcome {
      JobVerdict(ofAllocation: allocation.id, ofJob: job, web.cluster.reader, now: web.cluster.now).outcome
    }

    try web.report(allocation, passes: passes) { $0.condition?.isVerifying = true }
    #expect(outcome() == .pending)
    try web.report(allocation, passes: passes)
    #expect(outcome() == (passes ? .succeeded : .failed))
    #expect(outcome(in: JobKey("other", "web")) == .failed)
  }

  @Test func aPromotedCanaryIsJudgedInPlaceOfTheAllocationThatItReplaced() throws {
    var web = try deployed(ServingCluster.job("a", count: 1), nodes: 3)
    let old = web.live[0]
    func verdict() -> JobVerdict {
      JobVerdict(ofAllocation: old.id, ofJob: Self.key, web.cluster.reader, now: web.cluster.now)
    }

    try web.run(ServingCluster.job("b", count: 1) { $0.update?.canary = 1 })
    try web.settle()
    #expect(verdict().allocID == old.id)

    var promotion = DeploymentPromotion()
    promotion.deployment = try #require(web.cluster.deployment("web")).id
    try web.cluster.apply(.deploymentPromotion(promotion))
    try web.settle()
    try web.cluster.setDeployment(of: "web", .successful)
    try #require(web.releases == ["b"])
    #expect(verdict().outcome == .succeeded && verdict().allocID == web.live[0].id)

    try web.report(web.live[0], passes: false)
    #expect(verdict().outcome == .failed)
  }

  @Test func aDependencyIsWaitedForOnlyWhileItIsOnItsWay() throws {
    var web = try deployed(ServingCluster.job("a"))
    var prerequisite = Prerequisite()
    prerequisite.name = "migrate"
    var job = ServingCluster.job("b")
    job.dependency = Dependency()
    job.dependency?.jobs = [prerequisite]

    try web.run(job)
    #expect(outcome(web) == .blocked, "the migration is not registered")
    try web.cluster.run(makeJob("migrate", type: .batch, count: 1) { $0.editTask { $0.resources?.memoryMB = 99_999 } })
    #expect(outcome(web) == .blocked, "the migration fits nowhere")
    try web.cluster.run(makeJob("migrate", type: .batch, count: 1))
    #expect(outcome(web) == .pending)

    web.cluster.now = web.cluster.now + .minutes(6)
    #expect(outcome(web) == .blocked, "the migration does not start")
    try web.report(try #require(web.cluster.running("migrate").first))
    #expect(outcome(web) == .pending)
  }

  @Test(arguments: [true, false], [2, 4]) func aPlanWarnsOnlyOfAnInstanceThatIsSick(isSick: Bool, count: Int) throws {
    var web = try deployed(ServingCluster.job("a"), nodes: 3)
    try web.report(web.live[0], passes: !isSick)

    var dryRun = web.dryRun
    let result = try dryRun.plan(ServingCluster.job("b", count: count))
    let warnings = result.warnings(in: dryRun.cluster.state.reader, namesJobs: true)
    #expect(warnings.isEmpty != isSick, "\(warnings)")
  }

  @Test(arguments: [true, false]) func aSystemJobNeedsNodesForOneOfItsGroups(hasOtherGroup: Bool) throws {
    let job = ServingCluster.job("a", type: .system) { job in
      var nowhere = job.taskGroups[0]
      nowhere.name = "nowhere"
      nowhere.constraints = [makeConstraint("${meta.absent}", "=", "yes")]
      job.taskGroups = (hasOtherGroup ? job.taskGroups : []) + [nowhere]
    }
    #expect(outcome(try deployed(job)) == (hasOtherGroup ? .succeeded : .blocked))
  }

  @Test(arguments: [true, false]) func aSystemJobWaitsForANodeThatIsDownOnlyIfItIsFeasible(isFeasible: Bool) throws {
    var web = try deployed(
      ServingCluster.job("a", type: .system) { job in
        if !isFeasible { job.constraints = [makeConstraint("${meta.absent}", "=", "yes")] }
      })
    try web.cluster.setStatus(identifier(1), .down)
    try web.evaluate()

    let verdict = JobVerdict(ofJob: Self.key, web.dryRun)
    #expect(verdict.outcome == .blocked)
    #expect(verdict.waitReason == (isFeasible ? .disconnected : .constraints))
  }
}
