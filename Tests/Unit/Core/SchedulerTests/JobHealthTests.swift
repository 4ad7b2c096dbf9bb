import Codec
import Explain
import Model
import Scheduler
import State
import Testing

/// A job's health through the lives of all kinds of jobs.
@Suite struct JobHealthTests {
  private var cluster = Cluster()
  private let crash: String = "task \"main\" exited with status 3"
  private let refusal: String = "check \"alive\" of service \"web\" fails: connection refused"

  private var health: JobHealth {
    cluster.reader.job(JobKey("default", "a")).map { JobHealth(of: $0, in: cluster.reader, waits: cluster.waits) }
      ?? JobHealth()
  }

  /// Status, then passing, running and wanted.
  private var brief: String { "\(health.status.rawValue) \(health.passing)/\(health.running)/\(health.wanted)" }

  private func job(_ type: JobType = .service, count: Int = 2, canary: Int = 0, hasCheck: Bool = false) -> Job {
    makeJob("a", type: type, count: count) { job in
      var (policy, update, service) = (ReschedulePolicy(), UpdateStrategy(), Service())
      (policy.delay, policy.delayFunction, policy.interval) = (.hours(1), "constant", .hours(24))
      (policy.attempts, policy.unlimited, update.canary) = (0, type == .service, canary)
      (service.name, service.provider, service.checks) = ("web", "nomad", [ServiceCheck()])
      if type == .service || type == .batch { job.taskGroups[0].reschedulePolicy = policy }
      if type == .service { job.taskGroups[0].update = update }
      if hasCheck { job.taskGroups[0].services = [service] }
    }
  }

  private func check(_ status: ReportedCheck.Status, _ change: (inout ReportedCheck) -> Void = { _ in })
    -> ReportedCheck
  {
    var check = ReportedCheck()
    (check.name, check.service, check.status) = ("alive", "web", status)
    check.output = status == .critical ? "\nconnection\trefused\nmore" : ""
    change(&check)
    return check
  }

  /// The clients report some allocations, by default all that are to run.
  private mutating func report(
    _ allocations: ArraySlice<StoredAllocation>?, _ status: AllocationClientStatus = .running,
    checks: [ReportedCheck] = [], healthy: Bool? = nil, _ change: (inout TaskState, inout AllocationCondition) -> Void
  ) throws {
    var payload = AllocationClientUpdates()
    for allocation in allocations ?? cluster.running("a")[...] {
      var (update, task, condition) = (AllocationStatusChange(), TaskState(), AllocationCondition())
      (task.state, task.failed, task.finishedAt) = (
        status == .running ? .running : .dead, status == .failed, cluster.now
      )
      task.events = [TaskEvent(.started, time: 1, message: "")] + (status == .failed ? [Self.exit] : [])
      condition.checks = checks
      change(&task, &condition)
      (update.id, update.clientStatus, update.taskStates, update.condition) = (
        allocation.id, status, ["main": task], condition
      )
      update.deploymentStatus = AllocDeploymentStatus()
      update.deploymentStatus?.healthy = healthy
      payload.updates.append(update)
    }
    try cluster.apply(.allocationClientUpdates(payload))
  }

  private mutating func report(
    _ allocations: ArraySlice<StoredAllocation>? = nil, _ status: AllocationClientStatus = .running,
    checks: [ReportedCheck] = [], healthy: Bool? = nil
  ) throws { try report(allocations, status, checks: checks, healthy: healthy) { _, _ in } }

  private var first: ArraySlice<StoredAllocation> { cluster.running("a").prefix(1) }
  private static let exit = TaskEvent(.terminated, time: 1, message: "", details: ["exit_code": "3"])

  private mutating func deploy(_ job: Job, checks: [ReportedCheck] = []) throws {
    if cluster.reader.nodes.isEmpty { try cluster.addNodes(2) }
    try cluster.run(job)
    try report(checks: checks, healthy: true)
    if cluster.deployment("a")?.isActive == true { try cluster.setDeployment(of: "a", .successful) }
  }

