/// Property 4: success means that the work ran to its end.
extension ClusterHistory {
  var completion: [Violation] { falseSuccesses + falseCompletions + killedWork }

  private func hasFinished(_ allocation: AllocationLife, by time: Milliseconds) -> Bool {
    runs(of: allocation.first.id).contains { $0.outcome == .finished && $0.endedAt <= time + cluster.latency }
  }

  private func hasFinishedLeader(_ worker: AllocationLife, by time: Milliseconds) -> Bool {
    guard shape(of: worker.job).hasLeader, worker.first.group != 0 else { return false }

    let leaders: [AllocationLife] = attempt(of: worker).filter { $0.first.group == 0 }
    return !leaders.isEmpty && leaders.allSatisfy { hasFinished($0, by: time) }
  }

  /// Whether all the work of a job's revision was really done.
  private func isDone(_ job: JobView, by time: Milliseconds) -> Bool {
    let own: [AllocationLife] = allocations.filter {
      $0.job.id == job.id && $0.job.createIndex == job.createIndex && $0.wasEver { $0.revision == job.revision }
    }
    let finished: [AllocationView] = own.filter { hasFinished($0, by: time) }.map(\.first)
    guard shape(of: job).isOnEveryNode else {
      // A leader's result is the job's.
      return job.groups.prefix(shape(of: job).hasLeader ? 1 : .max).allSatisfy { group in
        Set(finished.filter { $0.group == group.number }.map(\.index)).count >= group.count
      }
    }

    // A sysbatch job's work is that of the nodes on which it has begun.
    let begun: [AllocationView] = job.allocations.filter { $0.revision == job.revision && !runs(of: $0.id).isEmpty }
    func place(_ node: Int) -> String { shape(of: job).distinct == .racks ? ClusterShape.rack(of: node) : String(node) }
    return begun.allSatisfy { work in finished.contains { $0.group == work.group && place($0.node) == place(work.node) }
    }
  }

  private var falseSuccesses: [Violation] {
    allocations.compactMap { allocation in
      guard shape(of: allocation.job).isBatch, let time = allocation.firstTime(\.hasSucceeded),
        !hasFinished(allocation, by: time), !excuses(.gang, if: hasFinishedLeader(allocation, by: time))
      else { return nil }
      return Violation(.falseSuccess, at: time, "\(allocation) is called successful, but did not finish its work")
    }
  }

  private var falseCompletions: [Violation] {
    lasting(.falseCompletion) { job, view in
      job.health == "complete" && !isDone(job, by: view.time) ? "\(job.id) is complete, but its work is not done" : nil
    }
  }

  private func hadToEnd(_ work: AllocationLife, at time: Milliseconds) -> Bool {
    let shape = shape(revision: work.first.revision)
    return excuses(.workLimit, if: time - work.placedAfter >= shape.workingTime ?? Run.never)
      || excuses(.workLimit, if: shape.checkpoints && wasDrained(work, at: time))
      || wasForcedToStop(work, at: time)
  }

  /// Whether another member of the same attempt had failed or had to end.
  private func hasLostMember(beside member: AllocationLife, at time: Milliseconds) -> Bool {
    attempt(of: member).contains { other in
      let failedAt = other.firstTime { $0.clientStatus == "failed" } ?? Run.never
      let signalledAt = runs(of: other.first.id).last?.signalledAt ?? time
      // A member whose GPU is dead never gets as far as a run.
      let hasLostDevice =
        group(of: other.first).gpus > 0 && other.wasEver { $0.clientStatus == "lost" }
        && steps([.breakDevice], from: other.placedAfter, to: time).contains { $0.node == other.first.node }
      return other !== member
        && (failedAt <= nextView(after: time) || excuses(.hostFailed, if: hasLostDevice) || hadToEnd(other, at: time)
          || hadToEnd(other, at: min(signalledAt, time)))
    }
  }

  /// Batch work is cut short only for a reason that concerns it.
  private var killedWork: [Violation] {
    runs.compactMap { run in
      let shape: JobShape = shape(of: run)
      guard shape.isBatch, let time = stopTime(of: run), let allocation = allocation(of: run) else { return nil }

      let siblings: [AllocationLife] = allocations.filter { $0.job.id == allocation.job.id && $0 !== allocation }
      let hasTwin: Bool = siblings.contains { sibling in
        let isSameInstance: Bool =
          sibling.first.group == run.start.group && sibling.first.index == run.start.index
          && (!shape.isOnEveryNode || sibling.first.node == run.start.node)
        let isRival: Bool = isSameInstance || shape.separates(sibling.first, from: run.start.group, on: run.start.node)
        let since = sibling.firstTime { $0.clientStatus == "unknown" || $0.hasSucceeded && isSameInstance }
        return isRival && since ?? Run.never <= nextView(after: time)
      }

      let isOutdated: Bool = views(from: min(allocation.stoppedAt, time), to: time).contains { view in
        view.job(allocation.job.id).map { $0.version != allocation.last.version } ?? false
      }

      if hadToEnd(allocation, at: time) || excuses(.newVersion, if: isOutdated) || excuses(.secondCopy, if: hasTwin) {
        return nil
      }
      if excuses(.gang, if: hasFinishedLeader(allocation, by: time)) { return nil }
      if excuses(.gang, if: shape.isGang && hasLostMember(beside: allocation, at: time)) { return nil }
      return Violation(.workKilled, at: time, "\(run) was stopped without a reason")
    }
  }
}
