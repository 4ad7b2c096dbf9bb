internal import Codec
internal import Explain
internal import Locks
internal import Model
public import State

/// Keeps what was worked out about the newest state, so that polling a quiet cluster does not run the scheduler.
///
/// Why a job waits can depend on every other job and node, so the answers belong to one `statusIndex`, and the first answer about
/// a later index drops them. Only a plain lack of nodes outlasts the writes of other jobs. No answer holds a table of the state.
final class StatusCache: Sendable {
  /// Fair share and backfill also move with the clock. The queue retries its parked jobs as often.
  static let longestAge: Nanoseconds = .minutes(1)

  /// What an answer is about.
  struct Version: Sendable {
    let index: UInt64
    /// Only the leader knows the reservations.
    let isLeading: Bool
    let time: Timestamp

    fileprivate func serves(_ asked: Version) -> Bool { index == asked.index && isRecent(at: asked) }

    fileprivate func isRecent(at asked: Version) -> Bool {
      // The clock may have been set in either direction.
      let age: Nanoseconds = max(asked.time - time, time - asked.time)
      return isLeading == asked.isLeading && age < longestAge
    }
  }

  struct Answers: Sendable {
    var health: [JobKey: JobHealth] = [:]
    var queuedJobCounts: [WaitCode: Int]?
  }

  private struct Contents {
    var version: Version?
    var answers: Answers = .init()
    var waits: WaitReport.Answers = .init()
    var misses: Int = 0

    /// Drops what is outdated. Returns false if it is the version that is outdated, so that nothing about it may be kept.
    mutating func advance(to asked: Version) -> Bool {
      if version?.serves(asked) == true { return true }
      guard asked.index >= version?.index ?? 0 else { return false }

      self = Contents(version: asked, misses: misses)
      return true
    }
  }

  /// The health of jobs that only lack nodes, each with the index at which it was judged.
  private struct Shortages {
    var since: Version?
    var byJob: [JobKey: (health: JobHealth, index: UInt64)] = [:]
  }

  private let contents: Mutex<Contents> = .init(Contents())
  private let shortages: Mutex<Shortages> = .init(Shortages())

  /// How many answers have had to be worked out.
  var misses: Int { contents.withLock { $0.misses } }

  /// The caller lets go of the result before it calls `keep`, which would otherwise copy every answer.
  func answers(at version: Version) -> Answers {
    contents.withLock { $0.version?.serves(version) == true ? $0.answers : Answers() }
  }

  func keep(_ new: Answers, at version: Version) {
    contents.withLock { contents in
      contents.misses += new.health.count + (new.queuedJobCounts == nil ? 0 : 1)

      guard contents.advance(to: version) else { return }
      contents.answers.health.merge(new.health) { known, _ in known }
      contents.answers.queuedJobCounts = contents.answers.queuedJobCounts ?? new.queuedJobCounts
    }
  }

  /// Keeps the health of a job beyond its version, if no other job has a say in it.
  func keepShortage(_ health: JobHealth, of job: StoredJob, in state: StateReader, at version: Version) {
    let codes: [WaitCode] = health.groups.map(\.waitReason).filter { !$0.isZero }
    guard !codes.isEmpty, codes.allSatisfy({ $0 == .resources || $0 == .constraints }),
      job.spec.value.parentKey == nil, job.spec.value.usedNames.isEmpty, state.quotaName(of: job.key.namespace) == nil
    else { return }

    shortages.withLock { kept in
      if kept.since?.isRecent(at: version) != true { kept = Shortages(since: version) }
      kept.byJob[job.key] = (health, version.index)
    }
  }

  /// Returns what `keepShortage` has kept, unless the job or the cluster has changed since.
  func shortage(of job: StoredJob, in state: StateReader, at version: Version) -> JobHealth? {
    let kept = shortages.withLock { $0.since?.isRecent(at: version) == true ? $0.byJob[job.key] : nil }
    guard let kept, kept.index <= version.index, state.placementIndex(of: job) <= kept.index else { return nil }
    return kept.health
  }

  /// Returns the scheduler's answers, which all views of a version fill and read together.
  func waits(at version: Version) -> WaitReport.Answers {
    contents.withLock { $0.advance(to: version) ? $0.waits : WaitReport.Answers() }
  }
}

extension StateReader {
  /// Locks and logins write to these all the time, and no status reads them. Any other table counts, and so will a new one.
  private static let tablesBesideStatuses: Set<Table> = [.variables, .aclTokens, .oneTimeTokens]
  private static let statusTables: [Table] = Table.allCases.filter { !tablesBesideStatuses.contains($0) }
  private static let tablesOfJobs: Set<Table> = [.jobs, .jobVersions, .jobSummaries, .evaluations, .deployments]
  private static let clusterTables: [Table] = statusTables.filter { !tablesOfJobs.contains($0) }

  /// The index of the last entry that has changed the job, or the nodes, their load or their rules.
  fileprivate func placementIndex(of job: StoredJob) -> UInt64 {
    var newest: UInt64 = max(restoredAt, job.modifyIndex, job.summaryIndex)
    for table in Self.clusterTables { newest = max(newest, lastChange(of: table)) }
    for evaluation in evaluations(ofJob: job.key) { newest = max(newest, evaluation.value.modifyIndex) }
    return max(newest, latestDeployment(ofJob: job.key)?.value.modifyIndex ?? 0)
  }

  /// The index of the last entry that may have changed the status of any job.
  public var statusIndex: UInt64 {
    var newest = restoredAt
    for table in Self.statusTables { newest = max(newest, lastChange(of: table)) }
    return newest
  }
}