  @Test mutating func checksDecideWhetherWhatRunsIsHealthy() throws {
    try deploy(job(hasCheck: true), checks: [check(.passing)])
    #expect(brief == "healthy 2/2/2" && health.reason.isEmpty && health.allocID.isNone)
    try report(first, checks: [check(.warning), check(.critical)])
    #expect(brief == "degraded 1/2/2" && health.reason == refusal && health.allocID == first.first?.id)
    let cases: [([ReportedCheck], String)] = [
      ([check(.critical)], "failing 0/2/2"), ([check(.warning)], "degraded 0/2/2"),
      ([check(.warning) { $0.ignoresWarnings = true }], "healthy 2/2/2"), ([check(.pending)], "starting 0/2/2"),
      ([check(.unknown)], "degraded 0/2/2"), ([], "running 0/2/2"),
      ([check(.critical) { $0.isReadiness = true }], "degraded 2/2/2"),
    ]
    for (checks, expected) in cases {
      try report(checks: checks)
      #expect(brief == expected && health.reason.isEmpty == (health.status == .healthy), "\(checks)")
    }
    try report(first, checks: [check(.passing) { $0.isReadiness = true }])
    #expect(brief == "healthy 2/2/2", "one may stand by")
  }

  /// With one instance no earlier version is left, and with two it is.
  @Test(arguments: [1, 2]) mutating func aSickVersionNamesItsFailedDeployment(count: Int) throws {
    var next = job(count: count, hasCheck: true)
    try deploy(next, checks: [check(.passing)])

    next.taskGroups[0].tasks[0].env = ["RELEASE": "2"]
    try cluster.run(next)
    let updated = cluster.running("a").filter { $0.job.value.version == 1 }
    try #require(updated.count == 1)
    try report(updated[...], checks: [check(.critical)], healthy: false)
    try cluster.setDeployment(of: "a", .failed)

    #expect(health.reason.hasPrefix(refusal))
    #expect(health.reason.contains("the deployment of version 1 failed"))
    #expect(health.reason.contains("`serai job revert -namespace default a 0`"))
    #expect(health.reason.contains("an earlier version still runs") == (count == 2))
  }

  @Test mutating func aFailedDeploymentNamesAnAllocationThatWasHealthyAndFellSick() throws {
    try cluster.addNodes(1)
    try cluster.run(job(count: 1, hasCheck: true))
    try report(checks: [check(.passing)], healthy: true)
    try report(checks: [check(.critical)], healthy: true)

    let deployment = try #require(cluster.deployment("a"))
    let failures = DeploymentFailures.atFailure(of: deployment, state: cluster.reader, waits: nil)
    #expect(failures.map(\.reason) == ["check \"alive\" of service \"web\" fails"])
  }

  @Test mutating func aCrashLoopIsFailingAlsoWhileItsTaskRuns() throws {
    try deploy(job(count: 1))
    func restart(_ reason: String) -> TaskEvent {
      TaskEvent(.restarting, time: 1, message: "", details: ["restart_reason": reason])
    }
    try report(first) { task, _ in
      (task.state, task.restarts) = (.pending, 2)
      task.events += [Self.exit, restart("Restart within policy")]
    }
    #expect(brief == "failing 0/0/1" && health.reason == "\(crash) (2 restarts)")
    for isSettled in [false, true] {
      try report(first) { task, condition in
        (task.restarts, condition.unsettledTasks) = (2, isSettled ? [] : ["main"])
        task.events = [Self.exit, restart("Restart within policy")] + task.events
      }
      #expect(brief == (isSettled ? "healthy 1/1/1" : "failing 0/1/1") && health.reason.contains(crash) != isSettled)
    }
    try report(first) { task, _ in (task.state, task.restarts, task.events) = (.pending, 1, [restart("")]) }
    #expect(brief == "starting 0/0/1", "a restart that was asked for")
    try report(first) { task, _ in (task.state, task.paused) = (.pending, "force_pause") }
    #expect(brief == "active 0/0/0" && health.reason == "task \"main\" is paused")
  }

