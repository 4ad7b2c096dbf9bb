import Codec
import DriverValues
import Model
import Testing

@testable import Lifecycle

/// Drives a machine with a clock of its own and keeps what it asked for.
private struct Rig {
  var machine = AllocationMachine()
  var now = Moment(
    wall: Timestamp(nanoseconds: 1_700_000_000_000_000_000), steady: Timestamp(nanoseconds: 5_000_000_000_000))
  var effects: [AllocationMachine.Effect] = []

  mutating func add(
    _ name: String, _ stage: AllocationMachine.Stage = .main, leader: Bool = false, batch: Bool = false,
    attempts: Int = 1, shutdownDelay: Nanoseconds = .zero, servesPoststop: Bool = false
  ) {
    var policy = RestartTracker.Policy()
    policy.attempts = attempts
    policy.delay = .seconds(4)
    var settings = TaskMachine.Settings()
    settings.name = name
    settings.shutdownDelay = shutdownDelay
    machine.add(
      name, stage: stage, isLeader: leader, servesPoststop: servesPoststop,
      machine: TaskMachine(
        settings: settings,
        tracker: RestartTracker(policy: policy, successEnds: batch || stage == .prestart || stage == .poststop)))
  }

  mutating func handle(_ input: AllocationMachine.Input) { effects = machine.handle(input, now: now, random: 0) }

  /// Set-up and start succeed.
  mutating func run(_ name: String) {
    handle(.task(name, .setUp))
    handle(.task(name, .started))
  }

  mutating func exit(_ name: String, _ code: Int, signal: Int = 0) {
    handle(.task(name, .exited(TaskOutcome(code: code, signal: signal, time: now.wall))))
  }

  func phase(_ name: String) -> TaskMachine.Phase? { machine.members[name]?.machine.phase }
  func types(_ name: String) -> [String] { machine.members[name]?.machine.state.events.map(\.type.rawValue) ?? [] }
  func texts(_ name: String) -> [String] { machine.members[name]?.machine.state.events.map(\.displayMessage) ?? [] }
}

@Suite struct CrashLoopTests {
  @Test func aTaskThatFailedTwiceMustOutlastItsLastRun() {
    var rig = Rig()
    rig.add("web", attempts: 9)
    rig.handle(.begin)
    rig.run("web")
    func pass(_ time: Nanoseconds) { rig.now = Moment(wall: rig.now.wall + time, steady: rig.now.steady + time) }
    /// How long the task is in doubt after a run of that length.
    func crash(after length: Nanoseconds) -> Nanoseconds? {
      pass(length)
      rig.exit("web", 1)
      pass(.seconds(4))
      rig.handle(.timer(.task("web", .restart)))
      rig.run("web")
      return rig.machine.unsettledTasks(at: rig.now.wall)["web"]
    }
    let doubts = [Nanoseconds.seconds(1), .seconds(1), .minutes(5), .seconds(30)].map(crash)
    #expect(doubts == [nil, .seconds(10), nil, .seconds(60)])
    #expect(rig.machine.unsettledTasks(at: rig.now.wall + .seconds(60)).isEmpty)
    rig.handle(.restart(tasks: ["web"], all: false, reason: "asked"))
    #expect(crash(after: .zero) == nil, "a restart that was asked for is no failure")
  }

  @Test func aLoopOfReplacementsCountsToo() {
    var rig = Rig()
    rig.add("web")
    rig.handle(.begin)
    rig.run("web")
    func doubt(_ seconds: [Int64]) -> Nanoseconds? {
      let events = seconds.map { time in
        var event = RescheduleEvent()
        (event.rescheduleTime, event.delay) = (time * 1_000_000_000, .seconds(30))
        return event
      }
      return rig.machine.unsettledTasks(at: rig.now.wall, rescheduled: events)["web"]
    }
    #expect([[], [0], [0, 45], [0, 400]].map(doubt) == [nil, nil, .seconds(30), nil])
  }
}

@Suite struct HostShutdownTests {
  /// The same allocation under the agent of the next boot.
  private func rebooted(_ rig: Rig, as fresh: Rig) throws -> Rig {
    var next: Rig = fresh
    for (name, member) in rig.machine.members {
      var task: TaskMachine = try #require(next.machine.members[name]?.machine)
      TaskLocalState(member.machine).restore(&task, state: member.machine.state)
      next.machine.members[name]?.machine = task
    }
    for name in next.machine.order { next.handle(.task(name, .recovered(.unknown, attempt: 0))) }
    next.handle(.begin)
    return next
  }

  @Test func aServiceStopsInOrderAndReturnsWithoutRestartAttempts() throws {
    var rig = Rig()
    rig.add("logs", .prestartSidecar, attempts: 0)
    rig.add("worker", attempts: 0)
    rig.add("web", leader: true, attempts: 0)
    rig.add("clean", .poststop)
    for name in rig.machine.order { rig.machine.members[name]?.machine.settings.groupShutdownDelay = .seconds(9) }
    let fresh: Rig = rig
    rig.handle(.begin)
    for name in ["logs", "worker", "web"] { rig.run(name) }
    #expect(rig.machine.offers(""))

    rig.handle(.hostShutdown)
    #expect(!rig.machine.offers("") && rig.phase("web") == .shutdownDelay)
    rig.handle(.timer(.task("web", .shutdownDelay)))
    for name in ["web", "worker", "logs"] {
      #expect(rig.machine.order.filter { rig.effects.contains(.task($0, .signal("SIGINT"))) } == [name])
      rig.exit(name, 0)
      #expect(!rig.effects.contains(.task(name, .setUp)))
    }
    #expect(!rig.machine.mayHaveProcesses && rig.machine.status.status == .running)

    rig = try rebooted(rig, as: fresh)
    #expect(rig.machine.order.map(rig.phase) == [.settingUp, .settingUp, .settingUp, .waiting])
  }

