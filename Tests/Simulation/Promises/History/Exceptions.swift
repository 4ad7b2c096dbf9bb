/// The facts that excuse a promise. Each is about one node, job or allocation, and one time.
extension ClusterHistory {
  static let nodeFaults: [Action] = [.killAgent, .cutPower, .cutNetwork, .retire]
  static let serverFaults: [Action] = [.killLeader, .pauseLeader, .killServers]

  /// Every exception to a rule goes through here, so that it has a name and is counted.
  func excuses(_ excuse: Excuse, if applies: Bool) -> Bool {
    if applies { usedExcuses.insert(excuse) }
    return applies
  }

  /// The steps that were under way at some moment of this time.
  func steps(_ actions: [Action], from start: Milliseconds, to end: Milliseconds) -> [Step] {
    steps.filter { $0.time <= end && $0.until >= start && actions.contains($0.action) }
  }

  func wasRestored(from start: Milliseconds, to end: Milliseconds) -> Bool {
    excuses(.snapshotRestored, if: !steps([.restoreSnapshot], from: start, to: end).isEmpty)
  }

  /// Whether the wall clock of the servers, or of this node, was wrong.
  func wasClockWrong(on node: Int, from start: Milliseconds, to end: Milliseconds) -> Bool {
    excuses(.wrongClock, if: steps([.stepClock], from: start, to: end).contains { $0.node == nil || $0.node == node })
  }

  /// Whether a node and the servers could not talk at some moment of this time.
  func wasCutOff(_ node: Int, from start: Milliseconds, to end: Milliseconds) -> Bool {
    steps(Self.nodeFaults + Self.serverFaults + [.delayReports], from: start - cluster.latency, to: end)
      .contains { $0.node == nil || $0.node == node }
  }

  /// Whether a node was cut off for so long that the servers noticed.
  func wasLost(_ node: Int, from start: Milliseconds, to end: Milliseconds) -> Bool {
    guard wasCutOff(node, from: start, to: end) else { return false }

    // It may have been down between two views.
    let isLong: Bool = steps(Self.nodeFaults, from: start - cluster.latency, to: end).contains {
      $0.node == node && min($0.until, end) - $0.time > cluster.heartbeat / 2
    }
    return isLong || views(from: start, to: end).contains { $0.node(node)?.isReady != true }
  }

  /// The servers must know at `time` what happened before this. A new leader, and a restored one, begin to listen anew.
  func horizon(at time: Milliseconds) -> Milliseconds {
    let delay: Milliseconds = cluster.heartbeat + cluster.latency
    var horizon: Milliseconds = time - delay
    while let fault = steps(Self.serverFaults + [.restoreSnapshot], from: horizon, to: time).map(\.time).min(),
      fault - delay < horizon
    {
      horizon = fault - delay
    }
    return horizon
  }

  func drains(of allocation: AllocationLife, by time: Milliseconds) -> [Step] {
    steps([.drain], from: allocation.placedAfter, to: time).filter { $0.node == allocation.first.node }
  }

  /// Whether a drain may have asked for this stop: no cancellation has reached the node before.
  func wasDrained(_ allocation: AllocationLife, at time: Milliseconds) -> Bool {
    let recent = horizon(at: min(allocation.stoppedAt, time))

    return drains(of: allocation, by: time).contains { drain in
      !steps([.makeEligible], from: drain.until, to: recent).contains { cancel in
        cancel.node == drain.node && cancel.time > drain.until
          && !wasCutOff(allocation.first.node, from: cancel.time, to: time) && !wasRestored(from: cancel.time, to: time)
      }
    }
  }

  /// When a run was told to stop, or was killed without a signal on a node that kept its power. Nil if neither happened.
  func stopTime(of run: Run) -> Milliseconds? {
    guard run.signalledAt == nil, run.outcome == .killed else { return run.signalledAt }

    let time = run.endedAt
    let lostPower = steps([.cutPower, .retire, .shutDown], from: time, to: time + cluster.latency)
    return lostPower.contains { $0.node == run.start.node } ? nil : time
  }

