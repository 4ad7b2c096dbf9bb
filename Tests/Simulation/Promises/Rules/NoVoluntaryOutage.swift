/// Promise 6.
extension ClusterHistory {
  var outages: [Violation] { runs.compactMap(outage) + runs.compactMap(haltedValue) }

  private func outage(_ run: Run) -> Violation? {
    let shape: JobShape = shape(of: run)
    guard let time = run.signalledAt, run.served(from: time, to: time), let allocation = allocation(of: run),
      !allocation.last.isCanary, !wasForcedToStop(allocation, at: time)
    else { return nil }

    // The decision may be much older than the signal.
    let decided: Milliseconds = min(allocation.stoppedAt, time)
    let start: Milliseconds = horizon(at: decided)
    let group: Int = run.start.group
    let recent: [JobView] = views(from: start, to: time).compactMap { $0.job(run.start.job) }
    let hasToLeaveNode: Bool = !drains(of: allocation, by: time).isEmpty
    guard recent.allSatisfy({ $0.count(of: group) > run.start.index }), !(shape.isOnEveryNode && hasToLeaveNode) else {
      return nil
    }

    if let violation = stoppedInVain(run, allocation, at: decided) { return violation }

    // What has recovered too recently for the servers to know counts as down, and may be repaired.
    let heard: Milliseconds = wasCutOff(run.start.node, from: decided, to: decided) ? start : decided - cluster.latency
    guard run.servedThroughout(from: heard, to: time) else { return nil }

    // What failed too recently for the servers to know counts as available. What they stopped does not.
    let others: [Run] = runs.filter { other in
      other !== run && other.start.job == run.start.job && other.start.group == group
        && other.served(from: start, to: time)
        && !wasStoppedByServers(other, by: time, decided: decided)
    }
    let available: Int = Set(others.map(\.start.allocation)).count

    // Its instance is not down while another copy serves.
    if others.contains(where: { instance(of: $0) == instance(of: run) && isRegular($0, at: time) }) { return nil }

    if available == 0, leavesExcludedNode(allocation, in: recent) {
      return Violation(.outage, at: time, "\(run) leaves its node before the new version serves on another")
    }

    let placed: Int =
      recent.map { job in
        let live: [AllocationView] = job.live(of: group).filter { !mayHaveLackedPlace($0, of: job, at: time) }
        return shape.isOnEveryNode
          ? live.count { !isOnBadNode($0, of: job, at: time) } : min(job.count(of: group), live.count { !$0.isCanary })
      }.min() ?? 0

    if available < placed - shape.maxParallel {
      return Violation(
        .outage, at: time,
        "\(run) is stopped while only \(available) others of \(placed) serve" + circumstances(of: run, at: time))
    }

    // A count that was raised holds only once an update has reached the allocation.
    let counts: [Int] = views(from: allocation.placedAfter, to: time).compactMap {
      $0.job(run.start.job)?.count(of: group)
    }
    if available == 0, !shape.isOnEveryNode, let count = counts.min(), count > shape.maxParallel {
      return Violation(
        .outage, at: time, "\(run) is the last of \(count) that serves" + circumstances(of: run, at: time))
    }

    // The quota has to hold for both copies together.
    let hasQuota: Bool = views(from: start, to: decided).allSatisfy { view in
      let used: Int = demand(in: view) { !$0.hasEnded && !$0.isStandby }
      return cluster.quota == 0 || used + shape.demand(of: group) <= cluster.quota
    }
    if mustOverlap(allocation, stoppedAt: time), shape.allowsOverlap(in: group), hasQuota, available == 0, placed == 1 {
      return Violation(.gapDespiteCanary, at: time, "\(run) is stopped before its replacement serves")
    }
    return nil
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
    return isStopped && !wasMovedOnRequest && ClusterShape.rack(of: old.first.node) == shape(of: deciding).avoidedRack
  }

  private func isRegular(_ run: Run, at time: Milliseconds) -> Bool {
    run.served(from: time, to: time) && allocation(of: run)?.last.isCanary == false
  }

