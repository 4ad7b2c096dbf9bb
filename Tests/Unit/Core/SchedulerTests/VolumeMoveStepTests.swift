import Codec
import Explain
import Model
import State
import Testing

@testable import Scheduler

/// The phases of a move, and the replacements of its users. The job "db" has the volume "data" on node 0.
@Suite struct VolumeMoveStepTests {
  private let site: VolumeSite
  private let data: Identifier

  init() throws {
    site = try VolumeSite(nodes: 4)
    data = try site.create("data")
  }

  private func copied(count: Int = 1, volumes: [String] = ["data"]) throws -> VolumeMove {
    try site.run("db", with: volumes, count: count)
    let move = try site.begin(data)
    try site.enter(.waiting, move)
    return move
  }

  @Test(arguments: [1, 2]) func usersStopWhenPreparedAndStartWhenTheVolumeIsThere(count: Int) throws {
    let move = try copied(count: count)
    let standbys = site.standbys("db")
    #expect(standbys.map(\.nodeID) == Array(repeating: move.target, count: count))
    #expect(try site.step(move) == .wait)

    try site.prepare("db")
    #expect(try !site.cluster.evaluate("db").advances)
    #expect(try site.step(move) == .enter(.switching))

    try site.enter(.switching, move)
    #expect(try site.step(move) == .wait)
    try site.endStopped("db")
    #expect(try site.step(move) == .ask([move.source, move.target], next: .finishing))

    try site.enter(.finishing, move)
    try site.cluster.evaluate("db")
    #expect(site.live("db").filter(\.awaitsPredecessor).map(\.id) == standbys.map(\.id))

    try site.list(move.volumes[0], on: move.target)
    try site.cluster.evaluate("db")
    #expect(site.live("db").filter { !$0.awaitsPredecessor }.map(\.id) == standbys.map(\.id))
    #expect(Set(site.reader.hostVolumeClaims.map(\.value.value.allocID)) == Set(standbys.map(\.id)))
  }

  @Test func aFailedStandbyEndsTheMoveAndStopsNothing() throws {
    let move = try copied()
    let old = site.live("db").map(\.id)
    try site.report(site.standbys("db")) { $0.clientStatus = .failed }
    try site.cluster.evaluate("db")
    if case .giveUp = try site.step(move) {} else { Issue.record("the move goes on") }

    try site.enter(.undoing, move)
    try site.enter(nil, move)
    #expect(site.live("db").map(\.id) == old)

    let second = try site.begin(data, to: site.nodes.firstIndex(of: move.target))
    try site.enter(.waiting, second)
    #expect(try site.step(second) == .wait && site.standbys("db").count == 1)
  }

  @Test(arguments: [false, true]) func aMoveThatIsUndoneLeavesItsUserOnTheSource(hasSwitched: Bool) throws {
    let move = try copied()
    let old = site.live("db").map(\.id)
    if hasSwitched { try site.enter(.switching, move) }

    try site.enter(.undoing, move)
    try site.endStopped("db")
    #expect(site.live("db").map(\.nodeID) == [move.source] && site.standbys("db").isEmpty)
    #expect((site.live("db").map(\.id) != old) == hasSwitched)
  }

  @Test func aGroupThatIsRenamedDuringTheCopyIsPreparedOnTheTarget() throws {
    var job = try site.run("db", with: ["data"])
    let move = try site.begin(data)
    job.taskGroups[0].name = "renamed"
    try site.cluster.run(job)

    try site.prepare("db")
    try site.cluster.evaluate("db")
    try site.endStopped("db")
    try site.cluster.settle("db", healthy: true)
    try site.enter(.waiting, move)
    #expect(site.standbys("db").map(\.nodeID) == [move.target] && site.standbys("db").map(\.groupName) == ["renamed"])
  }

  @Test func anUpdateDoesNotWaitForTheCopy() throws {
    let job = try site.run("db", with: ["data"])
    let move = try site.begin(data)
    try site.enter(.copying, move)

    try site.cluster.run(job.destructivelyChanged())
    #expect(site.standbys("db").map(\.nodeID) == [move.source])

    try site.prepare("db")
    try site.cluster.evaluate("db")
    try site.endStopped("db")
    try site.cluster.settle("db", healthy: true)
    try site.cluster.evaluate("db")
    #expect(site.standbys("db").map(\.nodeID) == [move.target])
    #expect((site.standbys("db") + site.live("db")).map(\.job.value.version) == [1, 1])
  }