  @Test(arguments: [0, 1]) func interruptedWorkIsNotComplete(attempts: Int) {
    var rig = Rig()
    rig.add("work", batch: true, attempts: attempts)
    rig.handle(.begin)
    rig.run("work")
    rig.handle(.hostShutdown)

    let exit: AllocationMachine.Input = .task("work", .exited(TaskOutcome(code: 0, time: rig.now.wall)))
    #expect(rig.machine.runs(endedBy: exit, now: rig.now.wall).map(\.outcome) == ["stopped"])
    rig.handle(exit)
    rig.handle(.timer(.task("work", .restart)))
    #expect(rig.phase("work") == (attempts == 0 ? .dead : .backingOff))
    #expect(rig.machine.status.status == (attempts == 0 ? .failed : .running))
  }

  @Test(arguments: [false, true]) func anInterruptedPrestartTaskFailsOnlyInABatchJob(isService: Bool) {
    var rig = Rig()
    rig.add("init", .prestart, attempts: 0)
    rig.add("main", batch: !isService)
    rig.machine.members["init"]?.machine.settings.isOfLongRunningJob = isService
    rig.handle(.begin)
    rig.run("init")
    rig.handle(.hostShutdown)

    rig.exit("init", 0)
    #expect(rig.phase("init") == (isService ? .backingOff : .dead))
    #expect(rig.machine.status.status == (isService ? .running : .failed))
  }

  @Test(arguments: [false, true]) func theNextAgentKnowsThatWorkWasInterrupted(isInterrupted: Bool) throws {
    var rig = Rig()
    rig.add("work", batch: true, attempts: 0)
    var next = try #require(rig.machine.members["work"]?.machine)
    rig.handle(.begin)
    rig.run("work")
    if isInterrupted { rig.handle(.hostShutdown) }

    let last = try #require(rig.machine.members["work"]?.machine)
    TaskLocalState(last).restore(&next, state: last.state)
    next.noteExit()
    _ = next.handle(.recovered(.exited(TaskOutcome(code: 0, time: rig.now.wall)), attempt: 1), now: rig.now, random: 0)
    #expect(next.isDead && next.hasSucceeded != isInterrupted)
  }

  @Test(arguments: [false, true]) func aTaskThatIsStartingDoesNotStayRunning(isSetUp: Bool) {
    var rig = Rig()
    rig.add("web")
    rig.handle(.begin)
    if isSetUp { rig.handle(.task("web", .setUp)) }
    rig.handle(.hostShutdown)
    rig.run("web")
    #expect(rig.phase("web") == (isSetUp ? .killing : .backingOff))
  }

  @Test func aStoppedAllocationRunsItsPoststopTaskAfterTheBoot() throws {
    var rig = Rig()
    rig.add("web")
    rig.add("clean", .poststop)
    let fresh: Rig = rig
    rig.handle(.begin)
    rig.run("web")
    rig.handle(.stop)
    rig.handle(.hostShutdown)
    rig.exit("web", 0)
    #expect(rig.machine.order.map(rig.phase) == [.dead, .waiting])
    #expect(try rebooted(rig, as: fresh).phase("clean") == .settingUp)
  }
}

@Suite struct PauseTests {
  @Test func aPausedTaskStopsAndResumesWithoutUsingARestart() {
    var rig = Rig()
    rig.add("web", attempts: 0)
    rig.handle(.task("web", .schedule(.scheduledPause)))
    rig.handle(.begin)
    #expect(rig.phase("web") == .paused && rig.machine.status.status == .pending)
    rig.handle(.task("web", .schedule(.forcedRun)))
    rig.run("web")
    rig.handle(.task("web", .schedule(.forcedPause)))
    #expect(rig.effects.contains(.task("web", .signal("SIGINT"))) && !rig.machine.offers(""))
    rig.exit("web", 130)
    #expect(rig.phase("web") == .paused && rig.machine.status.status == .pending)
    #expect(rig.types("web") == ["Task Setup", "Pausing", "Running", "Started", "Pausing", "Terminated", "Restarting"])
    rig.handle(.task("web", .schedule(.scheduledRun)))
    #expect(rig.machine.status.status == .pending)
    rig.run("web")
    #expect(rig.machine.status.status == .running && rig.types("web").suffix(2) == ["Running", "Started"])
    #expect(rig.phase("web") == .running && rig.machine.members["web"]?.machine.state.restarts == 0)
  }

  @Test(arguments: [(0, AllocationClientStatus.pending), (1, .running)])
  func aPausedTaskLeavesTheStatusToItsSibling(_ exitCode: Int, _ expected: AllocationClientStatus) {
    var rig = Rig()
    for name in ["paused", "other"] { rig.add(name, batch: true) }
    rig.handle(.begin)
    for name in ["paused", "other"] { rig.run(name) }

    rig.handle(.task("paused", .schedule(.forcedPause)))
    rig.exit("paused", 130)
    #expect(rig.machine.status.status == .running)

    rig.exit("other", exitCode)
    #expect(rig.machine.status.status == expected)
  }

  @Test(arguments: [0, 1]) func aPauseDuringTheStartTakesEffect(_ steps: Int) {
    var rig = Rig()
    rig.add("web")
    rig.handle(.begin)
    if steps == 1 { rig.handle(.task("web", .setUp)) }
    rig.handle(.task("web", .schedule(.forcedPause)))
    rig.run("web")
    #expect(rig.phase("web") == (steps == 1 ? .killing : .paused))
  }

