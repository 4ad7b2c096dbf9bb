import Codec
import Model
import Reconciler
import State

/// Finds where a parked job can start soonest, by running the scheduler on copies of the nodes from which work is taken off.
struct ReservationSearch {
  /// Where the scheduler would put the job's next allocation, or its gang.
  struct Probe: Sendable {
    /// By slot.
    var instances: [Int: [WaitingInstance]] = [:]
    /// What that adds to the use of its quota.
    let quota: QuotaAmounts

    /// The instances of each node, the most first.
    var shares: [[WaitingInstance]] {
      instances.sorted { ($1.value.count, $0.key) < ($0.value.count, $1.key) }.map(\.value)
    }
  }

  let evaluation: Evaluation
  let job: StoredJob
  let filter: NodeFilter
  let running: RunningWork
  let cluster: ClusterSnapshot
  let ledgers: [String: Ledger]

  private var victims: PreemptionScope? { PreemptionSwitch.scope(of: job.spec.value, cluster.state.reader) }

  /// Nil if the job does not fit on these nodes, even with preemption.
  func prospect(on columns: NodeColumns) -> Probe? { probe(withoutVictims(columns)) }

  /// Nil if the job never fits, or if it fits now and has nothing else to wait for.
  /// - Parameter holder: what the job has had reserved so far.
  func reservation(on columns: NodeColumns, prospect: Probe, holder: ReservationBook.Holder?) -> Reservation? {
    let present: NodeColumns = withoutVictims(columns)
    let isRestartingGang: Bool = job.spec.value.gang == true && cluster.state.reader.activity[job.key]?.allocations != 0

    // What started on the nodes of a restarting gang would be preempted a moment later.
    var reservation: Reservation = .init(job: job.key, priority: job.spec.value.effectivePriority, purpose: .queue)
    reservation.victims = isRestartingGang ? nil : victims

    if let found = probe(present) {
      guard isRestartingGang else { return nil }

      // The gang may have a reschedule delay to wait out.
      let due: Timestamp? = cluster.state.reader.pendingEvaluations(ofJob: job.key).compactMap(\.value.waitUntil).min()
      reservation.start = max(due ?? cluster.now, cluster.now)
      reservation.claims = claims(of: found.instances, present) { $0.plan(at: cluster.now, on: $1, present) }
      return reservation
    }

    let timed: Found<Deadline>? = searchByTimeLimits(present)
    guard let found = timed?.probe ?? searchByShortfall(present, prospect, holder) else { return nil }
    reservation.start = timed.map { max($0.lastStep.time, cluster.now) }

    let isOverdue: Bool = holder?.isOverdue == true
    if let timed, let start = reservation.start, !isOverdue {
      reservation.claims = claims(of: found.instances, present) { $0.plan(at: start, on: $1, timed.columns) }
    } else {
      let instances: [Int: [WaitingInstance]] = widened(found, present, for: holder)
      reservation.claims = claims(of: instances, present) { $0.wait(forAnyOf: running.entries(on: $1, present)) }
    }
    return reservation
  }

  private func claims(
    of instances: [Int: [WaitingInstance]], _ columns: NodeColumns, complete: (inout NodeClaim, _ slot: Int) -> Void
  ) -> [Identifier: NodeClaim] {
    var claims: [Identifier: NodeClaim] = [:]
    for (slot, share) in instances {
      var claim: NodeClaim = .init(for: share, on: slot, columns)
      complete(&claim, slot)
      claims[columns.ids[slot]] = claim
    }
    return claims
  }

  // MARK: Choosing nodes

  /// Lets work end in the order of its time limits until the job fits.
  private func searchByTimeLimits(_ present: NodeColumns) -> Found<Deadline>? {
    fewest(of: running.byEnd.lazy.map(\.key), from: present) { deadline, columns in
      guard let allocation = running.byEnd[deadline]?.value, let slot = columns.slot(of: allocation.nodeID) else {
        return
      }
      if columns.held[slot].contains(where: { $0.id == allocation.id }) { columns.give(allocation, slot) }
    }
  }

  /// Without time limits, the nodes that lack the least are taken to be ready soonest. Among equals the job keeps its own.
  private func searchByShortfall(_ present: NodeColumns, _ prospect: Probe, _ holder: ReservationBook.Holder?) -> Probe?
  {
    fewest(of: slotsByShortfall(present, prospect, holder), from: present) { running.empty($0, in: &$1) }?.probe
  }

