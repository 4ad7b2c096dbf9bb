/// Promise 7: constraints and limits.
extension ClusterHistory {
  var jobRules: [Violation] {
    [
      brokenConstraints, brokenDistinctions, exceededLimits, exceededTimeLimits, earlyLeaders,
      allocations.compactMap(placementOnClosedNode), runsByInstance.flatMap(earlyReschedules),
    ]
    .flatMap(\.self)
  }

  private var brokenConstraints: [Violation] {
    allocations.compactMap { allocation in
      let time: Milliseconds? = allocation.firstTime {
        $0.isLive && !isFeasible($0.node, for: $0.group, of: shape(revision: $0.revision))
      }
      return time.map { Violation(.constraintBroken, at: $0, "\(allocation) is on a node that its version excludes") }
    }
  }

  private func placementOnClosedNode(_ new: AllocationLife) -> Violation? {
    let node = new.first.node
    let start = new.placedAfter - cluster.latency
    guard views(from: start, to: new.placedBy).allSatisfy({ $0.node(node)?.isEligible == false }) else { return nil }

    let wasOpened = steps([.makeEligible], from: start, to: new.placedBy).contains { $0.node == node }
    if excuses(.betweenViews, if: wasOpened) || wasRestored(from: start, to: new.placedBy) { return nil }
    return Violation(.constraintBroken, at: new.placedBy, "\(new) is placed on a node that is ineligible")
  }

  private var brokenDistinctions: [Violation] {
    lasting(.distinctBroken) { job, _ in
      let live: [AllocationView] = job.live
      for (position, one) in live.enumerated() {
        let rival: AllocationView? = live[..<position].filter { !excuses(.secondCopy, if: isReturnedCopy($0, of: one)) }
          .first { other in
            [one, other].allSatisfy { shape(revision: $0.revision).separates(other, from: one.group, on: one.node) }
          }
        if let rival { return "\(job.id) has allocations on nodes \(rival.node) and \(one.node)" }
      }
      return nil
    }
  }

  /// An original does not count against the replacement that has stood in for it while it was disconnected.
  private func isReturnedCopy(_ one: AllocationView, of other: AllocationView) -> Bool {
    guard one.group == other.group, one.index == other.index, !shape(revision: one.revision).isOnEveryNode else {
      return false
    }
    return [one, other].contains { allocation($0.id)?.wasEver { $0.clientStatus == "unknown" } == true }
  }

  private var exceededLimits: [Violation] {
    let quota: [Violation] = lasting(.quotaExceeded) { job, view in
      guard cluster.quota > 0, job.id == view.jobs.first?.id else { return nil }
      return demand(in: view, where: \.isLive) > cluster.quota ? "the jobs use more than their quota" : nil
    }
    let launches: [Violation] = lasting(.tooManyRunning) { job, view in
      let limit: Int = shape(of: job).maxRunning
      guard limit > 0, view.launches(of: job.id).count(where: { !$0.live.isEmpty }) > limit else { return nil }
      return "\(job.id) runs more than \(limit) launches"
    }
    return quota + launches
  }

  private var exceededTimeLimits: [Violation] {
    runs.compactMap { run in
      let limit: Milliseconds = shape(of: run).timeLimit
      let end: Milliseconds = min(run.signalledAt ?? run.endedAt, views.last?.time ?? 0)
      var deadline: Milliseconds = run.start.time + limit + cluster.latency
      guard limit > 0, end > deadline else { return nil }

      // The tour records a stall of its whole machine as a pause of the leader. An agent that returns needs time to start.
      var start: Milliseconds = deadline - cluster.latency
      for absence in steps([.killAgent, .pauseLeader], from: start, to: end).sorted(by: { $0.time < $1.time }) {
        let isOfNode: Bool = absence.node == nil || absence.node == run.start.node
        guard excuses(.agentDown, if: isOfNode && absence.time <= deadline) else { continue }

        start = max(start, absence.until)
        deadline = start + cluster.heartbeat + cluster.latency
      }
      return end > deadline
        ? Violation(.timeLimitExceeded, at: deadline, "\(run) runs beyond its max_run_duration") : nil
    }
  }

  private var earlyLeaders: [Violation] {
    runs.compactMap { run in
      guard shape(of: run).hasLeader, run.start.group == 0, let leader = allocation(of: run) else { return nil }

      let late: AllocationLife? = attempt(of: leader).first { member in
        let start: Milliseconds = runs(of: member.first.id).first?.start.time ?? Run.never
        return member.first.group != 0 && start > run.start.time + cluster.latency
      }
      return late.map { Violation(.leaderTooEarly, at: run.start.time, "\(run) starts before its worker \($0)") }
    }
  }

  /// The scheduler replaces at once what is due within this time, as Nomad's does.
  private static let rescheduleWindow: Milliseconds = 1_000