  @Test func aFailedSetUpOfTheAllocationEndsOneRunOfEachTask() {
    var rig = Rig()
    rig.add("a")
    rig.add("b", .prestart)
    let failure: AllocationMachine.Input = .setUpFailed("no bridge")
    let runs: [TaskRun] = rig.machine.runs(endedBy: failure, now: rig.now.wall)
    #expect(runs.map(\.task) == ["a", "b"])
    #expect(runs.allSatisfy { $0.outcome == "not-started" && $0.attempt == 1 && $0.message.hasSuffix("no bridge") })
    #expect(rig.machine.runs(endedBy: .task("a", .kill(event: nil, fails: false)), now: rig.now.wall).isEmpty)
    rig.handle(failure)
    #expect(rig.machine.runs(endedBy: failure, now: rig.now.wall).isEmpty)
  }

  @Test func aStopEndsPausedTasks() {
    var rig = Rig()
    rig.add("web")
    rig.add("after", .poststop)
    for name in ["web", "after"] { rig.handle(.task(name, .schedule(.forcedPause))) }
    rig.handle(.begin)
    rig.handle(.stop)
    #expect(rig.machine.finished && rig.machine.status.status == .complete)
  }

  @Test func aPausedTaskDoesNotFailItsDeployment() {
    var rig = Rig()
    rig.add("web")
    rig.handle(.checks(pass: false))
    rig.handle(.task("web", .schedule(.scheduledPause)))
    rig.handle(.begin)
    rig.handle(.watchHealth(HealthWatch(minimumHealthyTime: .zero, deadline: rig.now.steady)))
    #expect(rig.machine.health?.verdict == true)
  }

  @Test(arguments: ["succeeds", "fails", "is stopped"]) func aProxyOutlastsThePoststopTasks(work: String) {
    var rig = Rig()
    rig.add("proxy", .prestartSidecar, servesPoststop: true)
    rig.add("work", batch: true, attempts: 0)
    rig.add("after", .poststop)
    rig.handle(.begin)
    for name in ["proxy", "work"] { rig.run(name) }

    if work == "is stopped" { rig.handle(.stop) }
    rig.exit("work", work == "fails" ? 1 : 0)
    #expect(rig.phase("proxy") == .running && rig.phase("after") == .settingUp)

    rig.run("after")
    rig.exit("after", 0)
    #expect(rig.effects.contains(.task("proxy", .signal("SIGINT"))))
    rig.exit("proxy", 0)
    #expect(rig.machine.finished)
  }

  @Test func runningOutOfTimeCompletesWithoutPoststopTasks() {
    var rig = Rig()
    rig.add("work", batch: true)
    rig.add("after", .poststop)
    rig.handle(.begin)
    rig.run("work")
    rig.handle(.outOfTime(limit: .seconds(5)))
    rig.exit("work", 130)
    #expect(rig.machine.finished && rig.machine.members["after"]?.machine.attempt == 0)
    #expect(rig.machine.status == (.complete, "allocation exceeded max_run_duration"))
  }
}

@Suite struct AllocationMachineTests {
  @Test func aBatchTaskRunsAndCompletes() {
    var rig = Rig()
    rig.add("t", batch: true)
    #expect(rig.machine.status.status == .pending)
    rig.handle(.begin)
    #expect(rig.effects == [.task("t", .setUp)])
    rig.handle(.task("t", .setUp))
    #expect(rig.effects == [.task("t", .start(attempt: 1))])
    rig.handle(.task("t", .started))
    #expect(rig.machine.status.status == .running)
    rig.exit("t", 0)
    #expect(rig.effects == [.task("t", .cancelTimers), .task("t", .destroy), .task("t", .cancelTimers), .finished])
    #expect(rig.machine.status == (.complete, "All tasks have completed"))
    #expect(rig.types("t") == ["Task Setup", "Started", "Terminated"])
    #expect(rig.texts("t").last == "Exit Code: 0")
  }

  /// What the driver is to lay into the task is known only at the start: a device that a task on the host can't be shown
  /// must not leave it pending for ever.
  @Test func aTaskWhoseStartCantBePreparedHasFailed() {
    var rig = Rig()
    rig.add("t")
    rig.handle(.begin)
    rig.handle(.task("t", .setUp))
    #expect(rig.phase("t") == .starting)
    rig.handle(.task("t", .setUpFailed(.setupFailure("use driver exec", at: rig.now.wall))))
    #expect(rig.machine.status.status == .failed && rig.effects.contains(.finished))
    #expect(rig.texts("t").last?.contains("use driver exec") == true)
  }

  @Test func aFailingTaskIsRestartedPerPolicyThenFails() {
    var rig = Rig()
    rig.add("t")
    rig.handle(.begin)
    rig.run("t")
    rig.exit("t", 7)
    #expect(rig.effects.contains(.task("t", .setTimer(.restart, after: .seconds(4)))))
    #expect(rig.texts("t").last == "Task restarting in 4s")
    #expect(rig.machine.status.status == .running, "its resources are still held")
    rig.handle(.timer(.task("t", .restart)))
    rig.run("t")
    rig.exit("t", 7)
    #expect(rig.texts("t").last == "Exceeded allowed attempts 1 in interval 30m0s and mode is \"fail\"")
    #expect(rig.machine.status == (.failed, "Failed tasks"))
    #expect(rig.machine.members["t"]?.machine.state.restarts == 1)
    #expect(rig.machine.members["t"]?.machine.attempt == 2)
  }

