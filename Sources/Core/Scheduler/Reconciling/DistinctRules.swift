package import Codec
package import Model
import Reconciler
package import State

/// Applies `distinct_hosts` and `distinct_property` to the allocations that a job has already.
extension SchedulingRun {
  /// The allocations of a service or batch job that could be updated in place, but for these rules.
  func crowdedAllocations() -> Set<Identifier> {
    guard let job = job?.value, job.hasDistinctRules else { return [] }

    let suitability: NodeSuitability = .init(job: job, columns: columns)
    let own: [StoredAllocation] = state.allocations(ofJob: key).map(\.value).filter {
      present.contains($0.id) && $0.job.value.createIndex == job.createIndex
    }
    let staying: [StoredAllocation] = own.filter { allocation in
      if allocation.runs(job) { return true }

      guard !state.isCutOff(allocation.nodeID), let group = job.group(named: allocation.groupName),
        !allocation.isStandby, allocation.desiredTransition.migrate != true
      else { return false }
      return suitability.suits(group: group, node: allocation.nodeID)
        && (UpdateEffect.onlyResizes(allocation, toRun: group, of: job)
          || !UpdateEffect.needsReplacement(allocation, toRun: group, of: job))
    }

    // One that waits for its replacement keeps the rules of its version, so its place is not free for another instance.
    var places: DistinctPlaces = .init()
    let stayingIDs: Set<Identifier> = Set(staying.map(\.id))
    let waiting: [StoredAllocation] = own.filter { allocation in
      guard !state.isCutOff(allocation.nodeID) else { return false }
      return !stayingIDs.contains(allocation.id) && !allocation.isStandby && allocation.job.value.hasDistinctRules
    }
    places.hold(waiting, state)

    // One whose move is given up in this evaluation has been given no place either.
    let moving: [Identifier] = own.filter { !$0.runs(job) && $0.desiredTransition.migrate == true }.map(\.id)
    return places.admit(byClaim(staying), to: job, state).union(moving)
  }

  /// Fills in `distinctPlaces` for a system or sysbatch job.
  /// - Returns: the allocations that have to leave their nodes.
  mutating func holdDistinctPlaces(of job: Job, _ allocations: [Shared<StoredAllocation>]) -> Set<Identifier> {
    let suitability: NodeSuitability = .init(job: job, columns: columns)
    let holders: [StoredAllocation] = allocations.map(\.value).filter { holdsItsNode($0, of: job, suitability) }

    // On a node that the new version excludes, an allocation's own rules hold until the rollout has stopped it.
    let outdated: [StoredAllocation] = allocations.map(\.value).filter { old in
      guard old.awaitsRollout(of: job), old.isKeptApart, job.group(named: old.groupName)?.count != 0,
        !state.isCutOff(old.nodeID)
      else { return false }
      return !old.isForcedToMove
    }
    let holderIDs = Set(holders.map(\.id))

    var places: DistinctPlaces = .init()
    places.hold(outdated.filter { $0.hasDistinctProperty && !holderIDs.contains($0.id) }, state)
    let crowded: Set<Identifier> = places.admit(byClaim(holders), to: job, state)
    places.hold(outdated, state)

    distinctPlaces = places
    return crowded
  }

  /// Whether an instance of a system or sysbatch job runs on the allocation's node, will run there again, or has done its work there.
  private func holdsItsNode(_ allocation: StoredAllocation, of job: Job, _ suitability: NodeSuitability) -> Bool {
    guard allocation.job.value.createIndex == job.createIndex, allocation.clientStatus != .lost,
      let group = job.group(named: allocation.groupName), allocation.nameIndex < group.count ?? 1,
      let slot = columns.slot(of: allocation.nodeID)
    else { return false }

    if allocation.desiredTransition.migrateDisablePlacement == true { return allocation.runs(job) }
    if job.type == .sysbatch, allocation.hasSucceeded { return allocation.runs(job) }
    if allocation.isServerTerminal { return false }
    if allocation.isClientTerminal, job.type == .sysbatch { return allocation.runs(job) }
    guard suitability.suits(group: group, node: allocation.nodeID) else { return false }

    if allocation.isClientTerminal { return allocation.runs(job) && columns.isCandidate(slot) }
    if state.isCutOff(allocation.nodeID), let since = state.node(allocation.nodeID)?.value.statusTime {
      return DisconnectPolicy(group).verdict(on: allocation, silentSince: since, now: now) != .lost
    }

    // One that is only asked to move runs on until the budget allows its stop, also if its node has been closed since.
    return !allocation.isForcedToMove || columns.isCandidate(slot)
  }

