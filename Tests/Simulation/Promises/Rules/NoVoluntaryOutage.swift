/// Promise 6.
extension ClusterHistory {
  var outages: [Violation] { runs.compactMap(outage) + runs.compactMap(haltedValue) }

  private func outage(_ run: Run) -> Violation? {
    let shape: JobShape = shape(of: run)
    guard let time = stopTime(of: run), run.served(from: time, to: time), let allocation = allocation(of: run),
      !excuses(.canary, if: allocation.last.isCanary), !wasForcedToStop(allocation, at: time)
    else { return nil }

    // The decision may be much older than the signal.
    let decided: Milliseconds = min(allocation.stoppedAt, time)
    let start: Milliseconds = horizon(at: decided)
    let group: Int = run.start.group
    let recent: [JobView] = views(from: start, to: time).compactMap { $0.job(run.start.job) }
    let hasToLeaveNode: Bool = !drains(of: allocation, by: time).isEmpty
    if excuses(.scaledAway, if: recent.contains { $0.count(of: group) <= run.start.index }) { return nil }
    if excuses(.forcedMove, if: shape.isOnEveryNode && hasToLeaveNode) { return nil }
    if let violation = stoppedInVain(run, allocation, at: decided) { return violation }

    // What has recovered too recently for the servers to know counts as down, and may be repaired.
    let heard: Milliseconds = wasCutOff(run.start.node, from: decided, to: decided) ? start : decided - cluster.latency
    if excuses(.notYetHeard, if: !run.servedThroughout(from: heard, to: time)) { return nil }

    // That belongs to the same step, for which the budget has been asked. The instance has not been available since.
    if shape.autoReverts, isRevertOfSlowTrial(run, at: time) { return nil }

    // What failed too recently for the servers to know counts as available. What they stopped does not.
    let others: [Run] = runs.filter { other in
      other !== run && other.start.job == run.start.job && other.start.group == group
        && other.served(from: start, to: time)
        && !wasStoppedByServers(other, by: time, decided: decided)
    }
    let available: Int = Set(others.map(\.start.allocation)).count

    // Its instance is not down while another copy serves.
    if others.contains(where: { instance(of: $0) == instance(of: run) && isRegular($0, at: time) }) { return nil }

    if available == 0, leavesExcludedNode(allocation, in: recent), !servedOnKeptNode(whenStopping: run, of: recent) {
      return Violation(.outage, at: time, "\(run) leaves its node before the new version serves on another")
    }

    // A simulation has judged the servers' orders against what they really knew. That leaves what a node does unasked.
    let lastSignal: Milliseconds = runs(of: run.start.allocation).compactMap(\.signalledAt).last { $0 < time } ?? 0
    let isAudited: Bool = auditedStops[run.start.allocation]?.contains { lastSignal <= $0 && $0 <= time } == true
    if !isAudited {
      let reliable = hasProvenItself(run, allocation, by: start) ? others.filter { !isOnTrial($0, at: time) } : others
      let remaining = Set(reliable.map(\.start.allocation)).count
      if let violation = exceededBudget(by: run, allocation, at: time, leaving: remaining, in: recent) {
        return violation
      }
    }

    // The quota has to hold for both copies together.
    let hasQuota: Bool = views(from: start, to: decided).allSatisfy { view in
      let used: Int = demand(in: view) { !$0.hasEnded && !$0.isStandby }
      return cluster.quota == 0 || used + shape.demand(of: group) <= cluster.quota
    }
    let isOnlyInstance: Bool = available == 0 && recent.allSatisfy { $0.count(of: group) == 1 }
    let followsVolume: Bool =
      shape.group(group).volume == .movable && !steps([.moveVolume], from: allocation.placedAfter, to: time).isEmpty
    if isOnlyInstance, shape.allowsOverlap(in: group), mustOverlap(allocation, stoppedAt: time),
      !excuses(.forcedMove, if: followsVolume),
      !excuses(.noRoomForOverlap, if: !hasQuota)
    {
      return Violation(.gapDespiteCanary, at: time, "\(run) is stopped before its replacement serves")
    }
    return nil
  }

