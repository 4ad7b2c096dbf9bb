import Codec
import Model
import Scheduler
import State

extension StoredAllocation {
  /// Nil unless it is placed, and waits for a `required` disk that cannot be reached. The scheduler has no part in that wait.
  func diskWait(_ state: StateReader) -> String? {
    guard !isTerminal, diskOrder?.loss != nil, let problem = AllocationHealth(self, state).problem,
      case .lacksDisk = problem
    else { return nil }
    return sentence(for: problem)
  }
}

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
