public import Codec
internal import Log
public import Model
public import State

/// Requests about CSI volumes.
public struct CSIEndpoints: Subsystem {
  /// What the parts of a server share.
  public let base: ServerBase
  let keyring: Keyring
  let clients: ConnectedClients

  /// Registers volumes, or updates and expands those that are registered.
  /// - Parameter isCreation: the storage provider creates those that are not registered.
  /// - Returns: the volumes as the API shows them.
  public func putCSIVolumes(_ specifications: [CSIVolume], isCreation: Bool) async throws -> [CSIVolume] {
    guard !specifications.isEmpty else {
      throw ServerError(.invalid, "missing volume definition: the request has no volumes")
    }
    try await confirmRead(isConsistent: false)
    for volume in specifications { try check(volume, isCreation: isCreation) }
    var results: [CSIVolume] = []
    for specification in specifications {
      let key = CSIVolumeKey(specification.namespace, specification.id)
      if let old = reader.csiVolumes[key]?.value {
        try await update(old, to: specification)
      } else {
        try await add(specification, isCreation: isCreation)
      }
      let state: StateReader = reader
      let stored: StoredCSIVolume = try state.csiVolume(key)
      results.append(
        state.view(of: stored, plugin: state.csiPlugin(stored.volume.pluginID), withAllocations: true))
    }
    return results
  }

  private func check(_ volume: CSIVolume, isCreation: Bool) throws(ServerError) {
    let old: CSIVolume? = reader.csiVolumes[CSIVolumeKey(volume.namespace, volume.id)]?.value.volume
    let problems: [String] =
      volume.problems(isCreation: isCreation || old != nil) + (old.map(volume.problems(replacing:)) ?? [])
    guard problems.isEmpty else {
      throw ServerError(.invalid, "volume \"\(volume.id)\" failed validation: \(problems.joined(separator: "; "))")
    }
    guard reader.namespace(volume.namespace) != nil else { throw ServerError(.noSuchNamespace(volume.namespace)) }
    _ = try csiPlugin(volume.pluginID)
  }

  private func add(_ specification: CSIVolume, isCreation: Bool) async throws {
    var volume: CSIVolume = specification
    (volume.accessMode, volume.attachmentMode, volume.modifyIndex) = ("", "", 0)
    volume.clearView()
    if isCreation {
      if volume.name.isEmpty { volume.name = volume.id }
      let response = try await askController(CSIPluginRequest(.createVolume, volume), needing: \.supportsCreateDelete)
      guard let created = response.volumes.first, !created.externalID.isEmpty else {
        throw ServerError(.internal, "CSI plugin \"\(volume.pluginID)\" created a volume without an id")
      }
      (volume.externalID, volume.capacity) = (created.externalID, created.capacityBytes)
      volume.context.merge(created.volumeContext) { _, provider in provider }
      volume.topologies = created.topologies
    } else {
      try await validate(volume)
      if let required = volume.requestedTopologies?.required, !required.isEmpty { volume.topologies = required }
    }
    var stored = StoredCSIVolume()
    try await seal(volume, into: &stored)
    _ = try await core.propose(.csiVolumeUpsert(CSIVolumeUpsert(stored)))
  }

  private func validate(_ volume: CSIVolume) async throws {
    guard try csiPlugin(volume.pluginID).plugin.controllerRequired else { return }
    _ = try await askController(CSIPluginRequest(.validateVolume, volume))
  }

