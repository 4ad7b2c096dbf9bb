public import Raft
public import State

/// What the host's disk has done.
extension Replica {
  /// Every write up to this number is on disk.
  public mutating func written(through number: UInt64, at instant: Instant) {
    enter(instant, isUrgent: true)
    if !core.isMembershipSettled { flush() }
    core.written(through: number, now: instant.monotonic, jitter: instant.jitter)
    absorb()
  }

  /// A write failed because there is no room: nothing of it or of later ones is on disk.
  public mutating func storageFull(at instant: Instant) {
    enter(instant)
    flush()
    // The core waits for none any more, and what is on the disk is about to be looked at.
    output.tasks.removeAll { if case .install = $0 { true } else { false } }
    let wasAlone = core.decidesAlone
    core.storageFull(now: instant.monotonic, jitter: instant.jitter)
    absorb()
    // Nobody else has heard of them.
    if wasAlone { giveUpUndecided(.storage) }
  }

  /// There is room again; `recovered` is what the disk has, and `state` what its snapshot holds. No write from before is
  /// reported as done after this.
  public mutating func storageRecovered(_ recovered: RaftCore.Recovered, state: State, at instant: Instant) {
    enter(instant)
    flush()
    core.storageRecovered(recovered, now: instant.monotonic, jitter: instant.jitter)
    if let snapshot = recovered.snapshot { adopt(state, of: snapshot) }
    absorb()
  }

  /// Takes the state of another server's snapshot, if the core has gone on to it.
  private mutating func adopt(_ installed: State, of snapshot: Snapshot) {
    // After an outage a survivor may go back to a shorter log of a newer term.
    let isNewer = snapshot.position.index > applied.index || snapshot.position.term > applied.term
    guard core.delivered == snapshot.position.index, isNewer else { return }
    state = installed
    committed = installed.reader
    applied = snapshot.position
    lastSnapshot = snapshot.position.index
    bytesSinceSnapshot = 0
    output.publications.append(.replaced)
    // Which of the entries in it were proposed here can't be seen any more.
    giveUpUndecided(.uncertain)
  }

  /// The disk failed in a way that leaves unknown what is on it. Nothing of what was asked to be written may be counted on
  /// or tried again: this server takes no part until it is started anew and has read its disk.
  public mutating func storageFailed(because reason: String, at instant: Instant) {
    enter(instant)
    flush()
    core.withdraw(because: reason, now: instant.monotonic, jitter: instant.jitter)
    absorb()
    giveUpUndecided(.uncertain)
  }

  /// Ends `Output.Task.readEntries`; none when they could not be read.
  public mutating func entriesRead(_ entries: [Entry], for follower: ServerID, at instant: Instant) {
    enter(instant)
    flush()
    core.entriesRead(entries, for: follower, now: instant.monotonic, jitter: instant.jitter)
    absorb()
  }

  /// Ends `Output.Task.readPiece`; nil when the snapshot is not there any more.
  public mutating func pieceRead(
    _ bytes: [UInt8]?, of snapshot: Snapshot, offset: UInt64, for follower: ServerID, at instant: Instant
  ) {
    enter(instant)
    flush()
    core.pieceRead(bytes, of: snapshot, offset: offset, for: follower, now: instant.monotonic, jitter: instant.jitter)
    absorb()
  }

  /// Ends `Output.Task.writePiece`.
  public mutating func pieceWritten(_ piece: SnapshotPiece, succeeded: Bool, at instant: Instant) {
    enter(instant)
    flush()
    core.pieceWritten(piece, succeeded: succeeded, now: instant.monotonic, jitter: instant.jitter)
    absorb()
  }

  /// Ends `Output.Task.install`: the snapshot is stored and whole, the log on disk begins behind it, and this is the state
  /// that it holds. Nil when it could not be used; then nothing has changed.
  public mutating func installed(_ snapshot: Snapshot, state installed: State?, at instant: Instant) {
    enter(instant)
    flush()
    core.installed(snapshot, succeeded: installed != nil, now: instant.monotonic, jitter: instant.jitter)
    if let installed { adopt(installed, of: snapshot) }
    absorb()
  }

  /// Ends a `SnapshotOrder`: the snapshot is stored. Nil when it could not be; it is due again after the next entries.
  public mutating func snapshotTaken(_ snapshot: Snapshot?, at instant: Instant) {
    enter(instant)
    flush()
    isTakingSnapshot = false
    if let snapshot { core.snapshotTaken(snapshot, now: instant.monotonic, jitter: instant.jitter) }
    absorb()
  }
}
