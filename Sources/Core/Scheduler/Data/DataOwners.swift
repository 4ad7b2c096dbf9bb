import Codec
import Model
import Reconciler
import State

/// An instance that is down keeps its place on the node that has its data.
///
/// Without an allocation there, that node looks the emptiest. A new instance would start on the owner's host volume, and under
/// `distinct_hosts` or with a static port it would lock the owner out for good.
extension SchedulingRun {
  /// Counts, by node, the instances of a service's group that can run nowhere else and have no allocation there.
  /// - Parameters:
  ///   - request: it yields to nobody if its own data ties it to a node.
  ///   - name: what the target calls the group.
  func absentOwners(before request: PlacementRequest, of group: TaskGroup, named name: String) -> [Identifier: Int] {
    guard let job = job?.value, job.type == .service, job.hasDataForEachIndex(in: group),
      pinningDisk(for: request, of: group) == nil,
      state.bindingClaims(of: key, group: group, index: request.nameIndex).isEmpty
    else { return [:] }

    var homes: [Int: Identifier] = [:]
    for claim in state.bindingClaims(of: key, group: group) { homes[claim.allocIndex] = state.node(with: claim)?.id }
    for disk in state.disks(ofJob: key) where disk.group == group.name && disk.scope.isNone {
      if state.isRequired(disk), !disk.mayMigrate(to: group, state) { homes[disk.index] = disk.nodeID }
    }

    let count: Int = job.group(named: name)?.count ?? 1
    var owners: [Identifier: Int] = [:]
    for (index, node) in homes where index < count { owners[node, default: 0] += 1 }

    var absent: [Identifier: Int] = [:]
    for (node, number) in owners {
      let missing = number - (present.byGroup[name]?[node] ?? 0)
      if missing > 0 { absent[node] = missing }
    }
    return absent
  }

  /// Removes the nodes on which an absent owner needs the group's static ports.
  /// - Returns: those nodes, for the figures of the placement.
  func excludeByPorts(_ candidates: inout [Int32], of owners: [Identifier: Int], _ network: NetworkRequirement)
    -> [(slot: Int, reason: String)]
  {
    let hasOwnPort = network.ports.contains { $0.staticPort != nil && !$0.ignoresCollision }
    guard hasOwnPort, !owners.isEmpty else { return [] }

    let kept = candidates.filter { owners[columns.ids[Int($0)]] != nil }
    candidates.removeAll { kept.contains($0) }
    return kept.map { (Int($0), "static port is kept for an instance whose data is there") }
  }
}