  /// Release 0.4 has placed no standby and reserved nothing.
  @Test(arguments: [false, true]) func aMoveOfAnEarlierReleaseGoesOnIfItsTargetStillFits(fits: Bool) throws {
    try site.run("db", with: ["data"])
    let move = try site.begin(data)
    var change = HostVolumeChange(move.volumes[0], entering: .waiting)
    change.volume?.move?.sizeMB = 0
    try site.cluster.apply(.hostVolumeChange(change))
    if !fits { try site.change(node: move.target) { $0.nodeResources?.memory.memoryMB = 100 } }
    #expect(try site.step(move) == .confirmTarget)

    var dryRun = site.dryRun
    let isConfirmed = (try? dryRun.confirm(move)) != nil
    #expect(isConfirmed == fits)

    try site.enter(.waiting, move)
    try site.prepare("db")
    #expect(try site.step(move) == (fits ? .enter(.switching) : .confirmTarget))
  }

  @Test func replicasPrepareTogetherAndSwitchOneAtATime() throws {
    let twin = try site.create("data", on: 1)
    try site.run("db", with: ["data"], count: 2) { $0.constraints = [makeConstraint("", "distinct_hosts", "true")] }
    let moves = [try site.begin(data), try site.begin(twin)]
    for move in moves { try site.enter(.waiting, move) }
    #expect(Set(site.standbys("db").map(\.nodeID)) == Set(site.nodes[2...]))

    try site.prepare("db")
    #expect(try moves.map(site.step) == [.enter(.switching), .enter(.switching)])

    try site.enter(.switching, moves[0])
    try site.endStopped("db")
    #expect(try site.step(moves[1]) == .wait)
  }

  @Test(arguments: [HostVolumeMove.Phase.finishing, .undoing])
  func theFirstEntryDecidesForAllVolumes(phase: HostVolumeMove.Phase) throws {
    try site.create("log")
    let move = try copied(volumes: ["data", "log"])
    try site.enter(.switching, move)
    try site.cluster.setStatus(move.target, .down)
    if case .giveUp = try site.step(move) {} else { Issue.record("the move goes on") }

    try site.enter(phase, move, entries: 1)
    #expect(try site.step(move) == .enter(phase))

    try site.enter(phase, move)
    let nodes = phase == .finishing ? [move.target, move.source] : [move.source]
    #expect(try site.step(move) == .ask(nodes, next: nil))
    #expect(try site.current(move).volumes.map(\.nodeID) == [nodes[0], nodes[0]])
  }

  @Test func aDrainWaitsForACopyThatARestoreHasMadeTheServersForget() throws {
    func end(isPastDeadline: Bool) -> DrainEnd {
      DrainEnd(of: site.nodes[1], isPastDeadline: isPastDeadline, site.reader)
    }
    try site.list(try #require(site.reader.hostVolumes[data]).value, on: site.nodes[1])
    #expect(end(isPastDeadline: false) == .complete, "the recorded node has the volume")

    try site.cluster.setStatus(site.nodes[0], .down)
    #expect(end(isPastDeadline: false) == .notYet)
    #expect(end(isPastDeadline: true) == .incomplete)
  }

  @Test func aDrainIsCompleteOnlyWithoutItsMigratingVolumes() throws {
    func end(isPastDeadline: Bool = true) -> DrainEnd {
      DrainEnd(of: site.nodes[0], isPastDeadline: isPastDeadline, site.reader)
    }
    #expect(end() == .notYet)

    let failed = try site.begin(data)
    try site.enter(.undoing, failed)
    #expect(end() == .incomplete && end(isPastDeadline: false) == .notYet)
    try site.enter(nil, failed)

    let move = try site.begin(data)
    #expect(end() == .notYet)
    #expect([move.source, move.target].flatMap(site.reader.data(onNode:)).map(\.role) == [.only, .spare])

    try site.enter(.finishing, move)
    #expect([move.source, move.target].flatMap(site.reader.data(onNode:)).map(\.role) == [.spare, .only])

    // A move ends only after its nodes have said what they offer.
    try site.list(move.volumes[0], on: move.target)
    try site.change(node: move.source) { $0.hostVolumes["data"] = nil }
    try site.enter(nil, move)
    #expect(end() == .complete)
  }
}
