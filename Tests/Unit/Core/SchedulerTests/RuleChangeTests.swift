import Codec
import Model
import State
import Testing

@testable import Scheduler

/// Which writes of namespaces, node pools and the scheduler's configuration wake a parked job.
@Suite struct RuleChangeTests {
  /// Whether the entry wakes a job of the default namespace and pool that has no node.
  private func wakes(_ entry: LogEntry, after earlier: LogEntry = .noOperation) throws -> Bool {
    var cluster = Cluster()
    try cluster.apply(earlier)
    try cluster.run(makeJob("web"))

    var queue = WaitQueue(cluster.state)
    let snapshot = ClusterSnapshot(cluster.state, now: cluster.now, features: .init(usesStandbys: false))
    let next = queue.next(in: snapshot)
    let attempt = try #require(next)
    let context = queue.context(for: attempt.evaluation.jobKey, in: snapshot)
    let result = Scheduler.schedule(attempt.evaluation, in: context, random: &cluster.random)
    _ = queue.record(result, of: attempt, cluster.reader)
    try #require(queue.isQuiet)

    cluster.queue = queue
    try cluster.apply(entry)
    return cluster.queue?.isQuiet == false
  }

  @Test(arguments: ["default", "other"]) func onlyItsOwnNamespaceAndPoolWakeAJob(name: String) throws {
    var namespace = Namespace()
    namespace.name = name
    var namespaces = NamespaceUpsert()
    namespaces.namespaces = [namespace]
    #expect(try wakes(.namespaceUpsert(namespaces)) == (name == "default"))

    var pool = NodePool()
    pool.name = name
    var pools = NodePoolUpsert()
    pools.pools = [pool]
    #expect(try wakes(.nodePoolUpsert(pools)) == (name == "default"))
  }

  @Test func onlyADifferentConfigurationWakesAJob() throws {
    var update = SchedulerConfigurationUpdate()
    update.configuration.schedulerAlgorithm = "spread"
    #expect(try wakes(.schedulerConfiguration(update)))
    #expect(try !wakes(.schedulerConfiguration(update), after: .schedulerConfiguration(update)))
  }
}
