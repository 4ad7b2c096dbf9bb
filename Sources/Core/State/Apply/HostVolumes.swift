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

  /// Ties a new allocation's number to the sticky volumes that it has got. System jobs are tied to their nodes anyway.
  mutating func claimHostVolumes(for allocation: StoredAllocation, _ changes: inout Changes) {
    guard !reader.hostVolumes.isEmpty, [.service, .batch].contains(allocation.job.value.type) else { return }
    let key: JobKey = allocation.jobKey
    for (position, request) in allocation.hostVolumeRequests.enumerated() where request.sticky {
      // A standby is released before its volume arrives.
      let awaited = claimsAwaitedVolumes ? reader.awaitedVolumes(of: allocation) : []
      let offered = reader.nodes[allocation.nodeID]?.value.hostVolumes[request.source].flatMap { Identifier($0.id) }
      guard let volume = offered ?? awaited.first(where: { $0.name == request.source })?.id else { continue }
      let old: HostVolumeClaim? = reader.hostVolumeClaims(of: key).first {
        $0.taskGroupName == allocation.groupName && $0.allocIndex == allocation.nameIndex
          && $0.volumeName == request.source
      }
      var claim: HostVolumeClaim = old ?? HostVolumeClaim()
      if old == nil {
        let seed: [UInt8] = Array("\(allocation.id) \(position)".utf8)
        claim.id = Identifier(random: XXHash64.hash(seed), XXHash64.hash(seed, seed: 1))
        (claim.namespace, claim.jobID, claim.taskGroupName) = (key.namespace, key.id, allocation.groupName)
        (claim.volumeName, claim.allocIndex, claim.createIndex) = (
          request.source, Int(allocation.nameIndex), reader.index
        )
      }
      (claim.volumeID, claim.allocID, claim.modifyIndex) = (volume, allocation.id, reader.index)
      put(claim, in: HostVolumeClaimTable.self, &changes)
    }
  }

  mutating func removeHostVolumeClaims(of job: JobKey, _ changes: inout Changes) {
    for claim in reader.hostVolumeClaims(of: job) { remove(claim.id, from: HostVolumeClaimTable.self, &changes) }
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
