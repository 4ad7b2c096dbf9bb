package import Codec
package import Model
package import Reconciler
package import State

/// Why an allocation is missing, or cannot start or leave. The code that withholds that step returns it, the queue wakes the job by it
/// (`WakeConditions`), and the module `Explain` puts it into words.
package indirect enum WaitReason: Sendable {
  case schedulerPaused
  /// With the sentence that was stored when the block failed.
  case dependencyFailed(String)
  /// With the conditions that are not met.
  case dependency([DependencyLink])
  case region(Deployment)
  case concurrencyLimit(parent: JobKey, limit: Int)
  case quota(QuotaShortage)
  case reservedQuota(for: JobKey, QuotaShortage)
  /// It would fit on that node, but for a reservation.
  case reserved(Reservation, node: Identifier, Shortage)
  case resources(Shortage)
  case volume(Shortage)
  case constraints(Shortage)
  /// Only the node of this disk will do.
  case disk(InstanceDisk, Shortage)
  case delay(Shared<StoredAllocation>, until: Timestamp)
  case notRescheduled(Shared<StoredAllocation>, RescheduleLimit)
  /// Without a time it is never replaced.
  case disconnected(Shared<StoredAllocation>, until: Timestamp?)
  case gang(GangPhase)
  /// The allocation is being suspended, and the next attempt needs what it saves.
  case checkpoint(Shared<StoredAllocation>)
  case deployment(DeploymentHold)
  case evaluation(isDue: Bool)
  /// With the sentence that was stored when the plan was refused.
  case planRefused(String)
  /// An allocation is placed, and its required disk cannot be reached.
  case lostDisk(Shared<StoredAllocation>, DiskLoss)
  /// An allocation stays on its draining node, because a replacement might get the value that it holds back.
  case templateHalt(Shared<StoredAllocation>)
  /// An allocation keeps running, because too few others are available. Nil if an instance has no allocation at all.
  case disruptionBudget(unavailable: Shared<StoredAllocation>?)

  init(_ hold: Hold, under deployment: Deployment?) {
    self =
      switch hold {
      case .delay(let last, let due): .delay(last, until: due)
      case .notRescheduled(let last, let limit): .notRescheduled(last, limit)
      case .disconnected(let allocation, let end): .disconnected(allocation, until: end)
      case .checkpoint(let last): .checkpoint(last)
      case .gang(let phase): .gang(phase)
      case .deployment: .deployment(DeploymentHold(deployment))
      case .templateHalt(let allocation): .templateHalt(allocation)
      case .budget(let unavailable): .disruptionBudget(unavailable: unavailable)
      }
  }

  package enum DeploymentHold: Sendable {
    case paused, failed, promotion

    init(_ deployment: Deployment?) {
      switch deployment?.status {
      case .paused: self = .paused
      case .failed: self = .failed
      default: self = .promotion
      }
    }
  }

  package var code: WaitCode {
    switch self {
    case .schedulerPaused: .schedulerPaused
    case .dependencyFailed: .dependencyFailed
    case .dependency: .dependency
    case .region: .region
    case .concurrencyLimit: .concurrencyLimit
    case .quota: .quota
    case .reservedQuota: .reservedQuota
    case .reserved: .reserved
    case .resources: .resources
    case .volume: .volume
    case .disk, .lostDisk: .disk
    case .constraints: .constraints
    case .delay: .delay
    case .notRescheduled: .notRescheduled
    case .disconnected: .disconnected
    case .gang: .gang
    case .checkpoint: .checkpoint
    case .deployment: .deployment
    case .evaluation, .planRefused: .evaluation
    case .templateHalt: .templateHalt
    case .disruptionBudget: .disruptionBudget
    }
  }

  /// Where a group's allocations wait for different things, the lowest stands for the group.
  package var precedence: Int {
    switch self {
    case .schedulerPaused: 0
    case .dependencyFailed, .dependency, .region, .concurrencyLimit: 1
    case .quota, .reservedQuota, .reserved, .resources, .volume, .constraints, .disk: 2
    case .delay, .checkpoint: 3
    case .notRescheduled: 4
    case .disconnected: 5
    case .gang, .deployment: 6
    case .evaluation, .planRefused: 7
    case .lostDisk: 8
    case .templateHalt: 9
    case .disruptionBudget: 10
    }
  }

  /// Whether it keeps an allocation from being stopped.
  package var isRefusal: Bool { code == .templateHalt || code == .disruptionBudget }

  /// Whether it is about an allocation that has its node.
  package var isOfPlacedWork: Bool { if case .lostDisk = self { true } else { isRefusal } }

  /// Whether the scheduler has tried to place the allocation.
  package var isOfPlacement: Bool { shortage != nil || quotaShortage != nil }

  package var quotaShortage: QuotaShortage? {
    switch self {
    case .quota(let shortage), .reservedQuota(_, let shortage): shortage
    default: nil
    }
  }

  /// The allocation that has ended, and is not replaced now.
  package var endedAllocation: StoredAllocation? {
    switch self {
    case .delay(let allocation, _), .notRescheduled(let allocation, _): allocation.value
    default: nil
    }
  }

  /// Nil unless a search for a node has failed.
  package var shortage: Shortage? {
    switch self {
    case .resources(let shortage), .volume(let shortage), .constraints(let shortage), .reserved(_, _, let shortage),
      .disk(_, let shortage):
      shortage
    default: nil
    }
  }
}

