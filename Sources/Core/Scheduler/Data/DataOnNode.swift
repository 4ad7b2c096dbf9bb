package import Codec
package import Model
package import State

/// The one answer to "what data is on this node?". Drains, `node status` and purges all use it.
extension StateReader {
  /// The node's volumes and then its disks, each by namespace and name.
  package func data(onNode node: Identifier) -> [NodeData] {
    [volumes(onNode: node), disks(onNode: node)].flatMap { items in
      items.sorted { ($0.namespace, $0.name, $0.id) < ($1.namespace, $1.name, $1.id) }
    }
  }

  private func volumes(onNode id: Identifier) -> [NodeData] {
    var items: [NodeData] = []

    for volume in hostVolumes.lazy.map(\.value.value) {
      guard volume.nodeID == id || volume.move?.source == id || volume.move?.target == id else { continue }

      var item = NodeData(.volume, volume.id, name: volume.name, namespace: volume.namespace)
      let isToMigrate = volume.nodeID == id && volume.migrate && volume.state == DynamicHostVolume.ready
      item.role = volume.nodeID == id ? .only : .spare
      item.migrates = isToMigrate || volume.move?.source == id
      item.move = volume.move
      item.targetName = volume.move.flatMap { node($0.target)?.value.name } ?? ""
      item.problem = volume.moveProblem
      items.append(item)
    }

    let recorded = Set(items.map(\.id))
    for (name, offered) in node(id)?.value.hostVolumes ?? [:] {
      if offered.id.isEmpty {
        if !offered.readOnly { items.append(NodeData(.staticVolume, .none, name: name, namespace: "")) }
      } else if let volume = Identifier(offered.id), !recorded.contains(volume) {
        var item = NodeData(.volume, volume, name: name, namespace: hostVolumes[volume]?.value.namespace ?? "")
        item.role = .unrecorded

        // After a restore this may be the current copy, which the servers have not adopted yet. The record of the volume's
        // node is the snapshot's until that node has heard of the restore.
        if let known = hostVolumes[volume]?.value, known.migrate {
          let heard = node(known.nodeID)?.value.attributes[DataCopyRequest.restoreAttribute]
          let isCurrent = restoredAt == 0 || heard == String(restoredAt)
          item.migrates = !isCurrent || shown(known).state != DynamicHostVolume.ready
        }
        if item.migrates { item.problem = "its recorded node has not confirmed that it has the volume" }
        items.append(item)
      }
    }
    return items
  }

  private func disks(onNode node: Identifier) -> [NodeData] {
    allocations(onNode: node).compactMap { record in
      let holder = record.value
      guard holder.retainsDisk, let disk = disks[DiskKey(holder)]?.value else { return nil }
      guard disk.allocID == holder.id, disk.nodeID == node, !disk.isMissing else { return nil }

      var item = NodeData(.disk, holder.id, name: disk.instanceName, namespace: disk.namespace)
      item.migrates = holder.holdsMigratingDisk(self)
      if let heir = allocation(disk.movingTo)?.value, heir.nodeID != node { item.targetName = heir.nodeName }
      return item
    }
  }
}

/// What a node's data means for a drain whose allocations have all ended.
///
/// A complete drain tells operators and the autoscaler that the machine may go, so it never leaves a migrating volume behind, nor a
/// migrating disk that is `required`. Any other disk may be a cache, and is awaited only until the deadline.
package enum DrainEnd: Sendable {
  case notYet
  case complete
  /// The deadline has passed, and such a disk is still here or such a volume cannot leave.
  case incomplete

  package init(of node: Identifier, isPastDeadline: Bool, _ state: StateReader) {
    let awaited = state.data(onNode: node).filter { $0.migrates && (!isPastDeadline || Self.mustLeave($0, state)) }

    if awaited.isEmpty {
      self = .complete
    } else if !isPastDeadline || awaited.contains(where: { $0.kind == .volume && Self.canStillLeave($0, state) }) {
      self = .notYet
    } else {
      self = .incomplete
    }
  }

  private static func mustLeave(_ item: NodeData, _ state: StateReader) -> Bool {
    guard item.kind == .disk else { return true }
    guard let holder = state.allocation(item.id)?.value else { return false }
    return state.disks[DiskKey(holder)].map { state.isRequired($0.value) } ?? false
  }

  private static func canStillLeave(_ volume: NodeData, _ state: StateReader) -> Bool {
    // Without a problem, its move has not been tried yet.
    guard let move = volume.move else { return volume.problem.isEmpty }

    let areNodesReady = [move.source, move.target].allSatisfy { state.node($0)?.value.status == .ready }
    return move.phase != .undoing && areNodesReady
  }
}
