public import Codec
public import Model

extension StateReader {
  /// The claims of a job's groups on sticky volumes.
  public func hostVolumeClaims(of job: JobKey) -> [HostVolumeClaim] {
    hostVolumeClaimsByJob[job]?.compactMap { hostVolumeClaims[$0.key]?.value } ?? []
  }

  /// The allocations that have a volume mounted or are about to, stopping ones included.
  public func allocations(using volume: DynamicHostVolume) -> [Shared<StoredAllocation>] {
    allocations(onNode: volume.nodeID).filter { record in
      let allocation: StoredAllocation = record.value
      return allocation.holdsResources && allocation.jobKey.namespace == volume.namespace
        && allocation.hostVolumeRequests.contains { $0.source(forAllocation: allocation.nameIndex) == volume.name }
    }
  }

  /// A volume as users see it: unavailable while its node is down or does not offer it.
  public func shown(_ volume: DynamicHostVolume) -> DynamicHostVolume {
    var shown: DynamicHostVolume = volume
    let node: Node? = nodes[volume.nodeID]?.value
    let isOffered: Bool = node?.status == .ready && node?.hostVolumes[volume.name]?.id == volume.id.description
    if volume.state == DynamicHostVolume.ready, !isOffered { shown.state = DynamicHostVolume.unavailable }
    return shown
  }

  /// Whether a volume's node is ready, and yet does not offer it.
  public func isMissing(_ volume: DynamicHostVolume) -> Bool {
    guard volume.state == DynamicHostVolume.ready, let node = nodes[volume.nodeID]?.value else { return false }
    return node.status == .ready && node.hostVolumes[volume.name]?.id != volume.id.description
  }

  /// The nodes that say that they have a volume. Jobs use only the copy on its recorded node.
  public func nodes(offering volume: DynamicHostVolume) -> [Identifier] {
    let id = volume.id.description
    return nodes.filter { $0.value.value.hostVolumes[volume.name]?.id == id }.map(\.key)
  }
}

extension StoredAllocation {
  /// Its group's host volumes, in the order of their names.
  package var hostVolumeRequests: [VolumeRequest] {
    let groups: [TaskGroup] = job.value.taskGroups
    guard groups.indices.contains(Int(groupIndex)), !groups[Int(groupIndex)].volumes.isEmpty else { return [] }
    return groups[Int(groupIndex)].volumes.sorted { Name($0.key) < Name($1.key) }.map(\.value).filter {
      $0.type != "csi"
    }
  }
}
