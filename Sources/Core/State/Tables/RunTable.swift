public import Codec
public import Model

/// The runs that share a byte budget: the failures of a job, or its other runs. Launched jobs count as their parent.
struct RunSeries: Comparable, Sendable {
  let job: JobKey
  let isFailure: Bool

  static func < (left: RunSeries, right: RunSeries) -> Bool {
    left.job == right.job ? !left.isFailure && right.isFailure : left.job < right.job
  }
}

/// Identifies a run, and orders runs by their end.
struct RunPosition: Comparable, Sendable {
  var finishedAt: Int64 = .min
  var allocation: Identifier = .none
  var task: Name = Name("")

  static func < (left: RunPosition, right: RunPosition) -> Bool {
    (left.finishedAt, left.allocation, left.task) < (right.finishedAt, right.allocation, right.task)
  }
}

struct RunKey: Comparable, Sendable {
  let series: RunSeries
  var position: RunPosition = RunPosition()

  static func < (left: RunKey, right: RunKey) -> Bool {
    left.series == right.series ? left.position < right.position : left.series < right.series
  }
}

/// What keeps the run records within their budgets.
struct RunIndexes: Sendable {
  var byAge: OrderedTable<RunPosition, RunSeries> = OrderedTable()
  var bytesBySeries: OrderedTable<RunSeries, Int> = OrderedTable()
  var bytes: Int = 0
}

/// Run records by job and time. They hold logs, so they have no events.
enum RunTable: RecordTable {
  typealias Row = Shared<TaskRun>
  typealias Item = TaskRun

  static let id: Table = .runs
  static let name: String = "Runs"
  static let snapshotTag: Int = 41
  static var rows: WritableKeyPath<StateTables, OrderedTable<RunKey, Row>> { \.runs }

  static func key(of row: Row) -> RunKey {
    let run = row.value
    let job = JobKey(run.namespace, run.parentID.isEmpty ? run.jobID : run.parentID)
    return RunKey(
      series: RunSeries(job: job, isFailure: run.isFailure),
      position: RunPosition(finishedAt: run.finishedAt.nanoseconds, allocation: run.allocationID, task: Name(run.task)))
  }

  static func index(_ row: Row, in state: inout State) {
    let key = key(of: row)
    _ = state.reader.runIndexes.byAge.set(key.position, key.series)
    count(row.value.size, for: key.series, in: &state.reader.runIndexes)
  }

  static func unindex(_ row: Row, in state: inout State) {
    let key = key(of: row)
    _ = state.reader.runIndexes.byAge.remove(key.position)
    count(-row.value.size, for: key.series, in: &state.reader.runIndexes)
  }

  private static func count(_ size: Int, for series: RunSeries, in indexes: inout RunIndexes) {
    indexes.bytes += size
    indexes.bytesBySeries.modify(series, initial: 0) { bytes in
      bytes += size
      return bytes > 0
    }
  }

  static func withoutSecrets(_ row: Row) -> Row? { Shared(row.value.withoutLogs) }

  static func addWatchKeys(of row: Row, to keys: inout Set<WatchKey>) {}
}

extension StateReader {
  /// The recorded runs of a job and of the jobs that it launched, newest first. The job need not exist any more.
  public func runs(ofJob job: JobKey) -> [Shared<TaskRun>] {
    var found: [Shared<TaskRun>] = runs(under: job)
    // A launched job's ID is its parent's, a slash and more; its runs are filed under the parent.
    for slash in job.id.utf8.indices where job.id.utf8[slash] == UInt8(ascii: "/") {
      let parent = JobKey(job.namespace, String(decoding: job.id.utf8[..<slash], as: UTF8.self))
      found += runs(under: parent).filter { JobKey(job.namespace, $0.value.jobID) == job }
    }
    return found.sorted { $0.value.finishedAt > $1.value.finishedAt }
  }

  private func runs(under job: JobKey) -> [Shared<TaskRun>] {
    runs.from(RunKey(series: RunSeries(job: job, isFailure: false))).prefix { $0.key.series.job == job }.map(\.value)
  }
}
