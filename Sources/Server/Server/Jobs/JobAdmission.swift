public import Codec
internal import Explain
internal import Locks
public import Model
internal import Replica
internal import Scheduler
internal import State

/// What a job goes through to be validated, planned or registered: `examined` completes it and checks it by itself, `reconcile`
/// checks it against the version that it replaces.
public final class JobAdmission: Subsystem {
  /// What the parts of a server share.
  public let base: ServerBase
  private let attachedAutoscaler: Mutex<(any AttachedAutoscaler)?> = Mutex(nil)

  init(base: ServerBase) { self.base = base }

  /// The autoscaler; nil unless it is enabled.
  public var autoscaler: (any AttachedAutoscaler)? {
    get { attachedAutoscaler.withLock { $0 } }
    set { attachedAutoscaler.withLock { $0 = newValue } }
  }

  /// Says what registering a job would be refused for.
  public func validate(_ request: JobValidateRequest, namespace: String) -> JobValidateResponse {
    var response = JobValidateResponse()
    do throws(ServerError) {
      var (job, problems, warnings) = try examined(request.job, namespace: namespace)
      (response.driverConfigValidated, response.validationErrors) = (true, problems)
      let notes: [String] = job.safeDefaultNotes(after: reader.job(job.key)?.spec.value)
      response.warnings = (warnings + notes + job.volumeWaitNotes(in: reader)).oneEachLine
      if problems.isEmpty { try rehearse(&job) }
    } catch {
      response.validationErrors = [error.message]
    }
    response.error = response.validationErrors.oneEachLine
    return response
  }

  /// What a job that is not registered now would be refused for later: by the version before it, the log, and its quota.
  func rehearse(_ job: inout Job) throws(ServerError) {
    try reconcile(&job, in: reader)
    let (bytes, limit): (Int, Int) = (Binary.encode(job).count, ReplicaConfiguration().maximumEntryBytes)
    if bytes > limit { throw ServerError.tooLarge(bytes: bytes, limit: limit) }

    let entry: LogEntry = .jobRegistration(JobRegistration.with { $0.job = job })
    if let excess = reader.storageExcess(of: entry, region: configuration.region) { throw ServerError(excess) }
  }

  /// A multiregion job as all its regions get it: one that was read from this region loses this region's values.
  public func withoutRegionalValues(_ job: Job, namespace: String) -> Job {
    guard job.jobModifyIndex ?? 0 > 0,
      let stored = reader.job(JobKey(job.namespace ?? namespace, job.id))?.versions.first(where: {
        $0.spec.value.jobModifyIndex == job.jobModifyIndex
      })
    else { return job }
    return job.withoutRegionalValues(of: stored.spec.value)
  }

  /// Checks this region's copy of a multiregion job without registering it.
  /// - Returns: the rollout that the job is in, if the request changes nothing and that rollout has not failed here.
  public func checkRegistration(_ request: JobRegisterRequest, namespace: String, asManagement: Bool)
    throws(ServerError) -> Identifier?
  {
    var job: Job = try admitted(request, namespace: namespace, asManagement: asManagement).job
    let (key, state) = (job.key, reader)
    try reconcile(&job, of: request, in: state)
    guard state.job(key)?.isUnchanged(by: job) == true, let deployment = state.currentDeployment(ofJob: key),
      deployment.isActive || deployment.status == .successful
    else { return nil }
    return deployment.rolloutID
  }

  /// The request's job with its defaults, when nothing is wrong with either.
  func admitted(_ request: JobRegisterRequest, namespace: String, asManagement: Bool) throws(ServerError)
    -> (job: Job, warnings: String)
  {
    try requireRegistration(asManagement: asManagement)
    let result: (job: Job, warnings: String) = try admitted(request.job, namespace: namespace)
    try requireEvaluationPriority(request.evalPriority, in: result.job.key.namespace)
    return result
  }