  /// Whether a service's instance had its verdict by this time, and nothing has put that in doubt. Such an instance is given up
  /// only for others that have served for their `min_healthy_time`.
  private func hasProvenItself(_ run: Run, _ allocation: AllocationLife, by time: Milliseconds) -> Bool {
    guard shape(of: run).kind == .service, allocation.firstTime(\.isJudged) ?? Run.never <= time else { return false }

    let followsCrash = runs.contains {
      $0.start.job == run.start.job && $0.start.group == run.start.group && $0.start.index == run.start.index
        && $0.outcome == .crashed && $0.endedAt <= run.start.time
    }
    let isUpdatedInPlace = allocation.first.version != allocation.last.version
    return runs(of: run.start.allocation).first === run && !followsCrash && !isUpdatedInPlace
  }

  /// Whether `auto_revert` ends a turn with a new value, which began to serve too late for its `healthy_deadline`.
  private func isRevertOfSlowTrial(_ run: Run, at time: Milliseconds) -> Bool {
    let own = runs(of: run.start.allocation)
    guard let before = own.last(where: { $0.start.time < run.start.time }), before.start.value != run.start.value,
      own.first(where: { $0.start.time > run.start.time })?.start.value == before.start.value
    else { return false }

    return !run.served(for: JobShape.minHealthyTime + cluster.latency, by: time)
      && time >= run.start.time + JobShape.healthyDeadline - cluster.latency
  }

  /// Whether its allocation is too young to have served for its `min_healthy_time`.
  private func isOnTrial(_ run: Run, at time: Milliseconds) -> Bool {
    runs(of: run.start.allocation).first === run && time < run.start.time + JobShape.minHealthyTime
  }

  /// The budget as far as it can be seen from outside.
  private func exceededBudget(
    by run: Run, _ allocation: AllocationLife, at time: Milliseconds, leaving available: Int, in recent: [JobView]
  ) -> Violation? {
    let shape = shape(of: run)
    let group = run.start.group

    let placedCounts = recent.map { job in
      let live = job.live(of: group).filter { !excuses(.betweenViews, if: mayHaveLackedPlace($0, of: job, at: time)) }
      guard shape.isOnEveryNode else { return min(job.count(of: group), live.count { !$0.isCanary }) }
      return live.count { !excuses(.nodeWasDown, if: wasDownByItself($0, of: job, at: time)) }
    }
    if let placed = placedCounts.min(), available < placed - shape.maxParallel {
      let hasCrashed = runs.contains {
        $0.start.job == run.start.job && $0.start.group == group && $0.outcome == .crashed && $0.endedAt <= time
      }
      let text = "\(run) is stopped while only \(available) others of \(placed) serve"
      return Violation(
        shape.isOnEveryNode && hasCrashed ? .recoveryIgnored : .outage, at: time,
        text + circumstances(of: run, at: time))
    }

    // A count that was raised holds only once an update has reached the allocation.
    let counts = views(from: allocation.placedAfter, to: time).compactMap { $0.job(run.start.job)?.count(of: group) }
    guard available == 0, !shape.isOnEveryNode, let count = counts.min(), count > shape.maxParallel else { return nil }
    return Violation(.outage, at: time, "\(run) is the last of \(count) that serves" + circumstances(of: run, at: time))
  }

  /// What has left one node and come to another between two views may have fitted nowhere at a time between them.
  private func mayHaveLackedPlace(_ new: AllocationView, of job: JobView, at time: Milliseconds) -> Bool {
    guard let placedBy = allocation(new.id)?.placedBy, placedBy > time else { return false }

    return job.allocations(of: new.group).contains { old in
      guard old.index == new.index, old.node != new.node, let life = allocation(old.id) else { return false }
      return life.stoppedAt == placedBy && (old.clientStatus == "lost" || shape(of: job).isOnEveryNode)
    }
  }

  /// Whether a system job was stopped for its new constraints, although it had no quota or rack to hand over.
  private func leavesExcludedNode(_ old: AllocationLife, in recent: [JobView]) -> Bool {
    let own: JobShape = shape(revision: old.last.revision)
    guard own.kind == .system, own.distinct != .racks, cluster.quota == 0, let job = recent.last else { return false }

    let isStopped: Bool = job.allocations.contains { $0.id == old.first.id && $0.desiredStatus != "run" }
    let wasMovedOnRequest: Bool =
      wasTarget(old, of: [.moveAllocation], by: old.stoppedAt)
    let deciding: JobView = views(from: old.stoppedAt, to: old.stoppedAt).first?.job(job.id) ?? job
    return isStopped && !excuses(.restartRequested, if: wasMovedOnRequest)
      && ClusterShape.rack(of: old.first.node) == shape(of: deciding).avoidedRack
  }