  @Test mutating func waitingIsAFaultOnceItIsRefusedOrOverdue() throws {
    try cluster.addNodes(1)
    try cluster.run(job(count: 1))
    let cases: [([String: String], Bool?, String)] = [
      ([:], nil, "deploying 0/0/1"), (["source_error": "denied"], nil, "failing 0/0/1"), ([:], false, "failing 0/0/1"),
    ]
    for (details, healthy, expected) in cases {
      let event = TaskEvent(
        .template, time: 1, message: "Missing", details: details.merging(["wait_reason": "it needs x"]) { $1 })
      try report(first, .pending, healthy: healthy) { task, _ in (task.state, task.events) = (.pending, [event]) }
      #expect(brief == expected && health.reason == "task \"main\" has not started: it needs x")
    }
  }

  @Test mutating func aTakenPortIsNamed() throws {
    try cluster.addNodes(1)
    var (wanted, network, port) = (job(), NetworkResource(), Port())
    (port.label, port.value, port.hostNetwork) = ("http", 80, "default")
    network.reservedPorts = [port]
    wanted.taskGroups[0].networks = [network]
    try cluster.run(wanted)
    try report()
    #expect(health.reason == "1 allocation cannot be placed: 1 node has port 80 in use or reserved")
  }

  @Test mutating func aFailureCountsUntilItIsReplaced() throws {
    try deploy(job())
    let failed = first
    try report(failed, .failed)
    try cluster.evaluate("a")
    #expect(brief == "degraded 1/1/2" && health.allocID == failed.first?.id)
    #expect(health.reason == "a.web[0] waits out its reschedule delay until 2023-11-14T23:13:20Z: \(crash)")
    try cluster.run(job().destructivelyChanged())
    #expect(health.status == .deploying && !health.reason.contains(crash))
    try report(healthy: true)
    try cluster.setDeployment(of: "a", .successful)
    #expect(brief == "healthy 2/2/2" && health.reason.isEmpty)
  }

  @Test mutating func canariesAreBesideTheCount() throws {
    try deploy(job(canary: 1, hasCheck: true), checks: [check(.passing)])
    try cluster.run(job(canary: 1, hasCheck: true).destructivelyChanged())
    let canary = cluster.running("a").filter { $0.deploymentStatus?.canary == true }[...]
    try report(canary, checks: [check(.critical)])
    #expect(brief == "deploying 2/2/2" && health.reason == "a canary: \(refusal)")
    try report(canary, checks: [check(.passing)], healthy: true)
    #expect(brief == "deploying 2/2/2" && health.reason.contains("to be promoted; `serai deployment promote"))
    #expect(health.reason.ranges(of: "deployment promote").count == 1)
    let old = cluster.running("a").filter { $0.deploymentStatus?.canary != true }[...]
    try report(old, checks: [check(.critical)])
    #expect(brief == "failing 0/2/2", "a deployment hides nothing")
    #expect(health.reason.ranges(of: "deployment promote").count == 1)
    try report(old, checks: [check(.passing)])
    try cluster.setDeployment(of: "a", .failed)
    try cluster.evaluate("a")
    #expect(brief == "degraded 2/2/2" && health.reason.contains("the deployment of version 1 failed"))
  }

  @Test mutating func aWaitForPromotionHidesNoCrashOfTheEarlierVersion() throws {
    try deploy(job(canary: 1))
    let old = cluster.running("a")
    try cluster.run(job(canary: 1).destructivelyChanged())
    try report(cluster.running("a").filter { $0.deploymentStatus?.canary == true }[...], healthy: true)
    #expect(brief == "deploying 2/2/2")

    try report(old.prefix(1), .failed)
    try cluster.evaluate("a")
    #expect(brief == "degraded 1/1/2" && health.allocID == old.first?.id)
    #expect(health.reason.contains(crash))
    #expect(health.reason.ranges(of: "deployment promote").count == 1)

    try report(old.suffix(1), .failed)
    try cluster.evaluate("a")
    #expect(brief == "failing 0/0/2")
  }

