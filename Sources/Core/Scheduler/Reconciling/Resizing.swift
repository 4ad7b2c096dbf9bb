import Codec
import Model
import State

/// `resize = "in_place"`: a change of CPU or memory that fits its node is an update in place.
extension SchedulingRun {
  func hasCapacity(toResize allocation: StoredAllocation, for group: TaskGroup) -> Bool {
    guard let slot = columns.slot(of: allocation.nodeID)
    else { return false }

    // Capacity that is reserved for others can make what is free negative, which must not keep a task from shrinking.
    let growth: Demand = Demand(of: group, grants: allocation.grants).exceeding(allocation.demand)
    let free: NodeUse.Free = use.free(slot)
    guard growth.cpu <= max(free.cpu, 0), growth.memory <= max(free.memory, 0) else { return false }

    return quota?.excess(of: allocation.quotaAmounts(running: group), replacing: allocation).isEmpty ?? true
  }

  /// What an allocation gives up is not free for the same plan, like what a stop gives up.
  mutating func takeGrowth(of allocation: StoredAllocation, for group: TaskGroup) {
    // A quota also counts `memory_max`, which is no part of the demand on the node.
    if quota != nil {
      var growth = allocation.quotaAmounts(running: group)
      growth.add(allocation.quotaAmounts, times: -1)
      quota?.take(growth)
    }

    let demand: Demand = allocation.demand(running: group)
    guard demand != allocation.demand, let slot = columns.slot(of: allocation.nodeID) else { return }

    use.take(demand.exceeding(allocation.demand), holdings: nil, slot: slot, incumbent: nil)
  }
}

extension StoredAllocation {
  /// Returns what it counts for after an update in place, which keeps the oversubscription setting of its placement.
  fileprivate func quotaAmounts(running group: TaskGroup) -> QuotaAmounts {
    QuotaAmounts(of: group, grants: grants, oversubscribes: oversubscribesMemory)
  }

  /// Whether one of its tasks gets a lower `memory` or `memory_max` in another version of its group.
  func losesMemory(in new: TaskGroup) -> Bool {
    (group?.tasks ?? []).contains { task in
      guard let before = task.resources, let after = new.tasks.first(where: { $0.name == task.name })?.resources else {
        return false
      }
      return after.placedMemoryMB < before.placedMemoryMB || after.highestMemoryMB < before.highestMemoryMB
    }
  }
}

extension Resources {
  /// A `memory_max` of -1 stands for no limit.
  fileprivate var highestMemoryMB: Int { memoryMaxMB == -1 ? .max : max(memoryMaxMB ?? 0, memoryMB ?? 0) }
}
