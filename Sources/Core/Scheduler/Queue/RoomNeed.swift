import Codec
import Model
import State

/// A quick test of whether a blocked evaluation is worth trying on a node.
struct RoomNeed: Hashable {
  /// Of the groups that wait.
  private let asks: [Demand]
  /// What older versions of these groups hold, by node: the room of what is replaced is its successor's.
  private var replaceable: [Identifier: [Demand]] = [:]
  private let datacenters: [String]
  private let pool: String
  private let mayPreempt: Bool
  private let priority: Int
  /// Computed classes of nodes that are known not to suit.
  private let unsuitableClasses: Set<String>

  init(_ evaluation: Evaluation, _ state: StateReader) {
    let key: JobKey = JobKey(evaluation.namespace, evaluation.jobID)
    let stored: StoredJob? = state.job(key)
    // While a dependency holds the job, it is an earlier version that waits.
    let earlier: UInt64? = stored?.isHeldByDependency == true ? stored?.dependencies?.value.precedingVersion : nil
    let job: Job? = (earlier.flatMap { stored?.version($0)?.spec } ?? stored?.spec)?.value
    let groups: [TaskGroup] = (job?.taskGroups ?? []).filter { evaluation.failedTGAllocs[$0.name] != nil }
    // No room helps a service that waits for its quota. A batch job stands for its whole line.
    let seeking: [TaskGroup] = groups.filter {
      job?.type != .service || evaluation.failedTGAllocs[$0.name]?.lacksOnlyQuota != true
    }
    // Without knowing what is missing, any room may be enough.
    asks = groups.isEmpty ? [Demand(cpu: 0, memory: 0, disk: 0)] : seeking.map { Demand(of: $0) }
    (datacenters, pool, priority) = (job?.datacenters ?? [], job?.nodePool ?? "", job?.priority ?? 50)
    mayPreempt = job.map { PreemptionSwitch.isOn(for: $0, state) } ?? false
    // Room for one group of a gang can free what another needs.
    let isMixedGang: Bool = job?.isAllAtOnce == true && groups.count > 1
    unsuitableClasses =
      evaluation.escapedComputedClass || isMixedGang ? [] : Set(evaluation.classEligibility.filter { !$1 }.keys)
    for allocation in state.allocations(ofJob: key) where !allocation.value.isTerminal {
      guard allocation.value.job.value.jobModifyIndex != job?.jobModifyIndex,
        evaluation.failedTGAllocs[allocation.value.groupName] != nil
      else { continue }
      replaceable[allocation.value.nodeID, default: []].append(allocation.value.demand)
    }
  }

  /// Who may make room is looked at whatever is free.
  var leastCPU: Int32 { mayPreempt || !replaceable.isEmpty ? .min : asks.map(\.cpu).min() ?? 0 }

  static func room(on node: Identifier, _ columns: NodeColumns) -> (slot: Int, free: Demand)? {
    guard let slot = columns.slot(of: node), columns.isCandidate(slot) else { return nil }
    let free = Demand(
      cpu: columns.cpuTotal[slot] - columns.cpuUsed[slot],
      memory: columns.memoryTotal[slot] - columns.memoryUsed[slot],
      disk: columns.diskTotal[slot] - columns.diskUsed[slot])
    return (slot, free)
  }

  func mayFit(on nodes: Set<Identifier>, _ columns: NodeColumns) -> Bool {
    nodes.contains { node in Self.room(on: node, columns).map { mayFit(node, $0, $1, columns) } ?? false }
  }

  func mayFit(_ node: Identifier, _ slot: Int, _ free: Demand, _ columns: NodeColumns) -> Bool {
    var free: Demand = (replaceable[node] ?? []).reduce(free, +)
    if mayPreempt {
      for held in columns.held[slot]
      where held.isStopping || Int(held.priority) + NodePreemption.priorityGap <= priority {
        free = free + held.demand
      }
    }
    return asks.contains { $0.cpu <= free.cpu && $0.memory <= free.memory && $0.disk <= free.disk }
      && maySuit(slot, columns)
  }

  /// Whatever the node's load.
  func maySuit(_ slot: Int, _ columns: NodeColumns) -> Bool {
    guard !unsuitableClasses.contains(columns.classes[Int(columns.computedClass[slot])].name),
      pool.isEmpty || pool == columns.pools.names[Int(columns.pool[slot])] || pool == NodeSelection.poolOfAllNodes
    else { return false }
    let datacenter: String = columns.datacenters.names[Int(columns.datacenter[slot])]
    return datacenters.isEmpty || datacenters.contains { Glob($0).matches(datacenter) }
  }
}