  /// The only node that a system job keeps may begin a restart just after the stop of the others has been ordered.
  private func servedOnKeptNode(whenStopping run: Run, of recent: [JobView]) -> Bool {
    guard let ordered = auditedStops[run.start.allocation]?.last, let job = recent.last else { return false }

    return runs.contains {
      $0.start.job == run.start.job && $0.start.group == run.start.group && $0.served(from: ordered, to: ordered)
        && ClusterShape.rack(of: $0.start.node) != shape(of: job).avoidedRack
    }
  }

  private func isRegular(_ run: Run, at time: Milliseconds) -> Bool {
    run.served(from: time, to: time) && allocation(of: run)?.last.isCanary == false
  }

  /// Whether a drain stopped it, for a replacement that `distinct_property` would have let run beside it.
  private func mustOverlap(_ old: AllocationLife, stoppedAt time: Milliseconds) -> Bool {
    // A signal before the servers' stop is a restart in place.
    let nextView: Milliseconds = views(from: time, to: time).last?.time ?? time
    guard let stopped = old.firstTime({ $0.desiredStatus != "run" }), stopped <= nextView,
      views(from: stopped, to: stopped).contains(where: { $0.node(old.first.node)?.isDraining == true })
    else { return false }

    // A drain that began after the order did not cause the stop. An older audited order was a template's restart.
    let orders: [Milliseconds] = auditedStops[old.first.id] ?? []
    let ordered = orders.last { $0 >= stopped - cluster.latency } ?? time
    if drains(of: old, by: ordered).isEmpty { return false }
    if wasOvertaken(old, orderedToStopAt: ordered, signalledAt: time) { return false }

    let copies: [AllocationLife] = allocations.filter {
      $0 !== old && $0.job.id == old.job.id && $0.first.group == old.first.group && $0.first.index == old.first.index
        && $0.placedBy <= stopped
    }

    // Only `overlap = true` makes a drain wait for a node.
    let hasReplacement: Bool =
      copies.contains {
        let promoted: Milliseconds = $0.firstTime { !$0.isCanary } ?? Run.never
        return $0.first.createIndex > old.first.createIndex && promoted <= stopped && !$0.last.isStandby
          && $0.stoppedAt > stopped
      }
    let lacksNode = views(from: stopped - cluster.latency, to: stopped).contains { view in
      view.job(old.job.id).map { !fits(old.first.group, of: $0, in: view) || waitsForReservation($0, in: view) } ?? true
    }
    if excuses(.noRoomForOverlap, if: !hasReplacement && lacksNode && !shape(of: old.job).overlaps) { return false }

    guard let new = copies.last, shape(of: new.job).distinct == .racks else { return true }
    return !excuses(
      .noRoomForOverlap, if: ClusterShape.rack(of: new.first.node) == ClusterShape.rack(of: old.first.node))
  }

  /// Whether its replacement served at the order, and an update then stopped the replacement sooner. That stop is judged on its own.
  private func wasOvertaken(
    _ old: AllocationLife, orderedToStopAt ordered: Milliseconds, signalledAt time: Milliseconds
  ) -> Bool {
    runs.contains { run in
      guard let new = allocation(of: run), new !== old, new.job.id == old.job.id, new.first.group == old.first.group,
        new.first.index == old.first.index, !new.last.isCanary, new.first.createIndex > old.first.createIndex,
        run.signalledAt ?? Run.never <= time, let replacementOrdered = auditedStops[new.first.id]?.first,
        let job = views(from: replacementOrdered, to: replacementOrdered).last?.job(new.job.id)
      else { return false }

      let isUpdated = job.version > new.last.version
      return isUpdated && replacementOrdered >= ordered && run.served(from: ordered, to: ordered)
    }
  }

  /// A forced stop after `decided` is a failure that the servers could not foresee.
  private func wasStoppedByServers(_ run: Run, by time: Milliseconds, decided: Milliseconds) -> Bool {
    guard let signalled = stopTime(of: run), signalled <= time, deviceFaults(of: run, by: signalled).isEmpty else {
      return false
    }
    if signalled > decided - cluster.latency, let life = allocation(of: run), wasForcedToStop(life, at: signalled) {
      return false
    }
    return !steps([.shutDown], from: signalled, to: signalled).contains { $0.node == run.start.node }
  }

  /// Whether a system job has never served on a node, or has last stopped serving there without being told to.
  private func wasDownByItself(_ allocation: AllocationView, of job: JobView, at time: Milliseconds) -> Bool {
    let last = runs.last {
      $0.start.job == job.id && $0.start.group == allocation.group && $0.start.node == allocation.node
        && $0.served(from: 0, to: time)
    }
    guard let last else { return true }

    let end = min(last.signalledAt ?? time, time)
    return !last.served(from: end, to: end)
  }

