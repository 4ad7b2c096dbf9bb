package import Codec
package import Model
package import State

/// The allocations of a system job's group on nodes that its new version excludes.
///
/// They have no standby that would show the new version to work. So they ask the budget only once that version is available
/// elsewhere, or if it cannot start anywhere while they run.
struct ExcludedAllocations {
  var records: [Shared<StoredAllocation>] = []
  /// The group's allocations of the new version, as for `SystemRollout.step`.
  var successors: [StoredAllocation] = []
  /// Whether one has been told to leave, and has not freed what it holds yet.
  var isOneStopping: Bool = false
  /// Whether `distinct_hosts` or `distinct_property` has kept the new version off a node.
  var hasMetDistinctRule: Bool = false

  func isNewVersionAvailable(in group: TaskGroup, _ state: StateReader) -> Bool {
    let ignoresChecks: Bool = group.update?.healthCheck == "task_states"
    return successors.contains { Availability(of: $0, ignoresChecks: ignoresChecks, state).isAvailable }
  }

  /// The one whose place or quota the first allocation of the new version needs.
  /// - Parameter staysSomewhere: whether the group keeps some of its nodes, and so serves on without these allocations.
  func inTheWay(of group: TaskGroup, lacksQuota: Bool, staysSomewhere: Bool, _ run: SchedulingRun) -> Identifier? {
    guard !isOneStopping else { return nil }

    let first: Shared<StoredAllocation>? = records.first { old in
      if lacksQuota { return staysSomewhere || run.quotaShortage(of: group, replacing: old) == nil }
      return !staysSomewhere && hasMetDistinctRule && old.value.isKeptApart
    }
    return first?.value.id
  }
}

extension StoredAllocation {
  /// Whether it is of an earlier version, and keeps running until the rollout of this one reaches it.
  func awaitsRollout(of current: Job) -> Bool {
    guard !isTerminal, job.value.createIndex == current.createIndex, !runs(current) else { return false }
    return current.group(named: groupName).flatMap(current.rollingUpdate) != nil
  }
}

extension TaskGroup {
  /// Those of a system job's allocations that run an earlier version on a node that this one excludes.
  package func excluded(among all: [StoredAllocation], in job: Job, _ columns: NodeColumns) -> Set<Identifier> {
    guard job.runsOnEveryNode else { return [] }

    let suitability: NodeSuitability = .init(job: job, columns: columns)
    return Set(all.filter { $0.awaitsRollout(of: job) && !suitability.suits(group: self, node: $0.nodeID) }.map(\.id))
  }
}
