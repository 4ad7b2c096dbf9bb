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
    guard DiskPolicy(of: node) != nil else { return }

    let position = plan.nodes.firstIndex(of: node.id)
    let placedIndexes = Set(plan.placements.filter { $0.node == position }.map(\.nameIndex))

    for holder in state.allocations(onNode: node.id).map(\.value) where holder.keepsDisk {
      if holder.jobKey != JobKey(plan.namespace, plan.jobID) {
        taken += Int(holder.demand.disk)
      } else if placedIndexes.contains(Int(holder.nameIndex)) {
        inherited += Int(holder.demand.disk)
      }
    }

    if DiskPolicy.separateVolumeSpaceMB(of: node) == nil { taken += state.bookedVolumeMB(on: node) }
  }
}
