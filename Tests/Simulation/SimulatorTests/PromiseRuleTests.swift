import Testing

@testable import Promises

/// The rules for rollouts, limits and advice. Each history breaks its rule through one fact, and keeps it otherwise.
@Suite struct PromiseRuleTests {
  @Test(arguments: [true, false]) func aSystemJobThatHasRecoveredKeepsItsBudget(recovers: Bool) {
    let story = Story { $0.kind = .system }
    story.start(node: 0)
    story.start(node: 1)
    story.task(1, .crashed)
    story.task(1, .started)
    if recovers { story.task(1, .beganServing) }
    story.wait(10_000)
    story.task(1, .signalled)
    story.task(0, .signalled)
    #expect(story.broken == (recovers ? [.outage] : []))
    #expect(story.history.usedExcuses.contains(.nodeWasDown) != recovers)
  }

  @Test(arguments: [0, 20_000]) func aRestartExcusesOnlyItsOwnTime(delay: Int) {
    let story = Story { $0.kind = .batch }
    story.start(node: 0)
    story.step(.restartAllocation) { $0.allocation = "0" }
    story.wait(delay)
    story.task(0, .signalled)
    #expect(story.broken == (delay == 0 ? [] : [.workKilled]))
  }

  @Test(arguments: [true, false]) func aGangStopsOnlyForAFailedMember(fails: Bool) {
    let story = Story {
      $0.kind = .batch
      $0.isGang = true
    }
    story.start(node: 0)
    story.start(index: 1, node: 1)
    if fails { story.end(1, .crashed) }
    story.task(0, .signalled)
    #expect(story.broken == (fails ? [] : [.workKilled]))
  }

  @Test(arguments: ["running", "pending"]) func whatRunsIsKnownToRun(status: String) {
    let story = Story()
    story.start(node: 0)
    story.job.allocations[0].clientStatus = status
    story.wait(5_000)
    #expect(story.unsettled == (status == "running" ? [] : [.unsettled]))
  }

  @Test(arguments: [100, 99]) func theQuotaHolds(quota: Int) {
    let story = Story(quota: quota)
    story.start(node: 0)
    #expect(story.broken == (quota == 100 ? [] : [.quotaExceeded]))
  }

  @Test(arguments: [0, 1]) func aTaskRunsWhereItsVolumeIs(holder: Int) {
    let story = Story { $0.groups[0].volume = .movable }
    story.start(node: 0)
    story.adjust = { $0.volumeNode = holder }
    #expect(story.broken == (holder == 0 ? [] : [.volumeLeftBehind]))
  }

  @Test(arguments: [true, false]) func adviceMustLeadToTheGoal(isPlaced: Bool) {
    let story = Story()
    if isPlaced { story.start(node: 0) }
    #expect(story.history.deadEnds.map(\.rule) == (isPlaced ? [] : [.adviceFails]))
  }

  @Test(arguments: ["", "it is started again in 30s"]) func aSystemJobExplainsAFailedNode(reason: String) {
    let story = Story {
      $0.kind = .system
      $0.groups[0].isContainer = true
    }
    story.start(node: 0)
    story.job.health = "degraded"
    story.job.reason = reason
    story.end(0, .crashed)
    #expect(story.history.unsettled.map(\.rule) == (reason.isEmpty ? [.unsettled] : []))
  }

  @Test(arguments: [2_000, 10_000]) func aJobHasSettledOnlyAWhileAfterItsLastReplacement(calm: Int) {
    let story = Story()
    story.start(node: 0)
    story.task(0, .signalled)
    story.end(0, .killed)
    story.start(node: 1)
    story.wait(calm)
    #expect(story.unsettled == (calm == 2_000 ? [.unsettled] : []))
  }

  static let lastWords: [(String, [Rule])] = [
    ("", []), ("something is wrong", [.noAdvice]), ("run a new version of the job", [.adviceFails]),
  ]

  @Test(arguments: lastWords) func aReasonLeadsSomewhere(reason: String, expected: [Rule]) {
    let story = Story()
    story.start(node: 0)
    story.job.reason = reason
    story.wait(500)
    #expect(story.history.deadEnds.map(\.rule) == expected)
  }
}
