import Codec
import Model

extension State {
  mutating func apply(_ payload: HostVolumeChange, _ changes: inout Changes) throws(StateError) {
    if var volume = payload.volume {
      guard !volume.id.isNone else { throw .malformed("a host volume has no id") }
      guard reader.namespace(volume.namespace) != nil else { throw .noSuchNamespace(volume.namespace) }
      if let transitions = payload.transitions { try apply(transitions, &changes) }

      let old: DynamicHostVolume? = reader.hostVolumes[volume.id]?.value
      volume.createIndex = old?.createIndex ?? reader.index
      volume.createTime = old?.createTime ?? reader.time.nanoseconds
      volume.modifyIndex = reader.index
      volume.modifyTime = reader.time.nanoseconds
      put(volume, in: HostVolumeTable.self, &changes)
      if let node = old?.destination, node != volume.destination { changes.freed(node) }
      updateHostVolumeAccess(of: volume.nodeID, &changes)
    }
    if let volume = reader.hostVolumes[payload.removedVolume]?.value {
      remove(volume, &changes)
      updateHostVolumeAccess(of: volume.nodeID, &changes)
    }
    remove(payload.removedClaim, from: HostVolumeClaimTable.self, &changes)
    put(payload.evaluations, &changes)
  }

  /// A client only says which dynamic volumes it has. Who may use them is the state's to say.
  func addHostVolumeAccess(to node: inout Node) {
    for (name, info) in node.hostVolumes where !info.id.isEmpty {
      var access: HostVolumeAccess?
      if let volume = Identifier(info.id).flatMap({ reader.hostVolumes[$0]?.value }), volume.nodeID == node.id,
        volume.name == name, volume.state == DynamicHostVolume.ready, volume.move?.phase != .switching
      {
        access = HostVolumeAccess(to: volume)
      }
      node.hostVolumes[name]?.access = access
    }
  }

  /// Ties an allocation's number to the host volumes that it has got. System jobs are tied to their nodes anyway.
  /// - Parameter sources: limits it to the volumes of these names.
  mutating func claimHostVolumes(
    for allocation: StoredAllocation, only sources: [String]? = nil, _ changes: inout Changes
  ) {
    let requests = allocation.hostVolumeRequests
    guard !requests.isEmpty, [.service, .batch].contains(allocation.job.value.type), let group = allocation.group
    else { return }

    let key = allocation.jobKey
    let index = Int(allocation.nameIndex)
    let node = reader.nodes[allocation.nodeID]?.value
    let claimed = reader.claimedSources(of: key, group: group)

    for (position, request) in requests.enumerated() where sources?.contains(request.source) != false {
      let name = request.source(forAllocation: index)
      let isShared = node.map { reader.isOnNetwork(volume: name, of: $0) } ?? false
      let isClaimedByDefault = claimed.contains(request.source) && !isShared
      guard isClaimedByDefault || request.sticky && !reader.hostVolumes.isEmpty else { continue }

      // A standby is released before its volume arrives. The id of a static volume is empty, which reads as `none`.
      let offered = node?.hostVolumes[name]
      let awaited = claimsAwaitedVolumes ? reader.awaitedVolumes(of: allocation) : []
      guard let volume = offered.flatMap({ Identifier($0.id) }) ?? awaited.first(where: { $0.name == name })?.id else {
        continue
      }

      var claim = reader.hostVolumeClaim(of: key, group: group.name, index: index, on: name) ?? HostVolumeClaim()
      if claim.id.isNone {
        let seed: [UInt8] = Array("\(allocation.id) \(position)".utf8)
        claim.id = Identifier(random: XXHash64.hash(seed), XXHash64.hash(seed, seed: 1))
        claim.namespace = key.namespace
        claim.jobID = reader.claimant(for: key).id
        claim.taskGroupName = group.name
        claim.allocIndex = index
        claim.volumeName = name
        claim.createIndex = reader.index
      }
      claim.volumeID = volume
      claim.nodeID = volume.isNone && isClaimedByDefault ? allocation.nodeID : .none
      claim.allocID = allocation.id
      claim.modifyIndex = reader.index
      put(claim, in: HostVolumeClaimTable.self, &changes)
    }
  }

