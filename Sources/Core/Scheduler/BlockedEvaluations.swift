public import Codec
public import Model
public import State

/// Evaluations that wait for room, and which of them it is worth trying again when some appears.
///
/// Woken is who could be placed on the node with what is free there (or could be made free, where the job may preempt
/// or an update replaces what it has there), in a class that suits, in the job's datacenters and pool. They are in the order of
/// the CPU they ask for, so those that are too large for a node aren't even looked at.
///
/// Evaluations that wait for the same thing, as the jobs dispatched from one parent do, stand in one line. A line is
/// checked once, however long it is.
public struct BlockedEvaluations: Sendable {
  /// An evaluation's place in the order of scheduling: by priority, then by age.
  public struct Turn: Hashable, Comparable, Sendable {
    let priority: Int
    let index: UInt64
    /// The evaluation.
    public let id: Identifier

    /// The turn of `evaluation`.
    public init(of evaluation: Evaluation) {
      (priority, index, id) = (evaluation.priority, evaluation.createIndex, evaluation.id)
    }

    /// The more urgent one is less.
    public static func < (left: Turn, right: Turn) -> Bool {
      if left.priority != right.priority { return left.priority > right.priority }
      return left.index == right.index ? left.id < right.id : left.index < right.index
    }
  }

  private struct Entry: Comparable {
    /// The least of what the groups that wait ask for.
    let cpu: Int32
    let line: Int

    static func < (left: Entry, right: Entry) -> Bool { (left.cpu, left.line) < (right.cpu, right.line) }
  }

  /// All that decides whether an evaluation may fit on a node.
  private struct Need: Hashable {
    /// Of the groups that wait.
    let asks: [Demand]
    /// What older versions of these groups hold, by node: the room of what is replaced is its successor's.
    let replaceable: [Identifier: [Demand]]
    let datacenters: [String]
    let pool: String
    let mayPreempt: Bool
    let priority: Int
    /// Computed classes of nodes that are known not to suit.
    let unsuitableClasses: Set<String>

    /// Who may make room is looked at whatever is free.
    var leastCPU: Int32 { mayPreempt || !replaceable.isEmpty ? .min : asks.map(\.cpu).min() ?? 0 }
  }

  private struct Line {
    let need: Need
    /// Ascending, never empty.
    var turns: [Turn] = []
  }

  private var waiting: [Identifier: (evaluation: Evaluation, line: Int)] = [:]
  private var lines: [Int: Line] = [:]
  private var lineNumbers: [Need: Int] = [:]
  private var lastLineNumber: Int = 0
  /// Ascending.
  private var order: [Entry] = []

  /// Nobody waits.
  public init() {}

  /// How many wait.
  public var count: Int { waiting.count }
  /// Whether nobody waits.
  public var isEmpty: Bool { waiting.isEmpty }
  /// Everyone who waits, in order.
  public var ids: [Identifier] { waiting.keys.sorted() }

  /// One that waits.
  public subscript(id: Identifier) -> Evaluation? { waiting[id]?.evaluation }

  /// Adds an evaluation, or replaces what is known of it.
  public mutating func insert(_ evaluation: Evaluation, state: StateReader) {
    remove(evaluation.id)
    let jobKey = JobKey(evaluation.namespace, evaluation.jobID)
    let job = state.job(jobKey)?.spec.value
    var asks: [Demand] = []
    for group in job?.taskGroups ?? [] where evaluation.failedTGAllocs[group.name] != nil {
      asks.append(Demand(of: group))
    }
    // Without knowing what is missing, any room may be enough.
    if asks.isEmpty { asks = [Demand(cpu: 0, memory: 0, disk: 0)] }
    let mayPreempt = job.map { PreemptionSwitch.isOn(for: $0, state) } ?? false
    var replaceable: [Identifier: [Demand]] = [:]
    for allocation in state.allocations(ofJob: jobKey) where !allocation.value.isTerminal {
      let (old, group) = (allocation.value.job.value, allocation.value.groupName)
      guard old.jobModifyIndex != job?.jobModifyIndex, evaluation.failedTGAllocs[group] != nil else { continue }
      replaceable[allocation.value.nodeID, default: []].append(allocation.value.demand)
    }
    let need = Need(
      asks: asks, replaceable: replaceable, datacenters: job?.datacenters ?? [], pool: job?.nodePool ?? "",
      mayPreempt: mayPreempt, priority: job?.priority ?? 50,
      unsuitableClasses: evaluation.escapedComputedClass ? [] : Set(evaluation.classEligibility.filter { !$1 }.keys))
    let line: Int = lineNumbers[need] ?? openLine(for: need)
    let turn = Turn(of: evaluation)
    let place: Int = (lines[line]?.turns ?? []).position(of: turn)
    lines[line]?.turns.insert(turn, at: place)
    waiting[evaluation.id] = (evaluation, line)
  }

