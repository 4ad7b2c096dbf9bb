import Isolation
import Linux

// What follows when the kernel kills a process of a task for want of memory: the agent is told, or the whole task is ended.
extension SupervisorServer {
  /// The kernel reports before it kills, and a first process that was killed takes a moment to end.
  private static let settlingMilliseconds: Int64 = 500

  /// Asks to be told, once, when a task is at its memory limit.
  func watchMemory(of task: SupervisedTask) {
    guard task.memoryEvents == nil, task.record.spec.sandbox.limits.memoryBytes != nil else { return }
    do {
      guard let events = try cgroups.outOfMemoryEvents(task.record.cgroup) else { return }
      let file: OpenFile = OpenFile(events)
      task.memoryToken = try watch(file.descriptor.number, [cgroups.memoryEventInterest, .oneShot], .memory(task))
      task.memoryEvents = file
    } catch {
      // It may have ended already. Else only its first process' end is noticed.
      log("task \(task.id): \(error), ignoring")
    }
  }

  /// For an adopted task: what was killed earlier is not the cause of its end.
  func resumeMemoryWatch(of task: SupervisedTask) {
    watchMemory(of: task)
    task.oomKills = cgroups.oomKills(task.record.cgroup)
    announceMemoryKills(of: task)
  }

  func unwatchMemory(of task: SupervisedTask) {
    if let events = task.memoryEvents { unwatch(events.descriptor.number, token: task.memoryToken) }
    task.memoryEvents = nil
  }

  /// Called when the kernel has reported, and from `progress` until things have settled.
  func checkMemoryKills(of task: SupervisedTask) {
    guard case .running = task.phase else { return }
    let now: Int64 = Clock.monotonicNanoseconds
    if task.outOfMemorySince == nil { task.outOfMemorySince = now }
    let remaining: Int64 = Self.settlingMilliseconds - (now - (task.outOfMemorySince ?? now)) / 1_000_000
    let killsAll: Bool = task.record.spec.sandbox.limits.oomKillsAll
    if remaining <= 0 {
      // Before the count is read, so that no kill falls in between.
      task.outOfMemorySince = nil
      unwatchMemory(of: task)
      watchMemory(of: task)
      logFailure(of: "task \(task.id): raise its memory.high") {
        try (cgroups as? CgroupV2)?.raiseThrottlingThreshold(of: task.record.cgroup)
      }
    }
    let isNew: Bool = task.noteMemoryKills(cgroups.oomKills(task.record.cgroup))
    if isNew, killsAll {
      log("task \(task.id): a process was killed for want of memory: ending the others")
      killOnce(task)
    } else if remaining > 0 {
      wake(inMilliseconds: killsAll ? 10 : remaining)
    } else {
      announceMemoryKills(of: task)
    }
  }

  /// Tells the agent of kills that the task has survived. The event is usage that nobody has asked for.
  func announceMemoryKills(of task: SupervisedTask) {
    guard task.oomKills > task.announcedOOMKills else { return }
    task.announcedOOMKills = task.oomKills
    var usage: CgroupStatistics = CgroupStatistics()
    usage.oomKills = task.oomKills
    broadcast(.usage([TaskUsage(id: task.id, usage: usage)]))
  }
}

extension SupervisedTask {
  /// A task that fails within this time after it lost a process is taken to have failed because of that.
  private static let consequenceNanoseconds: Int64 = 5_000_000_000

  /// Takes the kernel's count, and returns whether it has grown.
  @discardableResult func noteMemoryKills(_ count: UInt64) -> Bool {
    guard count > oomKills else { return false }
    (oomKills, lastOOMKillAt) = (count, Clock.monotonicNanoseconds)
    return true
  }

  /// Whether the task was to end with its first lost process, and exited with 0 before it could be killed. It counts as killed.
  func hasOutrunMemoryKill(_ status: WaitStatus?) -> Bool {
    record.spec.sandbox.limits.oomKillsAll && oomKills > 0 && status?.exitCode == 0
  }

  func hasEndedForMemory(_ status: WaitStatus?) -> Bool {
    guard let lastOOMKillAt, status?.exitCode != 0, case .ending(_, let since) = phase else { return false }
    return since - lastOOMKillAt < Self.consequenceNanoseconds
  }
}
