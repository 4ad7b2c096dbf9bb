import Codec
public import Model
import Scheduler
public import State

/// The one judgement of a job. It costs as much as the job has allocations, and a dry run if some are missing.
extension JobHealth {
  /// How a job of `state` is doing.
  /// - Parameter waits: of that state, or of a later one.
  public init(of stored: StoredJob, in state: StateReader, waits: WaitReport) {
    self.init()
    namespace = stored.key.namespace
    jobID = stored.key.id
    let job: Job = stored.spec.value
    if job.launchesChildren {
      status = stored.isStopped ? .stopped : .active
      if !stored.isStopped, !job.isParameterized { judgeLaunches(of: stored, state, waits) }
      return
    }

    // Those of a job that was purged are not this one's.
    let allocations = state.allocations(ofJob: stored.key).filter { $0.value.job.value.createIndex == job.createIndex }
    let byGroup: [String: [Shared<StoredAllocation>]] = Dictionary(grouping: allocations) {
      stored.currentGroupName(of: $0.value)
    }
    let deployment: Deployment? = state.latestDeployment(ofJob: stored.key).map(\.value).flatMap {
      $0.jobVersion == job.version && $0.jobCreateIndex == job.createIndex ? $0 : nil
    }
    let statuses: [GroupStatus] = job.taskGroups.map {
      GroupStatus($0, of: stored, byGroup[$0.name] ?? [], deployment: deployment, state, waits)
    }

    groups = statuses.map(\.counts)
    for group in groups {
      wanted &+= group.wanted
      running += group.running
      passing += group.passing
    }
    if stored.isStopped {
      status = .stopped
      return
    }

    let worst: GroupStatus? = statuses.filter { $0.condition != nil }.max {
      if $0.condition?.severity == $1.condition?.severity { return $0.awaitsGang && !$1.awaitsGang }
      return ($0.condition?.severity).isBelow($1.condition?.severity)
    }
    if let worst, let condition = worst.condition {
      reason = (groups.count > 1 ? "group \"\(worst.counts.name)\": " : "") + worst.counts.reason
      allocID = condition.allocation
    }
    let codes: [WaitCode] = [worst?.counts.waitReason ?? ""] + groups.map(\.waitReason)
    waitReason = codes.first { !$0.isZero } ?? ""

    let severity: Severity? = worst?.condition?.severity
    if deployment?.isActive != true, job.taskGroups.allSatisfy({ $0.count == 0 }) {
      status = .scaledToZero
    } else if job.type == .batch || job.type == .sysbatch {
      status = statusOfBatch(severity, statuses, hasEnded: stored.status == .dead)

      // A group without instances lacks nothing, but may have been scaled away from its work.
      let hasEmptyGroup: Bool = job.taskGroups.contains { $0.count == 0 }
      if status == .complete, hasEmptyGroup, case .impossible(let clause) = Outcome.ofRun(stored, .successful, state) {
        status = .failed
        reason = "it " + clause
      }
    } else {
      status = statusOfService(
        severity, statuses, isDeploying: deployment?.isActive == true || statuses.contains(where: \.isChanging))
    }

    if ![.complete, .failed].contains(status) { judgeUsedNames(of: job, state) }

    if let problem = state.planRefusal(of: stored.key) {
      if status != .failing { status = running > 0 ? .degraded : .blocked }
      reason = "\(problem); \(WaitWords.afterRefusal)"
      waitReason = .evaluation
    }
  }

  /// A call to a name that no job offers fails, however well the caller's own tasks do.
  private mutating func judgeUsedNames(of job: Job, _ state: StateReader) {
    let callers: [TaskGroup] = job.taskGroups.filter { $0.count != 0 }
    let names: Set<String> = Set(callers.flatMap { state.unofferedNames(usedBy: $0, in: namespace) })
    if names.isEmpty { return }

    let listed: String = names.sorted().map { "\"\($0)\"" }.joined(separator: ", ")
    let problem: String = "it uses \(listed), which no job of namespace \"\(namespace)\" offers as a private service"
    reason = reason.isEmpty ? problem : "\(reason); \(problem)"
    if [.healthy, .running].contains(status) { status = .degraded }
  }

  private func statusOfService(_ severity: Severity?, _ statuses: [GroupStatus], isDeploying: Bool) -> Status {
    switch severity {
    case .fault: statuses.contains { $0.serving > 0 } ? .degraded : .failing
    case .unplaced: statuses.contains { $0.placed > 0 } ? .degraded : .blocked
    case .impaired: .degraded
    case .paused where wanted == 0: .active
    case _ where isDeploying: .deploying
    case .waiting, .rollout: .starting
    case .unreported: .running
    case .paused, nil: .healthy
    }
  }

