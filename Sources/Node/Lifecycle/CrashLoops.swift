package import Codec
internal import Model

// A task in a crash loop runs for a while between its failures. It must not look recovered each time.

extension AllocationMachine {
  /// The tasks that run again after two failures in a row, each with how much longer it must run to count as recovered.
  package func unsettledTasks(at now: Timestamp) -> [String: Nanoseconds] {
    members.compactMapValues { member in
      let state: TaskState = member.machine.state
      guard let probation = state.probation else { return nil }
      // A clock that was set back ends it, too.
      return now >= state.startedAt && now - state.startedAt < probation ? probation - (now - state.startedAt) : nil
    }
  }
}

extension TaskState {
  /// Twice as long as the run before, and at least ten seconds; nil outside of a crash loop. A run of five minutes ends one.
  fileprivate var probation: Nanoseconds? {
    guard state == .running, restarts >= 2 else { return nil }
    guard events.filter({ $0.type == .restarting }).suffix(2).count(where: \.isRestartAfterFailure) == 2,
      let end = events.lastIndex(where: { $0.type == .terminated }),
      let start = events[..<end].last(where: { $0.type == .started })
    else { return nil }
    let length: Nanoseconds = Timestamp(nanoseconds: events[end].time) - Timestamp(nanoseconds: start.time)
    return length < .minutes(5) ? max(length + length, .seconds(10)) : nil
  }
}
