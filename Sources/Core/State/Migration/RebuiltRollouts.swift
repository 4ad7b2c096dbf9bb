// Makes the rollout records that releases up to 0.4 did not store.
//
// Snapshots have them from log format 6 on. Until then each server keeps them in memory, and makes them again from the allocations
// when it loads a snapshot. So servers can differ, and all of them make the records once more at the first entry of format 6.

import Codec
import Model

extension State {
  /// The first log format whose snapshots have the records.
  static let rolloutRecordFormat: UInt8 = 6

  /// Replaces the records with what the allocations still show.
  mutating func rebuildRolloutRecords() {
    for (key, var job) in reader.jobs {
      let hasRecords = !job.lastAvailableVersions.isEmpty || !job.valueRollouts.isEmpty
      job.lastAvailableVersions = OrderedTable()
      job.valueRollouts = []
      if hasRecords { reader.jobs.set(key, job) }
      guard job.spec.value.isLongRunning else { continue }

      let all = reader.allocations(ofJob: key)
      for ended in all.filter(\.value.isTerminal).sorted(by: { $0.value.createIndex < $1.value.createIndex }) {
        recordInstance(leftBy: ended.value, because: ended.value.stopReason)
      }
      recordValueRollouts(all.compactMap(\.value.templateOrder).sorted { $0.index < $1.index })
    }
  }
}
