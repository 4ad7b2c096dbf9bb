package import Codec
package import Model

/// What a volume counts for on the node that is about to get it. `DiskPolicy` has the rule.
extension DynamicHostVolume {
  /// The node on which it is being created, or to which it is being moved, backed up or restored.
  var destination: Identifier? { move?.target ?? (state == Self.pending ? nodeID : bookedTransfer?.target) }

  /// A move ends a backup, and takes over the booking at once.
  fileprivate var bookedTransfer: VolumeTransfer? { transfer.flatMap { move == nil && $0.sizeMB > 0 ? $0 : nil } }
}

extension StateReader {
  /// Whether any volume is being created or copied to a node.
  package var hasIncomingVolumes: Bool { !hostVolumesByDestination.isEmpty }

  /// Returns the volumes that are being created on a node or copied to it.
  package func incomingVolumes(of node: Identifier) -> [DynamicHostVolume] {
    hostVolumesByDestination[node]?.compactMap { hostVolumes[$0.key]?.value } ?? []
  }

  /// Returns the MB that a node has left for further volumes; nil if its record has no `DiskPolicy`.
  package func freeVolumeSpaceMB(on node: Node) -> Int? {
    guard DiskPolicy(of: node) != nil else { return nil }
    if let separate = DiskPolicy.separateVolumeSpaceMB(of: node) { return separate - bookedVolumeMB(on: node) }

    let holders = allocations(onNode: node.id).map(\.value).filter { $0.holdsResources || $0.keepsDisk }
    let usable = NodeColumns.left(node.nodeResources?.disk.diskMB, node.reservedResources?.disk.diskMB)
    return Int(usable) - holders.reduce(0) { $0 + Int($1.demand.disk) } - bookedVolumeMB(on: node)
  }

  /// Returns the MB that are booked on a node for incoming volumes, backups and restores.
  package func bookedVolumeMB(on node: Node) -> Int {
    let incoming = incomingVolumes(of: node.id)
    guard !incoming.isEmpty, let policy = DiskPolicy(of: node) else { return 0 }

    return incoming.reduce(0) { sum, volume in
      if let transfer = volume.bookedTransfer { return sum + Int(UInt32(clamping: transfer.sizeMB)) }
      let isListed = node.hostVolumes[volume.name]?.id == volume.id.description
      return isListed ? sum : sum + policy.spaceMB(of: volume)
    }
  }
}

extension State {
  /// Keeps a node's columns in step with its incoming volumes, after a change of either.
  mutating func bookVolumes(on id: Identifier) {
    guard let slot = columns.slot(of: id), let node = columns.nodes[slot]?.value else { return }

    let sharesSpace = DiskPolicy.separateVolumeSpaceMB(of: node) == nil
    columns.bookVolumes(megabytes: sharesSpace ? reader.bookedVolumeMB(on: node) : 0, slot)
  }
}
