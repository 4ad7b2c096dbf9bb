import Codec
import Model
import Reconciler
import State

/// The allocations of one job that will exist once the plan is applied, counted by node and group so that ranking a group does
/// not visit the allocations of all the others.
struct PresentAllocations: Sendable {
  /// The groups that the target has renamed, by their former names.
  var renamed: [String: String] = [:]
  /// By group and node. The caller enters the stored allocations.
  var byGroup: [String: [Identifier: Int]] = [:]

  /// Nil if the job has no live allocation.
  private var owner: (job: JobKey, state: Shared<StateReader>)?
  private var removed: Set<Identifier> = []

  init() {}

  init(of job: JobKey, _ state: StateReader) {
    if state.activity[job]?.liveAllocations ?? 0 > 0 { owner = (job, Shared(state)) }
  }

  /// Whether no stored allocation is present.
  var isEmpty: Bool { owner == nil }

  /// Whether a stored allocation is the job's, and stays.
  func contains(_ id: Identifier) -> Bool {
    guard let owner, let allocation = owner.state.value.allocation(id) else { return false }
    return !allocation.value.isTerminal && allocation.value.jobKey == owner.job && !removed.contains(id)
  }

  mutating func remove(_ allocation: StoredAllocation) {
    guard contains(allocation.id) else { return }
    removed.insert(allocation.id)
    count(-1, on: allocation.nodeID, group: renamed[allocation.groupName] ?? allocation.groupName)
  }

  /// - Parameter absent: by node, the group's instances that count although they have no allocation there.
  func occupants(group: String, and absent: [Identifier: Int] = [:]) -> GroupRanking.Occupants {
    var ofGroup = byGroup[group] ?? [:]
    for (node, number) in absent { ofGroup[node, default: 0] += number }
    return GroupRanking.Occupants(ofGroup: ofGroup, byGroup: byGroup, group: group)
  }

  mutating func count(_ amount: Int, on node: Identifier, group: String) {
    byGroup[group, default: [:]].count(amount, for: node)
  }
}
