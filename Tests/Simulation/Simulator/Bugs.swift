/// Mistakes that a shell around the core can make, made on purpose: a simulator that can't find them proves nothing.
/// Mistakes inside the core are mutants, in Tests/Simulation/Mutants.
public enum ShellBug: String, CaseIterable, Sendable {
  /// Writes are reported as done when they are handed to the disk: votes and acknowledgements go out before the sync.
  case answersBeforeSync
  /// Neither term nor vote is written.
  case forgetsTerm
  /// The rest of an entry that was torn by a crash is taken for an entry.
  case takesTornEntries
  /// A client is answered when its entry is on the leader's disk, without waiting for the majority.
  case answersBeforeCommit
  /// After a restart the state comes from the snapshot before the newest.
  case restoresOldSnapshot
  /// After a restart every entry of the log is applied, also those that the snapshot contains.
  case appliesTwiceAfterRestart
  /// A read is answered before the state has reached the read's index.
  case readsWithoutWaiting
  /// A leader answers reads without making sure that it still leads.
  case readsLocally
  /// A client sends a write without an answer again, although it may have happened.
  case repeatsWrites
  /// The log is compacted although the snapshot is not on disk yet.
  case compactsBeforeSnapshot
  /// Entries that a new leader overruled stay in the log on disk.
  case skipsTruncation
  /// A snapshot is stored without its configuration.
  case losesMembership
  /// A write that failed for want of room is reported as done.
  case ignoresFullDisk
  /// A disk that is older than what it has acknowledged is taken as it is.
  case trustsOlderDisk
  /// A server that found out that its disk is older than what it acknowledged has forgotten so after the next restart.
  case forgetsQuarantine
  /// The pieces of an incoming snapshot are put together without looking at their offsets.
  case mixesPieces

  // What only clusters with worker nodes show.

  /// An agent begins what is new before what it takes the place of has ended: ports, cores and memory are there twice.
  case beginsBeforeEnd
  /// An agent that was given up for dead and comes back begins what is new while the lost still have their ports.
  case reusesPortsOfTheLost
  /// An agent believes a server that lags: what it was told to run since ends.
  case takesOlderLists
  /// An agent says once what has become of an allocation, whether it was heard or not.
  case reportsOnce
  /// An agent does not say again what a restored state has forgotten.
  case repeatsNothing
  /// An operator is told that a change is done when it is in the leader's log.
  case answersChangesBeforeCommit
  /// Variables are read from any server, as it is.
  case readsAnywhere
  /// A server forgets to tell its duties of nodes that come back: those that went silent stay down.
  case ignoresReturningNodes
  /// An agent gives a volume back while the tasks that write to it are still being stopped.
  case releasesVolumesEarly
  /// An operator detaches a volume from a lost node without making sure that the node is off.
  case detachesLiveWriters

  /// An agent begins a standby that the servers have not released.
  case beginsStandbys
  /// An agent restarts with a new configuration without waiting for its turn.
  case takesNoTurns

  /// The workload in which it shows soonest.
  var family: Family {
    if isOfRollouts { return .rollouts }
    if isOfClusters { return .cluster }
    return self == .forgetsQuarantine ? .elections : .registers
  }

  /// Whether it needs standbys or a changing configuration to show.
  public var isOfRollouts: Bool { self == .beginsStandbys || self == .takesNoTurns }

  /// Whether it needs worker nodes to show.
  public var isOfClusters: Bool {
    switch self {
    case .beginsBeforeEnd, .reusesPortsOfTheLost, .takesOlderLists, .reportsOnce, .repeatsNothing,
      .answersChangesBeforeCommit, .releasesVolumesEarly, .detachesLiveWriters,
      .readsAnywhere,
      .ignoresReturningNodes:
      true
    default: false
    }
  }
}
