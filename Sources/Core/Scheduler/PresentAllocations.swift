import Codec
import Model
import State

/// The allocations of one job that will exist once the plan is applied, counted by node and group so that ranking a group does
/// not visit the allocations of all the others.
struct PresentAllocations: Sendable {
  /// The groups that the target has renamed, by their former names.
  var renamed: [String: String] = [:]

  /// Nil if the job has no live allocation.
  private var owner: (job: JobKey, state: Shared<StateReader>)?
  private var removed: Set<Identifier> = []
  private var countBySlot: [Int: Int] = [:]
  private var countByGroupAndSlot: [String: [Int: Int]] = [:]

  init() {}

  /// The caller counts the stored allocations before it asks for `occupants`.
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

  mutating func remove(_ allocation: StoredAllocation, _ columns: NodeColumns) {
    guard contains(allocation.id) else { return }
    removed.insert(allocation.id)

    guard let slot = columns.slot(of: allocation.nodeID) else { return }
    count(-1, slot: slot, group: renamed[allocation.groupName] ?? allocation.groupName)
  }

  /// For each node, how many allocations there belong to `group` and how many to the job's other groups.
  func occupants(group: String) -> [GroupRanking.Occupant] {
    let ofGroup: [Int: Int] = countByGroupAndSlot[group] ?? [:]
    var occupants: [GroupRanking.Occupant] = []
    for (slot, total) in countBySlot {
      let own: Int = ofGroup[slot] ?? 0
      if own > 0 { occupants.append(GroupRanking.Occupant(slot: slot, isOfGroup: true, count: own)) }
      if total > own { occupants.append(GroupRanking.Occupant(slot: slot, isOfGroup: false, count: total - own)) }
    }
    return occupants
  }

  mutating func count(_ amount: Int, slot: Int, group: String) {
    countBySlot[slot, default: 0] += amount
    countByGroupAndSlot[group, default: [:]][slot, default: 0] += amount
  }
}
