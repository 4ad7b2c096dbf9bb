import Codec
import Model
import Reconciler
import State

/// Whether a node has the host volumes that a group asks for.
extension GroupRequirement {
  /// For a volume with a name for each allocation any of them will do here; each placement asks for its own.
  func finds(_ volume: VolumeRequest, on node: Node) -> Bool {
    if !volume.perAlloc { return finds(volume, named: volume.source, on: node) }
    return node.hostVolumes.keys.contains {
      $0.hasPrefix(volume.source + "[") && $0.hasSuffix("]") && finds(volume, named: $0, on: node)
    }
  }

  /// Keeps instances off the volumes that admit one writer and are claimed by another instance. The instances of batch work
  /// take turns on such a volume unless it is `sticky`, and an instance that is scaled away does not need it.
  mutating func respectClaims(of job: JobKey, _ state: StateReader) {
    let exclusive: [VolumeRequest] = volumes.filter {
      !$0.perAlloc && VolumeClaim($0, index: 0)?.isExclusive == true && ($0.sticky || !isBatch)
    }
    if exclusive.isEmpty { return }

    claims = state.bindingClaims(of: job, group: group).filter { claim in
      exclusive.contains { $0.source == claim.volumeName && ($0.sticky || claim.allocIndex < count) }
    }
    if !claims.isEmpty { volumesPerAllocation += exclusive }
  }

  /// Why the allocation with this number cannot have a volume on a node, as metrics name it.
  func obstacle(to volume: VolumeRequest, forAllocation index: Int, on node: Node) -> String? {
    let name: String = volume.source(forAllocation: index)
    guard finds(volume, named: name, on: node) else { return "missing compatible host volumes" }

    // Taking it would lock out the allocation that has its data there.
    guard VolumeClaim(volume, index: 0)?.excludesWriters(on: node) == true else { return nil }
    let owners: [Int] = claims.filter { $0.volumeName == name && $0.isMet(on: node) }.map(\.allocIndex)
    return owners.isEmpty || owners.contains(index) ? nil : "sticky host volume is claimed"
  }

  /// What a node lacks where `finds` is false.
  func missing(_ volume: VolumeRequest, on node: Node) -> UnmetRequirement.HostVolumeNeed {
    guard let offered = node.hostVolumes[volume.source], !offered.id.isEmpty else {
      return volume.readOnly ? .present : .writable
    }
    guard offered.access?.namespace == namespace else { return .ready(inNamespace: namespace) }

    return .capability(
      access: volume.accessMode.isEmpty ? "single-node-writer" : volume.accessMode,
      attachment: volume.attachmentMode.isEmpty ? "file-system" : volume.attachmentMode)
  }

  /// A claim whose allocation waits for its volume, if the node has only other volumes of that name.
  func unmetClaim(on node: Node, of job: Job, _ state: StateReader) -> HostVolumeClaim? {
    let waiting: [HostVolumeClaim] = state.bindingClaims(of: JobKey(namespace, job.id), group: group).filter { claim in
      claim.allocIndex < count && state.allocation(claim.allocID)?.value.isTerminal != false
    }
    return waiting.contains { $0.isMet(on: node) } ? nil : waiting.first { node.hostVolumes[$0.volumeName] != nil }
  }

  func finds(_ volume: VolumeRequest, named name: String, on node: Node) -> Bool {
    guard volume.type != "csi", let offered = node.hostVolumes[name] else { return false }
    guard offered.id.isEmpty else { return offered.access?.admits(volume, namespace: namespace) == true }
    return volume.readOnly || volume.accessMode == "single-node-reader-only" || !offered.readOnly
  }
}

