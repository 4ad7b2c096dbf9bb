import Codec
import Model
import State

/// The amounts that a waiting job needs of one node. It gets one part from the work that it waits for; the rest is reserved.
struct NodeClaim: Sendable {
  private struct Need: Sendable {
    let resource: NodeResource
    var amount: Int
    var requests: Int = 1
    var free: Int = 0
    /// What running work will have released by the time that the job starts.
    var released: Int = 0

    var missing: Int { max(amount - free, 0) }
  }

  private var needs: [Need] = []
  /// When the job can start here; nil if that is unknown.
  private var start: Timestamp?
  /// Whether it is known which work the job waits for.
  private var isPlanned: Bool = true

  init(for instances: [WaitingInstance], on slot: Int, _ columns: NodeColumns) {
    guard let node = columns.nodes[slot] else { return }

    for (resource, amount) in instances.flatMap({ NodeResource.amounts(for: $0, on: node.value) }) {
      guard let known = needs.firstIndex(where: { $0.resource == resource }) else {
        needs.append(Need(resource: resource, amount: amount))
        continue
      }
      if resource.isUnique { continue }
      needs[known].amount += amount
      needs[known].requests += 1
    }

    for (index, need) in needs.enumerated() {
      needs[index].free = need.resource.free(on: slot, columns, requests: need.requests)
    }
  }

  /// The largest share of any amount that is not free: 0 if the job fits now.
  var shortfall: Double { needs.map { Double($0.missing) / Double($0.amount) }.max() ?? 0 }

  func isMet(after work: [RunningWork.Entry]) -> Bool {
    needs.allSatisfy { Self.allocationsNeeded(for: $0, among: work) != nil }
  }

  /// How many allocations have to end, in this order; nil if all are too few.
  private static func allocationsNeeded(for need: Need, among work: [RunningWork.Entry]) -> Int? {
    var missing: Int = need.missing
    for (count, entry) in work.enumerated() {
      if missing <= 0 { return count }
      missing -= need.resource.amount(heldBy: entry.allocation.value)
    }
    return missing <= 0 ? work.count : nil
  }

  // MARK: What the job waits for

  /// The job starts at a known time, when the node will look like `future`.
  mutating func plan(at time: Timestamp, on slot: Int, _ future: NodeColumns) {
    start = time
    for (index, need) in needs.enumerated() {
      needs[index].released = need.resource.free(on: slot, future, requests: need.requests) - need.free
    }
  }

  /// The job keeps what is free of its amounts. It claims nothing that others hold, so they can still be updated there.
  mutating func keepWhatIsFree(until time: Timestamp?) {
    start = time
    for (index, need) in needs.enumerated() { needs[index].released = need.missing }
  }

  /// The job starts when enough of this work has ended, in whichever order.
  mutating func wait(forAnyOf work: [RunningWork.Entry]) {
    isPlanned = false

    for scarce in needs where scarce.missing > 0 {
      let ascending: [RunningWork.Entry] = work.sorted {
        scarce.resource.amount(heldBy: $0.allocation.value) < scarce.resource.amount(heldBy: $1.allocation.value)
      }
      guard let count = Self.allocationsNeeded(for: scarce, among: ascending) else { continue }

      // The smaller allocations are too few even together, so one of these ends before the job starts.
      let decisive: ArraySlice<RunningWork.Entry> = ascending[(count - 1)...]
      for (index, need) in needs.enumerated() {
        let least: Int = decisive.map { need.resource.amount(heldBy: $0.allocation.value) }.min() ?? 0
        needs[index].released = max(need.released, least)
      }
    }

    let timed: [RunningWork.Entry] = work.filter { $0.end != nil }.sorted {
      $0.end ?? .zeroValue < $1.end ?? .zeroValue
    }
    let counts: [Int] = needs.compactMap { Self.allocationsNeeded(for: $0, among: timed) }
    start = counts.count == needs.count ? timed.prefix(counts.max() ?? 0).last?.end : nil
  }

  // MARK: What others may use

  /// Whether work with this time limit ends before the job needs the node.
  func admitsBackfill(until end: Timestamp?) -> Bool {
    guard let end, let start else { return false }
    return end <= start
  }

  func withhold(from columns: inout NodeColumns, _ slot: Int, against other: Job) {
    for need in needs {
      var reserved: Int = need.resource.isUnique ? need.amount : need.amount - need.released
      if reserved <= 0 { continue }

      // Batch jobs start in their order: while a job collects free capacity for an unknown time, later ones leave it its
      // whole amount.
      if !isPlanned, other.type == .batch { reserved = need.amount }
      need.resource.withhold(reserved, requests: need.requests, from: &columns, slot)
    }
  }
}
