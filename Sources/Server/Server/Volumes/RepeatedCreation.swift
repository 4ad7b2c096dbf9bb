internal import Codec
public import Model
internal import State

/// A file that is submitted twice means one volume. A second volume of its name would be empty, and a job could get either, so
/// that takes a `node_id` that names another node.
extension HostVolumeEndpoints {
  /// Returns the volume that an earlier request with this specification has created; nil if a volume is to be created or updated.
  /// - Throws: `ServerError` `.conflict` if that volume has other settings, or its creation, deletion or import is unfinished.
  public func existingHostVolume(like specification: DynamicHostVolume) throws(ServerError) -> DynamicHostVolume? {
    let state = reader
    let namesakes = Self.namesakes(of: specification, in: state)
    guard let first = namesakes.first else { return nil }

    // The whole specification must match, so the answer shows no parameters to a token that may not read volumes.
    let wanted = try Self.checked(specification, state)
    guard let existing = namesakes.first(where: { $0.hasSettings(of: wanted) }) else {
      throw ServerError(
        .conflict,
        "volume \"\(first.name)\" exists with other settings: change it with -id \(first.id). "
          + "For a second, empty volume of that name, set node_id to another node")
    }
    guard existing.state == DynamicHostVolume.ready else {
      throw ServerError(
        .conflict,
        "volume \"\(existing.name)\" exists and is \(existing.state): repeat the request with -id \(existing.id), "
          + "or delete the volume")
    }
    return existing
  }

  /// Refuses the later of two requests that create a volume at the same time.
  static func requireNoNamesake(of specification: DynamicHostVolume, in state: StateReader) throws(ServerError) {
    if namesakes(of: specification, in: state).isEmpty { return }
    throw ServerError(
      .conflict, "volume \"\(specification.name)\" was created by another request meanwhile: repeat this one")
  }

  /// The volumes that a specification without an id may mean, oldest first.
  private static func namesakes(of specification: DynamicHostVolume, in state: StateReader) -> [DynamicHostVolume] {
    guard specification.id.isNone else { return [] }

    let namesakes = state.hostVolumes.map(\.value.value).filter { volume in
      guard volume.name == specification.name, volume.namespace == specification.namespace else { return false }

      // The file of a volume that has moved may still name its first node.
      return specification.nodeID.isNone || [volume.nodeID, volume.firstNodeID].contains(specification.nodeID)
    }
    return namesakes.sorted { $0.createIndex < $1.createIndex }
  }
}

extension DynamicHostVolume {
  fileprivate func hasSettings(of wanted: DynamicHostVolume) -> Bool {
    let hasPlace = ["", "all", nodePool].contains(wanted.nodePool) && constraints == wanted.constraints
    let hasPlugin = pluginID == wanted.pluginID && parameters == wanted.parameters
    let hasSize =
      requestedCapacityMinBytes == wanted.requestedCapacityMinBytes
      && requestedCapacityMaxBytes == wanted.requestedCapacityMaxBytes
    let hasUse = requestedCapabilities == wanted.requestedCapabilities && migrate == wanted.migrate
    return hasPlace && hasPlugin && hasSize && hasUse && backup == wanted.backup
  }
}
