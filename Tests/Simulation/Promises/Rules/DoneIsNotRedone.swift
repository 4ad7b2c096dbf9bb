/// Promise 2.
extension ClusterHistory {
  var repetition: [Violation] { runsByInstance.flatMap(repeatedWork) + replayedLaunches + repeatedRows }

  /// Repeating a sweep launches no row again, as long as its job exists.
  private var repeatedRows: [Violation] {
    guard steps.contains(where: { $0.action == .sweep }) else { return [] }
    var launches: [String: (id: String, time: Milliseconds)] = [:]

    return allocations.compactMap { allocation in
      guard let row = allocation.job.sweepRow else { return nil }
      let time: Milliseconds = allocation.placedBy
      guard let last = launches.updateValue((allocation.job.id, allocation.placedAfter), forKey: row),
        last.id != allocation.job.id, !wasRestored(from: last.time, to: time),
        views(from: last.time, to: time).allSatisfy({ $0.job(allocation.job.parent) != nil })
      else { return nil }

      return Violation(.rowRepeated, at: time, "\(allocation.job.id) repeats the row of \(last.id)")
    }
  }

  private func repeatedWork(_ runs: [Run]) -> [Violation] {
    runs.filter { $0.outcome == .finished }.compactMap { done in
      guard let again = runs.first(where: { $0.start.time > done.endedAt && !mayRepeat(done, as: $0) }) else {
        return nil
      }
      return Violation(.workRedone, at: again.start.time, "\(again) repeats the work of \(done)")
    }
  }

  private func mayRepeat(_ done: Run, as again: Run) -> Bool {
    guard let old = allocation(of: done), let new = allocation(of: again) else {
      return excuses(.betweenViews, if: true)
    }
    let time: Milliseconds = again.start.time
    if wasUpsetByRestore(old, before: new, by: time) { return true }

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
      return excuses(.gangBroken, if: hasLostMember && !wasComplete)
    }
    if let known = old.firstTime(\.hasSucceeded), known <= new.placedAfter { return false }

    // Its poststop task waits for the next boot, so the allocation was not finished.
    let shutdowns: [Step] = steps([.shutDown], from: done.endedAt, to: done.endedAt + cluster.latency)
    if shape(of: done).hasLifecycle,
      excuses(.hostShutdown, if: shutdowns.contains(where: { $0.node == done.start.node }))
    {
      return true
    }

    // The servers did not have the result when they placed the second one.
    return excuses(
      .resultLost,
      if: new.placedAfter <= done.endedAt + cluster.latency || wasCutOff(done.start.node, from: done.endedAt, to: time))
  }

  /// A launch that has ended does not come to life on another node.
  private var replayedLaunches: [Violation] {
    allocations.compactMap { allocation in
      guard !allocation.job.parent.isEmpty, shape(of: allocation.job).isOnEveryNode else { return nil }

      let start: Milliseconds = allocation.placedAfter - cluster.latency
      let hadEnded: Bool = views(from: start, to: allocation.placedAfter - 1).allSatisfy { view in
        guard let launch = view.job(allocation.job.id), launch.isDead, !launch.allocations.isEmpty else { return false }
        return launch.allocations.allSatisfy { $0.node != allocation.first.node }
      }
      guard hadEnded, !wasRestored(from: start, to: allocation.placedBy) else { return nil }
      return Violation(.launchReplayed, at: allocation.placedBy, "\(allocation) was placed after its launch had ended")
    }
  }
}