  /// A version that begins to claim a volume claims the one that each instance has written to last, so that the update itself does
  /// not move the instance. A version that makes a volume `interchangeable` ends the claims on it.
  mutating func reviseHostVolumeClaims(of key: JobKey, after previous: Job, _ changes: inout Changes) {
    guard let job = reader.job(key)?.spec.value, job.hasSafeDefaults else { return }

    for claim in reader.hostVolumeClaims(of: key) {
      let hasOptedOut = job.group(named: claim.taskGroupName)?.volumes.values.contains {
        $0.isInterchangeable && $0.source(forAllocation: claim.allocIndex) == claim.volumeName
      }
      if hasOptedOut == true { remove(claim.id, from: HostVolumeClaimTable.self, &changes) }
    }

    for group in job.taskGroups {
      // Edition 0 has claimed the dynamic volumes that were `sticky`.
      let earlier = previous.group(named: group.name) ?? TaskGroup()
      let sticky = reader.bindingClaims(of: key, group: earlier).map(\.volumeName).filter { name in
        earlier.volumes.values.contains { $0.sticky && $0.source == name }
      }
      let known = previous.claimedVolumes(of: earlier).map(\.source) + sticky
      let begun = job.claimedVolumes(of: group).map(\.source).filter { !known.contains($0) }
      if begun.isEmpty { continue }

      let users = reader.allocations(ofJob: key).map(\.value).filter {
        $0.groupName == group.name && $0.job.value.createIndex == job.createIndex && !$0.isStandby
          && $0.deploymentStatus?.canary != true
      }
      for user in users.sorted(by: { ($0.createIndex, $0.id) < ($1.createIndex, $1.id) }) {
        let written = user.group?.withoutOptOuts.claimableVolumes.map(\.source) ?? []
        claimHostVolumes(for: user, only: begun.filter(written.contains), &changes)
      }
    }
  }

  /// A volume that was never written to must not tie an instance to a node that cannot start it. A claim that is older than the
  /// allocation stays, because a predecessor may have written.
  mutating func removeUnusedClaims(of allocation: StoredAllocation, _ changes: inout Changes) {
    guard allocation.hasFailedToStart, allocation.job.value.hasSafeDefaults else { return }

    for claim in reader.hostVolumeClaims(of: allocation.jobKey)
    where claim.allocID == allocation.id && claim.createIndex == allocation.createIndex {
      remove(claim.id, from: HostVolumeClaimTable.self, &changes)
    }
  }

  /// When a disconnected original stays, its replacement's claims go back to it. Otherwise the next update would change the data.
  mutating func returnHostVolumeClaims(of replacement: StoredAllocation, _ changes: inout Changes) {
    let key = replacement.jobKey
    guard replacement.job.value.hasSafeDefaults,
      reader.hostVolumeClaims(of: key).contains(where: { $0.allocID == replacement.id })
    else { return }

    let copies = reader.allocations(ofJob: key).map(\.value).filter {
      $0.name == replacement.name && $0.createIndex < replacement.createIndex && !$0.isTerminal && !$0.isStandby
    }
    if let original = copies.min(by: { $0.createIndex < $1.createIndex }) { claimHostVolumes(for: original, &changes) }
  }

  mutating func removeHostVolumeClaims(of job: JobKey, _ changes: inout Changes) {
    // A periodic launch leaves its parent's claims to the next launch.
    for claim in reader.hostVolumeClaims(of: job) where claim.jobID == job.id {
      remove(claim.id, from: HostVolumeClaimTable.self, &changes)
    }
  }

  /// The volumes of a node that is removed stay, in case it comes back, unless it has said otherwise.
  mutating func removeHostVolumes(with node: Node, _ changes: inout Changes) {
    guard node.attributes[HostVolumeRPC.collectionAttribute] == "true" else { return }
    for (_, volume) in reader.hostVolumes where volume.value.nodeID == node.id { remove(volume.value, &changes) }
  }

  private mutating func remove(_ volume: DynamicHostVolume, _ changes: inout Changes) {
    remove(volume.id, from: HostVolumeTable.self, &changes)
    if let node = volume.destination { changes.freed(node) }
    for (id, claim) in reader.hostVolumeClaims where claim.value.volumeID == volume.id {
      remove(id, from: HostVolumeClaimTable.self, &changes)
    }
  }

  private mutating func updateHostVolumeAccess(of id: Identifier, _ changes: inout Changes) {
    guard let old = reader.nodes[id]?.value else { return }
    var node: Node = old
    addHostVolumeAccess(to: &node)
    guard node.hostVolumes != old.hostVolumes else { return }
    node.computedClass = node.computeClass()
    node.modifyIndex = reader.index
    put(node, at: columns.slot(of: id), isRegistration: true, &changes)
  }
}

extension HostVolumeAccess {
  init(to volume: DynamicHostVolume) {
    self.init()
    namespace = volume.namespace
    capabilities = volume.requestedCapabilities
  }
}
