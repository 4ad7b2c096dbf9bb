public import Codec
public import Model
public import State

/// Who gets a quota's room. It is held for the most urgent and oldest job that can ever fit, so that small jobs cannot starve it.
extension JobQueue {
  /// The first in a quota's line, and what it needs.
  typealias QuotaHolder = (priority: Int, turn: QueueLine.Turn, ask: QuotaAmounts)

  /// What a batch job must leave of its quota.
  public mutating func heldQuota(before job: Job, in state: State, now: Timestamp) -> QuotaAmounts {
    guard job.type == .batch, let name = state.reader.quotaName(of: job.namespace ?? "default") else {
      return QuotaAmounts()
    }
    let holder: QuotaHolder? = quotaHolders[name] ?? findHolder(of: name, in: state, now: now)
    quotaHolders[name] = .some(holder)
    var held: QuotaAmounts = state.reader.vacated(ofQuota: name, fromPriority: job.priority ?? 50)
    if let holder, holder.turn.job != JobKey(job.namespace ?? "default", job.id), holder.priority >= job.priority ?? 50
    {
      held.add(holder.ask)
    }
    return held
  }

  private mutating func findHolder(of quota: String, in state: State, now: Timestamp) -> QuotaHolder? {
    let ranks: [QueueRank] = lines(under: quota, state.reader).compactMap { number, line in
      line.first.map { QueueRank(priority: line.shape.priority, heldSince: 0, score: 0, turn: $0.key, line: number) }
    }
    for rank in ranks.sorted() {
      guard let (job, evaluation) = lines[rank.line].flatMap({ first(of: $0, state.reader) }),
        let emptied = QuotaLedger(job.spec.value, state.reader, withoutBatch: true),
        let ask = emptied.asks(of: job.spec.value, queued: evaluation.queuedAllocations).first(where: {
          emptied.excess(of: $0).isEmpty
        })
      else { continue }
      let search: ReservationSearch = ReservationSearch(
        evaluation: evaluation, job: job, running: running, state: state.reader, now: now)
      if canEverFit(rank.line, search, state.columns) { return (rank.priority, rank.turn, ask) }
    }
    return nil
  }

  /// Why its quota keeps a waiting job back; nil if it does not.
  mutating func quotaShortage(of job: StoredJob, _ evaluation: Evaluation, in state: State, now: Timestamp) -> String? {
    guard var ledger = QuotaLedger(job.spec.value, state.reader), !state.reader.runsOlderVersion(of: job) else {
      return nil
    }
    ledger.held = heldQuota(before: job.spec.value, in: state, now: now)
    return ledger.shortage(of: job.spec.value, queued: evaluation.queuedAllocations)
  }

  /// Has all lines under a quota tried again.
  mutating func tryLines(under quota: String, _ state: StateReader) {
    (quotaHolders[quota], order) = (nil, nil)
    for number in lines(under: quota, state).keys { force(number) }
  }

  private func lines(under quota: String, _ state: StateReader) -> [Int: QueueLine] {
    lines.filter { $0.value.first.flatMap { state.quotaName(of: $0.key.job.namespace) } == quota }
  }
}

extension StateReader {
  /// Whether a job has allocations whose part of the quota their replacements may take over.
  func runsOlderVersion(of job: StoredJob) -> Bool {
    job.versions.count > 1
      && allocations(ofJob: job.key).contains {
        $0.value.countsForQuota && $0.value.job.value.version != job.spec.value.version
      }
  }

  /// Whether a blocked evaluation is worth trying as far as its quota goes.
  public func mayFitQuota(_ evaluation: Evaluation) -> Bool {
    guard let job = job(JobKey(evaluation.namespace, evaluation.jobID)), !runsOlderVersion(of: job) else { return true }
    return QuotaLedger(job.spec.value, self)?.shortage(of: job.spec.value, queued: evaluation.queuedAllocations) == nil
  }
}
