internal import Codec
internal import Model
internal import State

/// Removes the allocations and deployments of purged jobs as soon as they have ended, and purges the jobs of deleted namespaces.
///
/// An allocation is not removed with its job: until its client reports that it has stopped, it holds ports and resources
/// that must not be offered to another.
struct PurgedJobs {
  /// Keeps an entry small, however many jobs a namespace has dispatched.
  private static let mostJobsInEntry: Int = 1000

  /// The jobs that deleted namespaces have left, each with its last version's index. Whoever gets a namespace of the same
  /// name could read their specifications and logs.
  private var jobs: [(key: JobKey, index: UInt64?)] = []
  private var allocations: Set<Identifier> = []
  private var deployments: Set<Identifier> = []

  /// Whether there is nothing to remove.
  var isQuiet: Bool { jobs.isEmpty && allocations.isEmpty && deployments.isEmpty }

  /// Finds what an earlier leader left.
  mutating func begin(_ state: StateReader) {
    self = PurgedJobs()
    for (key, job) in state.jobs where state.namespace(key.namespace) == nil { note(orphan: job) }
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

  /// Learns that a namespace was deleted.
  mutating func note(deletedNamespace name: String, _ state: StateReader) {
    for job in state.jobs(inNamespace: name) { note(orphan: job) }
  }

  /// The entry that removes what has ended; nil when nothing has.
  mutating func next(_ state: StateReader) -> Reaping? {
    if isQuiet { return nil }
    var reaping = Reaping()
    reaping.allocations = allocations.sorted()
    reaping.deployments = deployments.sorted()
    allocations = []
    deployments = []

    while reaping.jobs.count < Self.mostJobsInEntry, let (key, index) = jobs.popLast() {
      // A new namespace of that name may have registered the job again since.
      guard let job = state.job(key), job.status == .dead, job.spec.value.jobModifyIndex == index else { continue }

      var name = JobName()
      name.namespace = key.namespace
      name.id = key.id
      reaping.jobs.append(name)
    }
    return reaping
  }

  private mutating func note(orphan job: StoredJob) { jobs.append((job.key, job.spec.value.jobModifyIndex)) }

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
