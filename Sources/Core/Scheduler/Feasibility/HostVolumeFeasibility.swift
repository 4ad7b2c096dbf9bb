import Codec
import Model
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

  /// Why the allocation with this number cannot have a volume on a node, as metrics name it.
  func obstacle(to volume: VolumeRequest, forAllocation index: Int, on node: Node) -> String? {
    let name: String = volume.source(forAllocation: index)
    guard finds(volume, named: name, on: node) else { return "missing compatible host volumes" }
    guard volume.sticky else { return nil }
    let offered: Identifier? = node.hostVolumes[name].flatMap { Identifier($0.id) }
    let claims: [HostVolumeClaim] = stickyClaims.filter { $0.volumeName == name }
    if let own = claims.first(where: { $0.allocIndex == index }) {
      return own.volumeID == offered ? nil : "sticky host volume is on another node"
    }
    // Taking it would lock out the allocation that has its data there.
    let isTaken: Bool =
      VolumeClaim(volume, index: 0)?.isSingleWriter == true && claims.contains { $0.volumeID == offered }
    return isTaken ? "sticky host volume is claimed" : nil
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

  /// A claim whose allocation waits for its volume, if the node has the volume of no such claim.
  func unmetClaim(on node: Node, of job: Job, _ state: StateReader) -> HostVolumeClaim? {
    let waiting: [HostVolumeClaim] = state.hostVolumeClaims(of: JobKey(namespace, job.id)).filter { claim in
      claim.taskGroupName == groupName && claim.allocIndex < count
        && volumes.contains { $0.sticky && $0.source == claim.volumeName }
        && state.allocation(claim.allocID)?.value.isTerminal != false
    }
    return waiting.contains { node.hostVolumes[$0.volumeName]?.id == $0.volumeID.description } ? nil : waiting.first
  }

  func finds(_ volume: VolumeRequest, named name: String, on node: Node) -> Bool {
    guard volume.type != "csi", let offered = node.hostVolumes[name] else { return false }
    guard offered.id.isEmpty else { return offered.access?.admits(volume, namespace: namespace) == true }
    return volume.readOnly || volume.accessMode == "single-node-reader-only" || !offered.readOnly
  }
}