  @Test func stoppingSignalsWaitsAndThenKillsTheWholeGroup() {
    var rig = Rig()
    rig.add("t")
    rig.handle(.begin)
    rig.run("t")
    rig.handle(.stop)
    #expect(rig.effects == [.task("t", .signal("SIGINT")), .task("t", .setTimer(.killTimeout, after: .seconds(5)))])
    #expect(rig.texts("t").last == "Sent interrupt. Waiting 5s before force killing")
    rig.handle(.timer(.task("t", .killTimeout)))
    #expect(rig.effects == [.task("t", .killAll)])
    #expect(rig.machine.status.status == .running)
    rig.exit("t", 137, signal: 9)
    #expect(rig.texts("t").suffix(2) == ["Exit Code: 137, Signal: 9", "Task successfully killed"])
    #expect(rig.machine.status.status == .complete)
    #expect(rig.effects.last == .finished)
  }

  @Test func shutdownDelayComesBeforeTheSignal() {
    var rig = Rig()
    rig.add("t", shutdownDelay: .seconds(3))
    rig.handle(.begin)
    rig.run("t")
    rig.handle(.stop)
    #expect(rig.effects == [.task("t", .setTimer(.shutdownDelay, after: .seconds(3)))])
    let announced: [String] = [
      "Sent interrupt. Waiting 5s before force killing", "Waiting for shutdown_delay of 3s before killing the task.",
    ]
    #expect(Array(rig.texts("t").suffix(2)) == announced)
    rig.handle(.timer(.task("t", .shutdownDelay)))
    #expect(rig.effects.first == .task("t", .signal("SIGINT")))
    #expect(Array(rig.texts("t").suffix(2)) == announced)
  }

  @Test func aStopDuringTheDelayOfARestartIsRecorded() {
    var rig = Rig()
    rig.add("t", shutdownDelay: .seconds(3))
    rig.handle(.begin)
    rig.run("t")
    rig.handle(.restart(tasks: ["t"], all: false, reason: "asked"))
    rig.handle(.stop)
    rig.handle(.timer(.task("t", .shutdownDelay)))
    #expect(rig.texts("t").count { $0.hasPrefix("Sent interrupt") } == 1)
  }

  @Test(arguments: [
    (TaskEvent.validationFailure("bad", at: .zeroValue), "Error was unrecoverable"),
    (TaskEvent.hookFailure("bad", at: .zeroValue), "Error was unrecoverable"),
    (TaskEvent.setupFailure("bad", at: .zeroValue), "bad"),
    (TaskEvent.firstRenderFailure("bad", at: .zeroValue), "Template failed: bad"),
  ])
  func notRestartingFollowsTheFailuresThatItFollowsInNomad(_ event: TaskEvent, _ last: String) {
    var rig = Rig()
    rig.add("t")
    rig.handle(.begin)
    rig.handle(.task("t", .setUpFailed(event)))
    #expect(rig.texts("t").last == last && rig.machine.status.status == .failed)
  }

  @Test func theGroupsShutdownDelayIsWaitedForOnce() {
    var rig = Rig()
    rig.add("t", shutdownDelay: .seconds(1))
    rig.add("side", .poststartSidecar, shutdownDelay: .seconds(2))
    for name in ["t", "side"] { rig.machine.members[name]?.machine.settings.groupShutdownDelay = .seconds(3) }
    rig.handle(.begin)
    rig.run("t")
    rig.run("side")
    rig.handle(.stop)
    #expect(rig.effects == [.task("t", .setTimer(.shutdownDelay, after: .seconds(3)))])
    #expect(rig.texts("t").last == "Task started by client")
    rig.handle(.timer(.task("t", .shutdownDelay)))
    #expect(rig.effects == [.task("t", .setTimer(.shutdownDelay, after: .seconds(1)))])
    rig.handle(.timer(.task("t", .shutdownDelay)))
    rig.exit("t", 0)
    #expect(rig.effects.contains(.task("side", .setTimer(.shutdownDelay, after: .seconds(2)))))
  }

  @Test func stopBeforeAndDuringTheStartLeavesNothingRunning() {
    var early = Rig()
    early.add("t")
    early.handle(.stop)
    #expect(early.phase("t") == .dead && early.effects.contains(.finished))

    var setUp = Rig()
    setUp.add("t")
    setUp.handle(.begin)
    setUp.handle(.stop)
    #expect(setUp.phase("t") == .settingUp)
    setUp.handle(.task("t", .setUp))
    #expect(setUp.phase("t") == .dead && setUp.effects.contains(.finished))

    var starting = Rig()
    starting.add("t")
    starting.handle(.begin)
    starting.handle(.task("t", .setUp))
    starting.handle(.stop)
    #expect(starting.phase("t") == .starting)
    starting.handle(.task("t", .started))
    #expect(starting.effects.contains(.task("t", .signal("SIGINT"))))
  }

  @Test func mainTasksWaitForPrestartAndSidecarsEndAfterThem() {
    var rig = Rig()
    rig.add("init", .prestart)
    rig.add("proxy", .prestartSidecar)
    rig.add("web")
    rig.add("warm", .poststart, batch: true)
    rig.add("clean", .poststop)
    rig.handle(.begin)
    #expect(rig.phase("init") == .settingUp && rig.phase("proxy") == .settingUp && rig.phase("web") == .waiting)
    rig.run("init")
    rig.exit("init", 0)
    #expect(rig.phase("web") == .waiting)
    rig.run("proxy")
    #expect(rig.phase("web") == .settingUp && rig.phase("warm") == .waiting)
    rig.run("web")
    #expect(rig.phase("warm") == .settingUp)
    rig.run("warm")
    rig.exit("warm", 0)
    rig.handle(.stop)
    #expect(rig.phase("web") == .killing && rig.phase("proxy") == .running)
    rig.exit("web", 0)
    #expect(rig.phase("proxy") == .killing && rig.phase("clean") == .waiting)
    rig.exit("proxy", 0)
    #expect(rig.phase("clean") == .settingUp)
    rig.run("clean")
    rig.exit("clean", 0)
    #expect(rig.effects.contains(.finished) && rig.machine.status.status == .complete)
  }

