import Codec
import Model
import State

/// The batch allocations that hold room: what a waiting job can expect to end.
struct RunningWork: Sendable {
  struct End: Comparable, Sendable {
    let time: Timestamp
    let id: Identifier

    static func < (left: End, right: End) -> Bool { (left.time, left.id) < (right.time, right.id) }
  }

  private(set) var byID: [Identifier: (allocation: Shared<StoredAllocation>, end: Timestamp?)] = [:]
  /// Those that have a time limit or are stopping.
  private(set) var byEnd: OrderedTable<End, Shared<StoredAllocation>> = OrderedTable()

  /// Adds or updates an allocation.
  /// - Returns: whether it is new or ends at another time.
  mutating func insert(_ shared: Shared<StoredAllocation>) -> Bool {
    let allocation: StoredAllocation = shared.value
    var end: Timestamp? = allocation.group?.maxRunDuration.map { allocation.createTime + $0 }
    if allocation.isServerTerminal { end = allocation.createTime }
    if end?.nanoseconds == .max { end = nil }
    if let known = byID[allocation.id], known.end == end { return false }
    remove(allocation.id)
    byID[allocation.id] = (shared, end)
    if let end { byEnd.set(End(time: end, id: allocation.id), shared) }
    return true
  }

  mutating func remove(_ id: Identifier) {
    if let end = byID.removeValue(forKey: id)?.end { byEnd.remove(End(time: end, id: id)) }
  }

  /// Takes all of it off one node in a copy of the columns.
  func empty(_ slot: Int, in columns: inout NodeColumns) {
    for held in columns.held[slot] {
      if let allocation = byID[held.id]?.allocation { columns.give(allocation.value, slot) }
    }
  }
}
