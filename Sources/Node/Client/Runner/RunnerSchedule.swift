internal import Codec
internal import Cron
internal import Linux
internal import Model

/// What the wall clock decides: a task's `schedule` and a group's `max_run_duration`.
extension AllocationRunner {
  /// The wall clock may be set, and the host suspended, while a timer runs.
  private static let longestClockWait: Nanoseconds = .seconds(30)

  /// Runs the allocation hooks and lets the tasks begin, unless their schedules or the time limit say otherwise.
  func begin() {
    if begunAt.isZero { begunAt = Moment.now.wall }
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
    guard !isDestroyed, !machine.finished, !begunAt.isZero else { return }
    let now = Moment.now.wall
    var waits: [Nanoseconds] = []
    if let limit = plan.group.maxRunDuration, !machine.ranOutOfTime {
      let elapsed = max(now - begunAt, .zero)
      if elapsed >= limit { return handle(.outOfTime(limit: limit)) }
      waits.append(limit - elapsed)
    }
    for task in plan.group.tasks {
      let window = window(of: task, at: now)
      if let window {
        let seconds = window.until.map { $0 - now.nanoseconds / 1_000_000_000 } ?? .max
        waits.append(Nanoseconds(min(seconds, 3600) * 1_000_000_000 - now.nanoseconds % 1_000_000_000))
      }
      if machine.members[task.name]?.machine.schedule.isForced == false { follow(window, task.name) }
    }
    guard let wait = waits.min() else { return }
    clockWatch = Task { [weak self] in
      do { try await Task.sleep(for: .nanoseconds(min(wait, Self.longestClockWait).count)) } catch { return }
      await self?.followClock()
    }
  }

  /// Overrides a task's schedule, or ends the override.
  /// - Parameter name: nil in an allocation with one task.
  func overrideSchedule(of name: String?, _ override: ScheduleOverride) throws(ClientError) {
    let task = try onlyTask(name)
    guard machine.members[task.name]?.machine.isDead == false, !machine.stopAsked else {
      throw ClientError(.conflict, "task \"\(task.name)\" of allocation \(id) has ended or is being stopped")
    }
    switch override {
    case .pause: handle(.task(task.name, .schedule(.forcedPause)))
    case .run: handle(.task(task.name, .schedule(.forcedRun)))
    case .scheduled: follow(window(of: task, at: Moment.now.wall), task.name)
    }
  }

  func scheduleState(of name: String?) throws(ClientError) -> ScheduleState {
    machine.members[try onlyTask(name).name]?.machine.schedule ?? .scheduledRun
  }

  /// Why this node can't follow a task's schedule; nil if it can, or if there is none.
  func scheduleProblem(of task: JobTask) -> String? {
    guard let cron = task.schedule?.cron, Self.zone(cron.timezone) == nil else { return nil }
    return "schedule: this node has no time zone \"\(cron.timezone)\"; correct the name, or install the package tzdata"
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

  /// Nil for a task without a schedule, and for one whose set-up is going to fail with `scheduleProblem`.
  private func window(of task: JobTask, at now: Timestamp) -> CronWindow.State? {
    guard let cron = task.schedule?.cron, let zone = Self.zone(cron.timezone),
      let window = try? CronWindow(start: cron.start, end: cron.end)
    else { return nil }
    return window.state(at: now.nanoseconds / 1_000_000_000, in: zone)
  }

  /// Without a name it is the node's own zone, which is UTC on a host that sets none.
  private static func zone(_ name: String) -> TimeZone? {
    let isLocal = name.isEmpty || name == "Local"
    let zone = TimeZone.named(isLocal ? "Local" : name) { try? Files.read($0, limit: TimeZone.largestFile) }
    return zone ?? (isLocal ? .utc : nil)
  }
}
