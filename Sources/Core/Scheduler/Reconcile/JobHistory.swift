import Codec
import Model
import State

/// What the reconcilers need to know of a job beyond its allocations. As a value, each copy would retain every table of the state.
final class JobHistory {
  let state: StateReader
  private let key: JobKey

  init(of key: JobKey, _ state: StateReader) {
    self.key = key
    self.state = state
  }

  /// The version that keeps a group's count while `job` waits for promotion, or after its deployment has failed: the newest that
  /// has proven itself. A version that never got beyond its canaries is none.
  /// - Parameter allocations: the group's.
  func promotedVersion(before job: Job, _ allocations: [Shared<StoredAllocation>]) -> Shared<Job>? {
    func number(_ version: Shared<Job>) -> UInt64 { version.value.version ?? 0 }
    func newest(_ versions: [Shared<Job>]) -> Shared<Job>? {
      versions.filter { $0.value.createIndex == job.createIndex && number($0) < job.version ?? 0 }
        .max { number($0) < number($1) }
    }

    // What ran before the job was stopped does not come back.
    let stored: StoredJob? = state.job(key)
    let lastStop: UInt64? = stored?.lastStoppedVersion
    let recorded: [Shared<Job>] = (stored?.provenVersions ?? []).map(\.spec).filter { version in
      lastStop.map { $0 < number(version) } ?? true
    }

    // A version that needed no deployment, or whose deployment was cut short, is known by its allocations alone.
    let regular: [StoredAllocation] = allocations.map(\.value).filter { $0.deploymentStatus?.canary != true }
    let healthy: [StoredAllocation] = regular.filter {
      $0.deploymentStatus?.healthy == true && state.deployment($0.deploymentID)?.value.status != .failed
    }
    return newest(recorded + healthy.map(\.job)) ?? newest(regular.filter { !$0.isTerminal }.map(\.job))
  }
}

extension StoredJob {
  var lastStoppedVersion: UInt64? { versions.first { $0.spec.value.stop == true }?.spec.value.version }
}
