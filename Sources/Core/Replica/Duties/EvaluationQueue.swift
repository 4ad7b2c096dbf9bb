internal import Codec
internal import Model
internal import Scheduler
internal import State

/// Evaluations that wait: for their turn, for a time, or for room.
struct EvaluationQueue {
  private typealias Ready = BlockedEvaluations.Turn

  /// Evaluations of one line that are unblocked together. Unblocking all for each bit of room would make a backlog cost
  /// the square of its length.
  private static let batchSize: Int = 4

  /// The part of a line that has not been tried since room appeared.
  private struct Untried {
    let start: Ready
    let nodes: Set<Identifier>
  }

  /// By line.
  private var untried: [Int: Untried] = [:]
  /// The most urgent first.
  private var ready: [Ready] = []
  private var pending: [Identifier: Evaluation] = [:]
  private var waiting: [Identifier: (evaluation: Evaluation, until: Timestamp)] = [:]
  private var blocked = BlockedEvaluations()
  private var toUnblock: Set<Identifier> = []
  /// The blocked ones whose jobs claim CSI volumes.
  private var waitingForVolumes: Set<Identifier> = []
  private var waitingForQuota: Set<Identifier> = []

  mutating func begin(_ state: StateReader) {
    self = EvaluationQueue()
    for (_, evaluation) in state.evaluations { note(evaluation.value, state) }
    // Room may have appeared between the last leader's look and this one's.
    toUnblock = Set(blocked.ids)
  }

  mutating func note(_ evaluation: Evaluation, _ state: StateReader) {
    forget(evaluation.id)
    switch evaluation.status {
    case .pending:
      if let until = evaluation.waitUntil, !until.isZero {
        waiting[evaluation.id] = (evaluation, until)
      } else {
        insert(evaluation)
      }
    case .blocked:
      let job: Job? = state.job(JobKey(evaluation.namespace, evaluation.jobID))?.spec.value
      // `JobQueue` and `DependencyWatch` look after these.
      if job?.type == .batch || evaluation.failedTGAllocs.isEmpty && job?.hasDependencies == true { return }
      blocked.insert(evaluation, state: state)
      if !evaluation.quotaLimitReached.isEmpty { waitingForQuota.insert(evaluation.id) }
      if job?.taskGroups.contains(where: \.hasCSIVolumes) == true { waitingForVolumes.insert(evaluation.id) }
    case .complete, .failed, .canceled: break
    }
  }

  mutating func forget(_ id: Identifier) {
    if let old = pending.removeValue(forKey: id) {
      let key = Ready(of: old)
      ready.removeAll { $0 == key }
    }
    waiting[id] = nil
    blocked.remove(id)
    toUnblock.remove(id)
    waitingForVolumes.remove(id)
    waitingForQuota.remove(id)
  }

  private mutating func insert(_ evaluation: Evaluation) {
    let key = Ready(of: evaluation)
    ready.insert(key, at: ready.position(of: key))
    pending[evaluation.id] = evaluation
  }

  /// Blocked evaluations that may fit on one of `nodes` are tried again.
  mutating func roomAppeared(on nodes: [Identifier], columns: NodeColumns) {
    if blocked.isEmpty { return }
    for line in blocked.linesThatMayFit(on: nodes, columns: columns) {
      unblockBatch(of: line, from: nil, nodes: (untried[line]?.nodes ?? []).union(nodes))
    }
  }

  private mutating func unblockBatch(of line: Int, from start: Ready?, nodes: Set<Identifier>) {
    let turns: [Ready] = blocked.turns(inLine: line, from: start, limit: Self.batchSize + 1)
    toUnblock.formUnion(turns.prefix(Self.batchSize).map(\.id))
    untried[line] = turns.dropFirst(Self.batchSize).first.map { Untried(start: $0, nodes: nodes) }
  }

  /// Goes on in the lines whose turn has come, as long as there is room left for them. No less urgent evaluation runs
  /// before that is decided.
  private mutating func continueLines(columns: NodeColumns) {
    for (line, rest) in untried where ready.first.map({ rest.start < $0 }) ?? true {
      if blocked.mayFit(line: line, on: rest.nodes, columns: columns) {
        unblockBatch(of: line, from: rest.start, nodes: rest.nodes)
      } else {
        untried[line] = nil
      }
    }
  }

  /// Less is used of these quotas.
  mutating func quotasFreed(_ names: Set<String>, _ state: StateReader) {
    for id in waitingForQuota {
      guard let evaluation = blocked[id], names.contains(evaluation.quotaLimitReached) else { continue }
      if state.mayFitQuota(evaluation) { toUnblock.insert(id) }
    }
  }

  /// A CSI volume or plugin has changed, or a claim was released.
  mutating func csiVolumesChanged() { toUnblock.formUnion(waitingForVolumes) }

  /// Who may preempt, how memory counts or what a namespace may use is another matter now: whoever waits for room is tried again.
  mutating func rulesChanged(_ state: StateReader) {
    for id in blocked.ids { if let evaluation = blocked[id] { blocked.insert(evaluation, state: state) } }
    toUnblock = Set(blocked.ids)
  }

  /// Blocked evaluations that become pending now; nil when there are none.
  mutating func unblocked(columns: NodeColumns) -> EvaluationUpdate? {
    if toUnblock.isEmpty { continueLines(columns: columns) }
    if toUnblock.isEmpty { return nil }
    var update = EvaluationUpdate()
    for id in toUnblock.sorted() {
      guard var evaluation = blocked[id] else { continue }
      evaluation.status = .pending
      evaluation.statusDescription = ""
      update.evaluations.append(evaluation)
    }
    toUnblock = []
    return update.evaluations.isEmpty ? nil : update
  }

  /// Whether none can be evaluated or tried again now, but for those that wait for a time.
  var isQuiet: Bool { ready.isEmpty && toUnblock.isEmpty && untried.isEmpty }

  /// Evaluations that have waited for their time wait no longer.
  mutating func wake(now: Timestamp) {
    for (id, entry) in waiting where entry.until <= now {
      waiting[id] = nil
      insert(entry.evaluation)
    }
  }

  /// The next evaluation whose turn it is.
  /// - Parameter queued: that of a batch job in line. It goes before new batch jobs of its priority, and before all below.
  mutating func next(before queued: Evaluation?, _ state: StateReader) -> Evaluation? {
    guard let first = ready.first else { return nil }
    if let queued, let own = pending[first.id] {
      let job: Shared<Job>? = state.job(JobKey(own.namespace, own.jobID))?.spec
      let other: Shared<Job>? = state.job(JobKey(queued.namespace, queued.jobID))?.spec
      // A gang that starts again and the next stage of a job keep their place.
      let continues: Bool =
        (job?.value.gang == true || job?.value.hasStages == true)
        && (job?.value.jobModifyIndex ?? 0) < (other?.value.jobModifyIndex ?? 0)
      let yields: Bool = job?.value.type == .batch && !continues
      if own.priority < queued.priority + (yields ? 1 : 0) { return nil }
    }
    ready.removeFirst()
    return pending.removeValue(forKey: first.id)
  }

  var nextDeadline: Timestamp? { waiting.isEmpty ? nil : waiting.values.map(\.until).min() }
}
