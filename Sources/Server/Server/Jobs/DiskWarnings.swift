internal import Codec
internal import Model
internal import State

extension JobAdmission {
  /// Names the data on sticky and migrating disks that a new version gives up.
  func diskWarnings(about given: Job) -> [String] {
    let state = reader
    if state.disks(ofJob: given.key).isEmpty { return [] }

    var job = given
    setEdition(of: &job, in: state)
    return job.diskWarnings(in: state)
  }
}

extension Job {
  fileprivate func diskWarnings(in state: StateReader) -> [String] {
    let sentences: [String] = state.disks(ofJob: key).flatMap { disk -> [String] in
      guard let holder = state.allocation(disk.allocID)?.value, let old = holder.group, old.keepsData else { return [] }
      if group(named: old.name) == nil, holder.job.value.keepsIdleDisks(ofGroup: old.name) {
        return [
          "group \"\(old.name)\" is gone, and the disk of \(disk.instanceName) stays until the job is purged or you run "
            + "`serai job recover-disk -empty \(key.asCommandTarget) \(holder.id)`"
        ]
      }

      return (losses(of: old, index: disk.index) + lossOfUnreachable(disk, state)).map {
        "group \"\(old.name)\": \($0)"
      }
    }
    return Set(sentences).sorted()
  }

  /// Only `required` keeps an instance waiting for a disk whose node is lost.
  private func lossOfUnreachable(_ disk: InstanceDisk, _ state: StateReader) -> [String] {
    guard state.isRequired(disk), let new = group(named: disk.group), !requiresDisks(of: new),
      state.node(disk.nodeID)?.value.status != .ready
    else { return [] }
    return ["without required, its disks on node \"\(disk.nodeName)\", which is not ready, are given up and deleted"]
  }

  private func losses(of old: TaskGroup, index: Int) -> [String] {
    guard let new = group(named: old.name) else { return ["it is removed or renamed, so its disks are deleted"] }
    guard new.keepsData else { return ["its disks are deleted, because ephemeral_disk has neither sticky nor migrate"] }

    let count: Int = new.count ?? 1
    if index >= count, count < old.count ?? 1, !keepsIdleDisks(ofGroup: new.name) {
      return ["the disks of the instances beyond count = \(count) are deleted"]
    }

    let names: Set<String> = Set(new.tasks.map(\.name))
    return old.tasks.filter { $0.kind.isEmpty && !names.contains($0.name) }.map {
      "task \"\($0.name)\" is removed or renamed, so its local/ is deleted. Only alloc/data follows a new name"
    }
  }
}