  @Test func aFailedPrestartTaskEndsTheAllocationWithoutAMainTask() {
    var rig = Rig()
    rig.add("init", .prestart, attempts: 0)
    rig.add("web")
    rig.handle(.begin)
    rig.run("init")
    rig.exit("init", 1)
    #expect(rig.phase("web") == .dead && rig.machine.status.status == .failed)
    #expect(rig.types("web") == ["Sibling Task Failed"])
    #expect(rig.effects.contains(.finished))
  }

  @Test func aFailedTaskEndsItsSiblingsAndTheAllocationCountsAsRunningUntilTheyAreGone() {
    var rig = Rig()
    rig.add("a", attempts: 0)
    rig.add("b")
    rig.handle(.begin)
    rig.run("a")
    rig.run("b")
    rig.exit("a", 1)
    #expect(rig.phase("b") == .killing && rig.machine.status.status == .running)
    #expect(rig.types("b").contains("Sibling Task Failed"))
    rig.exit("b", 0)
    #expect(rig.machine.status.status == .failed)
  }

  @Test func whenTheLeaderEndsTheOthersAreEnded() {
    var rig = Rig()
    rig.add("lead", leader: true, batch: true)
    rig.add("log")
    rig.handle(.begin)
    rig.run("lead")
    rig.run("log")
    rig.exit("lead", 0)
    #expect(rig.phase("log") == .killing && rig.types("log").contains("Leader Task Dead"))
  }

  @Test func aPrestartLeaderDoesNotSucceedForWorkThatNeverStarted() {
    var rig = Rig()
    rig.add("init", .prestart, leader: true, batch: true)
    rig.add("work", batch: true)
    rig.handle(.begin)
    rig.run("init")
    rig.exit("init", 0)
    #expect(rig.machine.endCause == .failed && rig.types("work") == ["Setup Failure"])
  }

  @Test func onStopTheLeaderGoesFirst() {
    var rig = Rig()
    rig.add("log")
    rig.add("lead", leader: true)
    rig.handle(.begin)
    rig.run("log")
    rig.run("lead")
    rig.handle(.stop)
    #expect(rig.phase("lead") == .killing && rig.phase("log") == .running)
    rig.exit("lead", 0)
    #expect(rig.phase("log") == .killing)
  }

  @Test func anUnrecoverableStartFailureIsNotTriedAgain() {
    var rig = Rig()
    rig.add("t")
    rig.handle(.begin)
    rig.handle(.task("t", .setUp))
    rig.handle(.task("t", .startFailed(DriverError(.commandNotFound, "no /bin/x"))))
    #expect(rig.types("t") == ["Task Setup", "Driver Failure", "Not Restarting"])
    #expect(rig.machine.status.status == .failed)
  }

  @Test func aRecoverableStartFailureIsTriedAgainPerPolicy() {
    var rig = Rig()
    rig.add("t")
    rig.handle(.begin)
    rig.handle(.task("t", .setUp))
    rig.handle(.task("t", .startFailed(DriverError(.system, "EAGAIN"))))
    #expect(rig.phase("t") == .backingOff)
  }

  @Test func aUsersRestartDoesNotCountAgainstThePolicy() {
    var rig = Rig()
    rig.add("t")
    rig.handle(.begin)
    rig.run("t")
    rig.handle(.restart(tasks: ["t"], all: false, reason: "User requested task to restart"))
    #expect(rig.phase("t") == .killing)
    rig.exit("t", 0)
    #expect(rig.phase("t") == .settingUp)
    #expect(rig.machine.members["t"]?.machine.tracker.count == 0)
    rig.now = rig.now + .seconds(3)
    rig.run("t")
    #expect(rig.machine.status.status == .running)
    #expect(rig.types("t").contains("Restart Signaled") && !rig.types("t").contains("Killing"))
    #expect(rig.machine.members["t"]?.machine.state.startedAt == rig.now.wall, "the latest start is told")
  }

  @Test func aRestartOfAllTasksKeepsTheirOrder() {
    var rig = Rig()
    rig.add("migrate", .prestart)
    rig.add("web")
    rig.add("seed", .poststart, batch: true)
    rig.add("clean", .poststop)
    rig.handle(.begin)
    for name in ["migrate", "web", "seed"] {
      rig.run(name)
      if name != "web" { rig.exit(name, 0) }
    }

    rig.handle(.restart(tasks: rig.machine.order, all: true, reason: "asked"))
    #expect(rig.machine.order.map(rig.phase) == [.waiting, .killing, .waiting, .waiting])

    rig.exit("web", 0)
    #expect(rig.machine.order.map(rig.phase) == [.settingUp, .waiting, .waiting, .waiting])
    #expect(rig.machine.status.status == .running)

    rig.run("migrate")
    rig.exit("migrate", 0)
    #expect(rig.machine.order.map(rig.phase) == [.dead, .settingUp, .waiting, .waiting])

    rig.run("web")
    #expect(rig.machine.order.map(rig.phase) == [.dead, .running, .settingUp, .waiting])
  }

