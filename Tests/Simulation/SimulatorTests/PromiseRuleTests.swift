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
    #expect(story.broken == (recovers ? [.recoveryIgnored] : []))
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

  @Test(arguments: ["", "b"]) func aDependencyComesFirst(prerequisite: String) {
    let story = Story { $0.prerequisite = prerequisite }
    story.deploy(version: 1, revision: 1)
    story.start(node: 0)
    #expect(story.broken == (prerequisite.isEmpty ? [] : [.unmetDependency]))
  }

  @Test(arguments: [true, false]) func aFinishedLaunchGoesToNoNewNode(isFinished: Bool) {
    let story = Story { $0.kind = .sysbatch }
    story.job.parent = "p"
    story.start(node: 0)
    story.job.isDead = isFinished
    story.wait(5_000)
    story.start(node: 1)
    #expect(story.broken == (isFinished ? [.launchReplayed] : []))
  }

  @Test(arguments: ["running", "pending"]) func whatRunsIsKnownToRun(status: String) {
    let story = Story()
    story.start(node: 0)
    story.job.allocations[0].clientStatus = status
    story.wait(5_000)
    #expect(story.unsettled == (status == "running" ? [] : [.falseStatus]))
  }

  @Test(arguments: [12_000, 31_000]) func aNodeHasTimeToReturnAfterAnOutage(downAfter: Int) {
    let story = Story()
    story.step(.killServers, lasting: 10_000)
    story.step(.cutNetwork, node: 0, lasting: 60_000)
    story.wait(downAfter)
    story.adjust = { $0.nodes[0].status = "down" }
    #expect(story.broken == (downAfter == 12_000 ? [.lostTooEarly] : []))
  }

  @Test(arguments: [true, false], [true, false]) func aDrainThatMayOverlapLeavesNoGap(overlaps: Bool, hasNode: Bool) {
    let story = Story {
      $0.hasCanary = true
      $0.overlaps = overlaps
      $0.groups[0].isContainer = !hasNode
    }
    story.start(node: 0)
    story.step(.drain, node: 0) { $0.amount = 60_000 }
    story.adjust = { $0.nodes[0].isDraining = true }
    story.wait(10_000)
    story.job.allocations[0].desiredStatus = "stop"
    story.task(0, .signalled)
    #expect(story.broken == (overlaps || hasNode ? [.gapDespiteCanary] : []))
  }

  static let standbys: [(GroupShape.Flaw, Set<Rule>)] = [
    (.sound, []), (.missingProgram, [.stoppedForMissingProgram]), (.missingArtifact, [.stoppedForMissingArtifact]),
  ]

  @Test(arguments: standbys) func nothingStopsForAStandbyThatCannotStart(flaw: GroupShape.Flaw, expected: Set<Rule>) {
    let story = Story { $0.groups[0].flaw = flaw }
    story.start(node: 0)
    story.place(node: 0) { $0.isStandby = true }
    story.job.allocations[1].isStandby = false
    story.task(0, .signalled)
    #expect(story.broken == expected)
  }

  @Test(arguments: [0, -1]) func aHaltedValueGoesNoFurther(next: Int) {
    let story = Story { $0.autoReverts = true }
    story.adjust = { $0.value = -1 }
    story.value = -1
    story.start(node: 0)
    story.task(0, .crashed)
    story.value = 0
    story.task(0, .started)
    story.task(0, .beganServing)
    story.wait(5_000)
    story.value = next
    story.start(index: 1, node: 1)
    #expect(story.broken == (next == 0 ? [] : [.haltedValueUsed]))
  }

  @Test(arguments: [0, -1]) func aValueThatWorksReplacesOneThatDoesNot(value: Int) {
    let story = Story { $0.hasTemplate = true }
    story.value = value
    story.start(node: 0)
    #expect(story.unsettled == (value == 0 ? [] : [.haltNeverEnds]))
  }

  @Test(arguments: [true, false]) func onlyAnInstanceThatServedCanHaltAValue(wasSick: Bool) {
    let story = Story {
      $0.hasTemplate = true
      $0.groups[0].count = 2
    }
    story.value = 0
    story.start(node: 0)
    story.start(index: 1, node: 1)
    if wasSick { story.task(1, .stoppedServing) }
    story.step(.acceptValue) { $0.amount = 1 }
    story.adjust = { $0.value = 1 }
    story.wait(5_000)

    story.value = 1
    for event in [TaskObservation.Event.signalled, .killed, .started] { story.task(1, event) }
    story.job.reason = "the rollout is halted"
    story.wait(10_000)
    #expect(story.history.unsettled.map(\.rule) == (wasSick ? [.goodValueHalted] : []))
  }

  @Test(arguments: [100, 99]) func theQuotaHolds(quota: Int) {
    let story = Story(quota: quota)
    story.start(node: 0)
    #expect(story.broken == (quota == 100 ? [] : [.quotaExceeded]))
  }

  @Test(arguments: [1, 2]) func maxRunningHolds(limit: Int) {
    let story = Story { $0.maxRunning = limit }
    story.start(node: 0)
    story.others = ["a/1", "a/2"].map { id in
      var launch = story.job
      launch.id = id
      launch.parent = "a"
      return launch
    }
    #expect(story.broken == (limit == 2 ? [] : [.tooManyRunning]))
  }

  @Test(arguments: [1_000, 60_000]) func aTimeLimitHolds(limit: Int) {
    let story = Story { $0.timeLimit = limit }
    story.start(node: 0)
    story.wait(5_000)
    #expect(story.broken == (limit == 1_000 ? [.timeLimitExceeded] : []))
  }

  @Test(arguments: [1_000, 5_000]) func anOldVersionKeepsItsDelay(delay: Int) {
    let story = Story()
    story.start(node: 0)
    story.deploy(version: 1, revision: 1)
    story.wait(500)
    story.end(0, .crashed)
    story.wait(delay)
    story.place(node: 1) { $0.version = 0 }
    story.task(1, .started)
    #expect(story.broken == (delay == 1_000 ? [.oldVersionRescheduleIgnored] : []))
  }

  @Test(arguments: [0, 1]) func anUnpromotedVersionReplacesNothing(version: Int) {
    let story = Story()
    story.start(node: 0)
    story.deploy(version: 1, revision: 1)
    story.job.deployments[0].status = "failed"
    story.job.deployments[0].unpromotedGroups = [0]
    story.wait(1_000)
    story.deploy(version: 2, revision: 2)
    story.place(index: 1, node: 1) { $0.version = version }
    #expect(story.broken == (version == 0 ? [] : [.rejectedVersion]))
  }

  @Test(arguments: [true, false]) func autoRevertReturnsToTheStableVersion(reverts: Bool) {
    let story = Story { $0.autoReverts = true }
    for (version, status) in ["successful", "failed"].enumerated() {
      story.deploy(version: version, revision: version)
      story.job.deployments[0].status = status
      story.wait(500)
    }
    if reverts { story.deploy(version: 2, revision: 0) }
    #expect(story.broken == (reverts ? [] : [.stableVersionForgotten]))
  }

  @Test(arguments: [true, false]) func aNodeThatWasBadFreezesNoUpdate(wasBad: Bool) {
    let story = Story { $0.kind = .system }
    for node in 0..<3 { story.start(node: node) }
    story.step(.breakNode, node: 2)
    story.end(2, wasBad ? .crashed : .killed)
    story.deploy(version: 1, revision: 1)
    story.start(node: 2)
    story.end(3, .crashed)
    story.job.deployments[0].status = "failed"
    #expect(story.unsettled == (wasBad ? [.systemUpdateFrozen] : []))
  }

  @Test(arguments: [0, 1]) func aLeaderStartsLast(first: Int) {
    let story = Story(groups: 2) { $0.hasLeader = true }
    story.start(group: first, node: 0)
    story.wait(5_000)
    story.start(group: 1 - first, node: 1)
    #expect(story.broken == (first == 0 ? [.leaderTooEarly] : []))
  }

  @Test(arguments: ["healthy", "degraded"]) func aSystemJobThatSkipsANodeSaysSo(health: String) {
    let story = Story { $0.kind = .system }
    story.deploy(version: 1, revision: 1)
    story.job.deployments[0].status = "failed"
    story.job.health = health
    story.wait(500)
    #expect(story.history.unsettled.map(\.rule) == (health == "healthy" ? [.systemJobSkipsNode] : []))
  }

  @Test(arguments: [true, false]) func aPlanForeseesAWait(fits: Bool) {
    let story = Story { $0.groups[0].cpu = 9_000 }
    story.step(.submit) {
      $0.shape = story.history.shape(of: story.job)
      $0.planFits = fits
    }
    story.job.health = "blocked"
    story.job.groups[0].waitReason = "resources"
    #expect(story.broken == (fits ? [.planDiffers] : []))
  }

  @Test(arguments: [JobShape.Launch.periodic, .dispatch]) func aPeriodicJobKeepsLaunching(launch: JobShape.Launch) {
    #expect(Story { $0.launch = launch }.unsettled == (launch == .periodic ? [.periodicStopped] : []))
  }

  @Test(arguments: [0, 1]) func aTaskRunsWhereItsVolumeIs(holder: Int) {
    let story = Story { $0.groups[0].volume = .movable }
    story.start(node: 0)
    story.adjust = { $0.volumeNode = holder }
    #expect(story.broken == (holder == 0 ? [] : [.volumeLeftBehind]))
  }

  @Test(arguments: [nil, 1, 2]) func aRestoreExcusesAVolumeOnlyUntilItsNodeHasReported(cutOff: Int?) {
    let story = Story { $0.groups[0].volume = .movable }
    story.start(node: 0)
    if let cutOff { story.step(.cutNetwork, node: cutOff, lasting: 60_000) }
    story.step(.restoreSnapshot)
    story.adjust = { $0.volumeNode = 1 }
    #expect(story.broken == [])

    story.wait(20_000)
    #expect(story.broken == (cutOff == 1 ? [] : [.volumeLeftBehind]))
  }

  @Test(arguments: [true, false]) func aFailedMoveShowsAndEnds(fails: Bool) {
    let story = Story { $0.overlaps = true }
    story.start(node: 0)
    story.job.health = "healthy"
    story.job.allocations[0].isMoving = true
    story.job.allocations[0].isRebalanced = true
    story.place(node: 1) {
      $0.createIndex = 1
      $0.isJudged = fails
    }
    #expect(story.broken == (fails ? [.failedMoveHidden, .rebalanceNeverEnds] : []))
  }

  @Test(arguments: [true, false]) func adviceMustLeadToTheGoal(isPlaced: Bool) {
    let story = Story()
    if isPlaced { story.start(node: 0) }
    #expect(story.history.unsettled(afterAdviceTo: ["a"]).map(\.rule) == (isPlaced ? [] : [.adviceFails]))
  }

  @Test func newWordsDoNotRenewAFalseReason() {
    let story = Story()
    story.job.health = "blocked"
    story.job.groups[0].waitReason = "resources"
    story.adjust = { $0.jobs[0].reason = "no capacity for \($0.time) ms" }
    story.wait(3_000)
    #expect(story.broken == [.falseReason])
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

  @Test(arguments: ["successful", "failed"]) func onlyAnUnprovenVersionsDataHoldsAnInstance(status: String) {
    let story = Story { $0.disk = .sticky }
    story.start(node: 0)
    story.wait(5_000)
    story.deploy(version: 1, revision: 1)
    story.job.deployments[0].status = "failed"
    story.job.deployments.insert(DeploymentView(), at: 0)
    story.job.deployments[0].status = status
    story.job.groups[0].waitReason = "deployment"
    story.wait(5_000)
    story.end(0, .crashed)
    #expect(story.unsettled == (status == "successful" ? [.instanceNotRestored] : []))
  }

  @Test(arguments: [true, false]) func aStopTakesEffect(isStopped: Bool) {
    let story = Story()
    story.step(.stop)
    story.job.isStopped = isStopped
    story.wait(3_000)
    #expect(story.history.ignoredCommands.map(\.rule) == (isStopped ? [] : [.commandIgnored]))
  }

  @Test(arguments: [true, false]) func aDeploymentFailsOnlyForACause(crashes: Bool) {
    let story = Story()
    story.deploy(version: 1, revision: 1)
    if crashes { story.step(.crashTask) }
    story.job.deployments[0].status = "failed"
    story.wait(3_000)
    #expect(story.history.ignoredCommands.map(\.rule) == (crashes ? [] : [.soundVersionFails]))
  }

  @Test(arguments: [2, 3]) func aCompleteSysbatchJobHasRunEverywhere(nodes: Int) {
    let story = Story { $0.kind = .sysbatch }
    for node in 0..<nodes {
      story.start(node: node)
      story.end(node, .finished, isCalledSuccessful: true)
    }
    story.job.isDead = true
    story.job.health = "complete"
    story.wait(500)
    #expect(story.history.unsettled.map(\.rule) == (nodes == 3 ? [] : [.falseCompletion]))
  }

  @Test(arguments: [0, 1]) func nothingIsPlacedOnAnIneligibleNode(closed: Int) {
    let story = Story()
    story.adjust = { $0.nodes[closed].isEligible = false }
    story.wait(5_000)
    story.start(node: 0)
    #expect(story.broken == (closed == 0 ? [.constraintBroken] : []))
  }

  @Test(arguments: [true, false]) func anUpdateWaitsForItsPromotion(isPromoted: Bool) {
    let story = Story { $0.hasCanary = true }
    story.deploy(version: 0, revision: 0)
    story.start(node: 0)
    var stable = story.job.deployments[0]
    stable.status = "successful"

    story.deploy(version: 1, revision: 1) { $0.groups[0].release = 1 }
    story.job.deployments[0].unpromotedGroups = isPromoted ? [] : [0]
    story.job.deployments.insert(stable, at: 0)
    story.place(node: 1) { $0.createIndex = 1 }
    #expect(story.broken == (isPromoted ? [] : [.rejectedVersion]))
  }

  @Test(arguments: [0, 1_000]) func aReplacementCountsOnlyAfterItsMinHealthyTime(delay: Int) {
    let story = Story { $0.groups[0].count = 2 }
    story.start(node: 0)
    story.job.allocations[0].isJudged = true
    story.place(index: 1, node: 1)
    story.wait(10_000)

    story.task(1, .started)
    story.task(1, .beganServing)
    story.wait(delay)
    story.task(0, .signalled)
    #expect(story.broken == (delay == 0 ? [.outage] : []))
  }

  @Test(arguments: ["successful", "failed"]) func aSystemJobsUpdateReachesEveryNode(status: String) {
    let story = Story { $0.kind = .system }
    story.start(node: 0)
    story.deploy(version: 1, revision: 1)
    for node in 1..<3 { story.start(node: node) }
    story.job.deployments[0].status = status
    #expect(story.unsettled == (status == "successful" ? [.fitsButWaits] : []))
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
    story.job.reason = reason
    story.wait(500)
    #expect(story.history.deadEnds.map(\.rule) == expected)
  }
}
