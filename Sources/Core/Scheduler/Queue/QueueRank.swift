import Model
import State

/// Orders the jobs of one tenant and priority.
struct SortKey: Comparable, Sendable {
  /// Its size against its age, where size has a weight.
  let sizePenalty: Double
  /// The log index of its submission.
  let index: UInt64
  let job: JobKey

  static func < (left: SortKey, right: SortKey) -> Bool {
    (left.sizePenalty, left.index, left.job) < (right.sizePenalty, right.index, right.job)
  }
}

/// Orders the whole queue: the lowest rank is tried first.
struct QueueRank: Comparable, Sendable {
  /// The `seniority` of a job without a reservation.
  static let unreserved: Int = .max

  /// See `level(priority:type:)`.
  let level: Int
  /// Jobs with reservations keep the order in which they got them, or the capacity would have stood idle for nothing.
  let seniority: Int
  /// Its tenant's, by fair share.
  var score: Double
  let sortKey: SortKey

  /// Higher for a higher priority. Within a priority batch jobs come last, so their reservations never delay a service.
  static func level(priority: Int, type: JobType) -> Int {
    2 * Int(Int32(clamping: priority)) + (type == .batch ? 0 : 1)
  }

  static func level(of job: Job) -> Int { level(priority: job.effectivePriority, type: job.type ?? .service) }

  var isOfBatchJob: Bool { level.isMultiple(of: 2) }

  /// Behind every parked job of a level.
  static func last(of level: Int) -> QueueRank {
    let sortKey: SortKey = .init(sizePenalty: 0, index: 0, job: JobKey("", ""))
    return QueueRank(level: level, seniority: unreserved, score: -.infinity, sortKey: sortKey)
  }

  static func < (left: QueueRank, right: QueueRank) -> Bool {
    if left.level != right.level { return left.level > right.level }
    if left.seniority != right.seniority { return left.seniority < right.seniority }
    if left.score != right.score { return left.score > right.score }
    return left.sortKey < right.sortKey
  }
}

/// The parts of a rank that change while a job waits.
struct Standings: Sendable {
  /// By tenant.
  var scores: [String: Double] = [:]
  var seniority: [JobKey: Int] = [:]

  func rank(of sortKey: SortKey, in key: EquivalenceClass.Key) -> QueueRank {
    QueueRank(
      level: QueueRank.level(priority: key.priority, type: key.type),
      seniority: seniority[sortKey.job] ?? QueueRank.unreserved,
      score: key.type == .batch ? scores[key.tenant] ?? 0 : 0,
      sortKey: sortKey)
  }
}
