import Codec
import DriverValues
import Model
import Testing

@testable import Lifecycle

@Suite struct CheckpointNoticeTests {
  private let now = Moment(wall: Timestamp(nanoseconds: 1 << 60), steady: Timestamp(nanoseconds: 1 << 40))
  private let notice = AllocationMachine.Effect.task("train", .setTimer(.shutdownDelay, after: .minutes(2)))

  private func makeMachine(isSuspended: Bool = false) -> AllocationMachine {
    var machine = AllocationMachine()
    for (name, stage) in [("logs", AllocationMachine.Stage.prestartSidecar), ("train", .main)] {
      var settings = TaskMachine.Settings()
      if stage == .main {
        settings.checkpoint = CheckpointNotice(signal: "SIGUSR1", duration: .minutes(2), isSuspended: isSuspended)
      }
      let tracker = RestartTracker(policy: RestartTracker.Policy(), successEnds: stage == .main)
      machine.add(name, stage: stage, isLeader: false, machine: TaskMachine(settings: settings, tracker: tracker))
    }
    return machine
  }

  @discardableResult
  private func send(_ inputs: AllocationMachine.Input..., to machine: inout AllocationMachine)
    -> [AllocationMachine.Effect]
  {
    inputs.flatMap { machine.handle($0, now: now, random: 0) }
  }

  private func running(isSuspended: Bool = false) -> AllocationMachine {
    var machine = makeMachine(isSuspended: isSuspended)
    send(.begin, to: &machine)
    for name in machine.order { send(.task(name, .setUp), .task(name, .started), to: &machine) }
    return machine
  }

  @Test(arguments: [true, false], [0, 1]) func anExitAfterTheWarningIsNoResult(isSuspended: Bool, code: Int) {
    var machine = running(isSuspended: isSuspended)
    let effects = send(isSuspended ? .stop : .outOfTime(limit: .hours(1)), to: &machine)
    #expect(effects == [.task("train", .signal("SIGUSR1")), notice], "the sidecar keeps running")

    let exit = TaskOutcome(code: code, signal: 0, time: now.wall)
    #expect(send(.task("train", .exited(exit)), to: &machine).contains(.task("logs", .signal("SIGINT"))))
    send(.task("logs", .exited(exit)), to: &machine)
    #expect(machine.endCause == (isSuspended ? .stopped : .timedOut))
  }

  @Test func theKillSignalFollowsTheNoticeAlsoUnderTheNextAgent() throws {
    var machine = running()
    send(.outOfTime(limit: .hours(1)), to: &machine)

    var next = makeMachine()
    next.ranOutOfTime = true
    for (name, member) in machine.members {
      var task = try #require(next.members[name]?.machine)
      TaskLocalState(member.machine).restore(&task, state: member.machine.state)
      next.members[name]?.machine = task
    }
    #expect(send(.task("train", .recovered(.running, attempt: 1)), to: &next) == [notice])
    #expect(send(.timer(.task("train", .shutdownDelay)), to: &next).first == .task("train", .signal("SIGINT")))
  }

  @Test func otherStopsGiveNoNotice() {
    for input in [AllocationMachine.Input.stop, .restart(tasks: ["train"], all: false, reason: "asked")] {
      var machine = running()
      #expect(send(input, to: &machine).first == .task("train", .signal("SIGINT")))
    }
  }

  @Test func theMainTasksOfALeaderWaitForItsWorkers() {
    var machine = makeMachine()
    machine.awaitsWorkers = true
    #expect(
      !send(.begin, .task("logs", .setUp), .task("logs", .started), to: &machine).contains(.task("train", .setUp)))
    #expect(send(.workersRun, to: &machine) == [.task("train", .setUp)])
  }
}
