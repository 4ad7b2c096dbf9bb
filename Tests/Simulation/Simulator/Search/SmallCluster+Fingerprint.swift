import Codec
import Model
import Promises
import State

extension SmallCluster {
  /// The same for states that differ only in IDs, log indexes, past times, finished evaluations and the names of their nodes.
  /// The scheduler breaks ties by such details, so the search follows one way of breaking each tie.
  ///
  /// A new field that the scheduler decides by belongs here, or states that differ in it are merged.
  var fingerprint: Int {
    var hasher = Hasher()
    hasher.combine(submissions)
    hasher.combine(values)
    if let rollout = records?.rollout {
      hasher.combine([rollout.target, rollout.proven])
      hasher.combine([Int64(rollout.reached), timeLeft(until: rollout.progressBy), timeLeft(until: rollout.nextStepAt)])
      hasher.combine(rollout.values.map { "\($0.candidate.mark) \($0.status)" })
    }
    hasher.combine(instances(onNode: .none))
    for version in job?.versions ?? [] {
      hasher.combine(version.stable)
      hasher.combine(version.spec.value.taskGroups[0].tasks[0].env)
      hasher.combine(version.spec.value.taskGroups[0].count)
    }

    for deployment in state.reader.deployments(ofJob: Self.key).map(\.value).sorted(by: {
      $0.createIndex < $1.createIndex
    }) {
      hasher.combine(deployment.status)
      for group in deployment.taskGroups.values {
        hasher.combine([group.desiredTotal, group.placedAllocs, group.healthyAllocs, group.unhealthyAllocs])
        hasher.combine(group.awaitsPromotion)
        hasher.combine(deployment.isActive ? timeLeft(until: group.requireProgressBy) : 0)
      }
    }

    let open = state.reader.evaluations(ofJob: Self.key).map(\.value).filter(\.isOpen)
    hasher.combine(open.map { timeLeft(until: $0.waitUntil ?? now) }.sorted())

    hasher.combine(nodeFingerprints.sorted())
    return hasher.finalize()
  }

  /// In the order of `setup.nodes`.
  var nodeFingerprints: [Int] {
    let byNode = Dictionary(grouping: allocations, by: \.nodeID)
    return setup.nodes.map { fingerprint(ofNode: $0.id, with: byNode[$0.id] ?? []) }
  }

  private var records: JobRecords.Group? { job?.records?.groups.values.first }

  /// A service's instances have no node.
  private func instances(onNode id: Identifier) -> [Int] {
    (records?.instances.map(\.value.value) ?? []).filter { $0.place.node == id }.map { instance in
      var hasher = Hasher()
      hasher.combine([instance.place.index, instance.failures.count, instance.failedTries.count])
      hasher.combine([instance.place.isCanary, instance.isUnplaced, instance.isRetired, instance.ticket?.counts])
      hasher.combine([instance.standing.rawValue, instance.ticket?.cause.rawValue, instance.ticket?.phase.rawValue])
      hasher.combine(instance.goodVersion)
      hasher.combine([instance.retryAt, instance.ticket?.deadline ?? now].map(timeLeft))
      return hasher.finalize()
    }
  }

  private func timeLeft(until time: Timestamp) -> Int64 { time > now ? (time - now).count : 0 }

  private func fingerprint(ofNode id: Identifier, with allocations: [StoredAllocation]) -> Int {
    var hasher = Hasher()
    let node = state.reader.node(id)?.value
    hasher.combine(node?.status)
    hasher.combine(node?.schedulingEligibility)
    hasher.combine(node?.drainStrategy == nil)
    hasher.combine(audit.takenDown.contains { $0.node == id })
    hasher.combine(audit.fallen.contains { $0.node == id })
    hasher.combine(instances(onNode: id))

    for allocation in allocations {
      hasher.combine(allocation.nameIndex)
      hasher.combine(allocation.job.value.version)
      hasher.combine(allocation.clientStatus)
      hasher.combine(allocation.desiredDescription)
      hasher.combine(allocation.rescheduleTracker?.events.count)
      hasher.combine(allocation.condition.preparation)
      hasher.combine(allocation.taskStates[SimulatedProcess.mainTask]?.state)
      hasher.combine([rendered[allocation.id], allocation.condition.templates?.waiting.first?.mark])
      hasher.combine([allocation.condition.templates?.phase.rawValue, allocation.templateOrder?.verdict.rawValue])

      let isSick = allocation.condition.checks.first?.status == .critical
      let flags: [Bool?] = [
        allocation.deploymentStatus?.healthy, allocation.deploymentStatus?.canary, allocation.deploymentID.isNone,
        allocation.desiredTransition.migrate, allocation.desiredTransition.prepare,
        allocation.isStandby, allocation.awaitsPredecessor, allocation.nextAllocation.isNone,
        allocation.condition.unsettledTasks.isEmpty, isSick, isSick && allocation.modifyTime < now,
        sick.contains(allocation.id), allocation.hasRestartGrant, allocation.hasTemplateTurn,
      ]
      hasher.combine(flags)
    }
    return hasher.finalize()
  }
}
