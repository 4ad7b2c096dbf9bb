import Codec
package import Model
package import State

/// Rule 2: success is counted from the instances that are available now. A deployment's counters, as in Nomad, only say how many
/// allocations have once been healthy.
extension Deployment {
  /// Whether the counters say that only the deployment's end or its promotion is left.
  package var hasCountedEnough: Bool {
    let unpromoted = taskGroups.values.filter(\.awaitsPromotion)
    guard unpromoted.isEmpty else { return unpromoted.allSatisfy { $0.healthyAllocs >= $0.desiredCanaries } }
    return taskGroups.values.allSatisfy { $0.healthyAllocs >= $0.desiredTotal }
  }

  /// Whether instances that the counters rely on are not available now.
  package func hasRelapsed(_ state: StateReader) -> Bool {
    guard hasCountedEnough else { return false }
    if taskGroups.values.contains(where: \.awaitsPromotion) { return obstacleToPromotion(state) != nil }

    let available = availableInstances(state)
    return taskGroups.contains { name, group in available[name, default: 0] < group.desiredTotal }
  }

  /// Returns why groups cannot be promoted now. Whoever proposes a promotion must ask: applying it checks only the counters, so
  /// that old logs replay unchanged.
  /// - Parameter groups: empty for all.
  package func obstacleToPromotion(of groups: [String] = [], _ state: StateReader) -> StateError? {
    for name in groups.isEmpty ? taskGroups.keys.sorted() : groups {
      guard let group = taskGroups[name], group.awaitsPromotion else { continue }

      // A promotion stops the old allocation of a canary's instance, so a canary that has been told to restart does not count.
      // A single instance has no budget to keep, and its turn lasts for as long as new values keep coming.
      let placed = group.placedCanaries.compactMap { state.allocation($0)?.value }
      let canaries = placed.filter { !$0.hasTemplateTurn || group.desiredTotal == 1 }

      let available = min(Self.availableInstances(among: canaries, state), state.healthyCanaries(group))
      if available < group.desiredCanaries {
        return .canariesNotHealthy(group: name, healthy: available, desired: group.desiredCanaries)
      }
    }
    return nil
  }

  /// Counts each instance once, by group.
  /// - Parameter stopped: the allocations that a plan in the making stops.
  func availableInstances(besides stopped: Set<Identifier> = [], _ state: StateReader) -> [String: Int] {
    let staying = state.allocations(ofDeployment: id).map(\.value).filter { !stopped.contains($0.id) }
    return Dictionary(grouping: staying, by: \.groupName)
      .mapValues { Self.availableInstances(among: $0, state) }
  }

  private static func availableInstances(among allocations: [StoredAllocation], _ state: StateReader) -> Int {
    Set(allocations.filter { $0.isStillHealthy(state) }.map(Instance.init)).count
  }

  /// Whether an allocation is unhealthy that nothing will replace. Rule 4: one whose instance was down before says nothing about
  /// the version, so the others are still updated, and the progress deadline ends the deployment.
  package func hasFinalFailure(_ state: StateReader) -> Bool {
    let rollouts = state.job(JobKey(namespace, jobID))?.rollouts.filter { $0.value.candidate == jobVersion } ?? [:]

    return state.allocations(ofDeployment: id).lazy.map(\.value).contains {
      guard $0.deploymentStatus?.healthy == false, !$0.isStandby, !$0.mayBeTriedAgain else { return false }

      let count = taskGroups[$0.groupName]?.desiredTotal ?? 0
      return $0.isCanary || rollouts[$0.groupName]?.ignoresFailure(ofIndex: Int($0.nameIndex), count: count) != true
    }
  }

  /// Whether the only instances that are not available were down before the deployment began.
  package func lacksOnlyDownInstances(_ state: StateReader) -> Bool {
    let rollouts = state.job(JobKey(namespace, jobID))?.rollouts.filter { $0.value.candidate == jobVersion } ?? [:]
    guard rollouts.values.contains(where: { !$0.downIndexes.isEmpty }) else { return false }

    let wanted = state.allocations(ofDeployment: id).map(\.value).filter { !$0.isServerTerminal }
    return taskGroups.allSatisfy { name, group in
      let down = rollouts[name]?.downIndexes ?? []
      let others = wanted.filter { $0.groupName == name && !down.contains(Int($0.nameIndex)) }

      // A lower count may have removed instances that were down, so the sum alone would hide a new failure.
      let available = Self.availableInstances(among: others, state)
      return available == Set(others.map(\.nameIndex)).count && available + down.count >= group.desiredTotal
    }
  }

  /// Whether all that it has placed is healthy, and the rest fits nowhere. A change of the count then cuts no trial short.
  package func lacksOnlyCapacity(_ state: StateReader) -> Bool {
    let isQueued = state.job(JobKey(namespace, jobID))?.queued.values.contains { $0 > 0 } == true
    return status == .running && isQueued && !isMultiregion
      && state.allocations(ofDeployment: id).allSatisfy { $0.value.isServerTerminal || $0.value.isStillHealthy(state) }
  }

  /// Whether an update has replaced all that ran of a group, and lacks only instances that fit nowhere. Its version is not to
  /// blame for those, so it waits for them without a deadline.
  package func hasUpdatedAllThatFits(in name: String, _ state: StateReader) -> Bool {
    guard let stored = state.job(JobKey(namespace, jobID)), stored.queued[name, default: 0] > 0,
      let group = stored.spec.value.group(named: name), taskGroups[name]?.awaitsPromotion == false
    else { return false }

    let job = stored.spec.value
    let all = state.allocations(ofJob: stored.key).filter { $0.value.groupName == name }
    let rollout = Rollout(of: group, in: job, among: all, state)
    let wanted = all.map(\.value).filter { !$0.isTerminal || $0.deploymentID == id && $0.isUnreplacedService }

    return wanted.allSatisfy { $0.runs(job) && $0.isStillHealthy(state) }
      && wanted.contains { !rollout.runsProvenTasks($0, state) }
  }
}

extension StoredAllocation {
  /// Whether it was found healthy, and no later report says otherwise.
  package func isStillHealthy(_ state: StateReader) -> Bool {
    guard deploymentStatus?.healthy == true, !isTerminal, !isStandby else { return false }

    switch AllocationHealth(self, state).problem {
    // A schedule may pause a task for days, and an operator's verdict can come before the node's first report.
    case .paused: return true
    case .notStarted where taskStates.isEmpty: return true
    // A task in a crash loop serves between its crashes.
    case .crashed: return false
    default:
      let usesChecks = group?.update?.healthCheck ?? "checks" == "checks"
      return Availability(of: self, ignoresChecks: !usesChecks, state).serves
    }
  }
}
