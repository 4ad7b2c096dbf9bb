import Codec
import Model
import State

extension SchedulingRun {
  /// Each retry makes all placements again.
  private static let mostRetriesForGangs: Int = 3

  /// Calls `place` for a plan's placements, and again where that may stop less.
  ///
  /// Victims are chosen for one allocation after another. A later allocation may stop a gang whose capacity would have served
  /// the earlier ones too, so each retry knows of one more such gang from the start.
  mutating func sparingVictims(_ place: (inout SchedulingRun) -> Void) {
    guard let job = job?.value, mayPreempt(job) else { return place(&self) }

    let unplaced = self
    place(&self)
    var best = self

    for _ in 0..<Self.mostRetriesForGangs {
      let victims = victims
      let lastGang = victims.last { $0.job.value.gang == true && !condemnedGangs.contains($0.jobKey) }?.jobKey
      guard let lastGang, plan.placements.count > 1, victims.contains(where: { $0.jobKey != lastGang }) else { break }

      let condemned = condemnedGangs.union([lastGang])
      self = unplaced
      condemnedGangs = condemned
      place(&self)
      if plan.placements.count >= best.plan.placements.count, costOfVictims < best.costOfVictims { best = self }
    }
    self = best
    condemnedGangs = []
  }

  /// In the order in which they were chosen.
  private var victims: [StoredAllocation] {
    plan.placements.flatMap(\.preempted).compactMap { state.allocation($0)?.value }
  }

  /// The cost of all that the plan's preemptions stop.
  private var costOfVictims: PreemptionCost {
    var stopping: Set<Identifier> = []
    var gangs: Set<JobKey> = []
    for victim in victims {
      if victim.job.value.gang == true { gangs.insert(victim.jobKey) } else { stopping.insert(victim.id) }
    }
    for gang in gangs.map({ RunningGang($0, state) }) where !gang.isBroken(byStopping: []) {
      stopping.formUnion(gang.members)
    }

    let allocations = stopping.compactMap { state.allocation($0)?.value }
    return PreemptionCost(
      priorities: allocations.map { Int16(clamping: $0.priority) }.sorted(by: >),
      devices: allocations.reduce(0) { $0 + $1.deviceCount }, distance: 0)
  }
}
