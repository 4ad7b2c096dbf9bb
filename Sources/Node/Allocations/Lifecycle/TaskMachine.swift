package import Codec
package import DriverValues
package import Model

/// The life of one task, pure: what happened goes in, what to do comes out.
///
///     waiting ─mayStart→ settingUp ─→ starting ─→ running ─exit→ (dead | backingOff ─timer→ settingUp)
///                                                   │ kill or restart asked
///                                                   └→ shutdownDelay ─timer→ killing ─timer→ forceKilling ─exit→ …
///
/// The task of a standby goes through `preparing` and `prepared` first, and is `waiting` again when the standby is released.
///
/// A task that its schedule or a user pauses is stopped the same way, and is `paused` until it may set up again.
///
/// The set-up runs before every start: its steps are idempotent, and a directory that a task broke is mended.
package struct TaskMachine: Sendable {
  /// What the job says about the task, with the node's bounds applied.
  package struct Settings: Sendable, Equatable {
    package var name = ""
    package var killTimeout = Nanoseconds.seconds(5)
    /// Empty for the stop signal of the driver's handle.
    package var killSignal = "SIGINT"
    package var shutdownDelay = Nanoseconds.zero
    /// What the group waits for before its first tasks are signalled, on top of theirs.
    package var groupShutdownDelay = Nanoseconds.zero
    /// Nil unless a `checkpoint` block applies to the task.
    package var checkpoint: CheckpointNotice?
    /// Whether its job is a service or a system job.
    package var isOfLongRunningJob: Bool = false

    package init() {}

  }

  package enum Phase: String, Sendable, CaseIterable {
    case preparing, prepared
    case waiting, settingUp, starting, running, backingOff, shutdownDelay, killing, forceKilling, paused, dead
  }

  package enum Timer: Hashable, Sendable {
    case restart, shutdownDelay, killTimeout
  }

  package enum Input: Sendable {
    case preparation(PreparationInput)
    /// The order of the group's tasks lets this one begin.
    case mayStart
    case setUp
    /// The set-up cannot be done, or what it prepared cannot be given to the driver: the task has failed.
    case setUpFailed(TaskEvent)
    /// The set-up failed and may go well another time: the restart policy decides.
    case setUpFailedForNow(TaskEvent)
    /// Something worth an event, which changes nothing.
    case report(TaskEvent)
    case started
    case startFailed(DriverError)
    case exited(TaskOutcome)
    case timer(Timer)
    /// End the task for good. `event` says why, when there is more to say than that the allocation is stopped.
    case kill(event: TaskEvent?, fails: Bool)
    /// Stop the task and start it again, outside of the restart policy.
    case restart(reason: String)
    case signal(String, reason: String)
    /// The task's schedule, or a user, pauses it or lets it run.
    case schedule(ScheduleState)
    /// A check of its service says that it is ill: it starts again as if it had failed, so the restart policy decides.
    case unhealthy(reason: String, checkOutput: String = "")
    /// The host shuts down, and it is this task's turn to stop.
    case interrupt(waitsForGroup: Bool)
    /// The agent came back and the driver says what became of the task's latest attempt; 0 when it knows of none.
    case recovered(RecoveredTask, attempt: Int)
  }

  package enum Effect: Equatable, Sendable {
    /// Try the steps of the preparation once, and tell the result.
    case prepare
    case setUp
    /// The set-up or preparation that is under way is not wanted any more; its end is still told.
    case cancelSetUp
    case start(attempt: Int)
    case signal(String)
    case killAll
    case setTimer(Timer, after: Nanoseconds)
    case cancelTimers
    /// The attempt's records at the driver are not needed any more.
    case destroy
  }

  package var settings: Settings
  package var phase = Phase.waiting
  /// Counts starts; 0 before the first.
  package var attempt = 0
  package var tracker: RestartTracker
  /// The task is to end for good; decided before or while it runs.
  package internal(set) var killAsked = false
  var killFails = false
  /// It was to be killed, but had done its work before it was signalled.
  var finishedBeforeKill: Bool = false
  /// Its process is known to have exited unsignalled, and the exit is not handled yet.
  private var hasExitedUnsignalled: Bool = false
  /// The group's shutdown delay has passed, for this task or for one that was ended before it.
  var groupHasWaited = false
  /// After the next exit the task starts again at once.
  var restartAsked = false
  /// Its next start waits for its place in the order of the tasks. It is not stored: under the next agent it starts at once.
  var restartsInOrder: Bool = false
  /// It is being stopped because of a check of its service.
  var isUnhealthy = false
  /// When the wait for the next start began, on the steady clock, and how long it is.
  var backOffSince = Timestamp(nanoseconds: 0)
  var backOffDelay = Nanoseconds.zero
  /// In the phase `shutdownDelay`: the group's delay is running, and the task's own is still to come.
  var awaitsGroupDelay: Bool = false
  /// It is being stopped because it was paused; its exit does not count against the restart policy.
  var isPausing: Bool = false
  /// Its pause has ended, and it has not started since.
  private var isResuming: Bool = false
  /// The host shuts down: the task does not start again, and its exit is no result.
  var isHostStopping: Bool = false
  /// Its allocation is being stopped because of `max_run_duration`.
  var isOutOfTime: Bool = false
  /// It tries changed templates that can be reverted: after a failure it starts again at once, outside of the restart policy.
  package var isOnTrial: Bool = false
  /// Counts the runs and starts that have failed under this agent.
  package private(set) var failures: Int = 0
  /// Nil unless the phase is `preparing`.
  var preparation: PreparationProgress?
  /// What users see.
  package var state = TaskState()

  /// Nomad keeps as many events per task.
  static let eventLimit = 10

  package init(settings: Settings, tracker: RestartTracker) {
    self.settings = settings
    self.tracker = tracker
    state.state = .pending
  }

  /// Whether the task may run now.
  package var schedule: ScheduleState {
    get { ScheduleState(rawValue: state.paused) ?? .scheduledRun }
    set { state.paused = newValue.rawValue }
  }

  package var isDead: Bool { phase == .dead }
  package var isRunning: Bool { state.state == .running }
  package var hasFailed: Bool { state.failed }
  /// Whether it is down because of a pause, which may just have ended.
  var isHeldByPause: Bool { phase == .paused || isResuming && !isDead }
  /// Whether a process of the task may exist.
  var mayHaveProcess: Bool {
    switch phase {
    case .starting, .running, .shutdownDelay, .killing, .forceKilling: true
    case .preparing, .prepared, .waiting, .settingUp, .backingOff, .paused, .dead: false
    }
  }

  /// Whether `Input.restart` leads to a new start. In the other phases the task is on its way to one, or must not run.
  var takesRestart: Bool { [.starting, .running, .backingOff, .dead].contains(phase) }

  /// Whether it ran to its own end with status 0.
  package var hasSucceeded: Bool { isDead && !hasFailed && !wasCutShort }
  var wasCutShort: Bool { killAsked && !finishedBeforeKill }

  private var wasSignalled: Bool {
    (phase == .killing || phase == .forceKilling || isOnNotice) && !hasExitedUnsignalled
  }

  /// Whether a shutdown has ended its run. The next agent knows that by a signal which has no other cause.
  var isInterrupted: Bool { isHostStopping || wasSignalled && !(killAsked || isRestarting) }

  /// Says that the process is gone, ahead of the input with its exit status. A stop that comes in between cuts nothing short.
  package mutating func noteExit() { hasExitedUnsignalled = !wasSignalled }

  /// Whether an exit completes the work of a task that is being killed. Status 0 after the signal only means a clean shutdown.
  func finishesBeforeKill(_ exit: TaskOutcome) -> Bool {
    guard killAsked, !killFails, !isUnhealthy, !isHostStopping else { return false }
    return tracker.successEnds && exit.isSuccess && !wasSignalled
  }

  package mutating func emit(_ event: TaskEvent) {
    state.events.append(event)
    if state.events.count > Self.eventLimit { state.events.removeFirst(state.events.count - Self.eventLimit) }
  }

  /// One step.
  /// - Parameter random: bits for the jitter of a restart.
  package mutating func handle(_ input: Input, now: Moment, random: UInt64) -> [Effect] {
    switch input {
    case .preparation(let input): return handle(input, now: now, random: random)
    case .mayStart: return phase == .waiting ? beginSetUp(now) : []
    case .setUp: return phase == .settingUp ? beginStart(now) : []
    case .setUpFailed(let event):
      guard phase == .settingUp || phase == .starting else { return [] }
      if killAsked { return die(failed: killFails, now) }
      emit(event)
      if let again = failed(now) { return again }
      if !event.endsTaskByItself { emit(.unrecoverable(at: now.wall)) }
      return die(failed: true, now)
    case .setUpFailedForNow(let event):
      guard phase == .settingUp else { return [] }
      if killAsked { return die(failed: killFails, now) }
      emit(event)
      return failed(now) ?? decide(tracker.startFailed(now: now.steady, jitter: random), now)
    case .report(let event):
      if phase != .dead { emit(event) }
      return []
    case .started: return started(now)
    case .startFailed(let error): return startFailed(error, now, random)
    case .exited(let exit): return exited(exit, now, random)
    case .timer(let timer): return fired(timer, now)
    case .kill(let event, let fails): return kill(event, fails, now)
    case .restart(let reason): return restart(reason, now)
    case .signal(let name, let reason):
      guard phase == .running else { return [] }
      emit(.signaling(name, reason: reason, at: now.wall))
      return [.signal(name)]
    case .schedule(let new): return reschedule(new, now)
    case .unhealthy(let reason, let checkOutput):
      guard phase == .running, !killAsked, !restartAsked else { return [] }
      isUnhealthy = true
      var event: TaskEvent = .restartSignaled(reason, at: now.wall)
      if !checkOutput.isEmpty {
        event.details["check_output"] = String(decoding: checkOutput.utf8.prefix(256), as: UTF8.self)
      }
      emit(event)
      return beginKilling(now)
    case .interrupt(let waitsForGroup):
      guard phase == .running else { return [] }
      return waitsForGroup ? beginKilling(now) : beginOwnDelay(now)
    case .recovered(let found, let attempt):
      return recovered(found, attempt: attempt, now, random)
    }
  }

  private mutating func reschedule(_ new: ScheduleState, _ now: Moment) -> [Effect] {
    let wasPaused = schedule.isPaused
    schedule = new
    guard new.isPaused != wasPaused, phase != .dead, !killAsked else { return [] }
    if phase == .running, new.isPaused { return beginPausing(now) }

    // A task that has not begun reports its pause after "Task Setup", which is Nomad's order.
    if [.preparing, .prepared, .waiting].contains(phase) { return [] }
    emit(.scheduleChanged(new, at: now.wall))

    // In every other phase, the next step looks at `schedule`.
    guard phase == .paused else { return [] }
    isResuming = true
    return beginSetUp(now)
  }

  private mutating func beginPausing(_ now: Moment) -> [Effect] {
    isPausing = true
    emit(.scheduleChanged(schedule, at: now.wall))
    return beginKilling(now)
  }

  private mutating func pause() -> [Effect] {
    phase = .paused
    state.state = .pending
    return [.cancelTimers]
  }

  private mutating func beginSetUp(_ now: Moment) -> [Effect] {
    isPausing = false
    if killAsked { return die(failed: killFails, now) }
    if restartsInOrder {
      restartsInOrder = false
      phase = .waiting
      return []
    }
    if schedule.isPaused {
      if phase == .waiting {
        emit(.settingUp(at: now.wall))
        emit(.scheduleChanged(schedule, at: now.wall))
      }
      return pause()
    }
    if isHostStopping { return waitForBoot() }
    phase = .settingUp
    if attempt == 0, !isResuming { emit(.settingUp(at: now.wall)) }
    return [.setUp]
  }

  private mutating func beginStart(_ now: Moment) -> [Effect] {
    if killAsked { return die(failed: killFails, now) }
    if schedule.isPaused { return pause() }
    phase = .starting
    tracker.starts(now: now.steady)
    attempt += 1
    hasExitedUnsignalled = false
    isUnhealthy = false
    return [.start(attempt: attempt)]
  }

  private mutating func started(_ now: Moment) -> [Effect] {
    guard phase == .starting else { return [] }
    phase = .running
    isResuming = false
    state.state = .running
    state.startedAt = now.wall
    emit(.started(at: now.wall))
    if killAsked { return beginKilling(now) }
    if restartAsked { return beginKilling(now) }
    return schedule.isPaused ? beginPausing(now) : []
  }

  private mutating func startFailed(_ error: DriverError, _ now: Moment, _ random: UInt64) -> [Effect] {
    guard phase == .starting else { return [] }
    emit(.driverFailure(error.message, at: now.wall))
    if killAsked { return [.destroy] + die(failed: killFails, now) }
    if let again = failed(now) { return [.destroy] + again }
    guard error.isRecoverable else {
      emit(.unrecoverable(at: now.wall))
      return [.destroy] + die(failed: true, now)
    }
    return [.destroy] + decide(tracker.startFailed(now: now.steady, jitter: random), now)
  }

  private mutating func exited(_ exit: TaskOutcome, _ now: Moment, _ random: UInt64) -> [Effect] {
    guard mayHaveProcess else { return phase == .dead ? [.destroy] : [] }
    if phase == .starting {
      // Ended before the agent heard that it had started: the start happened all the same.
      state.startedAt = exit.time
      emit(.started(at: exit.time))
    }
    emit(.terminated(exit))
    let effects: [Effect] = [.cancelTimers, .destroy]
    if killAsked {
      finishedBeforeKill = finishesBeforeKill(exit)
      if !finishedBeforeKill { emit(.killed(at: now.wall)) }
      return effects + die(failed: killFails, now)
    }
    if restartAsked {
      restartAsked = false
      return effects + goAgain(after: .zero, reason: "", now)
    }
    if isPausing {
      state.state = .pending
      emit(.restartingAfterPause(at: now.wall))
      return effects + beginSetUp(now)
    }

    // Only batch work pays for a shutdown with an attempt: its `restart` block says how often it may begin again.
    if isInterrupted, settings.isOfLongRunningJob || !tracker.successEnds {
      return effects + goAgain(after: .zero, reason: TaskEvent.hostShutdownReason, now)
    }
    // Many programs exit with 0 on their kill signal, with their work half done.
    let exitedWell = exit.isSuccess && !isUnhealthy && !isInterrupted
    if !(exitedWell && tracker.successEnds), let again = failed(now) { return effects + again }
    return effects + decide(tracker.taskEnded(exitedWell: exitedWell, now: now.steady, jitter: random), now)
  }

  /// Counts a failure. Nil unless it ends a trial.
  private mutating func failed(_ now: Moment) -> [Effect]? {
    failures += 1
    return isOnTrial ? goAgain(after: .zero, reason: "", now) : nil
  }

  private mutating func decide(_ decision: RestartTracker.Decision, _ now: Moment) -> [Effect] {
    switch decision {
    case .finished: return die(failed: false, now)
    case .restart(let delay, let reason): return goAgain(after: delay, reason: reason, now)
    case .fail(let reason):
      emit(.notRestarting(reason, at: now.wall))
      return die(failed: true, now)
    }
  }

  private mutating func goAgain(after delay: Nanoseconds, reason: String, _ now: Moment) -> [Effect] {
    state.restarts += 1
    state.lastRestart = now.wall
    state.state = .pending
    emit(.restarting(after: delay, reason: reason, at: now.wall))
    phase = .backingOff
    (backOffSince, backOffDelay) = (now.steady, delay)
    return goOnWaiting(now)
  }

  /// What is left of the wait for the next start. An agent that comes back does not cut it short; after a reboot, when the
  /// steady clock has begun anew, there is none.
  private mutating func goOnWaiting(_ now: Moment) -> [Effect] {
    let rest = now.steady < backOffSince ? .zero : backOffDelay - (now.steady - backOffSince)
    return rest > .zero ? [.setTimer(.restart, after: rest)] : beginSetUp(now)
  }

  private mutating func die(failed: Bool, _ now: Moment) -> [Effect] {
    phase = .dead
    state.state = .dead
    state.failed = failed
    state.finishedAt = now.wall
    return [.cancelTimers]
  }

  private mutating func fired(_ timer: Timer, _ now: Moment) -> [Effect] {
    switch (timer, phase) {
    case (.restart, .preparing): return retryPreparation()
    case (.restart, .backingOff): return beginSetUp(now)
    case (.shutdownDelay, .shutdownDelay):
      // After the delay of a restart the next one waits again.
      groupHasWaited = killAsked
      if isOnNotice { emit(.killing(timeout: settings.killTimeout, at: now.wall)) }
      return awaitsGroupDelay ? beginOwnDelay(now) : sendKillSignal()
    case (.killTimeout, .killing):
      phase = .forceKilling
      return [.killAll]
    default: return []
    }
  }

  mutating func kill(_ event: TaskEvent?, _ fails: Bool, _ now: Moment) -> [Effect] {
    guard phase != .dead, !killAsked else { return [] }
    killAsked = true
    killFails = fails
    if let event { emit(event) }
    switch phase {
    case .preparing: return [.cancelSetUp] + die(failed: fails, now)
    case .prepared, .waiting, .backingOff, .paused:
      return die(failed: fails, now)
    case .running: return beginKilling(now)
    // A download may take long: it is given up. The set-up's end looks at `killAsked`.
    case .settingUp: return [.cancelSetUp]
    // The start is under way: its end looks at `killAsked`. A restart's kill is one already.
    case .starting, .killing, .forceKilling, .dead: return []
    case .shutdownDelay:
      if isRestarting, !awaitsGroupDelay { emit(.killing(timeout: settings.killTimeout, at: now.wall)) }
      return []
    }
  }

  private mutating func restart(_ reason: String, _ now: Moment) -> [Effect] {
    guard !killAsked, !restartAsked else { return [] }
    switch phase {
    case .running, .starting:
      restartAsked = true
      emit(.restartSignaled(reason, at: now.wall))
      return phase == .running ? beginKilling(now) : []
    case .backingOff:
      emit(.restartSignaled(reason, at: now.wall))
      return [.cancelTimers] + beginSetUp(now)
    case .dead:
      // A user may start a task of a running allocation again that has ended.
      emit(.restartSignaled(reason, at: now.wall))
      state.failed = false
      state.finishedAt = Timestamp(nanoseconds: 0)
      return goAgain(after: .zero, reason: reason, now)
    case .preparing, .prepared, .waiting, .settingUp, .shutdownDelay, .killing, .forceKilling, .paused: return []
    }
  }

  /// It is being stopped for a restart or a pause, which have their own events: "Restart Signaled" and "Pausing".
  private var isRestarting: Bool { restartAsked || isUnhealthy || isPausing }
  private var groupDelay: Nanoseconds { groupHasWaited ? .zero : settings.groupShutdownDelay }

  /// As in Nomad, the group's delay passes without an event; then come "Killing" and the task's own delay.
  private mutating func beginKilling(_ now: Moment) -> [Effect] {
    guard groupDelay > .zero else { return beginOwnDelay(now) }
    phase = .shutdownDelay
    awaitsGroupDelay = true
    return [.setTimer(.shutdownDelay, after: groupDelay)]
  }

  private mutating func beginOwnDelay(_ now: Moment) -> [Effect] {
    awaitsGroupDelay = false
    if let notice { return warn(notice, now) }
    if killAsked || !isRestarting { emit(.killing(timeout: settings.killTimeout, at: now.wall)) }
    guard settings.shutdownDelay > .zero else { return sendKillSignal() }
    phase = .shutdownDelay
    emit(.waitingForShutdownDelay(settings.shutdownDelay, at: now.wall))
    return [.setTimer(.shutdownDelay, after: settings.shutdownDelay)]
  }

  private mutating func sendKillSignal() -> [Effect] {
    phase = .killing
    return [.signal(settings.killSignal), .setTimer(.killTimeout, after: settings.killTimeout)]
  }

  /// Goes on where an earlier agent stopped; `found` is the driver's word about the latest attempt that it knows.
  private mutating func recovered(
    _ found: RecoveredTask, attempt: Int, _ now: Moment, _ random: UInt64
  ) -> [Effect] {
    if attempt > self.attempt {
      // The start is newer than what was stored.
      self.attempt = attempt
      if phase != .dead { phase = .starting }
    } else if attempt < self.attempt, phase == .starting, found != .unknown {
      // Only the attempt before is left: the one that was to begin never did.
      return [.destroy] + recovered(.unknown, attempt: 0, now, random)
    }
    switch found {
    case .exited(let exit):
      if mayHaveProcess { return exited(exit, now, random) }
      // This end was dealt with before the crash; only the attempt's record was not destroyed yet.
      switch phase {
      case .backingOff: return [.destroy] + goOnWaiting(now)
      case .settingUp: return [.destroy, .setUp]
      default: return [.destroy]
      }
    case .running:
      switch phase {
      case .dead:
        // Never adopt what was given up: it must not run on behind everybody's back.
        return [.killAll]
      case .preparing, .prepared, .starting, .settingUp, .waiting, .backingOff, .paused:
        // The start is newer than what was stored.
        phase = .starting
        return started(now)
      case .running: return killAsked ? beginKilling(now) : []
      case .shutdownDelay:
        return groupDelay > .zero ? beginKilling(now) : [.setTimer(.shutdownDelay, after: ownDelay)]
      case .killing: return [.signal(settings.killSignal), .setTimer(.killTimeout, after: settings.killTimeout)]
      case .forceKilling: return [.killAll]
      }
    case .unknown:
      if hasLostRun(attempt) { return lost(now, random) }
      switch phase {
      case .settingUp where killAsked, .starting where killAsked: return die(failed: killFails, now)
      case .settingUp: return [.setUp]
      case .starting:
        // What the hooks held in memory is gone, so the same attempt is set up again.
        phase = .settingUp
        self.attempt = max(self.attempt - 1, 0)
        return [.setUp]
      case .backingOff: return goOnWaiting(now)
      default: return []
      }
    }
  }

  /// Whether a process ran, given that the driver has no result for `attempt`, the latest that it knows of.
  func hasLostRun(_ attempt: Int) -> Bool {
    if attempt > self.attempt { return phase != .dead }
    return phase == .starting ? attempt == self.attempt && attempt > 0 : mayHaveProcess
  }

  static func lostRun(at time: Timestamp) -> TaskOutcome {
    .unknown(because: "the task is gone, as after a restart of this host", time: time)
  }

  /// A task that is to run once may have done its work: only its restart policy can allow another run. A service has no
  /// result to lose, and starts again at once.
  private mutating func lost(_ now: Moment, _ random: UInt64) -> [Effect] {
    let exit: TaskOutcome = Self.lostRun(at: now.wall)
    if tracker.successEnds { return exited(exit, now, random) }
    emit(.terminated(exit))
    if killAsked { return die(failed: killFails, now) }
    return goAgain(after: .zero, reason: "Task was lost while the agent was away", now)
  }
}
