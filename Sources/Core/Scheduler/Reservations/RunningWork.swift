import Codec
import Model
import State

/// The batch allocations that hold capacity: what a waiting job can expect to end.
struct RunningWork: Sendable {
  typealias Entry = (allocation: Shared<StoredAllocation>, end: Timestamp?)

  private(set) var byID: OrderedTable<Identifier, Entry> = .init()
  /// Those that have a time limit or are stopping.
  private(set) var byEnd: OrderedTable<Deadline, Shared<StoredAllocation>> = .init()

  /// Adds or updates an allocation.
  /// - Returns: whether it is new or ends at another time.
  mutating func insert(_ shared: Shared<StoredAllocation>) -> Bool {
    let allocation: StoredAllocation = shared.value
    var end: Timestamp? = allocation.group?.maxRunDuration.map { allocation.createTime + $0 }
    if allocation.isServerTerminal { end = allocation.createTime }
    if end?.nanoseconds == .max { end = nil }
    if let known = byID[allocation.id], known.end == end { return false }

    remove(allocation.id)
    byID.set(allocation.id, (shared, end))
    if let end { byEnd.set(Deadline(time: end, id: allocation.id), shared) }
    return true
  }

  mutating func remove(_ id: Identifier) {
    if let end = byID.remove(id)?.end { byEnd.remove(Deadline(time: end, id: id)) }
  }

  func entries(on slot: Int, _ columns: NodeColumns) -> [Entry] { columns.held[slot].compactMap { byID[$0.id] } }

  /// Takes all of it off one node in a copy of the columns.
  func empty(_ slot: Int, in columns: inout NodeColumns) {
    for entry in entries(on: slot, columns) { columns.give(entry.allocation.value, slot) }
  }
}
