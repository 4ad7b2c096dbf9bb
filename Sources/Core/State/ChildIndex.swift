import Codec
import Model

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

extension StateReader {
  /// The job that was dispatched from `parent` with an idempotency token.
  public func child(of parent: JobKey, withToken token: String) -> StoredJob? {
    childIndexes[parent]?.byToken[Name(token)].flatMap { jobs[JobKey(parent.namespace, $0)] }
  }
}
