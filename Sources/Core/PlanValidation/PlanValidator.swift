import Codec
import Model
public import State

/// Checks a plan before it is proposed, so that a mistake in the scheduler cannot overbook a node or give out a port, core or
/// device twice. This module cannot import the scheduler, and so cannot repeat its mistakes.
///
/// A plan is invalid if it raises the use of a resource, and that use then exceeds the node's capacity. A node that has shrunk
/// below its use therefore blocks no stop, and no replacement of the same size.
///
/// Only the nodes that the plan adds to are looked at. Their other allocations are read only if the plan needs more than is
/// plainly free, or needs cores or devices.
public struct PlanValidator {
  private let plan: PlanResult
  private let state: StateReader
  private let key: JobKey
  private let stopped: Set<Identifier>
  private let released: Set<Identifier>
  /// By node, the allocations that the plan creates or resizes, as they will be.
  private var bookings: [Identifier: [Booking]] = [:]

  /// Returns what is wrong with a plan, or nil. References to missing records are left to `State.apply`, which refuses them.
  public static func problem(of plan: PlanResult, in state: State) -> String? {
    if plan.placements.isEmpty, plan.changes.isEmpty { return nil }

    var validator = PlanValidator(plan, state.reader)
    validator.bookPlacements()
    validator.bookChanges()

    return validator.bookings.compactMap { validator.problem(on: $0.key, with: $0.value, state.columns) }.min()
  }

  private init(_ plan: PlanResult, _ state: StateReader) {
    self.plan = plan
    self.state = state
    key = JobKey(plan.namespace, plan.jobID)
    stopped = Set(plan.changes.lazy.filter { ($0.desiredStatus ?? .run) != .run }.map(\.id))
    released = Set(plan.changes.lazy.filter(\.releasesStandby).map(\.id))
  }

  // MARK: What the plan adds

  private mutating func bookPlacements() {
    let versions = Set(plan.placements.map { $0.jobVersion ?? plan.jobVersion })

    for version in versions {
      let groups = groups(ofVersion: version)
      let demands = groups.map { Demand(of: $0) }

      for placement in plan.placements where placement.jobVersion ?? plan.jobVersion == version {
        guard groups.indices.contains(placement.group), plan.nodes.indices.contains(placement.node) else { continue }

        let demand =
          placement.grants.isEmpty
          ? demands[placement.group] : Demand(of: groups[placement.group], grants: placement.grants)
        bookings[plan.nodes[placement.node], default: []].append(Booking(placement, demand: demand))
      }
    }
  }

  private mutating func bookChanges() {
    let groups = plan.changes.contains(where: \.updatesJob) ? groups(ofVersion: plan.jobVersion) : []
    let groupsByName = Dictionary(groups.map { ($0.name, $0) }) { first, _ in first }

    for change in plan.changes where change.updatesJob || change.releasesStandby || change.ports != nil {
      guard let allocation = state.allocation(change.id)?.value, allocation.holdsResources else { continue }

      let old = Booking(allocation)
      var new = old
      new.ports = change.ports ?? old.ports
      if change.updatesJob, let group = groupsByName[allocation.groupName] {
        new.demand = allocation.demand(running: group)
      }
      if change.releasesStandby, !stopped.contains(allocation.previousAllocation) { new.sharesWith = nil }

      if new != old { bookings[allocation.nodeID, default: []].append(new) }
    }
  }

  /// An allocation can outlive the job's record of its version.
  private func groups(ofVersion version: UInt64) -> [TaskGroup] {
    guard let job = state.job(key) else { return [] }
    if let kept = job.version(version) { return kept.spec.value.taskGroups }

    let running = state.allocations(ofJob: key).map(\.value.job).first {
      $0.value.version == version && $0.value.createIndex == job.spec.value.createIndex
    }
    return running?.value.taskGroups ?? []
  }

  // MARK: Whether it fits

  private func problem(on id: Identifier, with added: [Booking], _ columns: NodeColumns) -> String? {
    guard let slot = columns.slot(of: id), !fitsFreeCapacity(added, slot, columns), let node = state.node(id)?.value
    else { return nil }

    let present = columns.held[slot].compactMap { state.allocation($0.id) }
    let stopping = Set(present.filter { $0.value.isServerTerminal }.map(\.value.id))
    // A cancelled standby has never run, so its resources are free at once.
    let cancelled = present.filter { $0.value.isStandby && stopped.contains($0.value.id) }.map(\.value.id)
    let gone = Set(added.map(\.id) + cancelled)

    let old = present.map { Booking($0.value) }
    var new = old.filter { !gone.contains($0.id) } + added
    for position in new.indices where released.contains(new[position].id) { new[position].sharesWith = nil }

    let diskTotal = Int(columns.diskTotal[slot])
    var before: NodeLoad { NodeLoad(old, stopping: stopping.contains) }
    let after = NodeLoad(new) { stopping.contains($0) || stopped.contains($0) }
    if let problem = overbooking(from: before, to: after, on: node, diskTotal: diskTotal) { return problem }

    // What one allocation waits for is not free for another that starts at once.
    guard new.contains(where: { stopping.contains($0.id) || stopped.contains($0.id) }) else { return nil }
    return overbooking(from: NodeLoad(ofStarted: old), to: NodeLoad(ofStarted: new), on: node, diskTotal: diskTotal)
      ?? earlyTakeOver(by: added.filter { state.allocation($0.id) == nil }, among: new, on: node)
  }

