internal import Async
internal import Explain
public import Model
internal import Scheduler
public import State

/// The answers that views poll for. Each is worked out once for a state.
extension DryRuns {
  /// A page of jobs is judged on the caller's thread, so that it never waits behind plans.
  private static let mostJobsJudgedInline: Int = 100

  /// Returns the health of each job, in their order.
  /// - Parameter state: a committed state, which the jobs are from.
  /// - Throws: `.invalid` if the task is cancelled.
  public func health(of jobs: [StoredJob], in state: StateReader) async throws(ServerError) -> [JobHealth] {
    let version: StatusCache.Version = version(at: state.statusIndex)
    let known: [JobHealth?] = knownHealth(of: jobs, in: state, at: version)
    let unknown: [StoredJob] = zip(jobs, known).compactMap { job, health in health == nil ? job : nil }
    if unknown.isEmpty { return known.compactMap { $0 } }

    let judged: [JobKey: JobHealth]
    if unknown.count <= Self.mostJobsJudgedInline {
      judged = Self.judge(unknown, in: state, waits(in: await core.dryRun)) { false }
    } else {
      judged = try await run { dryRun, cancellation in
        Self.judge(unknown, in: state, waits(in: dryRun)) { cancellation.isCancelled }
      }
    }
    statuses.keep(.init(health: judged), at: version)
    for job in unknown {
      if let health = judged[job.key] { statuses.keepShortage(health, of: job, in: state, at: version) }
    }

    let all: [JobHealth] = zip(jobs, known).compactMap { job, health in health ?? judged[job.key] }
    assert(all.count == jobs.count, "a run that is cancelled throws")
    return all
  }

  /// Returns the number of queued jobs for each reason.
  func queuedJobCounts(in state: StateReader) async -> [WaitCode: Int] {
    let version: StatusCache.Version = version(at: state.statusIndex)
    if let known = statuses.answers(at: version).queuedJobCounts { return known }

    let counts: [WaitCode: Int] = waits(in: await core.dryRun).jobCounts
    statuses.keep(.init(queuedJobCounts: counts), at: version)
    return counts
  }

  /// Returns a report that runs the scheduler only for the jobs that no view of the same state has asked about.
  /// - Parameter dryRun: nothing may have been applied to it.
  func waits(in dryRun: DryRun) -> WaitReport {
    // An entry that is not committed may be lost, and its index may then stand for another entry.
    let index = dryRun.cluster.state.reader.statusIndex
    guard index == reader.statusIndex else { return WaitReport(dryRun) }

    return WaitReport(dryRun, sharing: statuses.waits(at: version(at: index)))
  }

  func version(at index: UInt64) -> StatusCache.Version {
    .init(index: index, isLeading: raftStatus.isLeading, time: now)
  }

  private func knownHealth(of jobs: [StoredJob], in state: StateReader, at version: StatusCache.Version) -> [JobHealth?]
  {
    let health: [JobKey: JobHealth] = statuses.answers(at: version).health
    return jobs.map { health[$0.key] ?? statuses.shortage(of: $0, in: state, at: version) }
  }

  private static func judge(_ jobs: [StoredJob], in state: StateReader, _ waits: WaitReport, shouldStop: () -> Bool)
    -> [JobKey: JobHealth]
  {
    var judged: [JobKey: JobHealth] = [:]
    for job in jobs where !shouldStop() { judged[job.key] = JobHealth(of: job, in: state, waits: waits) }
    return judged
  }
}
