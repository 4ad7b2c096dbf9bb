import Codec
import Explain
import Model
import Scheduler
import State
import TestJobfiles
import Testing

@testable import Replica

@Suite struct PeriodicLaunchTests {
  private let key: JobKey = .init("default", "backup")

  private func backup(slots: Int = 1, seconds: Int = 10) -> Jobfile {
    let periodic = "periodic {\ncrons = [\"* * * * *\"]\nprohibit_overlap = true\n}"
    return work(key.id, slots: slots, seconds: seconds, job: periodic)
  }

  @Test func aForcedLaunchDoesNotHideTheLaunchThatBlocksTheSchedule() throws {
    var cluster = PlayedCluster.batch()
    try cluster.submit(backup(slots: 5))
    cluster.run(for: .minutes(2))
    let blocked = try #require(cluster.reader.lastChild(of: key)).key.id

    try cluster.submit(backup())
    let job = try #require(cluster.stored(key.id)).spec.value
    let forced = PeriodicLaunches.launch(job, key, at: cluster.now, cluster.reader, random: &cluster.random)
    cluster.propose(.childJobLaunch(forced))
    cluster.run(for: .minutes(3))
    try #require(cluster.started == [forced.childID])

    #expect(cluster.health(key.id).status == .blocked)
    #expect(cluster.health(key.id).reason.contains(" \(blocked)` ends it"))
    #expect(PlacementExplanation.explain(key, cluster.waits)?.reasons.last == cluster.health(key.id).reason)

    cluster.stop(blocked)
    cluster.run(for: .minutes(1))
    #expect(cluster.started.count == 2 && cluster.health(key.id).status == .active)
  }

  @Test func noLaunchOverlapsALaunchThatIsStopping() throws {
    var cluster = PlayedCluster.batch()
    try cluster.submit(backup(seconds: 3600))
    cluster.run(for: .minutes(1))
    let first = try #require(cluster.placed.first)

    // The node stays ready, but does not learn of the stop yet.
    cluster.clients[first.nodeID]?.hasNews = true
    cluster.stop(first.jobKey.id)
    cluster.run(for: .minutes(2))
    #expect(cluster.started.count == 1)
    #expect(cluster.health(key.id).reason.contains("is still stopping"))

    cluster.clients[first.nodeID]?.hasNews = false
    cluster.tell(first.nodeID)
    cluster.run(for: .minutes(2))
    #expect(cluster.started.count == 2)
  }

  @Test func theFailedLaunchOfAPurgedJobIsNotItsSuccessors() throws {
    var cluster = PlayedCluster.batch()
    let nightly = "periodic { crons = [\"0 0 1 1 *\"] }"
    try cluster.submit(work(key.id, fails: true, job: nightly))
    let job = try #require(cluster.stored(key.id)).spec.value
    let forced = PeriodicLaunches.launch(job, key, at: cluster.now, cluster.reader, random: &cluster.random)
    cluster.propose(.childJobLaunch(forced))
    cluster.run(for: .minutes(5))
    try #require(cluster.health(key.id).status == .failing)

    cluster.stop(key.id, purge: true)
    try cluster.submit(work(key.id, job: nightly))
    #expect(cluster.health(key.id).status == .active)
  }

  @Test func aSysbatchLaunchThatFoundNoNodeDoesNotBlameTheNodes() throws {
    var cluster = PlayedCluster.batch()
    let pin = "constraint {\nattribute = \"${node.unique.name}\"\nvalue = \"missing\"\n}"
    try cluster.submit(Jobfile(id: key.id, type: "sysbatch", job: "periodic { crons = [\"* * * * *\"] }\n" + pin))
    cluster.run(for: .minutes(1))

    #expect(cluster.health(key.id).status == .failing)
    #expect(cluster.health(key.id).reason.hasSuffix("none was ready and feasible when it was launched"))
  }

  @Test func aJobIsBlockedWhileItsQuotaSkipsItsLaunches() throws {
    var cluster = PlayedCluster.batch()
    try cluster.submit(backup())
    try cluster.limit(#""Storage": {"Objects": 1}"#)
    #expect(cluster.health(key.id).status == .active)

    cluster.run(for: .minutes(1))
    #expect(cluster.started.isEmpty && cluster.health(key.id).status == .blocked)
    #expect(cluster.health(key.id).reason.hasPrefix(#"its launches are skipped: quota "q": objects exhausted"#))

    try cluster.limit(#""Storage": {"Objects": 100}"#)
    cluster.run(for: .minutes(1))
    #expect(cluster.started.count == 1 && cluster.health(key.id).status == .active)
  }
}
