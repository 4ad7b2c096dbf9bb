internal import Codec
internal import Model
internal import State

/// Withdraws the grants of `job restart` that no restart has followed, as when the command was interrupted. They would use the
/// disruption budget for ever.
struct RestartGrants {
  private static let lifetime: Nanoseconds = .seconds(10)

  private var deadlines: [Identifier: Timestamp] = [:]

  var nextDeadline: Timestamp? { deadlines.values.min() }

  mutating func begin(_ state: StateReader, now: Timestamp) {
    deadlines = [:]
    for (_, allocation) in state.allocations { note(allocation.value, now: now) }
  }

  mutating func note(_ allocation: StoredAllocation, now: Timestamp) {
    if allocation.hasRestartGrant {
      deadlines[allocation.id] = deadlines[allocation.id] ?? now + Self.lifetime
    } else if !deadlines.isEmpty {
      deadlines[allocation.id] = nil
    }
  }

  mutating func shift(by step: Nanoseconds) { deadlines = deadlines.mapValues { $0 + step } }

  mutating func next(_ state: StateReader, now: Timestamp) -> LogEntry? {
    if deadlines.isEmpty { return nil }

    let expired: [Identifier] = deadlines.filter { $0.value <= now }.keys.sorted()
    for id in expired { deadlines[id] = nil }

    var withdrawal: AllocationTransitions = .init()
    withdrawal.allocations = expired.filter { state.allocation($0) != nil }
    withdrawal.grantsRestart = false
    return withdrawal.allocations.isEmpty ? nil : .allocationTransitions(withdrawal)
  }
}
