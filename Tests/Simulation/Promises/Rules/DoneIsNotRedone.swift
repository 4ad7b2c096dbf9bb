/// Property 4: finished work is not done again.
extension ClusterHistory {
  var repetition: [Violation] { runsByInstance.flatMap(repeatedWork) }

  private func repeatedWork(_ runs: [Run]) -> [Violation] {
    runs.filter { $0.outcome == .finished }.compactMap { done in
      let again = runs.first { $0.start.time > done.endedAt && !mayRepeat(done, as: $0) }
      return again.map { Violation(.workRedone, at: $0.start.time, "\($0) repeats the work of \(done)") }
    }
  }

  private func mayRepeat(_ done: Run, as again: Run) -> Bool {
    guard let old = allocation(of: done), let new = allocation(of: again) else {
      return excuses(.momentary, if: true)
    }
    let time: Milliseconds = again.start.time
    if wasRestored(from: old.placedAfter, to: time) { return true }

    if old === new {
      let known: Milliseconds = old.firstTime(\.hasSucceeded) ?? Run.never
      let lostExitStatus: Bool = steps([.cutPower, .retire, .shutDown], from: done.endedAt, to: time).contains {
        $0.node == done.start.node && $0.time < known
      }
      let restarts: [Step] = steps([.restartAllocation], from: done.start.time - cluster.latency, to: time)
      return excuses(.resultLost, if: lostExitStatus && shape(of: done).restarts > 0)
        || excuses(.restartRequested, if: restarts.contains { $0.allocation == old.first.id })
    }

    // A new version is new work, and a gang starts again as a whole until it is complete.
    let oldAtThatTime: AllocationView = old.changes.last { $0.time <= new.placedBy }?.view ?? old.first
    if excuses(.newVersion, if: oldAtThatTime.version != new.first.version) { return true }
    if shape(of: done).isGang {
      let wasComplete: Bool = views(from: done.endedAt, to: new.placedAfter).dropLast().contains {
        $0.job(old.job.id).map { $0.health == "complete" && $0.isSameVersion(as: new.job) } ?? false
      }
      let hasLostMember: Bool = attempt(of: old).contains { member in
        member.firstTime(\.hasSucceeded) ?? Run.never > new.placedAfter || member.stoppedAt <= new.placedAfter
      }
      return excuses(.gang, if: hasLostMember && !wasComplete)
    }
    if let known = old.firstTime(\.hasSucceeded), known <= new.placedAfter { return false }

    // Its poststop task waits for the next boot, so the allocation was not finished.
    let shutdowns: [Step] = steps([.shutDown], from: done.endedAt, to: done.endedAt + cluster.latency)
    let isShutDown = shutdowns.contains { $0.node == done.start.node }
    if excuses(.hostFailed, if: isShutDown && shape(of: done).hasLifecycle) { return true }

    // The servers did not have the result when they placed the second one.
    return excuses(
      .resultLost,
      if: new.placedAfter <= done.endedAt + cluster.latency || wasCutOff(done.start.node, from: done.endedAt, to: time))
  }
}
