import Isolation
import Linux

// From the end of a task's first process to the moment when nothing of it is left.
extension SupervisorServer {
  /// The first process has ended, or an adopted one's status may have become available.
  func processEnded(_ task: SupervisedTask) {
    // Reports that came before the end decide whether this was a task at all.
    readReports(of: task)
    closeReport(of: task)
    if task.failure == nil { becameRunning(task) }
    guard let process = task.process else { return }
    var status = task.directory.readStatus()
    var isReaped = false
    do {
      let waited = try process.handle.reap()
      isReaped = waited != nil
      status = status ?? waited
    } catch {
      // ECHILD: a keeper's child, or adopted from a supervisor that died.
      isReaped = true
      status = status ?? statusOfAdopted(task, process)
    }
    guard isReaped else { return }
    unwatch(process.handle.descriptor.number, token: task.processToken)
    // Between zombie and reaped there may be a moment without an answer: `progress` asks again for a while.
    if status != nil { task.process = nil }
    task.phase = .ending(status, since: Clock.monotonicNanoseconds)
    progress(task)
  }

  /// The status of a process that is no child of ours: its new parent has waited for it, or has not yet.
  private func statusOfAdopted(_ task: SupervisedTask, _ process: OpenProcess) -> WaitStatus? {
    if let status = Proc.zombieStatus(pid: task.record.pid, startTime: task.record.startTime) { return status }
    // Kernels before 6.15 cannot tell.
    return (try? process.handle.statusOfStranger()) ?? nil
  }

  /// Kills what is left, waits until the cgroup is empty and the output is written, removes the cgroup, tells.
  func progress(_ task: SupervisedTask) {
    if case .running = task.phase, task.isKillAsked {
      killOnce(task)
      return
    }
    if case .running = task.phase, task.outOfMemorySince != nil { return checkMemoryKills(of: task) }
    guard case .ending(var status, let since) = task.phase else { return }
    let waited = Clock.monotonicNanoseconds - since
    if status == nil, let process = task.process {
      status = statusOfAdopted(task, process)
      if status == nil && waited < 500_000_000 {
        wake(inMilliseconds: 5)
        return
      }
      task.process = nil
      task.phase = .ending(status, since: since)
    }
    do {
      if !(try cgroups.processes(task.record.cgroup)).isEmpty {
        try cgroups.kill(task.record.cgroup)
        wake(inMilliseconds: waited < 50_000_000 ? 1 : 20)
        return
      }
    } catch {
      log("task \(task.id): kill what is left: \(error), trying again")
      wake(inMilliseconds: 500)
      return
    }
    // What is still in the pipes belongs to the task's log. A disk that hangs must not keep the task from ending.
    let isDrained = (task.output?.isFinished ?? true) && (task.error?.isFinished ?? true)
    if !isDrained && waited < 5_000_000_000 {
      wake(inMilliseconds: 10)
      return
    }
    if let statistics = try? cgroups.statistics(task.record.cgroup) {
      task.noteMemoryKills(statistics.oomKills)
      task.oomEvents = max(task.oomEvents, statistics.oomEvents)
      task.memoryPeakBytes = max(task.memoryPeakBytes, statistics.memoryPeakBytes)
      task.cpuNanoseconds = max(task.cpuNanoseconds, statistics.cpuNanoseconds)
    }
    if status?.exitCode != 0, cgroups.hasReachedProcessLimit(task.record.cgroup) { task.hasReachedProcessLimit = true }
    do {
      try cgroups.remove(task.record.cgroup)
    } catch {
      // EBUSY for a moment after the last process is normal.
      if error.errno != .busy { log("task \(task.id): \(error), trying again") }
      wake(inMilliseconds: waited < 50_000_000 ? 1 : 50)
      return
    }
    // In a shutdown a task ends for its own signal or another task's, and 0 would count as success.
    finish(task, isShuttingDown ? nil : status)
  }

  private func finish(_ task: SupervisedTask, _ status: WaitStatus?) {
    assert(task.status.state == .running, "a task is finished once, after its first process has ended")
    forgetLogs(of: task)
    keptUsageFiles -= task.usageFiles?.count ?? 0
    assert(keptUsageFiles >= 0, "the usage files of each task are counted once")
    task.usageFiles = nil
    unwatchMemory(of: task)
    if let failure = task.failure {
      // The rest of the report may quote a secret. The agent knows the secrets, and logs the report without them.
      log("task \(task.id): start failed in step \(failure.step)")
      // Whoever asked for the start, and is gone, may come back and wait for the task: it then has an end like others.
      if let starter = task.starter, let client = clients[starter.client] {
        tasks[task.id] = nil
        removeDirectory(of: task)
        let error = SupervisorError(.startFailed, "\(failure)", step: "\(failure.step)")
        return send(.failed(error), to: client, number: starter.request)
      }
    }
    let isOvertaken: Bool = task.hasOutrunMemoryKill(status)
    let killSignal: Int32 = 9
    let signal = isOvertaken ? killSignal : status?.signal ?? 0
    let isOutOfMemory: Bool = isOvertaken || task.hasEndedForMemory(status)
    if !isOutOfMemory { announceMemoryKills(of: task) }
    let exit = TaskExit(
      exitCode: status.map { (isOvertaken ? nil : $0.exitCode) ?? 128 + signal } ?? -1, signal: signal,
      dumpedCore: status?.dumpedCore ?? false, oomKilled: isOutOfMemory, isKnown: status != nil,
      endedNanoseconds: Clock.realtimeNanoseconds, memoryPeakBytes: task.memoryPeakBytes,
      memoryLimitBytes: task.record.spec.sandbox.limits.memoryBytes ?? 0,
      wasHostShortOfMemory: isOutOfMemory && task.oomEvents == 0, cpuNanoseconds: task.cpuNanoseconds,
      hasReachedProcessLimit: task.hasReachedProcessLimit)
    do {
      try task.directory.write(exit)
    } catch {
      // The event still goes out; only a supervisor that restarts before the acknowledgement would not know.
      log("task \(task.id): write down how it ended: \(error), ignoring")
    }
    task.phase = .ended(exit)
    broadcast(.exited(id: task.id, exit))
  }

