public import Codec
public import Explain
public import Raft
public import Scheduler
public import State

/// What one server is without its clock, disk and network: consensus, the replicated state, and a leader's duties.
///
/// A synchronous machine without a clock, randomness or I/O. A host drives it like this:
///
/// 1. It makes one from what is on disk: `RaftCore.Recovered`, and the state as of the recovered snapshot (`State()`
///    without one). Entries behind the snapshot are applied once a leader says that they are committed, not before.
/// 2. It calls an input for everything that happens, each with the `Instant`. One input after the other, from one thread.
/// 3. After one or several inputs it calls `work` until that returns false (or breaks off to look after something else
///    first), then `takeOutput`, and does what the output says. All entries that were made between two calls of
///    `takeOutput` share one write and one message to each follower. `takeUrgentOutput` gives a part of it earlier.
/// 4. Not later than `nextDeadline` it calls `tick`.
///
/// On a leader `state` is ahead of the log: every proposal is applied to it at once, so the next one, and the scheduler,
/// see it (a plan can't conflict). `committed`, which is what others may see, follows as entries come to be on a
/// majority's disks; nothing is applied twice. A leader that loses its office rewinds `state` to `committed`, and its
/// proposals wait until the next leader's log shows what became of them.
///
/// A new leader applies everything of earlier terms first (`isLeading` says when it has), and only then takes proposals and
/// begins its duties, from the state: nodes get a whole time to live, evaluations and deployments go on where they were.
public struct Replica: Sendable {
  /// As given.
  public let configuration: ReplicaConfiguration
  /// The part that agrees with other servers; for looking.
  public internal(set) var core: RaftCore
  /// On a leader with every proposal that is on its way; else as `committed`.
  public internal(set) var state: State
  /// The state that is on a majority's disks. It moves over all entries at once that were made between two calls of
  /// `takeOutput` of their leader, or that a follower learned of together: a copy of the state for each entry would have
  /// every change of a table copy what the one before has just written.
  public internal(set) var committed: StateReader
  /// The last entry that `committed` contains. Its index may be greater than `committed.index`, as entries of the
  /// consensus change no state.
  public internal(set) var applied: Position

  var duties: Duties
  var outages: OutageWatch
  var peerFormats: [ServerID: UInt8] = [:]
  /// The term in which this server leads and has begun its duties.
  var leadingTerm: UInt64?
  /// What is applied ahead and not committed, oldest first: `pending[settled...]`. What is held stands before it.
  var pending: [Pending] = []
  var settled = 0
  /// The states behind what is pending, oldest first.
  var batches: [Batch] = []
  /// Committed, and published as soon as the last entry of their batch is.
  var held: [Entry] = []
  /// Entries of `pending` that the core does not have yet: the newest ones.
  var unproposed: [Proposal] = []
  var unproposedBytes = 0
  /// Proposals of a lost office, oldest first.
  var undecided: [Undecided] = []
  var undecidedUntil: UInt64 = .max
  /// Committed entries that a follower has yet to apply.
  var unapplied: [Entry] = []
  /// Entries were applied from the log and not from what was ahead: `committed` is `state` again.
  var isAppliedFromLog = false
  /// Reads that wait until the state has their index.
  var waitingReads: [(index: UInt64, token: UInt64)] = []
  /// What both clocks said at the last input.
  var last: Instant
  /// How far the wall clock has jumped since the stored times were checked against it; nil if they need no check.
  var uncorrectedStep: Nanoseconds?
  var lastSnapshot: UInt64
  var bytesSinceSnapshot = 0
  var isTakingSnapshot = false
  /// When the next snapshot is due at the earliest that not the bytes of the log ask for.
  var nextSnapshot: UInt64 = 0
  /// `RaftCore.majorityHasRoom` as of the last input.
  var hadRoom = true
  /// Why this server can't apply what is committed; it takes no part any more.
  public internal(set) var halt: String?
  var output = ReplicaOutput()
  var measurements: [Measurement] = []

  struct Pending: Sendable {
    let position: Position
    let changes: Changes
    let token: UInt64?
  }

  /// Entries that the core was given together.
  struct Batch: Sendable {
    /// The index of the last of them.
    let last: UInt64
    /// What they take in the log together.
    let bytes: Int
    /// The state as of the last.
    let reader: StateReader
  }

  struct Undecided: Sendable {
    let position: Position
    let token: UInt64
  }