  private func update(_ old: StoredCSIVolume, to specification: CSIVolume) async throws {
    var volume: CSIVolume = old.volume
    if !specification.name.isEmpty { volume.name = specification.name }
    volume.context.merge(specification.context) { _, given in given }
    (volume.secrets, volume.mountOptions) = (specification.secrets, specification.mountOptions)
    volume.requestedCapabilities = specification.requestedCapabilities
    volume.requestedCapacityMin = specification.requestedCapacityMin
    volume.requestedCapacityMax = specification.requestedCapacityMax
    try await validate(volume)
    var stored: StoredCSIVolume = old
    stored.isDeleting = false
    // A capacity of 0 is unknown, as that of a registered volume: only a higher request than before expands it.
    let grows: Bool = volume.requestedCapacityMin > max(volume.capacity, old.volume.requestedCapacityMin)
    if grows {
      let response = try await askController(CSIPluginRequest(.expandVolume, volume), needing: \.supportsExpand)
      volume.capacity = response.volumes.first?.capacityBytes ?? volume.requestedCapacityMin
      stored.needsNodeExpansion = stored.needsNodeExpansion || response.needsNodeExpansion
    }
    try await seal(volume, into: &stored)
    _ = try await core.propose(.csiVolumeUpsert(CSIVolumeUpsert(stored)))
    if stored.needsNodeExpansion { try await expandOnNodes(stored) }
  }

  /// Has the file system grown where it is mounted now. Other nodes do that when they mount it.
  private func expandOnNodes(_ stored: StoredCSIVolume) async throws {
    let state: StateReader = reader
    var nodes: Set<Identifier> = []
    for claim in state.csiClaims(on: stored.key)
    where claim.state == .attached && !claim.readOnly && !state.hasEnded(claim) && nodes.insert(claim.nodeID).inserted {
      var request = CSIPluginRequest(.expandOnNode, try await unsealed(stored, for: claim, in: state))
      request.claim = claim
      guard let failure = await callPlugin(request, on: claim.nodeID).failure else { continue }
      throw ServerError(
        .unavailable,
        "volume \"\(stored.volume.id)\" has grown, but not yet on node \(claim.nodeID) (\(failure.message)): repeat the "
          + "request")
    }
  }

  /// Forgets a volume and leaves it at the storage provider.
  /// - Parameter isForced: also if allocations that have ended still claim it.
  /// - Returns: the log index of the change.
  public func deregisterCSIVolume(_ key: CSIVolumeKey, isForced: Bool) async throws -> UInt64 {
    var removal = CSIVolumeRemoval()
    (removal.namespace, removal.volumeID, removal.isForced) = (key.namespace, key.id, isForced)
    return try await core.propose(.csiVolumeRemoval(removal)).index
  }

  /// Has the storage provider delete a volume, and forgets it.
  /// - Parameter secrets: override the volume's own.
  /// - Returns: the log index of the change.
  public func deleteCSIVolume(_ key: CSIVolumeKey, secrets: [String: String]) async throws -> UInt64 {
    // Refused while the volume has claims, and keeps new ones away.
    let stored: StoredCSIVolume = try await mark(key, isDeleting: true)
    do {
      var volume: CSIVolume = try await unsealed(stored)
      volume.secrets.merge(secrets) { _, given in given }
      _ = try await askController(CSIPluginRequest(.deleteVolume, volume), needing: \.supportsCreateDelete)
    } catch {
      do throws(ServerError) { _ = try await mark(key, isDeleting: false) } catch {
        logger.warn(
          "a volume stays unusable until it is deleted or registered again", ["volume": key.id, "error": error.message])
      }
      throw error
    }
    return try await deregisterCSIVolume(key, isForced: false)
  }

  private func mark(_ key: CSIVolumeKey, isDeleting: Bool) async throws(ServerError) -> StoredCSIVolume {
    try await core.propose { state throws(ServerError) in
      var stored: StoredCSIVolume = try state.csiVolume(key)
      if isDeleting { try state.requireSoleRegistration(of: stored) }
      stored.isDeleting = isDeleting
      return .csiVolumeUpsert(CSIVolumeUpsert(stored))
    }.reader.csiVolume(key)
  }

