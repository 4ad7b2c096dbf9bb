/// The facts that excuse a promise. Each is about one node, job or allocation, and one time.
extension ClusterHistory {
  static let nodeFaults: [Action] = [.killAgent, .cutPower, .cutNetwork, .retire]
  static let serverFaults: [Action] = [.killLeader, .pauseLeader, .killServers]

  /// The steps that were under way at some moment of this time.
  func steps(_ actions: [Action], from start: Milliseconds, to end: Milliseconds) -> [Step] {
    steps.filter { $0.time <= end && $0.until >= start && actions.contains($0.action) }
  }

  func wasRestored(from start: Milliseconds, to end: Milliseconds) -> Bool {
    !steps([.restoreSnapshot], from: start, to: end).isEmpty
  }

  /// Whether the wall clock of the servers, or of this node, was wrong.
  func wasClockWrong(on node: Int, from start: Milliseconds, to end: Milliseconds) -> Bool {
    steps([.stepClock], from: start, to: end).contains { $0.node == nil || $0.node == node }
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

  /// Whether an operator named this allocation in one of these commands.
  func wasTarget(_ allocation: AllocationLife, of actions: [Action], by time: Milliseconds) -> Bool {
    steps(actions, from: 0, to: time).contains { $0.allocation == allocation.first.id }
  }

  func drains(of allocation: AllocationLife, by time: Milliseconds) -> [Step] {
    steps([.drain], from: allocation.placedAfter, to: time).filter { $0.node == allocation.first.node }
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

  /// Whether an allocation had to stop at once, whatever else was down.
  func wasForcedToStop(_ allocation: AllocationLife, at time: Milliseconds) -> Bool {
    let node: Int = allocation.first.node
    let isPastDeadline: Bool = drains(of: allocation, by: time).contains {
      $0.time + $0.amount <= time || wasClockWrong(on: node, from: $0.time, to: time)
    }
    let stopsWithoutServers: Bool = shape(revision: allocation.first.revision).disconnect == .stopOnClient

    return isPastDeadline
      || allocation.wasEver { $0.desiredStatus == "evict" || $0.clientStatus == "lost" || $0.clientStatus == "unknown" }
      || wasTarget(allocation, of: [.stopAllocation, .restartAllocation], by: time)
      || wasCommanded([.stop, .purge], allocation, by: time)
      || runs(of: allocation.first.id).contains { !deviceFaults(of: $0, by: time).isEmpty }
      || steps([.shutDown], from: time, to: time).contains { $0.node == node }
      || wasLost(node, from: time - cluster.latency, to: time)
      || stopsWithoutServers && wasCutOff(node, from: time, to: time)
      || wasRestored(from: allocation.placedAfter, to: time)
  }
}
