import Codec
import Model
import State

/// Advances replacements, for jobs of every type and for every cause.
extension SchedulingRun {
  /// After a failed preparation the next one waits this long, and twice as long each time.
  private static let firstRetrySeconds: Int64 = 15
  private static let mostRetryDoublings: Int = 5

  /// The budget for a group's replacements, which it sorts into the order in which they ask.
  /// - Parameters:
  ///   - starting: as for `DisruptionBudget`.
  ///   - isIgnored: whether an allocation is none of the instances that count.
  func budget(
    for replacements: inout [Replacement], in group: TaskGroup, of job: Job, starting: Int,
    isIgnored: (StoredAllocation) -> Bool = { _ in false }
  ) -> DisruptionBudget {
    let isLimited: Bool = replacements.contains { $0.maxParallel != nil }
    let own: [Shared<StoredAllocation>] =
      (isLimited ? allocationsInScope : []).filter {
        $0.value.groupName == group.name && !stopped.contains($0.value.id) && !isIgnored($0.value)
      }
    let budget: DisruptionBudget = .init(
      for: replacements.contains { $0.cause == .update } ? .update : .move, in: group, of: job, own,
      asking: Set(replacements.map(\.old.value.id)), starting: starting,
      omitted: scope?.groups[group.name]?.omitted ?? 0, state)

    // What does not ask goes first, then what is down. Of the others, what has begun is finished before more begins.
    func rank(_ replacement: Replacement) -> (Int, Int, Int, UInt32, Identifier, Identifier) {
      let old: StoredAllocation = replacement.old.value
      let urgency: Int = replacement.maxParallel == nil ? 0 : old.isBrokenByTemplate ? 1 : budget.serves(old.id) ? 3 : 2
      let progress: Int = standbys.unclaimed[old.id] != nil ? 0 : replacement.cause == .move ? 1 : 2
      return (urgency, progress, budget.order(of: old.id), old.nameIndex, old.nodeID, old.id)
    }

    replacements = replacements.map { (rank($0), $0) }.sorted { $0.0 < $1.0 }.map(\.1)
    return budget
  }

  /// Takes a replacement one step further. A caller that places it charges the budget.
  /// - Parameter isDeployed: whether the new allocation is part of the current deployment.
  mutating func advance(
    _ replacement: Replacement, in group: TaskGroup, isDeployed: Bool, within budget: inout DisruptionBudget
  ) -> Replacement.Progress {
    let old: StoredAllocation = replacement.old.value
    let limit: Int? = replacement.maxParallel
    let mayStop: Bool = limit.map { budget.permits(stopping: old.id, maxParallel: $0) } ?? true
    let isPermitted: Bool =
      mayStop || expectsOverlap(replacement, in: group) && budget.permits(overlapping: old.id, maxParallel: limit ?? 1)
    if replacement.cause != .forcedMove { isReplacing = true }

    // Only a new allocation can be a canary.
    if replacement.shrinksInPlace, !replacement.isCanary, hasCapacity(toResize: old, for: group) {
      guard mayStop else { return .refused }
      budget.charge(old.id)
      updateInPlace(replacement.old)
      return .underWay
    }

    guard let standby = claimStandby(for: replacement, in: group, isDeployed: isDeployed) else {
      // A deployment that runs limits its own tries, and each is on another node.
      let retriesAtOnce: Bool =
        isDeployed && latestDeployment?.status == .running
        && (replacement.cause != .move || state.isDraining(old.nodeID))
      if prepares(replacement), !retriesAtOnce, waitsAfterFailure(replacement) { return .underWay }
      return isPermitted ? .needsPlacement : .refused
    }

    // A standby uses the budget while it is prepared, or an update would prepare all instances at once.
    if isPermitted { budget.charge(old.id) }
    guard isPermitted, !prepares(replacement) || isReady(standby.value, for: replacement) else {
      standbys.isPreparing = true
      if standby.value.nodeID == old.nodeID || !standby.value.isKeptApart { present.remove(old.id) }
      return isPermitted ? .underWay : .refused
    }

    let overlaps: Bool = budget.serves(old.id) && mayOverlap(replacement, with: standby.value, in: group)
    if !overlaps, replacement.targetNode != nil, group.count ?? 1 <= 1 {
      // A better node is not worth an outage.
      cancel(standby)
      cancelMove(of: old)
      return .underWay
    }
    guard overlaps || isWithinQuota(standby.value, replacing: old) else {
      cancel(standby)
      return .needsPlacement
    }

    assert(overlaps || mayStop)
    if overlaps { beginOverlap(of: old) } else { stop(replacement.old, replacement.stopReason) }
    release(standby.value, after: old)
    return .underWay
  }