  /// Starts with what was on disk.
  /// - Parameters:
  ///   - state: as of `recovered.snapshot`; the empty one without a snapshot.
  ///   - random: for the identifiers that duties draw.
  public init(
    id: ServerID, incarnation: Incarnation, configuration: ReplicaConfiguration, recovered: RaftCore.Recovered,
    state: State, random: RandomBits, at instant: Instant
  ) {
    self.configuration = configuration
    self.state = state
    committed = state.reader
    applied = recovered.snapshot?.position ?? recovered.base
    duties = Duties(configuration: configuration.duties, random: random)
    outages = OutageWatch(term: recovered.hardState.term, limits: configuration.limits)
    last = instant
    lastSnapshot = applied.index
    core = RaftCore(
      id: id, incarnation: incarnation, limits: configuration.limits, recovered: recovered, now: instant.monotonic,
      jitter: instant.jitter)
    absorb()
  }

  // MARK: looking

  /// This server.
  public var id: ServerID { core.id }

  /// Whether this server leads, has everything of earlier terms applied, and does its duties.
  public var isLeading: Bool { leadingTerm != nil }

  /// Why a proposal would not be taken now; nil when it would be.
  public var proposalFailure: ProposalFailure? {
    switch core.proposalRefusal {
    case nil where !core.majorityHasRoom: return .storage
    case nil: return isLeading ? nil : .notLeader(core.id)
    case .notLeader(nil)? where core.isStorageFull: return .storage
    case .notLeader(let leader)?: return .notLeader(leader)
    case .transferring(let target)?: return .transferring(to: target)
    case .busy(let bytes)?: return .busy(bytes: bytes)
    case .storage?: return .storage
    case .invalid?: return .notLeader(core.leader)
    }
  }

  /// When `tick` is to be called at the latest, on the monotonic clock; `.max` for never.
  public var nextDeadline: UInt64 {
    var deadline = min(core.nextDeadline, undecidedUntil)
    // What is due while nothing is taken, as when leadership is handed over, waits for the end of that, and not for the next
    // turn, and the next.
    if proposalFailure == nil, let due = duties.nextDeadline {
      // The wall clock may be set while nothing happens here: look again soon.
      let wait = min(max(0, (due - last.wall).count), 10_000_000_000)
      deadline = min(deadline, last.monotonic &+ UInt64(wait))
    }
    return deadline
  }

  /// What other servers wait for, and nothing else: messages, and writes to the disk. For a host that takes it first, and
  /// calls `takeOutput` when that is on its way: to apply entries takes time.
  public mutating func takeUrgentOutput() -> ReplicaOutput {
    flushIfDue()
    var taken = ReplicaOutput()
    swap(&taken.messages, &output.messages)
    swap(&taken.writes, &output.writes)
    return taken
  }

  /// Whether `takeOutput` has something to give that is there already, without applying anything.
  public var hasOutput: Bool { !output.isEmpty }

  /// A batch goes beside another one only when it is about as large. A few entries right behind many would take the disks as
  /// long, and hold the place that all who come after them wait for.
  private mutating func flushIfDue() {
    guard batches.count < configuration.batchesOnTheWay else { return }
    if unproposedBytes >= (batches.last?.bytes ?? 0) / 8 * 7 { flush() }
  }

  /// What there is to do since the last call.
  public mutating func takeOutput() -> ReplicaOutput {
    applyWaiting()
    flushIfDue()
    var taken = ReplicaOutput()
    swap(&taken, &output)
    return taken
  }

  /// A snapshot of what is committed now, for whoever wants one beside those that are due.
  public var snapshotOrder: SnapshotOrder {
    let (index, membership) = core.membership(at: applied.index) ?? (0, .none)
    return SnapshotOrder(position: applied, reader: committed, membership: membership, membershipIndex: index)
  }

  // MARK: inputs

  /// Time has passed.
  public mutating func tick(at instant: Instant) {
    enter(instant)
    if !core.isPlainTick(at: instant.monotonic) { flush() }
    core.tick(now: instant.monotonic, jitter: instant.jitter)
    if instant.monotonic >= undecidedUntil { giveUpUndecided(.uncertain) }
    absorb()
  }

  /// Whether `work` may have something to do, which may take milliseconds.
  public func hasDuties(at now: Timestamp) -> Bool {
    proposalFailure == nil && (duties.areDue(now: now) || needsClockCorrection(at: now))
  }

