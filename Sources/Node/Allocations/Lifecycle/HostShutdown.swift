internal import Codec
internal import Model

// When the host shuts down, tasks are stopped as for `job stop`, but their allocation does not end. Each task is left waiting for
// its restart, which the agent of the next boot carries out.

extension AllocationMachine {
  /// A task's place in the order of stopping: the leader, then all but the sidecars, then those.
  package func stopRank(of name: String) -> Int {
    if members[name]?.isLeader == true { return 0 }
    return members[name]?.stage.isSidecar == true ? 2 : 1
  }

  package var mayHaveProcesses: Bool { members.values.contains(where: \.machine.mayHaveProcess) }

  /// Whether its services are going away, for good or until the next boot.
  package var isLeaving: Bool { stopAsked || isHostStopping }

  /// The running tasks for which no task of a lower rank is left.
  var tasksToInterrupt: [String] {
    let alive: [String] = order.filter { members[$0]?.machine.mayHaveProcess == true }
    let lowest: Int? = alive.map(stopRank).min()
    return alive.filter { stopRank(of: $0) == lowest && members[$0]?.machine.phase == .running }
  }
}

extension TaskMachine {
  /// Keeps the task from starting again under this agent. A process that runs is left to `Input.interrupt`.
  mutating func beginHostShutdown(_ now: Moment) -> [Effect] {
    isHostStopping = true
    if killAsked { return [] }

    if mayHaveProcess { emit(.hostShutdown(at: now.wall)) }
    return phase == .settingUp ? [.cancelSetUp] + waitForBoot() : []
  }

  mutating func waitForBoot() -> [Effect] {
    phase = .backingOff
    backOffDelay = .zero
    return [.cancelTimers]
  }
}

extension TaskEvent {
  static let hostShutdownReason: String = "The host is shutting down"

  fileprivate static func hostShutdown(at time: Timestamp) -> TaskEvent {
    TaskEvent(
      "Host Shutdown", time: time.nanoseconds, message: hostShutdownReason, details: ["message": hostShutdownReason])
  }
}
