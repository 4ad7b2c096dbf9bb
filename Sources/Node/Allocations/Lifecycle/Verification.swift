internal import Codec
internal import Model

// A restart keeps its allocation's health verdict, so the disruption budget needs another sign that the instance is back.

extension AllocationMachine {
  /// Ends the watch once the tasks have been healthy for long enough, have failed, or have missed the deadline.
  mutating func continueVerification(_ now: Moment) -> [Effect] {
    guard var watch = verification.take(), !isLeaving else { return [] }

    // The process that is being stopped proves nothing.
    if watchedTasks.contains(where: \.restartAsked) {
      verification = watch
      return []
    }

    guard case .wait(let again) = watch.look(at: watchedTasks, checksPass: checksPass, now: now) else { return [] }
    verification = watch
    return [.setTimer(.verification, after: again ?? watch.deadline - now.steady)]
  }
}