  /// Whether the old allocation is worth keeping until the new one is prepared.
  func prepares(_ replacement: Replacement) -> Bool {
    if replacement.followsVolumes { return true }
    return replacement.cause != .forcedMove && isWorthKeeping(replacement.old.value)
      && !swapped.contains(replacement.old.value.id)
  }

  func isWorthKeeping(_ allocation: StoredAllocation) -> Bool {
    features.usesStandbys && allocation.job.value.isLongRunning && allocation.clientStatus == .running
      && !allocation.isTerminal
  }

  /// A standby for another version or role is of no use, and is cancelled.
  private mutating func claimStandby(for replacement: Replacement, in group: TaskGroup, isDeployed: Bool)
    -> Shared<StoredAllocation>?
  {
    guard let record = standbys.unclaimed.removeValue(forKey: replacement.old.value.id) else { return nil }
    let standby: StoredAllocation = record.value

    // The copy of a volume can outlast the deployment during which its standby was placed.
    let suitsDeployment = standby.deploymentID.isNone != isDeployed || !isDeployed && state.isAheadOfVolumes(standby)

    guard standby.job.value.version == version(of: replacement), standby.groupName == group.name,
      suitsDeployment, (standby.deploymentStatus?.canary ?? false) == replacement.isCanary
    else {
      cancel(record)
      return nil
    }
    return record
  }

  func version(of replacement: Replacement) -> UInt64? { (replacement.otherVersion ?? job)?.value.version }

  /// The standbys of one step of a deployment take over together, so that a mistake in any group stops nothing.
  private func isReady(_ standby: StoredAllocation, for replacement: Replacement) -> Bool {
    standby.condition.preparation == .ready && (replacement.cause == .move || !standbys.isFetching)
  }

  /// Before there is a standby, only the job can tell whether a move will overlap.
  private func expectsOverlap(_ replacement: Replacement, in group: TaskGroup) -> Bool {
    guard replacement.cause == .move, prepares(replacement) else { return false }

    let old: StoredAllocation = replacement.old.value
    if let standby = standbys.unclaimed[old.id] { return mayOverlap(replacement, with: standby.value, in: group) }
    return job?.value.allowsOverlap(of: old, withVersion: version(of: replacement)) == true
  }

  /// Whether the old allocation may run until the new one is available. The job's rules have to hold for both together.
  private func mayOverlap(_ replacement: Replacement, with standby: StoredAllocation, in group: TaskGroup) -> Bool {
    guard replacement.isVoluntaryMove(state),
      standby.nodeID != replacement.old.value.nodeID,
      let job = job?.value, job.allowsOverlap(of: replacement.old.value, withVersion: standby.job.value.version),
      isWithinQuota(standby, replacing: nil)
    else { return false }

    let nodes: [Node] = [standby.nodeID, replacement.old.value.nodeID].compactMap { state.node($0)?.value }
    let ownRules: GroupRequirement = .init(job: standby.job.value, group: standby.group ?? group)
    return (GroupRequirement(job: job, group: group).distinctProperties + ownRules.distinctProperties).allSatisfy {
      rule in
      Set(nodes.map(Operand(rule.text).value(on:))).count == nodes.count
    }
  }

  private mutating func beginOverlap(of old: StoredAllocation) {
    var change: AllocationChange = .init()
    change.id = old.id
    change.beginsOverlap = true
    plan.changes.append(change)
  }

  private func isWithinQuota(_ standby: StoredAllocation, replacing old: StoredAllocation?) -> Bool {
    quota?.excess(of: standby.quotaAmounts, replacing: old).isEmpty ?? true
  }

  private mutating func release(_ standby: StoredAllocation, after old: StoredAllocation) {
    var change: AllocationChange = .init()
    change.id = standby.id
    change.releasesStandby = true
    plan.changes.append(change)

    standbys.hasReleased = true
    quota?.take(standby.quotaAmounts)
    if standby.sharesRoom, let slot = columns.slot(of: standby.nodeID) {
      use.take(standby.fullDemand.exceeding(standby.demand), holdings: nil, slot: slot, incumbent: old.demand)
    }
  }

