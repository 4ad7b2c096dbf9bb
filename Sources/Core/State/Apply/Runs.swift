import Codec
import Model

/// The byte budgets of run records. Every server must evict the same records, so these are not configurable.
enum RunBudget {
  /// For the failures of a job, and again for its other runs: frequent successes never push a failure out.
  static let series: Int = 256 << 10
  /// For all jobs together.
  static let region: Int = 32 << 20
}

extension State {
  /// Skips runs that are stored already, that are not the node's own, or whose job was purged.
  mutating func apply(_ payload: RunRecording, _ changes: inout Changes) {
    for reported in payload.runs {
      guard let allocation = reader.allocation(reported.allocationID)?.value, allocation.nodeID == payload.nodeID,
        let job = reader.job(allocation.jobKey), job.spec.value.createIndex == allocation.job.value.createIndex
      else { continue }
      var run = reported.truncated
      (run.namespace, run.jobID) = (allocation.jobKey.namespace, allocation.jobKey.id)
      run.parentID = allocation.job.value.parentID ?? ""
      run.jobVersion = allocation.job.value.version ?? 0
      (run.group, run.nodeID, run.nodeName) = (allocation.groupName, allocation.nodeID, allocation.nodeName)
      let key = RunTable.key(of: Shared(run))
      guard reader.runIndexes.byAge[key.position] == nil else { continue }
      put(run, in: RunTable.self, &changes)
      evictRuns(after: key.series, &changes)
    }
  }

  private mutating func evictRuns(after series: RunSeries, _ changes: inout Changes) {
    while reader.runIndexes.bytesBySeries[series] ?? 0 > RunBudget.series,
      let oldest = reader.runs.from(RunKey(series: series)).first(where: { _ in true })
    {
      remove(oldest.key, from: RunTable.self, &changes)
    }
    while reader.runIndexes.bytes > RunBudget.region, let oldest = reader.runIndexes.byAge.first(where: { _ in true }) {
      remove(RunKey(series: oldest.value, position: oldest.key), from: RunTable.self, &changes)
    }
  }

  /// A purge takes a job's logs with it; garbage collection does not.
  mutating func removeRuns(ofJob job: JobKey, _ changes: inout Changes) {
    for run in reader.runs(ofJob: job) { remove(RunTable.key(of: run), from: RunTable.self, &changes) }
  }

  /// Whoever gets a namespace of the same name later must not read these logs.
  mutating func removeRuns(inNamespace name: String, _ changes: inout Changes) {
    let first = RunKey(series: RunSeries(job: JobKey(name, ""), isFailure: false))
    for (key, _) in reader.runs.from(first).prefix(while: { $0.key.series.job.namespace == name }) {
      remove(key, from: RunTable.self, &changes)
    }
  }
}