  private func statusOfBatch(_ severity: Severity?, _ statuses: [GroupStatus], hasEnded: Bool) -> Status {
    switch severity {
    case .fault where hasEnded, .unplaced where hasEnded: .failed
    case .fault: passing > 0 ? .degraded : .failing
    case .impaired: .degraded
    // Work that is queued behind the job's own is in order.
    case .unplaced where !statuses.contains { $0.placed > 0 }: .blocked
    case _ where hasEnded: .complete
    case .paused where wanted == 0: .active
    default: running > 0 ? .running : .starting
    }
  }

  /// A periodic job does as its last launch does, or the one before while that has no outcome.
  private mutating func judgeLaunches(of parent: StoredJob, _ state: StateReader, _ waits: WaitReport) {
    let key: JobKey = parent.key
    // Without those of a purged job. Not by their ids, which end in the time of a clock that may have been wrong.
    let launches: [StoredJob] = (state.jobsByParent[key] ?? OrderedTable())
      .compactMap { state.job(JobKey(key.namespace, $0.key.text)) }
      .filter { $0.spec.value.createIndex ?? 0 > parent.spec.value.createIndex ?? 0 }
      .sorted { ($0.spec.value.createIndex ?? 0) < ($1.spec.value.createIndex ?? 0) }

    // After `job periodic force`, the launch that holds up the schedule is not the last, and the last may have succeeded.
    let prohibitsOverlap: Bool = parent.spec.value.periodic?.prohibitOverlap == true
    let unfinished: StoredJob? = prohibitsOverlap ? state.unfinishedChild(of: key) : nil
    let recent: [StoredJob] = launches.suffix(2).reversed().filter { $0.key != unfinished?.key }

    if unfinished == nil, let excess = Self.excessThatSkips(parent, after: launches.last, state) {
      status = .blocked
      reason = "its launches are skipped: \(excess)"
      waitReason = .quota
      return
    }

    for launch in [unfinished].compactMap(\.self) + recent {
      if launch.spec.value.launchesChildren { return }
      var health = JobHealth(of: launch, in: state, waits: waits)

      // A launch has no deployment, whose deadline would end a start that hangs. The next launch's time takes that place.
      let isOverdue: Bool = parent.lastLaunch.nanoseconds > launch.spec.value.submitTime ?? .max
      let awaitsInput: Bool = state.allocation(health.allocID)?.value.awaitsInput == true
      if awaitsInput && health.status == .running {
        health.status = .degraded
      } else if health.status == .starting, isOverdue || awaitsInput {
        health.status = .blocked
      }

      if isOverdue || health.status == .blocked, launch.key == unfinished?.key, launch.status != .dead {
        let skipping: String =
          "later launches are skipped until it ends; `serai job stop \(launch.key.asCommandTarget)` ends it"
        reason = "launch \"\(launch.key.id)\" still runs, and \(skipping)"
        health.reason += "; " + skipping
      } else if isOverdue, launch.key == unfinished?.key {
        reason = "launch \"\(launch.key.id)\" is still stopping, and later launches are skipped until it has stopped"
      }

      if health.status == .running || health.status == .starting { continue }
      guard [.failed, .failing, .degraded, .blocked].contains(health.status) else { return }
      status = health.status == .failed ? .failing : health.status
      reason = "launch \"\(launch.key.id)\": " + health.reason.replacing(launch.key.id + ".", with: "")
      allocID = health.allocID
      waitReason = health.waitReason
      return
    }
  }

  /// Returns the storage limit that would refuse a launch now, if the last launch that was due has made no job.
  private static func excessThatSkips(_ parent: StoredJob, after last: StoredJob?, _ state: StateReader)
    -> StorageExcess?
  {
    guard parent.spec.value.isPeriodic, parent.lastLaunch.nanoseconds > last?.spec.value.submitTime ?? 0 else {
      return nil
    }

    var launch: ChildJobLaunch = .init()
    launch.namespace = parent.key.namespace
    launch.parentID = parent.key.id
    launch.evaluations = [Evaluation()]
    return state.storageExcess(of: .childJobLaunch(launch), region: parent.spec.value.region ?? "global")
  }
}

extension StoredJob {
  /// The group whose instance an allocation runs. It keeps its old name until the update of a renamed group replaces it.
  func currentGroupName(of allocation: StoredAllocation) -> String {
    let name: String = allocation.groupName
    if spec.value.group(named: name) != nil { return name }
    return spec.value.taskGroups.first { records?.groups[$0.name]?.rollout.formerNames.contains(name) == true }?.name
      ?? name
  }
}

extension StoredAllocation {
  /// Whether a task cannot start until something outside appears, such as the variable of a template.
  fileprivate var awaitsInput: Bool {
    taskStates.values.contains { $0.state == .pending && $0.events.last?.details["wait_reason"] != nil }
  }
}