  /// After a failed standby, a move that an operator asked for is given up, and anything else is tried again later.
  private mutating func waitsAfterFailure(_ replacement: Replacement) -> Bool {
    let old: StoredAllocation = replacement.old.value
    let failures: [Shared<StoredAllocation>] = standbys.failures(before: old.id)

    if replacement.cause == .move, !state.isDraining(old.nodeID) {
      guard failures.contains(where: { !$0.value.isServerTerminal }) else { return false }
      cancelMove(of: old)
      return true
    }

    let alike: [Shared<StoredAllocation>] = failures.filter { $0.value.job.value.version == version(of: replacement) }
    guard let last = alike.max(by: { $0.value.createIndex < $1.value.createIndex }) else { return false }

    // The node's clock may be ahead, so the wait is counted by the leader's.
    let delay: Nanoseconds = .seconds(Self.firstRetrySeconds << min(alike.count - 1, Self.mostRetryDoublings))
    guard last.value.createTime + delay > now else { return false }

    standbys.retries.append((last, last.value.createTime + delay))
    standbys.isPreparing = true
    return true
  }

  mutating func cancelMove(of allocation: StoredAllocation) {
    var change: AllocationChange = .init()
    change.id = allocation.id
    change.cancelsMigration = true
    plan.changes.append(change)
  }

  /// Withdraws a restart whose replacement has found no node. It has no deadline, so it would use the budget for ever.
  /// - Returns: false if the replacement is for something else.
  mutating func giveUpRestart(_ replacement: Replacement) -> Bool {
    let old: StoredAllocation = replacement.old.value
    guard replacement.cause == .move, replacement.targetNode == nil, !state.isDraining(old.nodeID) else { return false }

    cancelMove(of: old)
    return true
  }

  /// Whether the old allocation stops even if the new one finds no node. An update never does. A move does, as in Nomad,
  /// so that a node can be emptied in a full cluster, but only within the budget.
  func leavesWithoutPlace(_ replacement: Replacement) -> Bool {
    switch replacement.cause {
    case .update: return false
    case .rename, .forcedMove: return true
    case .move: break
    }

    let old: StoredAllocation = replacement.old.value
    guard replacement.targetNode == nil, replacement.mayStayDown else { return false }
    guard prepares(replacement), let drain = state.node(old.nodeID)?.value.drainStrategy else { return true }

    // A drain that has had a node for it, or that must fail no request, waits for one until its deadline.
    let hadNode: Bool = standbys.ended[old.id]?.contains { $0.value.createTime >= drain.startedAt } ?? false
    let asksForOverlap: Bool = job?.value.group(named: old.groupName)?.migrate?.overlap == true
    let mustOverlap: Bool =
      asksForOverlap && job?.value.allowsOverlap(of: old, withVersion: version(of: replacement)) == true
    return !hadNode && !mustOverlap
  }
}

extension Job {
  /// Whether a replacement of some version may run beside this allocation. The current version says whether that is wanted, and
  /// the disks and volumes of the two copies whether it is safe.
  func allowsOverlap(of old: StoredAllocation, withVersion new: UInt64?) -> Bool {
    guard var group = group(named: old.groupName) else { return false }
    if new != old.job.value.version, !allowsOverlap(in: group) { return false }

    group.ephemeralDisk = old.group?.ephemeralDisk
    group.volumes = old.group?.volumes ?? [:]
    return allowsOverlap(in: group)
  }
}

extension StateReader {
  func isDraining(_ node: Identifier) -> Bool { self.node(node)?.value.drainStrategy != nil }
}

extension GroupRequirement {
  /// Whether the place of an allocation is closed to others of its job until it has really left.
  var keepsApart: Bool { distinctHosts != nil || !distinctProperties.isEmpty }
}

extension StoredAllocation {
  var isKeptApart: Bool { group.map { GroupRequirement(job: job.value, group: $0).keepsApart } ?? false }

  var hasDistinctProperty: Bool {
    group.map { !GroupRequirement(job: job.value, group: $0).distinctProperties.isEmpty } ?? false
  }
}
