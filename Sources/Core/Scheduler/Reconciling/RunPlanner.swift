import Codec
import Model
import Reconciler
import State

/// Carries the reconciler's decisions out on a `SchedulingRun`.
final class RunPlanner: Planner {
  var run: SchedulingRun
  var random: RandomBits
  /// It owns this object.
  unowned var reconciler: Reconciler?

  private lazy var crowded: Set<Identifier> = run.crowdedAllocations()

  init(_ run: SchedulingRun, random: RandomBits) {
    self.run = run
    self.random = random
  }

  // MARK: Placing

  private func prepareToPlace() {
    // A canary's disk belongs to its deployment.
    run.plan.deploymentID = reconciler?.deploymentID ?? .none
    for old in run.swapped.compactMap(run.state.allocation) where !old.value.job.value.runsOnEveryNode {
      run.present.remove(old.value)
    }
  }

  func place(_ orders: [PlacementOrder], mayReplace: Bool) -> [PlacementAnswer] {
    guard let job = run.job?.value else { return [] }
    prepareToPlace()

    if job.runsOnEveryNode {
      run.withholdReservations(whilePlacing: job.taskGroups)
      run.sparingVictims { run in
        for order in orders {
          var placement = run.nodePlacements.removeValue(forKey: order.group) ?? NodePlacement(of: order.group)
          for request in order.requests { placement.place(request, &run, &random) }
          run.nodePlacements[order.group] = placement
        }
      }
    } else {
      run.placeByRank(orders, mayReplace: mayReplace, random: &random)
    }

    return orders.map { order in
      let answer = run.answers.removeValue(forKey: order.group) ?? PlacementAnswer()
      guard answer.placed.count < order.requests.count else { return answer }

      let placed = Set(answer.placed.map(\.request.place))
      for request in order.requests where request.inherits && !placed.contains(request.place) {
        guard let old = request.previous else { continue }
        run.outgoing.append(old)
        if request.isUpdate { run.unplacedUpdates.append(old.value) }
      }
      return answer
    }
  }

  func placeAheadOfVolumes(_ request: PlacementRequest, in name: String) -> Copy? {
    guard run.features.usesStandbys, !run.isProbe, let old = request.previous else { return nil }
    let user = VolumeUser(old, replacedBy: request)
    prepareToPlace()
    run.withholdReservations(whilePlacing: [user.group])

    var trial = run
    let volumes = run.state.volumesToPrepareFor(old.value)
    let targets = Set(volumes.compactMap { $0.move?.target })
    let node = trial.place(
      user, with: volumes, among: targets, in: name, isDeployed: request.isDeployed, random: &random)
    if node != nil { run = trial }
    return run.answers.removeValue(forKey: name)?.placed.first?.copy
  }

  // MARK: What fits

  func prepares(for holder: StoredAllocation) -> Bool {
    let isRunning = holder.job.value.isLongRunning && holder.clientStatus == .running && !holder.isTerminal
    return isRunning && run.features.usesStandbys && !run.swapped.contains(holder.id)
  }

  func mayRun(_ standby: StoredAllocation, beside holder: StoredAllocation) -> Bool {
    guard mayRelease(standby, replacing: nil), let job = run.job?.value, let group = standby.group else { return false }

    let nodes = [standby.nodeID, holder.nodeID].compactMap { run.state.node($0)?.value }
    let ofTarget = GroupRequirement(job: job, group: job.group(named: group.name) ?? group)
    let rules = ofTarget.distinctProperties + GroupRequirement(job: standby.job.value, group: group).distinctProperties
    return rules.allSatisfy { Set(nodes.map(Operand($0.text).value(on:))).count == nodes.count }
  }

  func mayRelease(_ standby: StoredAllocation, replacing holder: StoredAllocation?) -> Bool {
    run.quota?.excess(of: standby.quotaAmounts, replacing: holder).isEmpty ?? true
  }

  func fitsInPlace(_ allocation: StoredAllocation, as group: TaskGroup) -> Bool {
    guard let job = run.job?.value else { return false }
    if !job.runsOnEveryNode, crowded.contains(allocation.id) { return false }
    guard job.usesReplacementOptions, UpdateEffect.onlyResizes(allocation, toRun: group, of: job) else { return true }

    run.withholdReservations(whilePlacing: job.taskGroups)
    return run.hasCapacity(toResize: allocation, for: group)
  }

  func isInTheWay(_ allocation: Shared<StoredAllocation>, of group: TaskGroup, staysElsewhere: Bool) -> Bool {
    guard let placement = run.nodePlacements[group.name] else { return false }
    if placement.quotaShortage != nil {
      return staysElsewhere || run.quotaShortage(of: group, replacing: allocation) == nil
    }
    return !staysElsewhere && placement.hasMetDistinctRule && allocation.value.isKeptApart
  }

  // MARK: Orders

  func change(_ record: Shared<StoredAllocation>, _ order: AllocationOrder) {
    let allocation = record.value
    switch order {
    case .stop(let reason):
      run.stop(record, reason)
      // A standby has never run, so its room is free at once.
      if allocation.isStandby, !allocation.isTerminal { run.use.cancel(allocation) }
    case .giveUp: run.change(allocation.id) { $0.clientStatus = .lost }
    case .markUnknown: run.change(allocation.id) { $0.clientStatus = .unknown }
    case .updateInPlace: if !run.keepsTimeLimit(allocation) { run.updateInPlace(record) }
    case .release: release(allocation)
    case .markMoving: run.change(allocation.id) { $0.beginsOverlap = true }
    case .cancelMove: run.change(allocation.id) { $0.cancelsMigration = true }
    case .turn(let turn): editOrders { $0.orders.append(turn) }
    case .retry:
      editOrders {
        $0.rescheduling.allocations.append(allocation.id)
        $0.rescheduling.transition.forceReschedule = true
      }
    }
  }

  private func editOrders(_ edit: (inout TemplateOrders) -> Void) {
    var orders = run.plan.templateOrders.take() ?? TemplateOrders()
    edit(&orders)
    run.plan.templateOrders = orders
  }

  private func release(_ standby: StoredAllocation) {
    run.change(standby.id) { $0.releasesStandby = true }
    run.quota?.take(standby.quotaAmounts)

    guard standby.sharesRoom, let slot = run.columns.slot(of: standby.nodeID) else { return }
    let old = run.state.allocation(standby.previousAllocation)?.value.demand
    run.use.take(standby.fullDemand.exceeding(standby.demand), holdings: nil, slot: slot, incumbent: old)
  }

  func holdBack(_ id: Identifier, _ isHeld: Bool) {
    if run.state.allocation(id) == nil, let position = run.plan.placements.lastIndex(where: { $0.id == id }) {
      run.plan.placements[position].awaitsPredecessor = isHeld
    } else {
      run.change(id) { $0.awaitsPredecessor = isHeld }
    }
  }
}
