import Codec
import Model
import State

/// The columns, and beside them what the plan in the making takes from nodes. Nothing is given back: what the plan stops
/// is free when its client says so (rule 6 of docs/develop/architecture.md), not before.
struct NodeUse {
  private(set) var columns: NodeColumns
  private(set) var taken: [Int: Taken] = [:]
  /// The nodes on which another job's reservation counts on work that is stopping. Preemption must not count on it too.
  private(set) var awaitedSlots: Set<Int> = []
  /// The ended allocations whose kept disks are free for the plan.
  private var freedDisks: Set<Identifier> = []

  struct Taken {
    var cpu: Int32 = 0
    var memory: Int32 = 0
    var disk: Int32 = 0
    var allocations: Int32 = 0
    /// What is held of the node one by one, with what the plan holds; nil while the plan has taken nothing of that.
    var holdings: Holdings?
    /// Allocations of lower priority that make room for the plan's.
    var victims: [Identifier] = []
    /// What replacements of the plan take over from the allocations that they wait for: taken and used at once in the
    /// figures above, in one place on the node.
    var shared = Demand(cpu: 0, memory: 0, disk: 0)
  }

  init(_ columns: NodeColumns) { self.columns = columns }

  /// Accounts for a placement. `incumbent` is what the allocation holds on the same node whose place it takes.
  mutating func take(_ demand: Demand, holdings: Holdings?, slot: Int, incumbent: Demand?) {
    var entry = taken[slot] ?? Taken()
    if let incumbent {
      entry.shared.cpu += min(demand.cpu, incumbent.cpu)
      entry.shared.memory += min(demand.memory, incumbent.memory)
      entry.shared.disk += min(demand.disk, incumbent.disk)
    }
    entry.cpu += demand.cpu
    entry.memory += demand.memory
    entry.disk += demand.disk
    entry.allocations += 1
    if let holdings { entry.holdings = holdings }
    taken[slot] = entry
  }

  /// A standby that is cancelled has never used its room, which is free at once.
  mutating func cancel(_ standby: StoredAllocation) {
    guard standby.holdsResources, let slot = columns.slot(of: standby.nodeID) else { return }
    columns.give(standby, slot)
    taken[slot]?.holdings?.give(standby)
  }

  /// Frees the space of an instance's kept disk, just before that instance is placed.
  mutating func freeKeptDisk(of instance: DiskKey, _ state: StateReader) {
    guard let disk = state.disks[instance]?.value, let holder = state.allocation(disk.allocID)?.value else { return }
    if freedDisks.insert(holder.id).inserted { columns.countKeptDisk(of: holder, times: -1) }
  }

  /// Has a node offer volumes that it has yet to get. The space of those that are moving there is booked already.
  mutating func assume(_ volumes: [DynamicHostVolume], on slot: Int) {
    columns.assume(volumes, on: slot)
    guard let node = columns.nodes[slot]?.value, let policy = columns.diskPolicies[slot],
      DiskPolicy.separateVolumeSpaceMB(of: node) == nil
    else { return }

    for volume in volumes where volume.move?.target != node.id {
      columns.withhold(Demand(cpu: 0, memory: 0, disk: Int32(clamping: policy.spaceMB(of: volume))), slot)
    }
  }

  mutating func withhold(_ reservation: Reservation, against job: Job, until end: Timestamp?) {
    let slots: [Int] = reservation.withhold(from: &columns, against: job, until: end)
    for slot in slots where columns.held[slot].contains(where: \.isStopping) { awaitedSlots.insert(slot) }
  }

  /// Notes that allocations of the node are to make room.
  mutating func evict(_ victims: [Identifier], slot: Int) { taken[slot, default: Taken()].victims += victims }

  /// What is held of a node one by one, stopping allocations and the plan's own included.
  func holdings(_ slot: Int) -> Holdings {
    taken[slot]?.holdings ?? Holdings(ports: columns.ports[slot], named: columns.named[slot])
  }

  /// What is free on a node for allocations.
  func free(_ slot: Int) -> Free {
    guard !taken.isEmpty, let plan = taken[slot] else {
      return Free(
        cpu: columns.cpuTotal[slot] - columns.cpuUsed[slot],
        memory: columns.memoryTotal[slot] - columns.memoryUsed[slot],
        disk: columns.diskTotal[slot] - columns.diskUsed[slot],
        hasAllocationLeft: columns.allocationLimit[slot] == 0
          || columns.allocationCount[slot] < columns.allocationLimit[slot])
    }
    return Free(
      cpu: columns.cpuTotal[slot] - columns.cpuUsed[slot] - plan.cpu,
      memory: columns.memoryTotal[slot] - columns.memoryUsed[slot] - plan.memory,
      disk: columns.diskTotal[slot] - columns.diskUsed[slot] - plan.disk,
      hasAllocationLeft: columns.allocationLimit[slot] == 0
        || columns.allocationCount[slot] + plan.allocations < columns.allocationLimit[slot])
  }

  /// What is free for the replacement of an allocation on that allocation's own node.
  func free(_ slot: Int, replacing incumbent: Demand) -> Free {
    var free = free(slot)
    let shared = taken[slot]?.shared ?? Demand(cpu: 0, memory: 0, disk: 0)
    free.cpu += incumbent.cpu + shared.cpu
    free.memory += incumbent.memory + shared.memory
    free.disk += incumbent.disk + shared.disk
    free.hasAllocationLeft = true
    return free
  }

  /// What is free when the allocations of `gone`, and those that are ending anyway, have left.
  func free(_ slot: Int, without gone: Set<Identifier>) -> Free {
    let plan = taken[slot]
    var free = Free(
      cpu: columns.cpuTotal[slot] - (plan?.cpu ?? 0), memory: columns.memoryTotal[slot] - (plan?.memory ?? 0),
      disk: columns.diskTotal[slot] - (plan?.disk ?? 0), hasAllocationLeft: true)
    for item in columns.held[slot] where !item.isStopping && !gone.contains(item.id) {
      free.cpu -= item.demand.cpu
      free.memory -= item.demand.memory
      free.disk -= item.demand.disk
    }
    return free
  }

  struct Free {
    var cpu: Int32
    var memory: Int32
    var disk: Int32
    var hasAllocationLeft: Bool

    /// The first dimension in which the demand exceeds what is free; nil when it fits.
    @inline(__always)
    func lacking(_ demand: Demand) -> Dimension? {
      if demand.cpu > cpu { return .cpu }
      if demand.memory > memory { return .memory }
      if demand.disk > disk { return .disk }
      return hasAllocationLeft ? nil : .allocations
    }
  }
}

/// What a node can have too little of, as metrics name it.
enum Dimension: Int, CaseIterable, Sendable {
  case cpu
  case memory
  case disk
  case allocations

  var text: String {
    switch self {
    case .cpu: "cpu"
    case .memory: "memory"
    case .disk: "disk"
    case .allocations: "max allocations"
    }
  }
}
