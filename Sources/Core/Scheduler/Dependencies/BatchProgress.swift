package import Codec
package import Model
package import State

/// How much of a group's batch work is done. It counts instances, because several allocations may have run the same one.
package struct BatchProgress {
  private struct Instance: Hashable {
    let index: UInt32
    /// None unless the job runs on every node.
    let node: Identifier

    init(_ allocation: StoredAllocation) {
      index = allocation.nameIndex
      node = allocation.job.value.runsOnEveryNode ? allocation.nodeID : .none
    }
  }

  /// The number of instances that have succeeded.
  package let succeeded: Int
  /// The newest allocation of each other instance that was ever placed, the oldest first.
  package let unfinished: [StoredAllocation]

  /// - Parameter allocations: of one group. Those of another version than `job` are passed over.
  package init(of job: Job, _ allocations: [Shared<StoredAllocation>]) {
    var done: Set<Instance> = []
    var newest: [Instance: Shared<StoredAllocation>] = [:]
    for allocation in allocations where allocation.value.runs(job) {
      // The next attempt of a gang does the work of all members again.
      if job.gang == true, !allocation.value.nextAllocation.isNone { continue }

      // Under `distinct_property`, another node has taken its work over.
      if job.runsOnEveryNode, !allocation.value.nextAllocation.isNone, !allocation.value.hasSucceeded { continue }

      let instance: Instance = .init(allocation.value)
      if allocation.value.hasSucceeded {
        done.insert(instance)
      } else if allocation.value.createIndex >= newest[instance]?.value.createIndex ?? 0 {
        newest[instance] = allocation
      }
    }

    for instance in done { newest[instance] = nil }
    succeeded = done.count
    unfinished = newest.values.map(\.value).sorted { ($0.createIndex, $0.id) < ($1.createIndex, $1.id) }
  }
}