  /// Whether the job of an allocation was given one of these commands while the allocation existed.
  func wasCommanded(_ actions: [Action], _ allocation: AllocationLife, by time: Milliseconds) -> Bool {
    steps(actions, from: allocation.placedAfter, to: time).contains { $0.job == allocation.job.id }
  }

  func deviceFaults(of run: Run, by time: Milliseconds) -> [Step] {
    steps([.breakDevice], from: run.start.time, to: time).filter {
      $0.node == run.start.node && run.start.devices.contains(ClusterShape.gpu($0.amount))
    }
  }

  /// The time of the first view that can show what happened at `time`.
  func nextView(after time: Milliseconds) -> Milliseconds { views.first { $0.time > time }?.time ?? time }

  /// Whether an allocation had to stop at this time, whatever else was down.
  func wasForcedToStop(_ allocation: AllocationLife, at time: Milliseconds) -> Bool {
    let node = allocation.first.node
    let recent = horizon(at: min(allocation.stoppedAt, time))
    let records = views(from: recent, to: time).map { view in
      view.job(allocation.job.id)?.allocations.first { $0.id == allocation.first.id }
    }

    func isNamed(by command: Action, since start: Milliseconds) -> Bool {
      steps([command], from: start, to: time).contains { $0.allocation == allocation.first.id }
    }

    let isEvicted = allocation.firstTime { $0.desiredStatus == "evict" } ?? Run.never <= nextView(after: time)
    let isGivenUp = allocation.firstTime { $0.clientStatus == "lost" } ?? Run.never <= nextView(after: time)
    let isDisconnected = records.contains { $0?.clientStatus == "unknown" }
    let stopsWithoutServers = shape(revision: allocation.first.revision).disconnect == .stopOnClient
    let lastRun = runs(of: allocation.first.id).last { $0.start.time <= time }
    // A node that was cut off hears only later that a restore has forgotten its allocation.
    let isForgotten = records.last == .some(nil)

    return excuses(.forcedMove, if: isPastDrainDeadline(allocation, at: time) || isNamed(by: .stopAllocation, since: 0))
      || excuses(.preempted, if: isEvicted)
      || excuses(.restartRequested, if: isNamed(by: .restartAllocation, since: recent))
      || excuses(.jobStopped, if: wasCommanded([.stop, .purge], allocation, by: time))
      || excuses(.hostFailed, if: lastRun.map { !deviceFaults(of: $0, by: time).isEmpty } ?? false)
      || excuses(.hostFailed, if: steps([.shutDown], from: time, to: time).contains { $0.node == node })
      || excuses(.nodeLost, if: (isGivenUp || isDisconnected) && wasNodeSilent(allocation, by: time))
      || excuses(.nodeLost, if: wasLost(node, from: time - cluster.latency, to: time))
      || excuses(.nodeLost, if: stopsWithoutServers && wasCutOff(node, from: time, to: time))
      || wasRestored(from: isForgotten ? allocation.placedAfter : recent, to: time)
  }

  /// The API's word that an allocation is lost or unknown counts only if something has kept its node from being heard.
  private func wasNodeSilent(_ allocation: AllocationLife, by time: Milliseconds) -> Bool {
    guard let noticed = allocation.firstTime({ ["lost", "unknown"].contains($0.clientStatus) }) else { return false }

    let node = allocation.first.node
    let start = horizon(at: noticed)
    let end = max(noticed, time)
    return wasCutOff(node, from: start, to: end) || wasClockWrong(on: node, from: start, to: end)
      || wasRestored(from: start, to: end)
  }

  private func isPastDrainDeadline(_ allocation: AllocationLife, at time: Milliseconds) -> Bool {
    drains(of: allocation, by: time).contains { drain in
      let deadline = drain.time + drain.amount
      let cancel = steps([.makeEligible], from: drain.time, to: deadline - cluster.latency).first { cancel in
        cancel.node == drain.node && cancel.time > drain.until && !wasRestored(from: cancel.time, to: time)
      }

      let end = min(cancel.map { $0.until + cluster.latency } ?? time, time)
      return deadline <= time && cancel == nil || wasClockWrong(on: allocation.first.node, from: drain.time, to: end)
    }
  }
}
