internal import GRPC
internal import Model

extension Message.VolumeCapability {
  init(_ capability: CSIVolumeCapability, _ options: CSIMountOptions?) {
    let mode: Int32 =
      switch CSIAccessMode(rawValue: capability.accessMode) {
      case nil: 0
      case .singleNodeWriter: 1
      case .singleNodeReaderOnly: 2
      case .multiNodeReaderOnly: 3
      case .multiNodeSingleWriter: 4
      case .multiNodeMultiWriter: 5
      }
    self.init(accessMode: Message.Number(value: mode))
    if capability.isBlockDevice {
      block = ProtoEmpty()
    } else {
      mount = Message.FileSystem(type: options?.fsType ?? "", flags: options?.mountFlags ?? [])
    }
  }
}

extension CSIVolume {
  var capabilityMessages: [Message.VolumeCapability] {
    requestedCapabilities.map { Message.VolumeCapability($0, mountOptions) }
  }

  /// Nil if neither bound is given, since an empty range is invalid.
  var capacityRange: Message.CapacityRange? {
    if requestedCapacityMin == 0 && requestedCapacityMax == 0 { return nil }
    return Message.CapacityRange(required: requestedCapacityMin, limit: requestedCapacityMax)
  }

  var contentSource: Message.ContentSource? {
    if !snapshotID.isEmpty { return Message.ContentSource(snapshot: Message.Text(value: snapshotID)) }
    return cloneID.isEmpty ? nil : Message.ContentSource(volume: Message.Text(value: cloneID))
  }

  var topologyRequirement: Message.TopologyRequirement? {
    guard let asked = requestedTopologies, !asked.required.isEmpty || !asked.preferred.isEmpty else { return nil }
    return Message.TopologyRequirement(
      requisite: asked.required.map { Message.Topology(segments: $0.segments) },
      preferred: asked.preferred.map { Message.Topology(segments: $0.segments) })
  }
}

extension CSIExternalVolume {
  init(_ entry: Message.VolumeEntry) {
    self.init()
    let volume: Message.Volume = entry.volume ?? Message.Volume()
    (externalID, capacityBytes, volumeContext) = (volume.id, max(volume.capacity, 0), volume.context)
    (cloneID, snapshotID) = (volume.source?.volume?.value ?? "", volume.source?.snapshot?.value ?? "")
    topologies = volume.topologies.map { CSITopology($0.segments) }
    publishedExternalNodeIDs = entry.status?.nodeIDs ?? []
    (isAbnormal, status) = (entry.status?.condition?.isAbnormal ?? false, entry.status?.condition?.message ?? "")
  }
}

extension CSISnapshot {
  init(_ entry: Message.SnapshotEntry, plugin: String) {
    self.init()
    let snapshot: Message.Snapshot = entry.snapshot ?? Message.Snapshot()
    (id, externalSourceVolumeID, pluginID) = (snapshot.id, snapshot.volumeID, plugin)
    (sizeBytes, createTime, isReady) = (max(snapshot.size, 0), snapshot.created?.seconds ?? 0, snapshot.isReady)
  }
}

extension CSIFailure {
  /// Sorts a status by the recovery rules of the specification's error tables.
  /// - Parameter hiding: secrets and mount flags, which some plugins repeat in their messages.
  init(_ status: GRPCStatus, of method: String, hiding secrets: [String]) {
    // For this call the two codes mean that the volume is still attached elsewhere, or that the node is full until one is
    // detached. Elsewhere they mean that the request asks for too much.
    let waitsForOthers: Bool = method == "ControllerPublishVolume"
    let kind: Kind =
      switch status.code {
      case .unavailable, .deadlineExceeded, .aborted, .cancelled: .transient
      case .failedPrecondition, .resourceExhausted: waitsForOthers ? .transient : .permanent
      case .notFound: .notFound
      case .invalidArgument, .alreadyExists, .outOfRange, .unimplemented, .permissionDenied, .unauthenticated:
        .permanent
      case .ok, .unknown, .internal, .dataLoss: .unknown
      }
    var text: String = "\(status)"
    // Shorter ones, such as the flag "ro", are parts of too many words.
    for secret in secrets.sorted(by: { $0.count > $1.count }) where secret.count >= 4 {
      text = text.replacing(secret, with: "[REDACTED]")
    }
    self.init(kind, "\(method): \(text.prefix(1024))")
  }
}
