import Codec
import Model
import Scheduler
import State
import TestJobfiles
import Testing

@testable import Replica

@Suite struct GangTests {
  private func training(_ option: String = "gang = true", seconds: Int = 3600) -> Jobfile {
    work("train", slots: 3, count: 2, seconds: seconds, job: option, group: "network {\nport \"peer\" {}\n}")
  }

  private func running(_ file: Jobfile) throws -> PlayedCluster {
    var cluster = PlayedCluster.batch(nodes: 3)
    try cluster.submit(file)
    cluster.run(for: .seconds(10))
    return cluster
  }

  @Test(arguments: ["gang", "all_at_once"]) func membersKnowEachOtherAndOnlyAGangStopsTogether(option: String) throws {
    var cluster = try running(training("\(option) = true"))
    let old = cluster.running("train")
    cluster.end(old[1].id, on: old[1].nodeID, failed: true)
    cluster.run(for: .minutes(1))
    let new = cluster.running("train")
    try #require(new.count == 2)
    #expect((new[0].id == old[0].id) == (option != "gang") && cluster.violations == [])
    let variables = new[1].allocation(includingJob: true).gangVariables
    #expect(
      variables["NOMAD_GANG_ADDRS_peer"]
        == new.flatMap(\.ports).map { "\($0.hostIP):\($0.value)" }.joined(separator: ","))
    #expect(variables["NOMAD_GANG_SIZE"] == "2" && variables["NOMAD_GANG_LEADER_IP"] == new[0].ports[0].hostIP)
  }

  @Test func failuresUseUpAttemptsAndLostNodesDoNot() throws {
    var cluster = try running(training())
    for (attempts, isLost) in [(2, false), (3, true), (3, false)] {
      let member = try #require(cluster.running("train").first)
      if isLost { cluster.disconnect(member.nodeID) } else { cluster.end(member.id, on: member.nodeID, failed: true) }
      cluster.run(for: .minutes(2))
      #expect(cluster.placed.count == 2 * attempts)
    }
    #expect(cluster.running("train").isEmpty && cluster.health("train").status == .failed && cluster.violations == [])
  }

  @Test func aMemberThatHasCompletedRunsAgainWithTheOthers() throws {
    var cluster = try running(training(seconds: 100))
    for (member, fails) in zip(cluster.running("train"), [false, true]) {
      #expect(cluster.placed.allSatisfy { !$0.isServerTerminal })
      cluster.end(member.id, on: member.nodeID, failed: fails)
      cluster.run(for: .seconds(2))
    }
    cluster.run(for: .minutes(5))
    #expect(cluster.placed.count == 4 && cluster.health("train").status == .complete)
  }

  @Test func aNewSizeStartsTheGangAgainAndANewPriorityDoesNot() throws {
    var (cluster, file) = (try running(training()), training("gang = true\npriority = 60"))
    try cluster.submit(file)
    #expect(cluster.placed.count == 2 && cluster.running("train").map(\.priority) == [60, 60])
    file.count = 3
    try cluster.submit(file)
    cluster.run(for: .minutes(1))
    #expect(cluster.placed.count == 5 && cluster.running("train").count == 3 && cluster.violations == [])
  }

  @Test func smallGroupsMakeWayForLargeOnes() throws {
    var cluster = PlayedCluster.batch(nodes: 2)
    let large = Jobfile.group("large", count: 2).replacing("500", with: "3000")
    try cluster.submit(work("train", job: "gang = true", more: Jobfile.group("small") + "\n" + large))
    #expect(cluster.running("train").count == 4)
  }

  @Test func aGangKeepsItsRoomWhileItRestarts() throws {
    var cluster = PlayedCluster.batch(nodes: 2)
    try cluster.submit(training(), work("later", slots: 2))
    for _ in 0..<2 {
      cluster.run(for: .seconds(10))
      #expect(!cluster.started.contains("later"))
      let member = try #require(cluster.running("train").first)
      cluster.end(member.id, on: member.nodeID, failed: true)
      cluster.run(for: .minutes(1))
      #expect(cluster.started.count { $0 == "train" } == 4)
    }
    #expect(cluster.started.last == "later")
  }

  @Test(arguments: [(3, true), (4, false)]) func aNewVersionKeepsTheCapacityIfItNeedsNoMore(slots: Int, keeps: Bool)
    throws
  {
    var cluster = PlayedCluster.batch(nodes: 2)
    try cluster.submit(training(), work("later", slots: 2, seconds: 3600))
    cluster.run(for: .seconds(10))

    try cluster.submit(work("train", slots: slots, count: 2, seconds: 1800, job: "gang = true"))
    cluster.run(for: .minutes(1))
    #expect(cluster.running("train").count == (keeps ? 2 : 0))
  }

  @Test func aRestartIsExpectedAtTheEndOfItsDelay() throws {
    var cluster = try running(training("gang = true\nreschedule { delay = \"55s\" }"))
    let earliest: Timestamp = cluster.now + .seconds(55)
    let member = try #require(cluster.running("train").first)
    cluster.end(member.id, on: member.nodeID, failed: true)
    cluster.run(for: .seconds(40))

    #expect(try #require(cluster.line.first).expectedStart >= earliest.nanoseconds)
  }

  @Test func aRestartComesBeforeTheReservationOfALaterJob() throws {
    var cluster = PlayedCluster.batch(nodes: 2)
    try cluster.submit(training(), work("holder", slots: 2), work("last", slots: 3))
    cluster.run(for: .seconds(10))

    let member = try #require(cluster.running("train").first)
    cluster.end(member.id, on: member.nodeID, failed: true)
    cluster.run(for: .minutes(1))
    #expect(cluster.started == Array(repeating: "train", count: 4))
  }

  @Test func aLostMemberThatReportsAFailureLaterUsesNoAttempt() throws {
    var cluster = PlayedCluster.batch(nodes: 2)
    try cluster.submit(training("gang = true\nreschedule { attempts = 0 }"))
    cluster.run(for: .seconds(10))
    let members = cluster.running("train")
    cluster.disconnect(members[0].nodeID)
    for member in members { cluster.end(member.id, on: member.nodeID, failed: true) }
    cluster.run(for: .minutes(2))

    // The gang is still queued when the report arrives.
    try cluster.submit(work("urgent", slots: 4, job: "priority = 90"))
    cluster.reconnect(members[0].nodeID)
    cluster.run(for: .minutes(5))
    #expect(cluster.running("train").count == 2)
  }

  @Test func aFailureThatALostNodeCausedFailsNothing() throws {
    var cluster = try running(training("gang = true\nreschedule { attempts = 0 }", seconds: 100))
    try cluster.submit(work("next", job: after("job", "train")))
    let members = cluster.running("train")
    cluster.disconnect(members[0].nodeID)
    cluster.end(members[1].id, on: members[1].nodeID, failed: true)
    cluster.run(for: .minutes(10))
    #expect(cluster.health("next").status == .complete)
  }
}
