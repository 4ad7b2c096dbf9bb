/// What would fit where, by plain sums that share nothing with the scheduler.
extension ClusterHistory {
  func freeCPU(on node: Int, in view: ClusterView) -> Int {
    cluster.cpu - demand(in: view) { $0.node == node && !$0.hasEnded }
  }

  func freeQuota(in view: ClusterView) -> Int {
    cluster.quota == 0 ? .max : cluster.quota - demand(in: view) { !$0.hasEnded }
  }

  func demand(in view: ClusterView, where counts: (AllocationView) -> Bool) -> Int {
    view.jobs.reduce(0) { sum, job in
      job.allocations.reduce(sum) { $0 + (counts($1) ? shape(revision: $1.revision).demand : 0) }
    }
  }

  func isFeasible(_ node: NodeView, for shape: JobShape) -> Bool {
    node.takesWork && ClusterShape.rack(of: node.number) != shape.avoidedRack
  }

  /// The nodes that could take one more allocation of a job's current version.
  /// - Parameter replaced: does not count against `distinct_*`.
  func nodes(fitting job: JobView, in view: ClusterView, replacing replaced: AllocationView? = nil) -> [Int] {
    let wanted: JobShape = shape(of: job)
    guard freeQuota(in: view) >= wanted.demand else { return [] }

    let present: [AllocationView] = view.jobs.flatMap(\.allocations).filter { !$0.hasEnded }
    let portUsers: [AllocationView] = present.filter { shape(revision: $0.revision).staticPort == wanted.staticPort }
    let siblings: [AllocationView] = job.allocations.filter { !$0.hasEnded && $0.id != replaced?.id }

    return view.nodes.filter { isFeasible($0, for: wanted) }.map(\.number).filter { node in
      let isPortTaken: Bool = wanted.staticPort != 0 && portUsers.contains { $0.node == node }
      let isTooClose: Bool = siblings.contains { wanted.distinct.separates($0.node, node) }
      return freeCPU(on: node, in: view) >= wanted.demand && !isPortTaken && !isTooClose
    }
  }
}

extension JobShape.Distinct {
  /// Whether allocations on these two nodes are forbidden.
  func separates(_ one: Int, _ other: Int) -> Bool {
    switch self {
    case .anywhere: false
    case .hosts: one == other
    case .racks: ClusterShape.rack(of: one) == ClusterShape.rack(of: other)
    }
  }
}
