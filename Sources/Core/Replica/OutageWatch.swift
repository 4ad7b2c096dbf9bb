internal import Raft

/// Tells the end of an outage (a lost quorum, or a restore) from an ordinary election.
///
/// Followers watch too: the first leader after an outage may lose its office before it has recorded which nodes are missing.
struct OutageWatch: Sendable {
  private struct Recovery {
    let term: UInt64
    /// On the monotonic clock.
    let time: UInt64
    /// The last index of the log from before. Its index in the state is known only once a restore in the log has been applied.
    let index: UInt64
  }

  /// An election takes one or two timeouts, and a few more if votes are split.
  private static let timeoutsOfOutage: UInt64 = 20

  private let longestElection: UInt64
  private var term: UInt64
  /// When a leader was last known to have a quorum; nil if none was since this server started.
  private var lastQuorum: UInt64?
  /// The same for the leader of the term before.
  private var endOfLastTerm: UInt64 = 0
  private var recovery: Recovery?

  init(term: UInt64, limits: Limits) {
    self.term = term
    longestElection = limits.electionTimeout * Self.timeoutsOfOutage
  }

  /// Looks at the consensus after an input.
  mutating func note(_ core: borrowing RaftCore, now: UInt64) {
    guard core.leader != nil else { return }
    guard core.term != term else {
      lastQuorum = max(lastQuorum ?? 0, now - min(core.sinceContact, now))
      return
    }

    // A server that was away itself cannot know whether the others had a quorum, and a needless hold is the smaller harm.
    let wasLeaderless: Bool = lastQuorum.map { now > $0 + longestElection } ?? true
    term = core.term
    endOfLastTerm = lastQuorum ?? now
    lastQuorum = now
    if wasLeaderless { noteRecovery(index: core.last.index, now: now) }
  }

  mutating func noteRecovery(index: UInt64, now: UInt64) {
    // A server that has restarted replays an earlier restore only after its election.
    recovery = Recovery(term: term, time: now, index: max(index, recovery?.index ?? 0))
  }

  /// For a new leader: the last log index before an outage that has just ended; nil after an ordinary election.
  /// - Parameter detectionTime: how long a leader takes to mark the nodes that are missing.
  func indexBeforeOutage(now: UInt64, detectionTime: UInt64) -> UInt64? {
    guard let recovery else { return nil }

    // The last leader has also needed a moment to take office, and to commit what it has found.
    let markedBy: UInt64 = recovery.time + detectionTime + longestElection / Self.timeoutsOfOutage
    return recovery.term == term || endOfLastTerm < markedBy ? recovery.index : nil
  }
}
