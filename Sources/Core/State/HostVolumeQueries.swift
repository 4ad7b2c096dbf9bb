public import Codec
public import Model

extension StateReader {
  /// The job under whose name this one claims volumes. A periodic launch continues the work of the launch before it, so they share
  /// their parent's claims. Dispatched jobs run side by side, and each has its own.
  func claimant(for key: JobKey) -> JobKey {
    guard let launch = job(key)?.spec.value, launch.hasSafeDefaults, let parentKey = launch.parentKey,
      let parent = job(parentKey)?.spec.value, parent.isPeriodic, !parent.isParameterized
    else { return key }
    return parentKey
  }

  /// The claims of a job's instances on host volumes, by group and index. For a periodic launch these are its parent's.
  public func hostVolumeClaims(of key: JobKey) -> [HostVolumeClaim] {
    if hostVolumeClaims.isEmpty { return [] }

    let job = claimant(for: key)
    let first = DiskKey(job, group: "", index: .min, scope: .none)
    let instances = hostVolumeClaimsByInstance.from(first).prefix { $0.key.job == job }
    return instances.flatMap { $0.value.compactMap { hostVolumeClaims[$0.key]?.value } }
  }

  func hostVolumeClaims(of job: JobKey, group: String, index: Int) -> [HostVolumeClaim] {
    let ids = hostVolumeClaimsByInstance[DiskKey(claimant(for: job), group: group, index: index, scope: .none)]
    return ids?.compactMap { hostVolumeClaims[$0.key]?.value } ?? []
  }

  func hostVolumeClaim(of job: JobKey, group: String, index: Int, on name: String) -> HostVolumeClaim? {
    hostVolumeClaims(of: job, group: group, index: index).first { $0.volumeName == name }
  }

  /// The claims that decide where an instance may run.
  /// - Parameter group: of the version that is to be placed.
  package func bindingClaims(of job: JobKey, group: TaskGroup, index: Int) -> [HostVolumeClaim] {
    if hostVolumeClaims.isEmpty || group.volumes.isEmpty { return [] }
    let claimed = claimedSources(of: job, group: group)

    return group.volumes.sorted { $0.key < $1.key }.compactMap { _, request in
      let name = request.source(forAllocation: index)
      guard request.type != "csi", let claim = hostVolumeClaim(of: job, group: group.name, index: index, on: name)
      else { return nil }

      // The claim of edition 0 on a static volume does not say where that is.
      if claim.volumeID.isNone, claim.nodeID.isNone { return nil }
      if request.sticky { return claim }

      // The node may have reported the file system only after the claim was made.
      let isShared = node(with: claim).map { isOnNetwork(volume: name, of: $0) } ?? false
      return claimed.contains(request.source) && !isShared ? claim : nil
    }
  }

  /// The same for all instances of a group.
  package func bindingClaims(of job: JobKey, group: TaskGroup) -> [HostVolumeClaim] {
    let indexes = Set(hostVolumeClaims(of: job).filter { $0.taskGroupName == group.name }.map(\.allocIndex))
    return indexes.sorted().flatMap { bindingClaims(of: job, group: group, index: $0) }
  }

  /// The volumes that a group claims by default. The current version decides, also for an allocation of an earlier one.
  /// But a volume that it does not name stays claimed: that version has not opted out, and may never run.
  func claimedSources(of key: JobKey, group: TaskGroup) -> [String] {
    guard let job = job(key)?.spec.value else { return [] }
    let current = job.group(named: group.name) ?? group
    let named = current.volumes.values.map(\.source)
    let dropped = job.claimedVolumes(of: group).filter { !named.contains($0.source) }
    return (job.claimedVolumes(of: current) + dropped).map(\.source)
  }

  /// The node that has a claimed volume; nil if that node has been removed.
  package func node(with claim: HostVolumeClaim) -> Node? {
    nodes[hostVolumes[claim.volumeID]?.value.nodeID ?? claim.nodeID]?.value
  }

  /// Whether a node's volume is taken to have the same files as those of its name on other nodes.
  package func isOnNetwork(volume name: String, of node: Node) -> Bool {
    // The plugin mkdir gives each volume a directory of its own, on whatever file system.
    let dynamic = node.hostVolumes[name].flatMap { Identifier($0.id) }.flatMap { hostVolumes[$0]?.value }
    return node.attributes[Node.networkAttribute(ofVolume: name)] != nil && dynamic?.isMovable != true
  }

  /// The allocations that have a volume mounted or are about to, stopping ones included.
  public func allocations(using volume: DynamicHostVolume) -> [Shared<StoredAllocation>] {
    allocations(onNode: volume.nodeID).filter { record in
      let allocation: StoredAllocation = record.value
      return allocation.holdsResources && allocation.jobKey.namespace == volume.namespace
        && allocation.hostVolumeRequests.contains { $0.source(forAllocation: allocation.nameIndex) == volume.name }
    }
  }

  /// A volume as users see it: unavailable while its node is down, does not offer it, or may have an outdated copy.
  public func shown(_ volume: DynamicHostVolume) -> DynamicHostVolume {
    var shown: DynamicHostVolume = volume
    let node: Node? = nodes[volume.nodeID]?.value
    let isOffered: Bool = node?.status == .ready && node?.hostVolumes[volume.name]?.id == volume.id.description
    let isUsable: Bool = isOffered && doubt(about: volume) == nil
    if volume.state == DynamicHostVolume.ready, !isUsable { shown.state = DynamicHostVolume.unavailable }
    return shown
  }

  /// Whether a volume's node is ready, and yet does not offer it.
  public func isMissing(_ volume: DynamicHostVolume) -> Bool {
    guard volume.state == DynamicHostVolume.ready, let node = nodes[volume.nodeID]?.value else { return false }
    return node.status == .ready && node.hostVolumes[volume.name]?.id != volume.id.description
  }

  /// The nodes that say that they have a volume. Jobs use only the copy on its recorded node.
  public func nodes(offering volume: DynamicHostVolume) -> [Identifier] {
    let id = volume.id.description
    return nodes.filter { $0.value.value.hostVolumes[volume.name]?.id == id }.map(\.key)
  }
}

extension StoredAllocation {
  /// Its group's host volumes, in the order of their names.
  package var hostVolumeRequests: [VolumeRequest] {
    let groups: [TaskGroup] = job.value.taskGroups
    guard groups.indices.contains(Int(groupIndex)), !groups[Int(groupIndex)].volumes.isEmpty else { return [] }
    return groups[Int(groupIndex)].volumes.sorted { Name($0.key) < Name($1.key) }.map(\.value).filter {
      $0.type != "csi"
    }
  }
}
