import Codec
import Model
import State
import TestKit
import Testing

@testable import Scheduler

@Suite struct LedgerTests {
  private let key = JobKey("default", "web")

  /// Evaluates the job with the leader's ledgers and without, and applies the plan.
  /// - Returns: how many ledgers the leader had.
  @discardableResult private func evaluate(_ cluster: inout Cluster) throws -> Int {
    let job = try #require(cluster.reader.job(key)).spec.value
    let snapshot = ClusterSnapshot(cluster.state, now: cluster.now, features: ServingCluster.features)
    let ledgers = cluster.queue?.context(for: key, in: snapshot).ledgers ?? [:]
    let evaluation = Evaluation(of: job, because: .rollingUpdate, random: &cluster.random)
    let seed = cluster.random.next()

    let results = [ledgers, [:]].map { ledgers in
      let context = SchedulingContext(cluster: snapshot, reservations: [], reservedQuota: [], ledgers: ledgers)
      var run = SchedulingRun(evaluation, in: context) { false }
      var random = RandomBits(seed: seed)
      return run.decide(random: &random)
    }
    try #require(results[0].plan == results[1].plan)
    try #require(results[0].annotations == results[1].annotations)
    try #require(results[0].waits["web"].map(\.code) == results[1].waits["web"].map(\.code))

    try cluster.apply(.planResult(results[0].plan))
    return ledgers.count
  }

  /// Six instances of the batch job fit on three nodes.
  private func job(_ release: String, type: JobType, count: Int, step: Int = 1) -> Job {
    ServingCluster.job(release, type: type, count: count) { job in
      job.update?.maxParallel = step
      guard type == .batch else { return }

      let cpu = Int(makeNode(1).nodeResources?.cpu.cpuShares ?? 0) * 2 / 5
      job.update = nil
      job.editTask { $0.resources?.cpu = cpu }
    }
  }

  private func start(_ type: JobType, count: Int, step: Int = 1) throws -> ServingCluster {
    var web = try ServingCluster(job("a", type: type, count: count))
    web.cluster.queue = WaitQueue(web.cluster.state)
    if type != .batch { try web.run(job("b", type: type, count: count, step: step)) }
    return web
  }

  /// Has the node report what it was last told to do.
  private func advance(_ allocation: StoredAllocation, in web: inout ServingCluster) throws {
    if allocation.isServerTerminal || allocation.job.value.type == .batch {
      try web.cluster.report(allocation.id, .complete)
    } else if allocation.isStandby {
      try web.report(allocation) {
        $0.clientStatus = .pending
        $0.condition?.preparation = .ready
      }
    } else {
      try web.report(allocation, healthy: true)
    }
  }

  private func unfinished(_ web: ServingCluster) -> [StoredAllocation] {
    web.cluster.allocations("web").filter { !$0.isClientTerminal }
  }

  @Test(arguments: [JobType.service, .batch, .system], Sample.seeds(3, of: 60))
  func aKeptLedgerChangesNoPlan(type: JobType, seed: Int) throws {
    var random = RandomBits(seed: UInt64(seed))
    let count = type == .batch ? 40 : 12
    var web = try start(type, count: count, step: Int.random(in: 1...3, using: &random))
    var kept = try evaluate(&web.cluster)

    for round in 0..<40 {
      guard let chosen = unfinished(web).randomElement(using: &random) else { break }

      switch Int.random(in: 0..<20, using: &random) {
      case 0: try web.cluster.report(chosen.id, .failed)
      case 1: try web.report(chosen, passes: false)
      case 2: try web.cluster.setStatus(chosen.nodeID, .down)
      case 3: try web.cluster.setStatus(chosen.nodeID, .initializing)
      case 4, 5, 6: for node in 1...3 { try web.cluster.setStatus(identifier(UInt64(node)), .ready) }
      case 7: try web.cluster.transition([chosen.id]) { $0.migrate = true }
      case 8: try web.move([chosen.id])
      case 9: try web.run(job("\(round % 2)", type: type, count: count + Int.random(in: -3...3, using: &random)))
      case 10:
        var reaping = Reaping()
        reaping.allocations = web.cluster.allocations("web").filter(\.isClientTerminal).suffix(3).map(\.id)
        try web.cluster.apply(.reaping(reaping))
      default:
        for allocation in unfinished(web) where Bool.random(using: &random) { try advance(allocation, in: &web) }
      }

      web.cluster.now = web.cluster.now + .seconds(10)
      kept += try evaluate(&web.cluster)
    }
    #expect(kept > 0)
  }
}
