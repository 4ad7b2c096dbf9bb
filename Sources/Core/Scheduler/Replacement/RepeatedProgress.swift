package import Codec
package import Model
package import State

extension Deployment {
  /// Whether a group escapes its progress deadline only because instances that were healthy before get healthy again. Either they
  /// keep crashing soon after their verdict, or they keep being preempted while another instance has only ever failed.
  package func onlyRepeatsProgress(in name: String, resumedAt: Timestamp?, _ state: StateReader) -> Bool {
    // The counters drop a healthy allocation when it ends. An update without losses must not read all of them at every step.
    let counted = taskGroups.values.reduce(0) { $0 + $1.placedAllocs + $1.preparingAllocs }
    let hasLosses = state.allocationsByDeployment[id]?.count ?? 0 > counted
    guard let group = taskGroups[name], group.unhealthyAllocs > 0 || hasLosses else { return false }

    let judged: [StoredAllocation] = state.allocations(ofDeployment: id).map(\.value).filter {
      $0.groupName == name && $0.deploymentStatus?.healthy != nil
    }
    let healthy: [StoredAllocation] = judged.filter { $0.deploymentStatus?.healthy == true }

    let tries: [Timestamp] = Self.firstPlacements(judged)
    let successes: [Timestamp] = Self.firstPlacements(healthy)
    guard let latest = healthy.map(\.createTime).max() else { return false }

    // The last new instance had one deadline to get healthy, and the next one has had another.
    let progress: Timestamp = (tries + successes).reduce(resumedAt ?? .zeroValue, max)
    guard latest > progress + group.progressDeadline + group.progressDeadline else { return false }

    let keepsCrashing = healthy.contains {
      $0.clientStatus == .failed && $0.createTime > progress + group.progressDeadline
        && $0.failureTime - $0.createTime < group.progressDeadline
    }
    return keepsCrashing || successes.count < tries.count
  }

  /// One for each instance.
  private static func firstPlacements(_ allocations: [StoredAllocation]) -> [Timestamp] {
    Dictionary(grouping: allocations, by: Instance.init).values.compactMap { $0.map(\.createTime).min() }
  }
}
