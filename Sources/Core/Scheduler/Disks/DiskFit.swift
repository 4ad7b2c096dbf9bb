import Codec
import Model
import State

/// How much of a node's disk a placement needs, and how much it may use. `DiskPolicy` has the rule.
extension GroupRequirement {
  /// Returns `ask` with the overhead that its disk has under a node's policy.
  func ask(under policy: DiskPolicy?) -> Demand {
    guard let policy else { return ask }
    return ask.adding(diskOverhead: policy.overheadMB(of: diskGeometry, isStrict: isStrict))
  }

  /// Returns what an allocation takes from a node. This is the same as `demand(on:)`, but it reads no attributes.
  func demand(_ slot: Int, _ columns: NodeColumns) -> Demand {
    guard grants.cores > 0, let node = columns.nodes[slot] else { return ask(under: columns.diskPolicies[slot]) }
    return demand(on: node.value)
  }

  /// Returns what an allocation takes from a node, and what is free for it there.
  ///
  /// A disk that does not grow always fits in its predecessor's place, even if the node's offer has fallen since. If the predecessor
  /// was booked without its overhead, the overhead is booked as far as it fits. The node takes the rest off its offer.
  func fit(on slot: Int, replacing incumbent: StoredAllocation?, _ use: NodeUse) -> (demand: Demand, free: NodeUse.Free)
  {
    guard let incumbent else { return (demand(slot, use.columns), use.free(slot)) }
    return fit(on: slot, into: use.free(slot, replacing: incumbent.demand), after: incumbent, use)
  }

  /// - Parameter available: includes what the predecessor has booked.
  func fit(on slot: Int, into available: NodeUse.Free, after incumbent: StoredAllocation, _ use: NodeUse)
    -> (demand: Demand, free: NodeUse.Free)
  {
    var demand = demand(slot, use.columns)
    var free = available
    let grows = ask.disk > incumbent.demand.disk - incumbent.diskOverhead
    if !grows, use.columns.diskPolicies[slot] != nil {
      free.disk = max(free.disk, incumbent.demand.disk)
      demand.disk = min(demand.disk, free.disk)
    }
    return (demand, free)
  }
}

extension NodeColumns {
  /// Returns the nodes as one job sees them: the space of its own kept disks is free for the allocations that get those disks.
  func freeingKeptDisks(of job: JobKey, _ state: StateReader) -> NodeColumns {
    var columns = self
    for holder in state.keptDisks(ofJob: job) { columns.countKeptDisk(of: holder, times: -1) }
    return columns
  }
}
