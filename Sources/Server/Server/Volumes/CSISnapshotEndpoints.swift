public import Model
internal import State

/// Requests about snapshots of CSI volumes. Only the storage provider keeps them.
extension CSIEndpoints {
  /// Has a snapshot taken of a registered volume. The snapshot's secrets override the volume's.
  public func createCSISnapshot(_ snapshot: CSISnapshot, namespace: String) async throws -> CSISnapshot {
    guard !snapshot.name.isEmpty else { throw ServerError(.invalid, "the snapshot has no name") }
    var volume = try await unsealed(try reader.csiVolume(CSIVolumeKey(namespace, snapshot.sourceVolumeID)))
    guard ["", volume.pluginID].contains(snapshot.pluginID) else {
      throw ServerError(
        .invalid, "volume \"\(volume.id)\" belongs to CSI plugin \"\(volume.pluginID)\", not \"\(snapshot.pluginID)\"")
    }
    volume.secrets.merge(snapshot.secrets) { _, given in given }
    var request = CSIPluginRequest(.createSnapshot, volume)
    request.snapshot = snapshot
    let response = try await askController(request, needing: \.supportsCreateDeleteSnapshot)
    var created: CSISnapshot = response.snapshots.first ?? CSISnapshot()
    (created.name, created.sourceVolumeID) = (snapshot.name, volume.id)
    return created
  }

  /// Has a snapshot deleted. One that does not exist is no failure.
  public func deleteCSISnapshot(_ id: String, plugin: String, secrets: [String: String]) async throws {
    guard !id.isEmpty else { throw ServerError(.invalid, "the snapshot's id is missing") }
    var request = CSIPluginRequest(.deleteSnapshot, plugin: plugin, secrets: secrets)
    request.snapshot.id = id
    _ = try await askController(request, needing: \.supportsCreateDeleteSnapshot)
  }

  /// A page of the snapshots that a plugin's storage provider has.
  public func csiSnapshots(
    plugin: String, secrets: [String: String], size: Int, token: String
  ) async throws -> CSISnapshots {
    let request = CSIPluginRequest(.listSnapshots, plugin: plugin, secrets: secrets, size: size, token: token)
    let response = try await askController(request, needing: \.supportsListSnapshots)
    return .with { ($0.snapshots, $0.nextToken) = (response.snapshots, response.nextToken) }
  }
}