  /// The order in which allocations get their places.
  private func byClaim(_ allocations: [StoredAllocation]) -> [StoredAllocation] {
    var present = DistinctPlaces()
    present.hold(allocations, state)

    func rank(_ allocation: StoredAllocation) -> (Int, Int, UInt32, UInt16, Identifier) {
      // These are likely to go anyway, as are the indexes that a lower count removes.
      let isExtra: Bool = allocation.deploymentStatus?.canary == true && !allocation.job.value.runsOnEveryNode
      let isLeaving: Bool = allocation.isTerminal || isExtra

      // An allocation that is refused runs on for a while, so its neighbour must not take on a rule that both would then break.
      let isCrowded: Bool = present.breaksOwnRules(allocation, state)
      return (isLeaving ? 1 : 0, isCrowded ? 0 : 1, allocation.nameIndex, allocation.groupIndex, allocation.id)
    }
    return allocations.map { (rank($0), $0) }.sorted { $0.0 < $1.0 }.map(\.1)
  }
}

extension StoredJob {
  /// Whether the instance of a system job on one node can keep another from its node.
  func hasContestedPlaces(_ state: StateReader) -> Bool {
    spec.value.runsOnEveryNode
      && placeableVersions(state).contains { job in
        job.hasDistinctRules
          && job.taskGroups.contains {
            job.taskGroups.count > 1 || $0.count ?? 1 > 1
              || !GroupRequirement(job: job, group: $0).distinctProperties.isEmpty
          }
      }
  }
}

extension GroupRequirement {
  /// Whether the place of an allocation is closed to others of its job until it has really left.
  var keepsApart: Bool { distinctHosts != nil || !distinctProperties.isEmpty }
}

extension TaskGroup {
  /// Those of a system job's allocations that run an earlier version on a node that this one excludes.
  package func excluded(among all: [StoredAllocation], in job: Job, _ columns: NodeColumns) -> Set<Identifier> {
    guard job.runsOnEveryNode else { return [] }
    let suitability: NodeSuitability = .init(job: job, columns: columns)
    return Set(all.filter { $0.awaitsRollout(of: job) && !suitability.suits(group: self, node: $0.nodeID) }.map(\.id))
  }
}

extension StoredAllocation {
  var isKeptApart: Bool {
    job.value.hasDistinctRules && group.map { GroupRequirement(job: job.value, group: $0).keepsApart } ?? false
  }

  fileprivate var hasDistinctProperty: Bool {
    group.map { !GroupRequirement(job: job.value, group: $0).distinctProperties.isEmpty } ?? false
  }

  /// Whether it is of an earlier version, and keeps running until the rollout of this one reaches it.
  fileprivate func awaitsRollout(of current: Job) -> Bool {
    guard !isTerminal, job.value.createIndex == current.createIndex, !runs(current) else { return false }
    return current.group(named: groupName).flatMap(current.rollingUpdate) != nil
  }

  /// Whether the attributes of its node say for which value of a `distinct_property` a sysbatch job has had its run.
  func marksDistinctValue(_ state: StateReader) -> Bool {
    guard let stored = state.job(jobKey), !stored.isStopped, let group else { return false }

    let current: Job = stored.spec.value
    guard current.type == .sysbatch, runs(current), clientStatus != .lost else { return false }
    return !GroupRequirement(job: current, group: group).distinctProperties.isEmpty
  }
}

extension Job {
  var hasDistinctRules: Bool {
    constraints.contains(where: \.isDistinct)
      || taskGroups.contains { group in
        group.constraints.contains(where: \.isDistinct)
          || group.tasks.contains { $0.constraints.contains(where: \.isDistinct) }
      }
  }
}

extension Constraint {
  fileprivate var isDistinct: Bool { operand == "distinct_hosts" || operand == "distinct_property" }
}
