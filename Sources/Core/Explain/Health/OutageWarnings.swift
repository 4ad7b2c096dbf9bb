import Codec
package import Model
import Scheduler
package import State

/// Where data belongs to an index, a lower count has to stop the highest indexes, even if a lower one is down.
extension Job {
  /// Returns the warnings about registering this version over the job's current one.
  package func outageWarnings(in state: StateReader) -> [String] {
    guard stop != true, let stored = state.job(JobKey(namespace ?? "default", id)) else { return [] }
    return taskGroups.compactMap { stored.warning(aboutScaling: $0.name, to: $0.count ?? 1, state) }
  }
}

extension StoredJob {
  /// Returns a warning if a lower count stops a healthy instance and keeps one that is not.
  package func warning(aboutScaling name: String, to count: Int, _ state: StateReader) -> String? {
    guard spec.value.type == .service, let group = spec.value.group(named: name),
      spec.value.hasDataForEachIndex(in: group),
      (1..<max(group.count ?? 1, 1)).contains(count)
    else { return nil }

    let healthy = state.allocations(ofJob: key).map(\.value).filter {
      $0.groupName == name && !$0.isTerminal && !$0.isStandby && $0.deploymentStatus?.canary != true
        && $0.passes(in: state)
    }
    let indexes = Set(healthy.map { Int($0.nameIndex) })
    guard indexes.contains(where: { $0 >= count }), let kept = (0..<count).first(where: { !indexes.contains($0) })
    else {
      return nil
    }

    return "group \"\(name)\" has data for each index, so a lower count stops a healthy instance and keeps "
      + "index \(kept), which is not healthy"
  }
}
