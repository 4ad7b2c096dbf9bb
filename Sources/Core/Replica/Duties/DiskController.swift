internal import Codec
internal import Model
internal import Scheduler
internal import State

/// Has the disks of a job decided anew whenever the job, its records, one of its allocations or one of their nodes has changed.
struct DiskController {
  /// The jobs that have disks, or had them in some version.
  private var watched: Set<JobKey> = []
  private var changed: OrderedTable<JobKey, Bool> = .init()

  var isQuiet: Bool { changed.isEmpty }

  mutating func begin(_ state: StateReader) {
    self = DiskController()

    for (key, job) in state.jobs { note(.job(key, job), state) }
    for (key, _) in state.disks { watched.insert(key.job) }
    for (_, allocation) in state.allocations where allocation.value.retainsDisk {
      watched.insert(allocation.value.jobKey)
    }
    for key in watched { changed.set(key, true) }
  }

  mutating func note(_ change: Changes.Change, _ state: StateReader) {
    switch change {
    case .job(let key, let job):
      if job.spec.value.taskGroups.contains(where: \.keepsData) { watched.insert(key) }
      note(key)

    case .jobRemoved(let key):
      note(key)

    case .allocation(let allocation), .allocationRemoved(let allocation):
      if allocation.value.retainsDisk { watched.insert(allocation.value.jobKey) }
      if !watched.isEmpty { note(allocation.value.jobKey) }

    case .deployment(let deployment):
      note(JobKey(deployment.value.namespace, deployment.value.jobID))

    case .node(let node), .nodeRemoved(let node):
      if watched.isEmpty { return }
      for allocation in state.allocations(onNode: node.value.id) { note(allocation.value.jobKey) }

    default: break
    }
  }

  mutating func note(_ key: JobKey) {
    guard watched.contains(key) else { return }
    changed.set(key, true)
  }

  /// The next entry that a job's disks need; nil if none of this step's jobs does. Unless it `isQuiet` then, more jobs wait.
  mutating func next(_ state: StateReader) -> LogEntry? {
    for _ in 0..<Duties.jobsPerStep {
      guard let key = changed.lowest?.key else { break }
      changed.remove(key)
      if state.job(key) == nil { watched.remove(key) }
      if let change = DiskChange(for: key, in: state) { return .diskChange(change) }
    }
    return nil
  }
}
