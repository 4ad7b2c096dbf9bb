import Codec
import Model
import Replica
import Scheduler
import State

extension State {
  /// Property 8: where a leader is at rest, a new one that collects all garbage places and stops nothing.
  /// - Returns: what it does otherwise.
  func differenceOfNewLeader(at now: Timestamp) -> String? {
    // An evaluation does at once what is due within a second.
    let timers = reader.evaluations.compactMap { $0.value.value.status == .pending ? $0.value.value.waitUntil : nil }
    if timers.contains(where: { $0 <= now + .seconds(1) }) { return nil }

    var state = self
    var duties = Duties(configuration: DutyConfiguration(), random: RandomBits(seed: 1))
    duties.begin(state, now: now)
    duties.forceGarbageCollection()

    while let duty = duties.next(state, now: now, features: ClusterFeatures(usesStandbys: true), stopwatch: { 0 }) {
      guard case .propose(let entry) = duty else { continue }

      if case .planResult(let plan) = entry {
        let stops = plan.changes.count { $0.stopReason != nil && reader.allocation($0.id)?.value.isTerminal == false }
        if plan.placements.count + stops > 0 { return "a new leader places or stops allocations of \(plan.jobID)" }
      }
      guard case .success(let changes) = state.apply(entry, index: state.reader.index + 1, time: now) else {
        return "the state refuses a new leader's entry"
      }
      duties.note(changes, state.reader, columns: state.columns, now: now)
    }
    return nil
  }
}
