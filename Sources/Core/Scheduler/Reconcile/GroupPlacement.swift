import Codec
import Model
import State

/// Where a group has less than it should.
extension GroupReconciler {
  func place(
    _ kept: [Kept], _ disconnected: [Kept], canaries: [Kept], needsCanaries: Bool, earlier: Shared<Job>?,
    into decision: inout GroupDecision
  ) {
    for item in kept {
      let allocation = item.allocation
      // Until canaries have proven the new version, and after it has failed, what was on the old one stays on it.
      let staysOnVersion = !isCurrent(allocation.value) && (needsCanaries || deployment?.status == .failed)
      var request: PlacementRequest
      switch item.kind {
      case .lost(let reason):
        decision.stops.append((allocation, reason))
        request = PlacementRequest(.lost, nameIndex: item.index, previous: allocation)
        decision.updates.place += 1
      case .migrating:
        decision.stops.append((allocation, .migrating))
        request = PlacementRequest(.migrating, nameIndex: item.index, previous: allocation)
        decision.updates.migrate += 1
      case .rescheduled(let event, let history):
        request = reschedule(item, because: event, after: history, into: &decision)
      case .live, .done, .settled, .disconnected: continue
      }
      if staysOnVersion { request.otherVersion = allocation.value.job }
      decision.placements.append(request)
    }
    for allocation in decision.destructive {
      decision.placements.append(
        PlacementRequest(.update, nameIndex: Int(allocation.value.nameIndex), previous: allocation))
    }
    decision.updates.rescheduleLater = UInt64(decision.delayed.count)

    // Those that are unknown are replaced by name, as many as the count has room for.
    var occupied = kept.count
    var names = Set(kept.map(\.index))
    // Of two with one name the newer one is what a replacement goes on from.
    let order = disconnected.sorted {
      $0.index != $1.index ? $0.index < $1.index : isOlder($1.allocation.value, $0.allocation.value)
    }
    for item in order {
      guard occupied < count, names.insert(item.index).inserted else { continue }
      occupied += 1
      var request = PlacementRequest(.disconnected, nameIndex: item.index, previous: item.allocation)
      if !isCurrent(item.allocation.value), needsCanaries || deployment?.status == .failed {
        request.otherVersion = item.allocation.value.job
      }
      decision.placements.append(request)
      decision.updates.place += 1
    }

    let missing = count - occupied
    if isHalted || needsCanaries, let earlier {
      // Only what the earlier version had is made up for: what was lost found no room then.
      let wanted = earlier.value.taskGroups.first { $0.name == group.name }?.count ?? 0
      let free = (0..<count + names.count).lazy.filter { !names.contains($0) }
      for index in free.prefix(max(min(count, wanted) - occupied, 0)) {
        var request = PlacementRequest(.new, nameIndex: index)
        request.otherVersion = earlier
        decision.placements.append(request)
        decision.updates.place += 1
      }
    }

    let isVersionHeld: Bool = isHalted || needsCanaries && earlier != nil
    let lacksInstances: Bool = isVersionHeld && missing > decision.placements.count { $0.cause == .new }
    let lacksCanaries: Bool = needsCanaries && canaries.count { !$0.kind.leaves } < strategy?.canary ?? 0
    if lacksInstances || lacksCanaries && deployment?.status == .paused {
      decision.waits.append(.deployment(.init(deployment)))
    }
    if isHalted { return }

    for item in canaries {
      guard case .rescheduled(let event, let history) = item.kind else { continue }
      var request = reschedule(item, because: event, after: history, into: &decision)
      request.isCanary = true
      decision.placements.append(request)
    }
    let ofCanaries = Set(canaries.map(\.index))
    var ofNew = Set(kept.lazy.filter { isCurrent($0.allocation.value) }.map(\.index))
    ofNew.formUnion(decision.inPlace.map { Int($0.value.nameIndex) })
    if missing > 0, !needsCanaries || earlier == nil {
      let taken = names.union(ofCanaries)
      var index = 0
      for _ in 0..<missing {
        while taken.contains(index) { index += 1 }
        decision.placements.append(PlacementRequest(.new, nameIndex: index))
        ofNew.insert(index)
        index += 1
      }
      decision.updates.place += UInt64(missing)
    }
    if needsCanaries {
      // Canaries bear the names of those that they will replace, and of nothing that has the new version already.
      let names = ofCanaries.union(ofNew)
      let missing = max((strategy?.canary ?? 0) - canaries.count, 0)
      for index in (0..<count + missing + names.count).lazy.filter({ !names.contains($0) }).prefix(missing) {
        var request = PlacementRequest(.new, nameIndex: index)
        request.isCanary = true
        decision.placements.append(request)
      }
      decision.updates.canary += UInt64(missing)
    }
  }

  /// The next attempt in the place of one that has failed. That one is marked as replaced when there is a place: until then
  /// its history is needed.
  private func reschedule(
    _ item: Kept, because event: RescheduleEvent, after history: [RescheduleEvent], into decision: inout GroupDecision
  ) -> PlacementRequest {
    var request = PlacementRequest(.rescheduled, nameIndex: item.index, previous: item.allocation)
    var tracker = RescheduleTracker()
    tracker.events = history + [event]
    tracker.lastReschedule = "ok"
    request.rescheduleTracker = tracker
    request.avoidedNodes = tracker.events.map(\.prevNodeID)
    decision.updates.place += 1
    decision.updates.rescheduleNow += 1
    return request
  }
}