  /// An update stops nothing for a standby that cannot start.
  private func stoppedInVain(_ run: Run, _ old: AllocationLife, at time: Milliseconds) -> Violation? {
    let isOnEveryNode: Bool = shape(of: run).isOnEveryNode
    let replacement: AllocationLife? = allocations.first { new in
      let isSameInstance: Bool = isOnEveryNode ? new.first.node == run.start.node : new.first.index == run.start.index
      guard new.job.id == old.job.id, new.first.group == run.start.group, isSameInstance, new.first.isStandby else {
        return false
      }
      return new.firstTime { !$0.isStandby }.map { abs($0 - time) <= cluster.latency } ?? false
    }

    switch replacement.map({ group(of: $0.first).flaw }) {
    case .missingProgram: return Violation(.stoppedForMissingProgram, at: time, "\(run) is stopped in vain")
    case .missingArtifact: return Violation(.stoppedForMissingArtifact, at: time, "\(run) is stopped in vain")
    default: return nil
    }
  }

  /// Whether an allocation did not serve when it was restarted for this run.
  private func wasDown(before trial: Run) -> Bool {
    guard let old = runs(of: trial.start.allocation).last(where: { $0.start.time < trial.start.time }) else {
      return false
    }

    let end = old.signalledAt ?? old.endedAt
    return old.outcome == .crashed || !old.served(from: end, to: end)
  }

  /// Whether an allocation had served only for a moment when it was restarted for this run.
  private func hadJustComeUp(before trial: Run) -> Bool {
    guard let old = runs(of: trial.start.allocation).last(where: { $0.start.time < trial.start.time }),
      let end = old.signalledAt
    else { return false }

    return !old.servedThroughout(from: end - cluster.latency, to: end)
  }

  /// Once an instance has returned from a bad value to a good one, no other of its group gets the bad one, as long
  /// as its own value works.
  private func haltedValue(_ run: Run) -> Violation? {
    let time: Milliseconds = run.start.time
    guard let value = run.start.value, !isValid(value, at: time), shape(of: run).autoReverts else { return nil }

    // A newer value ends a halt.
    guard views(from: time, to: time).contains(where: { $0.value == value }) else { return nil }

    let before: Run? = runs(of: run.start.allocation).last { $0.start.time < time }
    if let before,
      excuses(
        .oldValueFails,
        if: before.outcome == .crashed || !before.served(from: before.signalledAt ?? before.endedAt, to: time))
    {
      return nil
    }

    let isHalted: Bool = runs.contains { tried in
      guard tried.start.job == run.start.job, tried.start.group == run.start.group, tried.start.value == value else {
        return false
      }
      // A try that a power cut or a shutdown has ended has no verdict.
      guard tried.outcome == .crashed || tried.signalledAt != nil,
        !excuses(
          .hostShutdown,
          if: steps([.shutDown], from: tried.endedAt, to: tried.endedAt).contains(where: { $0.node == tried.start.node }
          ))
      else { return false }

      // An instance that was already down says nothing about a value.
      if excuses(.oldValueFails, if: wasDown(before: tried)) { return false }
      if excuses(.notYetHeard, if: hadJustComeUp(before: tried)) { return false }

      // The servers had not heard of the failure when they gave the turn.
      let lastChance: Milliseconds = (before?.signalledAt ?? time) - cluster.latency
      if excuses(
        .notYetHeard, if: [tried.endedAt, lastChance].allSatisfy({ wasCutOff(tried.start.node, from: $0, to: $0) }))
      {
        return false
      }

      // `job stop` ends a halt.
      let wasStopped: Bool = steps([.stop, .purge], from: tried.start.time, to: time).contains {
        $0.job == run.start.job
      }
      if excuses(.jobStopped, if: wasStopped) || isValid(value, at: tried.start.time)
        || wasRestored(from: tried.start.time, to: time)
      {
        return false
      }
      return runs(of: tried.start.allocation).contains {
        $0.start.time >= tried.endedAt && $0.served(from: tried.endedAt, to: time - cluster.latency)
          && isValid($0.start.value ?? value, at: time)
      }
    }
    return isHalted ? Violation(.haltedValueUsed, at: time, "\(run) gets the value that halted the rollout") : nil
  }
}
