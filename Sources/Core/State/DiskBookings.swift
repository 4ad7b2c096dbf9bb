import Codec
public import Model

/// What an allocation's disk counts for on its node. `DiskPolicy` has the rule.
extension StoredAllocation {
  /// The MB that were booked beyond the declared size when it was placed. They are never counted anew.
  public var diskOverhead: Int32 { Int32(clamping: rare?.value.diskOverheadMB ?? 0) }

  /// Whether it has ended, and its instance still keeps the data in its directory.
  public var keepsDisk: Bool { isClientTerminal && diskOrder?.action == .use }

  /// Returns what it takes from its node if it runs this version of its group.
  public func demand(running group: TaskGroup) -> Demand {
    Demand(of: group, grants: grants).adding(diskOverhead: diskOverhead)
  }
}

extension StateReader {
  /// Returns the ended allocations of a job whose disks are kept.
  public func keptDisks(ofJob job: JobKey) -> [StoredAllocation] {
    disks(ofJob: job).compactMap { allocation($0.allocID)?.value }.filter(\.keepsDisk)
  }

  /// Returns the ended allocations whose disks count for a quota. An instance counts once, so this leaves out the disks of
  /// instances that have another allocation which counts.
  /// - Parameter pool: empty for all. Jobs of the pool `all` count in each.
  public func keptDisks(ofQuota name: String, pool: String) -> [StoredAllocation] {
    var kept: [StoredAllocation] = []
    for namespace in namespaces(withQuota: name) {
      let first = DiskKey(JobKey(namespace, ""), group: "", index: .min, scope: .none)
      for (_, disk) in disks.from(first).prefix(while: { $0.key.job.namespace == namespace }) {
        guard let holder = allocation(disk.value.allocID)?.value, holder.keepsDisk else { continue }
        if pool.isEmpty || [pool, "all"].contains(holder.job.value.nodePool ?? "default") { kept.append(holder) }
      }
    }

    let others = Set(kept.map(\.jobKey)).flatMap { allocations(ofJob: $0) }
    let counted = Set(others.filter { $0.value.quotaStanding != .uncounted }.map { DiskKey($0.value) })
    return kept.filter { !counted.contains(DiskKey($0)) }
  }
}

extension State {
  /// Keeps the columns in step with an allocation's change, and wakes the work that waits for a disk to be given up.
  mutating func accountKeptDisk(_ old: StoredAllocation?, _ new: StoredAllocation?, _ changes: inout Changes) {
    let wasKept = old?.keepsDisk == true
    let isKept = new?.keepsDisk == true
    guard wasKept || isKept, let allocation = new ?? old else { return }

    if !isKept, let name = reader.quotaName(of: allocation.jobKey.namespace), let quota = reader.quota(name) {
      let limits = quota.limits.flatMap { [$0.regionLimit] + $0.regionLimit.nodePools }
      if limits.contains(where: { $0.diskMB != 0 }) { changes.freedQuotas.insert(name) }
    }

    guard let slot = columns.slot(of: allocation.nodeID) else { return }
    if let old { columns.countKeptDisk(of: old, times: -1) }
    if let new { columns.countKeptDisk(of: new, times: 1) }
    if !isKept, columns.diskPolicies[slot] != nil { changes.freed(allocation.nodeID) }
  }
}
