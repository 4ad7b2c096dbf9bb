internal import Async
internal import Codec
internal import Linux
internal import Log
internal import Raft
internal import Replica
internal import Scheduler
internal import State
internal import Storage
internal import Synchronization
internal import Transport

/// The one writer of the state: the replica, driven on a thread of its own.
///
/// Proposals, messages of other servers and the disk's answers come in as they come; at the end of each turn the duties do
/// what there is to do, and everything that came of the turn goes out together: one write, one message to each follower.
actor ServerCore {
  /// What a proposal became, when it is durable.
  struct Applied: Sendable {
    var index: UInt64 { changes.index }
    let changes: Changes
    /// The state with the entry, and with those that were committed together with it.
    var reader: StateReader { committed.value }

    private let committed: Shared<StateReader>

    init(_ changes: Changes, committed: Shared<StateReader>) {
      self.changes = changes
      self.committed = committed
    }
  }

  /// What is told the outcome of a proposal.
  typealias Completion = @Sendable (isolated ServerCore, Result<Applied, ServerError>) -> Void

  let executor: CoreExecutor
  nonisolated var unownedExecutor: UnownedSerialExecutor { executor.asUnownedSerialExecutor() }

  /// The state that is durable, for readers on any thread.
  nonisolated let committed: CommittedState
  nonisolated let catalogNews: CatalogNews
  nonisolated let watches = WatchList()
  nonisolated let events = EventBroker()
  nonisolated let jobHealth: JobHealthWatch = JobHealthWatch()
  nonisolated let raftStatus = RaftStatusCache()
  nonisolated let inbox: CoreInbox

  let id: Identifier
  var replica: Replica
  let disk: ServerDisk
  let links: PeerLinks
  let repeater: HeartbeatRepeater
  let variableKeys: VariableKeys?
  let logger: Logger
  let configuration: ServerConfiguration
  /// Whether the log lives on its `DiskReserve`, and when that was last looked up (CLOCK_MONOTONIC).
  var reserve: (isInUse: Bool, checkedAt: Int64) = (false, 0)
  /// The last measurement of the memory, and when it was made (CLOCK_MONOTONIC).
  var memory: (reading: ServerMemory?, checkedAt: Int64) = (nil, 0)
  let clock: @Sendable () -> Timestamp
  let monotonic: @Sendable () -> Int64
  var random: RandomBits
  var feeds = NodeFeeds()
  var metrics: CoreMetrics = CoreMetrics()
  var nextToken: UInt64 = 1
  var proposals: [UInt64: Completion] = [:]
  /// Whether no proposal waited at the end of the last turn.
  nonisolated let isIdle = Atomic(true)
  /// What the state does not allow, to be answered when that is true for good.
  var refusals: [(error: ServerError, completion: Completion)] = []
  /// What clients report in this turn.
  var reports: [(ClientReport, Completion)] = []
  /// Which token was the next one when, on CLOCK_MONOTONIC; see `giveUpWaiting`.
  var proposalMark: (token: UInt64, time: Int64) = (0, 0)
  /// Connections on which answers are queued, sent at the end of the turn.
  var answering: [RPCConnection] = []
  var reads: [UInt64: (until: Int64, completion: @Sendable (Bool) -> Void)] = [:]
  var takeover: [CheckedContinuation<Void, Never>] = []
  /// Set when the server stops or its disk has failed: nothing is taken any more.
  var failure: ServerError?
  /// Why the disk took nothing last.
  var lastStorageError: StorageError?
  var roomSearch: Task<Void, Never>?
  /// Counts the times that the disk was full.
  var epoch = 0
  var autopilot = Autopilot()
  /// When the members are looked after next, on CLOCK_MONOTONIC; never while no other server is known.
  var nextAutopilotRun: Int64 = .max
  var wasLeading = false
  /// Who led at the end of the last turn.
  var knownLeader: ServerID?
  /// Since when nobody is known to lead, on CLOCK_MONOTONIC; nil while somebody does.
  var leaderless: Int64?
  var shownMembers = ShownMembers()
  /// Whether the first turn has published a status.
  var hasPublishedStatus = false
  /// When the queued calls, heartbeats among them, were last taken in.
  private var heardUntil: Timestamp?

  init(
    _ opened: ServerDisk.Opened, disk: ServerDisk, links: PeerLinks, repeater: HeartbeatRepeater,
    variableKeys: VariableKeys?, configuration: ServerConfiguration, executor: CoreExecutor, logger: Logger,
    clock: @escaping @Sendable () -> Timestamp,
    monotonic: @escaping @Sendable () -> Int64
  ) {
    id = opened.id
    self.disk = disk
    self.links = links
    self.repeater = repeater
    self.variableKeys = variableKeys
    self.configuration = configuration
    self.executor = executor
    self.logger = logger
    self.clock = clock
    self.monotonic = monotonic
    inbox = CoreInbox(executor)
    var random = RandomSource().bits
    var replicaConfiguration = ReplicaConfiguration()
    replicaConfiguration.limits = configuration.raftLimits
    replicaConfiguration.limits.trailingEntries = configuration.trailingLogs
    replicaConfiguration.snapshotEntries = configuration.snapshotThreshold
    replicaConfiguration.snapshotInterval = UInt64(max(0, configuration.snapshotInterval.count))
    replicaConfiguration.duties = configuration.duties
    replicaConfiguration.stopwatch = { Clock.monotonicNanoseconds }
    replicaConfiguration.keepsMeasurements = true
    replica = Replica(
      id: ServerID(opened.id), incarnation: opened.incarnation, configuration: replicaConfiguration,
      recovered: opened.recovered, state: opened.state, random: RandomSource().bits,
      at: Instant(wall: clock(), monotonic: UInt64(max(0, monotonic())), jitter: random.next()))
    self.random = random
    committed = CommittedState(opened.state.reader)
    catalogNews = CatalogNews(opened.state.reader)
  }

  /// Begins to work; the first turn comes at once.
  func start() {
    if replica.core.membership.membership.members.isEmpty, configuration.bootstrapExpect == 1 {
      _ = bootstrap([(id, configuration.advertisedRPCAddress)])
    }
    noteMembers()
    executor.setEndOfTurn { [weak self] isInline in
      self?.assumeIsolated { $0.endTurn(isInline: isInline) } ?? CoreExecutor.Turn(next: .max)
    }
  }

  /// Nothing happens to what comes to a server that stops: whoever hands requests on may ask the next leader.
  static let shuttingDown = ServerError(
    .notLeader, "No cluster leader: the server is shutting down: use another one, or try again when it is back")

  /// Ends timers and streams and fails what waits.
  func stop() {
    failure = Self.shuttingDown
    roomSearch?.cancel()
    executor.setEndOfTurn(nil)
    repeater.close()
    // Who called is refused, and not left waiting.
    for call in inbox.close() { call(self) }
    proposeReports()
    failProposals()
    feeds.closeAll()
    watches.close()
    events.close()
    resumeTakeover()
  }

  func failProposals() {
    guard let failure else { return }
    let failed = proposals.values
    proposals = [:]
    // These are in the log, and the other servers may go on with them.
    let uncertain = ServerError(
      .uncertain, "\(failure.message). The change may or may not have been made: check before you retry")
    for completion in failed { completion(self, .failure(uncertain)) }
    for (_, completion) in refusals { completion(self, .failure(failure)) }
    refusals = []
    sendAnswers()
    for read in reads.values { read.completion(false) }
    reads = [:]
  }

  func instant() -> Instant {
    Instant(wall: clock(), monotonic: UInt64(max(0, monotonic())), jitter: random.next())
  }

  /// Looks at the replica where it lies. To read one property of it the plain way copies all of it, with a reference for
  /// each table of the state; done several times a turn that is a tenth of what heartbeats cost.
  func look<Value, Failure>(_ body: (borrowing Replica) throws(Failure) -> Value) throws(Failure) -> Value {
    func look(_ replica: inout Replica) throws(Failure) -> Value { try body(replica) }
    return try look(&replica)
  }

  // MARK: turns

  /// - Parameter isInline: the thread has other things to do: a leader's duties, which may take long, wait for the core's own.
  func endTurn(isInline: Bool) -> CoreExecutor.Turn {
    defer { isIdle.store(proposals.isEmpty, ordering: .relaxed) }
    let inputs = inbox.takeInputs()
    // By index: iterating would copy each with its references.
    for place in inputs.indices { take(inputs[place]) }
    // What others wait for goes out before this server looks at what is new, and before it applies anything.
    if !inputs.isEmpty, performUrgent(replica.takeUrgentOutput()), look({ !$0.hasOutput }) { return untilWritten() }
    heardUntil = clock()
    for call in inbox.takeCalls() { call(self) }
    proposeReports()
    proposeRefusals()
    let now = instant()
    let isDue = look { $0.nextDeadline } <= now.monotonic
    if isDue { replica.tick(at: now) }
    let isBusy = failure == nil && look { $0.hasDuties(at: now.wall) } && (isInline || !work())
    // What a leader does about a change shares its write.
    if isInline, isBusy, inputs.isEmpty {
      sendAnswers()
      return CoreExecutor.Turn(next: nil, isBusy: true)
    }
    let output = replica.takeOutput()
    let isQuiet = inputs.isEmpty && !isDue && output.isEmpty
    if perform(output), !isBusy { return untilWritten() }
    giveUpWaiting()
    runAutopilot()
    noteLeadership()
    leaveLostLeader()
    leaveClientsToOthers()
    // Most turns of a server with many clients are heartbeats, which change nothing that others look at.
    if isQuiet, hasPublishedStatus { return CoreExecutor.Turn(next: nextTurn(), isBusy: isBusy) }
    hasPublishedStatus = true
    var new = look { RaftStatus($0, id: id, members: &shownMembers, now: Clock.bootNanoseconds) }
    new.leaderless = leaderless
    new.supportsClusterTrust = look { $0.allRead(LogFormat.clusterTrust) }
    raftStatus.publish(new)
    return CoreExecutor.Turn(next: nextTurn(), isBusy: isBusy)
  }

  /// The end of a turn whose rest can wait for the one that the disk brings; or for the time that the last one named.
  private func untilWritten() -> CoreExecutor.Turn { CoreExecutor.Turn(next: nil) }

  /// Does what the duties ask for. False when it broke off: long work is cut into turns, so that heartbeats and reads in
  /// between are not kept waiting.
  func work() -> Bool {
    let began = Clock.monotonicNanoseconds
    while replica.work(at: instant(), heardUntil: heardUntil) {
      if Clock.monotonicNanoseconds - began > 5_000_000 { return false }
    }
    return true
  }

  func nextTurn() -> Int64 {
    let now = Clock.monotonicNanoseconds
    var next = nextAutopilotRun
    let deadline = look { $0.nextDeadline }
    if deadline != .max { next = min(next, now + max(0, Int64(clamping: deadline) - max(0, monotonic()))) }
    for read in reads.values { next = min(next, read.until) }
    if !proposals.isEmpty { next = min(next, proposalMark.time + writeTimeout + 1) }
    return next
  }

  func take(_ input: CoreInput) {
    switch input {
    case .written(let number, let epoch):
      if epoch == self.epoch { replica.written(through: number, at: instant()) }
    case .writeFailed(let error, let epoch):
      if epoch == self.epoch { writeFailed(error) }
    case .roomAgain(let recovered, let state, let epoch):
      // Another write has failed since the disk was read: whoever looks for room because of that one reads it anew.
      guard epoch == self.epoch else { return }
      logger.info("the disk accepts writes again")
      lastStorageError = nil
      replica.storageRecovered(recovered, state: state, at: instant())
    case .message(let message) where links.refuses(message.from): break
    case .message(let message):
      metrics.raft.received(message, clock: monotonic)
      replica.receive(message, at: instant())
    case .unreachable(let server): replica.unreachable(server, at: instant())
    case .entriesRead(let entries, let follower): replica.entriesRead(entries, for: follower, at: instant())
    case .pieceRead(let bytes, let snapshot, let offset, let follower):
      replica.pieceRead(bytes, of: snapshot, offset: offset, for: follower, at: instant())
    case .pieceWritten(let piece, let succeeded): replica.pieceWritten(piece, succeeded: succeeded, at: instant())
    case .installed(let snapshot, let state): replica.installed(snapshot, state: state, at: instant())
    case .snapshotTaken(let snapshot): replica.snapshotTaken(snapshot, at: instant())
    }
  }

  /// A full disk is left behind again as soon as there is room; anything else ends this server's writing until it is
  /// started anew: what a disk that failed once has on it is not known.
  func writeFailed(_ error: StorageError) {
    logger.error("failed to write the Raft log", ["error": "\(error)"])
    lastStorageError = error
    // What was made before this was known rests on what is not on the disk: it is refused there, as of the same epoch.
    defer { epoch += 1 }
    guard error.reason == .full else {
      failure = ServerError(.unavailable, "failed to write the Raft log: \(error)")
      replica.storageFailed(because: "failed to write the Raft log: \(error)", at: instant())
      performUrgent(replica.takeUrgentOutput())
      failProposals()
      return
    }
    replica.storageFull(at: instant())
    performUrgent(replica.takeUrgentOutput())
    roomSearch?.cancel()
    roomSearch = Task { [disk, inbox, next = epoch + 1] in
      // Nobody tells when there is room: it has to be looked for.
      while await sleep(for: .milliseconds(200)) {
        if let (recovered, state) = await disk.lookForRoom() {
          return inbox.give(.roomAgain(recovered, state, epoch: next))
        }
      }
    }
  }
}