  @Test func aRestartOfAllTasksEndsTheDelayAfterACrash() {
    var rig = Rig()
    rig.add("web")
    rig.add("clean", .poststop)
    rig.handle(.begin)
    rig.run("web")
    rig.exit("web", 1)
    #expect(rig.phase("web") == .backingOff)

    rig.handle(.restart(tasks: rig.machine.order, all: true, reason: "asked"))
    #expect(rig.machine.order.map(rig.phase) == [.settingUp, .waiting])
  }

  /// A service of the group outlives the restarts of its tasks; one of a task does not.
  @Test func theGroupsServicesStayWhileTasksStartAgain() {
    var rig = Rig()
    rig.add("t")
    rig.add("u")
    rig.handle(.begin)
    #expect(!rig.machine.offers(""))
    rig.run("t")
    #expect(rig.machine.offers("") && rig.machine.offers("t") && !rig.machine.offers("u"))
    rig.handle(.restart(tasks: ["t"], all: false, reason: "r"))
    #expect(rig.machine.offers("") && !rig.machine.serves("t"))
    rig.exit("t", 0)
    #expect(rig.machine.offers("") && !rig.machine.serves(""))
    rig.run("t")
    rig.exit("t", 1)
    #expect(rig.phase("t") == .backingOff && rig.machine.offers(""))
    rig.handle(.stop)
    #expect(!rig.machine.offers(""))
  }

  @Test func stopDuringAUsersRestartEndsTheTask() {
    var rig = Rig()
    rig.add("t")
    rig.handle(.begin)
    rig.run("t")
    rig.handle(.restart(tasks: ["t"], all: false, reason: "r"))
    rig.handle(.stop)
    rig.exit("t", 0)
    #expect(rig.phase("t") == .dead && rig.effects.contains(.finished))
  }

  @Test func atMostTenEventsAreKept() {
    var rig = Rig()
    rig.add("t", attempts: 100)
    rig.handle(.begin)
    for _ in 0..<10 {
      rig.run("t")
      rig.exit("t", 1)
      rig.handle(.timer(.task("t", .restart)))
    }
    #expect(rig.types("t").count == 10 && rig.machine.members["t"]?.machine.state.restarts == 10)
  }

