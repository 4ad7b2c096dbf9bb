import Isolation
import Linux

// A supervisor outlives its agent, but not for ever: one whose agent does not come back (its data directory was deleted, the
// machine does other things now) ends by itself. It costs the next agent nothing: that one starts another.
extension SupervisorServer {
  /// Nobody is connected, and no task runs or is about to end. Ended tasks that nobody has acknowledged are in the runtime
  /// directory, where the next supervisor finds them.
  private var isNeeded: Bool {
    !clients.isEmpty || tasks.values.contains { task in if case .ended = task.phase { false } else { true } }
  }

  /// When this process may end; nil while it is needed.
  func idleDeadline(_ now: Int64) -> Int64? {
    guard !isNeeded else {
      idleSince = nil
      return nil
    }
    let since = idleSince ?? now
    idleSince = since
    return since + idleLimitNanoseconds
  }

  /// Ends the loop, unless an agent has come at the last moment. One that comes later still finds no answer here, and its
  /// launcher starts another supervisor when the lock is free.
  func endUnlessNeeded() {
    acceptClients()
    guard !isNeeded else { return }
    log("no agent and no task for \(idleLimitNanoseconds / 1_000_000) ms: ending")
    endInOrder()
  }

  /// Removes the socket and the control groups, this process's own included, while the lock keeps the next supervisor out.
  func removeOwnTraces() {
    do {
      try Files.remove(runtime.socketPath)
      let isScope: Bool = CgroupPath.isScope(cgroupName)
      // systemd removes a scope when its last process has ended, but on v1 only from the hierarchies that it manages.
      if isScope, cgroups.clonesIntoGroup { return }
      try cgroups.leave()
      for group in ["\(cgroupName)/task", "\(cgroupName)/supervisor", cgroupName] { try cgroups.remove(group) }
      if !isScope { try ServiceEscape.removeGroups(cgroupName) }
    } catch {
      log("clean up: \(error), ignoring")
    }
  }
}
