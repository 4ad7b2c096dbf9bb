import Isolation
import Linux

// systemd stops the supervisor's scope after the agent, which has stopped the tasks by then. If no agent ran, the supervisor
// stops them itself. Either way it exits last, when all output is in the log files.
extension SupervisorServer {
  private static let shutdownPollMilliseconds: Int64 = 20

  /// Signals the tasks whose turn has come, and kills those whose time is over.
  func continueShutdown() {
    let alive: [SupervisedTask] = tasks.values.filter { if case .ended = $0.phase { false } else { true } }
    if alive.isEmpty { return finishShutdown() }

    let now: Int64 = Clock.monotonicNanoseconds
    let lowestRanks: [String: UInt32] = .init(alive.map { ($0.stop.group, $0.stop.rank) }, uniquingKeysWith: min)
    for task in alive where task.stop.rank == lowestRanks[task.stop.group] && !task.isKillAsked {
      guard case .running = task.phase else { continue }
      if let since = task.interruptedAt {
        if now - since >= task.stop.timeoutNanoseconds { killOnce(task) }
      } else {
        task.interruptedAt = now
        // ESRCH: it has just ended.
        try? task.process?.handle.signal(task.stop.signal)
      }
    }
    wake(inMilliseconds: Self.shutdownPollMilliseconds)
  }

  private func finishShutdown() {
    // Helpers such as the DNS standby ignore the scope's signal, and systemd would wait for them.
    logFailure(of: "stop the other processes of the scope") {
      let own: Int32 = try Proc.ownPID()
      for pid in try cgroups.processes("\(cgroupName)/supervisor") where pid != own {
        try? ProcessHandle.open(pid: pid).signal(StopPolicy.terminationSignal)
      }
    }
    endInOrder()
  }

  /// Ends the loop when no task is left that a shutdown could interrupt.
  func endInOrder() {
    if !tasks.isEmpty { logFailure(of: "keep the results of tasks for the next boot", runtime.end.noteOrderlyEnd) }
    isStopping = true
  }
}

extension SupervisedTask {
  fileprivate var stop: StopPolicy { record.spec.stop ?? .standard }
}