  /// Whatever phase the stored state says, and whatever the supervisor knows, the machine goes on without a second start.
  @Test(arguments: TaskMachine.Phase.allCases)
  func aTaskFoundRunningIsNeverStartedAgain(phase: TaskMachine.Phase) {
    var rig = Rig()
    rig.add("t")
    rig.machine.members["t"]?.machine.phase = phase
    rig.machine.members["t"]?.machine.attempt = 1
    rig.handle(.task("t", .recovered(.running, attempt: 1)))
    #expect(
      !rig.effects.contains(.task("t", .start(attempt: 1))) && !rig.effects.contains(.task("t", .start(attempt: 2))))
    #expect(!rig.effects.contains(.task("t", .setUp)))
  }

  @Test func anExitThatHappenedWhileTheAgentWasAwayIsDealtWith() {
    var rig = Rig()
    rig.add("t", batch: true)
    rig.machine.members["t"]?.machine.phase = .running
    rig.machine.members["t"]?.machine.attempt = 1
    rig.handle(.task("t", .recovered(.exited(TaskOutcome(code: 0, time: rig.now.wall)), attempt: 1)))
    #expect(rig.machine.status.status == .complete && rig.effects.contains(.finished))
  }

  @Test func aTaskLostInARebootStartsAgain() {
    var rig = Rig()
    rig.add("t")
    rig.machine.members["t"]?.machine.phase = .running
    rig.machine.members["t"]?.machine.attempt = 4
    rig.handle(.task("t", .recovered(.unknown, attempt: 0)))
    #expect(rig.effects == [.task("t", .setUp)])
    rig.handle(.task("t", .setUp))
    #expect(rig.effects == [.task("t", .start(attempt: 5))])
  }

  // MARK: - Deployment health

  private func watched() -> Rig {
    var rig = Rig()
    rig.add("t")
    rig.handle(.watchHealth(HealthWatch(minimumHealthyTime: .seconds(10), deadline: rig.now.steady + .seconds(60))))
    rig.handle(.begin)
    return rig
  }

  @Test func healthyAfterTheMinimumTime() {
    var rig = watched()
    rig.run("t")
    #expect(rig.effects.contains(.setTimer(.minimumHealthyTime, after: .seconds(10))))
    rig.now = rig.now + .seconds(9)
    rig.handle(.timer(.minimumHealthyTime))
    #expect(rig.machine.health?.verdict == nil)
    rig.now = rig.now + .seconds(1)
    rig.handle(.timer(.minimumHealthyTime))
    #expect(rig.machine.health?.verdict == true)
  }

  @Test(arguments: [0, 5]) func aPoststartTaskCountsUntilItHasSucceeded(status: Int) {
    var rig = Rig()
    rig.add("t")
    rig.add("warm", .poststart, batch: true)
    rig.handle(.watchHealth(HealthWatch(minimumHealthyTime: .seconds(1), deadline: rig.now.steady + .seconds(60))))
    rig.handle(.begin)
    rig.run("t")
    rig.run("warm")
    rig.exit("warm", status)
    rig.now = rig.now + .seconds(2)
    rig.handle(.timer(.minimumHealthyTime))
    #expect((rig.machine.health?.verdict == true) == (status == 0))
  }

  /// The new version runs and its checks fail: it must not take the place of the old one.
  @Test func checksThatFailHoldTheHealthBack() {
    var rig = watched()
    rig.handle(.checks(pass: false))
    rig.run("t")
    rig.now = rig.now + .seconds(20)
    rig.handle(.checks(pass: true))
    #expect(rig.machine.health?.verdict == nil)
    #expect(rig.effects.contains(.setTimer(.minimumHealthyTime, after: .seconds(10))))
    // A flap begins the time anew.
    rig.now = rig.now + .seconds(9)
    rig.handle(.checks(pass: false))
    rig.now = rig.now + .seconds(5)
    rig.handle(.checks(pass: true))
    rig.now = rig.now + .seconds(9)
    rig.handle(.timer(.minimumHealthyTime))
    #expect(rig.machine.health?.verdict == nil)
    rig.handle(.checks(pass: false))
    rig.now = rig.now + .seconds(60)
    rig.handle(.timer(.healthyDeadline))
    #expect(rig.machine.health?.verdict == false)
    #expect(rig.texts("t").last == "Services not healthy by deadline")
  }

  @Test func withTaskStatesAloneChecksDoNotCount() {
    var rig = Rig()
    rig.add("t")
    let deadline = rig.now.steady + .seconds(60)
    rig.handle(.watchHealth(HealthWatch(minimumHealthyTime: .zero, deadline: deadline, needsChecks: false)))
    rig.handle(.checks(pass: false))
    rig.handle(.begin)
    rig.run("t")
    #expect(rig.machine.health?.verdict == true)
  }

  /// `check_restart`: as if the task had failed, so its restart policy bounds how often.
  @Test func anUnhealthyTaskStartsAgainByItsPolicy() {
    var rig = Rig()
    rig.add("t", attempts: 1)
    rig.handle(.begin)
    rig.run("t")
    #expect(rig.machine.serves("t") && rig.machine.serves(""))
    rig.handle(.task("t", .unhealthy(reason: "healthcheck: check \"c\" unhealthy")))
    #expect(rig.phase("t") == .killing && !rig.machine.serves("t") && !rig.machine.serves(""))
    // A second check that says so changes nothing.
    rig.handle(.task("t", .unhealthy(reason: "again")))
    rig.exit("t", 0)
    #expect(rig.effects.contains(.task("t", .setTimer(.restart, after: .seconds(4)))))
    #expect(rig.texts("t").contains("healthcheck: check \"c\" unhealthy") && !rig.texts("t").contains("again"))
    rig.handle(.timer(.task("t", .restart)))
    rig.run("t")
    rig.handle(.task("t", .unhealthy(reason: "healthcheck: check \"c\" unhealthy")))
    rig.exit("t", 0)
    #expect(rig.phase("t") == .dead && rig.machine.status.status == .failed)
  }

  @Test func aJumpOfTheWallClockDecidesNothing() {
    var rig = watched()
    rig.run("t")
    rig.now.wall = rig.now.wall + .hours(5)
    rig.handle(.timer(.minimumHealthyTime))
    #expect(rig.machine.health?.verdict == nil)
    rig.now.wall = rig.now.wall + .hours(-9)
    rig.now.steady = rig.now.steady + .seconds(10)
    rig.handle(.timer(.minimumHealthyTime))
    #expect(rig.machine.health?.verdict == true)
  }

  /// What the supervisor has is older than what was stored: the start that was about to happen still has to.
  @Test func anOlderAttemptDoesNotStandForTheOneThatWasToBegin() {
    var rig = Rig()
    rig.add("t", batch: true)
    rig.machine.members["t"]?.machine.phase = .starting
    rig.machine.members["t"]?.machine.attempt = 3
    rig.handle(.task("t", .recovered(.exited(TaskOutcome(code: 1, time: rig.now.wall)), attempt: 2)))
    #expect(rig.effects == [.task("t", .destroy), .task("t", .setUp)])
    rig.handle(.task("t", .setUp))
    #expect(rig.effects == [.task("t", .start(attempt: 3))])
  }

  @Test func anEndThatWasDealtWithIsNotCountedTwice() {
    var rig = Rig()
    rig.add("t")
    rig.machine.members["t"]?.machine.phase = .backingOff
    rig.machine.members["t"]?.machine.attempt = 1
    rig.machine.members["t"]?.machine.state.restarts = 1
    rig.handle(.task("t", .recovered(.exited(TaskOutcome(code: 1, time: rig.now.wall)), attempt: 1)))
    #expect(rig.effects == [.task("t", .destroy), .task("t", .setUp)])
    #expect(rig.machine.members["t"]?.machine.state.restarts == 1)
  }

  /// An agent that is killed again and again must not make of a delay of its tasks' restarts none.
  @Test(arguments: [RecoveredTask.unknown, .exited(TaskOutcome(code: 1, time: Timestamp(nanoseconds: 1)))])
  func theRestOfADelayIsWaitedForByTheNextAgent(_ found: RecoveredTask) {
    var rig = Rig()
    rig.add("t")
    rig.machine.members["t"]?.machine.phase = .backingOff
    rig.machine.members["t"]?.machine.attempt = 1
    rig.machine.members["t"]?.machine.backOffSince = rig.now.steady
    rig.machine.members["t"]?.machine.backOffDelay = .seconds(15)
    var rebooted = rig
    rig.now.steady = rig.now.steady + .seconds(5)
    rig.handle(.task("t", .recovered(found, attempt: 1)))
    #expect(rig.effects.last == .task("t", .setTimer(.restart, after: .seconds(10))))
    rebooted.now.steady = Timestamp(nanoseconds: 1)
    rebooted.handle(.task("t", .recovered(found, attempt: 1)))
    #expect(rebooted.effects.last == .task("t", .setUp))
  }

  @Test func aRestartBeginsTheMinimumTimeAnew() {
    var rig = watched()
    rig.run("t")
    rig.now = rig.now + .seconds(8)
    rig.exit("t", 1)
    rig.handle(.timer(.task("t", .restart)))
    rig.run("t")
    rig.now = rig.now + .seconds(8)
    rig.handle(.timer(.minimumHealthyTime))
    #expect(rig.machine.health?.verdict == nil)
  }

  @Test func unhealthyAtTheDeadlineAndWhenATaskFails() {
    var late = watched()
    late.now = late.now + .seconds(60)
    late.handle(.timer(.healthyDeadline))
    #expect(late.machine.health?.verdict == false && late.types("t").contains("Alloc Unhealthy"))

    var failed = watched()
    failed.handle(.task("t", .setUp))
    failed.handle(.task("t", .startFailed(DriverError(.configuration, "bad"))))
    #expect(failed.machine.health?.verdict == false)
  }
}

