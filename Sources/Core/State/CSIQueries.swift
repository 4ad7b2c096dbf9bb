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

  /// Whether detaching the claim's volume would take it from another claim, on a node that is not lost.
  ///
  /// The provider knows an attachment by its own ids of volume and machine. Several registered volumes can have the first,
  /// and a machine that was set up again has the second under a new node id.
  public func sharesAttachment(_ claim: CSIClaim) -> Bool {
    guard let volume = csiVolumes[claim.key.volume]?.value.volume else { return false }

    return csiClaims.contains { key, row in
      let other = row.value
      guard key != claim.key, other.externalNodeID == claim.externalNodeID, other.needsAttach,
        other.state == .attaching || other.state == .attached, !isLost(node: other.nodeID)
      else { return false }

      let theirs = csiVolumes[key.volume]?.value.volume
      return theirs?.pluginID == volume.pluginID && theirs?.externalID == volume.externalID
    }
  }

  /// The healthy controllers of a plugin on nodes that are ready, by node id.
  public func csiControllers(of plugin: String) -> [(node: Identifier, info: CSIInfo)] {
    csiPluginUsers[Name(plugin)]?.nodes.compactMap { id, _ in
      guard let node = node(id), node.value.status == .ready, let info = node.value.csiControllerPlugins[plugin],
        info.healthy
      else { return nil }
      return (id, info)
    } ?? []
  }

  /// Whether a node reports the plugin, a volume belongs to it, or a job that is not stopped runs it.
  public func isInUse(csiPlugin id: String) -> Bool { csiPluginUsers[Name(id)] != nil }

  /// A plugin as the API shows it.
  /// - Parameter withInstances: whether its controllers, nodes and allocations are listed, and not only counted.
  public func csiPlugin(_ id: String, withInstances: Bool = false) -> CSIPlugin? {
    guard var view = csiPlugins[Name(id)]?.value.plugin else { return nil }
    let users: CSIPluginUsers = csiPluginUsers[Name(id)] ?? CSIPluginUsers()
    for node in users.nodes.compactMap({ node($0.key) }) {
      let (controller, own): (CSIInfo?, CSIInfo?) = (node.value.csiControllerPlugins[id], node.value.csiNodePlugins[id])
      if node.value.status == .ready, controller?.healthy == true { view.controllersHealthy += 1 }
      if node.value.status == .ready, own?.healthy == true { view.nodesHealthy += 1 }
      guard withInstances else { continue }
      view.controllers[node.value.id.description] = controller
      view.nodes[node.value.id.description] = own
    }
    for job in users.jobs.compactMap({ job($0.key) }) {
      for group in job.spec.value.taskGroups {
        for plugin in group.csiPlugins where plugin.id == id {
          let live: [Shared<StoredAllocation>] = allocations(ofJob: job.key).filter {
            !$0.value.isTerminal && $0.value.groupName == group.name
          }
          let expected: Int = job.spec.value.runsOnEveryNode ? live.count : group.count ?? 1
          if plugin.isController { view.controllersExpected += expected }
          if plugin.isNode { view.nodesExpected += expected }
          if withInstances { view.allocations += live.map(\.value.listStub) }
        }
      }
    }
    return view
  }

  /// A volume as the API shows it.
  /// - Parameter plugin: its plugin, of `csiPlugin`.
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
