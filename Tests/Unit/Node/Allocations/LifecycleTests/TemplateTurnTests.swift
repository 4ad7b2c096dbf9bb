import Codec
import Model
import Testing

@testable import Lifecycle

@Suite struct TemplateTurnTests {
  private var turn = TemplateTurn()
  private var now = Moment(wall: Timestamp(nanoseconds: 1 << 50), steady: Timestamp(nanoseconds: 1))

  private mutating func hold(_ mark: Int) {
    turn.hold([SourceChange(template: "t", source: "s", mark: mark)], splay: .seconds(1), now: now)
    now = now + .seconds(1)
    _ = takes()
  }

  private func order(_ verdict: TemplateOrder.Verdict) -> TemplateOrder {
    var order = TemplateOrder()
    (order.request, order.verdict, order.changes) = (turn.status.request, verdict, turn.status.waiting)
    return order
  }

  private mutating func takes(
    _ order: TemplateOrder? = nil, isAlone: Bool = false, restart: TemplateTurn.Restart? = nil
  ) -> Bool {
    var situation = TemplateTurn.Situation()
    (situation.order, situation.isAlone, situation.restart) = (order, isAlone, restart)
    return turn.takes(in: situation, now: now)
  }

  @Test(arguments: TemplateOrder.Verdict.allCases)
  func everyVerdictSurvivesTheWire(verdict: TemplateOrder.Verdict) throws {
    #expect(try Binary.decode(TemplateOrder.self, from: Binary.encode(order(verdict))).verdict == verdict)
  }

  @Test mutating func aTurnCountsOnlyForTheValueThatItWasAskedFor() {
    hold(1)
    let stale = order(.take)
    hold(2)
    let answers = [takes(stale), takes(restart: .afterFailure), takes(order(.take))]
    #expect(answers == [false, false, true] && turn.status.phase == .trying && turn.status.taken.map(\.mark) == [2])
  }

  @Test(arguments: [true, false]) mutating func aFailedAllocationTakesNoTurn(hasFailed: Bool) {
    hold(1)
    var situation = TemplateTurn.Situation()
    situation.order = order(.take)
    situation.hasFailedTask = hasFailed

    let takes = turn.takes(in: situation, now: now)
    _ = turn.becameUnhealthy("it exited", canRevert: false)
    #expect(takes == !hasFailed && turn.status.failed.isEmpty == hasFailed)
  }

  @Test mutating func aloneItTakesAnyValueButAHaltedOne() {
    hold(1)
    let halt = order(.halt)
    var answers = [takes(halt, isAlone: true), takes(halt, restart: .byUser)]
    hold(2)
    answers.append(takes(halt, isAlone: true))
    #expect(answers == [false, false, true])
  }

  @Test(arguments: [true, false])
  mutating func onlyGettingHealthyWithAValueClearsIt(reverts: Bool) {
    hold(1)
    _ = takes(order(.take))
    let answer = turn.becameUnhealthy("exited", canRevert: reverts)
    #expect(answer == reverts && turn.status.phase == (reverts ? .reverting : .broken))
    turn.becameHealthy()
    #expect(turn.status.failed.map(\.mark) == (reverts ? [1] : []))
  }

  @Test(arguments: [true, false]) mutating func aValueThatNeverWorkedFailsWithItsSuccessor(hasWorked: Bool) {
    hold(1)
    _ = takes(order(.take))
    if hasWorked { turn.becameHealthy() }
    hold(2)
    _ = takes(order(.take))

    _ = turn.becameUnhealthy("exited", canRevert: true)
    #expect(turn.status.failed.map(\.mark) == (hasWorked ? [2] : [1, 2]))
  }

  @Test(arguments: [true, false]) mutating func aChangeStartsFromTheLastVersionThatWorked(works: Bool) {
    func change(from version: UInt64) -> [SourceChange] {
      var change = SourceChange(template: "t", source: "s", mark: Int(version) + 1)
      change.base = VariableRevision()
      change.base?.modifyIndex = version
      return [change]
    }

    turn.hold(change(from: 1), splay: .zero, now: now)
    _ = takes(isAlone: true)
    if works { turn.becameHealthy() } else { _ = turn.becameUnhealthy("it exited", canRevert: false) }

    turn.hold(change(from: 2), splay: .zero, now: now)
    #expect(turn.status.waiting.first?.base?.modifyIndex == (works ? 2 : 1))
  }
}