  /// Releases a node's claims on a volume without waiting for the node, and waits a while for the controller.
  /// - Returns: the log index at which the node has no claims left.
  public func detachCSIVolume(_ key: CSIVolumeKey, from node: Identifier) async throws -> UInt64 {
    @Sendable func claims(_ state: StateReader) -> [CSIClaim] { state.csiClaims(on: key).filter { $0.nodeID == node } }
    try await confirmRead(isConsistent: false)
    _ = try reader.csiVolume(key)
    if let live = claims(reader).first(where: { !reader.hasEnded($0) }) {
      let remedy: String =
        reader.allocation(live.allocationID)?.value.clientStatus == .unknown
        ? "it may reconnect. If the node is gone, run `serai operator api -X PUT /v1/node/\(node)/purge`"
        : "stop it first"
      throw ServerError(.conflict, "\(live.inUse), which has not ended: \(remedy)")
    }
    let ended: [CSIClaim] = claims(reader).filter(reader.hasEnded).readersFirst
    guard !ended.isEmpty else {
      throw ServerError(
        .conflict,
        "volume \"\(key.id)\" has no claim on node \(node), so nothing was detached. If the storage provider still has it "
          + "attached there, detach it at the provider")
    }

    for claim in ended { _ = try await core.propose(.csiClaimChange(CSIClaimChange(.unpublished, claim))) }
    let state = await reader(watching: [.csiVolume(key)], deadline: now + .seconds(30)) { state in
      ended.allSatisfy { state.csiClaims[$0.key] == nil }
    }
    guard let left = ended.compactMap({ state.csiClaims[$0.key]?.value }).first else { return state.index }
    let cause: String = left.problem.isEmpty ? "" : " (\(left.problem))"
    throw ServerError(.unavailable, "\(left.inUse)\(cause); the servers keep trying")
  }

  /// A page of the volumes that a plugin's storage provider has.
  public func externalCSIVolumes(plugin: String, size: Int, token: String) async throws -> CSIExternalVolumes {
    let response = try await askController(
      CSIPluginRequest(.listVolumes, plugin: plugin, size: size, token: token), needing: \.supportsListVolumes)
    return .with { ($0.volumes, $0.nextToken) = (response.volumes, response.nextToken) }
  }
}

extension StateReader {
  /// Refuses a volume whose storage is also another's, as when two namespaces have created the same name.
  fileprivate func requireSoleRegistration(of stored: StoredCSIVolume) throws(ServerError) {
    let volume = stored.volume
    let twin = csiVolumes.first { key, row in
      let other = row.value.volume
      return key != stored.key && other.pluginID == volume.pluginID && other.externalID == volume.externalID
    }
    guard let twin else { return }

    // The caller may have no right to read another namespace.
    let owner = twin.key.namespace == volume.namespace ? "volume \"\(twin.key.id)\"" : "a volume of another namespace"
    throw ServerError(
      .conflict,
      "the storage of volume \"\(volume.id)\" (\"\(volume.externalID)\") also belongs to \(owner), which would lose its "
        + "data: use `serai volume deregister \(commandTarget(volume.id, in: volume.namespace))`")
  }

  func csiVolume(_ key: CSIVolumeKey) throws(ServerError) -> StoredCSIVolume {
    guard let stored = csiVolumes[key] else { throw ServerError(.noSuchVolume(key)) }
    return stored.value
  }
}

extension CSIVolume {
  /// Drops what the API derives, which a request made of an earlier answer has.
  fileprivate mutating func clearView() {
    (readAllocs, writeAllocs, allocations, claims, schedulable) = ([:], [:], [], [], false)
    (provider, providerVersion, controllerRequired) = ("", "", false)
    (controllersHealthy, controllersExpected, nodesHealthy, nodesExpected) = (0, 0, 0, 0)
  }
}

extension CSIPluginRequest {
  /// A call that is about no volume.
  init(_ operation: CSIOperation, plugin: String, secrets: [String: String] = [:], size: Int = 0, token: String = "") {
    self.init(operation, CSIVolume())
    (volume.pluginID, volume.secrets, pageSize, pageToken) = (plugin, secrets, size, token)
  }
}
