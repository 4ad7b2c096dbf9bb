package import Codec
package import Model
package import State

extension Deployment {
  /// Whether a group escapes its progress deadline only because instances that were healthy before get healthy again, as when a
  /// periodic job keeps preempting them, while another instance has only ever failed.
  package func onlyRepeatsProgress(in name: String, resumedAt: Timestamp?, _ state: StateReader) -> Bool {
    guard let group = taskGroups[name], group.unhealthyAllocs > 0 else { return false }

    let judged: [StoredAllocation] = state.allocations(ofDeployment: id).map(\.value).filter {
      $0.groupName == name && $0.deploymentStatus?.healthy != nil
    }
    let healthy: [StoredAllocation] = judged.filter { $0.deploymentStatus?.healthy == true }

    let tries: [Timestamp] = Self.firstPlacements(judged)
    let successes: [Timestamp] = Self.firstPlacements(healthy)
    guard successes.count < tries.count, let latest = healthy.map(\.createTime).max() else { return false }

    // The last new instance had one deadline to get healthy, and the next one has had another.
    let progress: Timestamp = (tries + successes).reduce(resumedAt ?? .zeroValue, max)
    return latest > progress + group.progressDeadline + group.progressDeadline
  }

  /// One for each instance.
  private static func firstPlacements(_ allocations: [StoredAllocation]) -> [Timestamp] {
    Dictionary(grouping: allocations, by: Instance.init).values.compactMap { $0.map(\.createTime).min() }
  }
}
