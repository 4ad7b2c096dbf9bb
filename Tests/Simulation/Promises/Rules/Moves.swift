/// Promises 8 and 9, for replacements: where they go, what they wait for, and what happens when they fail.
extension ClusterHistory {
  var moves: [Violation] {
    allocations.compactMap(reuseOfFailedNode) + allocations.compactMap(updateBlockedByNode) + waitingOverlaps
      + failedMoves
      + volumesLeftBehind
  }

  /// The other nodes that could have taken an instance throughout a time, and on which its group has never failed.
  private func alternatives(to life: AllocationLife, from start: Milliseconds, to end: Milliseconds) -> Set<Int> {
    let group = life.first.group
    let failed = allocations.filter {
      $0.job.id == life.job.id && $0.first.group == group && $0.wasEver { $0.clientStatus == "failed" }
    }

    return views(from: start, to: end).reduce(Set(0..<cluster.nodes).subtracting(failed.map(\.first.node))) {
      rest, view in
      guard var job = view.job(life.job.id), job.version <= life.first.version else { return [] }

      // The view before a placement may be from before its version.
      job.revision = life.first.revision
      return rest.intersection(nodes(fitting: group, of: job, in: view))
    }
  }

  private func isFreeToMove(_ life: AllocationLife) -> Bool {
    shape(of: life.job).kind == .service && !excuses(.awaitsDisk, if: shape(of: life.job).disk != .ephemeral)
  }

  private func reuseOfFailedNode(_ new: AllocationLife) -> Violation? {
    let earlier = new.job.allocations(of: new.first.group).filter {
      $0.index == new.first.index && $0.createIndex < new.first.createIndex
    }
    guard let old = earlier.max(by: { $0.createIndex < $1.createIndex }), old.clientStatus == "failed",
      old.node == new.first.node, !old.isStandby, isFreeToMove(new),
      old.version == new.first.version || old.desiredStatus == "run" && !old.isCanary && !new.first.isStandby,
      let other = alternatives(to: new, from: new.placedAfter, to: new.placedBy).min(),
      !views(from: new.placedAfter, to: new.placedBy).contains(where: { mayMeetReservation(new.job, in: $0) })
    else { return nil }

    return Violation(
      .failedNodeReused, at: new.placedBy, "\(new) returns to where it has failed, but fits on node \(other)")
  }

  /// A sound version whose standby fails on one node is tried on another.
  private func updateBlockedByNode(_ standby: AllocationLife) -> Violation? {
    guard let time = standby.firstTime({ $0.isStandby && $0.clientStatus == "failed" }), isFreeToMove(standby),
      shape(of: standby.job).groups.allSatisfy({ $0.flaw == .sound }),
      !excuses(.awaitsDisk, if: group(of: standby.first).writesVolume),
      let other = nodesOwedATry(after: standby, at: time).min()
    else { return nil }

    let statuses = views(from: time - 1, to: time).map { $0.job(standby.job.id)?.deployment?.status }
    guard statuses.first == "running", statuses.last == "failed" else { return nil }

    // A node that was silent for that long reports the failure of a standby whose deployment had run out of time.
    let start = time - JobShape.progressDeadline
    let members = allocations.filter {
      $0.job.id == standby.job.id && $0.first.group == standby.first.group && $0.last.version == standby.first.version
    }
    let hasProgressed = members.contains {
      (start + cluster.latency..<time).contains($0.firstTime { $0.isJudged && $0.isLive } ?? Run.never)
    }
    guard members.allSatisfy({ $0.placedAfter > start }) || hasProgressed else { return nil }
    return Violation(.nodeBlocksUpdate, at: time, "\(standby) fails its deployment, but fits on node \(other)")
  }

  /// A version gets three standbys for each instance, and one of them on the old allocation's node.
  private func nodesOwedATry(after standby: AllocationLife, at time: Milliseconds) -> Set<Int> {
    let mostStandbys = 3
    let own = standby.job.allocations(of: standby.first.group).filter { $0.index == standby.first.index }
    let fitting = alternatives(to: standby, from: time, to: time)

    let failed = own.filter { $0.isStandby && $0.version == standby.first.version && $0.clientStatus == "failed" }
    let tried = Set(failed.map(\.node) + [standby.first.node])
    return tried.count >= mostStandbys ? fitting.intersection(own.filter(\.isLive).map(\.node)) : fitting
  }

