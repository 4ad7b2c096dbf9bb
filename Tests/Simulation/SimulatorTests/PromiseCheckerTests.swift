import Testing

@testable import Promises

/// Each test has a history that keeps a promise, and one that differs from it in a single fact.
@Suite struct PromiseCheckerTests {
  @Test(arguments: [true, false]) func onlyFinishedWorkIsSuccessful(finishes: Bool) {
    let story = Story { $0.kind = .batch }
    story.start(node: 0)
    story.end(0, finishes ? .finished : .killed, isCalledSuccessful: true)
    story.job.health = "complete"
    #expect(story.broken == (finishes ? [] : [.falseSuccess, .falseCompletion, .workKilled]))
  }

  @Test(arguments: [0, 1]) func aForcedDrainExcusesOnlyItsOwnNode(drained: Int) {
    let story = Story { $0.kind = .batch }
    story.start(node: 0)
    story.step(.drain, node: drained) { $0.amount = -1 }
    story.task(0, .signalled)
    #expect(story.broken == (drained == 0 ? [] : [.workKilled]))
  }

  @Test(arguments: [true, false]) func workIsRepeatedOnlyIfItsResultWasLost(wasKnown: Bool) {
    let story = Story { $0.kind = .batch }
    story.start(node: 0)
    story.end(0, .finished, isCalledSuccessful: wasKnown)
    story.step(.cutNetwork, node: 0, lasting: 60_000)
    story.wait(5_000)
    story.start(node: 1)
    #expect(story.broken == (wasKnown ? [.workRedone] : []))
  }

  @Test(arguments: [2_000, 20_000]) func aSilentNodeIsBelievedForOneHeartbeat(silence: Int) {
    let story = Story()
    story.start(node: 0)
    story.job.groups[0].passing = 1
    story.step(.cutNetwork, node: 0, lasting: silence)
    story.wait(silence)
    #expect(story.broken == (silence == 2_000 ? [] : [.falseHealth]))
  }

  static let silences: [(JobShape.Disconnect, Int, Set<Rule>)] = [
    (.replace, 60_000, []), (.replace, 5_000, [.overlap]), (.wait, 60_000, [.overlap]),
  ]

  @Test(arguments: silences)
  func aSecondCopyIsExcusedOnlyWhileTheNodeIsLost(disconnect: JobShape.Disconnect, silence: Int, expected: Set<Rule>) {
    let story = Story { $0.disconnect = disconnect }
    story.start(node: 0)
    story.step(.cutNetwork, node: 0, lasting: silence)
    story.wait(10_000)
    story.start(node: 1)
    #expect(story.broken == expected)
  }

  static let findings: [(String, Set<Rule>)] = [("new", []), ("old", [.staleData]), ("", [.dataLost])]

  @Test(arguments: findings)
  func aReplacementFindsTheLastWrite(found: String, expected: Set<Rule>) {
    let story = Story { $0.disk = .migrating }
    story.start(node: 0)
    story.task(0, .wrote, token: "old")
    story.task(0, .wrote, token: "new")
    story.end(0, .killed)
    story.start(node: 1, finding: found)
    #expect(story.broken == expected)
  }

  @Test(arguments: [true, false]) func aSickInstanceCountsAgainstMaxParallel(isSick: Bool) {
    let story = Story { $0.groups[0].count = 2 }
    story.start(node: 0)
    story.start(index: 1, node: 1)
    if isSick { story.task(1, .stoppedServing) }
    story.wait(10_000)
    story.task(0, .signalled)
    #expect(story.broken == (isSick ? [.outage] : []))
  }

  @Test(arguments: [1, 2]) func distinctRacksHold(node: Int) {
    let story = Story { $0.distinct = .racks }
    story.start(node: 0)
    story.start(index: 1, node: node)
    #expect(story.broken == (node == 1 ? [.distinctBroken] : []))
  }

  @Test(arguments: [(9_000, "too large", [Rule]()), (9_000, "", [.unsettled]), (100, "too large", [.fitsButWaits])])
  func whatWaitsDoesNotFitAndSaysSo(cpu: Int, reason: String, expected: [Rule]) {
    let story = Story { $0.groups[0].cpu = cpu }
    story.job.health = "blocked"
    story.job.reason = reason
    story.job.groups[0].waitReason = "resources"
    story.wait(500)
    #expect(story.history.unsettled.map(\.rule) == expected)
  }

  @Test(arguments: [0, 1]) func anInstanceBelongsToItsGroup(group: Int) {
    let story = Story(groups: 2)
    story.start(node: 0)
    story.start(group: group, node: 1)
    #expect(story.broken == (group == 0 ? [.overlap] : []))
  }

  @Test(arguments: [JobShape.Kind.batch, .sysbatch], [true, false])
  func aJobIsCompleteWhenAllItsGroupsAre(kind: JobShape.Kind, finishes: Bool) {
    let story = Story(groups: 2) { $0.kind = kind }
    story.start(node: 0)
    story.start(group: 1, node: 0)
    story.end(0, .finished)
    story.end(1, finishes ? .finished : .killed)
    story.job.health = "complete"
    #expect(story.broken == (finishes ? [] : [.falseCompletion, .workKilled]))
  }

  @Test(arguments: [JobShape.Kind.service, .system], [true, false])
  func distinctHostsOfAServiceJobSeparatesItsGroups(kind: JobShape.Kind, isOfJob: Bool) {
    let story = Story(groups: 2) {
      $0.kind = kind
      $0.distinct = .hosts
      $0.isDistinctAcrossGroups = isOfJob
    }
    story.start(node: 0)
    story.start(group: 1, node: 0)
    #expect(story.broken == (isOfJob && kind == .service ? [.distinctBroken] : []))
  }

  @Test(arguments: [Feature.hostVolume, .container, .device], [0, 1])
  func aNodeHasWhatItsGroupsNeed(need: Feature, node: Int) {
    let story = Story {
      $0.groups[0].volume = need == .hostVolume ? .reader : .unused
      $0.groups[0].isContainer = need == .container
      $0.groups[0].gpus = need == .device ? 1 : 0
    }
    story.start(node: node, gpus: need == .device ? ["a"] : [])
    #expect(story.broken == (node == 0 ? [] : [.constraintBroken]))
  }

  @Test(arguments: [GroupShape.Volume.reader, .writer]) func aSingleWriterAdmitsOnlyReaders(use: GroupShape.Volume) {
    let story = Story(groups: 2) {
      $0.groups[0].volume = .singleWriter
      $0.groups[1].volume = use
    }
    story.start(node: 0)
    story.job.groups[1].waitReason = "resources"
    #expect(story.unsettled == (use == .reader ? [.fitsButWaits] : []))

    story.start(group: 1, node: 0)
    #expect(story.broken == (use == .reader ? [] : [.secondWriter]))
  }

  static let grants: [([String], Set<Rule>)] = [(["b"], []), (["a"], [.deviceShared])]

  @Test(arguments: grants) func aTaskHasItsOwnGPUs(gpus: [String], expected: Set<Rule>) {
    let story = Story { $0.groups[0].gpus = 1 }
    story.start(node: 0, gpus: ["a"])
    story.start(index: 1, node: 0, gpus: gpus)
    #expect(story.broken == expected)
  }
}
