package import Codec
package import Model

// A standby is prepared while the allocation that it replaces still runs, and begins when the servers release it.
//
//     waiting ─begin→ preparing ─ready→ prepared ─release→ waiting
//                       │   ↑
//                       └───┘ failed for now, as often as the restart policy allows

extension TaskMachine {
  package enum PreparationInput: Sendable {
    case begin
    /// Every step is ready or deferred.
    case ready
    case failed(TaskEvent, isTemporary: Bool)
    /// The allocation that the standby replaces is being stopped.
    case release
    /// The time for preparing is over.
    case deadline(Nanoseconds)
  }

  struct PreparationProgress: Sendable {
    /// A copy of the task's, so that failed preparations use up none of its restarts.
    var tracker: RestartTracker
    var isWaitingToRetry: Bool = false
    var isReleased: Bool = false
  }

  /// Keeps a restart policy without a delay from retrying in a busy loop.
  private static let shortestRetryDelay: Nanoseconds = .milliseconds(250)

  mutating func handle(_ input: PreparationInput, now: Moment, random: UInt64) -> [Effect] {
    switch (input, phase) {
    case (.begin, .waiting):
      phase = .preparing
      preparation = PreparationProgress(tracker: tracker)
      return [.prepare]

    case (.ready, .preparing):
      endPreparation(in: preparation?.isReleased == true ? .waiting : .prepared)
      return []

    case (.failed(let event, let isTemporary), .preparing):
      return preparationFailed(event, isTemporary: isTemporary, now, random)

    case (.release, .prepared):
      phase = .waiting
      return []

    case (.release, .preparing) where preparation?.isWaitingToRetry == true:
      endPreparation(in: .waiting)
      return [.cancelTimers]

    case (.release, .preparing):
      // A download that is under way is worth finishing.
      preparation?.isReleased = true
      return []

    case (.deadline, .preparing) where preparation?.isReleased == true:
      return [.cancelSetUp]

    case (.deadline(let limit), .preparing):
      let step: String = preparationStep.map { ": \($0)" } ?? ""
      return kill(.hookFailure("not prepared within the healthy_deadline of \(limit)\(step)", at: now.wall), true, now)

    default: return []
    }
  }

  private mutating func preparationFailed(_ event: TaskEvent, isTemporary: Bool, _ now: Moment, _ random: UInt64)
    -> [Effect]
  {
    // The predecessor is gone, so nothing is left to protect. The set-up tries the step again.
    if preparation?.isReleased == true {
      endPreparation(in: .waiting)
      return []
    }

    guard isTemporary, case .restart(let delay, _)? = preparation?.tracker.startFailed(now: now.steady, jitter: random)
    else { return kill(event, true, now) }

    emit(event)
    preparation?.isWaitingToRetry = true
    return [.setTimer(.restart, after: max(delay, Self.shortestRetryDelay))]
  }

  mutating func retryPreparation() -> [Effect] {
    guard preparation?.isWaitingToRetry == true else { return [] }
    preparation?.isWaitingToRetry = false
    return [.prepare]
  }

  private mutating func endPreparation(in next: Phase) {
    phase = next
    preparation = nil
  }

  fileprivate var preparationEvent: TaskEvent? { state.events.last { $0.type != .received } }

  /// What the preparation has said last.
  fileprivate var preparationStep: String? { preparationEvent.map { $0.details["wait_reason"] ?? $0.displayMessage } }
}

extension AllocationMachine {
  /// The tasks that are not ready yet.
  var unpreparedTasks: [String] { order.filter { members[$0]?.machine.phase == .preparing } }

  /// Says how far a standby is.
  func addPreparation(to update: inout AllocationClientUpdate) {
    guard isStandby, !finished else { return }

    let unprepared: [TaskMachine] = unpreparedTasks.compactMap { members[$0]?.machine }
    guard let latest = unprepared.max(by: { $0.preparationEvent?.time ?? 0 < $1.preparationEvent?.time ?? 0 }) else {
      guard members.values.contains(where: { $0.machine.phase == .prepared }) else { return }
      update.condition.preparation = .ready
      update.clientDescription = "Prepared, and about to take over"
      return
    }

    let waitsForValue: [TaskEventType?] = [.template, .vault, .identity]
    if unprepared.allSatisfy({ waitsForValue.contains($0.preparationEvent?.type) }) {
      update.condition.preparation = .waiting
    }
    let step: String = latest.preparationStep.map { ": \($0)" } ?? ""
    update.clientDescription = "Preparing task \"\(latest.settings.name)\"\(step)"
  }
}

extension TaskEvent {
  /// A step of a preparation is left to the task's start.
  package static func deferred(_ text: String, at time: Timestamp) -> TaskEvent {
    TaskEvent("Preparation Deferred", time: time.nanoseconds, message: text, details: ["message": text])
  }
}
