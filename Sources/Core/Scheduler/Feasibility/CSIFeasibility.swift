import Codec
import Model
import State

/// Where one allocation can have its CSI volumes.
///
/// Only claims of allocations that are to keep running count. One that is being released is no obstacle to a placement:
/// the node waits for it before it gets the volume (`StateReader.csiClaim(inTheWayOf:)`). A lost writer's
/// claim counts too, because nobody knows when it ends.
struct CSIFeasibility {
  /// Why a volume cannot be had.
  struct Obstacle {
    /// As metrics name it.
    let reason: String
    /// What would have to hold.
    let requirement: String
    /// As `job why` says it.
    let shortfall: Shortfall
    /// The node has no such plugin or is in the wrong place, so it is not worth waiting for.
    var rulesNodeOut: Bool = false
  }

  private let state: StateReader
  private let planned: [CSIClaim]
  private let leaving: Set<Identifier>
  private var volumes: [CSIVolume] = []
  /// What keeps the allocation from every node.
  private(set) var obstacles: [Obstacle] = []

  /// - Parameters:
  ///   - wanted: the allocation's claims.
  ///   - planned: the claims of earlier placements in the same plan.
  ///   - leaving: the allocations that the plan stops, or that this one replaces.
  init(_ wanted: [CSIClaim], state: StateReader, planned: [CSIClaim], leaving: Set<Identifier>) {
    (self.state, self.planned, self.leaving) = (state, planned, leaving)
    for claim in wanted {
      guard let stored = state.csiVolumes[claim.key.volume]?.value, !stored.isDeleting else {
        obstacles.append(
          Obstacle(
            reason: "missing CSI Volume \(claim.volumeID)",
            requirement: "CSI volume \"\(claim.volumeID)\" is registered in namespace \"\(claim.namespace)\"",
            shortfall: Shortfall(
              clause: "CSI volume \"\(claim.volumeID)\" is not registered in namespace \"\(claim.namespace)\"")))
        continue
      }
      volumes.append(stored.volume)
      if let obstacle = obstacle(to: claim, stored.volume) { obstacles.append(obstacle) }
    }
  }

  private func stays(_ claim: CSIClaim) -> Bool {
    !leaving.contains(claim.allocationID) && state.allocation(claim.allocationID)?.value.isTerminal == false
  }

  private func obstacle(to claim: CSIClaim, _ volume: CSIVolume) -> Obstacle? {
    guard volume.requestedCapabilities.contains(claim.capability) else {
      let modes: String = "\(claim.capability.accessMode), \(claim.capability.attachmentMode)"
      return Obstacle(
        reason: "CSI volume \(volume.id) lacks the capability \(modes)",
        requirement: "CSI volume \"\(volume.id)\" has the capability \(modes)",
        shortfall: Shortfall(clause: "CSI volume \"\(volume.id)\" lacks the capability \(modes)"))
    }
    let existing: [CSIClaim] = state.csiClaims(on: claim.key.volume)
    if let lost = existing.first(where: { claim.conflicts(with: $0) && state.isLostWriter($0) }) {
      let remedy: String = state.remedy(forLostWriter: lost, isGivenUp: leaving.contains(lost.allocationID))
      return Obstacle(
        reason: "CSI volume \(volume.id) may still be written by lost node \(lost.shortNodeID): \(remedy)",
        requirement: "CSI volume \"\(volume.id)\" is released by lost node \(lost.shortNodeID) (\(remedy))",
        shortfall: Shortfall(
          clause: "lost node \(lost.shortNodeID) may still write to CSI volume \"\(volume.id)\": \(remedy)"))
    }
    let others: [CSIClaim] = existing.filter(stays) + planned.filter { $0.volumeID == claim.volumeID }
    if let other = others.first(where: claim.conflicts) {
      let holder: String = state.allocation(other.allocationID).map { " (\($0.value.name) has it)" } ?? ""
      return Obstacle(
        reason: "CSI volume \(volume.id) has exhausted its available \(claim.readOnly ? "reader" : "writer") claims",
        requirement: "CSI volume \"\(volume.id)\" is free for a \(claim.capability.accessMode) claim\(holder)",
        shortfall: Shortfall(
          clause: "CSI volume \"\(volume.id)\" takes no further \(claim.capability.accessMode) claim\(holder)"))
    }
    if state.csiPlugins[Name(volume.pluginID)]?.value.needsAttach == true,
      state.csiControllers(of: volume.pluginID).isEmpty
    {
      return Obstacle(
        reason: "CSI plugin \(volume.pluginID) has no healthy controller",
        requirement: "CSI plugin \"\(volume.pluginID)\" has a healthy controller",
        shortfall: Shortfall(clause: "CSI plugin \"\(volume.pluginID)\" has no healthy controller"))
    }
    return nil
  }

  /// What keeps the allocation from this node, besides `obstacles`.
  func obstacles(on node: Node) -> [Obstacle] { volumes.compactMap { obstacle(to: $0, on: node) } }

  private func obstacle(to volume: CSIVolume, on node: Node) -> Obstacle? {
    let plugin: String = volume.pluginID
    guard let info = node.csiNodePlugins[plugin], info.healthy else {
      return Obstacle(
        reason: "CSI plugin \(plugin) is \(node.csiNodePlugins[plugin] == nil ? "missing" : "unhealthy")",
        requirement: "CSI plugin \"\(plugin)\" is healthy on the node",
        shortfall: Shortfall(needs: "CSI plugin \"\(plugin)\"", .have, "no healthy instance of it"), rulesNodeOut: true)
    }
    let place: CSITopology? = info.nodeInfo?.accessibleTopology
    guard volume.topologies.isEmpty || volume.topologies.contains(where: { $0.contains(place) }) else {
      return Obstacle(
        reason: "did not meet topology requirement",
        requirement: "the node is in the topology of CSI volume \"\(volume.id)\"",
        shortfall: Shortfall(needs: "CSI volume \"\(volume.id)\"", .be, "outside its topology"), rulesNodeOut: true)
    }
    guard let limit = info.nodeInfo?.maxVolumes, limit > 0, limit < .max else { return nil }
    let claims: [CSIClaim] = state.csiClaims(onNode: node.id).filter(stays) + planned.filter { $0.nodeID == node.id }
    let wanted: [CSIVolumeKey] = volumes.map { CSIVolumeKey($0.namespace, $0.id) }
    let all: Set<CSIVolumeKey> = Set(claims.map(\.key.volume) + wanted)
    guard all.count(where: { state.csiVolumes[$0]?.value.volume.pluginID == plugin }) > limit else { return nil }
    return Obstacle(
      reason: "CSI plugin \(plugin) has the maximum number of volumes",
      requirement: "the node is within the limit of \(limit) volumes of CSI plugin \"\(plugin)\"",
      shortfall: Shortfall(.be, "at the limit of \(limit) volumes of CSI plugin \"\(plugin)\""))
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
    let replaced: Identifier? =
      request.cause == .update || request.deferredStop != nil ? request.previous?.value.id : nil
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
