public import Codec
public import Model
public import Scheduler
public import State

/// The queue as users see it.
public final class QueueReport {
  /// The jobs that wait for a dependency, each with the jobs that it names and the time at which it gives up.
  public typealias Dependents = OrderedTable<JobKey, (prerequisites: [JobKey], deadline: Timestamp?)>

  private let waits: WaitReport
  private let state: StateReader
  private let start: QueueBookmark?
  private var listing: QueueListing

  /// - Parameter mark: where the listing stands that this report continues.
  public init(_ waits: WaitReport, continuing mark: QueueBookmark? = nil) {
    self.waits = waits
    state = waits.cluster.state.reader
    start = mark
    listing = waits.listing(continuing: mark)
  }

  /// The tenants that have work in a namespace that the caller sees, the next first.
  public func tenants(sees: (String) -> Bool) -> [QueueTenant] { listing.tenants(sees: sees) }

  /// Where a job stands.
  /// - Parameter sees: the namespaces that are listed.
  public func bookmark(at job: JobKey, sees: (String) -> Bool = { _ in false }) -> QueueBookmark {
    listing.bookmark(at: job, sees: sees)
  }

  /// A page of the jobs that `include` selects: those with a queue position, and then the others of `dependents`.
  public func jobs(dependents: Dependents = .init(), skipping: Int = 0, limit: Int, include: (JobKey) -> Bool)
    -> [QueuedJob]
  {
    var rows: [QueuedJob] = []
    var skipped: Int = 0
    func add(_ key: JobKey, _ entry: QueueListing.Entry?) {
      guard include(key), let job = state.job(key) else { return }
      skipped += 1
      if skipped > skipping { rows.append(row(of: job, entry)) }
    }

    for entry in listing.entries(from: start, isVisible: start.map { include($0.job) } ?? false) {
      guard rows.count < limit else { return rows }
      add(entry.job, entry)
    }

    let firstDependent: JobKey? = start?.isPastPositions == true ? start?.job : nil
    for (key, _) in withOtherWaitingJobs(dependents).from(firstDependent ?? JobKey("", ""))
    where !listing.hasPosition(key) {
      guard rows.count < limit else { return rows }
      add(key, nil)
    }
    return rows
  }

  /// System and sysbatch jobs have no position, nor do new jobs while the scheduler is paused. They wait all the same.
  private func withOtherWaitingJobs(_ dependents: Dependents) -> Dependents {
    var all: Dependents = dependents
    for (key, _) in state.jobsOnEveryNode where all[key] == nil && !state.blockedEvaluations(ofJob: key).isEmpty {
      if state.job(key).flatMap(waits.firstReason) != nil { all.set(key, ([], nil)) }
    }
    guard state.schedulerConfiguration.pauseEvalBroker else { return all }

    for (key, job) in state.jobs where state.activity[key]?.openEvaluations ?? 0 > 0 && all[key] == nil {
      if waits.firstReason(of: job)?.reason.code == .schedulerPaused { all.set(key, ([], nil)) }
    }
    return all
  }

  /// What `job why` says of a job's queue position; nil where that does not matter.
  func position(of job: StoredJob) -> String? {
    guard let entry = listing.entry(of: job.key), job.spec.value.type == .batch || entry.reservation != nil else {
      return nil
    }

    let start: String = entry.reservation?.start.map { "; it is expected to start by \($0.wholeSecond)" } ?? ""
    return "it is queued at position \(entry.position)" + outlook(of: job, entry) + start
  }

  private func row(of job: StoredJob, _ entry: QueueListing.Entry?) -> QueuedJob {
    var row: QueuedJob = .init()
    row.namespace = job.key.namespace
    row.jobID = job.key.id
    row.priority = job.spec.value.priority ?? 50
    row.submitTime = job.spec.value.submitTime ?? 0
    row.tenant = listing.tenant(of: job.spec.value)

    if let (group, reason) = waits.firstReason(of: job) {
      let subject: String = job.spec.value.taskGroups.count > 1 ? "group \"\(group)\": " : ""
      row.waitReason = reason.code
      row.reason = subject + WaitWords(job: job, state: state).sentence(for: reason, of: group)
    }

    guard let entry else {
      let held: [TaskGroup] = job.spec.value.taskGroups.filter {
        row.waitReason == .schedulerPaused || job.isHeldByDependency($0)
      }
      row.allocations = held.isEmpty ? job.queued.values.reduce(0, &+) : held.reduce(0) { $0 &+ ($1.count ?? 1) }
      return row
    }
    row.position = entry.position
    row.allocations = job.queued.values.reduce(0, &+)
    row.heldNodes = entry.reservation?.nodeCount ?? 0
    row.expectedStart = entry.reservation?.start?.nanoseconds ?? 0
    row.reason += outlook(of: job, entry)
    return row
  }

  /// What is or is not reserved for a job, as the end of a sentence.
  private func outlook(of job: StoredJob, _ entry: QueueListing.Entry) -> String {
    if let reservation = entry.reservation {
      return "; capacity is reserved for it on \(counted(reservation.nodeCount, "node"))"
    }

    guard let reason = waits.firstReason(of: job)?.reason, reason.code != .disk, reason.code != .volume else {
      return ""
    }

    let neverFits: Bool = reason.shortage != nil && !listing.canEverFit(job.key)
    return neverFits ? "; it would not fit with all batch work ended, so nothing is reserved for it" : ""
  }
}
