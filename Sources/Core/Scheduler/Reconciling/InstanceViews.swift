package import Codec
package import Model
package import Reconciler
package import State

// Answers about a job's instances for those who ask outside of an evaluation. Each reads a whole group.

extension StateReader {
  /// A follower has no records until all servers store them, and then sees what an adoption would make.
  func records(of job: StoredJob, in world: JobSurroundings) -> JobRecords {
    let latest = latestDeployment(ofJob: job.key)?.value
    return job.records ?? JobRecords(adopting: job, as: job.spec.value, under: latest, self, world)
  }

  func records(of group: String, in key: JobKey) -> JobRecords.Group? {
    guard let job = job(key), !job.isStopped else { return nil }
    return records(of: job, in: JobSurroundings(of: key, self, columns: nil, now: time)).groups[group]
  }

  func holders(of group: String, in key: JobKey) -> [StoredAllocation] {
    records(of: group, in: key)?.instances.compactMap { allocation($0.value.value.holder)?.value } ?? []
  }

  /// Nil if the job is stopped, or has no such group.
  /// - Parameter spec: the version to measure the group by; nil for its rollout's target.
  package func budget(of name: String, in key: JobKey, running spec: Shared<Job>? = nil, now: Timestamp? = nil)
    -> Budget?
  {
    guard let job = job(key), !job.isStopped else { return nil }
    let world = JobSurroundings(of: key, self, columns: nil, now: now ?? time)
    let groups = records(of: job, in: world).groups

    let renamed = groups[name] != nil ? nil : groups.first { $0.value.rollout.formerNames.contains(name) }?.key
    let own = groups[renamed ?? name] ?? JobRecords.Group()
    let target = spec ?? world.version(own.rollout.target) ?? job.spec
    guard let position = target.value.taskGroups.firstIndex(where: { $0.name == renamed ?? name }) else { return nil }

    let deployment = latestDeployment(ofJob: key).flatMap { $0.value.deploys(target.value) ? $0.value : nil }
    let goal = Goal(
      target.value.taskGroups[position], at: position, of: target, rollout: own.rollout, deployment: deployment,
      in: world)
    return Budget(of: own.instances, goal)
  }
}

extension StoredJob {
  /// Why groups cannot begin to leave their draining nodes.
  package func drainRefusals(_ state: StateReader) -> Waits {
    var waits = Waits()
    for group in spec.value.type == .service ? spec.value.taskGroups : [] {
      for hold in state.budget(of: group.name, in: key)?.drainRefusals ?? [] {
        waits.add(WaitReason(hold, under: nil), to: group.name)
      }
    }
    return waits
  }
}

/// Which allocations `job restart` may restart now, and why it may not go on with the others.
package struct RestartStep {
  package private(set) var batch: [Identifier] = []
  /// Of the first group that the budget holds up.
  package private(set) var refusal: (group: String, reason: WaitReason)?

  /// - Parameter wanted: those that are still to be restarted, in the order of preference. What is not the job's is left out.
  package init(of job: StoredJob, among wanted: [Identifier], size: Int, _ state: StateReader) {
    let asking = wanted.compactMap { state.allocation($0)?.value }.filter { $0.jobKey == job.key }

    // Batch work has no instances that serve.
    var budgets: [String: Budget] = [:]
    for name in Set(asking.map(\.groupName)) where job.spec.value.isLongRunning {
      budgets[name] = state.budget(of: name, in: job.key)
    }
    func isUp(_ allocation: StoredAllocation) -> Bool { budgets[allocation.groupName]?.mayServe(allocation) ?? true }

    // What has been granted before goes on first.
    let granted = asking.filter(\.hasRestartGrant)
    let others = asking.filter { !$0.hasRestartGrant }
    for allocation in granted + others.filter({ !isUp($0) }) + others.filter(isUp)
    where batch.count < size && !batch.contains(allocation.id) {
      let name = allocation.groupName
      if let budget = budgets[name], !budget.permits(restarting: allocation, limit: size) {
        if refusal == nil { refusal = (name, .disruptionBudget(unavailable: budget.unavailable)) }
        continue
      }

      budgets[name]?.charge(allocation)
      batch.append(allocation.id)
    }
  }
}

extension Deployment {
  /// Returns why groups cannot be promoted now. Whoever proposes a promotion must ask: applying it checks only the counters, so
  /// that old logs replay unchanged.
  /// - Parameter groups: empty for all.
  package func obstacleToPromotion(of groups: [String] = [], _ state: StateReader) -> StateError? {
    for name in groups.isEmpty ? taskGroups.keys.sorted() : groups {
      guard let group = taskGroups[name], group.awaitsPromotion else { continue }

      let healthy = group.placedCanaries.compactMap { state.allocation($0)?.value }.filter { $0.isStillHealthy(state) }
      let available = min(Set(healthy.map(Instance.Place.init(of:))).count, state.healthyCanaries(group))
      if available < group.desiredCanaries {
        return .canariesNotHealthy(group: name, healthy: available, desired: group.desiredCanaries)
      }
    }
    return nil
  }

  /// Whether all that it has placed is healthy, and the rest fits nowhere. A change of the count then cuts no trial short.
  package func lacksOnlyCapacity(_ state: StateReader) -> Bool {
    let isQueued = state.job(JobKey(namespace, jobID))?.queued.values.contains { $0 > 0 } == true
    return status == .running && isQueued && !isMultiregion
      && state.allocations(ofDeployment: id).allSatisfy { $0.value.isServerTerminal || $0.value.isStillHealthy(state) }
  }
}
