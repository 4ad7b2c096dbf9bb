#if DELIBERATE_BUGS
  /// Mistakes in the core that the simulator must find. In no build but that of `make sim-bugs`; mistakes that a shell can
  /// make are doubles of the simulator's shell instead.
  public enum DeliberateBug: String, CaseIterable, Sendable {
    /// A candidate counts answers instead of servers.
    case everyAnswerIsAVoteMore
    /// After a restart a server does not know for whom it has voted in this term, and votes at once: the pause that it
    /// makes otherwise hides what it has forgotten.
    case forgetsVote
    /// A vote goes to whoever asks first, however short its log.
    case votesForShorterLogs
    /// A leader counts an entry of an older term as committed (dissertation figure 3.7).
    case commitsOlderTermsByCounting
    /// Joint consensus is forgotten when counting acknowledgements.
    case committedByNewerHalfAlone
    /// Joint consensus is forgotten when counting votes.
    case electedByNewerHalfAlone
    /// Whoever asks hears that an election would succeed, although a leader is there: a server that does not hear it deposes
    /// it (§9.6).
    case preVotesAgainstLeaders
    /// A leader without a majority's answers goes on leading (§6.2).
    case leadsAlone
    /// The lease goes on after leadership was offered (§6.4.1).
    case keepsLeaseAfterOffer
    /// The entries of a late request take the place of equal ones, and what follows on them goes (§3.5).
    case truncatesEqualEntries
    /// After a restart a server votes at once, although it may have answered a leader that relies on it for its lease a
    /// moment ago (§6.4.1).
    case forgetsLeader
    /// A configuration stays in use when its entry was overruled (§4.1).
    case keepsTruncatedMembership
    /// When a disk has room again what was known to be committed still counts, although the log ends earlier or with
    /// entries that were overruled since.
    case keepsCommitAfterFullDisk
    /// A server whose count of starts went back is listened to.
    case acceptsOlderStarts
    /// A leader does not notice that a follower lacks what it acknowledged before it was started again.
    case overlooksLostEntries
    /// A follower acknowledges all that it has, and not what the request has shown to be equal (§3.5).
    case acknowledgesWholeLog
    /// What the leader has committed counts as committed in a follower's log beyond the entries that are known to be equal
    /// (figure 3.1, AppendEntries rule 5).
    case commitsBeyondRequest
    /// A new leader answers reads before an entry of its own term is committed (§6.4 step 1).
    case readsBeforeOwnTerm
    /// A read is answered by a round of questions that began before it.
    case readsByOlderRound
    /// A lease counts from when answers come and not from when the questions left (§6.4.1).
    case leaseFromAnswer
    /// A snapshot is installed although the log has more than it (§5.3, figure 5.3 step 6).
    case takesOlderSnapshots
    /// A leader counts entries as being on its own disk that are still on their way there (§10.2.1).
    case countsUnsyncedEntries
    /// A read takes the leader's answer to a read of this server's last start, which had the same number.
    case takesAnswersOfOlderStarts
    /// A change of the members begins while the last one is still on its way (§4.1).
    case overlapsChanges

    /// The mistake to make. Set once, before the first core is made.
    nonisolated(unsafe) public static var active: DeliberateBug?
  }
#endif
