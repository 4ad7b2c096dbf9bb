public import Codec
internal import Explain
public import Model
internal import Replica
internal import Scheduler
public import State

/// Requests about jobs.
public struct JobEndpoints: Subsystem {
  /// What the parts of a server share.
  public let base: ServerBase
  let admission: JobAdmission
  let clients: ConnectedClients

  /// Registers a job or a new version of it, with an evaluation.
  /// - Parameter rollout: what the regions of a multiregion job know this registration by.
  /// - Throws: `ServerError` `.invalid` with every mistake of the job, `.conflict` when `enforceIndex` does not hold.
  public func register(
    _ request: JobRegisterRequest, namespace: String, asManagement: Bool = false, rollout: Identifier? = nil
  ) async throws(ServerError) -> JobRegisterResponse {
    let (job, warnings) = try admission.admitted(request, namespace: namespace, asManagement: asManagement)
    let refresh: ImageRefresh =
      request.refreshImages ? try await ImageRefresh(of: job, in: reader, asking: clients) : ImageRefresh()
    var random = SystemRandomNumberGenerator()
    let deployment: Identifier? = rollout != nil && job.rollsOutByRegion ? Identifier(using: &random) : nil
    let needsEvaluation = !job.launchesChildren
    let submission = kept(request.submission)
    let keptVersions = configuration.jobTrackedVersions
    let evaluation = Evaluation(of: job, because: .jobRegister, random: &random)
    let now = now
    let applied = try await core.propose { state throws(ServerError) in
      var registration = JobRegistration()
      registration.job = job
      registration.job.submitTime = now.nanoseconds
      registration.submission = submission.kept
      if keptVersions != State.keptJobVersions { registration.keptVersions = keptVersions }
      try self.admission.reconcile(&registration.job, of: request, in: state)
      refresh.pin(in: &registration.job, after: state.job(job.key))
      registration.forcesVersion = deployment == nil && state.retriesUnchangedJob(job.key)
      if let deployment { (registration.rolloutID, registration.deploymentID) = (rollout, deployment) }
      if request.enforceIndex { registration.expectedIndex = request.jobModifyIndex }
      if needsEvaluation {
        var evaluation = evaluation
        if request.evalPriority > 0 { evaluation.priority = request.evalPriority }
        registration.evaluations = [evaluation]
      }
      return .jobRegistration(registration)
    }
    var response = answer(needsEvaluation ? evaluation.id : .none, applied, about: job.key)
    response.warnings = ([warnings, submission.warning] + refresh.warnings).filter { !$0.isEmpty }.joined(
      separator: "\n")
    return response
  }

  /// The text of a job as far as it is kept, and what there is to say where it is not.
  private func kept(_ submission: JobSubmission?) -> (kept: JobSubmission?, warning: String) {
    guard let submission, !submission.source.isEmpty else { return (nil, "") }
    let size = submission.variableFlags.reduce(submission.source.utf8.count + submission.variables.utf8.count) {
      $0 + $1.key.utf8.count + $1.value.utf8.count
    }
    let limit = configuration.jobMaxSourceBytes
    guard size > limit else { return (submission, "") }

    // Scripts know Nomad's words, whose rounded sizes can be equal.
    let sizes: String = "\(Self.decimalSize(size)) exceeds maximum of \(Self.decimalSize(limit))"
    return (
      nil, "job source size of \(sizes) and will be discarded: job_max_source_size allows \(limit) of its \(size) bytes"
    )
  }

  /// Returns a size such as "2.0 MB" or "20 kB".
  private static func decimalSize(_ bytes: Int) -> String {
    let units: [(name: String, bytes: Int)] = [("MB", 1_000_000), ("kB", 1000)]
    guard let unit = units.first(where: { bytes >= $0.bytes }) else { return "\(bytes) B" }

    let tenths: Int = (bytes + unit.bytes / 20) / (unit.bytes / 10)
    return (tenths < 100 ? "\(tenths / 10).\(tenths % 10)" : "\((tenths + 5) / 10)") + " " + unit.name
  }

  /// Stops a job; with `purge` it is forgotten.
  /// - Parameter noShutdownDelay: nothing of it waits for `shutdown_delay`; asked of a stopped job, what waits goes on.
  public func deregister(
    _ key: JobKey, purge: Bool, evalPriority: Int = 0, noShutdownDelay: Bool = false
  ) async throws(ServerError) -> JobRegisterResponse {
    try admission.requireEvaluationPriority(evalPriority, in: key.namespace)
    let before = reader
    let warning = before.job(key)?.warning(aboutStopping: purge, before)

    let id = Identifier.random()
    let applied = try await core.propose { state throws(ServerError) in
      guard let job = state.job(key) else { throw ServerError(.notFound, "job not found") }
      var payload = JobDeregistration()
      payload.namespace = key.namespace
      payload.jobID = key.id
      payload.purge = purge
      payload.keepsSubmission = !purge && job.versions[0].submission != nil
      var random = SystemRandomNumberGenerator()
      var evaluation = Evaluation(of: job.spec.value, because: .jobDeregister, random: &random)
      evaluation.id = id
      if evalPriority > 0 { evaluation.priority = evalPriority }
      payload.evaluations = [evaluation]
      // What was to be looked at later is over now, and the job would not be dead before.
      for var later in state.evaluations(ofJob: key).map(\.value)
      where later.status == .pending && later.waitUntil != nil {
        later.status = .canceled
        later.statusDescription = "the job was stopped"
        payload.evaluations.append(later)
      }
      return .jobDeregistration(payload)
    }
    if noShutdownDelay { try await forgoShutdownDelay(of: key) }

    var response = answer(id, applied)
    response.warnings = warning ?? ""
    return response
  }

