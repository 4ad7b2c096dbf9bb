import Codec
import Drivers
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

  @Test mutating func anEndThatWasHandledBeforeIsNotRecordedAgain() {
    machine.phase = .backingOff
    #expect(outcome(code: 1) == nil)
  }
}
