public import Codec
public import Model
public import State

/// Everything that waits for the scheduler. An entry is in one of three states:
///
/// - *ready*: a pending evaluation;
/// - *delayed*: a pending evaluation that waits for its time;
/// - *parked*: a job with a blocked evaluation. Its wait reasons decide which changes wake it (`WakeConditions`).
///
/// The leader derives the queue from the state and keeps it current. An attempt that changes nothing writes nothing to the log.
public struct WaitQueue: Sendable {
  /// How often every parked class is tried although nothing has woken it. A missed wake-up thus costs time, but strands no job.
  static let retryInterval: Nanoseconds = .minutes(1)

  var pending: PendingEvaluations = .init()
  var parked: ParkedJobs = .init()

  var shares: FairShare = .init(BatchQueueConfiguration())
  var running: RunningWork = .init()
  var vacancies: Vacancies = .init()
  var ledgers: Ledgers = .init()
  var book: ReservationBook = .init()
  /// Whether fair share or the holders of reservations may have changed since the parked jobs were ordered.
  var isOrderStale: Bool = true

  /// Carries the conditions of the last attempt to the entry that parks its job.
  var lastAttempt: (job: JobKey, conditions: WakeConditions, outgoing: [Shared<StoredAllocation>])?
  var nextRetry: Timestamp = .zeroValue
  /// The classes that the periodic retry has yet to try, the next last.
  private var retries: [ParkedJobs.ClassID] = []

  /// An evaluation for the scheduler.
  public struct Attempt {
    fileprivate enum Cause {
      case ready
      case woken(QueueRank)
      case retry
    }

    /// Pending, or the blocked one of a parked job.
    public let evaluation: Evaluation
    fileprivate let cause: Cause
  }

  /// What an attempt has come to.
  public enum Outcome {
    /// The plan says nothing new, and is not to be proposed.
    case fruitless
    case changed
    /// The periodic retry has placed a job that something should have woken.
    case missedWakeUp
  }

  /// Nothing waits.
  public init() {}

  /// Whether `next` has nothing until `nextDeadline` or the next change.
  public var isQuiet: Bool { pending.firstReady == nil && parked.isQuiet && retries.isEmpty }

  /// When there is something to try although nothing changes.
  public var nextDeadline: Timestamp? {
    parked.isEmpty ? pending.nextDeadline : min(pending.nextDeadline ?? nextRetry, nextRetry)
  }

  /// The wall clock was set.
  public mutating func shift(by step: Nanoseconds) { nextRetry = nextRetry + step }

  /// Time has passed.
  public mutating func advance(to now: Timestamp) {
    pending.advance(to: now)
    guard !parked.isEmpty, nextRetry <= now else { return }

    nextRetry = now + Self.retryInterval
    if retries.isEmpty { retries = parked.classes(behind: nil).map(\.value).reversed() }
  }

  /// Whether both have the same entries. That holds for a queue that was kept current and one that is built from its state.
  public func hasSameEntries(as other: WaitQueue) -> Bool {
    func blocked(in queue: WaitQueue) -> [Identifier?] {
      queue.parked.members.map { queue.parked.evaluation(of: $0.key) }
    }

    return pending.ids == other.pending.ids
      && blocked(in: self) == blocked(in: other)
      && running.byID.map(\.key) == other.running.byID.map(\.key)
      && vacancies.ids == other.vacancies.ids
  }

  // MARK: Attempts

  /// What the scheduler is to work on next. Its result goes to `record`.
  public mutating func next(in cluster: ClusterSnapshot) -> Attempt? {
    updateOrder(in: cluster)
    let ready: Evaluation? = pending.firstReady.flatMap { cluster.state.reader.evaluation($0)?.value }

    if let rank = parked.firstWorthTrying(cluster.state.columns),
      ready.map({ precedes($0, rank, cluster.state.reader) }) != true
    {
      return readyAttempt(of: rank.sortKey.job, cluster.state.reader)
        ?? attempt(of: rank.sortKey.job, .woken(rank), cluster.state.reader)
    }
    if let ready { return Attempt(evaluation: ready, cause: .ready) }

    while let id = retries.popLast() {
      if let head = parked.classes[id]?.head { return attempt(of: head.job, .retry, cluster.state.reader) }
    }
    return nil
  }