  /// Checks a job against other jobs and the version that it replaces, and takes over from that what the request asks to keep.
  func reconcile(_ job: inout Job, of request: JobRegisterRequest = JobRegisterRequest(), in state: StateReader)
    throws(ServerError)
  {
    if let cycle = DependencyGate.cycle(through: job, state) {
      throw ServerError(
        .invalid, "the dependencies form a cycle: \(cycle.joined(separator: " -> ")); remove one of them")
    }
    try requireOwnNames(job, in: state)
    try requireUnofferedPrivateNames(job, in: state)
    let stored: StoredJob? = state.job(job.key)
    if request.enforceIndex { try enforce(request.jobModifyIndex, on: stored) }
    guard let current = stored?.spec.value else { return setEdition(of: &job, in: state) }
    try checkTransition(from: current, to: job)
    keep(request, from: current, in: &job)
    setEdition(of: &job, in: state)
    if let problem = job.instanceProblems(limit: configuration.jobMaxCount).first {
      throw ServerError(.invalid, problem)
    }
  }

  /// Clients know this refusal by its first words.
  func enforce(_ index: UInt64, on job: StoredJob?) throws(ServerError) {
    let found = job?.spec.value.jobModifyIndex ?? 0
    guard found != index else { return }
    let state = job == nil ? "there is no such job" : "the job exists and is at \(found)"
    throw ServerError(.conflict, "Enforcing job modify index \(index): \(state); plan the job again")
  }

  /// An operator may have refused everything that makes jobs or changes them, unless a management token asks.
  func requireRegistration(asManagement: Bool) throws(ServerError) {
    guard !asManagement, reader.schedulerConfiguration.rejectJobRegistration else { return }
    throw ServerError(
      .permissionDenied,
      "job registration, dispatch, and scale are disabled by the scheduler configuration: see "
        + "`serai operator scheduler set-config -reject-job-registration=false`")
  }

  /// 0 stands for the job's own.
  func requireEvaluationPriority(_ priority: Int, in namespace: String) throws(ServerError) {
    let most = configuration.jobMaxPriority
    guard (0...most).contains(priority) else {
      throw ServerError(.invalid, "the evaluation's priority must be from 1 to \(most), not \(priority)")
    }
    try requireAllowed(priority: priority, in: namespace)
  }

  /// The job with its defaults, when nothing is wrong with it.
  func admitted(_ given: Job?, namespace: String) throws(ServerError) -> (job: Job, warnings: String) {
    var (job, errors, ofValidation) = try examined(given, namespace: namespace)
    guard errors.isEmpty else {
      throw ServerError(
        .invalid, "\(errors.count) error(s) in the job:\n" + errors.map { "* \($0)" }.oneEachLine)
    }
    // Not for `validate`: who may only read jobs learns nothing of intentions.
    let denied: [String] = deniedCalls(of: job)
    let warnings: [String] =
      ofValidation + diskWarnings(about: job) + job.volumeWarnings(in: reader) + job.outageWarnings(in: reader)
      + (denied.isEmpty || hasConsulClients ? [] : denied)
    job.removeIgnoredIDs()
    return (job, ProblemList(warnings).all.oneEachLine)
  }

  /// The job with its defaults and what servers add to it, and everything that is wrong with it.
  private func examined(_ given: Job?, namespace: String) throws(ServerError) -> (
    job: Job, problems: [String], warnings: [String]
  ) {
    guard let given else { throw ServerError(.invalid, "the request has no job: send {\"Job\": {…}}") }
    var job = try completed(given, namespace: namespace)

    let found = StandaloneChecks.findings(of: job, given: given, driverFindings: configuration.driverFindings)
    // After the validation, which says that this default applies.
    job.addIdentityLifetimes()
    return (
      job, ProblemList(found.problems + problems(of: job)).all, ProblemList(found.warnings + warnings(about: job)).all
    )
  }

