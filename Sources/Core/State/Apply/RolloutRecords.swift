// Keeps what a rollout has to remember for longer than an allocation does: the version with which each instance was last
// available, and the decisions about template values. An update in place overwrites an allocation's version, the next order
// overwrites its last one, and garbage collection removes both.
//
// The records follow from entries of every format, and no other part of `apply` reads them.
//
// The API does not show these records, so their job gets no event.

import Codec
import Model

extension State {
  // MARK: Instances

  /// Updates an instance's record when its allocation ends, gets another version, or changes after it was found unhealthy.
  /// - Parameter allocation: as it was before that change.
  mutating func recordInstance(leftBy allocation: StoredAllocation, because reason: StopReason?) {
    guard allocation.job.value.isLongRunning, var job = currentJob(of: allocation), !job.isStopped else { return }
    let instance = Instance(allocation)

    if reason == .countReduced || reason == .groupRemoved {
      job.lastAvailableVersions.remove(instance)
    } else {
      // No instance goes back beyond a stable version or a `job stop`. An older copy may end after its replacement.
      let version = allocation.job.value.version ?? 0
      let floor = job.versions.first { $0.stable || $0.spec.value.stop == true }?.spec.value.version
      let isNewest = version >= max(floor ?? 0, job.lastAvailableVersions[instance] ?? 0)
      let hasNode = instance.node.isNone || reader.nodes[instance.node] != nil

      // Without a verdict, a task in a crash loop would pass.
      let wasJudgedHealthy = allocation.hasPassedTrial && allocation.deploymentStatus?.healthy == true

      // A verdict is final, also for a slow start. Every report of a check or a task would have changed the record.
      var hasServedAfterAll: Bool {
        let condition = allocation.condition
        let tasks = allocation.taskStates
        guard allocation.clientStatus == .running, allocation.deploymentStatus?.healthy == false,
          allocation.deploymentStatus?.canary != true, let group = allocation.group, let update = group.update
        else { return false }

        let runs = group.tasks.allSatisfy { $0.lifecycle != nil || tasks[$0.name]?.state == .running }
        let hasReportedChecks = !condition.checks.isEmpty || group.allServices.allSatisfy(\.checks.isEmpty)
        let passes = hasReportedChecks && condition.checks.allSatisfy { $0.status == .passing || $0.isReadiness }
        return runs && passes && condition.unsettledTasks.isEmpty && update.healthCheck != "manual"
          && reader.time - allocation.modifyTime >= update.minHealthyTime ?? .zero
      }

      guard wasJudgedHealthy || hasServedAfterAll, isNewest, hasNode else { return }
      job.lastAvailableVersions.set(instance, version)
    }
    reader.jobs.set(job.key, job)
  }

  /// After a successful deployment, the proven version is the answer for every instance.
  mutating func forgetInstances(of key: JobKey) {
    guard var job = reader.jobs[key], !job.lastAvailableVersions.isEmpty else { return }
    job.lastAvailableVersions = OrderedTable()
    reader.jobs.set(key, job)
  }

  mutating func forgetInstances(onNode node: Identifier) {
    let first = Instance(group: "", index: 0, node: node)

    for (key, _) in reader.jobsOnEveryNode {
      guard var job = reader.jobs[key], !job.lastAvailableVersions.isEmpty else { continue }
      for (instance, _) in job.lastAvailableVersions.from(first).prefix(while: { $0.key.node == node }) {
        job.lastAvailableVersions.remove(instance)
      }
      reader.jobs.set(key, job)
    }
  }

  // MARK: Template values

  /// - Parameter orders: the oldest first. Their allocations have them already.
  mutating func recordValueRollouts(_ orders: [TemplateOrder]) {
    var orderedGroups: [JobKey: Set<String>] = [:]

    for order in orders {
      guard let allocation = reader.allocations[order.allocation]?.value, var job = currentJob(of: allocation)
      else { continue }

      job.valueRollouts.record(order, inGroup: allocation.groupName)
      reader.jobs.set(job.key, job)
      orderedGroups[job.key, default: []].insert(allocation.groupName)
    }

    for (key, groups) in orderedGroups.sorted(by: { $0.key < $1.key }) { endValueRollouts(of: key, in: groups) }
  }

  /// Only orders end a record. So a halt outlasts the loss of all allocations that have held its value back.
  private mutating func endValueRollouts(of key: JobKey, in groups: Set<String>) {
    guard var job = reader.jobs[key], !job.valueRollouts.isEmpty else { return }
    let all = reader.allocations(ofJob: key)

    job.valueRollouts.removeAll { rollout in
      guard groups.contains(rollout.group) else { return false }
      let own = all.map(\.value).filter { $0.groupName == rollout.group }

      switch rollout.status {
      case .halted:
        let orders = own.filter { !$0.isTerminal }.compactMap(\.templateOrder)
        return !orders.contains { $0.verdict == .halt && $0.changes.has(rollout.candidate) }
      case .resumed:
        return !own.contains { $0.condition.templates?.failed.has(rollout.candidate) == true }
      case .promoted:
        return !own.contains { $0.templateOrder?.changes.has(rollout.candidate) == true }
          && !own.contains { $0.condition.templates?.failed.has(rollout.candidate) == true }
      }
    }
    reader.jobs.set(key, job)
  }

  /// Nil if the allocation's job was purged, also if another has its name now.
  private func currentJob(of allocation: StoredAllocation) -> StoredJob? {
    reader.jobs[allocation.jobKey].flatMap { $0.spec.value.createIndex == allocation.job.value.createIndex ? $0 : nil }
  }
}

extension StoredJob {
  /// Drops the records that a new version has no use for. A job that was stopped starts afresh.
  mutating func trimRolloutRecords() {
    let job = spec.value

    if isStopped { lastAvailableVersions = OrderedTable() }
    valueRollouts.removeAll { job.group(named: $0.group) == nil || job.stop == true && $0.status == .halted }
  }
}
