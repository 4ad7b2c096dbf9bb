import Codec
import Model
import Raft
import State
import Testing

@testable import Replica

@Suite struct HeartbeatTests {
  /// The heartbeat may be waiting behind the work that took so long.
  @Test func aNodeDoesNotExpireWhileTheLeaderIsNotListening() throws {
    var group = Group(voters: 1) { $0.duties.standstill = .hours(1) }
    let leader = group.electSomebody()
    group.propose(leader, node(1), token: 1)
    let heardUntil = group.instant().wall
    group.monotonic += 60_000_000_000
    group.wall += 60_000_000_000
    var replica = group[leader]
    while replica.work(at: group.instant(), heardUntil: heardUntil) {}
    #expect(replica.state.reader.nodes.map { $0.value.value.status } == [.ready])
    while replica.work(at: group.instant()) {}
    #expect(replica.state.reader.nodes.map { $0.value.value.status } == [.down])
  }

  /// A second election may come before or after the first leader has marked the node.
  @Test(arguments: [nil, 2, 16] as [Int64?]) func nodesGetTimeAfterALostQuorum(secondElection: Int64?) {
    var group: Group = .init(voters: 3) { $0.duties.failoverHeartbeatTTL = .seconds(40) }
    let first: ServerID = group.electSomebody()
    group.propose(first, node(1), token: 1)
    group.deliver()

    group.cut = Set(group.replicas.keys)
    group.run(milliseconds: 8_000)
    group.cut = []
    var leader: ServerID = group.electSomebody()
    if let secondElection {
      group.run(milliseconds: secondElection * 1_000)
      group.cut = [leader]
      leader = group.electSomebody()
    }

    group.run(milliseconds: 18_000)
    #expect(group[leader].committed.nodes.map { $0.value.value.status } == [.initializing])
    group.run(milliseconds: 25_000)
    #expect(group[leader].committed.nodes.map { $0.value.value.status } == [.down])
  }

  @Test func theTimeToLiveGrowsWithTheNumberOfNodes() {
    var configuration = DutyConfiguration()
    configuration.maxHeartbeatsPerSecond = 50
    var heartbeats = Heartbeats(configuration)
    let now = Timestamp(nanoseconds: 0)
    #expect(heartbeats.beat(Identifier(high: 1, low: 1), nodes: 1, now: now) == .seconds(10))
    #expect(heartbeats.beat(Identifier(high: 1, low: 1), nodes: 10_000, now: now) == .seconds(200))
  }

  /// 14 s are the time to live and the grace; 500 nodes may add 5 s.
  @Test(arguments: [(0, 14), (10, 14), (100, 19)]) func aCrowdThatReconnectsGivesTheSilentMoreTime(
    perSecond: Int, limit: Int64
  ) throws {
    var (state, heartbeats) = (State(), Heartbeats(DutyConfiguration()))
    let start = Timestamp(nanoseconds: 0)
    for number in 1...500 as ClosedRange<UInt64> { _ = try state.apply(node(number), index: number, time: start).get() }
    heartbeats.begin(state.reader, now: start)
    let first = (1...60 as ClosedRange<Int64>).first { second in
      for _ in 0..<perSecond { heartbeats.noteReturn(now: start + .seconds(second - 1)) }
      return heartbeats.expired(now: start + .seconds(second), state.reader) != nil
    }
    #expect(first == limit)
  }

  @Test func nodesThatFallSilentInSuccessionAreMarkedInBatches() throws {
    var (state, heartbeats) = (State(), Heartbeats(DutyConfiguration()))
    let start = Timestamp(nanoseconds: 0)
    for number in 1...400 as ClosedRange<UInt64> { _ = try state.apply(node(number), index: number, time: start).get() }
    for (number, (id, _)) in state.reader.nodes.enumerated() {
      _ = heartbeats.beat(id, nodes: 400, now: start + .milliseconds(Int64(number)))
    }
    let batches = (14_000...14_400 as ClosedRange<Int64>).compactMap {
      heartbeats.expired(now: start + .milliseconds($0), state.reader)?.update.updates.count
    }
    #expect(batches.count == 41)
    #expect(batches.reduce(0, +) == 400)
  }
}
