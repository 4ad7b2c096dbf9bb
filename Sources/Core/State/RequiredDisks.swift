import Codec
package import Model

extension StoredJob {
  /// The version that says whether an instance waits for its disk.
  ///
  /// That is the current one, so that an operator can give the data up by changing the job. But a version without the disk has
  /// not opted out, and may never run. The holder's version then decides.
  package func version(decidingDiskOf group: String, heldBy holder: StoredAllocation?) -> Job {
    let current = spec.value
    return current.group(named: group)?.keepsData == true ? current : holder?.job.value ?? current
  }
}

extension StateReader {
  /// Whether its instance waits for it instead of starting empty.
  package func isRequired(_ disk: InstanceDisk) -> Bool {
    version(deciding: disk)?.requiresDisks(ofGroup: disk.group) == true
  }

  /// Whether it outlasts a stop of its job, a lower count and the removal of its group.
  package func isKeptIdle(_ disk: InstanceDisk) -> Bool {
    version(deciding: disk)?.keepsIdleDisks(ofGroup: disk.group) == true
  }

  private func version(deciding disk: InstanceDisk) -> Job? {
    job(DiskKey(disk).job)?.version(decidingDiskOf: disk.group, heldBy: allocation(disk.allocID)?.value)
  }

  /// The allocation that has last written to an instance's sticky disk or claimed volumes; nil if it has been collected.
  package func lastWriter(ofIndex index: Int, in group: TaskGroup, of job: JobKey) -> StoredAllocation? {
    let disk = disks[DiskKey(job, group: group.name, index: index, scope: .none)]?.value
    let claims = hostVolumeClaims(of: job, group: group.name, index: index)
    let writers = [disk?.allocID].compactMap(\.self) + claims.map(\.allocID)
    return writers.compactMap { allocation($0)?.value }.max { $0.createIndex < $1.createIndex }
  }
}