  /// Does one thing that a leader does of its own accord. False when there is nothing to do until the next input.
  /// - Parameter heardUntil: when the host last took in the heartbeats that had arrived; nil for now. No node expires for the
  ///   time since then, because its heartbeat may be waiting in a queue.
  public mutating func work(at instant: Instant, heardUntil: Timestamp? = nil) -> Bool {
    enter(instant)
    if correctClock(at: instant) { return true }
    let began: Int64 = measuredTime
    guard proposalFailure == nil,
      let action = duties.next(
        state, now: instant.wall, heardUntil: heardUntil,
        features: features,
        stopwatch: configuration.stopwatch)
    else { return false }
    switch action {
    case .propose(let entry):
      let decided: Int64 = measuredTime
      if let failure = enqueue(entry, token: nil, at: instant) {
        output.notices.append(Notice(.warning, "failed to propose an internal change: \(failure)"))
      } else {
        measureDuty(entry, began: began, decided: decided)
      }
    case .notice(let notice): output.notices.append(notice)
    case .brokenInvariant(let problem): output.notices.append(Notice(brokenInvariant: problem))
    case .proceed: break
    }
    return true
  }

  /// A message arrived.
  public mutating func receive(_ message: Message, at instant: Instant) {
    enter(instant, isUrgent: true)
    if !core.isPlainAnswer(message) { flush() }
    core.receive(message, now: instant.monotonic, jitter: instant.jitter)
    absorb()
  }

  /// The connection to a server broke: what was on its way is probably lost.
  public mutating func unreachable(_ server: ServerID, at instant: Instant) {
    enter(instant)
    flush()
    core.unreachable(server, now: instant.monotonic, jitter: instant.jitter)
    absorb()
  }

  /// Somebody wants an entry in the log. What becomes of it comes with the token: a publication when it is committed, or
  /// a failure.
  public mutating func propose(_ entry: LogEntry, token: UInt64, at instant: Instant) {
    enter(instant)
    correctClock(at: instant)
    if let failure = enqueue(entry, token: token, at: instant) { output.failures.append((token, failure)) }
  }

  /// Somebody wants to read what nobody can have overtaken; the answer comes in `ReplicaOutput.reads`.
  public mutating func read(token: UInt64, _ kind: RaftCore.ReadKind, at instant: Instant) {
    enter(instant)
    flush()
    core.read(id: token, kind, now: instant.monotonic, jitter: instant.jitter)
    absorb()
  }

  /// A client was heard of.
  /// - Parameter isReturn: over a new connection.
  /// - Returns: the time within which it is expected again; nil when this server does not lead.
  public mutating func beat(_ node: Identifier, isReturn: Bool = false, at instant: Instant) -> Nanoseconds? {
    enter(instant)
    guard isLeading else { return nil }
    if isReturn { duties.heartbeats.noteReturn(now: instant.wall) }
    return duties.heartbeats.beat(node, nodes: state.reader.nodes.count, now: instant.wall)
  }

  private var features: ClusterFeatures { ClusterFeatures(usesStandbys: configuration.duties.preparesUpdates) }

  /// A copy of all that the scheduler decides by.
  public func dryRun(at now: Timestamp) -> DryRun {
    DryRun(ClusterSnapshot(state, now: now, features: features), queue: isLeading ? duties.queue : nil)
  }

  /// Whether the queue that this leader has kept is the one that its successor would build. It looks at every job.
  public var isQueueCurrent: Bool { !isLeading || duties.queue.hasSameEntries(as: WaitQueue(state)) }

  /// The jobs that wait for a dependency, while this server leads.
  public var dependents: QueueReport.Dependents { isLeading ? duties.dependencies.waiting : OrderedTable() }

  /// The next round of garbage collection is due now and takes everything, whatever its age.
  public mutating func forceGarbageCollection() { duties.forceGarbageCollection() }

  // MARK: the members

  /// Begins a change of the members: `RaftCore.changeMembership`.
  public mutating func changeMembership(to target: Membership, at instant: Instant) -> Result<UInt64, Refusal> {
    enter(instant)
    flush()
    defer { absorb() }
    return core.changeMembership(to: target, now: instant.monotonic, jitter: instant.jitter)
  }

  /// Makes the first entry of a new cluster: `RaftCore.bootstrap`.
  public mutating func bootstrap(_ membership: Membership, at instant: Instant) -> Result<Void, Refusal> {
    enter(instant)
    flush()
    defer { absorb() }
    return core.bootstrap(membership, now: instant.monotonic, jitter: instant.jitter)
  }

  /// Hands leadership on: `RaftCore.transferLeadership`.
  public mutating func transferLeadership(to target: ServerID?, at instant: Instant) -> Result<ServerID, Refusal> {
    enter(instant)
    flush()
    defer { absorb() }
    return core.transferLeadership(to: target, now: instant.monotonic, jitter: instant.jitter)
  }
}