  /// The nodes that may be feasible, beginning with the one that lacks the least.
  private func slotsByShortfall(_ present: NodeColumns, _ prospect: Probe, _ holder: ReservationBook.Holder?) -> [Int] {
    let share: [WaitingInstance] = prospect.shares.first ?? []
    let feasible: [Int] = (0..<present.count).filter { filter.mayBeFeasible($0, present) }

    let ranked: [(shortfall: Double, isNew: Int, allocations: Int32, slot: Int)] = feasible.map { slot in
      let isNew: Int = holder?.claims[present.ids[slot]] == nil ? 1 : 0
      return (NodeClaim(for: share, on: slot, present).shortfall, isNew, present.allocationCount[slot], slot)
    }
    return ranked.sorted { $0 < $1 }.map(\.slot)
  }

  /// Adds to the placement of an overdue job other nodes that could take the place of one of its nodes.
  private func widened(_ found: Probe, _ present: NodeColumns, for holder: ReservationBook.Holder?)
    -> [Int: [WaitingInstance]]
  {
    guard let holder, holder.isOverdue else { return found.instances }

    let suitability: NodeSuitability = .init(job: job.spec.value, columns: present)
    var seen: Set<[String]> = []
    let shares: [[WaitingInstance]] = found.shares.filter { seen.insert($0.map(\.requirement.groupName)).inserted }

    var instances: [Int: [WaitingInstance]] = found.instances
    for slot in slotsByShortfall(present, found, holder) where instances[slot] == nil {
      if instances.count >= found.instances.count * holder.width { break }

      instances[slot] = shares.first { share in
        share.allSatisfy { suitability.suits(group: $0.requirement.group, node: present.ids[slot]) }
          && NodeClaim(for: share, on: slot, present).isMet(after: running.entries(on: slot, present))
      }
    }
    return instances
  }

  // MARK: Probing

  private typealias Found<Step> = (lastStep: Step, probe: Probe, columns: NodeColumns)

  private func withoutVictims(_ columns: NodeColumns) -> NodeColumns {
    guard let victims else { return columns }

    var result: NodeColumns = columns
    for slot in 0..<columns.count {
      for held in columns.held[slot] where victims.includes(held, cluster.state.reader) {
        guard let victim = cluster.state.reader.allocation(held.id)?.value, victim.jobKey != job.key else { continue }
        result.give(victim, slot)
      }
    }
    return result
  }

  private func probe(_ columns: NodeColumns) -> Probe? {
    var run: SchedulingRun = .init(probing: evaluation, in: cluster, ledgers: ledgers, on: columns)
    // The same bits choose the same of equal nodes each time.
    var random: RandomBits = .init(seed: job.spec.value.createIndex ?? 0)
    let plan: PlanResult = run.decide(random: &random).plan

    var probe: Probe = .init(quota: run.quota?.added ?? QuotaAmounts())
    for placement in plan.placements {
      guard let spec = job.version(placement.jobVersion ?? plan.jobVersion)?.spec,
        let slot = columns.slot(of: plan.nodes[placement.node])
      else { continue }

      let requirement: GroupRequirement = .init(job: spec.value, group: spec.value.taskGroups[placement.group])
      let instance: WaitingInstance = .init(requirement: requirement, index: UInt32(clamping: placement.nameIndex))
      probe.instances[slot, default: []].append(instance)
    }
    return probe.instances.isEmpty ? nil : probe
  }

  /// The shortest prefix of `steps` after which the job fits. It doubles and then halves, so a small job costs few steps.
  private func fewest<Step>(
    of steps: some Sequence<Step>, from start: NodeColumns, take: (Step, inout NodeColumns) -> Void
  ) -> Found<Step>? {
    var untried = steps.makeIterator()
    var stride: Int = 1
    var tooFull: NodeColumns = start
    var undecided: ArraySlice<Step> = []
    var found: Found<Step>?

    while true {
      if found == nil {
        undecided = (0..<stride).compactMap { _ in untried.next() }[...]
        stride *= 2
      }
      let tried: ArraySlice<Step> = found == nil ? undecided : undecided.prefix(undecided.count / 2)
      guard let last = tried.last else { return found }

      var columns: NodeColumns = tooFull
      for step in tried { take(step, &columns) }

      if let probe = probe(columns) {
        found = (last, probe, columns)
        undecided = tried
      } else {
        tooFull = columns
        undecided = undecided.dropFirst(tried.count)
      }
    }
  }
}
