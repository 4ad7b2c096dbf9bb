public import Codec
public import Model
public import State

/// The queue as users see it. It works on a copy.
public struct QueueReport {
  /// The jobs that wait for a dependency, each with the jobs that it names and the time at which it gives up.
  public typealias Dependents = OrderedTable<JobKey, (prerequisites: [JobKey], deadline: Timestamp?)>
  private typealias Turns = IteratorSequence<OrderedTable<QueueLine.Turn, Identifier>.Iterator>

  private struct Cursor: Ranked {
    var rank: QueueRank
    var rest: Turns

    func comes(before other: Cursor) -> Bool { rank < other.rank }
  }

  private var queue: JobQueue
  private let state: State
  private let now: Timestamp
  private let epoch: Int

  /// The order at `now`, with all reservations.
  /// - Parameter mark: where the listing stands that this report goes on with.
  public init(_ queue: JobQueue, _ state: State, now: Timestamp, continuing mark: QueueBookmark? = nil) {
    let epoch: Int = mark?.epoch ?? queue.counter
    (self.queue, self.state, self.now, self.epoch) = (queue, state, now, epoch)
    self.queue.order = nil
    let lines: Int = self.queue.ranks(in: state, now: now).count
    self.queue.examine(upTo: lines, state, now: now)
    self.queue.holders = queue.holders.filter { queue.isFirstInLine($0.key) && $0.value.since <= epoch }
    for name in self.queue.order.map({ Array($0.tenants.keys) }) ?? [] {
      if let score = mark?.scores[QueueBookmark.digest(ofTenant: name)] {
        self.queue.order?.tenants[name]?.score = score
      }
    }
  }

  /// The tenants that have work in a namespace that the caller sees, the next first.
  public func tenants(sees: (String) -> Bool) -> [QueueTenant] {
    var namespaces: [String: Set<String>] = queue.shares.accounts.mapValues(\.namespaces)
    for line in queue.lines.values {
      if let job = line.first?.key.job { namespaces[line.shape.tenant, default: []].insert(job.namespace) }
    }
    return (queue.order?.tenants ?? [:]).values.filter { namespaces[$0.name]?.contains(where: sees) == true }
      .sorted { ($1.score, $0.name) < ($0.score, $1.name) }
  }

  /// The row of a job that is in line.
  public func place(of key: JobKey) -> QueuedJob? {
    queue.places[key] == nil ? nil : jobs(from: bookmark(at: key), limit: 1) { $0 == key }.first
  }

  /// Where a job stands.
  /// - Parameter sees: the namespaces that are listed.
  public func bookmark(at key: JobKey, sees: (String) -> Bool = { _ in false }) -> QueueBookmark {
    var mark: QueueBookmark = QueueBookmark(
      job: key, rank: queue.places[key].map { queue.rank(of: $0.turn, in: $0.line) }, epoch: epoch)
    let listed: [QueueTenant] = tenants(sees: sees).filter { $0.waiting > 0 }
    // One tenant's jobs keep their order anyway, and their positions stay current.
    for tenant in listed.prefix(QueueBookmark.mostScores) where listed.count > 1 {
      mark.scores[QueueBookmark.digest(ofTenant: tenant.name)] = tenant.score
    }
    return mark
  }

  /// The place of a bookmark. Its tenant's score may have changed, unless the bookmark fixes it.
  private func rank(of mark: QueueBookmark, isVisible: Bool) -> QueueRank? {
    guard let old = mark.rank, isVisible else { return mark.rank }
    let tenant: String =
      state.reader.job(mark.job).map { queue.shares.configuration.tenant(of: $0.spec.value) } ?? mark.job.namespace
    return QueueRank(
      priority: old.priority, heldSince: old.heldSince, score: queue.order?.tenants[tenant]?.score ?? old.score,
      turn: old.turn, line: 0)
  }

