import Codec
package import Model
package import State

extension Shortage {
  /// A host volume of the group that no node offers, because it is between two of them.
  package func switchingVolume(_ state: StateReader) -> DynamicHostVolume? {
    let requests: [VolumeRequest] = group.volumes.values.filter { $0.type != "csi" }
    if requests.isEmpty { return nil }

    return state.hostVolumes.lazy.map(\.value.value).first { volume in
      guard let phase = volume.move?.phase, phase != .copying, phase != .waiting else { return false }
      return volume.namespace == job.namespace ?? "default" && requests.contains { $0.names(volume) }
    }
  }
}

extension VolumeRequest {
  package func names(_ volume: DynamicHostVolume) -> Bool {
    perAlloc ? volume.name.hasPrefix(source + "[") : volume.name == source
  }
}
