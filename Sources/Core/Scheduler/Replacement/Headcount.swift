import Codec
import Model
import State

/// The instances of a group that its disruption budget reckons with.
struct Headcount {
  /// The allocations that have not ended. An instance has two while they overlap.
  let live: [Shared<StoredAllocation>]
  /// How many instances the job asks for.
  let desired: Int
  /// How many of those are there or on their way. One that fits nowhere, or that a deployment does not let be placed, would
  /// hold up every stop for ever.
  let expected: Int
  /// A failed allocation whose instance is missing.
  let failed: Shared<StoredAllocation>?

  /// - Parameters:
  ///   - all: the group's allocations.
  ///   - starting: how many instances a plan in the making tries to place.
  init(of group: TaskGroup, in job: Job, _ all: [Shared<StoredAllocation>], starting: Int, _ state: StateReader) {
    let own: [Shared<StoredAllocation>] = all.filter {
      !$0.value.isTerminal && !$0.value.isStandby && $0.value.job.value.createIndex == job.createIndex
    }

    if job.runsOnEveryNode {
      // It can do nothing about a node that is gone or bad.
      let badNodes: BadNodes = .init(of: job, among: all, state)
      live = own.filter {
        [.heard, .silent].contains($0.value.contact(in: state)) && !badNodes.ids.contains($0.value.nodeID)
      }
      desired = Set(live.map { Instance($0.value) }).count + max(starting, badNodes.victims.count)
      expected = desired
      failed = badNodes.victims.first
      return
    }

    // A canary runs beside the count.
    live = own.filter { $0.value.deploymentStatus?.canary != true }
    let present: Set<Instance> = Set(live.map { Instance($0.value) })

    // A count that was raised together with a version that has not started is not wanted yet.
    desired = min(group.count ?? 1, live.map { $0.value.group?.count ?? 1 }.max() ?? .max)

    let failures: [Shared<StoredAllocation>] = all.filter {
      $0.value.isUnreplacedService && !present.contains(Instance($0.value))
    }
    failed = failures.max { $0.value.createIndex < $1.value.createIndex }

    // What has failed with a version that is gone counts as a new instance, unless its `reschedule` delay still runs.
    let versions: Set<UInt64?> = Set(live.map(\.value.job.value.version) + [job.version])
    let delayed: Int = failures.count { state.evaluation($0.value.followupEvalID)?.value.status == .pending }
    let down: Int = max(failures.count { versions.contains($0.value.job.value.version) }, delayed)

    let queued: Int = state.job(JobKey(job.namespace ?? "default", job.id))?.queued[group.name] ?? 0
    let unplaceable: Int = max(min(queued, desired - present.count - delayed), 0)
    let coming: Int = down + max(starting, queued) - unplaceable
    expected = min(present.count + coming, desired - unplaceable)
  }
}

/// One index of a group, or its work on one node. Allocations come and go as it is replaced.
struct Instance: Hashable {
  private let group: String
  private let index: UInt32
  private let node: Identifier?

  init(_ allocation: StoredAllocation) {
    group = allocation.groupName
    index = allocation.nameIndex
    node = allocation.job.value.runsOnEveryNode ? allocation.nodeID : nil
  }

  /// Of a job that runs by count.
  init(group: String, index: Int) {
    self.group = group
    self.index = UInt32(clamping: index)
    node = nil
  }
}
