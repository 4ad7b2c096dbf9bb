/// What a simulator must make happen to have tried anything. Counted where it takes effect, not where it is ordered: a
/// fault that nobody notices has tested nothing.
public enum Occurrence: Int, CaseIterable, Sendable {
  case crash
  case leaderCrash
  /// The process ended after some of the outputs of one call and before others.
  case crashBetweenOutputs
  /// Work that was handed to the disk was not there after a crash.
  case unsyncedLost
  /// Work that was never reported as done was there after a crash.
  case unsyncedKept
  case tornWrite
  case messageLost
  case messageDoubled
  case messageLate
  /// Lost between two servers that can't reach each other at all.
  case messageCut
  /// Lost while the other way works.
  case messageCutOneWay
  case slowSync
  case diskFull
  case diskRecovered
  /// Another server's snapshot was stored, and then there was no room to replace the log by it.
  case snapshotWithoutLog
  /// Something came for a process that was stopped by a signal.
  case heldByPause
  case clockDrift
  case clockJump
  case leadershipTransfer
  case membershipChange
  case jointMembership
  case learner
  case leaderRemoved
  case snapshotTaken
  case snapshotInstalled
  /// A process began with a snapshot of its disk.
  case snapshotRestored
  case quarantine
  case logTruncated
  /// A follower was so far behind that its entries came from the disk.
  case entriesReadFromDisk
  case readByRound
  case readByLease
  case readAtFollower
  /// A client was told that nobody knows.
  case unknownOutcome
  case machineKilled
  case agentKilled
  case taskFailed
  case wallClockSet
  /// A server heard of another by gossip.
  case gossipJoin
  /// Gossip took a server for failed.
  case gossipFailure
  /// The leader changed the members because of what gossip knows.
  case autopilotChange
  case autopilotConfigured
  case memberRemoved
  case stateSaved
  /// A saved state took the place of the present one.
  case stateRestored
  /// Some pieces of a saved state were in the log, and the others never came.
  case restorationBrokenOff
  /// An allocation began with a CSI volume.
  case volumeMounted
  /// A claim stayed for a task that went on writing on a lost node.
  case lostWriterAwaited

  // Elections.
  case voterCrash
  case newLeaderCut
  case leaderReachesOne
  case officeOffered
  case askedCrash
  case askingPause
  case fullAtTruncation
  /// Something came for a process that was away for a moment.
  case heldByRestart
  /// A leader that reached one other server was asked to make a cluster of the two.
  case changeWithoutMajority
  /// The answer to a read came to a server that had been started again since.
  case answerOfOlderStart
  /// The leader that knew why a server must not vote was gone when that one was started again.
  case quarantineUnwitnessed

  // A minority in trouble.
  case minorityInTrouble
  case diskPutBack

  // Rollouts.
  case standbyReleased
  case standbyFailed
  case standbyCancelled
  case turnTaken
  case turnReverted
  case turnHalted

  /// Whether runs of a family are to have it.
  public func isExpected(of family: Family) -> Bool {
    switch family {
    case .registers: rawValue < Occurrence.machineKilled.rawValue
    case .elections:
      [
        .crash, .leaderCrash, .messageCut, .voterCrash, .newLeaderCut, .leaderReachesOne, .officeOffered, .askedCrash,
        .askingPause,
        .fullAtTruncation, .heldByRestart, .changeWithoutMajority, .answerOfOlderStart,
        .quarantineUnwitnessed,
      ].contains(self)
    case .minority:
      [
        .crash, .messageCut, .messageCutOneWay, .slowSync, .diskFull, .heldByPause, .clockDrift, .clockJump,
        .minorityInTrouble, .diskPutBack,
      ].contains(self)
    case .rollouts, .quotas: rawValue >= Occurrence.standbyReleased.rawValue
    case .cluster: rawValue < Occurrence.voterCrash.rawValue
    }
  }
}

/// How often each of them happened.
public struct Coverage: Sendable {
  private var counts = [Int](repeating: 0, count: Occurrence.allCases.count)

  /// Nothing yet.
  public init() {}

  /// How often something happened.
  public subscript(_ what: Occurrence) -> Int { counts[what.rawValue] }

  /// What never happened although it is to.
  public func missing(from family: Family) -> [Occurrence] {
    Occurrence.allCases.filter { self[$0] == 0 && $0.isExpected(of: family) }
  }

  mutating func note(_ what: Occurrence) { counts[what.rawValue] += 1 }

  /// Adds another run's.
  public mutating func add(_ other: Coverage) { for place in counts.indices { counts[place] += other.counts[place] } }
}
