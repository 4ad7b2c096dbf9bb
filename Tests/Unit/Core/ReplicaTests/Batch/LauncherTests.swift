import Codec
import Explain
import Model
import Scheduler
import State
import TestJobfiles
import Testing

@testable import Replica

/// Gangs with a leader group.
@Suite struct LauncherTests {
  private let file = work(
    "mpi", count: 2, seconds: 9_000, job: "gang = true",
    more: Jobfile.group("launcher", "leader = true").replacing("driver", with: "env { SECONDS = 100 }\ndriver"))

  private func running() throws -> (PlayedCluster, leader: StoredAllocation, worker: StoredAllocation) {
    var cluster = PlayedCluster.batch(nodes: 2)
    try cluster.submit(file, work("next", job: after("job", "mpi")))
    cluster.run(for: .seconds(20))
    let members = cluster.running("mpi")
    return (
      cluster, try #require(members.first { $0.groupName == "launcher" }),
      try #require(members.first { $0.groupName == "web" })
    )
  }

  @Test func theLeaderStartsLastAndItsSuccessEndsTheJob() throws {
    var cluster = PlayedCluster.batch(nodes: 2)
    try cluster.submit(file, work("next", job: after("job", "mpi")))
    #expect(cluster.placed.filter(\.awaitsWorkers).map(\.groupName) == ["launcher"])
    #expect(try file.parsed().rank(ofGroup: "launcher", index: 0) == 0)

    for _ in 0..<1_500 {
      cluster.run(for: .milliseconds(100))
      let members = cluster.placed.filter { $0.jobKey.id == "mpi" }
      let workersStart = members.contains { $0.groupName == "web" && $0.clientStatus == .pending }
      #expect(members.contains(where: \.awaitsWorkers) == workersStart)
      #expect((cluster.stored("mpi")?.status == .dead) == members.allSatisfy(\.isClientTerminal))
    }
    #expect(cluster.placed.filter { $0.jobKey.id == "mpi" }.count { $0.endCause == .leaderEnded } == 2)
    #expect(cluster.health("mpi").status == .complete && cluster.started.last == "next" && cluster.violations == [])
  }

  @Test(arguments: [true, false]) func aWorkerThatFailsOrIsLostAsTheLeaderEndsChangesNothing(fails: Bool) throws {
    var (cluster, leader, worker) = try running()
    cluster.end(leader.id, on: leader.nodeID, failed: false)
    cluster.run(for: .milliseconds(500))
    if fails { cluster.end(worker.id, on: worker.nodeID, failed: true) } else { cluster.disconnect(worker.nodeID) }
    cluster.run(for: .minutes(5))
    #expect(cluster.health("mpi").status == .complete && cluster.started == ["mpi", "mpi", "mpi", "next"])
  }

  @Test(arguments: [true, false]) func anEarlierFailureRestartsAllAndHoldsTheLeaderAgain(ofLeader: Bool) throws {
    var (cluster, leader, worker) = try running()
    let member = ofLeader ? leader : worker
    cluster.end(member.id, on: member.nodeID, failed: true)
    for _ in 0..<1_000 where cluster.placed.count == 3 { cluster.run(for: .milliseconds(100)) }
    #expect(cluster.placed.count == 6 && cluster.placed.last { $0.groupName == "launcher" }?.awaitsWorkers == true)
    cluster.run(for: .minutes(5))
    #expect(cluster.health("mpi").status == .complete && cluster.violations == [])
  }

  @Test func theJobsReasonIsOfTheWorkersThatTheLeaderWaitsFor() throws {
    var cluster = PlayedCluster.batch(nodes: 2)
    try cluster.submit(work("mpi", job: "gang = true", group: "leader = true", more: Jobfile.group("workers")))

    #expect(cluster.health("mpi").reason.hasPrefix(#"group "workers": "#))
  }

  @Test(arguments: ["web", "launcher"]) func theJobsReasonIsOfTheGroupThatHasFailed(group: String) throws {
    var cluster = PlayedCluster.batch(nodes: 2)
    var once = file
    once.job += "\nreschedule {\nattempts = 0\nunlimited = false\n}"
    try cluster.submit(once)
    cluster.run(for: .seconds(20))

    let member = try #require(cluster.running("mpi").first { $0.groupName == group })
    cluster.end(member.id, on: member.nodeID, failed: true)
    cluster.run(for: .minutes(2))

    let health = cluster.health("mpi")
    #expect(health.status == .failed && health.waitReason == .notRescheduled)
    #expect(health.reason.hasPrefix("group \"\(group)\": ") && health.allocID == member.id)
  }

  @Test(arguments: [
    (work("a", group: "leader = true"), "gang = true"),
    (work("a", count: 0, job: "gang = true", group: "leader = true"), "at least 1"),
    (work("a", job: "gang = true", group: "leader = true", more: Jobfile.group("b", "leader = true")), "keep one"),
  ])
  func aLeaderThatCannotLeadIsRefused(file: Jobfile, problem: String) throws {
    #expect(try file.parsed().validate().map { "\($0)" }.joined().contains(problem))
  }
}
