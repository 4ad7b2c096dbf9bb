internal import Codec
internal import Model
internal import Raft
internal import State

/// How proposals get into the log and come out of it again.
extension Replica {
  /// Every input begins here. When somebody has set the wall clock, or this server has stood still, nodes are not silent for
  /// longer than they were: what counts from their last heartbeat moves with it.
  ///
  /// - Parameter isUrgent: others wait for what comes of it, and not for the state.
  mutating func enter(_ instant: Instant, isUrgent: Bool = false) {
    if !isUrgent { applyWaiting() }
    let passed = Int64(clamping: instant.monotonic) - Int64(clamping: last.monotonic)
    let jump = (instant.wall - last.wall).count - passed
    if passed > configuration.duties.standstill.count {
      let late = Int64(clamping: instant.monotonic) - Int64(clamping: max(nextDeadline, last.monotonic))
      // It may have stood still since its last input.
      if late > configuration.duties.standstill.count { duties.heartbeats.shift(by: Nanoseconds(passed)) }
    }
    last = instant
    guard abs(jump) > 1_000_000_000 else { return }
    noteClockStep(Nanoseconds(jump))
  }

  // MARK: into the log

  /// Applies an entry ahead of the log and puts it on its way there. What it returns says that nothing has happened.
  mutating func enqueue(_ entry: LogEntry, token: UInt64?, at instant: Instant) -> ProposalFailure? {
    if let failure = proposalFailure { return failure }
    var entry = entry
    if case .allocationClientUpdates(var reports) = entry {
      reports.limitTimes(to: instant.wall)
      entry = .allocationClientUpdates(reports)
    }
    if case .planResult(let plan) = entry, plan.records != nil || plan.templateOrders != nil {
      // Every member reads what the log holds already.
      if state.reader.logFormat >= JobRecords.logFormat { return append(entry, token: token, at: instant) }
      if !allRead(JobRecords.logFormat) { return enqueueWithoutRecords(plan, token: token, at: instant) }
    }
    return formatFailure(entry) ?? append(entry, token: token, at: instant)
  }

  /// While a server does not read the records, they stay in the leader's memory, and a plan's orders are an entry of their own.
  private mutating func enqueueWithoutRecords(_ whole: PlanResult, token: UInt64?, at instant: Instant)
    -> ProposalFailure?
  {
    var plan = whole
    let records = plan.records.take().map { (JobKey(plan.namespace, plan.jobID), $0) }
    let orders = plan.templateOrders.take()
    for (position, placement) in plan.placements.enumerated() {
      for event in (placement.rescheduleTracker?.events ?? []).indices {
        plan.placements[position].rescheduleTracker?.events[event].crashedRun = nil
      }
    }

    let entry = LogEntry.planResult(plan)
    if let failure = formatFailure(entry) ?? append(entry, unlogged: records, token: token, at: instant) {
      return failure
    }

    guard var orders else { return nil }
    orders.keepsDecisions = true
    return enqueue(.templateOrders(orders), token: nil, at: instant)
  }

  private mutating func append(
    _ entry: LogEntry, unlogged: (job: JobKey, changes: RecordChanges)? = nil, token: UInt64?, at instant: Instant
  ) -> ProposalFailure? {
    let bytes = entry.encoded(at: instant.wall)
    guard bytes.count <= configuration.maximumEntryBytes else {
      return .tooLarge(bytes: bytes.count, limit: configuration.maximumEntryBytes)
    }
    let index = core.last.index + UInt64(unproposed.count) + 1
    let observed: StateReader? = configuration.observer == nil ? nil : state.reader
    let began: Int64 = measuredTime
    let earlier: JobRecords? = unlogged.flatMap { state.reader.job($0.job)?.records }
    switch state.apply(entry, index: index + state.reader.indexOffset, time: instant.wall) {
    case .failure(let error): return .refused(error)
    case .success(var changes):
      if let unlogged { state.remember(unlogged.changes, over: earlier, of: unlogged.job, &changes) }
      measure(.applied(entry), since: began)
      if let observed { configuration.observer?(entry, observed, state.reader) }
      unproposed.append(Proposal(kind: entry.kind, bytes: bytes))
      unproposedBytes += bytes.count
      pending.append(Pending(position: Position(index: index, term: core.term), changes: changes, token: token))
      if changes.isRestoration {
        outages.noteRecovery(index: index, now: instant.monotonic)
        beginDuties()
      } else {
        duties.note(changes, state.reader, columns: state.columns, now: instant.wall)
      }
    }
    // What waits for the end of a turn is bounded, as it does not count yet against what may wait for commitment.
    if unproposedBytes >= 4 << 20 { flush() }
    return nil
  }

