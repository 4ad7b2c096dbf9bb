/// Something on this node whose room an allocation may have been given: it begins when that has ended.
package enum Predecessor: Sendable {
  /// An allocation that ends.
  case allocation(AllocationRunner)
  /// A task that no allocation explains, being ended.
  case orphan(Task<Void, Never>)
  /// The files of ended allocations, being deleted.
  case garbage(Task<Void, Never>)

  /// Waits until nothing of it runs any more.
  /// - Returns: false when the agent ends first: what waits is the next agent's.
  package func hasEnded() async -> Bool {
    switch self {
    case .allocation(let runner): return await runner.waitUntilFinished()
    case .orphan(let ending), .garbage(let ending):
      await ending.value
      return true
    }
  }
}
