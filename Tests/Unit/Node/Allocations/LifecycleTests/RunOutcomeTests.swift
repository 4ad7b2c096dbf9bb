import Codec
import DriverValues
import Model
import Testing

@testable import Lifecycle

@Suite struct RunOutcomeTests {
  private let time = Timestamp(nanoseconds: 5)
  private var machine = TaskMachine(
    settings: TaskMachine.Settings(), tracker: RestartTracker(policy: RestartTracker.Policy(), successEnds: true))

  init() { machine.phase = .running }

  private func outcome(code: Int, outOfMemory: Bool = false, wasHostShort: Bool = false) -> String? {
    var exit = TaskOutcome(code: code, outOfMemory: outOfMemory, time: time)
    exit.usage.wasHostShortOfMemory = wasHostShort
    return machine.run(endedBy: .exited(exit), now: time)?.outcome
  }

  @Test func theTasksOwnLimitIsToldFromTheHosts() {
    #expect(outcome(code: 137, outOfMemory: true) == "memory-limit")
    #expect(outcome(code: 137, outOfMemory: true, wasHostShort: true) == "host-memory")
    #expect(outcome(code: 137) == "failed" && outcome(code: 0) == "succeeded")
  }

  @Test mutating func aKillIsAFailureOnlyForAFault() {
    machine.killAsked = true
    #expect(outcome(code: 130) == "stopped")
    machine.killFails = true
    #expect(outcome(code: 0) == "failed")
  }

  @Test(arguments: [0, 1]) mutating func theRestartPolicyDecidesAfterALostRun(attempts: Int) {
    machine.tracker.policy.attempts = attempts
    let lost = TaskMachine.Input.recovered(.unknown, attempt: 0)
    #expect(machine.run(endedBy: lost, now: time)?.outcome == "unknown")
    _ = machine.handle(lost, now: Moment(wall: time, steady: time), random: 0)
    #expect(machine.phase == (attempts == 0 ? .dead : .backingOff) && machine.hasFailed == (attempts == 0))
    #expect(machine.state.events.first?.details["exit_code"] == "-1")
  }

  @Test(arguments: [0, 1]) mutating func aStartCountsAsARunIfTheDriverKnowsOfIt(knownAttempt: Int) {
    (machine.phase, machine.attempt, machine.tracker.policy.attempts) = (.starting, 1, 0)
    _ = machine.handle(.recovered(.unknown, attempt: knownAttempt), now: Moment(wall: time, steady: time), random: 0)
    #expect(machine.phase == (knownAttempt == 0 ? .settingUp : .dead))
  }

  @Test mutating func anEndThatWasHandledBeforeIsNotRecordedAgain() {
    machine.phase = .backingOff
    #expect(outcome(code: 1) == nil)
  }
}
