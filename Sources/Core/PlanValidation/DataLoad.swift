import Codec
import Model
import State

/// What data that belongs to no running allocation takes of a node's disk, in MB.
struct DataLoad {
  /// Incoming volumes, and the disks that other jobs keep. A job's own kept disks are there for its placements.
  private(set) var taken: Int = 0
  /// The kept disks that the plan's placements take over. They fit even on a node that has shrunk.
  private(set) var inherited: Int = 0

  init(on node: Node, for plan: PlanResult, _ state: StateReader) {
    guard let policy = DiskPolicy(of: node) else { return }

    let position = plan.nodes.firstIndex(of: node.id)
    let placedIndexes = Set(plan.placements.filter { $0.node == position }.map(\.nameIndex))

    for holder in state.allocations(onNode: node.id).map(\.value) where holder.keepsDisk {
      if holder.jobKey != JobKey(plan.namespace, plan.jobID) {
        taken += Int(holder.demand.disk)
      } else if placedIndexes.contains(Int(holder.nameIndex)) {
        inherited += Int(holder.demand.disk)
      }
    }

    guard DiskPolicy.separateVolumeSpaceMB(of: node) == nil else { return }
    let listed = Set(node.hostVolumes.values.map(\.id))
    for volume in state.incomingVolumes(of: node.id) where !listed.contains(volume.id.description) {
      taken += policy.spaceMB(of: volume)
    }
  }
}
