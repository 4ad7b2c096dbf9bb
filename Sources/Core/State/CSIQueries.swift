public import Codec
public import Model

/// What the state says about CSI claims and plugins.
extension StateReader {
  /// The claims on a volume, by allocation.
  public func csiClaims(on volume: CSIVolumeKey) -> [CSIClaim] {
    csiClaims.from(CSIClaimKey(volume, .none)).prefix { $0.key.volume == volume }.map(\.value.value)
  }

  /// The claims of a node's allocations, by volume.
  public func csiClaims(onNode node: Identifier) -> [CSIClaim] {
    csiClaimsByNode[node]?.compactMap { csiClaims[$0.key]?.value } ?? []
  }

  /// Whether the claim's allocation has ended, is lost or is gone.
  public func hasEnded(_ claim: CSIClaim) -> Bool { allocations[claim.allocationID]?.value.isClientTerminal ?? true }

  /// A claim that must be released before the node of `claim` may have the volume.
  public func csiClaim(inTheWayOf claim: CSIClaim) -> CSIClaim? {
    csiClaims(on: claim.key.volume).first { other in
      guard other.allocationID != claim.allocationID, other.isHeld else { return false }
      // A detach that is under way would take the volume from the new claim, too.
      return other.conflicts(with: claim) || (other.state == .detaching && other.nodeID == claim.nodeID)
    }
  }

  /// The healthy controllers of a plugin on nodes that are ready, by node id.
  public func csiControllers(of plugin: String) -> [(node: Identifier, info: CSIInfo)] {
    nodes.compactMap { id, node in
      guard node.value.status == .ready, let info = node.value.csiControllerPlugins[plugin], info.healthy else {
        return nil
      }
      return (id, info)
    }
  }

  /// The ids of the plugins that a node reports, a volume belongs to, or a job that is not stopped runs.
  public var csiPluginsInUse: Set<String> {
    var used: Set<String> = Set(csiVolumes.map(\.value.value.volume.pluginID))
    for (_, node) in nodes where node.value.status != .down {
      used.formUnion(node.value.csiControllerPlugins.keys)
      used.formUnion(node.value.csiNodePlugins.keys)
    }
    for (_, job) in jobs where !job.isStopped {
      used.formUnion(job.spec.value.taskGroups.flatMap(\.csiPlugins).map(\.id))
    }
    return used
  }

  /// All plugins as the API shows them, by id.
  public var csiPluginViews: [String: CSIPlugin] {
    var views: [String: CSIPlugin] = [:]
    for (id, stored) in csiPlugins { views[id.text] = stored.value.plugin }
    if views.isEmpty { return views }
    for (id, node) in nodes where node.value.status != .down {
      let isReady: Bool = node.value.status == .ready
      for (plugin, info) in node.value.csiControllerPlugins {
        views[plugin]?.controllers[id.description] = info
        if isReady, info.healthy { views[plugin]?.controllersHealthy += 1 }
      }
      for (plugin, info) in node.value.csiNodePlugins {
        views[plugin]?.nodes[id.description] = info
        if isReady, info.healthy { views[plugin]?.nodesHealthy += 1 }
      }
    }
    for (key, job) in jobs where !job.isStopped {
      for group in job.spec.value.taskGroups {
        for plugin in group.csiPlugins {
          let live = allocations(ofJob: key).map(\.value).filter { !$0.isTerminal && $0.groupName == group.name }
          let expected: Int = job.spec.value.runsOnEveryNode ? live.count : group.count ?? 1
          if plugin.isController { views[plugin.id]?.controllersExpected += expected }
          if plugin.isNode { views[plugin.id]?.nodesExpected += expected }
          views[plugin.id]?.allocations += live.map(\.listStub)
        }
      }
    }
    return views
  }

  /// A volume as the API shows it.
  /// - Parameter plugin: its plugin, of `csiPluginViews`.
  public func view(of stored: StoredCSIVolume, plugin: CSIPlugin?, withAllocations: Bool) -> CSIVolume {
    var volume: CSIVolume = stored.volume
    if stored.hasMountFlags { volume.mountOptions?.mountFlags = ["[REDACTED]"] }
    volume.claims = csiClaims(on: stored.key).map { claim in
      var shown: CSIClaim = claim
      if isLostWriter(claim) { shown.problem = "the node is lost and may still write: \(remedy(forLostWriter: claim))" }
      return shown
    }
    for claim in volume.claims {
      (volume.accessMode, volume.attachmentMode) = (claim.capability.accessMode, claim.capability.attachmentMode)
      let id: String = claim.allocationID.description
      if claim.readOnly { volume.readAllocs[id] = .some(nil) } else { volume.writeAllocs[id] = .some(nil) }
      if withAllocations, let row = allocations[claim.allocationID] { volume.allocations.append(row.value.listStub) }
    }
    guard let plugin else { return volume }
    (volume.provider, volume.providerVersion) = (plugin.provider, plugin.version)
    volume.controllerRequired = plugin.controllerRequired
    (volume.controllersHealthy, volume.controllersExpected) = (plugin.controllersHealthy, plugin.controllersExpected)
    (volume.nodesHealthy, volume.nodesExpected) = (plugin.nodesHealthy, plugin.nodesExpected)
    let lacksController: Bool = csiPlugins[Name(plugin.id)]?.value.needsAttach == true && plugin.controllersHealthy == 0
    volume.schedulable = !stored.isDeleting && plugin.nodesHealthy > 0 && !lacksController
    return volume
  }
}

extension CSIClaim {
  /// Says that this claim is in the way.
  public var inUse: String {
    let use: String = state == .detaching ? "is still being detached from" : "is in use by"
    return "volume \"\(volumeID)\" \(use) allocation \(allocationID) on node \(nodeID)"
  }
}

extension StoredAllocation {
  /// The claims that its placement makes.
  public var csiClaims: [CSIClaim] {
    let groups: [TaskGroup] = job.value.taskGroups
    guard groups.indices.contains(Int(groupIndex)), !groups[Int(groupIndex)].volumes.isEmpty else { return [] }
    return groups[Int(groupIndex)].csiClaims(namespace: jobKey.namespace, index: Int(nameIndex)).map { claim in
      var claim: CSIClaim = claim
      (claim.allocationID, claim.nodeID) = (id, nodeID)
      return claim
    }
  }

  fileprivate var listStub: AllocationListStub {
    AllocationListStub(allocation(includingJob: false), jobType: job.value.type ?? .service, resources: false)
  }
}
