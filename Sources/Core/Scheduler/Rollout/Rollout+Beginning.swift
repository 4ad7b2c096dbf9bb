import Codec
import Model
import State

// A rollout replaces the very allocations that show which version worked and which instances were down before it. So those facts
// are read once, by the evaluation that first sees a version, and its plan stores them.
//
// Servers before log format 6 cannot store the record. While the cluster has one, every evaluation reads the facts again with the
// same code, from the allocations that are left. The six rules are in docs/reference/updates.md.

extension Rollout {
  /// Returns the stored rollout of this version of a job, or begins it.
  /// - Parameter allocations: the group's, which are only read if no record is stored.
  init(
    of group: TaskGroup, in job: Job, among allocations: @autoclosure () -> [Shared<StoredAllocation>],
    _ state: StateReader
  ) {
    let stored = state.job(job.storedKey)
    let record = stored?.rollouts[group.name]
    if let record, record.candidate == job.version {
      self = record
      return
    }

    self.init()
    candidate = job.version ?? 0
    establishedCount = group.count ?? 1
    guard let stored, job.hasRolloutsToStore(state) else { return }

    let versions = stored.versionsSinceLastStop(before: candidate)
    let previous = record.flatMap { versions.contains($0.candidate) ? $0 : nil }
    let instances = Instance.lastAllocations(of: job, among: allocations()).filter { !$0.isServerTerminal }
    let earlier = instances.filter { versions.contains($0.version) }

    // A system job's promotion proves nothing for the nodes that had no canary.
    let marked = stored.provenVersions.filter { $0.stable || job.type == .service }.map(\.spec.value.version)
    let known = (marked + [previous?.proven, Self.versionHealthyEverywhere(instances)]).compactMap(\.self)

    // A first deployment can fail on one node and serve on the others for years.
    let working = earlier.filter { $0.clientStatus == .running && $0.deploymentStatus?.healthy != false }
    proven = known.filter(versions.contains).max() ?? working.map(\.version).min()
    assert(proven.map { $0 < candidate } ?? true)

    if job.runsOnEveryNode {
      leaveOutNodes(among: instances, of: job, after: previous, state)
    } else if job.rollingUpdate(of: group) != nil {
      noteInstances(earlier, of: group, in: job, state)
    }
  }

  /// A version that has reached every instance is proven, also if it needed no deployment or another group has failed.
  private static func versionHealthyEverywhere(_ instances: [StoredAllocation]) -> UInt64? {
    let version = instances.first?.version
    return instances.allSatisfy { $0.version == version && $0.hasPassedTrial } ? version : nil
  }

  private mutating func noteInstances(
    _ instances: [StoredAllocation], of group: TaskGroup, in job: Job, _ state: StateReader
  ) {
    // Nothing stops a failed allocation whose index a lower count has removed, so the counts of the live ones are the limit.
    let limit = instances.filter { !$0.isTerminal }.compactMap(\.group?.count).max() ?? 0
    let existing = min(instances.count, limit)

    // An instance that is missing now is restored if both versions want it.
    let count = group.count ?? 1
    let provenGroup = proven.flatMap { state.version($0, ofJob: job.storedKey) }?.value.group(named: group.name)
    // So is an instance that a later version has added, unless that version never got past its canaries.
    let reached = instances.filter {
      !$0.isTerminal && state.deployment($0.deploymentID)?.value.taskGroups[group.name]?.awaitsPromotion != true
    }
    // Once every allocation is of a later version, their count has replaced the proven count.
    let isSuperseded = !reached.isEmpty && reached.allSatisfy { $0.version > proven ?? .max }
    let provenCount = isSuperseded ? 0 : provenGroup?.count ?? count
    let earlierCount = reached.compactMap(\.group?.count).reduce(provenCount, max)
    establishedCount = max(existing, min(count, earlierCount))

    let down = instances.filter { $0.isDown(state) && runsProvenTasks($0, state) }
    downIndexes = down.map { Int($0.nameIndex) }.sorted()
  }

  /// Rule 4: whether the failure of an instance says nothing about the candidate. Where every instance was down and none is
  /// added, their failures are the only evidence that there will be.
  func ignoresFailure(ofIndex index: Int, count: Int) -> Bool {
    downIndexes.contains(index) && downIndexes.count < max(establishedCount, count)
  }

  /// Whether no candidate can be the cause of an allocation's failure.
  func runsProvenTasks(_ allocation: StoredAllocation, _ state: StateReader) -> Bool {
    guard let proven, allocation.version > proven, let stored = state.job(allocation.jobKey) else { return true }
    if stored.version(allocation.version)?.stable == true { return true }

    // A revert, or a change of the count, gives the proven tasks a new version number.
    guard let version = stored.version(proven)?.reverted, let group = version.group(named: allocation.groupName) else {
      return false
    }
    return !UpdateEffect.needsReplacement(allocation, toRun: group, of: version)
      && !UpdateEffect.runsOtherImage(allocation, than: group)
  }
}

extension SchedulingRun {
  /// Has the plan store the rollouts of all groups, if they are new or have changed.
  mutating func store(_ rollouts: [String: Rollout]) {
    guard let job = job?.value, let stored = state.job(key), stored.spec.value.version == job.version else { return }
    if job.hasRolloutsToStore(state), rollouts != stored.rollouts { plan.rollouts = rollouts }
  }
}

extension Job {
  var storedKey: JobKey { JobKey(namespace ?? "default", id) }

  /// Nothing comes before a first version, and what came before a successful deployment no longer matters.
  fileprivate func hasRolloutsToStore(_ state: StateReader) -> Bool {
    version != 0 && stop != true && taskGroups.contains { rollingUpdate(of: $0) != nil }
      && state.currentDeployment(ofJob: storedKey)?.status != .successful
  }
}

extension StoredJob {
  var lastStoppedVersion: UInt64? { versions.first { $0.spec.value.stop == true }?.spec.value.version }

  /// What ran before `job stop` does not come back.
  func versionsSinceLastStop(before end: UInt64) -> Range<UInt64> { min(lastStoppedVersion ?? 0, end)..<end }
}
