import Codec
import Model
import Scheduler
import State
import Testing

@testable import Replica

@Suite struct SweepRetentionTests {
  /// The job "p" with two dispatches that have ended, one of them the row of a sweep.
  private func finishedSweep() throws -> PlayedCluster {
    var cluster = PlayedCluster.batch()
    try cluster.submit(work("p", seconds: 1, job: "parameterized {}"))
    cluster.dispatch("p", as: "p/plain")

    var job = try #require(cluster.stored("p")).spec.value
    job.id = "p/row"
    var launch = ChildJobLaunch()
    launch.namespace = "default"
    launch.parentID = "p"
    launch.childID = job.id
    launch.idempotencyToken = Sweep.tokenPrefix + "1"
    launch.evaluations = [Evaluation(of: job, because: .jobRegister, random: &cluster.random)]
    cluster.propose(.childJobLaunch(launch))
    cluster.run(for: .minutes(1))
    return cluster
  }

  @Test func aForcedCollectionSparesARowUntilItsParentIsPurged() throws {
    var cluster: PlayedCluster = try finishedSweep()
    cluster.duties.garbage.force()
    cluster.work()
    #expect(cluster.stored("p/plain") == nil && cluster.stored("p/row") != nil)

    cluster.stop("p", purge: true)
    cluster.duties.garbage.force()
    cluster.work()
    #expect(cluster.stored("p/row") == nil)
  }

  @Test func aStoppedRowKeepsTheProofOfItsSuccess() throws {
    var cluster: PlayedCluster = try finishedSweep()
    cluster.stop("p/row")
    cluster.duties.garbage.force()
    cluster.work()

    #expect(cluster.placed.filter(\.hasSucceeded).map(\.jobKey.id) == ["p/row"])
  }

  @Test(arguments: [false, true]) func theJobOfARowOutlastsOtherDispatches(isStopped: Bool) throws {
    var cluster: PlayedCluster = try finishedSweep()
    if isStopped { cluster.stop("p/row") }
    for node in cluster.clients.keys { cluster.clients[node] = nil }

    cluster.run(for: .hours(6 * 24))
    #expect(cluster.stored("p/plain") == nil && cluster.stored("p/row") != nil)
    cluster.run(for: .hours(2 * 24))
    #expect(cluster.stored("p/row") == nil && cluster.placed.isEmpty)
  }
}
