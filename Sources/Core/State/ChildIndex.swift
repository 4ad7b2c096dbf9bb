import Codec
public import Model

/// What is asked about the jobs launched from one parent, kept up to date so that no request has to visit them all.
struct ChildIndex: Sendable {
  var counts: JobChildrenSummary = JobChildrenSummary()
  /// The ids of dispatched jobs by their idempotency token.
  var byToken: OrderedTable<Name, String> = OrderedTable()

  var isEmpty: Bool { counts == JobChildrenSummary() && byToken.isEmpty }

  mutating func count(_ job: StoredJob, isPresent: Bool) {
    switch job.status {
    case JobStatus.pending: counts.pending += isPresent ? 1 : -1
    case JobStatus.running: counts.running += isPresent ? 1 : -1
    case JobStatus.dead: counts.dead += isPresent ? 1 : -1
    default: break
    }
    guard let token = job.spec.value.dispatchIdempotencyToken, !token.isEmpty else { return }
    if isPresent {
      byToken.set(Name(token), job.key.id)
    } else if byToken[Name(token)] == job.key.id {
      byToken.remove(Name(token))
    }
  }
}

extension State {
  mutating func countRunningChild(_ allocation: StoredAllocation, _ amount: Int) {
    guard allocation.job.value.dispatched, !allocation.isClientTerminal, let parent = allocation.job.value.parentKey
    else { return }
    reader.runningChildren.modify(parent, initial: OrderedTable()) { children in
      children.modify(Name(allocation.job.value.id), initial: 0) { count in
        count += amount
        return count > 0
      }
      return !children.isEmpty
    }
  }

  /// Brings the parents' indexes up to date after a job was added, changed or removed.
  mutating func indexChild(from old: StoredJob?, to new: StoredJob?) {
    for (job, isPresent) in [(old, false), (new, true)] {
      guard let job, let parent = job.spec.value.parentID, !parent.isEmpty else { continue }
      reader.childIndexes.modify(JobKey(job.key.namespace, parent), initial: ChildIndex()) { index in
        index.count(job, isPresent: isPresent)
        return !index.isEmpty
      }
    }
  }
}

extension Job {
  /// The job that it was launched from.
  public var parentKey: JobKey? { parentID.flatMap { $0.isEmpty ? nil : JobKey(namespace ?? "default", $0) } }
}

extension StateReader {
  /// The parent's `max_running`, if so many of its other jobs run that this one has to wait.
  public func reachedLimit(of job: Job) -> Int? {
    guard job.dispatched, job.stop != true, let parent = job.parentKey,
      let limit = (jobs[parent]?.spec.value.parameterizedJob ?? job.parameterizedJob)?.maxRunning,
      let running = runningChildren[parent], running.count >= limit, running[Name(job.id)] == nil
    else { return nil }
    return limit
  }

  /// The job that was launched from `parent` last. It visits them all.
  public func lastChild(of parent: JobKey) -> StoredJob? {
    // A purge leaves a job's launches behind. They say nothing about the next job of that name.
    let registered: UInt64 = jobs[parent]?.spec.value.createIndex ?? 0

    return children(of: parent).filter { $0.spec.value.createIndex ?? 0 > registered }
      .max { ($0.spec.value.createIndex ?? 0) < ($1.spec.value.createIndex ?? 0) }
  }

  /// Returns the oldest launch that the next launch of `parent` would overlap. It visits them all.
  public func unfinishedChild(of parent: JobKey) -> StoredJob? {
    children(of: parent).filter { $0.status != .dead || isStopping($0) }
      .min { ($0.spec.value.createIndex ?? 0) < ($1.spec.value.createIndex ?? 0) }
  }

  /// A job is dead as soon as its allocations are told to stop, but their tasks may run for their `kill_timeout`.
  private func isStopping(_ job: StoredJob) -> Bool {
    allocations(ofJob: job.key).contains {
      $0.value.clientStatus == .running && node($0.value.nodeID)?.value.status == .ready
    }
  }

  private func children(of parent: JobKey) -> [StoredJob] {
    (jobsByParent[parent] ?? OrderedTable()).compactMap { name, _ in jobs[JobKey(parent.namespace, name.text)] }
  }

  /// The jobs launched from `parent` that were unfinished at some time after a log index. It visits them all.
  public func children(of parent: JobKey, unfinishedAfter index: UInt64) -> [StoredJob] {
    children(of: parent).filter { wasUnfinished($0, after: index) }
  }

  private func wasUnfinished(_ job: StoredJob, after index: UInt64) -> Bool {
    if job.status != .dead || job.spec.value.createIndex ?? 0 > index { return true }
    if job.modifyIndex <= index { return false }

    // A finished job also changes when it is stopped or evaluated. It was unfinished only if it still ran, or waited to.
    return allocations(ofJob: job.key).contains { $0.value.modifyIndex > index }
      || evaluations(ofJob: job.key).contains { $0.value.createIndex <= index && $0.value.modifyIndex > index }
  }

  /// The job that was dispatched from `parent` with an idempotency token.
  public func child(of parent: JobKey, withToken token: String) -> StoredJob? {
    childIndexes[parent]?.byToken[Name(token)].flatMap { jobs[JobKey(parent.namespace, $0)] }
  }
}
