import Codec
public import Model

extension StateReader {
  /// The dynamic host volumes that an allocation has on its node.
  public func hostVolumes(of allocation: StoredAllocation) -> [DynamicHostVolume] {
    allocation.hostVolumeRequests.compactMap { request in
      let info: HostVolumeInfo? = nodes[allocation.nodeID]?.value.hostVolumes[
        request.source(forAllocation: allocation.nameIndex)]
      return info.flatMap { Identifier($0.id) }.flatMap { hostVolumes[$0]?.value }
    }
  }

  /// The moving volumes that an allocation has been placed ahead of: its node is their target, and does not offer them yet.
  package func awaitedVolumes(of allocation: StoredAllocation) -> [DynamicHostVolume] {
    incomingVolumes(of: allocation.nodeID).filter { volume in
      guard volume.move != nil, volume.namespace == allocation.jobKey.namespace else { return false }

      let names = allocation.hostVolumeRequests.map { $0.source(forAllocation: allocation.nameIndex) }
      return names.contains(volume.name) && nodes[allocation.nodeID]?.value.hostVolumes[volume.name]?.access == nil
    }
  }

  /// Whether a drain leaves it to the move of a volume to stop this allocation.
  public func followsVolume(_ allocation: StoredAllocation) -> Bool {
    hostVolumes(of: allocation).contains { $0.migrate || $0.move?.phase.isReversible == true }
  }

  /// Whether a drain wants the volume on another node.
  public func isDrained(_ volume: DynamicHostVolume) -> Bool {
    volume.migrate && volume.state == DynamicHostVolume.ready && nodes[volume.nodeID]?.value.drainStrategy != nil
  }
}
