import Codec

/// The allocations of one job that will exist once the plan is applied, counted by node and group so that ranking a group does
/// not visit the allocations of all the others.
struct PresentAllocations: Sendable {
  private var places: [Identifier: (slot: Int, group: String)] = [:]
  private var countBySlot: [Int: Int] = [:]
  private var countByGroupAndSlot: [String: [Int: Int]] = [:]

  var isEmpty: Bool { places.isEmpty }

  func contains(_ id: Identifier) -> Bool { places[id] != nil }

  func group(of id: Identifier) -> String? { places[id]?.group }

  mutating func insert(_ id: Identifier, slot: Int, group: String) {
    places[id] = (slot, group)
    count(1, slot: slot, group: group)
  }

  mutating func remove(_ id: Identifier) {
    if let place = places.removeValue(forKey: id) { count(-1, slot: place.slot, group: place.group) }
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

  /// Counts allocations without remembering their ids.
  mutating func count(_ amount: Int, slot: Int, group: String) {
    countBySlot[slot, default: 0] += amount
    countByGroupAndSlot[group, default: [:]][slot, default: 0] += amount
  }
}