  /// The job with its defaults and what servers add to it.
  func completed(_ given: Job, namespace: String) throws(ServerError) -> Job {
    var job = given.regional(configuration.region)
    if job.namespace?.isEmpty ?? true { job.namespace = namespace }
    // "global" is what a job says that names none; the region of this server is what tasks and constraints see.
    if job.region?.isEmpty ?? true || job.region == "global" { job.region = configuration.region }
    if job.priority == nil || job.priority == 0 { job.priority = defaultPriority(in: job.key.namespace) }
    if let problem = job.oversizedPart() { throw ServerError(.invalid, problem) }
    job.canonicalize()
    job.addMeshTasks()
    job.addConsulRequirements(configuration.consulIdentities)
    job.fillRegistrationDefaults(
      nodePool: reader.namespace(job.key.namespace)?.value.nodePoolConfiguration?.defaultPool ?? "default")
    job.addIdentityRequirements(configuration.identity)
    return job
  }

  /// What is allowed and yet probably not meant, one sentence each.
  private func warnings(about job: Job) -> [String] {
    oversubscriptionWarnings(job) + disconnectWarnings(job) + meshWarnings(job)
      + (autoscaler?.warnings(about: job) ?? []) + namespaceWarnings(job)
      + unlimitedMemoryWarnings(job) + scheduleWarnings(job)
  }

  /// Warns of a schedule that never matches, such as 30 February.
  private func scheduleWarnings(_ job: Job) -> [String] {
    guard job.isPeriodic, let periodic = job.periodic,
      let schedule = periodic.schedule(timeZone: configuration.duties.timeZone),
      schedule.nextLaunch(after: now) == nil
    else { return [] }

    return ["periodic: no time in the future matches its cron expressions, so it runs only when a launch is forced"]
  }

  /// Names groups that a short network outage would stop for good.
  private func disconnectWarnings(_ job: Job) -> [String] {
    let ttl = configuration.duties.minHeartbeatTTL
    return job.taskGroups.compactMap { group in
      guard let disconnect = group.disconnect, disconnect.replace == false, let stop = disconnect.stopOnClientAfter,
        stop > .zero, stop < ttl
      else { return nil }
      return
        "group \"\(group.name)\" > disconnect: stop_on_client_after is \(stop) and replace is false, so an "
        + "outage shorter than the heartbeat TTL of \(ttl) would stop allocations that are never replaced; "
        + "make it longer"
    }
  }

  /// Says of tasks with `memory_max` that it has no effect, where it has none.
  private func oversubscriptionWarnings(_ job: Job) -> [String] {
    if reader.memoryOversubscription(inPool: job.nodePool ?? "default") { return [] }
    return job.taskGroups.flatMap { group in
      group.tasks.filter { ($0.resources?.memoryMaxMB ?? 0) > 0 }.map { task in
        "memory oversubscription is not enabled; the memory_max of task \"\(group.name).\(task.name)\" is ignored"
      }
    }
  }

  /// What keeps a canonical job from being registered in this cluster.
  private func problems(of job: Job) -> [String] {
    var errors: [String] = []
    if let priority = job.priority, priority > configuration.jobMaxPriority, JobLimits.priorities.contains(priority) {
      errors.append(
        "job: priority is \(priority); it must be from 1 to \(configuration.jobMaxPriority) (job_max_priority of the servers)"
      )
    }
    errors += job.instanceProblems(limit: configuration.jobMaxCount)
    errors += regionProblems(of: job)
    errors += job.unknownTimeZones { configuration.duties.timeZone($0) != nil }
    errors += job.vaultProblems(configuration.identity)
    let state = reader
    errors += newVersionProblems(of: job, in: state)
    if let namespace = job.namespace, state.namespace(namespace) == nil {
      errors.append(
        "job: namespace \"\(namespace)\" does not exist: create it with `serai namespace apply \(shellWord(namespace))`"
      )
    }
    if let pool = job.nodePool, !pool.isEmpty, state.nodePool(pool) == nil {
      errors.append("job: node pool \"\(pool)\" does not exist")
    }
    if let namespace = state.namespace(job.key.namespace)?.value {
      errors += namespace.problems(of: job) + configuration.namespaceProblems(job, namespace)
    }
    return errors
  }

