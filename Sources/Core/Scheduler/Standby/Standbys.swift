import Codec
import Model
import State

/// A job's standbys during one evaluation.
///
/// The reconcilers do not see them, and ask for a replacement in every evaluation until it has happened. The first time that
/// places a standby. Later it finds that one, and releases it once it is ready. A standby that nobody asks for is cancelled.
struct Standbys {
  var areUsed: Bool = false
  /// Those that nobody has asked for yet, by the allocation that they replace.
  var unclaimed: [Identifier: Shared<StoredAllocation>] = [:]
  /// Those that have failed, by the allocation that they were to replace.
  var failed: [Identifier: [Shared<StoredAllocation>]] = [:]
  /// The allocations that have had a standby in their drain. They wait for another even while there is no place for it.
  var begun: Set<Identifier> = []
  /// Failed ones, and when the next is tried.
  var retries: [(allocation: Shared<StoredAllocation>, due: Timestamp)] = []
  /// The allocations that restart with changed templates, or that these have broken.
  var restarting: [StoredAllocation] = []
  /// Those of a deployment that are still downloading.
  var fetching: Set<Identifier> = []
  /// Whether one that is ready waits for those, or for an allocation that restarts.
  var isHeldUp: Bool = false
  /// Whether the plan leaves or places one that is not released.
  var arePending: Bool = false
  var hasReleased: Bool = false

  /// Those whose replacements are being prepared, and those that do not serve: an earlier update may have taken them down.
  func updatedFirst(among allocations: [Shared<StoredAllocation>]) -> Set<Identifier> {
    guard areUsed else { return [] }
    let down: [Shared<StoredAllocation>] = allocations.filter {
      $0.value.clientStatus == .pending || $0.value.deploymentStatus?.healthy == false
        || $0.value.isBrokenByTemplate
    }
    return Set(unclaimed.keys).union(down.map(\.value.id))
  }
}

extension SchedulingRun {
  /// Stops the standbys that can never begin.
  /// - Returns: the job's other allocations.
  mutating func setStandbysAside() -> [Shared<StoredAllocation>] {
    let all: [Shared<StoredAllocation>] = state.allocations(ofJob: key)
    notePresent(all)
    guard all.contains(where: \.value.isStandby) else { return all }
    for shared in all where shared.value.isStandby {
      let standby: StoredAllocation = shared.value
      if let drain = state.allocation(standby.previousAllocation).flatMap({ state.node($0.value.nodeID) })?.value
        .drainStrategy,
        standby.createTime >= drain.startedAt
      {
        standbys.begun.insert(standby.previousAllocation)
      }
      if standby.clientStatus == .failed {
        standbys.failed[standby.previousAllocation, default: []].append(shared)
        if !standby.isServerTerminal { stop(shared, .standbyFailed) }
      } else if standby.isTerminal {
        continue
      } else if canBegin(standby), standbys.unclaimed[standby.previousAllocation] == nil {
        standbys.unclaimed[standby.previousAllocation] = shared
        if !standby.deploymentID.isNone, standby.condition.preparation == .fetching {
          standbys.fetching.insert(standby.id)
        }
      } else {
        cancel(shared)
      }
    }
    standbys.restarting = all.map(\.value).filter { $0.hasTemplateTurn || $0.isBrokenByTemplate }
    return all.filter { !$0.value.isStandby }
  }

  private func canBegin(_ standby: StoredAllocation) -> Bool {
    guard case .available = condition(of: standby.nodeID), standby.desiredTransition.migrate != true,
      standby.job.value.createIndex == job?.value.createIndex
    else { return false }
    // Once the predecessor has let go of their room, somebody else may have got it.
    return !standby.sharesRoom || state.allocation(standby.previousAllocation)?.value.isTerminal == false
  }

  /// Whether an allocation is worth keeping until its replacement is prepared.
  func isKeptForStandby(_ allocation: StoredAllocation) -> Bool {
    standbys.areUsed && allocation.job.value.isLongRunning && allocation.clientStatus == .running
      && !allocation.isTerminal && state.node(allocation.nodeID)?.value.takesStandbys == true
      && (allocation.desiredTransition.migrate != true || allocation.desiredTransition.prepare == true)
  }

