import Codec
import DriverValues
import Model
import Testing

@testable import Lifecycle

/// An allocation that was restarted on request says so until it has proven itself again.
@Suite struct VerificationTests {
  private var machine = AllocationMachine()

  private func moment(_ seconds: Int64) -> Moment {
    Moment(
      wall: Timestamp(nanoseconds: 1 << 60) + .seconds(seconds),
      steady: Timestamp(nanoseconds: 1 << 40) + .seconds(seconds))
  }

  private mutating func isVerifying(after inputs: AllocationMachine.Input..., at seconds: Int64) -> Bool {
    for input in inputs { _ = machine.handle(input, now: moment(seconds), random: 0) }
    return machine.report(for: Allocation()).condition.isVerifying
  }

  /// The old process takes 20 s to stop, and the new one has just started.
  private mutating func restart() -> Bool {
    let tracker = RestartTracker(policy: RestartTracker.Policy(), successEnds: false)
    machine.add(
      "web", stage: .main, isLeader: false, machine: TaskMachine(settings: TaskMachine.Settings(), tracker: tracker))
    let before = isVerifying(after: .begin, .task("web", .setUp), .task("web", .started), at: 0)

    let watch = HealthWatch(minimumHealthyTime: .seconds(10), deadline: moment(60).steady)
    _ = isVerifying(after: .restart(tasks: ["web"], all: false, reason: "asked"), .verify(watch), at: 0)
    let whileStopping = isVerifying(after: .checks(pass: true), at: 15)

    let exit = TaskOutcome(code: 0, signal: 0, time: moment(20).wall)
    let afterStart = isVerifying(
      after: .task("web", .exited(exit)), .timer(.task("web", .restart)), .task("web", .setUp), .task("web", .started),
      at: 20)
    return !before && whileStopping && afterStart
  }

  @Test mutating func itEndsWhenTheNewProcessHasBeenHealthyForLongEnough() {
    let states = [
      restart(), isVerifying(after: .timer(.verification), at: 29), isVerifying(after: .timer(.verification), at: 30),
    ]
    #expect(states == [true, true, false])
  }

  @Test mutating func aFailingCheckKeepsItUpUntilTheDeadline() {
    let states = [
      restart(), isVerifying(after: .checks(pass: false), at: 25), isVerifying(after: .timer(.verification), at: 59),
      isVerifying(after: .timer(.verification), at: 60),
    ]
    #expect(states == [true, true, true, false])
  }
}
