import Codec
package import Model
import State

/// Where a group has more than it should.
extension GroupReconciler {
  /// Stops an allocation whose name is also held by one of a newer job version, whatever the count. The newer one is a promoted
  /// canary, or was updated from the replacement of an allocation that has reconnected since. It need not be of the current
  /// version, but a canary that was never promoted displaces nothing.
  func yieldNames(_ kept: inout [Kept], into decision: inout GroupDecision) {
    func version(_ item: Kept) -> UInt64 {
      isCurrent(item.allocation.value) ? .max : item.allocation.value.job.value.version ?? 0
    }
    var newest: [Int: UInt64] = [:]
    for item in kept where isCurrent(item.allocation.value) || item.allocation.value.deploymentStatus?.canary != true {
      newest[item.index] = max(newest[item.index] ?? 0, version(item))
    }
    kept.removeAll { item in
      guard version(item) < newest[item.index] ?? 0 else { return false }
      if case .lost(let reason) = item.kind {
        decision.stops.append((item.allocation, reason))
      } else {
        decision.stops.append((item.allocation, .updated))
      }
      decision.delayed.removeAll { $0.allocation.value.id == item.allocation.value.id }
      return true
    }
  }

  /// Stops the instances that exceed the count. A move's old copy without a successor is all that its instance has, so it counts too.
  /// - Returns: the indexes of those old copies that stay, and still need a successor.
  func fitToCount(
    _ kept: inout [Kept], beside lastCopies: [Kept], needsCanaries: Bool, into decision: inout GroupDecision
  ) -> [Int] {
    var indexes: Set<Int> = lastCopies.isEmpty ? [] : Set(kept.map(\.index))
    let soleCopies = lastCopies.filter { indexes.insert($0.index).inserted }
    kept += soleCopies

    if !needsCanaries { stopRemovedIndexes(&kept, into: &decision) }
    reduce(&kept, to: wantedCount(needsCanaries: needsCanaries) - omitted, into: &decision)

    let moving = soleCopies.filter { copy in kept.contains { $0.allocation === copy.allocation } }
    kept.removeLast(moving.count)
    return moving.map(\.index).sorted()
  }

  /// Where data belongs to an index, a lower count removes exactly the highest ones, also if another instance is down. A high
  /// index that stayed in that one's place would be restored under the free low index, with other data.
  func stopRemovedIndexes(_ kept: inout [Kept], into decision: inout GroupDecision) {
    for item in kept where hasRemovedIndex(item) { stopAsSurplus(item, into: &decision) }
    kept.removeAll(where: hasRemovedIndex)
  }

  /// An index that is beyond its own version's count too has outlived an earlier reduction, and its data is in use.
  func hasRemovedIndex(_ item: Kept) -> Bool {
    guard !isBatch, group.hasDataForEachIndex else { return false }
    return item.index >= count && item.index < item.allocation.value.group?.count ?? 1
  }

  /// Lets go of what exceeds the count: first what would have to be replaced anyway, then the highest indexes.
  func reduce(_ kept: inout [Kept], to count: Int, into decision: inout GroupDecision) {
    guard kept.count > count else { return }
    func rank(_ item: Kept) -> Int {
      switch item.kind {
      case .lost: 0
      // Rule 1: in a voluntary move the instance serves on, and may be the last that does.
      case .migrating: item.allocation.value.desiredTransition.prepare == true ? 4 : 1
      case .rescheduled: 2
      case .settled: 3
      case .live: 4
      case .done: 6
      case .disconnected: 0
      }
    }
    let order = kept.indices.sorted { left, right in
      let (leftRank, rightRank) = (rank(kept[left]), rank(kept[right]))
      if leftRank != rightRank { return leftRank < rightRank }
      if kept[left].index != kept[right].index { return kept[left].index > kept[right].index }
      return kept[left].allocation.value.id < kept[right].allocation.value.id
    }
    let remove = Set(order.prefix(kept.count - count))
    for position in remove.sorted() { stopAsSurplus(kept[position], into: &decision) }
    kept = kept.indices.filter { !remove.contains($0) }.map { kept[$0] }
  }

  private func stopAsSurplus(_ item: Kept, into decision: inout GroupDecision) {
    switch item.kind {
    case .lost(let reason): decision.stops.append((item.allocation, reason))
    case .done:
      // Nothing to stop; it stays counted so that nothing is placed for it.
      decision.updates.ignore += 1
    default: decision.stops.append((item.allocation, .countReduced))
    }
    decision.delayed.removeAll { $0.allocation.value.id == item.allocation.value.id }
  }
}

extension TaskGroup {
  /// Whether an instance finds its disk or its volume by its index.
  package var hasDataForEachIndex: Bool { keepsData || volumes.values.contains(where: \.perAlloc) }
}