@Suite struct EndCauseTests {
  private func running(shutdownDelay: Nanoseconds = .zero) -> Rig {
    var rig: Rig = .init()
    rig.add("work", batch: true, attempts: 0, shutdownDelay: shutdownDelay)
    rig.handle(.begin)
    rig.run("work")
    return rig
  }

  @Test(arguments: [(0, EndCause.succeeded), (1, .failed)])
  func aLaterStopChangesNothing(code: Int, cause: EndCause) {
    var rig: Rig = running()
    #expect(rig.machine.endCause == nil)
    rig.exit("work", code)
    rig.handle(.stop)
    #expect(rig.machine.report(for: Allocation()).endCause == cause)
  }

  @Test func aCleanShutdownIsNoSuccess() {
    var rig: Rig = running()
    rig.handle(.stop)
    rig.machine.members["work"]?.machine.noteExit()
    rig.exit("work", 0)

    var record: Allocation = .init()
    let byItsNode: AllocationClientUpdate = rig.machine.report(for: record)
    #expect(byItsNode.clientStatus == .lost && byItsNode.endCause == .interrupted)

    record.desiredStatus = .stop
    let byTheServers: AllocationClientUpdate = rig.machine.report(for: record)
    #expect(byTheServers.clientStatus == .complete && byTheServers.endCause == .stopped)
  }

  @Test func workThatEndsBeforeItsSignalHasSucceeded() throws {
    var rig: Rig = running(shutdownDelay: .seconds(5))
    rig.handle(.stop)
    let exit: AllocationMachine.Input = .task("work", .exited(TaskOutcome(code: 0, signal: 0, time: rig.now.wall)))
    #expect(rig.machine.runs(endedBy: exit, now: rig.now.wall).map(\.outcome) == ["succeeded"])
    rig.handle(exit)
    #expect(rig.machine.endCause == .succeeded)

    let task: TaskMachine = try #require(rig.machine.members["work"]).machine
    var restored: TaskMachine = .init(settings: task.settings, tracker: task.tracker)
    let stored: [UInt8] = Binary.encode(TaskLocalState(task))
    try Binary.decode(TaskLocalState.self, from: stored).restore(&restored, state: task.state)
    #expect(restored.hasSucceeded)
  }

  @Test func workThatEndedWhileNoAgentRanHasSucceeded() {
    var rig: Rig = running()
    rig.machine.members["work"]?.machine.noteExit()
    rig.handle(.stop)
    rig.exit("work", 0)
    #expect(rig.machine.endCause == .succeeded)
  }

  @Test func aTimeLimitIsNoSuccess() {
    var rig: Rig = running()
    rig.handle(.outOfTime(limit: .seconds(1)))
    rig.exit("work", 0)
    #expect(rig.machine.endCause == .timedOut)
  }

  @Test(arguments: [false, true]) func onlyALeaderSucceedsForTheOtherTasks(isLeader: Bool) {
    var rig: Rig = .init()
    rig.add("first", leader: isLeader, batch: true)
    rig.add("second", batch: true)
    rig.handle(.begin)
    rig.run("first")
    rig.run("second")

    rig.exit("first", 0)
    rig.handle(.stop)
    rig.exit("second", 0)
    #expect(rig.machine.endCause == (isLeader ? .succeeded : .stopped))
  }
}

@Suite struct DeviceFailureTests {
  @Test(arguments: [0, 1]) func theTaskIsInterruptedHoweverItExits(code: Int) {
    var rig = Rig()
    rig.add("launcher", leader: true, batch: true)
    rig.add("train", batch: true, attempts: 0)
    rig.handle(.begin)
    for name in ["launcher", "train"] { rig.run(name) }

    rig.handle(.deviceFailed(task: "train", problem: "lost"))
    #expect(!rig.machine.serves(""))
    for name in ["train", "launcher"] { rig.exit(name, code) }

    var record = Allocation()
    record.desiredStatus = .run
    #expect(rig.machine.report(for: record).endCause == .interrupted)
  }

  @Test func workThatWasDoneStaysDone() {
    var rig = Rig()
    rig.add("train", batch: true)
    rig.handle(.begin)
    rig.run("train")
    rig.machine.members["train"]?.machine.noteExit()

    rig.handle(.deviceFailed(task: "train", problem: "lost"))
    rig.exit("train", 0)
    #expect(rig.machine.endCause == .succeeded)
  }

  @Test(arguments: [true, false]) func aPoststopTaskFailsOnlyFinishedWork(isFinished: Bool) {
    var rig = Rig()
    rig.add("train", batch: true)
    rig.add("export", .poststop)
    rig.handle(.begin)
    rig.run("train")
    if !isFinished { rig.handle(.deviceFailed(task: "train", problem: "lost")) }
    rig.exit("train", 0)

    rig.handle(.deviceFailed(task: "export", problem: "lost"))
    rig.handle(.task("export", .setUp))
    #expect(rig.machine.endCause == (isFinished ? .failed : .stopped))
  }
}