  private mutating func openLine(for need: Need) -> Int {
    lastLineNumber += 1
    lines[lastLineNumber] = Line(need: need)
    lineNumbers[need] = lastLineNumber
    let entry = Entry(cpu: need.leastCPU, line: lastLineNumber)
    order.insert(entry, at: order.position(of: entry))
    return lastLineNumber
  }

  /// Takes an evaluation out; one that doesn't wait is passed over.
  public mutating func remove(_ id: Identifier) {
    guard let (evaluation, line) = waiting.removeValue(forKey: id) else { return }
    let place: Int = (lines[line]?.turns ?? []).position(of: Turn(of: evaluation))
    lines[line]?.turns.remove(at: place)
    guard lines[line]?.turns.isEmpty == true, let need = lines.removeValue(forKey: line)?.need else { return }
    lineNumbers[need] = nil
    order.remove(at: order.position(of: Entry(cpu: need.leastCPU, line: line)))
  }

  /// Those that may find room on one of the nodes, in order.
  public func thatMayFit(on nodes: [Identifier], columns: NodeColumns) -> [Identifier] {
    linesThatMayFit(on: nodes, columns: columns).flatMap { lines[$0]?.turns.map(\.id) ?? [] }.sorted()
  }

  /// The numbers of the lines whose evaluations may find room on one of the nodes.
  public func linesThatMayFit(on nodes: [Identifier], columns: NodeColumns) -> Set<Int> {
    var found: Set<Int> = []
    for node in nodes {
      guard let (slot, free) = Self.room(on: node, columns) else { continue }
      for entry in order {
        if entry.cpu > free.cpu { break }
        guard !found.contains(entry.line), let need = lines[entry.line]?.need else { continue }
        if mayFit(need, node, slot, free, columns) { found.insert(entry.line) }
      }
    }
    return found
  }

  /// Whether a line still exists and its evaluations may find room on one of the nodes.
  public func mayFit(line: Int, on nodes: Set<Identifier>, columns: NodeColumns) -> Bool {
    guard let need = lines[line]?.need else { return false }
    return nodes.contains { node in Self.room(on: node, columns).map { mayFit(need, node, $0, $1, columns) } ?? false }
  }

  /// Up to `limit` turns of a line, from `start` on, or from its head.
  public func turns(inLine line: Int, from start: Turn?, limit: Int) -> [Turn] {
    let turns: [Turn] = lines[line]?.turns ?? []
    return Array(turns[(start.map { turns.position(of: $0) } ?? 0)...].prefix(limit))
  }

  private static func room(on node: Identifier, _ columns: NodeColumns) -> (slot: Int, free: Demand)? {
    guard let slot = columns.slot(of: node), columns.isCandidate(slot) else { return nil }
    let free = Demand(
      cpu: columns.cpuTotal[slot] - columns.cpuUsed[slot],
      memory: columns.memoryTotal[slot] - columns.memoryUsed[slot],
      disk: columns.diskTotal[slot] - columns.diskUsed[slot])
    return (slot, free)
  }

  private func mayFit(_ waiting: Need, _ node: Identifier, _ slot: Int, _ free: Demand, _ columns: NodeColumns) -> Bool
  {
    var free = free
    func gain(_ room: Demand) {
      free = Demand(cpu: free.cpu + room.cpu, memory: free.memory + room.memory, disk: free.disk + room.disk)
    }
    for room in waiting.replaceable[node] ?? [] { gain(room) }
    if waiting.mayPreempt {
      for held in columns.held[slot]
      where held.isStopping || Int(held.priority) + NodePreemption.priorityGap <= waiting.priority {
        gain(held.demand)
      }
    }
    let hasRoom = waiting.asks.contains { $0.cpu <= free.cpu && $0.memory <= free.memory && $0.disk <= free.disk }
    guard hasRoom else { return false }
    let computedClass = columns.classes[Int(columns.computedClass[slot])].name
    guard !waiting.unsuitableClasses.contains(computedClass) else { return false }
    let pool = columns.pools.names[Int(columns.pool[slot])]
    guard waiting.pool.isEmpty || waiting.pool == pool || waiting.pool == NodeSelection.poolOfAllNodes else {
      return false
    }
    let datacenter = columns.datacenters.names[Int(columns.datacenter[slot])]
    return waiting.datacenters.isEmpty || waiting.datacenters.contains { DatacenterGlob.matches($0, datacenter) }
  }
}

/// Whether a job may preempt others, as the region's configuration says for its type.
///
/// Source: "PreemptionConfig" of Nomad's public API documentation, "Operator: Scheduler".
enum PreemptionSwitch {
  static func isOn(for job: Job, _ state: StateReader) -> Bool {
    let configuration = state.schedulerConfiguration.preemptionConfig
    return switch job.type ?? .service {
    case .system: configuration.systemSchedulerEnabled
    case .sysbatch: configuration.sysBatchSchedulerEnabled
    case .batch: configuration.batchSchedulerEnabled
    default: configuration.serviceSchedulerEnabled
    }
  }
}
