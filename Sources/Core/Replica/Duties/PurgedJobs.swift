internal import Codec
internal import Model
internal import State

/// Removes the allocations and deployments of purged jobs as soon as they have ended.
///
/// An allocation is not removed with its job: until its client reports that it has stopped, it holds ports and resources
/// that must not be offered to another.
struct PurgedJobs {
  private var allocations: Set<Identifier> = []
  private var deployments: Set<Identifier> = []

  /// Whether there is nothing to remove.
  var isQuiet: Bool { allocations.isEmpty && deployments.isEmpty }

  /// Finds what an earlier leader left.
  mutating func begin(_ state: StateReader) {
    self = PurgedJobs()
    for (_, allocation) in state.allocations { note(allocation.value, state) }
    for (_, deployment) in state.deployments { note(deployment.value, state) }
  }

  /// Learns of one changed record.
  mutating func note(_ change: Changes.Change, _ state: StateReader) {
    switch change {
    case .jobRemoved(let key):
      for allocation in state.allocations(ofJob: key) { note(allocation.value, state) }
      for deployment in state.deployments(ofJob: key) { note(deployment.value, state) }
    case .allocation(let allocation): note(allocation.value, state)
    case .deployment(let deployment): note(deployment.value, state)
    case .allocationRemoved(let allocation): allocations.remove(allocation.value.id)
    case .deploymentRemoved(let id): deployments.remove(id)
    default: break
    }
  }

  /// The entry that removes what has ended; nil when nothing has.
  mutating func next() -> Reaping? {
    if isQuiet { return nil }
    var reaping = Reaping()
    reaping.allocations = allocations.sorted()
    reaping.deployments = deployments.sorted()
    self = PurgedJobs()
    return reaping
  }

  private mutating func note(_ allocation: StoredAllocation, _ state: StateReader) {
    guard allocation.isClientTerminal,
      Self.isPurged(allocation.jobKey, createIndex: allocation.job.value.createIndex ?? 0, state)
    else { return }
    allocations.insert(allocation.id)
  }

  private mutating func note(_ deployment: Deployment, _ state: StateReader) {
    guard !deployment.isActive,
      Self.isPurged(JobKey(deployment.namespace, deployment.jobID), createIndex: deployment.jobCreateIndex, state)
    else { return }
    deployments.insert(deployment.id)
  }

  /// The job is gone, or another one has been registered under its id since.
  private static func isPurged(_ key: JobKey, createIndex: UInt64, _ state: StateReader) -> Bool {
    state.job(key)?.spec.value.createIndex != createIndex
  }
}
