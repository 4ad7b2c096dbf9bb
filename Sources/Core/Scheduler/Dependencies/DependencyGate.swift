public import Codec
public import Model
public import State

/// Decides which of a job's `dependency` blocks are met, and which have failed.
public struct DependencyGate {
  /// The job's progress with what is decided now.
  public private(set) var progress: DependencyProgress
  /// When the next block times out.
  public private(set) var deadline: Timestamp?
  private var links: [DependencyLink] = []

  private let stored: StoredJob
  private let state: StateReader
  private let now: Timestamp
  private let positions: [String: Int]
  private let allocations: [String: [Shared<StoredAllocation>]]

  /// Nil if the job waits for nothing.
  /// - Parameter triesAgain: whether blocks that have failed get another chance.
  public init?(_ stored: StoredJob, _ state: StateReader, now: Timestamp, triesAgain: Bool = false) {
    guard let known = stored.dependencies?.value else { return nil }
    let job: Job = stored.spec.value
    (progress, self.stored, self.state, self.now, positions) = (known, stored, state, now, job.groupPositions)
    allocations =
      job.hasStages ? Dictionary(grouping: state.allocations(ofJob: stored.key)) { $0.value.groupName } : [:]
    if triesAgain, !progress.failed.isEmpty {
      progress.failed = [:]
      progress.since = now
      progress.retryIndex = state.index
    }
    if let dependency = job.dependency {
      // A rollback does not wait.
      if state.isReturn(job, after: state.latestDeployment(ofJob: stored.key)?.value) || stored.withdrawsHeldUpdate {
        progress.released[DependencyProgress.wholeJob] = true
      }
      decide(dependency, of: DependencyProgress.wholeJob)
    }
    for index in job.stageOrder {
      guard let dependency = job.taskGroups[index].dependency else { continue }
      let name: String = job.taskGroups[index].name
      if job.isLongRunning,
        allocations[name]?.contains(where: { !$0.value.isTerminal && $0.value.job.value.createIndex == job.createIndex }
        ) == true
      {
        progress.released[name] = true
      }
      decide(dependency, of: name)
    }
  }

  var holdsJob: Bool { stored.spec.value.dependency != nil && progress.released[DependencyProgress.wholeJob] == nil }

  var heldGroups: Set<String> {
    Set(stored.spec.value.taskGroups.lazy.filter { $0.dependency != nil }.map(\.name))
      .subtracting(progress.released.keys)
  }

  /// The first thing that is waited for, as a sentence; nil if every block is decided.
  public var wait: String? {
    guard progress.failed[DependencyProgress.wholeJob] == nil, let link = links.first(where: { $0.state == "waiting" })
    else { return nil }
    return (link.taskGroup.isEmpty ? "" : "group \"\(link.taskGroup)\" ")
      + "waits for \(link.kind) \"\(link.name)\" to be \(link.status)"
  }

  /// Nil if no block keeps the group from starting.
  func waitReason(of group: TaskGroup) -> WaitReason? {
    guard let block = progress.block(holding: group, of: stored.spec.value) else { return nil }
    if let cause = progress.failed[block] { return .dependencyFailed(cause) }
    return .dependency(links.filter { $0.taskGroup == block && $0.state == "waiting" })
  }

  /// The reason of the first block that has failed.
  var failure: String? { links.lazy.compactMap { [progress] in progress.failed[$0.taskGroup] }.first }

  private mutating func decide(_ dependency: Dependency, of block: String) {
    let isReleased: Bool = progress.released[block] != nil
    var own: [DependencyLink] = []
    for (kind, other) in dependency.jobs.map({ ("job", $0) }) + dependency.groups.map({ ("group", $0) }) {
      var link: DependencyLink = DependencyLink()
      (link.jobID, link.taskGroup) = (stored.key.id, block)
      (link.kind, link.name, link.status) = (kind, other.name, other.goal.rawValue)
      switch isReleased ? Outcome.met : outcome(of: other, isJob: kind == "job") {
      case .met: link.state = "met"
      case .waiting(let text): (link.state, link.reason) = ("waiting", "\(kind) \"\(other.name)\" \(text)")
      case .impossible(let text): (link.state, link.reason) = ("failed", "\(kind) \"\(other.name)\" \(text)")
      }
      own.append(link)
    }
    if !isReleased, progress.failed[block] == nil, block == DependencyProgress.wholeJob || !holdsJob {
      settle(block, by: own, timeout: dependency.timeout ?? .zero)
    }
    if let reason = progress.failed[block] ?? progress.failed[DependencyProgress.wholeJob] {
      let isMetTooLate: Bool = own.allSatisfy { $0.state == "met" }
      for index in own.indices where own[index].state == "waiting" || isMetTooLate {
        (own[index].state, own[index].reason) = ("failed", reason)
      }
    }
    links += own
  }

  private mutating func settle(_ block: String, by links: [DependencyLink], timeout: Nanoseconds) {
    if let link = links.first(where: { $0.state == "failed" }) {
      progress.failed[block] = "a dependency cannot be met: \(link.reason)"
    } else if let link = links.first(where: { $0.state == "waiting" }) {
      guard timeout > .zero else { return }
      let due: Timestamp = progress.since + timeout
      if due <= now {
        progress.failed[block] = "a dependency timed out after \(timeout): \(link.reason)"
      } else {
        deadline = min(deadline ?? due, due)
      }
    } else {
      progress.released[block] = true
    }
  }

