import Codec
import Locks
public import Model
public import Scheduler
import State

/// Why jobs wait at one moment. Every view asks here, and this asks the scheduler, so they cannot disagree with it or with each
/// other. Answers are kept, because a backlog asks the same question many times.
public final class WaitReport: Sendable {
  /// What the scheduler has answered. It holds no table, so it can outlive a report and serve the next one of the same state.
  public final class Answers: Sendable {
    fileprivate let byJob: Mutex<[JobKey: Waits]> = .init([:])

    /// Nothing has been asked yet.
    public init() {}

    /// The number of jobs for which the scheduler has run.
    public var count: Int { byJob.withLock { $0.count } }
  }

  let cluster: ClusterSnapshot
  private let dryRun: Mutex<DryRun>
  private let answers: Answers
  /// Each group of a job asks in turn, and finding whose answer the job shares looks at all its groups.
  private let lastAsked: Mutex<(key: JobKey, waits: Waits)?> = .init(nil)

  /// It costs nothing until it is asked.
  /// - Parameter answers: those of other reports. The caller makes sure that they are about the same state.
  public init(_ dryRun: DryRun, sharing answers: Answers = Answers()) {
    cluster = dryRun.cluster
    self.dryRun = .init(dryRun)
    self.answers = answers
  }

  /// The number of queued jobs for each reason.
  public var jobCounts: [WaitCode: Int] {
    cluster.state.reader.jobs.reduce(into: [:]) { counts, entry in
      guard !cluster.state.reader.blockedEvaluations(ofJob: entry.key).isEmpty else { return }
      if let first = firstReason(of: entry.value) { counts[first.reason.code, default: 0] += 1 }
    }
  }

  /// The reason that stands for a whole job. A group that is queued goes before a later stage that waits for it.
  func firstReason(of job: StoredJob) -> (group: String, reason: WaitReason)? {
    let waits: Waits = waits(of: job.key)
    let groups: [String] = Self.queuedGroups(of: job) + job.spec.value.taskGroups.map(\.name)
    return groups.lazy.compactMap { group in waits[group].first.map { (group, $0) } }.first
  }

  func waits(of key: JobKey) -> Waits {
    if let last = lastAsked.withLock({ $0 }), last.key == key { return last.waits }

    let waits = findWaits(of: key)
    lastAsked.withLock { $0 = (key, waits) }
    return waits
  }

  private func findWaits(of key: JobKey) -> Waits {
    guard let job = cluster.state.reader.job(key) else { return Waits() }

    // Jobs of one equivalence class wait for the same thing, as far as they have no history of their own.
    guard isFresh(job),
      let headKey = dryRun.withLock({ $0.headOfClass(of: key) }), let head = cluster.state.reader.job(headKey),
      isFresh(head), head.spec.value.taskGroups.map(\.name) == job.spec.value.taskGroups.map(\.name)
    else { return answer(for: job) }
    return answer(for: head)
  }

  func listing(continuing mark: QueueBookmark?) -> QueueListing {
    dryRun.withLock { QueueListing(&$0, continuing: mark) }
  }

  private func answer(for job: StoredJob) -> Waits {
    let key = job.key
    if let known = answers.byJob.withLock({ $0[key] }) { return known }

    // The shared answers are not locked meanwhile, so that a large job holds up no other report.
    let waits = dryRun.withLock { $0.waits(of: job) }
    answers.byJob.withLock { $0[key] = waits }
    return waits
  }

  /// Whether all of the job is queued, and nothing of it has run.
  private func isFresh(_ job: StoredJob) -> Bool {
    cluster.state.reader.activity[job.key]?.allocations == 0
      && Self.queuedGroups(of: job).count == job.spec.value.taskGroups.count
  }

  private static func queuedGroups(of job: StoredJob) -> [String] {
    job.spec.value.taskGroups.map(\.name).filter { job.queued[$0] ?? 0 > 0 }
  }
}
