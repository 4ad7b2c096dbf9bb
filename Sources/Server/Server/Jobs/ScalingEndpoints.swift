internal import Codec
internal import Explain
public import Model
internal import Replica
internal import Scheduler
public import State

/// Requests about how many instances groups have.
extension JobEndpoints {
  /// Changes the count of a group, or notes an event of an autoscaler.
  /// - Throws: `ServerError` `.invalid` for a count outside of the group's bounds, `.conflict` when the job is not at
  ///   `jobModifyIndex`.
  public func scale(_ key: JobKey, _ request: ScalingRequest, namespace: String, asManagement: Bool = false)
    async throws(ServerError)
    -> JobRegisterResponse
  {
    try admission.requireRegistration(asManagement: asManagement)
    let group = request.target["Group"] ?? ""
    guard !group.isEmpty else {
      throw ServerError(.invalid, "missing task group name for scaling action: send Target.Group")
    }
    if let named = request.target["Job"], named != key.id {
      throw ServerError(.invalid, "Job ID does not match: the path says \"\(key.id)\", the target \"\(named)\"")
    }
    if request.error, request.count != nil {
      throw ServerError(.invalid, "scaling action should not contain count if error is true")
    }
    let before = reader
    var warnings: [String?] = []
    if let count = request.count.map(Int.init(clamping:)), let job = before.job(key) {
      warnings.append(job.warning(aboutScaling: group, to: count, before))
      warnings.append(job.diskWarning(aboutScaling: group, to: count, before))
    }

    let most = configuration.jobMaxCount
    let applied = try await core.propose { state throws(ServerError) in
      guard let job = state.job(key) else { throw ServerError(.notFound, "job not found") }
      let spec = job.spec.value
      guard let target = spec.group(named: group) else {
        throw ServerError(.invalid, "task group \"\(group)\" specified for scaling does not exist in job")
      }
      var payload = JobScaling()
      if request.jobModifyIndex > 0 {
        try self.admission.enforce(request.jobModifyIndex, on: job)
        payload.expectedIndex = request.jobModifyIndex
      }
      payload.namespace = key.namespace
      payload.jobID = key.id
      payload.group = group
      payload.event.count = request.count
      payload.event.error = request.error
      payload.event.message = request.message
      payload.event.meta = request.meta
      if let count = request.count {
        try check(count, of: target, in: job, most: most, state)
        if count > target.count ?? 1 { try configuration.requireStillAllowed(spec, in: state) }
        if !spec.launchesChildren {
          var random = RandomSource()
          payload.evaluations = [Evaluation(of: spec, because: .jobScaling, random: &random.bits)]
        }
      }
      return .jobScaling(payload)
    }
    var response = answer(applied.evaluation, applied, about: key)
    response.warnings = warnings.compactMap(\.self).joined(separator: "\n")
    return response
  }
}

private func check(
  _ count: Int64, of group: TaskGroup, in job: StoredJob, most: Int, _ state: StateReader
) throws(ServerError) {
  if job.isStopped { throw ServerError(.invalid, "job \"\(job.key.id)\" is stopped: register it again first") }
  if job.isHeldByDependency, job.status == .running {
    throw ServerError(
      .invalid, "a dependency holds back the current version of job \"\(job.key.id)\": meet or remove it, then scale")
  }
  if job.spec.value.type == .batch, job.spec.value.hasStages, state.activity[job.key]?.allocations ?? 0 > 0 {
    throw ServerError(
      .invalid, "scaling would start job \"\(job.key.id)\" again from its first stage: run the changed job to do that")
  }
  if job.spec.value.type == .system, count > 1 {
    throw ServerError(.invalid, "job \"\(job.key.id)\" is a system job: it can only be scaled between 0 and 1")
  }
  guard count >= 0 else { throw ServerError(.invalid, "scaling action count can't be negative") }
  let others = job.spec.value.taskGroups.filter { $0.name != group.name }.instanceCount
  guard count <= Int64(most - others) else {
    throw ServerError(.invalid, "\(count) instances are more than the \(most) that one job may have")
  }
  // The bounds are the job's; `enabled` is a word to the autoscaler.
  if let policy = group.scaling {
    if let maximum = policy.max, count > maximum {
      throw ServerError(
        .invalid, "group count was greater than scaling policy maximum: \(count) > \(maximum)")
    }
    if let minimum = policy.min, count < minimum {
      throw ServerError(.invalid, "group count was less than scaling policy minimum: \(count) < \(minimum)")
    }
  }
  if let deployment = state.latestDeployment(ofJob: job.key)?.value, deployment.isActive,
    deployment.jobVersion == job.spec.value.version ?? 0, !deployment.lacksOnlyCapacity(state)
  {
    // Autoscalers know it by 400 and by these words.
    throw ServerError(
      .invalid, "job scaling blocked due to active deployment \(deployment.id): wait for it, or fail it")
  }
}
