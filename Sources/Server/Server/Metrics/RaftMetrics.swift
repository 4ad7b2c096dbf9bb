internal import Codec
internal import Raft
internal import Telemetry

/// What the shell sees of Raft: roles, writes, commits and the followers' answers.
struct RaftMetrics: Sendable {
  private struct Follower {
    let append: TimerMetric = TimerMetric()
    let heartbeat: TimerMetric = TimerMetric()
    let entries: CounterMetric = CounterMetric()
    var match: UInt64?
  }

  static let leaderWrite: TimerMetric = Metrics.timer("raft.leader.dispatchLog")
  static let followerWrite: TimerMetric = Metrics.timer("raft.rpc.appendEntries.storeLogs")
  let lastContact: TimerMetric = Metrics.timer("raft.leader.lastContact")
  private let proposed: CounterMetric = Metrics.counter("raft.apply")
  private let commit: TimerMetric = Metrics.timer("raft.commitTime")
  private let barriers: CounterMetric = Metrics.counter("raft.barrier")
  private let asFollower: CounterMetric = Metrics.counter("raft.state.follower")
  private let asCandidate: CounterMetric = Metrics.counter("raft.state.candidate")
  private let asLeader: CounterMetric = Metrics.counter("raft.state.leader")
  private let heartbeatTimeouts: CounterMetric = Metrics.counter("raft.transition.heartbeat_timeout")
  private let leaseTimeouts: CounterMetric = Metrics.counter("raft.transition.leader_lease_timeout")

  private var role: RaftCore.Role = .follower
  private var term: UInt64 = 0
  private var electedAt: Int64 = 0
  private var followers: [ServerID: Follower] = [:]
  /// This leader's writes that are not committed, oldest first.
  private var writes: [(last: UInt64, began: Int64)] = []
  private var lastWritten: Int = 0
  private var lastCommitted: Int = 0

  init() { asFollower.add() }

  /// Counts a change of role. A server that decides alone goes through an election between two looks.
  mutating func note(role new: RaftCore.Role, term newTerm: UInt64, isMember: Bool) {
    defer { (role, term) = (new, newTerm) }
    guard new != role else { return }
    if role == .leader { (writes, followers) = ([], [:]) }
    // A leader that nobody has deposed has lost its majority.
    if role == .leader, newTerm == term, isMember { leaseTimeouts.add() }
    if role == .follower, new == .preCandidate { heartbeatTimeouts.add() }
    if new == .follower { asFollower.add() } else if role == .follower || role == .leader { asCandidate.add() }
    if new == .leader {
      asLeader.add()
      electedAt = Metrics.now
    }
  }

  /// This leader has applied everything of earlier terms.
  func tookOver() {
    barriers.add()
    Metrics.timer("nomad.leader.barrier").record(since: electedAt)
  }

  /// - Returns: the timer for the write; nil if it has no entries.
  mutating func began(_ write: Output.Write, at now: Int64) -> TimerMetric? {
    guard let last = write.entries.last else { return nil }
    guard role == .leader else { return Self.followerWrite }
    lastWritten = write.entries.count
    proposed.add(lastWritten, at: now)
    writes.append((last.index, now))
    return Self.leaderWrite
  }

  mutating func committed(_ count: Int, through index: UInt64, at now: Int64) {
    lastCommitted = count
    let done: Int = writes.firstIndex { $0.last > index } ?? writes.count
    for write in writes[..<done] { commit.record(nanoseconds: now - write.began, at: now) }
    writes.removeFirst(done)
  }

  /// An answer carries the time at which its request was sent.
  /// - Parameter clock: the replica's monotonic clock.
  mutating func received(_ message: Message, clock: () -> Int64) {
    guard role == .leader, message.term == term, case .appendReply(let reply) = message.body,
      case .matched(let index) = reply.outcome
    else { return }
    let (elapsed, now) = (clock() &- Int64(clamping: reply.sent), Metrics.now)
    var follower: Follower = followers[message.from] ?? Follower()
    let added: UInt64 = index - min(index, follower.match ?? index)
    (added > 0 ? follower.append : follower.heartbeat).record(nanoseconds: elapsed, at: now)
    follower.entries.add(Int(clamping: added), at: now)
    follower.match = max(index, follower.match ?? 0)
    followers[message.from] = follower
  }

  func add(to readings: inout MetricReadings, _ status: RaftStatus) {
    readings.gauge("raft.lastIndex", count: status.lastIndex)
    readings.gauge("raft.appliedIndex", count: status.appliedIndex)
    readings.gauge("raft.term", count: status.term)
    readings.gauge("raft.commitNumLogs", count: lastCommitted)
    readings.gauge("raft.is_leader", status.isLeading ? 1 : 0)
    guard status.isLeading else { return }
    readings.gauge("raft.peers", count: status.peers.count)
    readings.gauge("raft.leader.dispatchNumLogs", count: lastWritten)
    for peer in status.peers {
      guard let follower = followers[peer.serverID] else { continue }
      let labels: MetricLabels = ["peer_id": peer.id.description]
      // The first is its name in Nomad's reference, the second in Nomad's scrape.
      readings.add("raft.replication.appendEntries", follower.append, labels)
      readings.add("raft.replication.appendEntries.rpc", follower.append, labels)
      readings.add("raft.replication.appendEntries.logs", follower.entries, labels)
      readings.add("raft.replication.heartbeat", follower.heartbeat, labels)
    }
  }
}
