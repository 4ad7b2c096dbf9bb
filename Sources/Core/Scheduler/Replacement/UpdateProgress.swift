import Codec
package import Model
package import State

/// What the counters of a service's deployment do not tell.
extension Deployment {
  /// Whether an earlier version still runs in one of its groups. The counters can be complete before that has ended, because they
  /// include a disconnected allocation beside its second copy.
  package func hasOutdatedAllocation(in groups: [String], _ state: StateReader) -> Bool {
    state.allocations(ofJob: JobKey(namespace, jobID)).lazy.map(\.value).contains {
      !$0.isTerminal && $0.job.value.version != jobVersion && groups.contains($0.groupName)
    }
  }

  /// Whether an update has replaced all that ran of a group, and lacks only instances that fit nowhere. Its version is not to
  /// blame for those, so it waits for them without a deadline.
  package func lacksOnlyCapacity(in name: String, _ state: StateReader) -> Bool {
    guard let group = taskGroups[name], !group.awaitsPromotion,
      state.job(JobKey(namespace, jobID))?.queued[name] ?? 0 > 0, !hasOutdatedAllocation(in: [name], state)
    else { return false }

    let own: [StoredAllocation] = state.allocations(ofDeployment: id).map(\.value).filter { $0.groupName == name }
    let hasReplaced: Bool = own.contains { new in
      new.createIndex >= createIndex && !new.previousAllocation.isNone
        && state.allocation(new.previousAllocation)?.value.job.value.version != jobVersion
    }
    let live: [StoredAllocation] = own.filter { !$0.isTerminal }
    let hasFailed: Bool = own.contains { $0.clientStatus == .failed && $0.nextAllocation.isNone }
    return hasReplaced && !hasFailed && !live.isEmpty && live.allSatisfy { $0.deploymentStatus?.healthy == true }
  }
}
