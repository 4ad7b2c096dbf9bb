import Codec
import Model
import Reconciler
import State

/// The replacements of the services whose volumes are moving.
///
/// Each gets a standby on the target, which holds its capacity and prepares while the data is copied. `VolumeMoveStep` has the old
/// allocations replaced once their standbys are ready. A released standby then waits for its volumes as it does for its predecessor.
///
/// A copy can take hours. So these standbys use no disruption budget, and give way to an update or a restart on the source.
/// They follow from the volume's record alone, so a move that is given up leaves no mark on any allocation.
extension SchedulingRun {
  /// Places an instance as if these nodes had its volumes.
  /// - Returns: its node; nil if none can take it.
  mutating func place(
    _ user: VolumeUser, with volumes: [DynamicHostVolume], among nodes: Set<Identifier>, avoiding: [Identifier] = [],
    in name: String? = nil, isDeployed: Bool = false, random: inout RandomBits
  ) -> Identifier? {
    for slot in nodes.sorted().compactMap(columns.slot(of:)) { use.assume(volumes, on: slot) }

    var request =
      user.allocation.map { PlacementRequest(succeeding: $0, with: user.spec, groupIndex: user.groupIndex) }
      ?? PlacementRequest(at: Instance.Place(index: user.index), of: user.spec, groupIndex: user.groupIndex)
    request.isDeployed = isDeployed
    request.allowedNodes = nodes
    request.avoidedNodes = avoiding

    let earlier = plan.placements.count
    place([request], in: name ?? user.group.name, random: &random)
    return plan.placements.dropFirst(earlier).first.map { plan.nodes[$0.node] }
  }
}

extension PlacementRequest {
  /// A standby for an allocation that runs.
  init(succeeding old: Shared<StoredAllocation>, with job: Shared<Job>, groupIndex: Int) {
    self.init(at: Instance.Place(of: old.value), of: job, groupIndex: groupIndex)
    previous = old
    inherits = true
    isStandby = true
  }
}

extension StateReader {
  /// Returns the volumes for whose move an allocation needs a standby. They have one target.
  func volumesToPrepareFor(_ allocation: StoredAllocation) -> [DynamicHostVolume] {
    guard allocation.job.value.type == .service, allocation.isInstance, !allocation.isForcedToMove else { return [] }

    let moving = hostVolumes(of: allocation).filter {
      $0.move?.isForced == false && [.copying, .waiting].contains($0.move?.phase)
    }
    guard let target = moving.first?.move?.target, node(target) != nil else { return [] }
    return moving.filter { $0.move?.target == target }
  }

  /// Returns the standbys of an allocation that the scheduler has not stopped.
  func standbys(of old: StoredAllocation) -> [StoredAllocation] {
    allocations(ofJob: old.jobKey).lazy.map(\.value).filter {
      $0.isStandby && $0.previousAllocation == old.id && !$0.isServerTerminal
    }
  }

  /// Whether a standby was placed for the move of a volume. That still shows when the move has been given up.
  func isAheadOfVolumes(_ standby: StoredAllocation) -> Bool {
    guard standby.job.value.type == .service, !hostVolumes.isEmpty, let node = node(standby.nodeID)?.value,
      allocation(standby.previousAllocation)?.value.nodeID != node.id
    else { return false }

    return standby.hostVolumeRequests.contains { request in
      guard let offered = node.hostVolumes[request.source(forAllocation: standby.nameIndex)] else { return true }
      return !offered.id.isEmpty && offered.access == nil
    }
  }
}

extension StoredAllocation {
  /// A canary is not replaced, but stopped and made up for.
  var isInstance: Bool { !isTerminal && !isStandby && deploymentStatus?.canary != true }

  /// The version that its replacement runs: the current one, unless that version's deployment holds it back.
  func specAfterMove(current: Shared<Job>, _ deployment: Deployment?) -> Shared<Job> {
    if runs(current.value) { return current }

    let isHeldBack =
      [.paused, .failed].contains(deployment?.status) || deployment?.taskGroups[groupName]?.awaitsPromotion == true
    return isHeldBack || current.value.group(named: groupName) == nil ? job : current
  }
}
