import Testing

@testable import Promises

/// An excuse covers only its instance and its time. Each test has a history inside those limits, and one just outside.
@Suite struct ExcuseTests {
  @Test(arguments: [true, false]) func onlyANewVersionStopsOldWork(isChanged: Bool) {
    let story = Story { $0.kind = .batch }
    story.start(node: 0)
    if isChanged { story.deploy(version: 1, revision: 1) } else { story.step(.submit) }
    story.task(0, .signalled)
    #expect(story.broken == (isChanged ? [] : [.workKilled]))
  }

  @Test(arguments: [true, false]) func aSecondCopyExcusesNoEarlierStop(succeedsFirst: Bool) {
    let story = Story { $0.kind = .batch }
    story.start(node: 0)
    if !succeedsFirst { story.task(0, .signalled) }
    story.start(node: 1)
    story.end(1, .finished, isCalledSuccessful: true)
    if succeedsFirst { story.task(0, .signalled) }
    #expect(story.broken.contains(.workKilled) != succeedsFirst)
  }

  @Test(arguments: [true, false]) func aCancelledDrainSuspendsNothing(isCancelled: Bool) {
    let story = Story {
      $0.kind = .batch
      $0.checkpoints = true
    }
    story.start(node: 0)
    story.step(.drain, node: 0) { $0.amount = 3_600_000 }
    story.wait(500)
    if isCancelled { story.step(.makeEligible, node: 0) }
    story.wait(30_000)
    story.task(0, .signalled)
    #expect(story.broken == (isCancelled ? [.workKilled] : []))
  }

  @Test(arguments: [0, 1]) func onlyItsOwnPowerCutKillsWorkWithoutASignal(cut: Int) {
    let story = Story { $0.kind = .batch }
    story.start(node: 0)
    story.step(.cutPower, node: cut, lasting: 500)
    story.end(0, .killed)
    #expect(story.broken == (cut == 0 ? [] : [.workKilled]))
  }

  @Test(arguments: [true, false]) func aCanarysDataCountsOnceItIsPromoted(isPromoted: Bool) {
    let story = Story { $0.disk = .migrating }
    story.place(node: 0) { $0.isCanary = true }
    story.task(0, .started)
    story.job.allocations[0].isCanary = !isPromoted
    story.task(0, .wrote, token: "new")
    story.end(0, .killed)
    story.start(node: 1)
    #expect(story.broken == (isPromoted ? [.dataLost] : []))
  }

  @Test(arguments: [true, false]) func aHealthySystemJobServes(serves: Bool) {
    let story = Story { $0.kind = .system }
    story.start(node: 0)
    story.job.health = "healthy"
    if !serves { story.task(0, .stoppedServing) }
    story.wait(10_000)
    #expect(story.broken == (serves ? [] : [.falseHealth]))
  }

  @Test(arguments: [0, 1]) func anAllocationIsLostOnlyWithItsNode(cutOff: Int) {
    let story = Story { $0.kind = .batch }
    story.start(node: 0)
    story.step(.cutNetwork, node: cutOff, lasting: 6_000)
    story.wait(5_000)
    story.job.allocations[0].clientStatus = "lost"
    story.wait(5_000)
    story.task(0, .signalled)
    #expect(story.broken == (cutOff == 0 ? [] : [.workKilled]))
  }
}
