import Codec
import Model
import State

/// Room that is held for a waiting job: for its next allocation, or for all if they start together.
public struct Reservation: Sendable {
  fileprivate struct Share: Sendable {
    /// What other jobs must leave of the room that is free now.
    var room: Demand = Demand(cpu: 0, memory: 0, disk: 0)
    var allocations: Int32 = 0
    var placements: [(placement: Placement, claims: [VolumeClaim])] = []
  }

  let job: JobKey
  /// When time limits will have freed the room; nil if some of the work on it has none.
  let start: Timestamp?
  /// The highest priority that the job may preempt.
  fileprivate let preemptedPriority: Int
  fileprivate var shares: [Identifier: Share] = [:]

  var nodes: Set<Identifier> { Set(shares.keys) }

  /// Whether work that runs until `end` may use the room meanwhile.
  func admits(_ other: Job, until end: Timestamp) -> Bool {
    (other.priority ?? 50) <= preemptedPriority || start.map { end <= $0 } == true
  }

  func withhold(from columns: inout NodeColumns) {
    for (node, share) in shares {
      guard let slot = columns.slot(of: node) else { continue }
      columns.withhold(share.room, allocations: share.allocations, slot)
      for (placement, claims) in share.placements { columns.withhold(placement, claims: claims, slot) }
    }
  }
}

/// Finds where a job can start first, by running the scheduler on copies of the nodes from which work has been taken off.
struct ReservationSearch {
  let evaluation: Evaluation
  let job: StoredJob
  let running: RunningWork
  let state: StateReader
  let now: Timestamp

  private var preemptedPriority: Int {
    PreemptionSwitch.isOn(for: job.spec.value, state) ? (job.spec.value.priority ?? 50) - NodePreemption.priorityGap : 0
  }

  func fits(_ columns: NodeColumns) -> Bool { probe(withoutVictims(columns)) != nil }

  /// Nil if the job never fits, or fits now and is not a gang that waits to start again.
  /// - Parameter earlier: the nodes that were held for it so far. They have been emptying, so it keeps them.
  func reservation(on columns: NodeColumns, need: RoomNeed, earlier: Set<Identifier>) -> Reservation? {
    let base: NodeColumns = withoutVictims(columns)
    if let plan = probe(base) {
      return job.spec.value.gang == true ? reservation(of: plan, start: now, base, then: base) : nil
    }
    let timed = fewest(of: running.byEnd, from: base) { entry, columns in
      let allocation: StoredAllocation = entry.value.value
      guard let slot = columns.slot(of: allocation.nodeID),
        columns.held[slot].contains(where: { $0.id == allocation.id })
      else { return }
      columns.give(allocation, slot)
    }
    if let timed { return reservation(of: timed.plan, start: max(timed.last.key.time, now), base, then: timed.columns) }
    let emptiestFirst: [(Int, Int, Int)] = (0..<base.count).filter(base.isCandidate).map { slot in
      let kind: Int = earlier.contains(base.ids[slot]) ? 0 : need.maySuit(slot, base) ? 1 : 2
      let cpu: Int = 1000 * Int(base.cpuUsed[slot]) / max(Int(base.cpuTotal[slot]), 1)
      let memory: Int = 1000 * Int(base.memoryUsed[slot]) / max(Int(base.memoryTotal[slot]), 1)
      return (kind, max(cpu, memory) + 1000 * base.named[slot].devices.elements.count, slot)
    }.sorted(by: <)
    return fewest(of: emptiestFirst, from: base) { running.empty($0.2, in: &$1) }.map {
      // Nobody knows what ends first, so the job has the first claim on all that is free there.
      reservation(of: $0.plan, start: nil, base, then: base)
    }
  }

  private func withoutVictims(_ columns: NodeColumns) -> NodeColumns {
    let highest: Int = preemptedPriority
    guard highest > 0 else { return columns }
    var result: NodeColumns = columns
    for slot in 0..<columns.count {
      for held in columns.held[slot] where Int(held.priority) <= highest {
        if let victim = state.allocation(held.id)?.value, victim.jobKey != job.key { result.give(victim, slot) }
      }
    }
    return result
  }

  private func probe(_ columns: NodeColumns) -> PlanResult? {
    var run: SchedulingRun = SchedulingRun(evaluation: evaluation, state: state, columns: columns, now: now)
    run.isProbe = true
    // The same bits choose the same of equal nodes each time.
    var random: RandomBits = RandomBits(seed: job.spec.value.createIndex ?? 0)
    let plan: PlanResult = run.decide(random: &random).plan
    return plan.placements.isEmpty ? nil : plan
  }

  /// The shortest prefix of `steps` after which the job fits. It doubles and then halves, so a small job costs few steps.
  private func fewest<Step>(
    of steps: some Sequence<Step>, from start: NodeColumns, take: (Step, inout NodeColumns) -> Void
  ) -> (last: Step, plan: PlanResult, columns: NodeColumns)? {
    var rest = steps.makeIterator()
    var (tooFull, stride): (NodeColumns, Int) = (start, 1)
    var found: (last: Step, plan: PlanResult, columns: NodeColumns)?
    var open: ArraySlice<Step> = []
    while true {
      if found == nil { (open, stride) = ((0..<stride).compactMap { _ in rest.next() }[...], stride * 2) }
      let tried: ArraySlice<Step> = found == nil ? open : open.prefix(open.count / 2)
      guard let last = tried.last else { return found }
      var columns: NodeColumns = tooFull
      for step in tried { take(step, &columns) }
      if let plan = probe(columns) {
        (found, open) = ((last, plan, columns), tried)
      } else {
        (tooFull, open) = (columns, open.dropFirst(tried.count))
      }
    }
  }

  private func reservation(of plan: PlanResult, start: Timestamp?, _ now: NodeColumns, then: NodeColumns) -> Reservation
  {
    var result: Reservation = Reservation(job: job.key, start: start, preemptedPriority: preemptedPriority)
    for placement in plan.placements {
      guard let spec = job.version(placement.jobVersion ?? plan.jobVersion)?.spec else { continue }
      let group: TaskGroup = spec.value.taskGroups[placement.group]
      var share: Reservation.Share = result.shares[plan.nodes[placement.node]] ?? Reservation.Share()
      share.room = share.room + Demand(of: group, grants: placement.grants)
      share.placements.append(
        (placement, group.volumes.values.compactMap { VolumeClaim($0, index: UInt32(clamping: placement.nameIndex)) }))
      result.shares[plan.nodes[placement.node]] = share
    }
    for (node, share) in result.shares {
      guard let (slot, free) = RoomNeed.room(on: node, now), let later = RoomNeed.room(on: node, then)?.free else {
        continue
      }
      let ending: Int32 = now.allocationCount[slot] - then.allocationCount[slot]
      result.shares[node]?.room = share.room.exceeding(later.exceeding(free))
      result.shares[node]?.allocations = max(Int32(share.placements.count) - ending, 0)
    }
    return result
  }
}
