public import Codec
internal import Model
internal import Scheduler
public import State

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
  public func reading(in state: State, policy: String, count: Int, at now: Timestamp) -> Reading {
    let reader: StateReader = state.reader
    let nodes: [Node] = filter.nodes(in: reader)
    let blocked: [Evaluation] = reader.evaluations.lazy.map(\.value.value).filter { $0.status == .blocked }
      .sorted { BlockedEvaluations.Turn(of: $0) < BlockedEvaluations.Turn(of: $1) }
    let example: Node? =
      Self.example(among: nodes) ?? reader.clusterScaling(policy)?.exampleNode.flatMap { filter.admits($0) ? $0 : nil }
    // Nothing is known of a pool that never had a node; its first one tells.
    let needed: Int =
      example.map { Trial(state: state, example: $0, blocked: blocked, now: now).neededNodes() }
      ?? (blocked.contains { reader.mayFitQuota($0) && mayUsePool($0, reader) } ? 1 : 0)
    let starting: Int = max(0, count - nodes.count { $0.status == .ready })
    return .values([Double(max(0, needed - starting) + (includesPool ? count : 0))])
  }

  /// The node that a new one is most like.
  static func example(among nodes: [Node]) -> Node? {
    nodes.filter { $0.status != .initializing }.max { $0.createIndex < $1.createIndex }
  }

  private func mayUsePool(_ evaluation: Evaluation, _ state: StateReader) -> Bool {
    guard let job = state.job(JobKey(evaluation.namespace, evaluation.jobID))?.spec.value else { return false }
    let pool: String = job.nodePool ?? "default"
    return pool == "all" || filter.nodePool ?? pool == pool
  }
}

private struct Trial {
  let state: State
  let example: Node
  let blocked: [Evaluation]
  let now: Timestamp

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
    var state: State = state
    var random: RandomBits = RandomBits(seed: state.reader.index)
    for _ in 0..<count {
      var registration: NodeRegistration = NodeRegistration()
      registration.node = newNode(Identifier(using: &random))
      _ = state.apply(.nodeRegistration(registration), index: state.reader.index + 1, time: now)
    }
    /// Returns how many allocations found no place.
    func schedule(_ evaluation: Evaluation) -> Int {
      let result = Scheduler.schedule(
        evaluation, state: state.reader, columns: state.columns, now: now, random: &random)
      _ = state.apply(.planResult(result.plan), index: state.reader.index + 1, time: now)
      return result.evaluation.failedTGAllocs.values.reduce(0) { $0 + 1 + $1.coalescedFailures }
    }
    let systemJobs: [Job] = self.state.reader.jobs.lazy.map(\.value).filter { !$0.isStopped }.map(\.spec.value).filter {
      $0.type == .system
    }
    for job in systemJobs where count > 0 {
      var evaluation: Evaluation = Evaluation()
      (evaluation.id, evaluation.namespace) = (Identifier(using: &random), job.namespace ?? "default")
      (evaluation.jobID, evaluation.priority, evaluation.triggeredBy) = (job.id, job.priority ?? 50, .nodeUpdate)
      _ = schedule(evaluation)
    }
    // More nodes do not help a job that is to run on each.
    return blocked.filter { $0.type != JobType.system.rawValue && $0.type != JobType.sysbatch.rawValue }
      .reduce(0) { $0 + schedule($1) }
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