/// A search for a node that has failed.
package struct Shortage: Sendable {
  /// The version that was to be placed.
  package let job: Job
  package let group: TaskGroup
  /// How many nodes were ruled out, and by what.
  package var metric: AllocMetric
  /// For a job that runs on every node, those on which it is missing; nil if any node will do.
  var nodes: Set<Identifier>?
  /// The claim that keeps the instance off other nodes' volumes of the same name.
  package var claim: HostVolumeClaim?
  /// The feasible nodes that take no work now, by name. They are looked for only if no open node is feasible.
  package private(set) var closedNodes: [Shared<Node>] = []

  init(job: Job, group: TaskGroup, metric: AllocMetric, nodes: Set<Identifier>? = nil) {
    self.job = job
    self.group = group
    self.metric = metric
    self.nodes = nodes
  }

  /// - Parameter lacksVolume: whether CSI volumes have ruled nodes out.
  func reason(lacksVolume: Bool, _ state: StateReader, _ columns: NodeColumns) -> WaitReason {
    if metric.nodesExhausted > 0 { return .resources(self) }
    return lacksVolume ? .volume(self) : reasonWithoutFeasibleNode(among: 0..<columns.count, state, columns)
  }

  func reasonWithoutFeasibleNode(among slots: Range<Int>, _ state: StateReader, _ columns: NodeColumns) -> WaitReason {
    if unofferedVolume(state) != nil { return .volume(self) }

    let suitability: NodeSuitability = .init(job: job, columns: columns)
    let closed: [Shared<Node>] = slots.filter { !columns.isCandidate($0) }.compactMap { columns.nodes[$0] }

    var shortage: Shortage = self
    shortage.closedNodes = closed.filter { suitability.suits(group: group, node: $0.value.id) }
    shortage.closedNodes.sort { $0.value.name < $1.value.name }
    return .constraints(shortage)
  }
}

/// The wait reasons of a job's groups.
package struct Waits: Sendable {
  /// In the order of their precedence, and never empty. A reason that is about one allocation or node is there for each.
  package private(set) var byGroup: [String: [WaitReason]] = [:]

  package init() {}

  package subscript(group: String) -> [WaitReason] {
    get { byGroup[group] ?? [] }
    set { byGroup[group] = newValue.isEmpty ? nil : newValue }
  }

  mutating func add(_ reason: WaitReason, to group: String) {
    let position: Int = self[group].partitionPoint { $0.precedence <= reason.precedence }
    byGroup[group, default: []].insert(reason, at: position)
  }
}
