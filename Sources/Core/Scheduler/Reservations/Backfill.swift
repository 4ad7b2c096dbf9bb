import Codec
import Model
import State

extension SchedulingRun {
  /// Backfill was let in because its time limit ends before a reservation starts. It stays on its version if the new one has a
  /// longer limit, and the reason is recorded.
  mutating func keepsTimeLimit(_ allocation: StoredAllocation) -> Bool {
    guard let limit = allocation.group?.maxRunDuration, let job = job?.value,
      let group = job.group(named: allocation.groupName)
    else { return false }

    let newEnd: Timestamp? = group.maxRunDuration.map { allocation.createTime + $0 }
    let delayed: Reservation? = reservations.first { reservation in
      guard let claim = reservation.claims[allocation.nodeID],
        let submitted = state.job(reservation.job)?.spec.value.jobModifyIndex, submitted < allocation.createIndex
      else { return false }
      return claim.admitsBackfill(until: allocation.createTime + limit) && !claim.admitsBackfill(until: newEnd)
    }
    guard let delayed else { return false }

    let shortage: Shortage = .init(job: job, group: group, metric: AllocMetric())
    waits.add(.reserved(delayed, node: allocation.nodeID, shortage), to: group.name)
    keptTimeLimits[group.name, default: 0] += 1
    return true
  }
}
