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

  /// The allocation that has last written to an instance's sticky disk or host volumes; nil if it has been collected.
  package func lastWriter(at place: Instance.Place, in group: TaskGroup, of job: JobKey) -> StoredAllocation? {
    let disk = disks[DiskKey(job, group: group.name, index: place.index, scope: place.node)]?.value
    let claims = hostVolumeClaims(of: job, group: group.name, index: place.index)
    let recorded = ([disk?.allocID].compactMap(\.self) + claims.map(\.allocID)).compactMap { allocation($0)?.value }
    return (recorded + volumeWriters(on: place.node, in: group, of: job)).max { $0.createIndex < $1.createIndex }
  }

  /// A system job claims no volumes. Its writers ran on the node, or on one that a volume has since left.
  private func volumeWriters(on id: Identifier, in group: TaskGroup, of job: JobKey) -> [StoredAllocation] {
    guard let node = node(id)?.value else { return [] }
    let names = group.volumes.values.filter { $0.type != "csi" && !$0.readOnly }.map(\.source)
    let moved = names.filter { name in
      let volume = node.hostVolumes[name].flatMap { Identifier($0.id) }.flatMap { hostVolumes[$0]?.value }
      return volume?.firstNodeID.isNone == false
    }

    let candidates = names.isEmpty ? [] : moved.isEmpty ? allocations(onNode: id) : allocations(ofJob: job)
    return candidates.map(\.value).filter { writer in
      guard writer.jobKey == job, writer.groupName == group.name, !writer.isStandby else { return false }
      guard writer.job.value.createIndex == self.job(job)?.spec.value.createIndex else { return false }
      return writer.nodeID == id || moved.contains { self.node(writer.nodeID)?.value.hostVolumes[$0] == nil }
    }
  }
}
