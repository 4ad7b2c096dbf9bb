internal import Codec
internal import Model
internal import State

/// Withdraws the grants of `job restart` that no restart has followed, as when the command was interrupted. They would use the
/// disruption budget for ever.
struct RestartGrants {
  private static let lifetime: Nanoseconds = .seconds(10)

  /// By allocation. A grant that is made again has another log index, and gets a new deadline.
  private var grants: [Identifier: (index: UInt64, deadline: Timestamp)] = [:]

  var nextDeadline: Timestamp? { grants.values.lazy.map(\.deadline).min() }

  mutating func begin(_ state: StateReader, now: Timestamp) {
    grants = [:]
    for (_, allocation) in state.allocations { note(allocation.value, now: now) }
  }

  mutating func note(_ allocation: StoredAllocation, now: Timestamp) {
    if !allocation.hasRestartGrant {
      if !grants.isEmpty { grants[allocation.id] = nil }
    } else if grants[allocation.id]?.index != allocation.allocModifyIndex {
      grants[allocation.id] = (allocation.allocModifyIndex, now + Self.lifetime)
    }
  }

  mutating func shift(by step: Nanoseconds) { grants = grants.mapValues { ($0.index, $0.deadline + step) } }

  mutating func next(_ state: StateReader, now: Timestamp) -> LogEntry? {
    if grants.isEmpty { return nil }

    let expired: [Identifier] = grants.filter { $0.value.deadline <= now }.keys.sorted()
    for id in expired { grants[id] = nil }

    var withdrawal: AllocationTransitions = .init()
    withdrawal.allocations = expired.filter { state.allocation($0) != nil }
    withdrawal.grantsRestart = false
    return withdrawal.allocations.isEmpty ? nil : .allocationTransitions(withdrawal)
  }
}
