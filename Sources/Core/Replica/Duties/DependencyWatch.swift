internal import Codec
internal import Explain
internal import Model
internal import Scheduler
internal import State

/// Has a job evaluated when one of its dependencies is met, fails or times out.
struct DependencyWatch {
  private struct Deadline: Comparable {
    let time: Timestamp
    let job: JobKey

    static func < (left: Deadline, right: Deadline) -> Bool { (left.time, left.job) < (right.time, right.job) }
  }

  /// The jobs with a block that is not decided.
  private(set) var waiting: QueueReport.Dependents = OrderedTable()
  private var dependents: [JobKey: Set<JobKey>] = [:]
  private var deadlines: OrderedTable<Deadline, JobKey> = OrderedTable()
  private var due: OrderedTable<JobKey, Bool> = OrderedTable()

  var isQuiet: Bool { due.isEmpty }
  var nextDeadline: Timestamp? { deadlines.isEmpty ? nil : deadlines.first { _ in true }?.key.time }

  mutating func begin(_ state: StateReader) {
    self = DependencyWatch()
    for (key, job) in state.jobs where job.dependencies != nil { due.set(key, true) }
  }

  mutating func note(_ changes: Changes, _ state: StateReader) {
    for case .job(let key, let job) in changes.records where job.dependencies != nil { due.set(key, true) }
    if waiting.isEmpty { return }
    var changed: Set<JobKey> = []
    changes.forEachJob { changed.insert($0) }
    // A dependency waits for the result of a stopping allocation only while its node can report one, and for a system
    // job's health on a node only while that is eligible.
    for record in changes.records {
      switch record {
      case .node(let node) where node.value.status != .ready || node.value.schedulingEligibility != .eligible,
        .nodeRemoved(let node):
        changed.formUnion(state.allocations(onNode: node.value.id).map(\.value.jobKey))
      default: break
      }
    }
    let parents: [JobKey] =
      changed.compactMap { state.job($0)?.spec.value.parentKey }
      + changes.removedJobs.compactMap(\.spec.value.parentKey)
    for key in changed.union(parents) {
      if waiting[key] != nil { due.set(key, true) }
      for dependent in dependents[key] ?? [] { due.set(dependent, true) }
    }
  }

  /// Looks at one job; nil if none is due.
  mutating func next(_ state: StateReader, now: Timestamp, random: inout RandomBits) -> Duties.Action? {
    let isLate: Bool = nextDeadline.map { $0 <= now } ?? false
    guard isLate || !due.isEmpty,
      let key = isLate ? deadlines.first(where: { _ in true })?.value : due.first(where: { _ in true })?.key
    else { return nil }
    forget(key)
    guard let job = state.job(key), let gate = DependencyGate(job, state, now: now) else { return .proceed }
    let hasChanged: Bool = gate.progress != job.dependencies?.value
    guard hasChanged || gate.wait != nil else { return .proceed }
    let prerequisites: [JobKey] = job.spec.value.prerequisiteJobs.map { JobKey(key.namespace, $0) }
    waiting.set(key, (prerequisites, gate.deadline))
    for other in prerequisites { dependents[other, default: []].insert(key) }
    if let time = gate.deadline { deadlines.set(Deadline(time: time, job: key), key) }
    guard hasChanged,
      !state.evaluations(ofJob: key).contains(where: { $0.value.status == .pending && $0.value.waitUntil == nil })
    else { return .proceed }
    var update: EvaluationUpdate = EvaluationUpdate()
    update.evaluations = [Evaluation(of: job.spec.value, because: .dependency, random: &random)]
    return .propose(.evaluationUpdate(update))
  }

  private mutating func forget(_ key: JobKey) {
    due.remove(key)
    guard let (prerequisites, deadline) = waiting.remove(key) else { return }
    if let deadline { deadlines.remove(Deadline(time: deadline, job: key)) }
    for other in prerequisites {
      dependents[other]?.remove(key)
      if dependents[other]?.isEmpty == true { dependents[other] = nil }
    }
  }
}
