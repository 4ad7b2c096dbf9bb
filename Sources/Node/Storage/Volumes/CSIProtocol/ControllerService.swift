internal import GRPC
public import Model

/// The controller service.
extension CSIConnection {
  /// Makes the call that a server has asked for.
  /// - Parameter controller: what the controller supports.
  public func perform(
    _ request: CSIPluginRequest, as controller: CSIControllerInfo
  ) async throws(CSIFailure) -> CSIPluginResponse {
    let (volume, claim) = (request.volume, request.claim)
    func send<Response: ProtoMessage>(_ message: some ProtoMessage) async throws(CSIFailure) -> Response {
      try await call("Controller", request.operation.rawValue, message, about: volume)
    }
    var page = Message.List(size: Int32(clamping: max(request.pageSize, 0)), token: request.pageToken)
    var response = CSIPluginResponse()
    switch request.operation {
    case .createVolume:
      let created: Message.VolumeEntry = try await send(
        Message.CreateVolume(
          name: volume.name, range: volume.capacityRange, capabilities: volume.capabilityMessages,
          parameters: volume.parameters, secrets: volume.secrets, source: volume.contentSource,
          topology: volume.topologyRequirement))
      response.volumes = [CSIExternalVolume(created)]
    case .deleteVolume:
      let _: ProtoEmpty = try await send(Message.Delete(id: volume.externalID, secrets: volume.secrets))
    case .validateVolume:
      let validation: Message.Validation = try await send(
        Message.Validate(
          volumeID: volume.externalID, context: volume.context, capabilities: volume.capabilityMessages,
          parameters: volume.parameters, secrets: volume.secrets))
      // Plugins that check nothing answer with neither.
      if validation.confirmed == nil, !validation.message.isEmpty {
        throw CSIFailure(.permanent, "the plugin does not confirm the capabilities: \(validation.message)")
      }
    case .listVolumes:
      let found: Message.VolumePage = try await send(page)
      (response.volumes, response.nextToken) = (found.entries.map(CSIExternalVolume.init), found.token)
    case .expandVolume:
      let expansion: Message.Expansion = try await send(
        Message.Expand(
          volumeID: volume.externalID, range: volume.capacityRange, secrets: volume.secrets,
          capability: volume.capabilityMessages.first))
      response.volumes = [CSIExternalVolume(Message.VolumeEntry(volume: Message.Volume(capacity: expansion.capacity)))]
      response.needsNodeExpansion = expansion.needsNodeExpansion
    case .attachVolume where controller.supportsAttachDetach:
      let attachment: Message.Attachment = try await send(
        Message.Attach(
          volumeID: volume.externalID, nodeID: claim.externalNodeID,
          capability: Message.VolumeCapability(claim.capability, volume.mountOptions),
          readOnly: claim.readOnly && controller.supportsReadOnlyAttach, secrets: volume.secrets,
          context: volume.context))
      response.publishContext = attachment.publishContext
    case .detachVolume where controller.supportsAttachDetach:
      let _: ProtoEmpty = try await send(
        Message.Detach(volumeID: volume.externalID, nodeID: claim.externalNodeID, secrets: volume.secrets))
    case .attachVolume, .detachVolume: break
    case .createSnapshot:
      let created: Message.SnapshotEntry = try await send(
        Message.CreateSnapshot(
          volumeID: volume.externalID, name: request.snapshot.name, secrets: volume.secrets,
          parameters: request.snapshot.parameters))
      response.snapshots = [CSISnapshot(created, plugin: volume.pluginID)]
    case .deleteSnapshot:
      let _: ProtoEmpty = try await send(Message.Delete(id: request.snapshot.id, secrets: volume.secrets))
    case .listSnapshots:
      page.secrets = volume.secrets
      let found: Message.SnapshotPage = try await send(page)
      response.snapshots = found.entries.map { CSISnapshot($0, plugin: volume.pluginID) }
      response.nextToken = found.token
    case .expandOnNode: throw CSIFailure(.permanent, "\(request.operation.rawValue) is not a controller's call")
    }
    return response
  }
}
