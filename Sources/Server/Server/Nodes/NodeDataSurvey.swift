public import Codec
public import Model
internal import Scheduler
internal import State

extension ConnectedClients {
  /// The data that the servers have recorded on a node, with the sizes and further copies that only nodes know.
  public func data(onNode node: Identifier) async -> [NodeData] {
    let copies = await copies(on: node, measuring: true)
    var items = reader.data(onNode: node)

    let recorded = Set(items.map(\.id))
    items += copies.filter { $0.isWhole && !recorded.contains($0.id) }.compactMap(Self.unrecorded)

    // A restore can make the servers forget a move, whose target then keeps what has arrived.
    for copy in copies where copy.condition == .partial && copy.volume != nil && !recorded.contains(copy.id) {
      guard var item = Self.unrecorded(copy) else { continue }
      item.role = .spare
      items.append(item)
    }

    let copiesByID = Dictionary(copies.map { ($0.id, $0) }) { first, _ in first }
    for index in items.indices {
      guard let copy = copiesByID[items[index].id] else { continue }
      items[index].usedBytes = copy.usedBytes
      if !copy.problem.isEmpty { items[index].problem = copy.problem }
      if items[index].namespace.isEmpty { items[index].namespace = copy.volume?.namespace ?? "" }
    }

    for (index, bytes) in await copiedBytes(of: items, leaving: node) { items[index].copiedBytes = bytes }
    return items
  }

  /// What has arrived of each moving volume, by its index. The targets are asked together, so that their delays do not add up.
  private func copiedBytes(of items: [NodeData], leaving node: Identifier) async -> [Int: Int64] {
    await withTaskGroup(of: (index: Int, copy: DataCopy).self) { group in
      for (index, item) in items.enumerated() {
        guard let move = item.move, move.source == node, move.phase == .copying else { continue }
        group.addTask { (index, await self.copy(item.id, on: move.target, measuring: true)) }
      }

      var bytes: [Int: Int64] = [:]
      for await answer in group { bytes[answer.index] = answer.copy.usedBytes }
      return bytes
    }
  }

  private static func unrecorded(_ copy: DataCopy) -> NodeData? {
    var item =
      copy.volume.map { NodeData(.volume, copy.id, name: $0.name, namespace: $0.namespace) }
      ?? copy.disk.map { NodeData(.disk, copy.id, name: $0.instanceName, namespace: $0.namespace) }
    item?.role = .unrecorded
    return item
  }
}