extension SchedulingRun {
  /// Removes the nodes that have another volume under the name of one that the instance has claimed, or has used on a network file system.
  /// - Returns: those nodes, for the figures of the placement, and a claim that has removed any.
  func excludeByClaims(_ candidates: inout [Int32], for request: PlacementRequest, of group: TaskGroup)
    -> (nodes: [(slot: Int, reason: String)], claim: HostVolumeClaim?)
  {
    var excluded: [(slot: Int, reason: String)] = []
    var decisive: HostVolumeClaim?

    let claims = state.bindingClaims(of: key, group: group, index: request.nameIndex)
    for claim in claims {
      candidates.removeAll { slot in
        guard let node = columns.nodes[Int(slot)]?.value, node.hostVolumes[claim.volumeName] != nil,
          !claim.isMet(on: node)
        else { return false }

        excluded.append((Int(slot), "sticky host volume is on another node"))
        decisive = decisive ?? claim
        return true
      }
    }

    for volume in job?.value.claimedVolumes(of: group) ?? [] where !volume.perAlloc {
      let name = volume.source
      guard !claims.contains(where: { $0.volumeName == name }) else { continue }

      let taken = claimsOfPeers(on: volume, besides: request, of: group)
      candidates.removeAll { slot in
        guard let node = columns.nodes[Int(slot)]?.value, taken.contains(where: { $0.isMet(on: node) }) else {
          return false
        }

        excluded.append((Int(slot), "sticky host volume is claimed"))
        return true
      }

      // Nothing is claimed on a network file system, but a local directory of the same name lacks its files all the same.
      guard hasUsedNetworkVolume(name, in: group) else { continue }
      candidates.removeAll { slot in
        guard let node = columns.nodes[Int(slot)]?.value, node.hostVolumes[name] != nil,
          !state.isOnNetwork(volume: name, of: node)
        else { return false }

        excluded.append((Int(slot), "host volume is not on the network file system"))
        return true
      }
    }
    return (excluded, decisive)
  }

  /// How metrics name a node of `nodesWithDoubtedVolumes`.
  static var doubtedVolume: String { "host volume may be out of date" }

  /// The nodes on which an instance would get a volume that a restored snapshot has put in doubt.
  func nodesWithDoubtedVolumes(of group: TaskGroup, index: Int) -> Set<Identifier> {
    guard state.restoredAt > 0 else { return [] }

    let names = group.volumes.values.filter { $0.type != "csi" }.map { $0.source(forAllocation: index) }
    return Set(names.flatMap { state.doubts(aboutVolumesNamed: $0).keys })
  }

  /// Removes those nodes for all of the requests, which share their candidates.
  /// - Returns: the nodes, for the figures of the placement.
  func excludeByDoubts(_ candidates: inout [Int32], for requests: [PlacementRequest], of group: TaskGroup)
    -> [(slot: Int, reason: String)]
  {
    let asking = group.volumes.values.contains(where: \.perAlloc) ? requests[...] : requests.prefix(1)
    let doubted = Set(asking.flatMap { nodesWithDoubtedVolumes(of: group, index: $0.nameIndex) })
    guard !doubted.isEmpty else { return [] }

    let excluded = candidates.filter { doubted.contains(columns.ids[Int($0)]) }
    candidates.removeAll { doubted.contains(columns.ids[Int($0)]) }
    return excluded.map { (Int($0), Self.doubtedVolume) }
  }

  /// The volumes that other instances had while this one ran on another of the same name. An instance that has lost its own
  /// volume waits for a new one, and does not start on the files of a running replica.
  private func claimsOfPeers(on volume: VolumeRequest, besides request: PlacementRequest, of group: TaskGroup)
    -> [HostVolumeClaim]
  {
    guard volume.accessMode != "single-node-multi-writer", job?.value.type == .service,
      let previous = request.previous?.value, !previous.hasFailedToStart,
      previous.hostVolumeRequests.contains(where: { $0.source == volume.source })
    else { return [] }

    return state.bindingClaims(of: key, group: group).filter { claim in
      claim.volumeName == volume.source && claim.createIndex <= previous.modifyIndex
        && state.node(with: claim)?.id != previous.nodeID
    }
  }

  private func hasUsedNetworkVolume(_ name: String, in group: TaskGroup) -> Bool {
    // Few volumes are on a network. Only those are worth reading the job's allocations for, and only up to the first user.
    let nodes = columns.nodes.compactMap(\.self).filter { state.isOnNetwork(volume: name, of: $0.value) }
    guard !nodes.isEmpty, let ids = state.allocationsByJob[key] else { return false }

    let onNetwork = Set(nodes.map(\.value.id))
    return ids.contains { id, _ in
      guard let allocation = state.allocation(id)?.value, onNetwork.contains(allocation.nodeID),
        allocation.groupName == group.name, allocation.job.value.createIndex == job?.value.createIndex
      else { return false }
      return !allocation.hasFailedToStart && allocation.hostVolumeRequests.contains { $0.source == name }
    }
  }
}
