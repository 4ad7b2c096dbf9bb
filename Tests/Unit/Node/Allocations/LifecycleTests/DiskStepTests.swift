import Codec
import Lifecycle
import Model
import Testing

@Suite struct DiskStepTests {
  private let copy = DiskOrder(.copy, source: Identifier(high: 1, low: 1), generation: 2)

  private func step(_ order: DiskOrder, after phase: DiskProgress.Phase) -> DiskStep {
    DiskStep(following: order, after: DiskProgress(phase, of: copy))
  }

  @Test func aCopyIsResumedAndUsedOnlyOnTheServersWord() {
    #expect(DiskStep(following: copy, after: nil) == .copy)
    #expect(step(copy, after: .copying) == .copy)
    #expect(step(copy, after: .ready) == .wait)
    #expect(step(DiskOrder(.use), after: .ready) == .begin)
  }

  @Test func aCopyOfAnEarlierGenerationIsRepeated() {
    #expect(step(DiskOrder(.copy, source: copy.source, generation: 3), after: .ready) == .copy)
  }

  @Test func aPartOfACopyIsNeverUsedAndAWholeOneNeverDiscarded() {
    #expect(step(DiskOrder(.use), after: .copying) == .create)
    #expect(step(DiskOrder(.create, generation: 2), after: .copying) == .create)
    #expect(step(DiskOrder(.create, generation: 2), after: .ready) == .wait)
  }

  @Test(arguments: [DiskOrder.Action.wait, .move, .copy, .create, .use])
  func noOrderTouchesDataThatIsInUse(action: DiskOrder.Action) {
    #expect(step(DiskOrder(action, generation: 9), after: .inUse) == .begin)
  }
}
