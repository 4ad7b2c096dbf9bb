import Codec
import Model
import State

/// The entries of the queue that are ready, or delayed until a time.
struct PendingEvaluations: Sendable {
  private struct Position: Comparable, Sendable {
    let priority: Int
    let index: UInt64
    let id: Identifier

    static func < (left: Position, right: Position) -> Bool {
      if left.priority != right.priority { return left.priority > right.priority }
      return (left.index, left.id) < (right.index, right.id)
    }
  }

  private var entries: OrderedTable<Identifier, (position: Position, deadline: Deadline?)> = .init()
  private var ready: OrderedTable<Position, Identifier> = .init()
  private var delayed: OrderedTable<Deadline, Position> = .init()

  var ids: [Identifier] { entries.map(\.key) }
  /// By priority, then by age.
  var firstReady: Identifier? { ready.lowest?.value }
  var nextDeadline: Timestamp? { delayed.lowest?.key.time }

  func isReady(_ id: Identifier) -> Bool { entries[id].flatMap { ready[$0.position] } != nil }

  mutating func note(_ evaluation: Evaluation) {
    remove(evaluation.id)
    guard evaluation.status == .pending else { return }

    let position: Position = .init(priority: evaluation.priority, index: evaluation.createIndex, id: evaluation.id)
    let deadline: Deadline? = evaluation.waitUntil.flatMap { $0.isZero ? nil : Deadline(time: $0, id: evaluation.id) }
    entries.set(evaluation.id, (position, deadline))
    if let deadline { delayed.set(deadline, position) } else { ready.set(position, evaluation.id) }
  }

  mutating func remove(_ id: Identifier) {
    guard let entry = entries.remove(id) else { return }
    ready.remove(entry.position)
    if let deadline = entry.deadline { delayed.remove(deadline) }
  }

  /// Makes ready what has waited for its time.
  mutating func advance(to now: Timestamp) {
    while let (deadline, position) = delayed.lowest, deadline.time <= now {
      delayed.remove(deadline)
      ready.set(position, position.id)
    }
  }
}

/// Orders records by a time.
struct Deadline: Comparable, Sendable {
  let time: Timestamp
  let id: Identifier

  static func < (left: Deadline, right: Deadline) -> Bool { (left.time, left.id) < (right.time, right.id) }
}