  private func outcome(of other: Prerequisite, isJob: Bool) -> Outcome {
    if isJob {
      let key: JobKey = .init(stored.key.namespace, other.name)
      return Outcome(of: key, other.goal, state, waitStart: stored.waitStart(given: progress))
    }
    guard let index = positions[other.name] else { return .impossible("does not exist") }
    if progress.failed[other.name] != nil {
      return other.goal == .dead ? .met : .impossible("has a dependency that failed")
    }
    if holdsJob || stored.spec.value.taskGroups[index].dependency != nil && progress.released[other.name] == nil {
      return .waiting("has not started")
    }
    return .ofGroup(
      stored.spec.value.taskGroups[index], of: stored, other.goal, allocations[other.name] ?? [], state, now: now)
  }

  /// What a job waits for, and what that waits for in turn, the nearest first.
  public static func chain(of key: JobKey, _ state: StateReader) -> [DependencyLink] {
    var links: [DependencyLink] = []
    var (open, seen): (ArraySlice<String>, Set<String>) = ([key.id], [key.id])
    while links.count < JobLimits.mostPrerequisites, let id = open.popFirst() {
      guard let job = state.job(JobKey(key.namespace, id)) else { continue }
      links += DependencyGate(job, state, now: state.time)?.links ?? []
      open += job.spec.value.prerequisiteJobs.filter { seen.insert($0).inserted }
    }
    return links
  }

  /// The jobs that garbage collection must keep, because a dependency is decided by them.
  static func evidence(in state: StateReader) -> Set<JobKey> {
    var named: Set<JobKey> = []
    var earliestWaits: [JobKey: UInt64] = [:]
    for (key, job) in state.jobs where job.status != .dead {
      let prerequisites: [JobKey] = job.spec.value.prerequisiteJobs.map { JobKey(key.namespace, $0) }
      named.formUnion(prerequisites)

      guard let progress = job.dependencies?.value, job.hasUndecidedDependency else { continue }
      let start: UInt64 = job.waitStart(given: progress)
      for other in prerequisites { earliestWaits[other] = min(earliestWaits[other] ?? start, start) }
    }

    var kept: Set<JobKey> = named.union(named.compactMap { state.lastChild(of: $0)?.key })
    for (parent, start) in earliestWaits {
      // The outcome is the same without an earlier launch that has succeeded.
      let awaited: [StoredJob] = state.children(of: parent, unfinishedAfter: start)
      kept.formUnion(awaited.filter { Outcome.ofRun($0, .successful, state) != .met }.map(\.key))
    }

    // If a failed last launch went first, an earlier one would pass for the last.
    for (parent, job) in state.jobs where job.spec.value.launchesChildren {
      guard let last = state.lastChild(of: parent), Outcome.ofRun(last, .successful, state) != .met else { continue }
      let outlasting: [StoredJob] = state.children(of: parent, unfinishedAfter: last.modifyIndex)
      if outlasting.contains(where: { $0.key != last.key }) { kept.insert(last.key) }
    }
    return kept
  }

  /// The ids along a cycle that registering `job` would close, from the job to itself; nil if there is none.
  public static func cycle(through job: Job, _ state: StateReader) -> [String]? {
    guard job.hasDependencies, job.stop != true else { return nil }
    var (open, namedBy): ([String], [String: String]) = ([job.id], [:])
    while namedBy[job.id] == nil, let id = open.popLast() {
      let found: Job? = id == job.id ? job : state.job(JobKey(job.namespace ?? "default", id))?.spec.value
      guard let found, found.stop != true else { continue }
      for next in found.prerequisiteJobs where namedBy[next] == nil {
        namedBy[next] = id
        open.append(next)
      }
    }
    guard let last = namedBy[job.id] else { return nil }
    return sequence(first: last) { $0 == job.id ? nil : namedBy[$0] }.reversed() + [job.id]
  }
}

extension StoredJob {
  /// Whether the current version goes back to the version that has kept running while an update waited. That starts nothing
  /// new. If it waited too, a failed migration would leave the service degraded and refusing to scale, even after a revert.
  fileprivate var withdrawsHeldUpdate: Bool {
    guard spec.value.isLongRunning, let number = dependencies?.value.precedingVersion, let running = version(number)
    else { return false }

    let followsUpdate: Bool = number &+ 1 != spec.value.version
    let hasSameImages: Bool =
      spec.value.taskGroups.map(\.pinnedImages) == running.spec.value.taskGroups.map(\.pinnedImages)
    return followsUpdate && hasSameImages && repeats(running)
  }

  fileprivate var hasUndecidedDependency: Bool {
    guard let progress = dependencies?.value else { return false }
    return spec.value.taskGroups.lazy.compactMap { progress.block(holding: $0, of: spec.value) }
      .contains { progress.failed[$0] == nil }
  }

  /// Whether a `dependency` block keeps a group from starting, as last decided.
  package func isHeldByDependency(_ group: TaskGroup) -> Bool {
    dependencies?.value.block(holding: group, of: spec.value) != nil
  }
}

extension DependencyProgress {
  /// The first block that is in a group's way: the job's, or its own.
  fileprivate func block(holding group: TaskGroup, of job: Job) -> String? {
    if job.dependency != nil, released[Self.wholeJob] == nil { return Self.wholeJob }
    return group.dependency != nil && released[group.name] == nil ? group.name : nil
  }
}
