package import Codec
internal import Model

/// What a `checkpoint` block means for one main task.
package struct CheckpointNotice: Sendable, Equatable {
  /// Nil for a task that only keeps running while the others save their state.
  let signal: String?
  let duration: Nanoseconds
  /// Whether the servers have suspended the allocation.
  let isSuspended: Bool

  package init(signal: String?, duration: Nanoseconds, isSuspended: Bool) {
    self.signal = signal
    self.duration = duration
    self.isSuspended = isSuspended
  }
}

/// The notice takes the place of the task's `shutdown_delay`: the task is warned, and gets its kill signal afterwards.
extension TaskMachine {
  /// Nil unless the task is being stopped in a way that it is warned of.
  var notice: CheckpointNotice? {
    guard killAsked, !killFails, let checkpoint = settings.checkpoint else { return nil }
    return checkpoint.isSuspended || isOutOfTime ? checkpoint : nil
  }

  /// Whether it has been warned. An exit with status 0 then means that the state is saved, not that the work is done.
  package var isOnNotice: Bool { phase == .shutdownDelay && !awaitsGroupDelay && notice != nil }

  var ownDelay: Nanoseconds { notice?.duration ?? settings.shutdownDelay }

  mutating func warn(_ notice: CheckpointNotice, _ now: Moment) -> [Effect] {
    phase = .shutdownDelay
    let timer: Effect = .setTimer(.shutdownDelay, after: notice.duration)

    guard let signal = notice.signal else {
      emit(.driverMessage("Running on for \(notice.duration), while other tasks save a checkpoint", at: now.wall))
      return [timer]
    }

    emit(.signaling(signal, reason: "\(notice.duration) are left to save a checkpoint", at: now.wall))
    return [.signal(signal), timer]
  }
}

extension AllocationMachine {
  /// The tasks that the time limit stops at once. During a notice, sidecars stay until the main tasks have ended.
  var tasksEndedByTimeLimit: [String] {
    let givesNotice: Bool = members.values.contains { $0.machine.settings.checkpoint != nil }
    return order.filter { !givesNotice || members[$0]?.stage.isSidecar == false }
  }
}
