package import Codec
internal import DriverValues
package import Model

extension AllocationMachine {
  /// The records, still without logs, of the runs that `input` is about to end. What fails the whole allocation before its
  /// start ends one of each task.
  package func runs(endedBy input: Input, now: Timestamp) -> [TaskRun] {
    switch input {
    case .task(let name, let input): return members[name]?.machine.run(endedBy: input, now: now).map { [$0] } ?? []
    case .setUpFailed(let problem):
      let kill: TaskMachine.Input = .kill(event: .setupFailure(problem, at: now), fails: true)
      return order.compactMap { members[$0]?.machine.run(endedBy: kill, now: now) }
    default: return []
    }
  }

  /// The record of the task whose preparation `input` is about to fail for good.
  package func failedPreparation(endedBy input: Input, now: Moment) -> TaskRun? {
    switch input {
    case .task(_, .preparation(.failed)), .timer(.preparationDeadline): break
    default: return nil
    }

    // The jitter decides only when the next attempt is made, not whether.
    var after: AllocationMachine = self
    _ = after.handle(input, now: now, random: 0)
    guard let name = unpreparedTasks.first(where: { after.members[$0]?.machine.hasFailed == true }),
      let event = after.members[name]?.machine.state.events.last
    else { return nil }
    return members[name]?.machine.run(endedBy: .kill(event: event, fails: true), now: now.wall)
  }
}

extension TaskMachine {
  /// The record, still without logs, of the run that `input` is about to end; nil if it ends none.
  package func run(endedBy input: Input, now: Timestamp) -> TaskRun? {
    let isBeingStarted: Bool = (phase == .settingUp || phase == .starting) && !killAsked
    switch input {
    case .exited(let exit), .recovered(.exited(let exit), _): return mayHaveProcess ? run(endedBy: exit) : nil
    case .recovered(.unknown, let attempt): return hasLostRun(attempt) ? run(endedBy: Self.lostRun(at: now)) : nil
    case .startFailed(let error) where isBeingStarted: return failedStart(error.message, at: now)
    case .setUpFailed(let event) where isBeingStarted, .setUpFailedForNow(let event) where isBeingStarted:
      return failedStart("\(event.type.rawValue): \(event.displayMessage)", at: now)
    case .kill(let event?, fails: true) where !mayHaveProcess && !isDead && !killAsked:
      return failedStart("\(event.type.rawValue): \(event.displayMessage)", at: now)
    default: return nil
    }
  }

  private func run(endedBy exit: TaskOutcome) -> TaskRun {
    var run = TaskRun()
    (run.task, run.attempt) = (settings.name, attempt)
    run.startedAt = phase == .starting ? exit.time : state.startedAt
    run.finishedAt = exit.time
    (run.exitCode, run.signal, run.message) = (exit.code, exit.signal, exit.message)
    (run.peakMemoryBytes, run.memoryLimitBytes) = (exit.usage.peakMemoryBytes, exit.usage.memoryLimitBytes)
    run.cpuTime = Nanoseconds(Int64(clamping: exit.usage.cpuNanoseconds))
    let isAtFault: Bool = (killAsked && killFails) || isUnhealthy
    let wasAsked: Bool = (killAsked || restartAsked || isPausing) && !finishesBeforeKill(exit)
    let outcome: RunOutcome =
      if exit.outOfMemory {
        exit.usage.wasHostShortOfMemory ? .hostMemory : .memoryLimit
      } else if isAtFault {
        .failed
      } else if wasAsked || isInterrupted {
        .stopped
      } else if !exit.isKnown {
        .unknown
      } else {
        exit.isSuccess ? .succeeded : .failed
      }
    run.outcome = outcome.rawValue
    if run.message.isEmpty, isAtFault || wasAsked || isInterrupted { run.message = reasonForKill }
    return run
  }

  /// The event of this run that says why it was ended; failing that, its last one.
  private var reasonForKill: String {
    if isInterrupted, !killAsked { return TaskEvent.hostShutdownReason }
    let causes: [TaskEventType] = [.restartSignaled, .diskExceeded, .siblingFailed, .leaderDead, .mainTasksDead]
    let sinceStart = state.events.filter {
      $0.time >= state.startedAt.nanoseconds && ($0.type != .diskExceeded || $0.details["fails_task"] != nil)
    }
    if let problem = sinceStart.compactMap({ $0.details["device_error"] }).last { return problem }
    return (sinceStart.last { causes.contains($0.type) } ?? sinceStart.last)?.displayMessage ?? ""
  }

  private func failedStart(_ message: String, at now: Timestamp) -> TaskRun {
    var run = TaskRun()
    (run.task, run.attempt) = (settings.name, phase == .starting ? attempt : attempt + 1)
    (run.finishedAt, run.exitCode, run.message) = (now, -1, message)
    run.outcome = RunOutcome.notStarted.rawValue
    return run
  }
}