  /// A ready evaluation comes behind the parked jobs of its level.
  private func precedes(_ ready: Evaluation, _ rank: QueueRank, _ state: StateReader) -> Bool {
    let level: Int = QueueRank.level(priority: ready.priority, type: JobType(rawValue: ready.type))
    guard level == rank.level, let job = state.job(ready.jobKey)?.spec else { return level >= rank.level }

    // A gang that restarts, the next stage of a job and work that resumes keep their queue position.
    let continues: Bool = job.value.gang == true || job.value.hasStages || job.value.usesCheckpoints
    return continues && job.value.jobModifyIndex ?? 0 < rank.sortKey.index
  }

  /// A parked job may have been changed. `job run` follows the evaluation of that change, so that one makes the placements.
  private func readyAttempt(of job: JobKey, _ state: StateReader) -> Attempt? {
    guard pending.firstReady != nil else { return nil }

    let own: [Shared<Evaluation>] = state.pendingEvaluations(ofJob: job).filter {
      $0.value.nodeID.isNone && pending.isReady($0.value.id)
    }
    return own.min { $0.value.createIndex < $1.value.createIndex }.map { Attempt(evaluation: $0.value, cause: .ready) }
  }

  private func attempt(of job: JobKey, _ cause: Attempt.Cause, _ state: StateReader) -> Attempt? {
    parked.evaluation(of: job).flatMap(state.evaluation).map { Attempt(evaluation: $0.value, cause: cause) }
  }

  /// Takes the scheduler's answer to an attempt. Unless that is fruitless, its plan is the next entry to be applied.
  public mutating func record(_ result: SchedulingResult, of attempt: Attempt, _ state: StateReader) -> Outcome {
    let key: JobKey = attempt.evaluation.jobKey
    let conditions: WakeConditions = .init(result.waits)
    lastAttempt = (key, conditions, result.outgoing)

    switch attempt.cause {
    case .ready:
      pending.remove(attempt.evaluation.id)
      return .changed
    case .woken(let rank):
      parked.noteAttempt(at: rank)
    case .retry:
      let hasMoved: Bool =
        !result.plan.placements.isEmpty && result.evaluation.queuedCount < attempt.evaluation.queuedCount
      if hasMoved, parked.equivalenceClass(of: key)?.conditions.isEmpty == false { return .missedWakeUp }
    }

    guard result.plan.placements.isEmpty, result.evaluation.queuedCount > 0, let job = state.job(key) else {
      return .changed
    }
    let filter = NodeFilter(job, blocked: result.evaluation, outgoing: result.outgoing, state)
    parked.sleep(key, until: conditions, filter: filter)
    guard result.onlyRepeats(attempt.evaluation) else { return .changed }

    lastAttempt = nil
    return .fruitless
  }

  /// Brings the order of the parked jobs up to date.
  mutating func updateOrder(in cluster: ClusterSnapshot) {
    guard isOrderStale, !parked.isEmpty else { return }
    isOrderStale = false

    // An older job may have joined the class of a holder.
    book.holders = book.holders.filter { parked.equivalenceClass(of: $0.key)?.head?.job == $0.key }
    var standings: Standings = .init(seniority: book.holders.mapValues(\.seniority))

    // Scores drift all the time. With their places in their stead, the classes are sorted again only when a tenant overtakes.
    if parked.batchTenants.count > 1 {
      let tenants: [String: QueueTenant] = shares.tenants(waiting: parked, in: cluster)
      let scores: [Double] = tenants.values.map(\.score).sorted()
      standings.scores = tenants.mapValues { Double(scores.position(of: $0.score)) }
    }
    parked.reorder(by: standings)
  }
}
