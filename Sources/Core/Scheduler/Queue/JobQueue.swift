public import Codec
import Model
public import State

/// The jobs that wait for room, in their order, and the room that is held for the first of them.
///
/// The leader derives it from the state and keeps it current. It tries batch jobs itself, and an attempt that places nothing
/// writes nothing. Services only have a place and a reservation here; `BlockedEvaluations` wakes them.
public struct JobQueue: Sendable {
  var lines: [Int: QueueLine] = [:]
  private var lineNumbers: [QueueLine.Shape: Int] = [:]
  /// Numbers lines and reservations.
  var counter: Int = 0
  private(set) var places: OrderedTable<JobKey, (line: Int, turn: QueueLine.Turn)> = OrderedTable()
  private(set) var running: RunningWork = RunningWork()
  private(set) var shares: FairShare = FairShare(BatchQueueConfiguration())
  /// The jobs for which room is held.
  var holders: [JobKey: (since: Int, nodes: Set<Identifier>)] = [:]
  /// Nodes on which a reservation may have ended, for the caller to take: services may wait for that.
  public var releasedNodes: Set<Identifier> = []

  /// By quota, where that has been worked out.
  var quotaHolders: [String: QuotaHolder?] = [:]
  /// Nil when it has to be worked out again.
  var order: Order?
  var outlook: Outlook = Outlook()
  var pass: Pass = Pass()

  /// What only changes with the nodes and their services.
  struct Outlook: Sendable {
    var capacity: FairShare.Amounts?
    /// The nodes without their batch work.
    var emptied: NodeColumns?
    /// Whether a line fits on those.
    var fits: [Int: Bool] = [:]
  }

  /// One walk down the lines.
  struct Pass: Sendable {
    /// Where room has appeared.
    var nodes: Set<Identifier> = []
    /// Lines to try whatever is free there.
    var forced: Set<Int> = []
    /// Lines that have been tried since.
    var tried: Set<Int> = []
  }

  /// Nobody waits.
  public init() {}

  /// The queue of a state. Every line is tried once.
  public init(_ state: State) { self.init(state.reader, state.columns) }

  private init(_ state: StateReader, _ columns: NodeColumns) {
    shares = FairShare(state.schedulerConfiguration.batchQueue ?? BatchQueueConfiguration())
    for (key, activity) in state.activity {
      for allocation in state.job(key)?.spec.value.isLongRunning == true ? [] : state.allocations(ofJob: key)
      where !allocation.value.job.value.isLongRunning {
        shares.count(allocation.value, 1, at: allocation.value.createTime)
        if allocation.value.holdsResources {
          _ = running.insert(allocation)
        } else {
          shares.count(allocation.value, -1, at: allocation.value.modifyTime)
        }
      }
      if activity.openEvaluations > 0 { refresh(key, state, columns) }
    }
    tryAll()
  }

  /// Whether no line is due to be tried.
  public var isQuiet: Bool { pass.nodes.isEmpty && pass.forced.isEmpty && releasedNodes.isEmpty }

  /// Learns what an entry changed.
  public mutating func note(_ changes: Changes, _ state: StateReader, _ columns: NodeColumns) {
    var jobs: Set<JobKey> = []
    var quotas: Set<String> = changes.freedQuotas
    for record in changes.records {
      switch record {
      case .allocation(let allocation): note(allocation, holds: allocation.value.holdsResources, state)
      case .allocationRemoved(let allocation) where allocation.value.holdsResources:
        note(allocation, holds: false, state)
      case .evaluation(let row):
        let key: JobKey = JobKey(row.value.namespace, row.value.jobID)
        if row.value.status == .blocked || places[key] != nil { jobs.insert(key) }
        // The part of a failed instance is held only while its service has a pending evaluation.
        if row.value.type == "service", row.value.status != .pending, let quota = state.quotaName(of: key.namespace) {
          quotas.insert(quota)
        }
      case .evaluationRemoved where state.schedulerConfiguration.pauseEvalBroker, .schedulerConfiguration:
        // Only an operator removes evaluations that wait, and only during a pause.
        return rebuild(state, columns)
      case .job(let key, _), .jobRemoved(let key):
        if let place = places[key], place.turn.index != state.job(key)?.spec.value.jobModifyIndex { jobs.insert(key) }
        if state.jobsByParent[key] != nil { tryChildren(of: key) }
      case .node(let node) where node.value.hasCSIPlugins: tryAll()
      case .node, .nodeRemoved: outlookChanged()
      case .row(let row)
      where [.csiVolumes, .nodePools, .namespaces, .quotas].contains(row.table)
        || row.table == .csiClaims && row.isRemoval:
        tryAll()
      default: break
      }
    }
    for key in jobs.sorted() { refresh(key, state, columns) }
    quotas.formUnion(jobs.compactMap { state.quotaName(of: $0.namespace) })
    // A job for which a quota is held may not fit any more.
    if outlook.emptied == nil { quotas.formUnion(quotaHolders.filter { $0.value != nil }.keys) }
    for quota in quotas { tryLines(under: quota, state) }
    guard !changes.freedNodes.isEmpty else { return }
    order = nil
    // Room that comes earlier than expected can move a reservation.
    roomAppeared(on: changes.freedNodes + holders.values.flatMap(\.nodes))
  }

  private mutating func rebuild(_ state: StateReader, _ columns: NodeColumns) {
    let released: Set<Identifier> = releasedNodes.union(holders.values.flatMap(\.nodes))
    self = JobQueue(state, columns)
    releasedNodes = released
  }

