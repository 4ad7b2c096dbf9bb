import Codec
import Model
import State

/// Allocations that were heard of again beside those that have stood in for them.
extension GroupReconciler {
  /// Rule 1: an original that is back and serves is not stopped for a copy that has yet to work, whatever its version and the
  /// `reconcile` strategy. Nor is it for a copy that a failed or paused rollout has placed, and that is down (rule 3).
  func keepServingOriginals(_ kept: inout [Kept], into decision: inout GroupDecision) {
    guard !isBatch, let state = state?.value else { return }

    func givesWay(_ copy: Kept, to original: StoredAllocation) -> Bool {
      let allocation = copy.allocation.value
      if isHalted, isCurrent(allocation), !isCurrent(original), allocation.isDown(state) { return true }

      guard case .live = copy.kind, isOlder(original, allocation) else { return false }
      return allocation.deploymentStatus?.healthy != true
        && !Availability(of: allocation, ignoresChecks: false, state).serves
    }

    let copies = Dictionary(grouping: kept, by: \.index)
    for copy in kept where copies[copy.index, default: []].count > 1 {
      let hasServingOriginal = copies[copy.index, default: []].contains { other in
        guard case .live = other.kind, givesWay(copy, to: other.allocation.value) else { return false }
        return Availability(of: other.allocation.value, ignoresChecks: false, state).serves
      }
      guard hasServingOriginal else { continue }

      giveUp(copy.allocation, into: &decision)
      decision.updates.reconnect += 1
      kept.removeAll { $0.allocation === copy.allocation }
    }
  }

  /// Decides between allocations that were heard of again and those that have run in their place.
  func reconcileReturned(_ kept: inout [Kept], into decision: inout GroupDecision) {
    guard kept.count > 1 else { return }

    // A voluntary move of the replacement waits for this decision, which may make it needless.
    for (position, item) in kept.enumerated() where item.allocation.value.desiredTransition.prepare == true {
      guard case .migrating = item.kind else { continue }

      let hasOriginal: Bool = kept.contains { other in
        guard case .live = other.kind else { return false }
        return Name(other) == Name(item) && isOlder(other.allocation.value, item.allocation.value)
      }
      if hasOriginal { kept[position] = Kept(allocation: item.allocation, kind: .live, index: item.index) }
    }

    var live: [Identifier: Kept] = [:]
    for item in kept { if case .live = item.kind { live[item.allocation.value.id] = item } }
    var leaving: Set<Identifier> = []
    func decide(_ original: Shared<StoredAllocation>, _ replacement: Shared<StoredAllocation>) {
      switch verdict(on: original.value, beside: replacement.value) {
      case .keepOriginal:
        decision.stops.append((replacement, .originalKept))
        leaving.insert(replacement.value.id)
      case .keepReplacement:
        decision.stops.append((original, .replacementKept))
        leaving.insert(original.value.id)
      case .wait(let isForOriginal, let deadline):
        // Meanwhile the other copy is the instance, which updates and drains act on.
        let awaited = isForOriginal ? original : replacement
        decision.timeouts.append((awaited, deadline))
        decision.overlaps = true
        leaving.insert(awaited.value.id)
      }
      decision.updates.reconnect += 1
    }
    for item in kept where live[item.allocation.value.id] != nil {
      guard let replacement = live[item.allocation.value.nextAllocation]?.allocation,
        !leaving.contains(item.allocation.value.id), !leaving.contains(replacement.value.id)
      else { continue }
      decide(item.allocation, replacement)
    }
    // What stood in may have been moved or replaced in turn, so that nothing links the two: within one version a name says
    // enough, as nothing else gives it twice.
    var named: [Name: Kept] = [:]
    for item in kept.sorted(by: { isOlder($0.allocation.value, $1.allocation.value) })
    where live[item.allocation.value.id] != nil && !leaving.contains(item.allocation.value.id) {
      let name = Name(item)
      if let original = named[name] { decide(original.allocation, item.allocation) }
      if named[name].map({ leaving.contains($0.allocation.value.id) }) ?? true { named[name] = item }
    }
    if !leaving.isEmpty { kept.removeAll { leaving.contains($0.allocation.value.id) } }
  }

  /// Once a copy has done an instance's work, its disconnected original is not waited for. It would keep the job from ending.
  func giveUpNeedlessOriginals(_ kept: inout [Kept], into decision: inout GroupDecision) {
    guard isBatch else { return }
    let done: Set<Int> = Set(kept.lazy.filter(\.allocation.value.hasSucceeded).map(\.index))

    kept.removeAll { item in
      guard item.kind.isDisconnected, done.contains(item.index) else { return false }

      if case .available = nodeCondition(item.allocation.value.nodeID) {
        decision.stops.append((item.allocation, .replacementKept))
      } else {
        decision.stops.append((item.allocation, .nodeLost))
      }
      decision.unknown.removeAll { $0 === item.allocation }
      decision.timeouts.removeAll { $0.allocation === item.allocation }
      return true
    }
  }

