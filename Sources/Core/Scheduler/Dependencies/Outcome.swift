import Codec
package import Model
import Reconciler
package import State

/// Whether a job or a group has the status that another waits for. The texts are clauses about it, such as "has failed".
package enum Outcome: Equatable {
  case met
  case waiting(String)
  case impossible(String)

  /// Of a job's current version. For a job that launches others, of its launches once all have ended.
  /// - Parameter waitStart: the log index at which the dependent job began to wait.
  init(of key: JobKey, _ goal: Prerequisite.Goal, _ state: StateReader, waitStart: UInt64) {
    guard let stored = state.job(key) else {
      self = .waiting("is not registered")
      return
    }
    if goal == .healthy, let undone = Self.rolledBackVersion(of: stored, after: waitStart, state) {
      self = .impossible("was rolled back, because the deployment of version \(undone) failed")
      return
    }
    guard stored.spec.value.launchesChildren else {
      self = Self.ofRun(stored, goal, state)
      return
    }
    let children: JobChildrenSummary = state.summary(ofJob: key)?.children ?? JobChildrenSummary()
    if goal == .healthy {
      self = .impossible("only launches other jobs; wait for \"successful\"")
    } else if children.pending + children.running > 0 {
      self = .waiting("has a launch that has not ended")
    } else if let last = state.lastChild(of: key) {
      self = Self.ofLaunches(last: last, awaited: state.children(of: key, unfinishedAfter: waitStart), goal, state)
    } else if stored.isStopped {
      self = goal == .dead ? .met : .impossible("was stopped")
    } else {
      self = .waiting("has launched nothing")
    }
  }

  /// Returns the version that `auto_revert` has undone since a log index, if the job still runs that rollback.
  ///
  /// A failure and its rollback are one log entry, so the job's current deployment is never seen to fail. The restored version
  /// gets healthy, but it is not the version that was waited for.
  private static func rolledBackVersion(of stored: StoredJob, after index: UInt64, _ state: StateReader) -> UInt64? {
    let job: Job = stored.spec.value
    guard job.jobModifyIndex ?? 0 > index else { return nil }

    return state.deployments(ofJob: stored.key).lazy.map(\.value).first {
      $0.wasRolledBack && $0.jobCreateIndex == job.createIndex && $0.jobVersion &+ 1 == job.version
    }?.jobVersion
  }

  private static func ofLaunches(
    last: StoredJob, awaited: [StoredJob], _ goal: Prerequisite.Goal, _ state: StateReader
  ) -> Outcome {
    let ofLast: Outcome = ofRun(last, goal, state)
    guard ofLast == .met else { return ofLast }

    for launch in awaited where !wasRetried(launch, state) {
      switch ofRun(launch, goal, state) {
      case .met: continue
      case .waiting(let clause): return .waiting("has a launch, \"\(launch.key.id)\", that \(clause)")
      case .impossible(let clause):
        return .impossible(
          "has a launch, \"\(launch.key.id)\", that \(clause); launch that work again first, as a new wait ignores it")
      }
    }
    return .met
  }

  /// Whether the launch is a row of a sweep that `-retry-failed` has dispatched again. The retry decides in its place.
  private static func wasRetried(_ launch: StoredJob, _ state: StateReader) -> Bool {
    guard let parent = launch.spec.value.parentKey,
      let token = launch.spec.value.dispatchIdempotencyToken.flatMap(Sweep.tokenOfRetry(after:))
    else { return false }
    return state.child(of: parent, withToken: token) != nil
  }

  package static func ofRun(_ stored: StoredJob, _ goal: Prerequisite.Goal, _ state: StateReader) -> Outcome {
    // Stopping makes a version, but does not undo the work of the one before.
    let job: Job = (stored.versions.first { $0.spec.value.stop != true } ?? stored.versions[0]).spec.value
    if goal == .successful, job.isLongRunning {
      return .impossible("is a \(job.type ?? .service) job, which does not end; wait for \"healthy\"")
    }
    if goal != .healthy, stored.status != .dead { return .waiting("is \(stored.status)") }
    let all: [Shared<StoredAllocation>] = state.allocations(ofJob: stored.key)
    if goal == .dead { return all.allSatisfy(\.value.isClientTerminal) ? .met : .waiting("is stopping") }
    let byGroup: [String: [Shared<StoredAllocation>]] = Dictionary(grouping: all) { $0.value.groupName }
    if stored.dependencies?.value.failed.isEmpty == false { return .impossible("has a dependency that failed") }
    if !job.isLongRunning, job.taskGroups.contains(where: { isCutShort($0, of: stored, byGroup[$0.name] ?? []) }) {
      return .impossible("was scaled to 0 before it had succeeded")
    }
    if job.isLongRunning, !stored.isStopped, job.taskGroups.allSatisfy({ $0.count == 0 }) {
      return .waiting("is scaled to 0")
    }
    let isReached: Bool =
      !isBeingUpdated(stored, all, state)
      && job.taskGroups.allSatisfy { reaches(goal, $0, of: job, byGroup[$0.name] ?? [], state) }
    if isReached, !stored.isHeldByDependency, !(stored.isStopped && job.isLongRunning) { return .met }
    // Its node may yet report that the work ended before the stop arrived.
    if goal == .successful, all.contains(where: { willReport($0.value, state) }) { return .waiting("is stopping") }
    if stored.isStopped { return .impossible("was stopped") }
    if stored.status == .dead { return failure(of: job, all) }
    return ofDeployment(of: stored.key, state)
  }

  /// Whether an update is still to replace some allocations by itself. Until then, a system job's first nodes can be all
  /// that there is of the current version, and their health would pass for the job's.
  private static func isBeingUpdated(
    _ stored: StoredJob, _ allocations: [Shared<StoredAllocation>], _ state: StateReader
  ) -> Bool {
    let job: Job = stored.spec.value
    let deployment: Deployment? = state.currentDeployment(ofJob: stored.key)

    // A deployment can succeed without some nodes, which then keep the earlier version.
    guard job.isLongRunning, deployment?.status != .successful else { return false }

    // The waiting job may be the test that decides on the promotion. Each would then wait for the other.
    let needsPromotion: Bool = deployment?.needsManualPromotion(state) == true
    if needsPromotion, !job.runsOnEveryNode { return false }

    return allocations.lazy.map(\.value).contains {
      // A system job's groups without canaries go on meanwhile.
      if needsPromotion, deployment?.taskGroups[$0.groupName]?.awaitsPromotion == true { return false }

      return !$0.isTerminal && $0.clientStatus != .unknown && $0.awaitsUpdate(to: job, state)
    }
  }

  private static func willReport(_ allocation: StoredAllocation, _ state: StateReader) -> Bool {
    let mayRun: Bool = allocation.clientStatus == .running || allocation.clientStatus == .unknown
    return mayRun && state.node(allocation.nodeID)?.value.status == .ready
  }

  /// A group without instances has nothing left to do, but scaling it there does not do the work that it had.
  private static func isCutShort(_ group: TaskGroup, of stored: StoredJob, _ allocations: [Shared<StoredAllocation>])
    -> Bool
  {
    guard group.count == 0,
      let event = stored.scalingEvents[group.name]?.first(where: { $0.count != nil && $0.previousCount > 0 }),
      event.count == 0,
      let before = stored.versions.first(where: { $0.spec.value.group(named: group.name)?.count != 0 })?.spec.value,
      before.jobModifyIndex ?? 0 < event.createIndex
    else { return false }
    let progress: BatchProgress = .init(of: before, allocations)
    return progress.succeeded < event.previousCount || !progress.unfinished.isEmpty
  }

  /// Of a group that is not held back itself.
  static func ofGroup(
    _ group: TaskGroup, of stored: StoredJob, _ goal: Prerequisite.Goal, _ allocations: [Shared<StoredAllocation>],
    _ state: StateReader, now: Timestamp
  ) -> Outcome {
    let job: Job = stored.spec.value
    if reaches(goal, group, of: job, allocations, state) { return .met }
    if job.isLongRunning { return ofDeployment(of: stored.key, state) }
    guard allocations.allSatisfy(\.value.isClientTerminal) else { return .waiting("is running") }
    if state.budget(of: group.name, in: stored.key, running: stored.spec, now: now)?.hasWorkLeft != false {
      return .waiting("is pending")
    }
    return goal == .dead ? .met : failure(of: job, allocations)
  }

  private static func ofDeployment(of key: JobKey, _ state: StateReader) -> Outcome {
    state.currentDeployment(ofJob: key)?.status == .failed
      ? .impossible("has a deployment that failed") : .waiting("is not healthy")
  }

  /// Whether all of a group's allocations have succeeded, or else are healthy if that is the goal.
  private static func reaches(
    _ goal: Prerequisite.Goal, _ group: TaskGroup, of job: Job, _ allocations: [Shared<StoredAllocation>],
    _ state: StateReader
  ) -> Bool {
    var good: Int = 0
    let open: [StoredAllocation]
    if job.isLongRunning {
      let live = allocations.map(\.value).filter { $0.runs(job) && !$0.isTerminal && !$0.isStandby }
      open = job.runsOnEveryNode ? live + awaitingRetry(of: job, among: allocations, state) : live
    } else {
      let progress: BatchProgress = .init(of: job, allocations)
      good = progress.succeeded
      open = progress.unfinished
    }

    let healthy: Int = goal == .healthy ? open.count { isHealthy($0, state) } : 0
    good += healthy
    guard job.runsOnEveryNode, group.count != 0 else { return good >= group.count ?? 1 }
    return good > 0 && healthy == open.count
  }

  /// Returns the failed allocations that a system job is to replace. It has no count by which their nodes would be missed.
  private static func awaitingRetry(of job: Job, among allocations: [Shared<StoredAllocation>], _ state: StateReader)
    -> [StoredAllocation]
  {
    let groups = Set(allocations.map(\.value.groupName))
    return groups.sorted().flatMap { state.holders(of: $0, in: job.storedKey) }.filter { last in
      let node = state.node(last.nodeID)?.value
      let isRetried = node?.schedulingEligibility == .eligible && !state.isCutOff(last.nodeID)
      return last.runs(job) && last.clientStatus == .failed && !last.isServerTerminal && isRetried
    }
  }

  private static func isHealthy(_ allocation: StoredAllocation, _ state: StateReader) -> Bool {
    if allocation.isTerminal { return false }
    if state.deployment(allocation.deploymentID)?.value.isActive == true, allocation.deploymentStatus?.healthy != true {
      return false
    }
    let health: AllocationHealth = AllocationHealth(allocation, state)
    return health.isRunning && (health.problem?.severity ?? .unreported) == .unreported
  }

  private static func failure(of job: Job, _ allocations: [Shared<StoredAllocation>]) -> Outcome {
    let last: [StoredAllocation] = allocations.map(\.value).filter { $0.runs(job) && $0.nextAllocation.isNone }
    if let cause = last.first(where: { $0.clientStatus == .failed && !$0.isServerTerminal }).flatMap(
      TaskFailure.init(of:))
    {
      return .impossible("has failed (\(cause.sentence))")
    }
    return .impossible(last.contains(where: \.hasRunOutOfTime) ? "exceeded its max_run_duration" : "has failed")
  }
}

extension Deployment {
  /// Whether all its canaries are healthy, and it goes on only when somebody promotes them.
  package func needsManualPromotion(_ state: StateReader) -> Bool {
    let isManual: Bool = taskGroups.values.contains { $0.awaitsPromotion && !$0.autoPromote }
    return isActive && isManual && obstacleToPromotion(state) == nil
  }
}

extension StoredAllocation {
  /// Whether the update to this version is to replace it. A system job's update passes ineligible nodes over.
  package func awaitsUpdate(to version: Job, _ state: StateReader) -> Bool {
    if runs(version) { return false }
    return !version.runsOnEveryNode || state.node(nodeID)?.value.schedulingEligibility == .eligible
  }
}
