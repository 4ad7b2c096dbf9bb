internal import GRPC
public import Model

/// A volume on one node, for one allocation.
public struct CSINodeVolume: Sendable {
  let volume: CSIVolume
  let claim: CSIClaim
  let stagingPath: String
  let targetPath: String

  /// The paths are as the plugin sees them; `stagingPath` is empty for a plugin that does not stage.
  public init(_ volume: CSIVolume, _ claim: CSIClaim, stagingPath: String, targetPath: String) {
    (self.volume, self.claim, self.stagingPath, self.targetPath) = (volume, claim, stagingPath, targetPath)
  }

  fileprivate var capability: Message.VolumeCapability {
    Message.VolumeCapability(claim.capability, volume.mountOptions)
  }
}

/// The node service.
extension CSIConnection {
  /// Mounts the volume once for the node.
  public func stage(_ use: CSINodeVolume) async throws(CSIFailure) {
    let request = Message.Stage(
      volumeID: use.volume.externalID, publishContext: use.claim.publishContext, stagingPath: use.stagingPath,
      capability: use.capability, secrets: use.volume.secrets, context: use.volume.context)
    try await call("Node", "NodeStageVolume", request, about: use.volume, returning: ProtoEmpty.self)
  }

  /// Makes the volume appear at the allocation's own path.
  public func publish(_ use: CSINodeVolume) async throws(CSIFailure) {
    let request = Message.Publish(
      volumeID: use.volume.externalID, publishContext: use.claim.publishContext, stagingPath: use.stagingPath,
      targetPath: use.targetPath, capability: use.capability, readOnly: use.claim.readOnly, secrets: use.volume.secrets,
      context: use.volume.context)
    try await call("Node", "NodePublishVolume", request, about: use.volume, returning: ProtoEmpty.self)
  }

  /// Grows the file system of a published volume.
  public func expand(_ use: CSINodeVolume) async throws(CSIFailure) {
    let request = Message.ExpandOnNode(
      volumeID: use.volume.externalID, targetPath: use.targetPath, range: use.volume.capacityRange,
      stagingPath: use.stagingPath, capability: use.capability, secrets: use.volume.secrets)
    try await call("Node", "NodeExpandVolume", request, about: use.volume, returning: ProtoEmpty.self)
  }

  /// Undoes `publish`.
  public func unpublish(_ use: CSINodeVolume) async throws(CSIFailure) {
    let request = Message.Unmount(volumeID: use.volume.externalID, path: use.targetPath)
    try await call("Node", "NodeUnpublishVolume", request, returning: ProtoEmpty.self)
  }

  /// Undoes `stage`.
  public func unstage(_ use: CSINodeVolume) async throws(CSIFailure) {
    let request = Message.Unmount(volumeID: use.volume.externalID, path: use.stagingPath)
    try await call("Node", "NodeUnstageVolume", request, returning: ProtoEmpty.self)
  }
}