  /// This is an entry of its own. Where it fails, the job can be stopped once more.
  private func forgoShutdownDelay(of key: JobKey) async throws(ServerError) {
    _ = try await core.propose { state throws(ServerError) in
      var payload = AllocationTransitions()
      payload.allocations = state.allocations(ofJob: key).filter { !$0.value.isClientTerminal }.map(\.value.id)
      payload.transition.noShutdownDelay = true
      return .allocationTransitions(payload)
    }
  }

  /// Makes a new evaluation of a job.
  public func evaluate(_ key: JobKey, _ options: EvalOptions) async throws(ServerError) -> JobRegisterResponse {
    let id = Identifier.random()
    let applied = try await core.propose { state throws(ServerError) in
      guard let job = state.job(key) else { throw ServerError(.notFound, "job not found") }
      if job.spec.value.periodic != nil { throw ServerError(.invalid, "can't evaluate periodic job") }
      if job.spec.value.isParameterized { throw ServerError(.invalid, "can't evaluate parameterized job") }
      var random = SystemRandomNumberGenerator()
      var evaluation = Evaluation(of: job.spec.value, because: .jobRegister, random: &random)
      evaluation.id = id
      if options.forceReschedule {
        var payload = AllocationTransitions()
        payload.allocations = state.failuresToReschedule(ofJob: key).map(\.id)
        payload.transition.forceReschedule = true
        payload.evaluations = [evaluation]
        return .allocationTransitions(payload)
      }
      return .evaluationUpdate(EvaluationUpdate.with { $0.evaluations = [evaluation] })
    }
    return answer(id, applied)
  }

  /// - Parameter key: the job whose own modify index is reported instead of the entry's.
  func answer(_ evaluation: Identifier, _ applied: ServerCore.Applied, about key: JobKey? = nil) -> JobRegisterResponse
  {
    var response = JobRegisterResponse()
    response.evalID = evaluation
    response.evalCreateIndex = evaluation.isNone ? 0 : applied.index
    response.jobModifyIndex = key.flatMap(applied.job)?.spec.value.jobModifyIndex ?? applied.index
    response.index = applied.index
    response.knownLeader = true
    return response
  }

  /// The registration that brings an earlier version of a job back.
  public func registration(reverting key: JobKey, _ request: JobRevertRequest) throws(ServerError) -> JobRegisterRequest
  {
    guard let stored = reader.job(key) else { throw ServerError(.notFound, "job not found") }
    let current = stored.spec.value.version ?? 0
    if let expected = request.enforcePriorVersion, expected != current {
      throw ServerError(.conflict, "enforcing version \(expected): the job is at version \(current)")
    }
    let target =
      request.taggedVersion.isEmpty
      ? stored.version(request.jobVersion) : stored.versions.first { $0.tag?.name == request.taggedVersion }
    guard let target else {
      throw ServerError(
        .notFound,
        "version not found: job \"\(key.id)\" has no such version, see `serai job history \(key.asCommandTarget)`")
    }
    if (target.spec.value.version ?? 0) == current {
      throw ServerError(.invalid, "can't revert to current version")
    }
    var registration = JobRegisterRequest()
    registration.job = target.reverted
    registration.submission = target.submission?.value
    registration.enforceIndex = true
    registration.jobModifyIndex = stored.spec.value.jobModifyIndex ?? 0
    return registration
  }

  /// Gives a version of a job a name; the current one when no version is named.
  public func tag(
    _ key: JobKey, _ tag: JobVersionTag, version: UInt64?
  ) async throws(ServerError) -> (tag: JobVersionTag, index: UInt64) {
    guard !tag.name.isEmpty, tag.name.utf8.count <= 255 else {
      throw ServerError(.invalid, "a tag's name must have 1 to 255 bytes")
    }
    let applied = try await core.propose { state throws(ServerError) in
      guard let job = state.job(key) else { throw ServerError(.notFound, "job not found") }
      var payload = JobVersionTagging()
      payload.namespace = key.namespace
      payload.jobID = key.id
      payload.version = version ?? job.spec.value.version ?? 0
      payload.tag = tag
      return .jobVersionTagging(payload)
    }
    let stored = applied.job(key)?.versions.first { $0.tag?.name == tag.name }?.tag
    return (stored ?? tag, applied.index)
  }

  /// Takes a name away from the version that has it.
  public func removeTag(_ key: JobKey, _ name: String) async throws(ServerError) -> UInt64 {
    var payload = JobVersionTagging()
    payload.namespace = key.namespace
    payload.jobID = key.id
    payload.tag.name = name
    return try await core.propose(.jobVersionTagging(payload)).index
  }

  /// Says whether a version of a job is known to work.
  public func setStability(_ key: JobKey, _ request: JobStabilityRequest) async throws(ServerError)
    -> JobStabilityResponse
  {
    var payload = JobStability()
    payload.namespace = key.namespace
    payload.jobID = key.id
    payload.version = request.jobVersion
    payload.stable = request.stable
    let applied = try await core.propose(.jobStability(payload))
    return .with { ($0.index, $0.jobModifyIndex) = (applied.index, applied.index) }
  }
}
