/// Promise 8.
extension ClusterHistory {
  var waiting: [Violation] { falseReasons + unfoundedReservations + differingPlans }

  private var falseReasons: [Violation] {
    lasting(.falseReason) { job, view in
      guard !job.health.isEmpty, !job.isStopped, !launchesJobs(job) else { return nil }

      return job.groups.first { !isTrue(reasonOf: $0, job, in: view) }.map {
        "\(job.id).\($0.number) has the wait reason \"\($0.waitReason)\": \(job.reason)"
      }
    }
  }

  private func isTrue(reasonOf group: GroupView, _ job: JobView, in view: ClusterView) -> Bool {
    let shape: JobShape = shape(of: job)
    let own: [AllocationView] = job.allocations(of: group.number)

    switch group.waitReason {
    case "":
      let present: Int = own.count { !$0.hasEnded || shape.isBatch && $0.hasSucceeded }
      let mayHaveConcluded: Bool = shape.isBatch && (job.isDead || job.health == "complete" || shape.timeLimit > 0)
      return shape.isOnEveryNode || present >= group.count || excuses(.workConcluded, if: mayHaveConcluded)
    // The place that the sums show may be the one that another of its groups is waiting for.
    case "resources" where excuses(.reservation, if: blamesReservation(job)): return true
    case "resources", "constraints": return !fits(group.number, of: job, in: view)
    case "quota": return cluster.quota > 0 && !fits(group.number, of: job, in: view)
    // `unfoundedReservations` looks for the holder.
    case "reserved", "reserved-quota": return group.waitReason == "reserved" || cluster.quota > 0
    case "dependency", "dependency-failed": return !shape.prerequisite.isEmpty
    case "concurrency-limit":
      return view.launches(of: job.parent).count { $0.allocations.contains { !$0.hasEnded } }
        >= max(shape.maxRunning, 1)
    case "delay", "not-rescheduled": return own.contains { !$0.isLive }
    case "disconnected":
      if shape.isBatch, own.contains(where: { $0.clientStatus == "lost" }) { return true }
      return (own + purgedAllocations(namedLike: job, in: view)).contains { view.node($0.node)?.isReady != true }
    case "disk":
      return waitsForDisk(group.number, of: job, in: view)
        || own.contains { $0.isLive && lacksRequiredDisk($0, of: job, in: view) }
    case "volume": return shape.group(group.number).volume == .movable && view.volumeNode == nil
    case "checkpoint": return shape.checkpoints && own.contains { !$0.hasEnded }
    case "gang":
      let awaitsPurged: Bool = !purgedAllocations(namedLike: job, in: view).isEmpty
      return shape.isGang && (awaitsPurged || job.allocations.contains { !$0.isLive })
    case "deployment": return job.deployment.map { $0.status == "failed" || !$0.unpromotedGroups.isEmpty } ?? false
    case "disruption-budget":
      let isMoving: Bool =
        job.live(of: group.number).count { !$0.isCanary } > group.count || own.contains { $0.isStandby && !$0.hasEnded }
      let available: Int = min(group.passing, job.live(of: group.number).count(where: \.isJudged))
      return !shape.isBatch && (available < group.count || isMoving || shape.isOnEveryNode)
    case "template-halt":
      return own.contains { held in
        let isLeaving: Bool = !held.hasEnded && view.node(held.node)?.isDraining == true
        return isLeaving && self.shape(revision: held.revision).hasTemplate && hasTriedAnotherValue(job, by: view.time)
      }
    // No scenario has a cause for the others, and `evaluation` must not last.
    default: return false
    }
  }

  /// Only a change of the value can halt a rollout.
  private func hasTriedAnotherValue(_ job: JobView, by time: Milliseconds) -> Bool {
    Set(runs.filter { $0.start.job == job.id && $0.start.time <= time }.compactMap(\.start.value)).count > 1
  }