  @Test mutating func aCanaryThatHasCrashedIsNamed() throws {
    try deploy(job(canary: 1))
    try cluster.run(job(canary: 1).destructivelyChanged())
    try report(cluster.running("a").filter { $0.deploymentStatus?.canary == true }[...], .failed, healthy: false)
    #expect(brief == "deploying 2/2/2" && health.reason == "a canary: \(crash)")
  }

  @Test mutating func aReplacementInACrashLoopHasToProveItself() throws {
    var wanted = job(count: 1)
    wanted.taskGroups[0].reschedulePolicy?.delay = .zero
    try deploy(wanted)
    try report(first, .failed)
    try cluster.evaluate("a")
    try report(first) { _, condition in condition.unsettledTasks = ["main"] }
    #expect(brief == "failing 0/1/1" && health.reason == "it replaces allocations that keep failing: \(crash)")
    try report(first)
    #expect(brief == "healthy 1/1/1")
  }

  @Test mutating func sysbatchWorkThatWasLostIsNotComplete() throws {
    try cluster.addNodes(2)
    try cluster.run(job(.sysbatch, count: 1))
    try report()
    try report(first, .complete)
    try cluster.setStatus(try #require(cluster.running("a").first { $0.clientStatus == .running }).nodeID, .down)
    try cluster.evaluate("a")
    #expect(brief == "failed 0/0/1" && health.reason.hasSuffix("was lost"))
  }

  @Test mutating func aNewVersionHasUntilItsDeadlineToPass() throws {
    try cluster.addNodes(1)
    try cluster.run(job(hasCheck: true))
    #expect(brief == "deploying 0/0/2" && health.reason == "node \"node-1\" has not begun the allocation")
    try report(checks: [check(.critical)])
    #expect(brief == "deploying 0/2/2" && health.reason == refusal)
    try report(checks: [check(.critical)], healthy: false)
    #expect(brief == "failing 0/2/2")
  }

  @Test mutating func whatFindsNoRoomSaysWhy() throws {
    try cluster.run(makeJob("a", count: 2, memory: 6_000))
    #expect(brief == "blocked 0/0/2" && health.reason.hasSuffix("is ready and eligible in node pool \"default\""))
    let node: Identifier = try cluster.addNodes(1)[0]
    try cluster.evaluate("a")
    try report()
    #expect(brief == "degraded 1/1/2")
    #expect(health.reason == "1 allocation cannot be placed: 1 node has less than 5.9 GiB of memory free")
    try cluster.setStatus(node, .down)
    #expect(brief == "failing 0/0/2" && health.reason == "node \"node-1\" is down")
    try cluster.evaluate("a")
    #expect(brief == "blocked 0/0/2" && health.reason.hasPrefix("node \"node-1\" was lost; 2 allocations cannot be"))
  }

  @Test mutating func aSystemJobWantsTheNodesThatSuit() throws {
    try cluster.run(job(.system, count: 1))
    #expect(
      brief == "blocked 0/0/0" && health.reason.hasPrefix("it runs on no node: ") && health.waitReason == .constraints)
    let nodes: [Identifier] = try cluster.addNodes(3)
    try deploy(job(.system, count: 1))
    #expect(brief == "healthy 3/3/3")
    try cluster.setStatus(nodes[0], .down)
    try cluster.evaluate("a")
    #expect(brief == "healthy 2/2/2")
    try report(first, .failed)
    #expect(brief == "degraded 1/1/2" && health.reason.contains(crash))
  }

  @Test(arguments: [JobType.batch, .sysbatch], [AllocationClientStatus.complete, .failed])
  mutating func batchWorkEnds(_ type: JobType, _ end: AllocationClientStatus) throws {
    try cluster.addNodes(2)
    try cluster.run(job(type))
    #expect(brief == "starting 0/0/2")
    try report()
    try report(first, .complete)
    #expect(brief == "running 1/1/1" && health.reason.isEmpty)
    try report(first, end)
    try cluster.evaluate("a")
    #expect(brief == (end == .failed ? "failed 0/0/1" : "complete 0/0/0"))
    #expect(health.reason.contains(crash) == (end == .failed))
  }

