import Codec
package import Model
package import State

/// Rule 5: a standby that fails is placed again on another node, because the fault may be its node's.
extension DryRun {
  /// A mistyped image fails on every node, and must not be tried on all of them.
  fileprivate static let mostStandbysOfInstance: Int = 3

  /// Returns a failed standby that gets no further try, and so fails its deployment.
  package func lastFailedStandby(of deployment: Deployment) -> StoredAllocation? {
    let state = cluster.state.reader
    let standbys = state.allocations(ofDeployment: deployment.id).map(\.value).filter(\.isStandby)
    let failed = standbys.filter { $0.clientStatus == .failed }

    // The scheduler stops a failed standby as it places the next.
    return failed.filter { !$0.isServerTerminal }.first { standby in
      let tried = failed.filter { $0.previousAllocation == standby.previousAllocation }.map(\.nodeID)
      let mayRetry =
        tried.count < Self.mostStandbysOfInstance && deployment.taskGroups[standby.groupName]?.progressDeadline != .zero
      return !mayRetry || !fits(standby, besides: tried)
    }
  }

  private func fits(_ standby: StoredAllocation, besides tried: [Identifier]) -> Bool {
    let job = standby.job.value
    guard job.type == .service, let group = standby.group, !group.keepsData, !group.leavesDataBehind else {
      return false
    }

    // Only the scheduler knows all that a node needs. It avoids the nodes that were tried while another fits.
    var copy = self
    let evaluation = Evaluation(of: job, because: .allocFailure, random: &copy.random)
    let context = copy.queue.context(for: standby.jobKey, in: cluster)
    let result = Scheduler.schedule(evaluation, in: context, random: &copy.random)

    guard let next = result.plan.placements.first(where: { $0.previous == standby.previousAllocation }) else {
      // The budget may hold the next try back for now.
      return result.evaluation.failedTGAllocs[group.name] == nil
    }
    return !tried.contains(result.plan.nodes[next.node])
  }
}

extension StandbyList {
  /// Whether the last try should go to the old allocation's node. That node has prepared the group before, whereas all the
  /// nodes that the scores prefer may be new, and lack the same credentials.
  func owesTry(toNodeOf old: StoredAllocation, version: UInt64?) -> Bool {
    let tried = failures(before: old.id).map(\.value).filter { $0.version == version }.map(\.nodeID)
    return tried.count >= DryRun.mostStandbysOfInstance - 1 && !tried.contains(old.nodeID)
  }

  /// Returns the nodes that could not prepare this version of a group. Those that have failed for `old` itself come last.
  func failedNodes(before old: StoredAllocation, version: UInt64?) -> [Identifier] {
    let alike = ended.values.joined().map(\.value).filter {
      $0.clientStatus == .failed && $0.groupName == old.groupName && $0.version == version
    }
    let own = failures(before: old.id).sorted(by: NodePass.newestFirst).reversed()
    return Set(alike.map(\.nodeID)).sorted() + own.map(\.value.nodeID)
  }
}