  /// Whether the sums show a node for what a group lacks, in each version that may be the missing one.
  func fits(_ group: Int, of job: JobView, in view: ClusterView) -> Bool {
    let isRolledOut: Bool = job.deployment?.status == "successful"
    let isMixed: Bool = job.allocations.contains { $0.version != job.version && !($0.hasEnded && isRolledOut) }

    // The sums do not know which node a system job's update has reached, or what a gang keeps of its capacity.
    if isMixed, excuses(.mixedVersions, if: shape(of: job).isOnEveryNode || shape(of: job).isGang) { return false }

    var revisions: Set<Int> = [job.revision]
    if isMixed || job.deployment?.status == "failed" {
      let earlier: [JobView] = views(from: 0, to: view.time).compactMap { $0.job(job.id) }
      revisions.formUnion(
        earlier.filter { $0.createIndex == job.createIndex && $0.count(of: group) > 0 }.map(\.revision))
    }

    return revisions.allSatisfy { revision in
      var version: JobView = job
      version.revision = revision
      return fits(group, ofVersion: version, in: view)
    }
  }

  private func fits(_ group: Int, ofVersion job: JobView, in view: ClusterView) -> Bool {
    if shape(of: job).isGang { return arrangement(ofGang: job, in: view) != nil }

    // A launch that has finished goes to no further node.
    if !job.parent.isEmpty,
      excuses(.workConcluded, if: views.contains(where: { $0.time <= view.time && $0.job(job.id)?.isDead == true }))
    {
      return false
    }
    let visited: [Int] = shape(of: job).isOnEveryNode ? job.allocations(of: group).map(\.node) : []
    let fitting: [Int] = nodes(fitting: group, of: job, in: view)

    // A system job has to return to each node that it ran on, so one of them without capacity makes the reason true.
    let lacksOwnNode: Bool = visited.contains { node in
      shape(of: job).kind == .system && !fitting.contains(node) && view.node(node)?.takesWork == true
        && !job.live(of: group).contains { $0.node == node }
    }
    return !excuses(.noCapacity, if: lacksOwnNode) && fitting.contains { !visited.contains($0) }
  }

  private var differingPlans: [Violation] {
    steps.compactMap { step in
      guard step.planFits == true, let shape = step.shape, shape.launch == .once, shape.prerequisite.isEmpty,
        !shape.isOnEveryNode,
        let job = views.first(where: { $0.time > step.until })?.job(step.job),
        job.revision == shape.revision, job.health == "blocked", job.allocations.isEmpty
      else { return nil }
      return Violation(.planDiffers, at: step.time, "the plan placed \(job.id), but it waits: \(job.reason)")
    }
  }

  private var unfoundedReservations: [Violation] {
    lasting(.waitsBehindReservation) { job, view in
      guard blamesReservation(job), !waitsForReservation(job, in: view) else { return nil }
      return "no job may reserve against \(job.id), but: \(job.reason)"
    }
  }

  private func blamesReservation(_ job: JobView) -> Bool {
    job.groups.contains { $0.waitReason == "reserved" || $0.waitReason == "reserved-quota" }
  }

  /// The exception of the promise: the job says that it waits for a reservation, and another is entitled to one.
  func waitsForReservation(_ job: JobView, in view: ClusterView) -> Bool {
    blamesReservation(job) && mayMeetReservation(job, in: view)
  }

  /// Whether another job is entitled to capacity that looks free to this one.
  func mayMeetReservation(_ job: JobView, in view: ClusterView) -> Bool {
    excuses(.reservation, if: view.jobs.contains { $0.id != job.id && mayReserve($0, against: job, in: view) })
  }

  private func mayReserve(_ other: JobView, against job: JobView, in view: ClusterView) -> Bool {
    let holder: JobShape = shape(of: other)
    let waiter: JobShape = shape(of: job)
    guard !other.isDead, !launchesJobs(other), !holder.isOnEveryNode, holder.priority >= waiter.priority else {
      return false
    }

    let outranks: Bool = holder.priority > waiter.priority
    let hasCrashed: Bool =
      holder.kind == .service && other.allocations.contains { $0.hasEnded && $0.desiredStatus == "run" }
    if hasCrashed, outranks || waiter.kind == .batch && cluster.quota > 0 { return true }

    // Batch work never delays a service of its priority, and the queue delays no service that has run.
    let isNewService: Bool = waiter.kind == .service && job.allocations.isEmpty
    let yields: Bool = waiter.kind == .batch || isNewService && (outranks || holder.kind == .service)
    let isQueued: Bool = other.groups.contains { !$0.waitReason.isEmpty }
    let willEnd: Bool = occupants(in: view).contains { shape(revision: $0.revision).isBatch }
    return yields && isQueued && (willEnd || holder.isGang)
  }

  func launchesJobs(_ job: JobView) -> Bool { job.parent.isEmpty && shape(of: job).launch != .once }
}