  @Test mutating func whatIsNotToRunIsNotFailing() throws {
    try deploy(job())
    try cluster.run(job(count: 0))
    try cluster.settle("a")
    if cluster.deployment("a")?.isActive == true { try cluster.setDeployment(of: "a", .successful) }
    #expect(brief == "scaled-to-zero 0/0/0")
    try cluster.run(job())
    try report(first, .failed)
    try cluster.stop("a")
    #expect(brief == "stopped 0/0/0" && health.reason.isEmpty)
  }

  @Test(arguments: [true, false]) mutating func aPeriodicJobDoesAsItsLastLaunch(isPeriodic: Bool) throws {
    try cluster.addNodes(1)
    var parent = JobRegistration()
    parent.job = job(.batch, count: 1)
    if isPeriodic {
      parent.job.periodic = PeriodicConfig()
    } else {
      parent.job.parameterizedJob = ParameterizedJobConfig()
    }
    try cluster.apply(.jobRegistration(parent))
    #expect(brief == "active 0/0/0")
    let steps: [(AllocationClientStatus, JobHealth.Status)] = [
      (.failed, .failing), (.running, .failing), (.complete, .active),
    ]
    for (number, (end, status)) in steps.enumerated() {
      var launch: Job = job(.batch, count: 1)
      (launch.id, launch.parentID) = ("a/periodic-\(number)", "a")
      try cluster.run(launch)
      try report(cluster.running(launch.id)[...], end)
      try cluster.evaluate(launch.id)
      #expect(health.status == (isPeriodic ? status : .active))
      #expect(health.reason.hasPrefix("launch \"a/periodic-0\": ") == (health.status == .failing))
    }
  }

  private mutating func launchPeriodically() throws {
    try cluster.addNodes(1)
    var parent = JobRegistration()
    parent.job = job(.batch, count: 1)
    parent.job.periodic = PeriodicConfig()
    parent.job.periodic?.prohibitOverlap = true
    try cluster.apply(.jobRegistration(parent))

    try cluster.launch("a/periodic-1")
    try cluster.evaluate("a/periodic-1")
  }

  @Test mutating func aLaunchThatHasNotStartedByTheNextBlocksItsJob() throws {
    try launchPeriodically()
    #expect(health.status == .active && health.reason.isEmpty)

    try cluster.launch("")
    #expect(health.status == .blocked && health.reason.contains("later launches are skipped"))
    #expect(JobVerdict(ofJob: JobKey("default", "a"), cluster.dryRun).outcome == .blocked)

    try report(cluster.running("a/periodic-1")[...])
    #expect(health.status == .active && health.reason.contains("still runs"))
  }

  @Test mutating func aLaunchThatLacksAVariableBlocksItsJobAtOnce() throws {
    try launchPeriodically()
    try report(cluster.running("a/periodic-1")[...], .pending) { task, _ in
      task.state = .pending
      task.events = [TaskEvent(.template, time: 1, message: "", details: ["wait_reason": "it needs db/login"])]
    }
    #expect(health.status == .blocked && health.reason.contains("it needs db/login; later launches are skipped"))
  }

  @Test mutating func theReasonForOutsidersHasNoOutputOfChecks() throws {
    try deploy(job(hasCheck: true), checks: [check(.passing)])
    for status in [ReportedCheck.Status.critical, .warning, .unknown, .pending] {
      try report(checks: [check(status) { $0.output = "secret: secret" }])
      #expect(health.reason.contains("secret") && !health.reasonWithoutOutput.contains("secret"))
      #expect(health.reasonWithoutOutput.hasPrefix("check \"alive\" of service \"web\" "))
    }

    try report(first, .failed)
    #expect(health.reasonWithoutOutput.contains(crash))
  }
}

extension Cluster {
  /// Launches the periodic job "a" a day later.
  /// - Parameter id: empty for a launch that is skipped.
  mutating func launch(_ id: String) throws {
    now = now + .hours(24)
    var launch = ChildJobLaunch()
    launch.namespace = "default"
    launch.parentID = "a"
    launch.childID = id
    launch.launchTime = now
    try apply(.childJobLaunch(launch))
  }
}