  /// What keeps a job from running in the regions that it names.
  private func regionProblems(of job: Job) -> [String] {
    let known: [String] = (otherRegions + [configuration.region]).sorted()
    let named: [String] = job.multiregion == nil ? [job.region ?? "global"].filter { $0 != "global" } : job.regionNames
    let unknown: [String] = named.filter { !known.contains($0) }
    if unknown.isEmpty, !named.isEmpty, !named.contains(configuration.region) {
      return ["job: it is for \(named.joined(separator: ", ")), not for this server's region \(configuration.region)"]
    }
    return unknown.map { "job: region \"\($0)\" is not known: the regions are \(known.joined(separator: ", "))" }
  }

  /// Whether some client that is up uses a real Consul. It visits every node, so ask it last.
  var hasConsulClients: Bool {
    reader.nodes.contains { $0.value.value.status != .down && $0.value.value.attributes["consul.configured"] == "true" }
  }

  /// Names what will not work as the job says.
  private func meshWarnings(_ job: Job) -> [String] {
    job.taskGroups.flatMap { group in
      group.services.filter { $0.connect?.sidecarTask?.bringsOwnProxy == true && !hasConsulClients }.map {
        "group \"\(group.name)\" > service \"\($0.name)\" > connect > sidecar_task: its own proxy needs Consul, which no "
          + "client is configured for; remove driver and config to run Serai's proxy"
      }
    }
  }
}

extension Job {
  var key: JobKey { JobKey(namespace ?? "default", id) }
}

/// What a server's requests need of the autoscaler.
public protocol AttachedAutoscaler: Sendable {
  /// Where every policy stands; none unless this server leads.
  var statuses: [AutoscalerPolicyStatus] { get async }
  /// Why policies of this job will not be followed, one sentence each.
  func warnings(about job: Job) -> [String]
}

/// Refuses a version that is another kind of thing than the one before: what runs could not be compared with it.
private func checkTransition(from current: Job, to job: Job) throws(ServerError) {
  let remedy =
    "stop the job with -purge first, which deletes its history and sticky disks, or give the new one another id"
  func refuse(_ what: String) -> ServerError { ServerError(.invalid, "\(what): \(remedy)") }
  let (old, new) = (current.type ?? .service, job.type ?? .service)
  if old != new { throw refuse("can't change the type of job \"\(job.id)\" from \"\(old)\" to \"\(new)\"") }
  if (current.periodic != nil) != (job.periodic != nil) {
    throw refuse("can't make job \"\(job.id)\" \(job.periodic == nil ? "non-periodic" : "periodic")")
  }
  if (current.parameterizedJob != nil) != (job.parameterizedJob != nil) {
    throw refuse(
      "can't make job \"\(job.id)\" \(job.parameterizedJob == nil ? "non-parameterized" : "parameterized")")
  }
}

/// Counts and resources that the running version keeps when the request says so.
private func keep(_ request: JobRegisterRequest, from current: Job, in job: inout Job) {
  guard request.preserveCounts || request.preserveResources else { return }
  let positions: [String: Int] = current.groupPositions
  for place in job.taskGroups.indices {
    guard let old = positions[job.taskGroups[place].name].map({ current.taskGroups[$0] }) else { continue }
    if request.preserveCounts { job.taskGroups[place].count = old.count }
    guard request.preserveResources else { continue }
    for task in job.taskGroups[place].tasks.indices {
      let name = job.taskGroups[place].tasks[task].name
      if let resources = old.tasks.first(where: { $0.name == name })?.resources {
        job.taskGroups[place].tasks[task].resources = resources
      }
    }
  }
}

extension [String] {
  /// The sentences below one another. A line feed in a name that one of them quotes is written as `\n`.
  fileprivate var oneEachLine: String {
    map { String(decoding: [UInt8]($0.utf8).replacing([0x0A], with: "\\n".utf8), as: UTF8.self) }.joined(
      separator: "\n")
  }
}