  /// Any megabyte is as good as another, but the heir of a port, core or device has to wait for the very allocation that has it.
  private func earlyTakeOver(by placed: [Booking], among all: [Booking], on node: Node) -> String? {
    guard placed.contains(where: { $0.sharesWith == nil && !$0.startsAfter.isEmpty }) else { return nil }

    let byID = Dictionary(all.map { ($0.id, $0) }) { first, _ in first }
    let started = all.filter { $0.startsAfter.allSatisfy { byID[$0] == nil } }

    for heir in placed where heir.sharesWith == nil && heir.startsAfter.contains(where: { byID[$0] != nil }) {
      // It takes the place of what it waits for, and so inherits that allocation's waits.
      var awaited: Set<Identifier> = []
      var next = heir.startsAfter
      while let id = next.popLast() {
        if awaited.insert(id).inserted { next += byID[id]?.startsAfter ?? [] }
      }

      let others = started.filter { !awaited.contains($0.id) }
      let before = NodeLoad(others) { _ in false }
      let after = NodeLoad(others + [heir]) { _ in false }
      let taken = after.resources.filter { $0.isExclusive && after[$0] > max(before[$0], $0.capacity(on: node)) }

      if let resource = taken.map(\.description).min() {
        return "it hands over \(resource) on node \"\(node.name)\" without waiting for its holder"
      }
    }
    return nil
  }

  /// - Parameter diskTotal: the MB that no job keeps. Only a load beyond them needs a look at the node's ended allocations.
  private func overbooking(from earlier: @autoclosure () -> NodeLoad, to after: NodeLoad, on node: Node, diskTotal: Int)
    -> String?
  {
    // The earlier load only excuses an excess, and most plans have none.
    let suspects = after.resources.filter { after[$0] > $0.capacity(on: node) || $0 == .disk && after[$0] > diskTotal }
    if suspects.isEmpty { return nil }

    let before = earlier()
    return suspects.filter { after[$0] > before[$0] }.compactMap { resource -> String? in
      let data = resource == .disk && after[resource] > diskTotal ? DataLoad(on: node, for: plan, state) : nil
      let capacity = resource.capacity(on: node) - (data?.taken ?? 0)
      guard after[resource] > max(capacity, before[resource] + (data?.inherited ?? 0)) else { return nil }
      return "it overbooks \(resource) on node \"\(node.name)\" (\(after[resource]) of \(capacity))"
    }.min()
  }

  /// The common case, which needs only the node's totals. A standby counts with what it needs beyond its predecessor, so an
  /// update on a full node is such a case too.
  private func fitsFreeCapacity(_ added: [Booking], _ slot: Int, _ columns: NodeColumns) -> Bool {
    var cpu = 0
    var memory = 0
    var disk = 0
    var allocations = 0
    var ports: Set<Int> = []

    for booking in added {
      guard booking.grants.isEmpty else { return false }
      let shared = booking.sharesWith.flatMap(state.allocation)?.value
      let predecessor = shared.flatMap { $0.holdsResources ? Booking($0) : nil }
      cpu += booking.need(\.cpu, beyond: predecessor)
      memory += booking.need(\.memory, beyond: predecessor)
      disk += booking.need(\.disk, beyond: predecessor)
      if predecessor == nil { allocations += 1 }

      for port in booking.ports where predecessor?.ports.contains(port) != true {
        let isTaken = columns.ports[slot].isUsed(UInt16(clamping: port.value), on: "")
        if isTaken || !ports.insert(port.value).inserted { return false }
      }
    }

    func fits(_ need: Int, _ used: some BinaryInteger, _ total: some BinaryInteger) -> Bool {
      need == 0 || Int(used) + need <= total
    }
    let limit = columns.allocationLimit[slot]
    return fits(cpu, columns.cpuUsed[slot], columns.cpuTotal[slot])
      && fits(memory, columns.memoryUsed[slot], columns.memoryTotal[slot])
      && fits(disk, columns.diskUsed[slot], columns.diskTotal[slot])
      && (limit == 0 || fits(allocations, columns.held[slot].count, limit))
  }
}
