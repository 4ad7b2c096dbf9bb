internal import Async
internal import Codec
internal import Cron
package import Lifecycle
internal import Linux
internal import Model
package import Workload

/// What the clock decides: a task's `schedule` and a group's `max_run_duration`.
extension AllocationRunner {
  /// The wall clock may be set, and the host suspended, while a timer runs.
  private static let longestClockWait: Nanoseconds = .seconds(30)
  private static let bootID: String = (try? Proc.bootID()) ?? ""

  /// Runs the allocation hooks and lets the tasks begin, unless their schedules or the time limit say otherwise.
  func begin() {
    runClock.begin(at: .now, bootID: Self.bootID)
    followClock()
    // With tasks of an earlier agent, a hook that fails must not end them: it runs before the next task's set-up.
    guard handles.isEmpty, !isStopping else { return handle(.begin) }
    Task {
      if let failure = await prepareAllocation() { handle(.setUpFailed(failure.event.displayMessage)) }
      handle(.begin)
    }
  }

  /// Applies the time limit and the schedules as they are now, and again whenever one of them may have changed.
  func followClock() {
    clockWatch?.cancel()
    clockWatch = nil
    guard !isDestroyed, !machine.finished, runClock.hasBegun else { return }
    let now = Moment.now.wall
    var waits: [Nanoseconds] = []
    if let limit = plan.group.maxRunDuration, let runTime = plan.runTimeUntilStop, !machine.ranOutOfTime {
      let elapsed: Nanoseconds = measureRunTime()
      if elapsed >= runTime { return handle(.outOfTime(limit: limit)) }
      waits.append(runTime - elapsed)
    }
    for task in plan.group.tasks {
      let window = task.scheduleWindow(at: now)
      if let window {
        let seconds = window.until.map { $0 - now.nanoseconds / 1_000_000_000 } ?? .max
        waits.append(Nanoseconds(min(seconds, 3600) * 1_000_000_000 - now.nanoseconds % 1_000_000_000))
      }
      if machine.members[task.name]?.machine.schedule.isForced == false { follow(window, task.name) }
    }
    guard let wait = waits.min() else { return }
    clockWatch = Task { [weak self] in
      guard await sleep(for: .nanoseconds(min(wait, Self.longestClockWait).count)) else { return }
      await self?.followClock()
    }
  }

  private func measureRunTime() -> Nanoseconds {
    let before: RunClock = runClock
    let elapsed: Nanoseconds = runClock.elapsed(at: .now, bootID: Self.bootID)
    if runClock != before { store() }
    return elapsed
  }

  /// Overrides a task's schedule, or ends the override.
  /// - Parameter name: nil in an allocation with one task.
  package func overrideSchedule(of name: String?, _ override: ScheduleOverride) throws(ClientError) {
    let task = try onlyTask(name)
    guard machine.members[task.name]?.machine.isDead == false, !machine.stopAsked else {
      throw ClientError(.conflict, "task \"\(task.name)\" of allocation \(id) has ended or is being stopped")
    }
    switch override {
    case .pause: handle(.task(task.name, .schedule(.forcedPause)))
    case .run: handle(.task(task.name, .schedule(.forcedRun)))
    case .scheduled: follow(task.scheduleWindow(at: Moment.now.wall), task.name)
    }
  }

  package func scheduleState(of name: String?) throws(ClientError) -> ScheduleState {
    machine.members[try onlyTask(name).name]?.machine.schedule ?? .scheduledRun
  }

  private func onlyTask(_ name: String?) throws(ClientError) -> JobTask {
    let names = try taskNames(name)
    guard names.count == 1, let task = task(names[0]) else {
      throw ClientError(
        .invalid, "allocation \(id) has several tasks, name one of them: \(machine.order.joined(separator: ", "))")
    }
    return task
  }

  private func follow(_ window: CronWindow.State?, _ name: String) {
    let state: ScheduleState = window?.isOpen == false ? .scheduledPause : .scheduledRun
    if machine.members[name]?.machine.schedule != state { handle(.task(name, .schedule(state))) }
  }

}
