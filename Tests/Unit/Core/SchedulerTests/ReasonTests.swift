import Codec
import Explain
import Model
import Scheduler
import State
import Testing

/// The sentences of `job why`, of a task's failure and of a failed deployment.
@Suite struct ReasonTests {
  private var cluster = Cluster()
  private let crash: String = "task \"main\" exited with status 3"

  private func why(showsNodes: Bool = false) throws -> JobWhyResponse {
    try #require(
      PlacementExplanation.explain(
        JobKey("default", "a"), cluster.waits,
        showsNodes: showsNodes))
  }

  private func reasons(showsNodes: Bool = false) throws -> [String] {
    let answer: JobWhyResponse = try why(showsNodes: showsNodes)
    return answer.reasons + answer.groups.flatMap(\.reasons)
  }

  private static func event(_ type: TaskEventType, _ message: String = "", _ details: [String: String] = [:])
    -> TaskEvent
  {
    TaskEvent(type, time: 1, message: message, details: details)
  }

  private static func exit(_ code: Int, _ details: [String: String] = [:]) -> TaskEvent {
    event(.terminated, "", details.merging(["exit_code": "\(code)"]) { $1 })
  }

  /// The client of the job's first allocation reports these events.
  @discardableResult private mutating func report(
    _ events: [TaskEvent] = [event(.started), exit(3)], _ status: AllocationClientStatus = .failed,
    healthy: Bool? = nil, _ change: (inout AllocationStatusChange) -> Void = { _ in }
  ) throws -> StoredAllocation {
    var update = AllocationStatusChange()
    (update.id, update.clientStatus) = (try #require(cluster.running("a").last).id, status)
    var task = TaskState()
    task.state = status == .running ? .running : status == .pending ? .pending : .dead
    (task.failed, task.finishedAt, task.events) = (status == .failed, cluster.now, events)
    update.taskStates = ["main": task]
    if let healthy {
      update.deploymentStatus = AllocDeploymentStatus()
      update.deploymentStatus?.healthy = healthy
    }
    change(&update)
    var payload = AllocationClientUpdates()
    payload.updates = [update]
    try cluster.apply(.allocationClientUpdates(payload))
    return try #require(cluster.reader.allocation(update.id)).value
  }

  private func job(
    _ type: JobType = .service, count: Int = 1, attempts: Int? = nil, delay: Nanoseconds = .hours(1), canary: Int = 0
  ) -> Job {
    makeJob("a", type: type, count: count) { job in
      var (policy, update) = (ReschedulePolicy(), UpdateStrategy())
      (policy.delay, policy.delayFunction, policy.interval) = (delay, "constant", .hours(24))
      (policy.attempts, policy.unlimited, update.canary) = (attempts ?? 0, attempts == nil, canary)
      if type != .system { job.taskGroups[0].reschedulePolicy = policy }
      if type == .service { job.taskGroups[0].update = update }
    }
  }

  // MARK: Room

  @Test(arguments: [
    (900_000, 1, "needs 879 GiB of memory; the emptiest node has 8 GiB free"),
    (8_200, 1, "needs 8200 MiB of memory; the emptiest node has 8192 MiB free"),
    (1, 50_000, "needs 50 GHz of CPU; the emptiest node has 4000 MHz free"),
    (
      9_216, 4_500,
      "needs 4500 MHz of CPU and 9 GiB of memory; both nodes have at most 4000 MHz free and at most 8 GiB free"
    ),
  ]) mutating func amountsAreInHumanUnits(memory: Int, cpu: Int, sentence: String) throws {
    try cluster.addNodes(2)
    try cluster.run(makeJob("a", count: 1, cpu: cpu, memory: memory))
    #expect(try reasons() == [sentence])
  }

  @Test(arguments: [JobType.service, .system]) mutating func aNodeThatTakesNothingIsNamed(_ type: JobType) throws {
    try cluster.run(makeJob("a", type: type, count: 1))
    #expect(try reasons() == ["there are no nodes; start an agent as a client"])
    try cluster.addNodes(1) { $1.schedulingEligibility = .ineligible }
    try cluster.evaluate("a")
    #expect(try reasons() == ["the only node is ineligible"])
  }

  @Test mutating func fullNodesComeBeforeThoseThatWereNeverMeant() throws {
    try cluster.addNodes(5) { if $0 < 3 { $1.attributes["kernel.name"] = "plan9" } }
    try cluster.run(
      makeJob("a", count: 3, memory: 6_144) { $0.constraints = [makeConstraint("${attr.kernel.name}", "=", "linux")] })
    let full: String = "needs 6 GiB of memory; the emptiest of the 2 otherwise feasible nodes has 2 GiB free"
    let others: String = "needs ${attr.kernel.name} = linux; the 3 otherwise feasible nodes"
    #expect(try reasons() == [full, others + " do not match"])
    #expect(try reasons(showsNodes: true) == [full, others + " have \"plan9\""])
  }

  @Test mutating func whatTheSchedulerRefusedIsNotCalledOpen() throws {
    try cluster.addNodes(1) { _, node in
      node.nodeResources?.minDynamicPort = 20_000
      node.nodeResources?.maxDynamicPort = 20_000
    }
    var network = NetworkResource()
    network.dynamicPorts = [makePort("http")]
    try cluster.run(makeJob("a", count: 2) { $0.taskGroups[0].networks = [network] })
    #expect(
      try reasons() == ["1 node has no dynamic port free"]
    )
  }

  // MARK: Holds

  @Test(arguments: [JobType.service, .batch]) mutating func aDelayHasItsEndAndItsCause(_ type: JobType) throws {
    try cluster.addNodes(1)
    try cluster.run(job(type))
    try report()
    try cluster.evaluate("a")
    cluster.now = cluster.now + .seconds(30)
    let delay: String = "a.web[0] waits out its reschedule delay until 2023-11-14T23:13:20Z"
    #expect(try reasons() == ["\(delay) (59m30s from now): \(crash)"])
    cluster.now = cluster.now + .hours(1)
    #expect(try reasons() == ["it is about to be placed"])
  }

  @Test(arguments: [(0, "allows no attempt"), (1, "used up its 1 reschedule attempt in 1d")])
  mutating func attemptsRunOut(attempts: Int, words: String) throws {
    try cluster.addNodes(1)
    try cluster.run(job(.batch, attempts: attempts, delay: .zero))
    for _ in 0...attempts {
      try report()
      try cluster.evaluate("a")
    }
    let found: [String] = try reasons()
    #expect(found.count == 1 && found[0].contains(words), "\(found)")
    #expect(found[0].hasPrefix("a.web[0] failed (\(crash)) and is not replaced: "))
  }

  @Test(arguments: [JobType.system, .sysbatch]) mutating func aFailureOnANodeIsNotPlaced(_ type: JobType) throws {
    try cluster.addNodes(1)
    try cluster.run(makeJob("a", type: type, count: 1))
    for _ in 0..<(type == .system ? 2 : 1) {
      try report()
      try cluster.evaluate("a")
    }
    let found: [String] = try reasons()
    #expect(try why().groups.map { [$0.placed, $0.desired] } == [[0, 1]])
    #expect(found.count == 1 && found[0].hasSuffix(crash), "\(found)")
    #expect(found[0].contains(type == .system ? "waits for its next start until" : "runs once"))
  }

  @Test(arguments: [DeploymentStatus.paused, .failed])
  mutating func aHaltedDeploymentKeepsNoInstanceWaiting(status: DeploymentStatus) throws {
    try cluster.run(job())
    try cluster.setDeployment(of: "a", status)
    try cluster.addNodes(1)
    try cluster.evaluate("a")
    #expect(try reasons().isEmpty && !cluster.running("a").isEmpty)
  }

  @Test mutating func whatRunsOfAnEarlierVersionIsNamed() throws {
    try cluster.addNodes(2)
    try cluster.run(makeJob("a", count: 2))
    try cluster.settle("a", healthy: true)
    try cluster.run(makeJob("a", count: 2, memory: 900_000))
    #expect(try reasons().last == "an earlier version keeps running with 2 allocations")
  }

  @Test(arguments: [1, 3]) mutating func theRestWaitsForThePromotion(count: Int) throws {
    try cluster.addNodes(2)
    try cluster.run(job(canary: 1))
    try cluster.settle("a", healthy: true)
    try cluster.run(job(count: count, canary: 1).destructivelyChanged())
    #expect(try reasons() == ["the rest of version 1 waits for its canaries to be healthy and promoted"])
    try cluster.settle("a", healthy: true)
    let found: [String] = try reasons()
    #expect(found.count == 1 && found[0].contains("`serai deployment promote "), "\(found)")
    #expect(try why().groups.count == (count == 1 ? 0 : 1))
  }

  @Test(arguments: [(false, "replace = false"), (true, "stop_on_client_after")])
  mutating func aSilentNodeKeepsItsAllocation(replaces: Bool, words: String) throws {
    try cluster.addNodes(2)
    var disconnect = DisconnectStrategy()
    (disconnect.replace, disconnect.stopOnClientAfter) = (replaces, replaces ? .hours(1) : nil)
    try cluster.run(makeJob("a", count: 1) { $0.taskGroups[0].disconnect = disconnect })
    try cluster.settle("a", healthy: true)
    try cluster.setStatus(try #require(cluster.running("a").first).nodeID, .down)
    try cluster.evaluate("a")
    let found: [String] = try reasons()
    #expect(found.count == 1 && found[0].contains("does not answer") && found[0].contains(words), "\(found)")
  }

  @Test mutating func aJobThatIsNotScheduledSaysSo() throws {
    try cluster.addNodes(1)
    var registration = JobRegistration()
    registration.job = job()
    try cluster.apply(.jobRegistration(registration))
    #expect(try reasons() == ["no evaluation of the job is due; `serai job eval -namespace default a` makes one"])
    var configuration = SchedulerConfigurationUpdate()
    configuration.configuration.pauseEvalBroker = true
    try cluster.apply(.schedulerConfiguration(configuration))
    #expect(try reasons().map { $0.hasPrefix("the scheduler is paused") } == [true])
    try cluster.stop("a")
    #expect(try reasons().map { $0.hasPrefix("the job is stopped") } == [true])
    registration.job = makeJob("a", type: .batch) { $0.parameterizedJob = ParameterizedJobConfig() }
    try cluster.apply(.jobRegistration(registration))
    #expect(try reasons().map { $0.hasPrefix("the job is parameterized") } == [true])
  }

  // MARK: Failures

  private static let ends: [(events: [TaskEvent], status: AllocationClientStatus, sentence: String?)] = [
    ([event(.started), exit(3), event(.restarting)], .pending, "task \"main\" exited with status 3"),
    ([exit(3), event(.restarting), event(.started)], .running, nil),
    ([event(.started), event(.killing), exit(130), event(.killed)], .complete, nil),
    ([event(.started), event(.restartSignaled, "User requested"), exit(130)], .pending, nil),
    ([exit(139, ["signal": "11"])], .failed, "task \"main\" was killed by SIGSEGV"),
    (
      [exit(0)], .failed,
      "task \"main\" exited with status 0, although it is meant to keep running: "
        + "keep the program in the foreground, or make the job a batch job"
    ),
    (
      [exit(127)], .failed,
      "task \"main\" exited with status 127, which usually means that a command or a shared library was not found"
    ),
    (
      [exit(132)], .failed,
      "task \"main\" exited with status 132, which usually means that a command was killed by SIGILL: "
        + "it may be built for a newer processor than the node's"
    ),
    (
      [exit(137, ["signal": "9", "oom_killed": "true", "exit_message": "OOM Killed: over 64 MiB"])], .failed,
      "task \"main\" ran out of memory: over 64 MiB"
    ),
    ([event(.setupFailure, "no bridge")], .failed, "the allocation could not be set up: no bridge"),
    ([event(.failedArtifactDownload, "404")], .pending, "task \"main\" could not be set up: 404"),
    ([event(.driverFailure, "no such file")], .failed, "task \"main\" could not start: no such file"),
    (
      [event(.restartSignaled, "healthcheck: check \"up\" unhealthy", ["check_output": " \n503\nsorry"]), exit(130)],
      .failed, "task \"main\" was restarted because check \"up\" failed: 503"
    ),
  ]

  @Test(arguments: ends.indices) mutating func aTasksEndIsWorded(_ number: Int) throws {
    try cluster.addNodes(1)
    try cluster.run(job())
    let (events, status, sentence) = Self.ends[number]
    #expect(TaskFailure(of: try report(events, status))?.sentence == sentence)
  }

  @Test mutating func theExitOfAPausedTaskIsNoFailure() throws {
    try cluster.addNodes(1)
    try cluster.run(job())
    #expect(TaskFailure(of: try report([Self.event(.pausing, ""), Self.exit(130)], .pending)) == nil)
    #expect(TaskFailure(of: try report([Self.exit(130)], .pending)) != nil)
  }

  @Test mutating func whatNeverStartedSaysWhatItWaitsFor() throws {
    try cluster.addNodes(1)
    try cluster.run(job())
    let events = [Self.event(.template, "Missing: db"), Self.event(.allocUnhealthy, "Task not running by deadline")]
    #expect(
      TaskFailure(of: try report(events, .pending, healthy: false))?.reason
        == "task \"main\" has not started: Missing: db")
  }

  @Test mutating func aChecksOutputEndsWithoutAnEmptyLine() throws {
    try cluster.addNodes(1)
    try cluster.run(job())
    let restart = Self.event(.restartSignaled, "healthcheck: check \"up\" unhealthy", ["check_output": "a\nb\r\n\n"])
    try report([restart, Self.exit(130)], healthy: false)
    let deployment: Deployment = try #require(cluster.deployment("a"))
    #expect(DeploymentFailures.find(in: deployment, state: cluster.reader, waits: nil).last?.output == "a\nb")
  }

  @Test(arguments: [false, true])
  mutating func aDeploymentKeepsItsFailuresAndOnlyLogReadersSeeStderr(isOneLine: Bool) throws {
    try cluster.addNodes(1)
    try cluster.run(job(count: 20))
    let failed: StoredAllocation = try report(healthy: false)
    try report(healthy: false)
    var (recording, run) = (RunRecording(), TaskRun())
    (run.allocationID, run.task, run.outcome) = (failed.id, "main", "failed")
    run.stderr.bytes = Array((String(repeating: "noise\n", count: 100) + "no such table\n").utf8)
    run.stdout.bytes = Array("DATABASE_URL is not set\n".utf8)
    if isOneLine { run.stderr.bytes = Array(repeating: UInt8(ascii: "a"), count: 3000) }
    var deployment: Deployment = try #require(cluster.deployment("a"))
    var change = DeploymentStatusChange(deployment.id, .failed, "")
    change.failures = DeploymentFailures.atFailure(
      of: deployment, state: cluster.reader, waits: cluster.waits)
    #expect(change.failures.count == 2 && change.failures.last?.reason == crash, "the same failure is told once")
    #expect(change.failures.first?.reason.hasPrefix("12 allocations could not be placed: ") == true)
    run.allocationID = try #require(change.failures.last).allocationID
    (recording.nodeID, recording.runs) = (failed.nodeID, [run])
    var (updates, reaping) = (DeploymentStatusUpdates(), Reaping())
    (updates.updates, reaping.allocations) = ([change], cluster.allocations("a").filter(\.isTerminal).map(\.id))
    let entry: LogEntry = .deploymentStatusUpdates(updates)
    for entry in [entry, .runRecording(recording), .reaping(reaping)] { try cluster.apply(entry) }
    deployment = try #require(cluster.deployment("a"))
    let shown: [[DeploymentFailure]] = [true, false].map {
      DeploymentFailures.report(deployment, state: cluster.reader, waits: nil, withLogs: $0)
    }
    #expect(shown.map { $0.last?.reason } == [crash, crash] && shown[1].last?.output == "")
    let end: String =
      isOneLine ? "…" + String(repeating: "a", count: 2048) : String(repeating: "noise\n", count: 14) + "no such table"
    #expect(shown[0].last?.output == end)
    #expect(shown.map { $0.last?.stdout } == ["DATABASE_URL is not set", ""])
  }
}
