import Codec
import Model
import State

/// The replacements of the services whose volumes are moving.
///
/// Each gets a standby on the target, which holds its capacity and prepares while the data is copied. `VolumeMoveStep` has the old
/// allocations replaced once their standbys are ready. A released standby then waits for its volumes as it does for its predecessor.
///
/// A copy can take hours. So these standbys use no disruption budget, and give way to an update or a restart on the source.
/// They follow from the volume's record alone, so a move that is given up leaves no mark on any allocation.
extension SchedulingRun {
  /// Hands a standby to the ordinary replacement once its predecessor has to stop, and cannot start again on the source.
  mutating func offerVolumeStandbys() {
    for record in standbys.aheadOfVolumes where !record.value.isTerminal && canBegin(record.value) {
      guard let old = state.allocation(record.value.previousAllocation)?.value, old.isForcedToMove else { continue }

      let phases = state.awaitedVolumes(of: record.value).compactMap(\.move?.phase)
      let isSourceOpen = columns.slot(of: old.nodeID).map(columns.isCandidate) == true
      guard !phases.isEmpty, !phases.contains(.undoing), phases.contains(.switching) || !isSourceOpen,
        standbys.unclaimed[old.id] == nil
      else { continue }

      standbys.unclaimed[old.id] = record
      standbys.aheadOfVolumes.removeAll { $0 === record }
    }
  }

  /// Keeps one standby for each allocation whose volumes are being copied, unless the plan replaces it otherwise.
  mutating func prepareVolumeMoves(
    of allocations: [Shared<StoredAllocation>], _ decision: JobReconciler.Decision, random: inout RandomBits
  ) {
    var unused = standbys.aheadOfVolumes
    var missing: [(user: VolumeUser, volumes: [DynamicHostVolume], isDeployed: Bool)] = []

    for old in state.hasIncomingVolumes && features.usesStandbys && !isProbe ? allocations : [] {
      let volumes = state.volumesToPrepareFor(old.value)
      guard let target = volumes.first?.move?.target, let job else { continue }

      isReplacing = true
      if isReplacedOnSource(old.value) { continue }

      let spec = old.value.specAfterMove(current: job, decision.deployment ?? state.currentDeployment(ofJob: key))
      let isDeployed = spec === job && decision.deployment?.taskGroups[old.value.groupName] != nil

      // A failed standby stays until the move has been given up for it.
      let kept = unused.firstIndex { record in
        let standby = record.value
        return standby.previousAllocation == old.value.id && standby.nodeID == target && standby.runs(spec.value)
          && (standby.clientStatus == .failed || !standby.isTerminal && canBegin(standby))
      }
      if let kept {
        unused.remove(at: kept)
      } else if let user = VolumeUser(old, running: spec) {
        missing.append((user, volumes, isDeployed))
      }
    }

    for record in unused {
      if record.value.clientStatus == .failed { stop(record, .standbyFailed) } else { cancel(record) }
    }

    if decision.groups.allSatisfy(\.placements.isEmpty) {
      withholdReservations(whilePlacing: missing.map(\.user.group))
    }
    for (user, volumes, isDeployed) in missing {
      // The job lacks nothing if this fails. The move is given up instead, and says why.
      var trial = self
      let targets = Set(volumes.compactMap { $0.move?.target })
      if trial.place(user, with: volumes, among: targets, isDeployed: isDeployed, random: &random) != nil {
        self = trial
      }
    }
  }

  private func isReplacedOnSource(_ old: StoredAllocation) -> Bool {
    if stopped.contains(old.id) || plan.placements.contains(where: { $0.previous == old.id }) { return true }
    return state.standbys(of: old).contains { $0.nodeID == old.nodeID && !stopped.contains($0.id) }
  }

  /// Places an instance as if these nodes had its volumes.
  /// - Returns: its node; nil if none can take it.
  mutating func place(
    _ user: VolumeUser, with volumes: [DynamicHostVolume], among nodes: Set<Identifier>, avoiding: [Identifier] = [],
    isDeployed: Bool = false, random: inout RandomBits
  ) -> Identifier? {
    for slot in nodes.sorted().compactMap(columns.slot(of:)) { use.assume(volumes, on: slot) }

    var request =
      user.allocation.map { PlacementRequest(Replacement(followingVolumes: $0)) }
      ?? PlacementRequest(.new, nameIndex: user.index)
    request.allowedNodes = nodes
    request.avoidedNodes = avoiding

    let earlier = plan.placements.count
    place(
      [request], of: user.spec, groupIndex: user.groupIndex, isOtherVersion: user.spec.value.version != plan.jobVersion,
      isDeployed: isDeployed, random: &random)
    return plan.placements.dropFirst(earlier).first.map { plan.nodes[$0.node] }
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
  package var isForcedToMove: Bool { desiredTransition.migrate == true && desiredTransition.prepare != true }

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
