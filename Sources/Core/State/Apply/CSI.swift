import Codec
import Model

extension State {
  mutating func apply(_ payload: CSIVolumeUpsert, _ changes: inout Changes) throws(StateError) {
    var stored: StoredCSIVolume = payload.stored
    let old: CSIVolume? = reader.csiVolumes[stored.key]?.value.volume
    guard reader.namespace(stored.key.namespace) != nil else { throw .noSuchNamespace(stored.key.namespace) }
    guard (old?.modifyIndex ?? 0) == payload.expectedIndex else {
      throw .indexMismatch(expected: payload.expectedIndex, found: old?.modifyIndex ?? 0)
    }
    for claim in reader.csiClaims(on: stored.key) {
      if stored.isDeleting { throw .volumeInUse(reader.describe(inTheWay: claim)) }
      guard stored.volume.requestedCapabilities.contains(claim.capability) else {
        throw .volumeInUse(
          "the update is not compatible with existing claims: \(claim.inUse), so it must keep the capability "
            + claim.capability.accessMode)
      }
    }
    stored.volume.createIndex = old?.createIndex ?? reader.index
    stored.volume.modifyIndex = reader.index
    stored.volume.createTime = old?.createTime ?? reader.time.nanoseconds
    stored.volume.modifyTime = reader.time.nanoseconds
    put(stored, in: CSIVolumeTable.self, &changes)
  }

  mutating func apply(_ payload: CSIVolumeRemoval, _ changes: inout Changes) throws(StateError) {
    let key = CSIVolumeKey(payload.namespace, payload.volumeID)
    guard reader.csiVolumes[key] != nil else { throw .noSuchVolume(key) }
    let claims: [CSIClaim] = reader.csiClaims(on: key)
    for claim in claims where !payload.isForced || !reader.hasEnded(claim) {
      throw .volumeInUse(reader.describe(inTheWay: claim))
    }
    for claim in claims { remove(claim.key, from: CSIClaimTable.self, &changes) }
    remove(key, from: CSIVolumeTable.self, &changes)
  }

  mutating func apply(_ payload: CSIClaimChange, _ changes: inout Changes) throws(StateError) {
    guard var claim = reader.csiClaims[payload.claim.key]?.value else { return }
    switch (payload.event, claim.state) {
    case (.requested, .reserved):
      if let other = reader.csiClaim(inTheWayOf: claim) { throw .volumeInUse(reader.describe(inTheWay: other)) }
      let pluginID: String = reader.csiVolumes[claim.key.volume]?.value.volume.pluginID ?? ""
      claim.externalNodeID = payload.claim.externalNodeID
      claim.needsAttach = reader.csiPlugins[Name(pluginID)]?.value.needsAttach ?? false
      claim.state = claim.needsAttach ? .attaching : .attached
    case (.attached, .attaching):
      (claim.state, claim.publishContext) = (.attached, payload.claim.publishContext)
      (claim.problem, claim.hasFailed) = ("", false)
    case (.failed, .attaching), (.failed, .detaching):
      guard payload.claim.state == claim.state else { return }
      (claim.problem, claim.hasFailed) = (payload.claim.problem, payload.claim.hasFailed)
    case (.unpublished, _): return release(claim, &changes)
    case (.detached, .detaching): return remove(claim.key, from: CSIClaimTable.self, &changes)
    default: return
    }
    put(claim, in: CSIClaimTable.self, &changes)
  }

  /// The node does not use the volume for this claim any more. The last claim of a node has the volume detached.
  private mutating func release(_ claim: CSIClaim, _ changes: inout Changes) {
    if claim.state == .detaching { return }
    let isShared: Bool = !reader.csiClaims(sharingNodeWith: claim).isEmpty
    guard claim.needsAttach, !isShared else { return remove(claim.key, from: CSIClaimTable.self, &changes) }
    var detaching: CSIClaim = claim
    (detaching.state, detaching.problem, detaching.hasFailed) = (.detaching, "", false)
    put(detaching, in: CSIClaimTable.self, &changes)
  }

  // MARK: What follows from other entries

  /// Keeps plugins and claims in step with the jobs, nodes and allocations that an entry has changed.
  mutating func deriveCSI(after entry: LogEntry, _ changes: inout Changes) {
    switch entry {
    case .jobRegistration(let payload) where payload.job.usesCSI:
      for plugin in payload.job.taskGroups.flatMap(\.csiPlugins) { expect(plugin, &changes) }
    case .nodeRegistration(let payload) where payload.node.hasCSIPlugins:
      for infos in [payload.node.csiNodePlugins, payload.node.csiControllerPlugins] {
        for (id, info) in infos.sorted(by: { Name($0.key) < Name($1.key) }) { note(info, of: id, &changes) }
      }
    default: break
    }
    if reader.csiVolumes.isEmpty { return }
    var nodes: Set<Identifier> = []
    // The volume may have lost its single-writer capability.
    if case .csiVolumeUpsert(let payload) = entry {
      nodes = Set(reader.csiClaims(on: payload.stored.key).map(\.nodeID))
    }
    for record in changes.records {
      switch record {
      case .allocation(let row) where row.value.createIndex == reader.index: reserve(for: row.value, &changes)
      case .allocation(let row) where row.value.isClientTerminal: nodes.insert(row.value.nodeID)
      case .allocationRemoved(let row): nodes.insert(row.value.nodeID)
      case .node(let row), .nodeRemoved(let row): nodes.insert(row.value.id)
      default: break
      }
    }
    for node in nodes.sorted() {
      let isLost: Bool = reader.isLost(node: node)
      for claim in reader.csiClaims(onNode: node).readersFirst where reader.hasEnded(claim) {
        if !claim.isHeld || (isLost && !reader.isLostWriter(claim)) { release(claim, &changes) }
      }
    }
  }

  private mutating func reserve(for allocation: StoredAllocation, _ changes: inout Changes) {
    for claim in allocation.csiClaims
    where reader.csiVolumes[claim.key.volume]?.value.isDeleting == false && reader.csiClaims[claim.key] == nil {
      put(claim, in: CSIClaimTable.self, &changes)
    }
  }

  private mutating func expect(_ config: TaskCSIPluginConfig, _ changes: inout Changes) {
    changePlugin(config.id, &changes) { stored in
      guard config.isController, !stored.hasSeenController else { return }
      (stored.plugin.controllerRequired, stored.needsAttach) = (true, true)
    }
  }

  private mutating func note(_ info: CSIInfo, of id: String, _ changes: inout Changes) {
    changePlugin(id, &changes) { stored in
      guard info.healthy else { return }
      (stored.plugin.provider, stored.plugin.version) = (info.provider, info.providerVersion)
      guard let controller = info.controllerInfo else { return }
      stored.hasSeenController = true
      stored.plugin.controllerRequired = info.requiresControllerPlugin
      stored.needsAttach = controller.supportsAttachDetach
    }
  }

  private mutating func changePlugin(_ id: String, _ changes: inout Changes, _ change: (inout StoredCSIPlugin) -> Void)
  {
    var stored: StoredCSIPlugin = reader.csiPlugins[Name(id)]?.value ?? StoredCSIPlugin()
    if stored.plugin.createIndex == 0 {
      (stored.plugin.id, stored.plugin.createIndex) = (id, reader.index)
      stored.plugin.createTime = reader.time.nanoseconds
    }
    change(&stored)
    (stored.plugin.modifyIndex, stored.plugin.modifyTime) = (reader.index, reader.time.nanoseconds)
    put(stored, in: CSIPluginTable.self, &changes)
  }
}