  /// Whether a drain stopped it, for a replacement that `distinct_property` would have let run beside it.
  private func mustOverlap(_ old: AllocationLife, stoppedAt time: Milliseconds) -> Bool {
    // A signal before the servers' stop is a restart in place.
    let nextView: Milliseconds = views(from: time, to: time).last?.time ?? time
    guard let stopped = old.firstTime({ $0.desiredStatus != "run" }), stopped <= nextView,
      views(from: stopped, to: stopped).contains(where: { $0.node(old.first.node)?.isDraining == true }),
      !drains(of: old, by: time).isEmpty
    else { return false }

    let new: AllocationLife? = allocations.last {
      $0 !== old && $0.job.id == old.job.id && $0.first.group == old.first.group && $0.first.index == old.first.index
        && $0.placedBy <= stopped
    }
    guard let new, shape(of: new.job).distinct == .racks else { return true }
    return ClusterShape.rack(of: new.first.node) != ClusterShape.rack(of: old.first.node)
  }

  /// A forced stop after `decided` is a failure that the servers could not foresee.
  private func wasStoppedByServers(_ run: Run, by time: Milliseconds, decided: Milliseconds) -> Bool {
    guard let signalled = run.signalledAt, signalled <= time, deviceFaults(of: run, by: signalled).isEmpty else {
      return false
    }
    if signalled > decided - cluster.latency, let life = allocation(of: run), wasForcedToStop(life, at: signalled) {
      return false
    }
    return !steps([.shutDown], from: signalled, to: signalled).contains { $0.node == run.start.node }
  }

  /// A system job does not wait for a node on which it was failing before the deployment that is running.
  private func isOnBadNode(_ allocation: AllocationView, of job: JobView, at time: Milliseconds) -> Bool {
    let isDeployed: Bool = allocation.version == job.version && job.deployment?.status == "running"
    let judged: AllocationLife? = allocations.last { other in
      other.job.id == job.id && other.first.group == allocation.group && other.first.node == allocation.node
        && other.placedBy <= time
        && (!runs(of: other.first.id).isEmpty || other.last.clientStatus == "failed" && !other.last.isStandby)
        && (!isDeployed || other.first.version != job.version)
    }
    guard let judged else { return false }

    let own: [Run] = runs(of: judged.first.id).filter { $0.start.time <= time }
    let hasCrashed: Bool = own.contains { $0.outcome == .crashed && $0.endedAt <= time }
    // One that has missed its `healthy_deadline` keeps that verdict, and counts only while it serves.
    let deadline: Milliseconds = min(time, (own.first?.start.time ?? time) + JobShape.healthyDeadline)
    let hasWorked: Bool = own.contains {
      $0.served(for: JobShape.minHealthyTime, by: deadline) || $0.served(from: time, to: time)
    }
    let end: Milliseconds = min(judged.stoppedAt, time)
    let wasLongSick: Bool = !own.contains { $0.served(from: end - JobShape.healthyDeadline, to: end) }
    return hasCrashed || !hasWorked || wasLongSick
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

  /// Once an instance has returned from a bad value to a good one, no other of its group gets the bad one, as long
  /// as its own value works.
  private func haltedValue(_ run: Run) -> Violation? {
    let time: Milliseconds = run.start.time
    guard let value = run.start.value, !isValid(value, at: time), shape(of: run).autoReverts else { return nil }

    // A newer value ends a halt.
    guard views(from: time, to: time).contains(where: { $0.value == value }) else { return nil }

    let before: Run? = runs(of: run.start.allocation).last { $0.start.time < time }
    if let before, before.outcome == .crashed || !before.served(from: before.signalledAt ?? before.endedAt, to: time) {
      return nil
    }

    let isHalted: Bool = runs.contains { tried in
      guard tried.start.job == run.start.job, tried.start.group == run.start.group, tried.start.value == value else {
        return false
      }
      // A try that a power cut or a shutdown has ended has no verdict.
      guard tried.outcome == .crashed || tried.signalledAt != nil,
        !steps([.shutDown], from: tried.endedAt, to: tried.endedAt).contains(where: { $0.node == tried.start.node })
      else { return false }

      // The servers had not heard of the failure when they gave the turn.
      let lastChance: Milliseconds = (before?.signalledAt ?? time) - cluster.latency
      if [tried.endedAt, lastChance].allSatisfy({ wasCutOff(tried.start.node, from: $0, to: $0) }) { return false }

      // `job stop` ends a halt.
      let wasStopped: Bool = steps([.stop, .purge], from: tried.start.time, to: time).contains {
        $0.job == run.start.job
      }
      if wasStopped || isValid(value, at: tried.start.time) || wasRestored(from: tried.start.time, to: time) {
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
