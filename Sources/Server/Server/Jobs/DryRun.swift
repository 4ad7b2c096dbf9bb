internal import Codec
internal import Model
internal import Scheduler
internal import State

/// What registering a job would do. The diff is made only on request.
struct DryRun: Sendable {
  let response: JobPlanResponse
  /// The version to compare with; nil for a new job, and for a stopped one that is to run.
  let current: Job?
  let planned: Job

  /// The response with the difference between the two versions.
  var responseWithDiff: JobPlanResponse {
    var result: JobPlanResponse = response
    result.diff = JobDiff(from: current, to: planned)
    if let annotations = result.annotations { result.diff?.annotate(with: annotations) }
    return result
  }
}

/// What registering `job` would do to `state`, as `job plan` shows it.
func dryRun(_ job: Job, on state: State, now: Timestamp) throws(ServerError) -> DryRun {
  let key = JobKey(job.namespace ?? "default", job.id)
  let current = state.reader.job(key)
  // The state keeps a job that is not stopped without this field, and the diff must not see a change there.
  var job = job
  if job.stop == false { job.stop = nil }
  var random = RandomBits(seed: UInt64(bitPattern: now.nanoseconds))
  var response = JobPlanResponse()
  response.jobModifyIndex = current?.spec.value.jobModifyIndex ?? 0
  response.index = state.reader.index
  let running: Job? = current.flatMap { $0.isStopped && job.stop != true ? nil : $0.spec.value }
  if job.launchesChildren { return DryRun(response: response, current: running, planned: job) }
  do throws(StateError) {
    let result = try Scheduler.plan(job, on: state, now: now, random: &random)
    response.annotations = result.annotations
    response.failedTGAllocs = result.evaluation.failedTGAllocs
    response.createdEvals = Array(result.plan.evaluations.dropFirst())
  } catch {
    throw ServerError(error)
  }
  return DryRun(response: response, current: running, planned: job)
}