  /// A move that overlaps takes nothing away, so it waits for no sick instance.
  private var waitingOverlaps: [Violation] {
    lasting(.overlapWaitsForSick) { job, view in
      let waiting = job.groups.first { group in
        guard group.waitReason == "disruption-budget", shape(of: job).allowsOverlap(in: group.number) else {
          return false
        }

        let present = job.allocations(of: group.number).filter { !$0.hasEnded }
        let isSteady = present.count == group.count && present.allSatisfy { $0.isJudged && $0.version == job.version }

        // A move that has begun holds up the other moves, also between two tries at preparing it.
        let standbys = job.allocations(of: group.number).filter { $0.isStandby && $0.version == job.version }
        let begun = present.filter { old in
          old.isMoving && standbys.contains { $0.index == old.index && $0.createIndex > old.createIndex }
        }
        let draining = present.filter { view.node($0.node)?.isDraining == true }
        let waitsForOtherMove = draining.contains { old in begun.contains { $0.id != old.id } }

        return isSteady && !draining.isEmpty && !waitsForOtherMove
          && !nodes(fitting: group.number, of: job, in: view).isEmpty
      }
      return waiting.map { "\(job.id).\($0.number) may overlap, but its drain waits for the budget" }
    }
  }

  /// The allocations whose replacement has missed its `healthy_deadline` without ever serving.
  private func sourcesOfFailedMoves(of job: JobView, in view: ClusterView) -> [AllocationView] {
    job.allocations.filter { old in
      old.isMoving
        && job.live(of: old.group).contains { new in
          new.index == old.index && new.createIndex > old.createIndex && new.isJudged && !new.isCanary
            && !runs(of: new.id).contains { $0.served(from: 0, to: view.time) }
        }
    }
  }

  private var failedMoves: [Violation] {
    guard allocations.contains(where: { $0.wasEver(\.isMoving) }) else { return [] }

    let hidden = lasting(.failedMoveHidden) { job, view in
      guard job.health == "healthy", sourcesOfFailedMoves(of: job, in: view).contains(where: \.isLive) else {
        return nil
      }
      return "\(job.id) is healthy, although the new copy of a move has failed"
    }
    let armed = lasting(.rebalanceNeverEnds) { job, view in
      // A drain takes over the moves from its node, and its deadline ends them.
      guard job.live.contains(where: { $0.isRebalanced && view.node($0.node)?.isDraining != true }),
        sourcesOfFailedMoves(of: job, in: view).contains(where: \.isRebalanced)
      else { return nil }
      return "\(job.id) is still being rebalanced, although a move has failed"
    }
    return hidden + armed + runs.compactMap(rebalancing)
  }

  /// A copy that fails beside its original is stopped at once, so only its run shows the failure.
  private func rebalancing(afterFailureOf run: Run) -> Violation? {
    guard let end = run.signalledAt, end - run.start.time > JobShape.healthyDeadline - cluster.latency,
      !run.served(from: 0, to: end), let copy = allocation(of: run), copy.last.isJudged
    else { return nil }

    let group = run.start.group
    let wasRebalanced = copy.job.live(of: group).contains { $0.isRebalanced && $0.index == run.start.index }
    let time = end + cluster.latency
    guard wasRebalanced, let view = views.first(where: { $0.time > time }),
      view.job(run.start.job)?.live(of: group).contains(where: \.isRebalanced) == true,
      steps([.rebalance], from: copy.placedBy, to: view.time).isEmpty,
      !excuses(.notYetHeard, if: wasCutOff(run.start.node, from: run.start.time, to: view.time)),
      !wasRestored(from: run.start.time, to: view.time)
    else { return nil }

    return Violation(.rebalanceNeverEnds, at: time, "the rebalancing goes on, although \(run) has failed")
  }

  /// Promise 5: a volume changes its node only after its users have stopped.
  private var volumesLeftBehind: [Violation] {
    runs.filter { group(of: $0).volume == .movable }.compactMap { run in
      let moved = views.first { view in
        guard (run.start.time..<run.endedAt).contains(view.time), let holder = view.volumeNode else { return false }
        return holder != run.start.node && !isKnownOnlyFromSnapshot(holder, at: view.time)
      }
      return moved.map { Violation(.volumeLeftBehind, at: $0.time, "\(run) runs, but its volume is on another node") }
    }
  }

  /// A restored record says what a node offered at the snapshot's time, until that node has reported again.
  private func isKnownOnlyFromSnapshot(_ node: Int, at time: Milliseconds) -> Bool {
    guard let restore = steps([.restoreSnapshot], from: 0, to: time).map(\.time).max() else { return false }

    let hasReported = views(from: restore, to: time).contains { view in
      let start = horizon(at: view.time)
      return view.time <= time && start > restore && !wasCutOff(node, from: start, to: view.time)
    }
    return excuses(.snapshotRestored, if: !hasReported)
  }
}
