package import Codec
package import Model
package import State

/// The records of what has ended from which the scheduler still draws conclusions. Garbage collection spares them.
package struct Evidence {
  private let state: StateReader
  private let prerequisites: Set<JobKey>

  package init(in state: StateReader) {
    self.state = state
    prerequisites = DependencyGate.evidence(in: state)
  }

  /// A dependency is decided by the job and its allocations.
  package func includes(_ job: JobKey) -> Bool { prerequisites.contains(job) }

  /// The reconciler reads the allocations that the instances name.
  package func includes(_ allocation: StoredAllocation) -> Bool {
    guard let job = state.job(allocation.jobKey) else { return false }
    if !job.spec.value.isLongRunning { return isBatchResult(allocation, of: job) }
    if job.isStopped { return false }

    // A system job's next attempt runs on the same node or nowhere.
    if job.spec.value.type == .system, state.node(allocation.nodeID) == nil { return false }
    if allocation.runs(job.spec.value), DeviceFaults.wasExcused(allocation) { return true }

    // Until its adoption, any allocation that has ended by itself may be the last of its instance.
    guard let records = job.records else { return !allocation.isServerTerminal && allocation.nextAllocation.isNone }
    if mayHaveChangedData(allocation, records) { return true }

    return records.places(of: allocation, in: job.spec.value).contains { group, place in
      records.groups[group]?.instances[place]?.value.allocations.contains(allocation.id) == true
    }
  }

  /// A failed version's last writer keeps its data from an older version, also after its instance was scaled away.
  private func mayHaveChangedData(_ allocation: StoredAllocation, _ records: JobRecords) -> Bool {
    guard allocation.nextAllocation.isNone, !allocation.isStandby, allocation.group?.writesLastingData == true,
      let proven = records.groups[allocation.groupName]?.rollout.proven, allocation.version > proven
    else { return false }
    return state.latestDeployment(ofJob: allocation.jobKey)?.value.status == .failed
  }

  /// The evaluations of a batch job's current version say that the job has been scheduled.
  package func includes(_ evaluation: Evaluation) -> Bool {
    guard let job = state.job(JobKey(evaluation.namespace, evaluation.jobID)) else { return false }
    // Nodes come and go for as long as the job lives.
    if evaluation.triggeredBy == .nodeUpdate { return false }

    return hasBatchResults(job) && evaluation.modifyIndex >= job.spec.value.jobModifyIndex ?? 0
  }

  private func hasBatchResults(_ job: StoredJob) -> Bool {
    if job.spec.value.isLongRunning { return false }

    // A stop does not undo a success, so a job that is kept beyond its time keeps the allocations that prove it.
    let isKept: Bool = includes(job.key) || job.spec.value.isRowOfSweep || job.versions.contains { $0.tag != nil }
    return !job.isStopped || isKept
  }

  /// Finished allocations say that the work is done. A new version does all the work again, unless it only stops the job or
  /// scales the group to 0.
  private func isBatchResult(_ allocation: StoredAllocation, of job: StoredJob) -> Bool {
    guard hasBatchResults(job) else { return false }
    if let preceding = precedingVersion(of: job), allocation.runs(preceding) { return true }

    for version in job.versions.lazy.map(\.spec.value) {
      if allocation.runs(version) { return true }
      if version.stop != true, version.group(named: allocation.groupName)?.count != 0 { return false }
    }
    return false
  }

  /// The version that is still scheduled while the current version waits for a dependency, or for its region's turn.
  private func precedingVersion(of job: StoredJob) -> Job? {
    let number: UInt64? =
      job.isHeldByDependency
      ? job.dependencies?.value.precedingVersion : state.currentDeployment(ofJob: job.key)?.precedingVersion
    return number.flatMap { job.version($0)?.spec.value }
  }

  /// The latest one holds its version back, or lets it go on.
  package func includes(_ deployment: Deployment) -> Bool {
    let key: JobKey = .init(deployment.namespace, deployment.jobID)
    return state.job(key)?.isStopped == false && state.latestDeployment(ofJob: key)?.value.id == deployment.id
  }

  /// Without the node, the work that it has done for a distinct value would be done again on another.
  /// - Parameter going: the jobs that are collected in the same round.
  package func includes(node: Identifier, without going: Set<JobKey>) -> Bool {
    state.allocations(onNode: node).lazy.map(\.value).contains {
      !going.contains($0.jobKey) && $0.marksDistinctValue(state)
    }
  }
}
