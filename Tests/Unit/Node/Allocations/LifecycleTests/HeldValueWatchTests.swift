import Codec
import Model
import Testing

@testable import Lifecycle

@Suite struct HeldValueWatchTests {
  private var watch = HeldValueWatch()

  private func moment(_ second: Int64) -> Moment { Moment(wall: .zeroValue, steady: .zeroValue + .seconds(second)) }

  /// With the defaults: healthy after 10 s, and a deadline of 300 s.
  private mutating func look(at second: Int64, runs: Bool = true, works: Bool = false, hasFailed: Bool = false) -> Bool
  {
    watch.look(runs: runs, works: works, hasFailed: hasFailed, update: nil, now: moment(second))
    return watch.hasStoppedWorking(at: moment(second))
  }

  @Test mutating func checksMustFailForAWhile() {
    let verdicts = [
      look(at: 0, works: true), look(at: 20), look(at: 29), look(at: 30, works: true), look(at: 31), look(at: 41),
    ]
    #expect(verdicts == [false, false, false, false, false, true])
  }

  @Test mutating func oneCrashSaysNothingButAFailedRestartDoes() {
    let verdicts = [
      look(at: 0, works: true), look(at: 20, runs: false, hasFailed: true), look(at: 500, runs: false),
      look(at: 501, works: true), look(at: 502, runs: false, hasFailed: true),
    ]
    #expect(verdicts == [false, false, false, false, true])
  }

  @Test mutating func aSlowStartHasTheWholeDeadline() {
    let verdicts = [look(at: 0), look(at: 299), look(at: 300)]
    #expect(verdicts == [false, false, true])
  }

  @Test mutating func triesComeEverMoreRarely() {
    watch.valuesChanged(isRetry: true, now: moment(0))
    watch.valuesChanged(isRetry: true, now: moment(1))
    #expect(!watch.isOnTrial(at: moment(20)) && watch.isOnTrial(at: moment(21)))

    let verdicts = [look(at: 2, runs: false, hasFailed: true), look(at: 21, runs: false)]
    #expect(verdicts == [false, true])
  }

  @Test func aHaltedChangeIsTakenOnlyWhenTheOldValueHasStoppedWorking() {
    let change = [SourceChange(template: "t", source: "s", mark: 1)]
    var turn = TemplateTurn()
    turn.avoid(change)
    turn.hold(change, splay: .seconds(5), now: moment(0))

    var situation = TemplateTurn.Situation()
    situation.restart = .byUser
    let whileItWorks = turn.takes(in: situation, now: moment(0))
    situation.hasStoppedWorking = true
    let afterwards = turn.takes(in: situation, now: moment(1))

    #expect(!whileItWorks && afterwards && turn.isRetry && turn.status.phase == .trying)

    var stillDown = turn
    let returns = stillDown.becameUnhealthy("too late", canRevert: true, works: false)
    #expect(returns && stillDown.status.phase == .reverting)

    let leavesWorkingValue = turn.becameUnhealthy("too late", canRevert: true, works: true)
    #expect(!leavesWorkingValue && turn.status.phase == .broken)
  }
}
