/// Scenarios in which something has already gone wrong with a service when the operations begin. They have one group,
/// enough capacity and sound servers, so that few steps hide what the rollouts do.
extension ScenarioGenerator {
  static let absentFromUntidyStarts: Set<Feature> = [
    .batch, .sysbatch, .dependency, .stop, .restore, .election, .outage, .massLoss, .clockStep, .lateReport, .quota,
    .clientGarbage, .agentRestart, .shutdown, .retirement, .scarcity, .scarceMemory, .scarceDisk, .severalGroups,
    .hostVolume, .volumeMove, .device, .pool,
  ]
  static let presentInUntidyStarts: [Feature] = [
    .untidyStart, .update, .brokenRelease, .canary, .drain, .template, .crash, .restart,
  ]
  /// For how long operations begin after an untidy start.
  static let untidyDuration: Milliseconds = 10_000

  private enum Blemish: CaseIterable {
    case crashes, failedUpdate, sickInstance, sickCanary, spoiledNode, emptyNode, closedCluster

    /// The operations that have to cope with it. Left to chance, they would meet it once in hundreds of seeds.
    var operations: [Feature] {
      switch self {
      case .crashes, .failedUpdate: [.update, .template]
      case .sickInstance, .sickCanary: [.update, .template, .drain]
      case .spoiledNode, .closedCluster: [.update, .drain]
      case .emptyNode: [.rebalance, .drain]
      }
    }
  }

  private static let deploymentTime: Milliseconds = 5_000

  var isUntidy: Bool { scenario.features.contains(.untidyStart) }

  /// - Returns: for how long further operations begin. They can repair what the first has left stuck, so often there are none.
  mutating func drawUntidyStart() -> Milliseconds {
    feature = .untidyStart
    now += Self.deploymentTime

    let blemishes = (0..<number(1...2)).map { _ in pick(Blemish.allCases) }
    for blemish in blemishes { draw(blemish) }

    // The first operation is one that has to keep to the budget.
    focus.node = number(0...scenario.cluster.nodes - 1)
    if blemishes.contains(.emptyNode) { focus.node = 0 }
    feature = pick(blemishes.flatMap(\.operations))
    if feature == .rebalance || chance(percent: 60) {
      drawPlainOperation()
      return pick([0, Self.untidyDuration])
    }

    drawOperation()
    now += number(500...9_000)
    return Self.untidyDuration
  }

  /// An operation with no flaw of its own, and the time to fail. Otherwise a broken release, a short deadline or the next
  /// operation nearly always explains what the blemish has caused.
  private mutating func drawPlainOperation() {
    var job = jobs[focus.job]

    switch feature {
    case .rebalance: add(.rebalance)
    case .drain: add(.drain, node: focus.node, amount: 30_000)
    case .template where job.hasTemplate:
      lastValue += 1
      add(.acceptValue, amount: lastValue)
      add(.setValue, amount: lastValue)
    default:
      drawRelease(of: &job, flawPercent: 0)
      submit(job)
    }
    now += 2 * Self.deploymentTime
  }

  private mutating func draw(_ blemish: Blemish) {
    var job = jobs[focus.job]
    let node = number(0...scenario.cluster.nodes - 1)

    switch blemish {
    case .crashes:
      let task = number(0...11)
      for _ in 0..<number(1...2) {
        add(.crashTask, job: job.id, amount: task)
        now += Self.deploymentTime
      }
    case .failedUpdate:
      drawRelease(of: &job, flawPercent: 0)
      job.groups[0].flaw = pick([.crashes, .failsCheck])
      submit(job)
      now += Self.deploymentTime
      add(.failDeployment, job: job.id)
    case .sickInstance: add(.failCheck, job: job.id, amount: number(0...11), lasting: number(12_000...24_000))
    case .sickCanary:
      drawRelease(of: &job, flawPercent: 0)
      submit(job)
      now += Self.deploymentTime
      add(.breakRelease, job: job.id, amount: job.groups[0].release, lasting: number(3_000...8_000))
      add(.promote, job: job.id, after: number(500...2_500))
    case .spoiledNode: spoil(node)
    case .closedCluster:
      drawRelease(of: &job, flawPercent: 50)
      submit(job)
      for closed in 0..<scenario.cluster.nodes {
        add(.drain, node: closed, amount: pick([-1, 3_000]), after: number(100...2_000))
        add(.makeEligible, node: closed, after: number(6_000...9_000))
      }
      now += Self.deploymentTime
    case .emptyNode:
      // The cluster has grown from one node, often by machines that all have the same defect.
      let defect = chance(percent: 75) ? pick(Action.spoilings + [.failChecksOnNode]) : nil
      for new in 1..<scenario.cluster.nodes {
        add(.makeIneligible, node: new, after: -now + 900)
        add(.makeEligible, node: new)
        if let defect { add(defect, node: new, lasting: number(12_000...24_000)) }
      }
    }
    now += number(500...2_000)
  }

  mutating func spoil(_ node: Int) {
    add(pick(Action.spoilings), node: node, lasting: number(12_000...24_000))
  }
}