  /// Acts on the standby of `previous`, or on its failure.
  /// - Parameters:
  ///   - reason: why `previous` stops; nil if the plan has seen to that.
  ///   - version: of the replacement.
  ///   - isDeployed: whether the replacement is part of the current deployment.
  /// - Returns: false if a replacement has to be placed.
  mutating func advanceStandby(
    of previous: Shared<StoredAllocation>, _ reason: StopReason?, version: UInt64?, isDeployed: Bool, isCanary: Bool
  ) -> Bool {
    let isKept: Bool = reason != nil && isKeptForStandby(previous.value)
    guard let shared = standbys.unclaimed.removeValue(forKey: previous.value.id) else {
      return isKept && waitsAfterFailure(previous.value, version: version)
    }
    let standby: StoredAllocation = shared.value
    guard standby.job.value.version == version, standby.deploymentID.isNone != isDeployed,
      (standby.deploymentStatus?.canary ?? false) == isCanary
    else {
      cancel(shared)
      return false
    }
    if isKept, !mayTakeOver(standby, isUpdate: reason != .migrating) {
      standbys.isHeldUp = standbys.isHeldUp || standby.condition.preparation == .ready
      standbys.arePending = true
      if standby.nodeID == previous.value.nodeID || !standby.isKeptApart { present.remove(previous.value.id) }
      return true
    }
    let leaves: Bool = reason != nil && !stopped.contains(previous.value.id)
    if quota?.excess(of: standby.quotaAmounts, replacing: leaves ? previous.value : nil).isEmpty == false {
      cancel(shared)
      return false
    }
    quota?.take(standby.quotaAmounts)
    if let reason { stop(previous, reason) }
    var change: AllocationChange = AllocationChange()
    (change.id, change.releasesStandby) = (standby.id, true)
    plan.changes.append(change)
    standbys.hasReleased = true
    if standby.sharesRoom, let slot = columns.slot(of: standby.nodeID) {
      use.take(
        standby.fullDemand.exceeding(standby.demand), holdings: nil, slot: slot, incumbent: previous.value.demand)
    }
    return true
  }

  /// The standbys of one step of a deployment take over together, so that a mistake in any group stops nothing.
  private func mayTakeOver(_ standby: StoredAllocation, isUpdate: Bool) -> Bool {
    guard standby.condition.preparation == .ready, !isUpdate || standbys.fetching.isEmpty else { return false }
    // A service's update replaces what is broken first, and takes nothing else down beside it.
    let waitsForBroken: Bool =
      isUpdate && standby.job.value.type == .service && !standby.deploymentID.isNone
      && state.allocation(standby.previousAllocation)?.value.isBrokenByTemplate == false
    return !standbys.restarting.contains { other in
      guard other.hasTemplateTurn || waitsForBroken && other.nameIndex < standby.group?.count ?? 1 else { return false }
      guard case .available = condition(of: other.nodeID) else { return false }
      return other.groupName == standby.groupName && other.id != standby.previousAllocation
        && !stopped.contains(other.id)
    }
  }

  /// A deployment fails with its standby. Otherwise a requested move is given up, and anything else is tried again later.
  private mutating func waitsAfterFailure(_ previous: StoredAllocation, version: UInt64?) -> Bool {
    let failures: [Shared<StoredAllocation>] = standbys.failed[previous.id] ?? []
    if previous.desiredTransition.migrate == true, state.node(previous.nodeID)?.value.drainStrategy == nil {
      guard failures.contains(where: { !$0.value.isServerTerminal }) else { return false }
      var change: AllocationChange = AllocationChange()
      (change.id, change.cancelsMigration) = (previous.id, true)
      plan.changes.append(change)
      return true
    }
    let alike: [Shared<StoredAllocation>] = failures.filter { $0.value.job.value.version == version }
    guard let last = alike.max(by: { $0.value.createIndex < $1.value.createIndex }) else { return false }
    // The node's clock may be ahead, so the wait is counted by the leader's.
    let due: Timestamp = last.value.createTime + .seconds(15 << min(alike.count - 1, 5))
    guard due > now else { return false }
    standbys.retries.append((last, due))
    standbys.arePending = true
    return true
  }

  /// The evaluations that standbys need: later after a failure, and at once if the plan has removed what held one up.
  mutating func followUpOnStandbys(random: inout RandomBits) -> [Evaluation] {
    let evaluations: [Evaluation] = followUp(standbys.retries, random: &random)
    guard standbys.isHeldUp, standbys.hasReleased || !stopped.isEmpty else { return evaluations }
    var next: Evaluation = successor(.rollingUpdate, random: &random)
    next.status = .pending
    return evaluations + [next]
  }

  mutating func cancelUnclaimedStandbys(where isMeant: (StoredAllocation) -> Bool = { _ in true }) {
    for (previous, standby) in standbys.unclaimed.sorted(by: { $0.key < $1.key }) where isMeant(standby.value) {
      standbys.unclaimed[previous] = nil
      cancel(standby)
    }
  }

  private mutating func cancel(_ standby: Shared<StoredAllocation>) {
    switch condition(of: standby.value.nodeID) {
    case .down: stop(standby, .nodeLost)
    case .gone: stop(standby, .nodeGone)
    case .available: stop(standby, .standbyCancelled)
    }
    use.cancel(standby.value)
  }
}

extension GroupRequirement {
  /// Whether the place of an allocation is closed to others of its job until it has really left.
  var keepsApart: Bool { distinctHosts != nil || !distinctProperties.isEmpty }
}

extension StoredAllocation {
  var isKeptApart: Bool { group.map { GroupRequirement(job: job.value, group: $0).keepsApart } ?? false }
}
