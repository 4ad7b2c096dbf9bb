public import Codec
public import Model
public import State

/// Evaluations that wait for room, and which of them it is worth trying again when some appears.
///
/// Woken is who could be placed on the node with what is free there (or could be made free, where the job may preempt
/// or an update replaces what it has there), in a class that suits, in the job's datacenters and pool. They are in the order of
/// the CPU they ask for, so those that are too large for a node aren't even looked at.
///
/// Evaluations that wait for the same thing stand in one line, which is checked once however long it is. Batch jobs are
/// not here but in `JobQueue`.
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

  private struct Line {
    let need: RoomNeed
    /// Ascending, never empty.
    var turns: [Turn] = []
  }

  private var waiting: [Identifier: (evaluation: Evaluation, line: Int)] = [:]
  private var lines: [Int: Line] = [:]
  private var lineNumbers: [RoomNeed: Int] = [:]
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
    let need: RoomNeed = RoomNeed(evaluation, state)
    let line: Int = lineNumbers[need] ?? openLine(for: need)
    let turn = Turn(of: evaluation)
    let place: Int = (lines[line]?.turns ?? []).position(of: turn)
    lines[line]?.turns.insert(turn, at: place)
    waiting[evaluation.id] = (evaluation, line)
  }

  private mutating func openLine(for need: RoomNeed) -> Int {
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
      guard let (slot, free) = RoomNeed.room(on: node, columns) else { continue }
      for entry in order {
        if entry.cpu > free.cpu { break }
        guard !found.contains(entry.line), let need = lines[entry.line]?.need else { continue }
        if need.mayFit(node, slot, free, columns) { found.insert(entry.line) }
      }
    }
    return found
  }

  /// Whether a line still exists and its evaluations may find room on one of the nodes.
  public func mayFit(line: Int, on nodes: Set<Identifier>, columns: NodeColumns) -> Bool {
    guard let need = lines[line]?.need else { return false }
    return need.mayFit(on: nodes, columns)
  }

  /// Up to `limit` turns of a line, from `start` on, or from its head.
  public func turns(inLine line: Int, from start: Turn?, limit: Int) -> [Turn] {
    let turns: [Turn] = lines[line]?.turns ?? []
    return Array(turns[(start.map { turns.position(of: $0) } ?? 0)...].prefix(limit))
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
