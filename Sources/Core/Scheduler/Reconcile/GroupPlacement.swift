import Codec
import Model
import State

/// Where a group has less than it should.
extension GroupReconciler {
  /// - Parameters:
  ///   - moving: the indexes that only a move's old copy runs. They are placed before a lower index that is free.
  ///   - versions: nil while every placement gets the current version.
  func place(
    _ kept: [Kept], _ disconnected: [Kept], canaries: [Kept], moving: [Int], needsCanaries: Bool,
    _ versions: RestoredVersions?, _ allocations: [Shared<StoredAllocation>], into decision: inout GroupDecision
  ) {
    let count = wantedCount(needsCanaries: needsCanaries)
    for item in kept {
      let allocation = item.allocation
      let version = item.kind.leaves ? otherVersion(after: allocation.value, versions) : nil
      var request: PlacementRequest
      switch item.kind {
      case .lost(let reason):
        decision.stops.append((allocation, reason))
        request = PlacementRequest(.lost, nameIndex: item.index, previous: allocation)
        decision.updates.place += 1
      case .migrating:
        var move: Replacement = .init(moving: allocation, in: group, of: job)
        move.otherVersion = version
        decision.replacements.append(move)
        decision.updates.migrate += 1
        continue
      case .rescheduled(let event, let history):
        request = reschedule(item, because: event, after: history, into: &decision)
      case .live, .done, .settled, .disconnected: continue
      }
      request.otherVersion = version
      decision.placements.append(request)
    }

    // Those that are unknown are replaced by name, as many as the count has room for.
    var occupied = kept.count + omitted
    var names = Set(kept.map(\.index))
    // Of two with one name the newer one is what a replacement goes on from.
    let order = disconnected.sorted {
      $0.index != $1.index ? $0.index < $1.index : isOlder($1.allocation.value, $0.allocation.value)
    }
    let last: [Int: Shared<StoredAllocation>] = order.isEmpty ? [:] : lastOfEachInstance(allocations)
    for item in order where needsCanaries || !hasRemovedIndex(item) {
      guard occupied < count, names.insert(item.index).inserted else { continue }
      occupied += 1
      var request = PlacementRequest(.disconnected, nameIndex: item.index, previous: item.allocation)
      if !isCurrent(item.allocation.value), let versions {
        request.otherVersion = item.allocation.value.job

        // A second copy that has failed is not followed by a third before its delay is over.
        if last[item.index]?.value.hasFailedByItself == true {
          restore([item.index], versions, after: last, into: &decision)
          continue
        }
      }
      decision.placements.append(request)
      decision.updates.place += 1
    }

    let missing = count - occupied
    let moving = moving.filter { names.insert($0).inserted }
    // Without a proven version, a deployment that runs places what is missing as its own.
    let restores: Bool = isHalted || versions?.proven != nil
    var restored: Int = 0
    if missing > 0, restores, let versions {
      // A higher count waits for the canaries too.
      let wanted: Int = needsCanaries ? rollout.establishedCount : count
      let unused: [Int] = (0..<count + names.count).filter { !names.contains($0) }
      let free: [Int] = Array((moving + unused).prefix(max(wanted - occupied, 0)))
      restore(free, versions, after: lastOfEachInstance(allocations), into: &decision)
      restored = free.count
    }
    decision.updates.rescheduleLater = UInt64(decision.delayed.count)

    let lacksInstances: Bool = restores && missing > restored
    let lacksCanaries: Bool = needsCanaries && canaries.count { !$0.kind.leaves } < strategy?.canary ?? 0
    if lacksInstances || lacksCanaries && deployment?.status == .paused {
      decision.waits.append(.deployment(.init(deployment)))
    }
    if isHalted { return }

    for item in canaries {
      var request: PlacementRequest
      switch item.kind {
      case .rescheduled(let event, let history):
        request = reschedule(item, because: event, after: history, into: &decision)
      case .disconnected:
        request = PlacementRequest(.disconnected, nameIndex: item.index, previous: item.allocation)
        decision.updates.place += 1
      case .live, .done, .settled, .lost, .migrating: continue
      }
      request.isCanary = true
      decision.placements.append(request)
    }
    let ofCanaries = Set(canaries.map(\.index))
    if missing > 0, !restores {
      let first = moving.filter { !ofCanaries.contains($0) }.prefix(missing)
      decision.placements += first.map { PlacementRequest(.new, nameIndex: $0) }
      decision.updates.place += UInt64(first.count)
      placeNew(missing - first.count, besides: names.union(ofCanaries), into: &decision)
    }
    if needsCanaries {
      var ofNew = Set(kept.filter { isCurrent($0.allocation.value) }.map(\.index))
      ofNew.formUnion(decision.inPlace.map { Int($0.value.nameIndex) })
      ofNew.formUnion(decision.placements.filter { $0.otherVersion == nil }.map(\.nameIndex))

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

  /// Requests the lowest indexes that are free.
  private func placeNew(_ missing: Int, besides taken: Set<Int>, into decision: inout GroupDecision) {
    let firstUnused = scope?.firstUnusedIndex ?? (taken.max() ?? -1) + 1
    let gaps = (scope?.unsteadyIndexes ?? Array(0..<firstUnused)).filter { !taken.contains($0) }.prefix(missing)
    var unused = firstUnused..<firstUnused + missing - gaps.count

    // An instance with a disk may fit where the one before it does not.
    if isBatch, scope != nil, state?.value.disks(ofJob: job.storedKey).isEmpty == true {
      decision.backlog = unused.dropFirst()
      unused = unused.prefix(1)
    }

    decision.placements += (Array(gaps) + unused).map { PlacementRequest(.new, nameIndex: $0) }
    decision.updates.place += UInt64(missing)
  }

  /// Rule 5: a new version ends the reschedule delay, but not the suspicion of the node on which the instance has failed.
  func avoidFailedNodes(_ allocations: [Shared<StoredAllocation>], into decision: inout GroupDecision) {
    func hasNoHistory(_ request: PlacementRequest) -> Bool { request.cause == .new || request.cause == .disconnected }
    guard !isBatch, decision.placements.contains(where: hasNoHistory) else { return }
    let last = lastOfEachInstance(allocations)

    for (position, request) in decision.placements.enumerated() where hasNoHistory(request) {
      guard let previous = last[request.nameIndex]?.value, previous.hasFailedByItself else { continue }
      decision.placements[position].avoidedNodes = [previous.nodeID]
    }
  }

  var restoredVersions: RestoredVersions? { state.map { RestoredVersions(rollout, of: group, in: job, $0.value) } }

  /// Nil for the current version. A deployment that runs tries its own allocations again.
  private func otherVersion(after last: StoredAllocation, _ versions: RestoredVersions?) -> Shared<Job>? {
    isCurrent(last) && !isHalted ? nil : versions?.choice(after: last).version
  }

  /// Rule 3: a version that has failed is not tried again, and the data that it has had is not handed to an older one unasked.
  func holdInstancesWithData(_ kept: inout [Kept], _ versions: RestoredVersions, into decision: inout GroupDecision) {
    guard deployment?.status == .failed else { return }

    for (position, item) in kept.enumerated() {
      let last = item.allocation.value
      guard last.hasFailedByItself, last.desiredTransition.forceReschedule != true,
        versions.choice(after: last).isHeldByData
      else { continue }

      let reason = WaitReason.notRescheduled(item.allocation, .failedDeployment)
      kept[position] = Kept(allocation: item.allocation, kind: .settled(reason), index: item.index)
      decision.delayed.removeAll { $0.allocation === item.allocation }
    }
  }

  /// Places missing instances. One that has failed keeps to its `reschedule` block, as it would without an update.
  private func restore(
    _ indexes: [Int], _ versions: RestoredVersions, after last: [Int: Shared<StoredAllocation>],
    into decision: inout GroupDecision
  ) {
    for index in indexes {
      var request: PlacementRequest = .init(.new, nameIndex: index)

      if let failed = last[index], failed.value.hasFailedByItself, !isCurrent(failed.value) {
        let kind: Kind = rescheduling(of: failed, into: &decision)
        if case .settled(let reason) = kind { decision.waits.append(reason) }
        guard case .rescheduled(let event, let earlier) = kind else { continue }

        request = reschedule(
          Kept(allocation: failed, kind: kind, index: index), because: event, after: earlier, into: &decision)
      } else {
        decision.updates.place += 1
      }
      let instance = Instance(group: group.name, index: index)
      request.otherVersion = versions.choice(for: instance, after: last[index]?.value).version
      decision.placements.append(request)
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

extension StoredAllocation {
  /// Whether a service's tasks have ended although nobody stopped them.
  fileprivate var hasFailedByItself: Bool {
    !isServerTerminal && (clientStatus == .failed || clientStatus == .complete && !wasInterrupted)
  }
}
