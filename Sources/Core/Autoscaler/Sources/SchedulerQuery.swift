internal import Codec
internal import Model
public import Scheduler
internal import State

/// Asks the scheduler how many more nodes of a pool would place what is blocked. It runs on a copy of the state to which
/// copies of one of the pool's nodes are added, so constraints, ports, devices and system jobs all count.
public struct SchedulerQuery: Sendable, Equatable {
  /// Bounds the work of one query.
  static let mostNodes: Int = 500

  let filter: NodeFilter
  /// Whether the value is the pool's size with the missing nodes, or these alone.
  let includesPool: Bool
}

extension SchedulerQuery {
  init(_ text: String, of target: Target) throws(AutoscalerError) {
    guard case .pool(let pool) = target else { throw AutoscalerError("the scheduler source is for pools of nodes") }
    guard let includesPool = ["missing_nodes": false, "required_nodes": true][text] else {
      throw AutoscalerError("write missing_nodes or required_nodes")
    }
    (filter, self.includesPool) = (pool.filter, includesPool)
  }

  /// The query's value. It may take long in a large cluster.
  /// - Parameter count: the pool's size. Machines that have not joined yet are taken to be on their way.
  public func reading(in dryRun: DryRun, policy: String, count: Int) -> Reading {
    let reader: StateReader = dryRun.cluster.state.reader
    let nodes: [Node] = filter.nodes(in: reader)
    // More nodes do not help a job that is to run on each.
    let blocked: [StoredJob] = dryRun.queuedJobs.compactMap(reader.job)
    // The remembered node was stored before its drain. It serves while no node of the pool takes work.
    let remembered = reader.clusterScaling(policy)?.exampleNode.flatMap { filter.admits($0) ? [$0] : nil } ?? []
    let example = Self.example(among: nodes.filter(\.isSchedulable)) ?? Self.example(among: remembered + nodes)
    // Nothing is known of a pool that never had a node; its first one tells.
    let needed: Int =
      example.map { Trial(dryRun: dryRun, example: $0, blocked: blocked).neededNodes() }
      ?? (lacksNode(anyOf: blocked, dryRun) ? 1 : 0)
    let starting: Int = max(0, count - nodes.count { $0.status == .ready })
    return .values([Double(max(0, needed - starting) + (includesPool ? count : 0))])
  }

  /// The node that a new one is most like: the newest that takes work. A drained node has lost its CSI plugins.
  static func example(among nodes: [Node]) -> Node? {
    func rank(_ node: Node) -> (Int, UInt64) { (node.isSchedulable ? 1 : 0, node.createIndex) }
    return nodes.filter { $0.status != .initializing }.max { rank($0) < rank($1) }
  }

  private func lacksNode(anyOf jobs: [StoredJob], _ dryRun: consuming DryRun) -> Bool {
    for job in jobs {
      let pool: String = job.spec.value.nodePool ?? "default"
      guard pool == "all" || filter.nodePool ?? pool == pool else { continue }
      if dryRun.waits(of: job).byGroup.values.joined().contains(where: { $0.shortage != nil }) { return true }
    }
    return false
  }
}

private struct Trial {
  let dryRun: DryRun
  let example: Node
  let blocked: [StoredJob]

  /// The fewest nodes that place as much as any number does.
  func neededNodes() -> Int {
    let waiting: Int = unplaced(adding: 0)
    if waiting == 0 { return 0 }
    var enough: Int = min(waiting, SchedulerQuery.mostNodes)
    let unplaceable: Int = unplaced(adding: enough)
    if unplaceable >= waiting { return 0 }
    var tooFew: Int = 0
    while enough - tooFew > 1 {
      let middle: Int = (tooFew + enough) / 2
      if unplaced(adding: middle) <= unplaceable { enough = middle } else { tooFew = middle }
    }
    return enough
  }

  private func unplaced(adding count: Int) -> Int {
    if blocked.isEmpty { return 0 }
    var copy: DryRun = dryRun
    let state: StateReader = dryRun.cluster.state.reader

    var random: RandomBits = .init(seed: ~state.index)
    for _ in 0..<count {
      var registration: NodeRegistration = .init()
      registration.node = newNode(Identifier(using: &random))
      try? copy.apply(.nodeRegistration(registration))
    }

    for job in state.jobsOnEveryNode.compactMap({ state.job($0.key) }) where count > 0 {
      if job.spec.value.type == .system, !job.isStopped { _ = try? copy.run(job.spec.value, because: .nodeUpdate) }
    }

    return blocked.reduce(0) { sum, job in
      let failures: [String: AllocMetric] =
        (try? copy.run(job.spec.value, because: .nodeUpdate))?.evaluation.failedTGAllocs ?? [:]
      return failures.values.reduce(sum) { $0 + 1 + $1.coalescedFailures }
    }
  }

  private func newNode(_ id: Identifier) -> Node {
    var node: Node = example
    (node.id, node.status, node.schedulingEligibility) = (id, .ready, .eligible)
    (node.drain, node.drainStrategy) = (false, nil)
    // A job that is tied to the example, or to one of its dynamic volumes, cannot run on another machine.
    node.name = id.description
    for key in node.attributes.keys where key.hasPrefix("unique.") { node.attributes[key] = id.description }
    node.hostVolumes = node.hostVolumes.filter { $0.value.id.isEmpty }
    return node
  }
}
