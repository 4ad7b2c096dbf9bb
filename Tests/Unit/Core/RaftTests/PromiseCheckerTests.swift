import Testing

@testable import Promises

/// A history of one job on three nodes, written by hand.
private final class Story {
  let history = ClusterHistory(cluster: ClusterShape())
  var job = JobView()
  var now = 0

  init(_ configure: (inout JobShape) -> Void = { _ in }) {
    var shape = JobShape()
    shape.id = "a"
    configure(&shape)
    job.id = shape.id
    job.count = shape.count
    step(.submit) { $0.shape = shape }
    wait(1_000)
  }

  var broken: Set<Rule> {
    wait(3_000)
    return Set(history.violations.map(\.rule))
  }

  func wait(_ duration: Int) {
    for _ in 0..<duration / 500 {
      now += 500
      var view = ClusterView()
      view.time = now
      view.jobs = [job]
      view.nodes = (0..<3).map { number in
        var node = NodeView()
        node.number = number
        node.status = "ready"
        node.isEligible = true
        return node
      }
      history.add(view)
    }
  }

  func step(_ action: Action, node: Int? = nil, lasting: Int = 0, _ complete: (inout Step) -> Void = { _ in }) {
    var step = Step()
    step.time = now
    step.until = now + lasting
    step.action = action
    step.job = job.id
    step.node = node
    complete(&step)
    history.add(step)
  }

  /// Allocations are named by their position.
  func start(index: Int = 0, node: Int, finding token: String = "") {
    var allocation = AllocationView()
    allocation.id = String(job.allocations.count)
    allocation.index = index
    allocation.node = node
    allocation.desiredStatus = "run"
    allocation.clientStatus = "running"
    job.allocations.append(allocation)
    wait(500)

    task(job.allocations.count - 1, .started, token: token)
    if !history.shape(of: job).isBatch { task(job.allocations.count - 1, .beganServing) }
    wait(500)
  }

  func task(_ position: Int, _ event: TaskObservation.Event, token: String = "") {
    var task = TaskObservation()
    task.time = now
    task.event = event
    task.allocation = String(position)
    task.job = job.id
    task.index = job.allocations[position].index
    task.node = job.allocations[position].node
    task.token = token
    history.add(task)
  }

  func end(_ position: Int, _ event: TaskObservation.Event, isCalledSuccessful: Bool = false) {
    task(position, event)
    job.allocations[position].clientStatus = event == .crashed ? "failed" : "complete"
    job.allocations[position].hasSucceeded = isCalledSuccessful
    wait(500)
  }
}

/// Each test has a history that keeps a promise, and one that differs from it in a single fact.
@Suite struct PromiseCheckerTests {
  @Test(arguments: [true, false]) func onlyFinishedWorkIsSuccessful(finishes: Bool) {
    let story = Story { $0.kind = .batch }
    story.start(node: 0)
    story.end(0, finishes ? .finished : .killed, isCalledSuccessful: true)
    story.job.health = "complete"
    #expect(story.broken == (finishes ? [] : [.falseSuccess, .falseCompletion]))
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
    story.job.passing = 1
    story.step(.cutNetwork, node: 0, lasting: silence)
    story.wait(silence)
    #expect(story.broken == (silence == 2_000 ? [] : [.falseHealth]))
  }

  static let silences: [(JobShape.Disconnect, Int, Set<Rule>)] = [
    (.replace, 60_000, []), (.replace, 5_000, [.overlap]), (.wait, 60_000, [.forbiddenCopy]),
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
    let story = Story { $0.count = 2 }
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

  @Test(arguments: [1_000, 5_000]) func aReplacementWaitsForItsDelay(delay: Int) {
    let story = Story()
    story.start(node: 0)
    story.end(0, .crashed)
    story.wait(delay)
    story.start(node: 1)
    #expect(story.broken == (delay == 1_000 ? [.rescheduleIgnored] : []))
  }

  @Test(arguments: [(9_000, "too large", [Rule]()), (9_000, "", [.unsettled]), (100, "too large", [.fitsButWaits])])
  func whatWaitsDoesNotFitAndSaysSo(cpu: Int, reason: String, expected: [Rule]) {
    let story = Story { $0.cpu = cpu }
    story.job.health = "blocked"
    story.job.reason = reason
    story.wait(500)
    #expect(story.history.unsettled.map(\.rule) == expected)
  }
}
