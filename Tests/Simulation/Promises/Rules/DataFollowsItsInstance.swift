/// Property 5.
extension ClusterHistory {
  var data: [Violation] { lostWrites + volumesLeftBehind }

  /// A volume changes its node only after its users have stopped.
  private var volumesLeftBehind: [Violation] {
    runs.filter { group(of: $0).volume == .movable }.compactMap { run in
      let moved = views.first { view in
        guard (run.start.time..<run.endedAt).contains(view.time), let holder = view.volumeNode else { return false }
        return holder != run.start.node && !wasRestored(from: 0, to: view.time)
      }
      return moved.map { Violation(.volumeLeftBehind, at: $0.time, "\(run) runs, but its volume is on another node") }
    }
  }

  private var lostWrites: [Violation] {
    runsByInstance.flatMap { all in
      // A canary has a disk of its own, which becomes the instance's if it is promoted.
      let runs: [Run] = all.filter { !excuses(.canary, if: allocation(of: $0)?.last.isCanary != false) }
      return runs.enumerated().compactMap { position, run -> Violation? in
        guard shape(of: run).disk != .ephemeral, let writer = runs[..<position].last(where: { wrote($0, for: run) }),
          run.start.token != writer.lastToken, mustInherit(run, from: writer, among: all)
        else { return nil }

        let rule: Rule = run.start.token.isEmpty ? .dataLost : .staleData
        return Violation(rule, at: run.start.time, "\(run) lacks the last write of \(writer)")
      }
    }
  }

  /// Whether an earlier run has written to the disk that a later one is to get. That of a canary waits for the promotion.
  private func wrote(_ earlier: Run, for later: Run) -> Bool {
    guard earlier.lastToken != nil, let old = allocation(of: earlier), let new = allocation(of: later) else {
      return false
    }

    let promoted: Milliseconds = old.firstTime { !$0.isCanary } ?? Run.never
    return old === new || !excuses(.canary, if: old.first.isCanary && promoted > new.placedBy)
  }

  /// Whether an allocation between the two, whose main task never wrote, may have taken the disk to a node that was lost, or
  /// was placed without it: because its node was lost, or because the disk is only sticky.
  private func wasLostOnTheWay(from old: AllocationLife, to new: AllocationLife, by time: Milliseconds) -> Bool {
    guard !shape(of: new.job).isOnEveryNode else { return false }

    // From the history, because garbage collection may have removed it.
    return allocations.filter { $0.job.id == new.job.id && $0.first.group == new.first.group }.contains { life in
      let between: AllocationView = life.last
      let placed: Milliseconds = life.firstTime { !$0.isStandby } ?? life.placedBy
      guard between.index == new.first.index, !between.isStandby, old.first.createIndex < between.createIndex,
        between.createIndex < new.first.createIndex
      else { return false }

      // A canary that was never promoted has had only its own disk.
      if between.isCanary { return false }
      let ended: Milliseconds = max(min(life.stoppedAt, time), placed)
      if between.node != old.first.node, wasLost(old.first.node, from: placed, to: ended) { return true }

      return between.node != new.first.node
        && (shape(of: new.job).disk == .sticky || wasLost(between.node, from: new.placedAfter, to: time))
    }
  }

  /// False if the drain was cancelled, has met its deadline, or has ended because its node was lost.
  private func followsCompleteDrain(_ retirement: Step) -> Bool {
    let commands: [Step] = steps([.drain, .makeEligible], from: 0, to: retirement.time - 1)
    guard let node = retirement.node, let drain = commands.last(where: { $0.node == node }), drain.action == .drain
    else { return false }

    return retirement.time < drain.time + drain.amount
      && !wasClockWrong(on: node, from: drain.time, to: retirement.time)
      && !wasLost(node, from: drain.time, to: retirement.time - 1)
  }

  private func mustInherit(_ run: Run, from writer: Run, among all: [Run]) -> Bool {
    guard let old = allocation(of: writer), let new = allocation(of: run) else { return false }
    let time: Milliseconds = run.start.time

    // A restore can take an allocation back to before its first start, or bring back one that was purged.
    if old === new {
      let isReset: Bool = old.changes.contains { $0.time > writer.endedAt && $0.view.clientStatus == "pending" }
      return !((isReset || wasCommanded([.purge], old, by: time)) && wasRestored(from: writer.start.time, to: time))
    }

    if excuses(.canary, if: new.first.isCanary) { return false }

    // Of two copies that ran side by side, either may be the one that stays.
    let isForked: Bool = all.contains { other in
      guard let copy = allocation(of: other), copy !== old, other.start.time < time else { return false }
      if old.first.isCanary, copy.placedBy < old.placedBy, copy.stoppedAt < old.stoppedAt { return false }

      let ranBeside: Bool = other.endedAt > old.placedBy
      let wasPreferred: Bool = ranBeside && copy.stoppedAt > old.stoppedAt
      return other.endedAt > writer.start.time || wasPreferred
    }
    // A rebooted node restarts a system job's tasks before it hears that they were stopped.
    let lastWanted: Milliseconds = max(min(old.stoppedAt, writer.start.time), old.placedBy)
    let wasRemoved: Bool = views(from: lastWanted, to: time).contains {
      $0.job(old.job.id).map { $0.isStopped || $0.count(of: run.start.group) <= run.start.index } ?? true
    }
    // No view shows a stop that a new version follows at once.
    let stoppedAt: Milliseconds = min(old.stoppedAt, time)
    let wasStopped: Bool = steps([.stop], from: horizon(at: stoppedAt), to: stoppedAt).contains { $0.job == old.job.id }
    if excuses(.secondCopy, if: isForked || new.placedBy < old.placedBy) { return false }
    if excuses(.scaledAway, if: wasRemoved || wasStopped) || wasRestored(from: old.placedAfter, to: time) {
      return false
    }

    // Removing `required` from the job is how an operator gives a disk up.
    let isStillRequired = views(from: new.placedBy, to: time).allSatisfy { view in
      view.job(new.job.id).map { shape(of: $0).requiresDisk } ?? true
    }
    if shape(of: run).requiresDisk, isStillRequired { return true }
    if excuses(.nodeLost, if: wasLostOnTheWay(from: old, to: new, by: time)) { return false }
    if run.start.node == writer.start.node { return true }

    // A complete drain tells the operator that the node may be turned off, so that is no excuse.
    let source: Int = writer.start.node
    let wasRetired: Bool = steps([.retire], from: writer.endedAt + 1, to: time).contains {
      $0.node == source && $0.time > writer.endedAt && followsCompleteDrain($0)
        && !(new.placedBy < $0.time && wasLost(source, from: new.placedAfter, to: new.placedBy))
    }
    if excuses(.diskOnlySticky, if: shape(of: run).disk == .sticky) { return false }
    return wasRetired || !excuses(.nodeLost, if: wasLost(source, from: new.placedAfter, to: time))
  }
}