  /// A page of the jobs that `include` selects: those in line, and then those of `dependents` that are not.
  public func jobs(
    dependents: Dependents = Dependents(), from first: QueueBookmark? = nil, skipping: Int = 0, limit: Int,
    include: (JobKey) -> Bool
  ) -> [QueuedJob] {
    var queue: JobQueue = queue
    let start: QueueRank? = first.flatMap { rank(of: $0, isVisible: include($0.job)) }
    let firstDependent: JobKey? = start == nil ? first?.job : nil
    var (heap, position): (Heap<Cursor>, Int) = firstDependent == nil ? cursors(from: start) : (Heap(), 0)
    var (rows, skipped): ([QueuedJob], Int) = ([], 0)
    var reasons: [Int: String] = [:]
    while rows.count < limit, var cursor = heap.first {
      let rank: QueueRank = cursor.rank
      heap.removeFirst()
      if let turn = cursor.rest.next()?.key {
        heap.insert(Cursor(rank: queue.rank(of: turn, in: rank.line), rest: cursor.rest))
      }
      position += 1
      guard include(rank.turn.job) else { continue }
      skipped += 1
      guard skipped > skipping, let job = state.reader.job(rank.turn.job) else { continue }
      var row: QueuedJob = row(of: job)
      row.position = position
      if let held = queue.order?.reservations.first(where: { $0.reservation.job == job.key })?.reservation {
        (row.heldNodes, row.expectedStart) = (held.nodes.count, held.start?.nanoseconds ?? 0)
        row.reason = "room is held for it on \(counted(row.heldNodes, "node"))"
      } else {
        row.reason = reasons[rank.line] ?? reason(of: job, at: rank, &queue)
        reasons[rank.line] = row.reason
      }
      rows.append(row)
    }
    for (key, _) in dependents.from(firstDependent ?? JobKey("", "")) {
      guard rows.count < limit else { break }
      guard include(key), queue.places[key] == nil, let job = state.reader.job(key),
        let gate = DependencyGate(job, state.reader, now: now), let wait = gate.wait
      else { continue }
      skipped += 1
      guard skipped > skipping else { continue }
      let held: Set<String> = gate.heldGroups
      var row: QueuedJob = row(of: job)
      row.allocations = job.spec.value.taskGroups.filter { gate.holdsJob || held.contains($0.name) }.reduce(0) {
        $0 &+ ($1.count ?? 1)
      }
      row.reason = wait
      rows.append(row)
    }
    return rows
  }

  /// Each line from its first job that is not before `start`, and how many jobs are before `start` in all.
  private func cursors(from start: QueueRank?) -> (Heap<Cursor>, Int) {
    var (heap, before): (Heap<Cursor>, Int) = (Heap(), 0)
    for (number, line) in queue.lines {
      var rest: Turns = IteratorSequence(line.turns.makeIterator())
      var next: QueueRank? = rest.next().map { queue.rank(of: $0.key, in: number) }
      // Only the first of a line can hold room. The ranks of the others differ in their turns alone.
      if let start, let rank = next, rank < start { next = rest.next().map { queue.rank(of: $0.key, in: number) } }
      if let start, let rank = next, rank < start {
        let isLevel: Bool =
          (rank.priority, rank.heldSince, rank.score) == (start.priority, start.heldSince, start.score)
        rest = line.turns.from(start.turn)
        next = isLevel ? rest.next().map { queue.rank(of: $0.key, in: number) } : nil
      }
      before += next.map { line.turns.count(below: $0.turn) } ?? line.turns.count
      if let next { heap.insert(Cursor(rank: next, rest: rest)) }
    }
    return (heap, before)
  }

  private func row(of stored: StoredJob) -> QueuedJob {
    var row: QueuedJob = QueuedJob()
    (row.namespace, row.jobID) = (stored.key.namespace, stored.key.id)
    (row.priority, row.submitTime) = (stored.spec.value.priority ?? 50, stored.spec.value.submitTime ?? 0)
    row.tenant = queue.shares.configuration.tenant(of: stored.spec.value)
    row.allocations = stored.queued.values.reduce(0, &+)
    return row
  }

  private func reason(of job: StoredJob, at rank: QueueRank, _ queue: inout JobQueue) -> String {
    if state.reader.schedulerConfiguration.pauseEvalBroker { return PlacementHold.pausedScheduler }
    if let limit = PlacementHold.limit(of: job.spec.value, state.reader) { return limit }
    guard let id = queue.lines[rank.line]?.turns[rank.turn], let evaluation = state.reader.evaluation(id) else {
      return ""
    }
    if let shortage = queue.quotaShortage(of: job, evaluation.value, in: state, now: now) { return shortage }
    var run = SchedulingRun(evaluation: evaluation.value, state: state.reader, columns: state.columns, now: now)
    var random: RandomBits = RandomBits(seed: 0)
    run.isProbe = true
    let result: SchedulingResult = run.decide(random: &random)
    guard result.plan.placements.isEmpty,
      let (group, metric) = result.evaluation.failedTGAllocs.max(by: {
        ($0.value.nodesInPool, $1.key) < ($1.value.nodesInPool, $0.key)
      })
    else {
      // The MHz of cores and the models of devices are known only from an attempt.
      let excess: [String] = evaluation.value.failedTGAllocs.values.flatMap(\.quotaExhausted).sorted()
      if !excess.isEmpty { return QuotaLedger.sentence(excess, of: evaluation.value.quotaLimitReached) }
      return queue.order?.reservations.isEmpty == false ? JobQueue.behindOthers : "it is about to be placed"
    }
    let search = ReservationSearch(
      evaluation: evaluation.value, job: job, running: queue.running, state: state.reader, now: now)
    return PlacementFailure(metric, job.spec.value, group: group).sentence()
      + (queue.canEverFit(rank.line, search, state.columns) ? "" : JobQueue.neverFits)
  }
}

extension JobQueue {
  static let neverFits: String = "; it would not fit with all batch work ended, so no room is held for it"
  static let behindOthers: String = "the free room is held for a job before it in line"
}
