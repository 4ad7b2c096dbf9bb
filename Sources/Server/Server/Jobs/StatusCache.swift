internal import Codec
internal import Explain
internal import Locks
internal import Model
public import State

/// Keeps what was worked out about the newest state, so that polling a quiet cluster does not run the scheduler.
///
/// Why a job waits depends on every other job and node, so nothing is invalidated selectively: the answers belong to one
/// `statusIndex`, and the first answer about a later index drops them all. They hold no table of the state.
final class StatusCache: Sendable {
  /// Fair share and backfill also move with the clock. The queue retries its parked jobs as often.
  static let longestAge: Nanoseconds = .minutes(1)

  /// What an answer is about.
  struct Version: Sendable {
    let index: UInt64
    /// Only the leader knows the reservations.
    let isLeading: Bool
    let time: Timestamp

    fileprivate func serves(_ asked: Version) -> Bool {
      // The clock may have been set in either direction.
      let age: Nanoseconds = max(asked.time - time, time - asked.time)
      return index == asked.index && isLeading == asked.isLeading && age < longestAge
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

  private let contents: Mutex<Contents> = .init(Contents())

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

  /// Returns the scheduler's answers, which all views of a version fill and read together.
  func waits(at version: Version) -> WaitReport.Answers {
    contents.withLock { $0.advance(to: version) ? $0.waits : WaitReport.Answers() }
  }
}

extension StateReader {
  /// Locks and logins write to these all the time, and no status reads them. Any other table counts, and so will a new one.
  private static let tablesBesideStatuses: Set<Table> = [.variables, .aclTokens, .oneTimeTokens]
  private static let statusTables: [Table] = Table.allCases.filter { !tablesBesideStatuses.contains($0) }

  /// The index of the last entry that may have changed the status of any job.
  public var statusIndex: UInt64 {
    var newest = restoredAt
    for table in Self.statusTables { newest = max(newest, lastChange(of: table)) }
    return newest
  }
}
