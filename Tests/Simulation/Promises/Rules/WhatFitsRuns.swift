/// Promise 8.
extension ClusterHistory {
  var waiting: [Violation] { falseReasons + differingPlans + servicesBehindBatchWork }

  private var falseReasons: [Violation] {
    lasting(.falseReason) { job, view in
      let needsOneNode: Bool = !shape(of: job).isGang && !shape(of: job).isOnEveryNode && !launchesJobs(job)
      guard job.health == "blocked", needsOneNode, job.reason.contains("CPU"),
        let node = nodes(fitting: blamedGroup(of: job), of: job, in: view).first
      else { return nil }
      return "\(job.id) fits on node \(node), but its status says: \(job.reason)"
    }
  }

  /// The reason of a job with several groups begins with the one that it is about.
  private func blamedGroup(of job: JobView) -> Int {
    GroupShape.names.firstIndex { job.reason.hasPrefix("group \"\($0)\"") } ?? 0
  }

  private var differingPlans: [Violation] {
    steps.compactMap { step in
      guard step.planFits == true, let shape = step.shape, shape.prerequisite.isEmpty, !shape.isOnEveryNode,
        let job = views.first(where: { $0.time > step.until })?.job(step.job),
        job.revision == shape.revision, job.health == "blocked", job.allocations.isEmpty
      else { return nil }
      return Violation(.planDiffers, at: step.time, "the plan placed \(job.id), but it waits: \(job.reason)")
    }
  }

  /// Only a job of a higher priority, or another service, may keep a new service waiting. A failed deployment places nothing.
  private var servicesBehindBatchWork: [Violation] {
    lasting(.waitsBehindReservation) { job, view in
      guard job.health == "blocked", shape(of: job).kind == .service, job.allocations.isEmpty,
        job.deployment?.status != "failed",
        let node = job.groups.filter({ $0.count > 0 }).flatMap({ nodes(fitting: $0.number, of: job, in: view) }).first
      else { return nil }

      let isOutranked: Bool = rivals(of: job, in: view).contains {
        !shape(of: $0).isBatch || shape(of: $0).priority > shape(of: job).priority
      }
      return isOutranked ? nil : "\(job.id) waits, but fits on node \(node)"
    }
  }

  /// The other jobs that wait for batch work to end, and may have capacity reserved for them.
  func rivals(of job: JobView, in view: ClusterView) -> [JobView] {
    guard view.jobs.contains(where: { shape(of: $0).isBatch && !$0.live.isEmpty }) else { return [] }
    return view.jobs.filter { other in
      other.id != job.id && !other.isDead && !launchesJobs(other) && !shape(of: other).isOnEveryNode
        && other.groups.contains { group in
          other.live(of: group.number).count { $0.version == other.version } < group.count
        }
    }
  }

  func launchesJobs(_ job: JobView) -> Bool { job.parent.isEmpty && shape(of: job).launch != .once }
}