  /// Decides between copies of an instance of which at least one has ended or is leaving. Counted twice, the instance would
  /// push another one out of the group's count.
  func keepOneCopyOfEachInstance(_ kept: inout [Kept], into decision: inout GroupDecision) {
    var best: [Name: Kept] = [:]
    for item in kept {
      if let other = best[Name(item)], rank(other) > rank(item) { continue }
      best[Name(item)] = item
    }
    if best.count == kept.count { return }

    kept.removeAll { item in
      guard let winner = best[Name(item)]?.allocation, winner !== item.allocation else { return false }

      switch item.kind {
      case .done: break
      case .lost(let reason): decision.stops.append((item.allocation, reason))
      default:
        let isOriginal: Bool = isOlder(item.allocation.value, winner.value)
        decision.stops.append((item.allocation, isOriginal ? .replacementKept : .originalKept))
      }
      decision.delayed.removeAll { $0.allocation === item.allocation }
      return true
    }
  }

  /// Leaves one canary of each name. That is a disconnected one only if it has no second copy yet.
  func keepOneCopyOfEachCanary(_ canaries: inout [Kept], into decision: inout GroupDecision) {
    let disconnected: [Kept] = canaries.filter(\.kind.isDisconnected)
    canaries.removeAll(where: \.kind.isDisconnected)
    reconcileReturned(&canaries, into: &decision)
    keepOneCopyOfEachInstance(&canaries, into: &decision)

    var names: Set<Int> = Set(canaries.map(\.index))
    canaries += disconnected.sorted { isOlder($1.allocation.value, $0.allocation.value) }
      .filter { names.insert($0.index).inserted }
  }

  /// How far a copy has got with its instance's work, from the least to the most.
  private enum Progress: Comparable {
    case failed, lost, cutShort, unreachable, migrating, running, succeeded
  }

  private func rank(_ item: Kept) -> (Progress, UInt64) {
    let allocation: StoredAllocation = item.allocation.value
    let progress: Progress =
      switch item.kind {
      case .done: allocation.hasSucceeded ? .succeeded : .cutShort
      case .live: .running
      case .migrating: .migrating
      case .settled, .disconnected: allocation.isTerminal ? .failed : .unreachable
      case .lost: .lost
      case .rescheduled: .failed
      }
    return (progress, allocation.createIndex)
  }

  private struct Name: Hashable {
    let index: Int
    let version: UInt64

    init(_ item: Kept) {
      index = item.index
      version = item.allocation.value.job.value.version ?? 0
    }
  }

  func isOlder(_ left: StoredAllocation, _ right: StoredAllocation) -> Bool {
    (left.createIndex, left.id) < (right.createIndex, right.id)
  }

  private enum Verdict {
    case keepOriginal
    case keepReplacement
    case wait(isForOriginal: Bool, until: Timestamp)
  }

  /// A copy that serves is not stopped for a preferred copy that does not, as after a reboot. The preferred copy gets the time
  /// that a move would.
  private func verdict(on original: StoredAllocation, beside replacement: StoredAllocation) -> Verdict {
    let isForOriginal: Bool = prefersOriginal(original, replacement)
    let (preferred, other) = isForOriginal ? (original, replacement) : (replacement, original)
    let keepPreferred: Verdict = isForOriginal ? .keepOriginal : .keepReplacement
    guard !isBatch, let state = state?.value else { return keepPreferred }

    func serves(_ allocation: StoredAllocation) -> Bool {
      // A copy can get a turn with a template just because the other copy serves.
      !allocation.hasTemplateTurn
        && Availability(of: allocation, ignoresChecks: group.migrate?.healthCheck == "task_states", state).serves
    }
    if serves(preferred) || !serves(other) { return keepPreferred }

    let returnedAt: Timestamp =
      [original, replacement].compactMap(\.allocStates.last?.time).max() ?? original.createTime
    let deadline: Timestamp = returnedAt + (group.migrate?.healthyDeadline ?? .minutes(5))
    if now < deadline { return .wait(isForOriginal: isForOriginal, until: deadline) }
    return isForOriginal ? .keepReplacement : .keepOriginal
  }

  private func prefersOriginal(_ original: StoredAllocation, _ replacement: StoredAllocation) -> Bool {
    // Whatever the strategy, these give way: an older version, an original that has never had the instance's data, and a
    // replacement that has to leave its node anyway.
    if isCurrent(original) != isCurrent(replacement) { return isCurrent(original) }
    if original.diskOrder != nil, !original.hasData, replacement.hasData { return false }
    if replacement.desiredTransition.migrate == true { return true }

    switch DisconnectPolicy(group).reconcile {
    case .keepOriginal: return true
    case .keepReplacement: return false
    case .longestRunning:
      guard let since = replacement.runningSince else { return true }
      return (original.runningSince ?? original.createTime) <= since
    case .bestScore:
      guard replacement.clientStatus == .running else { return true }
      return score(group, original.nodeID) >= score(group, replacement.nodeID)
    }
  }
}
