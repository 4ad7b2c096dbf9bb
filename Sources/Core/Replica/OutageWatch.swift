internal import Raft

/// Tells the end of an outage (a lost quorum, or a restore) from an ordinary election.
///
/// Followers watch too: the first leader after an outage may lose its office before it has recorded which nodes are missing.
struct OutageWatch: Sendable {
  private struct Recovery {
    /// The last index of the log from before. Its index in the state is known only once a restore in the log has been applied.
    let index: UInt64
    /// Since when the present leader has been listening for nodes, on the monotonic clock. Each one begins anew.
    var listeningSince: UInt64
    /// The longest time that an earlier leader has listened.
    var longestListening: UInt64 = 0
  }

  /// An election takes one or two timeouts, and a few more if votes are split.
  private static let timeoutsOfOutage: UInt64 = 20

  private let longestElection: UInt64
  private var term: UInt64
  /// When a leader was last known to have a quorum; nil if none was since this server started.
  private var lastQuorum: UInt64?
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
    if wasLeaderless {
      noteRecovery(index: core.last.index, now: now)
    } else if let open = recovery, let lastQuorum {
      let listening: UInt64 = lastQuorum - min(open.listeningSince, lastQuorum)
      recovery = Recovery(
        index: open.index, listeningSince: now, longestListening: max(open.longestListening, listening))
    }

    term = core.term
    lastQuorum = now
  }

  mutating func noteRecovery(index: UInt64, now: UInt64) {
    // A server that has restarted replays an earlier restore only after its election.
    recovery = Recovery(index: max(index, recovery?.index ?? 0), listeningSince: now)
  }

  /// For a new leader: the last log index before an outage that has just ended; nil after an ordinary election.
  /// - Parameter detectionTime: how long a leader takes to mark the nodes that are missing.
  func indexBeforeOutage(detectionTime: UInt64) -> UInt64? {
    guard let recovery else { return nil }

    // A leader also needs a moment to take office, and to commit what it has found.
    let needed: UInt64 = detectionTime + longestElection / Self.timeoutsOfOutage
    return recovery.longestListening < needed ? recovery.index : nil
  }
}