  /// Hands the core what was enqueued, before anything else can get into its log.
  mutating func flush() {
    guard !unproposed.isEmpty else { return }
    let (proposals, bytes) = (unproposed, unproposedBytes)
    unproposed.removeAll(keepingCapacity: true)
    unproposedBytes = 0
    let expected = core.last.index + 1
    batches.append(Batch(last: core.last.index + UInt64(proposals.count), bytes: bytes, reader: state.reader))
    let result = core.propose(proposals, now: last.monotonic, jitter: last.jitter)
    // It was asked before each of them, and nothing has happened to it since.
    guard case .success(expected) = result else {
      preconditionFailure("the Raft core unexpectedly refused entries: \(result)")
    }
    absorb()
  }

  // MARK: out of the log

  /// Takes in what the core has put out.
  mutating func absorb() {
    outages.note(core, now: last.monotonic)
    let taken = core.takeOutput()
    output.messages += taken.messages
    output.writes += taken.writes
    output.tasks += taken.tasks
    if mayWait(taken) {
      unapplied += taken.committed
      return
    }
    applyWaiting()
    for entry in taken.committed { commit(entry) }
    noteAppliedFromLog()
    for event in taken.events { note(event) }
    if let term = leadingTerm, core.role != .leader || core.term != term { endLeading() }
    for read in taken.reads {
      if let index = read.index {
        waitingReads.append((index, read.id))
      } else {
        output.reads.append(ReadAnswer(token: read.id, isConfirmed: false))
      }
    }
    answerReads()
    if leadingTerm == nil, core.isCaughtUp, halt == nil { beginLeading() }
    noteRoom()
    orderSnapshot()
  }

  /// While nothing can be written no client can register, and whoever had to go to another server is not heard of: all get a
  /// whole time to live when there is room again.
  private mutating func noteRoom() {
    let hasRoom = core.majorityHasRoom
    if hasRoom, !hadRoom, isLeading { duties.heartbeats.begin(state.reader, now: last.wall) }
    hadRoom = hasRoom
  }

  /// Whether nothing but entries for the state of a follower came out. The leader waits for this server's disk, and nobody
  /// for its state: `takeOutput` applies them.
  private func mayWait(_ taken: Output) -> Bool {
    core.role == .follower && leadingTerm == nil && taken.events.isEmpty && taken.reads.isEmpty && pending.isEmpty
      && undecided.isEmpty
  }

  /// Applies what `absorb` has left for later.
  mutating func applyWaiting() {
    guard !unapplied.isEmpty else { return }
    for entry in unapplied { commit(entry) }
    unapplied.removeAll(keepingCapacity: true)
    noteAppliedFromLog()
    answerReads()
    orderSnapshot()
  }

  /// Nothing is ahead where entries come from the log.
  private mutating func noteAppliedFromLog() {
    guard isAppliedFromLog else { return }
    isAppliedFromLog = false
    committed = state.reader
  }

  private mutating func commit(_ entry: Entry) {
    guard halt == nil else { return }
    let decided = decide(entry.position)
    bytesSinceSnapshot += entry.cost
    if settled < pending.count, pending[settled].position == entry.position {
      held.append(entry)
      settled += 1
      if batches.first?.last == entry.index { publishHeld() }
      return
    }
    let isOwn = entry.kind < Entry.firstReservedKind
    // Another leader's entry at a place where this one had its own.
    if !held.isEmpty || (isOwn && settled < pending.count) { rewind() }
    if isOwn { apply(entry, decided) } else { applied = entry.position }
  }

  private mutating func publishHeld() {
    committed = batches.removeFirst().reader
    for place in settled - held.count..<settled {
      publish(pending[place].position, pending[place].changes, pending[place].token)
    }
    held.removeAll(keepingCapacity: true)
    if settled == pending.count || settled >= 1_024 {
      pending.removeSubrange(0..<settled)
      settled = 0
    }
  }

  private mutating func apply(_ entry: Entry, _ token: UInt64?) {
    let (decoded, time): (LogEntry, Timestamp)
    do throws(CodecError) {
      (decoded, time) = try LogEntry.decode(kind: entry.kind, bytes: entry.bytes)
    } catch {
      // To go on without it would give a state that others do not have.
      let reason = "failed to apply log entry \(entry.index): \(error)"
      halt = reason
      output.notices.append(Notice(.error, reason))
      core.withdraw(because: reason, now: last.monotonic, jitter: last.jitter)
      return
    }
    isAppliedFromLog = true
    let began: Int64 = measuredTime
    defer { measure(.applied(decoded), since: began) }
    switch state.apply(decoded, index: entry.index + state.reader.indexOffset, time: time) {
    case .success(let changes):
      // A server that starts also replays restores that are long past.
      if changes.isRestoration, last.wall - time < duties.heartbeats.detectionTime {
        outages.noteRecovery(index: entry.index, now: last.monotonic)
      }
      publish(entry.position, changes, token)
    case .failure(let error):
      // Nobody logs what is refused, but if somebody did, every server would refuse it by the same rule.
      applied = entry.position
      if let token { output.failures.append((token, .refused(error))) }
    }
  }