  private mutating func note(_ shared: Shared<StoredAllocation>, holds: Bool, _ state: StateReader) {
    let isNew: Bool = shared.value.createIndex == state.index
    if isNew, !holders.isEmpty { release(shared.value.jobKey) }
    if shared.value.job.value.isLongRunning {
      if isNew || !holds { outlookChanged() }
      return
    }
    let known: Shared<StoredAllocation>? = running.byID[shared.value.id]?.allocation
    if holds {
      if known == nil { shares.count(shared.value, 1, at: state.time) }
      if running.insert(shared) { order = nil }
    } else if let known {
      running.remove(known.value.id)
      shares.count(known.value, -1, at: state.time)
      // A job's own allocations can be in its way anywhere, as with `distinct_property`.
      if let line = places[known.value.jobKey]?.line { force(line) }
      if let parent = known.value.job.value.parentKey,
        (state.job(parent)?.spec ?? known.value.job).value.parameterizedJob?.maxRunning != nil
      {
        tryChildren(of: parent)
      }
    }
  }

  /// Puts a job where it belongs now, or takes it out.
  private mutating func refresh(_ key: JobKey, _ state: StateReader, _ columns: NodeColumns) {
    // A service's evaluation is pending while it is tried.
    let waiting: Shared<Evaluation>? = state.evaluations(ofJob: key).filter {
      $0.value.isOpen && $0.value.queuedAllocations.values.contains { $0 > 0 }
    }.max { $0.value.modifyIndex < $1.value.modifyIndex }
    guard let evaluation = waiting?.value, let stored = state.job(key), !stored.isStopped,
      !stored.spec.value.runsOnEveryNode
    else { return remove(key) }
    let shape = QueueLine.Shape(stored, evaluation, tenant: shares.configuration.tenant(of: stored.spec.value), state)
    if let place = places[key], place.line == lineNumbers[shape], place.turn.index == stored.spec.value.jobModifyIndex {
      lines[place.line]?.turns.set(place.turn, evaluation.id)
      lines[place.line]?.need = RoomNeed(evaluation, state)
      outlook.fits[place.line] = nil
      return
    }
    remove(key)
    if lineNumbers[shape] == nil { counter += 1 }
    let line: Int = lineNumbers[shape] ?? counter
    let turn: QueueLine.Turn = turn(of: stored, columns, now: state.time)
    lineNumbers[shape] = line
    lines[line, default: QueueLine(shape: shape, need: RoomNeed(evaluation, state))].turns.set(turn, evaluation.id)
    places.set(key, (line, turn))
    guard lines[line]?.first?.key == turn else { return }
    if lines[line]?.turns.count == 1 { addToOrder(line, turn) } else { order = nil }
    // It has just been tried, but as the last in line.
    if !holders.isEmpty { force(line) }
  }

  private mutating func remove(_ key: JobKey) {
    release(key)
    guard let (line, turn) = places.remove(key) else { return }
    if lines[line]?.first?.key == turn { (order, outlook.fits[line]) = (nil, outlook.fits[line] == true ? true : nil) }
    lines[line]?.turns.remove(turn)
    pass.tried.remove(line)
    guard lines[line]?.turns.isEmpty == true, let shape = lines.removeValue(forKey: line)?.shape else { return }
    (lineNumbers[shape], outlook.fits[line]) = (nil, nil)
  }

  private mutating func turn(of job: StoredJob, _ columns: NodeColumns, now: Timestamp) -> QueueLine.Turn {
    var handicap: Double = 0
    if shares.configuration.sizeWeight > 0 {
      let size: Double = min((FairShare.size(of: job.spec.value) / capacity(columns)).max(), 1)
      let submitted: Double = shares.halfLives(
        from: Timestamp(nanoseconds: 0), to: min(Timestamp(nanoseconds: job.spec.value.submitTime ?? 0), now))
      handicap = Double(shares.configuration.sizeWeight) * size + Double(shares.configuration.ageWeight) * submitted
    }
    return QueueLine.Turn(handicap: handicap, index: job.spec.value.jobModifyIndex ?? 0, job: job.key)
  }

  mutating func capacity(_ columns: NodeColumns) -> FairShare.Amounts {
    let capacity: FairShare.Amounts = outlook.capacity ?? FairShare.capacity(columns)
    outlook.capacity = capacity
    return capacity
  }

  // MARK: Reasons to try again

  private mutating func roomAppeared(on nodes: some Collection<Identifier>) {
    guard !nodes.isEmpty, lines.values.contains(where: \.shape.isBatch) else { return }
    pass.nodes.formUnion(nodes)
    pass.tried = []
    order?.cursor = 0
  }

  mutating func release(nodes: Set<Identifier>) {
    releasedNodes.formUnion(nodes)
    roomAppeared(on: nodes)
  }

  private mutating func release(_ key: JobKey) {
    guard let held = holders.removeValue(forKey: key) else { return }
    order = nil
    release(nodes: held.nodes)
  }

  /// A job for which room is held may not fit any more.
  private mutating func outlookChanged() {
    (outlook, order) = (Outlook(), nil)
    for held in holders.values { release(nodes: held.nodes) }
  }

  mutating func force(_ line: Int) {
    guard lines[line]?.shape.isBatch == true else { return }
    pass.forced.insert(line)
    pass.tried.remove(line)
    if outlook.fits[line] == false { outlook.fits[line] = nil }
    order?.cursor = 0
  }

  private mutating func tryChildren(of parent: JobKey) {
    for (number, line) in lines where line.shape.parent == parent {
      force(number)
      order = nil
    }
  }

  private mutating func tryAll() {
    outlookChanged()
    for line in lines.keys { force(line) }
  }
}
