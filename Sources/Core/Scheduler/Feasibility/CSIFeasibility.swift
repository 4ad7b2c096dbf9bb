import Codec
import Model
import Reconciler
import State

/// Where one allocation can have its CSI volumes.
///
/// Only claims of allocations that are to keep running count. One that is being released is no obstacle to a placement:
/// the node waits for it before it gets the volume (`StateReader.csiClaim(inTheWayOf:)`). A lost writer's
/// claim counts too, because nobody knows when it ends.
struct CSIFeasibility {
  private let state: StateReader
  private let planned: [CSIClaim]
  private let leaving: Set<Identifier>
  private var volumes: [CSIVolume] = []
  /// What keeps the allocation from every node.
  private(set) var obstacles: [CSIObstacle] = []

  /// - Parameters:
  ///   - wanted: the allocation's claims.
  ///   - planned: the claims of earlier placements in the same plan.
  ///   - leaving: the allocations that the plan stops, or that this one replaces.
  init(_ wanted: [CSIClaim], state: StateReader, planned: [CSIClaim], leaving: Set<Identifier>) {
    (self.state, self.planned, self.leaving) = (state, planned, leaving)
    for claim in wanted {
      guard let stored = state.csiVolumes[claim.key.volume]?.value, !stored.isDeleting else {
        obstacles.append(.unregistered(volume: claim.volumeID, namespace: claim.namespace))
        continue
      }
      volumes.append(stored.volume)
      if let obstacle = obstacle(to: claim, stored.volume) { obstacles.append(obstacle) }
    }
  }

  private func stays(_ claim: CSIClaim) -> Bool {
    !leaving.contains(claim.allocationID) && state.allocation(claim.allocationID)?.value.isTerminal == false
  }

  private func obstacle(to claim: CSIClaim, _ volume: CSIVolume) -> CSIObstacle? {
    guard volume.requestedCapabilities.contains(claim.capability) else {
      let modes: String = "\(claim.capability.accessMode), \(claim.capability.attachmentMode)"
      return .capability(volume: volume.id, modes: modes)
    }
    let existing: [CSIClaim] = state.csiClaims(on: claim.key.volume)
    if let lost = existing.first(where: { claim.conflicts(with: $0) && state.isLostWriter($0) }) {
      let remedy: String = state.remedy(forLostWriter: lost, isGivenUp: leaving.contains(lost.allocationID))
      return .lostWriter(volume: volume.id, node: String(lost.shortNodeID), remedy: remedy)
    }
    let others: [CSIClaim] = existing.filter(stays) + planned.filter { $0.volumeID == claim.volumeID }
    if let other = others.first(where: claim.conflicts) {
      let holder: String? = state.allocation(other.allocationID)?.value.name
      return .claimed(
        volume: volume.id, accessMode: claim.capability.accessMode, isReadOnly: claim.readOnly, by: holder)
    }
    if state.csiPlugins[Name(volume.pluginID)]?.value.needsAttach == true,
      state.csiControllers(of: volume.pluginID).isEmpty
    {
      return .noController(plugin: volume.pluginID)
    }
    return nil
  }

  /// What keeps the allocation from this node, besides `obstacles`.
  func obstacles(on node: Node) -> [CSIObstacle] { volumes.compactMap { obstacle(to: $0, on: node) } }

  private func obstacle(to volume: CSIVolume, on node: Node) -> CSIObstacle? {
    let plugin: String = volume.pluginID
    guard let info = node.csiNodePlugins[plugin], info.healthy else {
      return .noNodePlugin(plugin: plugin, isMissing: node.csiNodePlugins[plugin] == nil)
    }
    let place: CSITopology? = info.nodeInfo?.accessibleTopology
    guard volume.topologies.isEmpty || volume.topologies.contains(where: { $0.contains(place) }) else {
      return .topology(volume: volume.id)
    }
    guard let limit = info.nodeInfo?.maxVolumes, limit > 0, limit < .max else { return nil }
    let claims: [CSIClaim] = state.csiClaims(onNode: node.id).filter(stays) + planned.filter { $0.nodeID == node.id }
    let wanted: [CSIVolumeKey] = volumes.map { CSIVolumeKey($0.namespace, $0.id) }
    let all: Set<CSIVolumeKey> = Set(claims.map(\.key.volume) + wanted)
    guard all.count(where: { state.csiVolumes[$0]?.value.volume.pluginID == plugin }) > limit else { return nil }
    return .volumeLimit(plugin: plugin, limit: Int(limit))
  }
}

extension SchedulingRun {
  /// Nil for a group without CSI volumes.
  func csiFeasibility(of group: TaskGroup, index: Int, replacing previous: Identifier?) -> CSIFeasibility? {
    guard group.hasCSIVolumes else { return nil }
    return CSIFeasibility(
      group.csiClaims(namespace: key.namespace, index: index), state: state, planned: csiClaims,
      leaving: previous.map { stopped.union([$0]) } ?? stopped)
  }

  /// Counts a placement's claims for the later ones of the plan.
  mutating func claimCSIVolumes(of group: TaskGroup, index: Int, slot: Int) {
    if group.volumes.isEmpty { return }
    for var claim in group.csiClaims(namespace: key.namespace, index: index) {
      claim.nodeID = columns.ids[slot]
      csiClaims.append(claim)
    }
  }

  /// Splits requests into runs whose allocations can have their CSI volumes on the same nodes.
  func batchesByCSIVolumes(_ requests: [PlacementRequest], of group: TaskGroup) -> [[PlacementRequest]] {
    guard group.hasCSIVolumes else { return [requests] }
    let differs: Bool =
      group.volumes.values.contains { $0.type == "csi" && $0.perAlloc }
      || group.csiClaims(namespace: key.namespace, index: 0).contains { claim in
        claim.conflicts(with: claim) || state.csiClaims(on: claim.key.volume).contains(where: claim.conflicts)
      }
    return differs ? requests.map { [$0] } : [requests]
  }

  /// Takes the nodes that cannot have the request's CSI volumes out of `candidates`, and returns them with the reasons.
  func excludeByCSIVolumes(
    _ candidates: inout [Int32], for request: PlacementRequest, of group: TaskGroup
  ) -> [(slot: Int, reason: String)] {
    let replaced: Identifier? = request.inherits ? request.previous?.value.id : nil
    guard let feasibility = csiFeasibility(of: group, index: request.nameIndex, replacing: replaced) else { return [] }
    let nodes: [Shared<Node>?] = columns.nodes
    var excluded: [(slot: Int, reason: String)] = []
    candidates.removeAll { slot in
      guard let node = nodes[Int(slot)],
        let obstacle = feasibility.obstacles.first ?? feasibility.obstacles(on: node.value).first
      else { return false }
      excluded.append((Int(slot), obstacle.reason))
      return true
    }
    return excluded
  }
}
