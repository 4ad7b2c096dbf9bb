import Codec
import Model

/// A job's place in the order of `/v1/jobs/statuses`: the last changed first.
public struct JobChangeKey: Comparable, Sendable {
  /// The job's `modifyIndex`.
  public let index: UInt64
  /// Orders the jobs that changed together.
  public let job: JobKey

  /// The key of a job.
  public init(_ index: UInt64, _ job: JobKey) { (self.index, self.job) = (index, job) }

  /// By falling index, then job.
  public static func < (left: JobChangeKey, right: JobChangeKey) -> Bool {
    left.index == right.index ? left.job < right.job : left.index > right.index
  }
}

/// Jobs, the last changed first.
public typealias JobChangeOrder = OrderedTable<JobChangeKey, StateReader.Nothing>

extension JobChangeOrder {
  /// The order of some jobs, each given once.
  public init(_ jobs: [StoredJob]) {
    self.init(ascending: jobs.map { JobChangeKey($0.modifyIndex, $0.key) }.sorted(), value: StateReader.Nothing())
  }
}

extension State {
  mutating func indexChange(from old: StoredJob?, to new: StoredJob?) {
    if let key = old.map({ JobChangeKey($0.modifyIndex, $0.key) }) {
      reader.jobsByChange.remove(key)
      reader.topJobsByChange.remove(key)
    }
    guard let new else { return }
    let key: JobChangeKey = JobChangeKey(new.modifyIndex, new.key)
    reader.jobsByChange.set(key, StateReader.Nothing())
    if new.spec.value.parentID?.isEmpty != false { reader.topJobsByChange.set(key, StateReader.Nothing()) }
  }
}
