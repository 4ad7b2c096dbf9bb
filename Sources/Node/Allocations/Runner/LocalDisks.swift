package import Codec
internal import Locks

/// Finds the directory that has a disk. The servers name the last holder that they know of, from which the data may have moved
/// on to another allocation of this node.
package final class LocalDisks: Sendable {
  package enum Location {
    /// Its tasks have ended.
    case holder(AllocationRunner)
    case missing
    /// The agent ends first.
    case unknown
  }

  private struct Entry {
    weak var runner: AllocationRunner?
    var movedTo: Identifier?
  }

  private let entries: Mutex<[Identifier: Entry]> = .init([:])

  /// - Parameter source: the allocation whose data it has moved under an earlier agent.
  package func add(_ runner: AllocationRunner, movedFrom source: Identifier = .none) {
    entries.withLock { $0[runner.id, default: Entry()].runner = runner }
    if !source.isNone { noteMove(from: source, to: runner.id) }
  }

  /// For an allocation whose directory is about to be deleted.
  func remove(_ id: Identifier) { entries.withLock { $0[id] = nil } }

  /// - Parameter target: nil if the move has been undone.
  func noteMove(from source: Identifier, to target: Identifier?) {
    entries.withLock { $0[source, default: Entry()].movedTo = target }
  }

  func runner(_ id: Identifier) -> AllocationRunner? { entries.withLock { $0[id]?.runner } }

  /// The allocation that has the data of `id` now.
  package func holder(after id: Identifier) -> AllocationRunner? {
    entries.withLock { entries in
      var entry: Entry? = entries[id]
      for _ in entries.indices {
        guard let next = entry?.movedTo else { break }
        entry = entries[next]
      }
      return entry?.runner
    }
  }

  /// Waits until nothing writes to the data of `id` any more.
  package func settle(_ id: Identifier) async -> Location {
    while let runner = holder(after: id) {
      guard await runner.waitUntilFinished() else { return .unknown }
      if holder(after: id) === runner { return await runner.hasDataDirectory() ? .holder(runner) : .missing }
    }
    return .missing
  }
}
