import Codec
import Model
import State

/// An instance starts only when it has ended everywhere else. A node sees to that among its own allocations; for those of other
/// nodes, the servers tell it to wait. They do the same while its volumes are still moving.
extension SchedulingRun {
  /// Holds back what the plan begins too early, and lets go of what need not wait any more.
  mutating func holdBackReplacements() {
    guard let job = job?.value, !job.runsOnEveryNode else { return }

    let all: [Shared<StoredAllocation>] = allocationsInScope
    let awaited: [StoredAllocation] = all.filter { isStillStopping($0.value) }.map(\.value)
    let stopping: [Instance: [StoredAllocation]] = Dictionary(grouping: awaited) { Instance($0) }

    func waits(_ instance: Instance, on node: Identifier, version: UInt64?) -> Bool {
      stopping[instance]?.contains { $0.nodeID != node && !job.allowsOverlap(of: $0, withVersion: version) } == true
    }

    for (position, placement) in plan.placements.enumerated() where !placement.isStandby && !stopping.isEmpty {
      guard let name = present.group(of: placement.id) else { continue }

      let instance: Instance = .init(group: name, index: placement.nameIndex)
      if !placement.canary,
        waits(instance, on: plan.nodes[placement.node], version: placement.jobVersion ?? job.version)
      {
        plan.placements[position].awaitsPredecessor = true
        isReplacing = true
      }
    }

    let released: Set<Identifier> = Set(plan.changes.lazy.filter(\.releasesStandby).map(\.id))
    for record in all where record.value.awaitsPredecessor || released.contains(record.value.id) {
      let allocation: StoredAllocation = record.value
      guard !allocation.isTerminal, !stopped.contains(allocation.id) else { continue }

      let isHeld: Bool =
        waits(Instance(allocation), on: allocation.nodeID, version: allocation.job.value.version)
        || !state.awaitedVolumes(of: allocation).isEmpty
      if isHeld {
        isReplacing = true
        for predecessor in stopping[Instance(allocation)] ?? [] { explainWait(for: predecessor) }
      }
      guard isHeld != allocation.awaitsPredecessor else { continue }

      var change: AllocationChange = .init()
      change.id = allocation.id
      change.awaitsPredecessor = isHeld
      plan.changes.append(change)
    }
  }

  /// Whether it has been told to stop, and its node will say when it has.
  private func isStillStopping(_ allocation: StoredAllocation) -> Bool {
    guard allocation.isServerTerminal || stopped.contains(allocation.id) else { return false }
    guard !allocation.isClientTerminal, !allocation.isStandby, !allocation.awaitsPredecessor else { return false }

    return switch state.contact(withNode: allocation.nodeID) {
    case .heard, .silent: true
    case .disconnected: allocation.forbidsSecondCopy
    case .down: isNeverGivenUp(allocation)
    }
  }

  /// With `replace = false`, its replacement waits until its node returns or is purged.
  func isNeverGivenUp(_ stopping: StoredAllocation) -> Bool {
    guard stopping.holdsUpReplacement, state.node(stopping.nodeID) != nil else { return false }
    guard let job = job?.value, job.stop != true, !job.runsOnEveryNode else { return false }
    return job.group(named: stopping.groupName).map { !DisconnectPolicy($0).replaces } ?? false
  }

  /// Gives the reason where only the `disconnect` block keeps a replacement from starting.
  private mutating func explainWait(for predecessor: StoredAllocation) {
    guard case .down(let since) = condition(of: predecessor.nodeID), let group = predecessor.group else { return }

    let policy: DisconnectPolicy = .init(group)
    let end: Timestamp? = policy.replaces ? policy.lostAfter.map { since + $0 } : nil
    waits.add(.disconnected(Shared(predecessor), until: end), to: group.name)
  }
}
