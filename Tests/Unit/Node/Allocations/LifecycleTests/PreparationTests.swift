import Codec
import Model
import Testing

@testable import Lifecycle

@Suite struct PreparationTests {
  private var machine = AllocationMachine()
  private let now = Moment(wall: Timestamp(nanoseconds: 1 << 60), steady: Timestamp(nanoseconds: 1 << 40))
  private let refused = TaskEvent.artifactFailure("refused", at: .zeroValue)
  private let deadline = AllocationMachine.Timer.preparationDeadline(.seconds(30))

  init() {
    var policy = RestartTracker.Policy()
    policy.attempts = 1
    policy.delay = .seconds(4)

    for (name, stage) in [("a", AllocationMachine.Stage.main), ("b", .main), ("clean", .poststop)] {
      var settings = TaskMachine.Settings()
      settings.name = name
      let task = TaskMachine(settings: settings, tracker: RestartTracker(policy: policy, successEnds: false))
      machine.add(name, stage: stage, isLeader: false, machine: task)
    }
    machine.isStandby = true

    let effects = handle(.prepare(within: .seconds(30)))
    #expect(effects == [.task("a", .prepare), .task("b", .prepare), .setTimer(deadline, after: .seconds(30))])
  }

  @discardableResult private mutating func handle(_ input: AllocationMachine.Input) -> [AllocationMachine.Effect] {
    machine.handle(input, now: now, random: 0)
  }

  @discardableResult private mutating func fail(_ name: String, forNow: Bool = true) -> [AllocationMachine.Effect] {
    handle(.task(name, .preparation(.failed(refused, isTemporary: forNow))))
  }

  private var phases: [TaskMachine.Phase?] { machine.order.map { machine.members[$0]?.machine.phase } }
  private var report: AllocationClientUpdate { machine.report(for: Allocation()) }

  @Test mutating func aStandbyIsReadyWhenAllTasksAreAndStartsOnlyAfterItsRelease() {
    handle(.task("a", .preparation(.ready)))
    #expect(report.condition.preparation != .ready && report.clientDescription == "Preparing task \"b\"")

    handle(.task("b", .preparation(.ready)))
    #expect(report.condition.preparation == .ready && phases == [.prepared, .prepared, .waiting])
    #expect(handle(.timer(deadline)).isEmpty && !machine.finished)

    #expect(handle(.release) == [.released])
    #expect(handle(.begin) == [.task("a", .setUp), .task("b", .setUp)])
  }

  @Test mutating func aFailureIsRetriedAsTheRestartPolicySaysWithoutUsingItUp() {
    #expect(fail("a") == [.task("a", .setTimer(.restart, after: .seconds(4)))])
    #expect(handle(.timer(.task("a", .restart))) == [.task("a", .prepare)])
    #expect(machine.members["a"]?.machine.tracker.count == 0)

    let again = AllocationMachine.Input.task("a", .preparation(.failed(refused, isTemporary: true)))
    #expect(machine.failedPreparation(endedBy: again, now: now)?.task == "a")
    #expect(fail("a").contains(.task("b", .cancelSetUp)))
    #expect(phases == [.dead, .dead, .dead] && machine.endCause == .preparationFailed)
  }

  @Test mutating func aMistakeIsNotRetried() { #expect(fail("a", forNow: false).contains(.finished)) }

  @Test mutating func theDeadlineNamesTheStep() {
    handle(.task("a", .preparation(.ready)))
    handle(.task("b", .report(.downloadingArtifacts(at: now.wall))))
    handle(.timer(deadline))

    #expect(machine.endCause == .preparationFailed)
    #expect(
      machine.members["b"]?.machine.state.events.last?.displayMessage
        == "not prepared within the healthy_deadline of 30s: Client is downloading artifacts")
  }

  @Test mutating func aReleaseWaitsForADownloadButNotForARetry() {
    fail("a")
    #expect(handle(.release) == [.task("a", .cancelTimers)])
    #expect(handle(.timer(deadline)) == [.task("b", .cancelSetUp)])
    #expect(fail("b", forNow: false) == [.released])
    #expect(phases == [.waiting, .waiting, .waiting] && !machine.isStandby)
  }

  @Test mutating func aStoppedStandbyRunsNoTaskAndIsNotReleased() {
    handle(.task("a", .preparation(.ready)))
    handle(.release)
    let effects = handle(.stop)
    #expect(effects.contains(.finished) && !effects.contains(.released) && phases == [.dead, .dead, .dead])
  }

  @Test mutating func theNextAgentPreparesAgain() throws {
    handle(.task("a", .preparation(.ready)))
    for name in ["a", "b"] {
      #expect(TaskLocalState(try #require(machine.members[name]?.machine)).phase == "waiting")
    }
  }
}
