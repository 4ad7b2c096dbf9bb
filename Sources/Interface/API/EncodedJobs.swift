internal import Codec
internal import Locks
internal import Model
internal import Server
internal import State

/// The rows of job lists as compact JSON. Lists are polled, and few of their jobs change in between.
final class EncodedJobs: Sendable {
  /// All that a row depends on.
  private enum Revision: Equatable {
    /// Every change of a job or of its summary raises one of the first two indexes, and a restored snapshot, in which those
    /// can recur, the third.
    case stub(modifyIndex: UInt64, summaryIndex: UInt64, restoredAt: UInt64, withMeta: Bool)
    /// A status also shows allocations, a deployment and launched jobs, so it holds for one `statusIndex`.
    indirect case status(index: UInt64, health: JobHealth)
  }

  private struct Contents {
    var rows: [JobKey: (revision: Revision, bytes: [UInt8])] = [:]
    var bytes: Int = 0
  }

  private let budget: Int
  private let contents: Mutex<Contents> = .init(Contents())

  /// - Parameter budget: the bytes that are kept. Further rows are encoded for each list.
  init(budget: Int = 16 << 20) { self.budget = budget }

  var keptBytes: Int { contents.withLock { $0.bytes } }

  /// Writes jobs of `state` as a list.
  func write(
    _ jobs: some Sequence<(key: JobKey, row: StoredJob)>, of state: StateReader, withMeta: Bool,
    to writer: inout JSONWriter
  ) {
    dropPurgedJobs(remaining: state.jobs.count)
    let restoredAt: UInt64 = state.restoredAt

    writer.beginArray()
    for (key, job) in jobs {
      if writer.isAbandoned { break }
      let revision: Revision = .stub(
        modifyIndex: job.modifyIndex, summaryIndex: job.summaryIndex, restoredAt: restoredAt, withMeta: withMeta)

      // No closure here: capturing the state would retain all its tables for each row.
      if let row = known(key, revision) {
        writer.append(members: row)
      } else {
        writer.append(members: keep(JSON.encode(state.listStub(of: job, withMeta: withMeta)), for: key, revision))
      }
    }
    writer.endArray()
  }

  /// Writes jobs of `state` with their health as a list. A job has one row here, so statuses need an instance of their own.
  func write(
    _ jobs: [(job: StoredJob, health: JobHealth)], of state: StateReader, to writer: inout JSONWriter,
    show: (StoredJob, JobHealth) -> some FieldValue
  ) {
    guard writer.isCompact else { return writer.writeList(of: jobs) { show($0.job, $0.health) } }
    dropPurgedJobs(remaining: state.jobs.count)
    let index = state.statusIndex

    writer.beginArray()
    for (job, health) in jobs {
      if writer.isAbandoned { break }
      let revision: Revision = .status(index: index, health: health)
      writer.append(members: known(job.key, revision) ?? keep(JSON.encode(show(job, health)), for: job.key, revision))
    }
    writer.endArray()
  }

  /// Nothing tells of purged jobs, so all rows go when most are of those.
  private func dropPurgedJobs(remaining: Int) {
    contents.withLock { if $0.rows.count > 2 * remaining { $0 = Contents() } }
  }

  private func known(_ key: JobKey, _ revision: Revision) -> [UInt8]? {
    contents.withLock { $0.rows[key] }.flatMap { $0.revision == revision ? $0.bytes : nil }
  }

  private func keep(_ row: [UInt8], for key: JobKey, _ revision: Revision) -> [UInt8] {
    // A copy, because the encoder's buffer has room to spare.
    let bytes: [UInt8] = row.withUnsafeBufferPointer { Array($0) }
    contents.withLock { contents in
      contents.bytes -= contents.rows.removeValue(forKey: key)?.bytes.count ?? 0
      guard contents.bytes + bytes.count <= budget else { return }

      contents.rows[key] = (revision, bytes)
      contents.bytes += bytes.count
    }
    return bytes
  }
}
