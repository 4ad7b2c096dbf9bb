import Codec
import Model
import State

/// A quick test that rules nodes out for a parked job. It never rules out a node that the scheduler would choose.
struct NodeFilter: Sendable {
  private let datacenters: [String]
  private let pool: String
  private let highestVictim: Int?
  /// Computed classes of nodes that are known to be infeasible.
  private let infeasibleClasses: Set<String>
  /// What the job's outgoing allocations hold, by node. A replacement can take over its predecessor's capacity.
  private var inheritable: [Identifier: Demand] = [:]
  /// Where a disk of the job may fit in the place of an earlier disk, whatever is free.
  private var nodesWithOwnDisk: Set<Identifier> = []

  init(_ stored: StoredJob, blocked evaluation: Evaluation, outgoing: [Shared<StoredAllocation>], _ state: StateReader)
  {
    let job: Job = stored.spec.value
    let isNew = state.allocationsByJob[stored.key] == nil

    // It may be an earlier version that waits, while an update is held.
    let versions: [Job] = isNew && !stored.isHeldByDependency ? [job] : stored.placeableVersions(state)
    datacenters = versions.allSatisfy { $0.datacenters == job.datacenters } ? job.datacenters : []
    pool = versions.allSatisfy { $0.nodePool == job.nodePool } ? job.nodePool ?? "" : ""
    highestVictim = versions.compactMap { PreemptionSwitch.scope(of: $0, state)?.highestVictim }.max()

    // The evaluation of a gang knows only the classes of the group that has failed.
    let knowsClasses: Bool = !evaluation.escapedComputedClass && !(job.isAllAtOnce && job.taskGroups.count > 1)
    infeasibleClasses = knowsClasses ? Set(evaluation.classEligibility.filter { !$0.value }.keys) : []

    for allocation in outgoing {
      let held: Demand = allocation.value.demand
      inheritable[allocation.value.nodeID] = inheritable[allocation.value.nodeID].map { $0 + held } ?? held
    }

    for holder in state.keptDisks(ofJob: stored.key) { nodesWithOwnDisk.insert(holder.nodeID) }
    nodesWithOwnDisk.formUnion(inheritable.keys)
  }

  /// Whether one of the requests may fit on a node now.
  func admits(_ requests: Set<Demand>, on slot: Int, _ columns: NodeColumns) -> Bool {
    var free: Demand = columns.freeCapacity(slot)
    if !inheritable.isEmpty, let inherited = inheritable[columns.ids[slot]] { free = free + inherited }
    if let highestVictim {
      for held in columns.held[slot] where held.isStopping || Int(held.priority) <= highestVictim {
        free = free + held.demand
      }
    }

    if nodesWithOwnDisk.contains(columns.ids[slot]), columns.diskPolicies[slot] != nil { free.disk = .max }

    let fits: Bool = requests.contains { $0.cpu <= free.cpu && $0.memory <= free.memory && $0.disk <= free.disk }
    return fits && mayBeFeasible(slot, columns)
  }

  /// Whatever the node's load.
  func mayBeFeasible(_ slot: Int, _ columns: NodeColumns) -> Bool {
    guard columns.isCandidate(slot) else { return false }
    if infeasibleClasses.contains(columns.classes[Int(columns.computedClass[slot])].name) { return false }

    let isAnyPool: Bool = pool.isEmpty || pool == NodeSelection.poolOfAllNodes
    guard isAnyPool || pool == columns.pools.names[Int(columns.pool[slot])] else { return false }

    let datacenter: String = columns.datacenters.names[Int(columns.datacenter[slot])]
    return datacenters.isEmpty || datacenters.contains { Glob($0).matches(datacenter) }
  }
}

extension NodeColumns {
  func freeCapacity(_ slot: Int) -> Demand {
    Demand(
      cpu: cpuTotal[slot] - cpuUsed[slot],
      memory: memoryTotal[slot] - memoryUsed[slot],
      disk: diskTotal[slot] - diskUsed[slot])
  }
}
