package import Codec
package import Model

// A task in a crash loop runs for a while between its failures. It must not look recovered each time.

extension AllocationMachine {
  /// The tasks that run again after two failures in a row, each with how much longer it must run to count as recovered.
  /// - Parameter events: how the allocation's predecessors were replaced. They count for the first run of a main task.
  package func unsettledTasks(at now: Timestamp, rescheduled events: [RescheduleEvent] = []) -> [String: Nanoseconds] {
    let lifetime: Nanoseconds? = zip(events, events.dropFirst()).suffix(1).first.map {
      Timestamp(nanoseconds: $1.rescheduleTime) - Timestamp(nanoseconds: $0.rescheduleTime) - $1.delay
    }
    let predecessor: Nanoseconds? = events.last?.crashedRun ?? lifetime

    return members.compactMapValues { member in
      let state: TaskState = member.machine.state
      let isFirstRun: Bool = member.stage == .main && state.restarts == 0
      // Twice as long as the run before, and at least ten seconds. A run of five minutes ends a crash loop.
      guard state.state == .running, let length = isFirstRun ? predecessor : state.crashedRun, length < .minutes(5)
      else { return nil }
      let probation: Nanoseconds = max(length + length, .seconds(10))
      // A clock that was set back ends it, too.
      return now >= state.startedAt && now - state.startedAt < probation ? probation - (now - state.startedAt) : nil
    }
  }
}

extension TaskState {
  /// How long the run before lasted, if it was the second in a row to fail.
  fileprivate var crashedRun: Nanoseconds? {
    guard restarts >= 2 else { return nil }
    guard events.filter({ $0.type == .restarting }).suffix(2).count(where: \.isRestartAfterFailure) == 2,
      let end = events.lastIndex(where: { $0.type == .terminated }),
      let start = events[..<end].last(where: { $0.type == .started })
    else { return nil }
    return Timestamp(nanoseconds: events[end].time) - Timestamp(nanoseconds: start.time)
  }
}