  func removeDirectory(of task: SupervisedTask) {
    do {
      try task.directory.remove()
    } catch {
      log("task \(task.id): \(error), ignoring: the next start of this id removes it")
    }
  }

  /// One round of killing; `progress` repeats it until the process is gone.
  func killOnce(_ task: SupervisedTask) {
    task.isKillAsked = true
    // The init first: the kernel then kills its whole pid namespace. ESRCH: it is gone already.
    if let process = task.process { try? process.handle.signal(9) }
    do {
      try cgroups.kill(task.record.cgroup)
    } catch {
      log("task \(task.id): \(error), trying again")
    }
    wake(inMilliseconds: 20)
  }

  // MARK: Adoption

  /// Takes over the tasks that an earlier supervisor, or this process before an upgrade, has written down.
  func adoptTasks() throws(SystemError) {
    assert(tasks.isEmpty, "adoption comes before any start, because it kills the groups that no record names")
    let isSameBoot = try runtime.noteBoot()
    let hasEndedInOrder: Bool = try runtime.end.takeOrderlyEnd(isSameBoot: isSameBoot)
    for id in try runtime.taskIDs() {
      let directory = runtime.task(id)
      guard let record = try? directory.readRecord(), record.spec.id == id else {
        // After a crash before the first record, the child has not got its go and ends by itself. The task of a damaged record
        // is killed below, with the other groups that nobody knows.
        log("task \(id): it has no readable record, and is not adopted")
        directory.discard()
        continue
      }
      let task = SupervisedTask(record: record, directory: directory, phase: .starting)
      tasks[id] = task
      if var exit = directory.readExit() {
        // A host that stops ends everything: how tells nothing of the task.
        if !isSameBoot, !hasEndedInOrder, exit.isKnown {
          exit.isKnown = false
          try directory.write(exit)
        }
        task.phase = .ended(exit)
      } else {
        recordRenamedGroup(of: task)
        adopt(task, isSameBoot)
      }
    }
    try runtime.removeSpares()
    // Groups of tasks that nobody knows: a crash between the clone and the record, or a child that waited for a task.
    let known = Set(tasks.values.map(\.record.cgroup))
    for name in try cgroups.children("\(cgroupName)/task") {
      let group = "\(cgroupName)/task/\(name)"
      if !known.contains(group) { removeLater(group) }
    }
  }

  private func resumeLogs(of task: SupervisedTask) {
    expectUnreadOutput()
    do {
      try task.openLogs()
      try watchLogs(of: task)
    } catch {
      log("task \(task.id): open its output again: \(error)")
      return forgetLogs(of: task)
    }
    // A pipe that had no writer left when it was opened never says so to who waits for it: it has to be read.
    for stream in [task.output, task.error] {
      guard let stream else { continue }
      pump(stream, token: stream.token)
      stream.begin()
    }
  }

  private func adopt(_ task: SupervisedTask, _ isSameBoot: Bool) {
    // Start times count from the boot, so they recur.
    if isSameBoot, let keeper = task.record.keeper {
      task.keeper = try? OpenProcess(pid: keeper.pid, startTime: keeper.startTime)
    }
    // Also of a task that has ended: the relay of its terminal may hold the last output.
    if isSameBoot { resumeLogs(of: task) }
    do {
      guard isSameBoot else { throw SystemError("adopt", task.id, .noSuchProcess) }
      task.process = try OpenProcess(pid: task.record.pid, startTime: task.record.startTime)
      task.phase = .running
      try watchProcess(of: task)
      resumeMemoryWatch(of: task)
    } catch {
      // It ended while nobody looked. A keeper writes the status before it lets the process go.
      task.process = nil
      task.keeper?.handle.killAndReap()
      task.keeper = nil
      task.phase = .ending(isSameBoot ? task.directory.readStatus() : nil, since: Clock.monotonicNanoseconds)
      wake(inMilliseconds: 0)
    }
  }
}
