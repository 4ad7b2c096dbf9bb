import Codec
import Model
import State

extension PlanResult {
  /// The instances that it moves away from a disk that is only `sticky`.
  func stickyDiskWarnings(of job: Job, _ state: StateReader) -> [String] {
    placements.compactMap { placement in
      guard !placement.canary, let old = state.allocation(placement.previous)?.value,
        old.nodeID != nodes[placement.node],
        old.group?.ephemeralDisk?.keepsData == true, let disk = job.group(named: old.groupName)?.ephemeralDisk,
        disk.keepsData, disk.migrate != true
      else { return nil }

      return "\(old.name) leaves node \"\(old.nodeName)\" and starts with an empty disk; "
        + "set migrate = true in ephemeral_disk to take the data along"
    }
  }
}
