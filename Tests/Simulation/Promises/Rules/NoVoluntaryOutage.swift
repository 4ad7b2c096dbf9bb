/// Property 2, as far as it can be seen from outside.
extension ClusterHistory {
  func outage(_ run: Run) -> Violation? {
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

    // A simulation has judged the servers' orders against what they really knew. That leaves what a node does unasked.
    let lastSignal = runs(of: run.start.allocation).compactMap(\.signalledAt).last { $0 < time } ?? 0
    if auditedStops[run.start.allocation]?.contains(where: { lastSignal <= $0 && $0 <= time }) == true { return nil }
    if excuses(.forcedMove, if: shape.isOnEveryNode && hasToLeaveNode) { return nil }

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

    // Its instance is not down while another copy serves.
    if others.contains(where: { instance(of: $0) == instance(of: run) && isRegular($0, at: time) }) { return nil }

    return exceededBudget(by: run, allocation, at: time, leaving: Set(others.map(\.start.allocation)).count, in: recent)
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

  private func exceededBudget(
    by run: Run, _ allocation: AllocationLife, at time: Milliseconds, leaving available: Int, in recent: [JobView]
  ) -> Violation? {
    let shape = shape(of: run)
    let group = run.start.group

    let placedCounts = recent.map { job in
      let live = job.live(of: group).filter { !excuses(.momentary, if: mayHaveLackedPlace($0, of: job, at: time)) }
      guard shape.isOnEveryNode else { return min(job.count(of: group), live.count { !$0.isCanary }) }
      return live.count { !excuses(.nodeWasDown, if: wasDownByItself($0, of: job, at: time)) }
    }
    if let placed = placedCounts.min(), available < placed - shape.maxParallel {
      return Violation(.outage, at: time, "\(run) is stopped while only \(available) others of \(placed) serve")
    }

    // A count that was raised holds only once an update has reached the allocation.
    let counts = views(from: allocation.placedAfter, to: time).compactMap { $0.job(run.start.job)?.count(of: group) }
    guard available == 0, !shape.isOnEveryNode, let count = counts.min(), count > shape.maxParallel else { return nil }
    return Violation(.outage, at: time, "\(run) is the last of \(count) that serves")
  }

  /// What has left one node and come to another between two views may have fitted nowhere at a time between them.
  private func mayHaveLackedPlace(_ new: AllocationView, of job: JobView, at time: Milliseconds) -> Bool {
    guard let placedBy = allocation(new.id)?.placedBy, placedBy > time else { return false }

    return job.allocations(of: new.group).contains { old in
      guard old.index == new.index, old.node != new.node, let life = allocation(old.id) else { return false }
      return life.stoppedAt == placedBy && (old.clientStatus == "lost" || shape(of: job).isOnEveryNode)
    }
  }

  private func isRegular(_ run: Run, at time: Milliseconds) -> Bool {
    run.served(from: time, to: time) && allocation(of: run)?.last.isCanary == false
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
}
