import Codec
package import Model
package import State

extension DiskChange {
  /// What has to change about the disks of a job; nil if nothing.
  package init?(for key: JobKey, in state: StateReader) {
    self.init()
    let job: StoredJob? = state.job(key)
    let known: [InstanceDisk] = state.disks(ofJob: key)
    let canaries: Set<Identifier> = Set(known.filter { !$0.scope.isNone }.map(\.allocID))
    let keepingGroups: Set<String> = Set(
      known.map(\.group) + (job?.spec.value.taskGroups ?? []).filter(\.keepsData).map(\.name))

    var instances: [DiskKey: [StoredAllocation]] = [:]
    for allocation in state.allocations(ofJob: key).lazy.map(\.value) {
      let isOfInstance: Bool = !allocation.isStandby && allocation.job.value.createIndex == job?.spec.value.createIndex

      if isOfInstance, allocation.retainsDisk || keepingGroups.contains(allocation.groupName) {
        instances[DiskKey(allocation), default: []].append(allocation)
      } else if allocation.isTerminal, allocation.retainsDisk {
        give(DiskOrder(.release), to: allocation)
      }
    }

    removed = known.filter { instances[DiskKey($0)] == nil }
    for (instance, allocations) in instances.sorted(by: { $0.key < $1.key }) {
      guard let job else { break }
      let decision: DiskDecision = .init(instance, of: job, allocations, canaries: canaries, state)
      let before: InstanceDisk? = state.disks[instance]?.value

      if let disk = decision.disk, disk != before { disks.append(disk) }
      if let before, decision.disk == nil { removed.append(before) }
      for allocation in allocations { give(decision.orders[allocation.id], to: allocation) }
    }

    if self == DiskChange() { return nil }
  }

  /// Stores a disk. It also repeats the holder's order, which has the leader decide about the job's disks anew.
  package init(storing disk: InstanceDisk) {
    self.init()
    disks = [disk]
    give(DiskOrder(.use), to: disk.allocID)
  }

  /// Leaves a disk to garbage collection, so that its instance starts empty. The holder must have ended.
  package init(givingUp disk: InstanceDisk) {
    self.init()
    removed = [disk]
    give(DiskOrder(.release), to: disk.allocID)
  }

  private mutating func give(_ order: DiskOrder?, to allocation: StoredAllocation) {
    guard let order, order != allocation.diskOrder else { return }
    give(order, to: allocation.id)
  }

  private mutating func give(_ order: DiskOrder, to allocation: Identifier) {
    var addressed: AddressedDiskOrder = .init()
    addressed.allocation = allocation
    addressed.order = order
    orders.append(addressed)
  }
}

extension InstanceDisk {
  /// Whether it may be copied to an allocation of this group on another node.
  func mayMigrate(to next: TaskGroup, _ state: StateReader) -> Bool {
    if next.ephemeralDisk?.migrate == true { return true }

    // A version with `migrate` may have taken the disk to a node that the version before cannot use. A revert would then wait for ever.
    guard next.keepsData, let job = state.job(DiskKey(self).job)?.spec.value else { return false }
    return job.requiresDisks(of: next) && state.allocation(allocID)?.value.group?.ephemeralDisk?.migrate == true
  }
}

extension StoredAllocation {
  /// Whether its directory has, or is to get, data that an instance wants.
  package var retainsDisk: Bool { diskOrder?.retains == true }

  /// Whether it has a disk that is to leave its node in a drain.
  package func holdsMigratingDisk(_ state: StateReader) -> Bool {
    guard retainsDisk, let disk = state.disks[DiskKey(self)]?.value, disk.allocID == id, !disk.isMissing else {
      return false
    }
    guard let job = state.job(jobKey), !job.spec.value.runsOnEveryNode else { return false }
    guard let group = job.spec.value.group(named: groupName), disk.mayMigrate(to: group, state) else { return false }

    // Only a new allocation fetches a disk, so an idle one stays until its instance runs again.
    let isScaledAway: Bool = isTerminal && disk.index >= group.count ?? 1 && disk.movingTo.isNone
    if job.isStopped || isScaledAway { return false }
    return job.spec.value.isLongRunning || job.status != .dead
  }
}
