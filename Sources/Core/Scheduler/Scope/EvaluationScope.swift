import Codec
import Model
import State

/// The part of a job that an evaluation has to look at.
///
/// A rolling update and a queued batch job are evaluated about once for each instance. If every evaluation read all instances, the
/// cost would grow with the square of the count. But nearly all instances are *steady*: they run undisturbed, or have done their
/// work. The scheduler only has to count those.
///
/// For example, an update of 1,000 instances with `max_parallel = 1` has reached index 500. The scope has the allocations of that
/// index and of the next two. It says that 997 others are available, and on which nodes.
///
/// A scope never changes a plan. `Scheduler.schedule` asserts that by scheduling small jobs both ways.
struct EvaluationScope: Sendable {
  struct Group: Sendable {
    /// How many steady instances are left out. In a service, each of them is available.
    var omitted: Int = 0
    /// How many of the omitted instances run on each node.
    var omittedByNode: [Identifier: Int] = [:]
    /// The indexes below `firstUnusedIndex` that are not steady, ascending.
    var unsteadyIndexes: [Int] = []
    /// No allocation has this index or a higher one.
    var firstUnusedIndex: Int = 0
  }

  /// All allocations of the instances that are not omitted, by id.
  var allocations: [Shared<StoredAllocation>] = []
  var groups: [String: Group] = [:]
}

extension StoredJob {
  /// Whether the job is evaluated again and again, and its steady instances have no say beyond their number and their nodes.
  func isEvaluatedInParts(_ state: StateReader) -> Bool {
    let job = spec.value
    guard !isStopped, state.allocationsByJob[key] != nil else { return false }

    if job.type == .batch { return queued.values.contains { $0 > 0 } && job.hasIndependentInstances }
    guard job.type == .service, let deployment = state.currentDeployment(ofJob: key) else { return false }

    // A rollout without its record reads all instances.
    let hasRecords = job.version == 0 || job.taskGroups.allSatisfy { rollouts[$0.name]?.candidate == job.version }
    let isRolling = deployment.status == .running && !deployment.taskGroups.values.contains(where: \.awaitsPromotion)
    return isRolling && hasRecords && job.hasIndependentInstances
  }
}

extension Job {
  /// False if the job has a feature that decides about one instance by reading the allocations of the others.
  fileprivate var hasIndependentInstances: Bool {
    let startsAsAWhole = isAllAtOnce || hasDependencies || multiregion != nil
    let hasVolumes = taskGroups.contains { !$0.volumes.isEmpty }
    let resizes = taskGroups.contains { $0.tasks.contains { $0.resources?.resizesInPlace == true } }
    return !startsAsAWhole && !hasVolumes && !resizes && !hasDistinctRules && !usesCheckpoints
  }
}
