package import Codec
package import Model

/// Why the recorded node of a volume may not have its newest data. Only the restore of a snapshot makes a record older than the
/// data: the volume may since have been restored from a backup elsewhere, while its old node has kept the old copy.
package enum VolumeDoubt: Equatable, Sendable {
  /// This node has not yet told the restored servers what it has.
  case unheard(Identifier)
  /// This node offers a copy that was put into use later.
  case newerCopy(Identifier)
}

extension StateReader {
  /// The recorded nodes whose volume of this name no new allocation may use. One pass over the nodes serves all such volumes.
  package func doubts(aboutVolumesNamed name: String) -> [Identifier: VolumeDoubt] {
    guard restoredAt > 0, !hostVolumes.isEmpty else { return [:] }

    var unheard: Identifier?
    var copies: [Identifier: [(node: Identifier, since: Int64?)]] = [:]
    for (id, record) in nodes {
      let node = record.value
      // A node without backups cannot have been the target of a restore. One whose replacement is on hold may only be booting.
      let isExpected = node.status == .ready || node.status == .initializing
      if isExpected, node.attributes[BackupManifest.attribute] != nil, !hasToldOfVolumes(node) { unheard = id }

      guard let volume = node.hostVolumes[name].flatMap({ Identifier($0.id) }) else { continue }
      copies[volume, default: []].append((id, node.attributes[Node.sinceAttribute(ofVolume: name)].flatMap(Int64.init)))
    }

    var doubts: [Identifier: VolumeDoubt] = [:]
    for (id, offered) in copies {
      guard let volume = hostVolumes[id]?.value, volume.createIndex < restoredAt, volume.isMovable, volume.move == nil,
        let own = offered.first(where: { $0.node == volume.nodeID })
      else { continue }

      let newer = offered.first { $0.since ?? .min > own.since ?? .max }
      doubts[own.node] = newer.map { .newerCopy($0.node) } ?? unheard.map { .unheard($0) }
    }
    return doubts
  }

  package func doubt(about volume: DynamicHostVolume) -> VolumeDoubt? {
    volume.createIndex < restoredAt ? doubts(aboutVolumesNamed: volume.name)[volume.nodeID] : nil
  }

  /// The volumes that a node other than their recorded one offers.
  package var volumesWithUnrecordedCopies: Set<Identifier> {
    var found: Set<Identifier> = []
    for (node, record) in nodes {
      let offered = record.value.hostVolumes.values.compactMap { Identifier($0.id) }
      found.formUnion(offered.filter { hostVolumes[$0].map { $0.value.nodeID != node } == true })
    }
    return found
  }

  /// False while a node's record may still be the snapshot's, which lacks what the node has got since.
  package func hasToldOfVolumes(_ node: Node) -> Bool {
    node.createIndex >= restoredAt || node.attributes[DataCopyRequest.restoreAttribute] == String(restoredAt)
  }
}