  private mutating func publish(_ position: Position, _ changes: Changes, _ token: UInt64?) {
    applied = position
    if changes.isRestoration { output.publications.append(.replaced) }
    output.publications.append(.applied(Applied(position: position, changes: changes, token: token)))
  }

  private mutating func answerReads() {
    if waitingReads.isEmpty { return }
    let index = applied.index
    waitingReads.removeAll { read in
      guard read.index <= index else { return false }
      output.reads.append(ReadAnswer(token: read.token, isConfirmed: true))
      return true
    }
  }

  private mutating func orderSnapshot() {
    guard !isTakingSnapshot, halt == nil, applied.index > lastSnapshot else { return }
    // A large state is written again only when what came since is a good part of it: however fast a state grows, what its
    // snapshots cost stays in proportion to what was written.
    let share = Int(clamping: (core.snapshot?.size ?? 0) / 4)
    if core.isSendingSnapshot, bytesSinceSnapshot < 8 * max(configuration.snapshotBytes, share) { return }
    guard
      applied.index >= lastSnapshot + configuration.snapshotEntries && bytesSinceSnapshot >= share
        && last.monotonic >= nextSnapshot
        || bytesSinceSnapshot >= max(configuration.snapshotBytes, share),
      let (index, membership) = core.membership(at: applied.index)
    else { return }
    isTakingSnapshot = true
    nextSnapshot = last.monotonic &+ configuration.snapshotInterval
    lastSnapshot = applied.index
    bytesSinceSnapshot = 0
    output.snapshot = SnapshotOrder(
      position: applied, reader: committed, membership: membership, membershipIndex: index)
  }

  // MARK: office

  private mutating func note(_ event: Output.Event) {
    output.events.append(event)
    switch event {
    case .quarantined(let reason), .withdrawn(let reason): output.notices.append(Notice(.error, reason))
    case .givenUp(let reason), .handingOver(let reason): output.notices.append(Notice(.warning, reason))
    case .contradiction(let reason): output.notices.append(Notice(.error, reason))
    case .steppedDown(_, _, isPlanned: true): output.notices.append(Notice(.info, "handed over leadership"))
    case .steppedDown(_, let why, isPlanned: false): output.notices.append(Notice(.warning, "lost leadership: \(why)"))
    case .elected, .leader, .membership, .membershipCommitted, .uncertain: break
    }
  }

  private mutating func beginLeading() {
    leadingTerm = core.term
    state.forgetUnloggedRecords()
    beginDuties()
    output.notices.append(Notice(.info, "became the leader in term \(core.term)"))
  }

  private mutating func beginDuties() {
    duties.begin(state, now: last.wall)
    uncorrectedStep = .zero

    let detectionTime: UInt64 = .init(clamping: duties.heartbeats.detectionTime.count)
    if let index = outages.indexBeforeOutage(detectionTime: detectionTime) {
      duties.heartbeats.awaitNodes(registeredBy: index + state.reader.indexOffset, state.reader, now: last.wall)
    }
  }

  private mutating func endLeading() {
    leadingTerm = nil
    for entry in pending[settled...] {
      if let token = entry.token { undecided.append(Undecided(position: entry.position, token: token)) }
    }
    if !undecided.isEmpty { undecidedUntil = last.monotonic + configuration.proposalTimeout }
    rewind()
    state.forgetUnloggedRecords()
  }

  /// What is applied ahead has not happened, but for what is committed of it.
  private mutating func rewind() {
    guard settled < pending.count || !held.isEmpty else { return }
    let ahead = pending[(settled - held.count)...]
    let redone = zip(held, ahead).map { ($0, $1.token) }
    state.rewind(to: committed, undoing: ahead.map(\.changes))
    pending.removeAll()
    settled = 0
    batches.removeAll()
    held.removeAll()
    for (entry, token) in redone { apply(entry, token) }
    guard !redone.isEmpty else { return }
    // At once, and not at the next input: a server that leads again by then is ahead of it.
    committed = state.reader
    isAppliedFromLog = false
  }

  /// An entry is committed at this place: what became of the proposal of a lost office that had it?
  /// - Returns: the token of that proposal when it is this entry.
  private mutating func decide(_ position: Position) -> UInt64? {
    var token: UInt64?
    while let first = undecided.first, first.position.index <= position.index {
      undecided.removeFirst()
      if first.position == position {
        token = first.token
      } else {
        output.failures.append((first.token, .overruled))
      }
    }
    if undecided.isEmpty { undecidedUntil = .max }
    return token
  }

  mutating func giveUpUndecided(_ failure: ProposalFailure) {
    for proposal in undecided { output.failures.append((proposal.token, failure)) }
    undecided = []
    undecidedUntil = .max
  }
}
