import Codec
package import Model
package import State

extension Shortage {
  /// A host volume of the group that no node offers, because it is between two of them, or its data is missing or in doubt.
  package func unofferedVolume(_ state: StateReader) -> DynamicHostVolume? {
    let requests: [VolumeRequest] = group.volumes.values.filter { $0.type != "csi" }
    if requests.isEmpty { return nil }

    return state.hostVolumes.lazy.map(\.value.value).first { volume in
      guard volume.namespace == job.namespace ?? "default", requests.contains(where: { $0.names(volume) }) else {
        return false
      }
      guard volume.move != nil else { return state.isMissing(volume) || state.doubt(about: volume) != nil }

      // The phase does not tell: a move lasts until the other node has deleted its copy, and that node may be down.
      return state.node(volume.nodeID)?.value.hostVolumes[volume.name]?.access == nil
    }
  }
}

extension VolumeRequest {
  package func names(_ volume: DynamicHostVolume) -> Bool {
    perAlloc ? volume.name.hasPrefix(source + "[") : volume.name == source
  }
}