  private func earlyReschedules(_ runs: [Run]) -> [Violation] {
    runs.enumerated().compactMap { position, failed in
      // A canary bears the name of another instance, and has a release of its own. A second copy may have given way long ago.
      let successor = runs[(position + 1)...].first {
        $0.start.release == failed.start.release && $0.signalledAt ?? Run.never >= failed.endedAt
      }
      guard let next = successor else { return nil }

      let shape: JobShape = shape(of: failed)
      let time: Milliseconds = next.start.time
      guard failed.outcome == .crashed, !shape.isOnEveryNode, let old = allocation(of: failed),
        let new = allocation(of: next),
        old !== new, old.last.clientStatus == "failed", old.last.version == new.first.version,
        old.last.isCanary == new.first.isCanary, new.placedBy > failed.endedAt,
        time < failed.endedAt + (shape.rescheduleDelay ?? Run.never) - Self.rescheduleWindow
      else { return nil }

      // It was being replaced anyway, or a new value or version has given it a new chance.
      let wasMoving: Bool =
        wasForcedToStop(old, at: min(new.placedBy, time)) || !drains(of: old, by: time).isEmpty || new.first.isStandby
        || wasTarget(old, of: [.moveAllocation], by: old.firstTime(\.hasEnded) ?? failed.endedAt)
          && old.stoppedAt <= new.placedBy
      // The replacement may start with the old value, and get the new one in its turn.
      let wasValueSet: Bool =
        shape.hasTemplate && !steps([.setValue], from: failed.endedAt - cluster.latency, to: new.placedBy).isEmpty
      let hasNewValue: Bool = failed.start.value != next.start.value || wasValueSet
      let isChanged: Bool = views(from: failed.endedAt, to: time).contains {
        $0.job(old.job.id)?.version != new.job.version
      }
      // A later version has run the instance meanwhile, and it is that allocation which is replaced now.
      let wasUpdated: Bool = new.job.allocations(of: new.first.group).contains { between in
        between.index == new.first.index && between.version > old.last.version && !between.isCanary
          && !between.isStandby && between.clientStatus != "failed" && between.createIndex < new.first.createIndex
          && allocation(between.id).map { $0.placedBy > failed.endedAt } == true
      }
      let hasLostMember: Bool =
        shape.isGang
        && new.job.allocations.contains { member in
          allocation(member.id).map {
            wasForcedToStop($0, at: time) || shape.checkpoints && !drains(of: $0, by: time).isEmpty
          } ?? false
        }
      let isDelayUnknown: Bool =
        shape.reschedule != .never && wasClockWrong(on: failed.start.node, from: failed.endedAt, to: time)
      // An original that returns with a checkpoint goes on from it, whatever has become of its second copy.
      let resumesOriginal: Bool =
        shape.checkpoints && old.stoppedAt <= new.placedBy
        && new.job.allocations(of: new.first.group).contains { original in
          guard original.index == new.first.index, let life = allocation(original.id) else { return false }
          return life.wasEver { $0.clientStatus == "unknown" } && life.firstTime(\.hasEnded) ?? 0 > failed.endedAt
        }
      // The failed one was the second copy of a move. The first has been lost since, and that is what is replaced.
      let replacesLostCopy: Bool = new.job.allocations(of: new.first.group).contains { copy in
        guard copy.index == new.first.index, let life = allocation(copy.id), life !== old else { return false }
        return life.firstTime { $0.clientStatus == "lost" }.map((failed.endedAt...time).contains) == true
      }
      // Likewise if the move was given up, and the first copy has then had to stop.
      let replacesStoppedCopy: Bool = new.job.allocations(of: new.first.group).contains { copy in
        guard copy.index == new.first.index, let life = allocation(copy.id), life !== old else { return false }
        return (failed.endedAt...time).contains(life.stoppedAt) && wasTarget(life, of: [.stopAllocation], by: time)
      }
      if excuses(.nodeLost, if: replacesLostCopy) || excuses(.forcedMove, if: replacesStoppedCopy) { return nil }
      if excuses(.checkpoint, if: resumesOriginal) || excuses(.alreadyMoving, if: wasMoving) { return nil }
      if excuses(.newVersion, if: hasNewValue || isChanged || wasUpdated) { return nil }
      if excuses(.gangBroken, if: hasLostMember) { return nil }

      let isRequested: Bool = steps([.forceReschedule], from: failed.endedAt, to: time).contains {
        $0.job == old.job.id
      }
      if excuses(.restartRequested, if: isRequested) || isDelayUnknown { return nil }

      let rule: Rule = new.first.version == new.job.version ? .rescheduleIgnored : .oldVersionRescheduleIgnored
      return Violation(rule, at: time, "\(next) starts \(time - failed.endedAt) ms after \(failed) has failed")
    }
  }
}
