public import Async
public import Codec
internal import Explain
public import Model
internal import Replica
public import Scheduler
public import State

/// Runs the scheduler on copies of the state, for answers that change nothing.
public struct DryRuns: Subsystem {
  /// So many run at once; the others wait.
  static let threads: Int = 2

  /// What the parts of a server share.
  public let base: ServerBase
  let admission: JobAdmission
  let clients: ConnectedClients
  let statuses: StatusCache = .init()
  let pool: BlockingPool = BlockingPool(named: "dry-run", threads: threads, stackBytes: CoreExecutor.stackBytes)

  /// Runs `body` on a copy of the state with all proposals applied, off the core's thread and the cooperative pool.
  /// - Throws: `.invalid` if the task is cancelled. `body` is then not begun, or is told and its result dropped.
  public func run<Value: Sendable>(
    _ body: @escaping @Sendable (inout DryRun, Cancellation) throws(ServerError) -> Value
  ) async throws(ServerError) -> Value {
    let dryRun: DryRun = await core.dryRun
    return try await pool.runCancellable { cancellation throws(ServerError) in
      if !cancellation.isCancelled {
        var copy: DryRun = dryRun
        let value: Value = try body(&copy, cancellation)
        if !cancellation.isCancelled { return value }
      }
      throw ServerError(.invalid, "the request was cancelled")
    }
  }

  /// What registering the job would do.
  /// - Parameters:
  ///   - absent: jobs that count as stopped and ended.
  ///   - mayRead: whether the caller may see the jobs of a namespace.
  public func plan(
    _ request: JobPlanRequest, namespace: String, without absent: [JobKey] = [],
    mayRead: (String) -> Bool = { _ in false }
  ) async throws(ServerError) -> JobPlanResponse {
    var (job, warnings) = try admission.admitted(request.job, namespace: namespace)
    try admission.rehearse(&job)
    let refresh: ImageRefresh =
      request.refreshImages ? try await ImageRefresh(of: job, in: reader, asking: clients) : ImageRefresh()
    refresh.pin(in: &job, after: reader.job(job.key))
    // The state keeps a job that is not stopped without this field, and the diff must not see a change there.
    if job.stop == false { job.stop = nil }
    let namesJobs: Bool = mayRead(job.key.namespace)
    var response: JobPlanResponse = try await run { [job] dryRun, cancellation throws(ServerError) in
      for key in absent where !cancellation.isCancelled {
        do { try dryRun.leaveOut(key) } catch {
          throw ServerError(.invalid, "job \"\(key.id)\" cannot be left out: \(error)")
        }
      }
      return try planResponse(for: job, &dryRun, withDiff: request.diff, namesJobs: namesJobs) {
        cancellation.isCancelled
      }
    }
    let unread: String = response.hideWork(otherThan: job.key, unless: mayRead)
    let deferrals: [String] = job.preparationWarnings(for: response.annotations)
    let all: [String] = [warnings, response.warnings, unread] + refresh.warnings + deferrals
    response.warnings = all.filter { !$0.isEmpty }.joined(separator: "\n")
    for move in refresh.moves { response.diff?.addImage(move.image, from: move.old, to: move.new, inGroup: move.group) }
    if job.isPeriodic, !job.isParameterized, let periodic = job.periodic,
      let schedule = periodic.schedule(timeZone: configuration.duties.timeZone)
    {
      response.nextPeriodicLaunch = schedule.nextLaunch(after: now) ?? .zeroValue
    }
    return response
  }

  /// Which of a node's allocations a drain would leave without a place.
  /// - Parameter mayRead: whether the caller may see the allocations of a namespace.
  public func previewDrain(of node: Identifier, _ spec: DrainSpec, mayRead: @escaping @Sendable (String) -> Bool)
    async throws(ServerError) -> DrainPreview
  {
    let movesVolumes = reader.data(onNode: node).contains { $0.kind == .volume && $0.migrates }
    let copies = movesVolumes ? await clients.copies(on: node, measuring: true) : []

    return try await run { dryRun, cancellation throws(ServerError) in
      guard dryRun.cluster.state.reader.node(node) != nil else { throw ServerError(.notFound, "node not found") }
      var rehearsal = DrainRehearsal(of: node, spec, in: dryRun) { cancellation.isCancelled }
      rehearsal.region = configuration.region
      for copy in copies { rehearsal.usedBytes[copy.id] = copy.usedBytes }
      do throws(StateError) { return try rehearsal.preview(mayRead: mayRead) } catch { throw ServerError(error) }
    }
  }

  /// Drains the candidates in a copy of the state, in their order and until `count` of them are empty.
  /// - Returns: the candidates that were skipped, because a service on them would have nowhere to go.
  public func neededNodes(among candidates: [Identifier], removing count: Int) async throws(ServerError)
    -> Set<Identifier>
  {
    // Without a deadline batch work is not listed. A real drain waits for it, and it needs no other node.
    let spec: DrainSpec = .with { $0.deadline = .zero }

    return try await run { dryRun, cancellation throws(ServerError) in
      var needed: Set<Identifier> = []
      var emptied = 0
      for node in candidates where emptied < count && !cancellation.isCancelled {
        var rehearsal = DrainRehearsal(of: node, spec, in: dryRun) { cancellation.isCancelled }
        rehearsal.region = configuration.region

        // It fails for a node that has been purged meanwhile, which is skipped too.
        if let preview = try? rehearsal.preview(mayRead: { _ in true }), preview.stranded.isEmpty {
          dryRun = rehearsal.dryRun
          emptied += 1
        } else {
          needed.insert(node)
        }
      }
      return needed
    }
  }

  /// What is or was wrong with a deployment.
  /// - Parameter withLogs: whether the caller may read what tasks wrote.
  public func failures(
    of deployment: Deployment, in state: StateReader, withLogs: Bool
  ) async throws(ServerError) -> [DeploymentFailure] {
    guard deployment.isActive else {
      return DeploymentFailures.report(deployment, state: state, waits: nil, withLogs: withLogs)
    }
    return try await run { dryRun, _ in
      DeploymentFailures.report(deployment, state: state, waits: waits(in: dryRun), withLogs: withLogs)
    }
  }

  /// A page of the waiting jobs in the namespaces that the caller sees.
  public func queuedJobs(
    from first: QueueBookmark?, skipping: Int, limit: Int, sees: @escaping @Sendable (String) -> Bool,
    include: @escaping @Sendable (JobKey) -> Bool
  )
    async throws(ServerError) -> (jobs: [QueuedJob], next: QueueBookmark?)
  {
    let dependents: QueueReport.Dependents = await core.dependents
    return try await report(continuing: first) { report in
      let jobs: [QueuedJob] = report.jobs(
        dependents: dependents, skipping: skipping, limit: limit + 1
      ) { sees($0.namespace) && include($0) }
      return (
        Array(jobs.prefix(limit)),
        jobs.dropFirst(limit).first.map { report.bookmark(at: JobKey($0.namespace, $0.jobID), sees: sees) }
      )
    }
  }

  /// The tenants with work in those namespaces.
  public func queueTenants(sees: @escaping @Sendable (String) -> Bool) async throws(ServerError) -> [QueueTenant] {
    try await report { $0.tenants(sees: sees) }
  }

  private func report<Value: Sendable>(
    continuing mark: QueueBookmark? = nil, _ read: @escaping @Sendable (QueueReport) -> Value
  ) async throws(ServerError)
    -> Value
  {
    try await run { dryRun, _ in read(QueueReport(waits(in: dryRun), continuing: mark)) }
  }

  /// What keeps a job's groups from being placed: for each that isn't fully placed what holds it back, and the smallest sets
  /// of requirements whose relaxation would place it.
  /// - Parameter showsNodes: whether the caller may read the attributes of nodes.
  public func explainPlacement(of key: JobKey, showsNodes: Bool = false) async throws(ServerError) -> JobWhyResponse {
    let response: JobWhyResponse? = try await run { dryRun, cancellation in
      PlacementExplanation.explain(key, waits(in: dryRun), showsNodes: showsNodes) { cancellation.isCancelled }
    }
    guard let response else { throw ServerError(.notFound, "job \"\(key.id)\" not found") }
    return response
  }
}

private func planResponse(
  for job: Job, _ dryRun: inout DryRun, withDiff: Bool, namesJobs: Bool, shouldStop: @escaping () -> Bool
) throws(ServerError) -> JobPlanResponse {
  let current: StoredJob? = dryRun.cluster.state.reader.job(job.key)
  var response = JobPlanResponse()
  response.jobModifyIndex = current?.spec.value.jobModifyIndex ?? 0
  response.index = dryRun.cluster.state.reader.index
  // A stopped job that is to run is compared with nothing, like a new one.
  let previous: Job? = current.flatMap { $0.isStopped && job.stop != true ? nil : $0.spec.value }
  if job.launchesChildren {
    // Clients tell from the counts whether a plan changes anything, so a change counts the instances of one launch.
    let isChanged: Bool = JobDiff.betweenVersions(previous, job).type != .none
    var annotations = PlanAnnotations()
    for group in job.taskGroups {
      let instances = UInt64(clamping: max(group.count ?? 1, 1))
      var updates = DesiredUpdates()
      if isChanged { updates.place = instances } else { updates.ignore = instances }
      annotations.desiredTGUpdates[group.name] = updates
    }
    response.annotations = annotations

    // The job itself places nothing, but the plan is the last chance to say that no launch would fit.
    var launch = job
    launch.id += "/planned"
    launch.periodic = nil
    launch.parameterizedJob = nil

    // A limit that refuses one more job now says nothing about the time of the launch.
    response.failedTGAllocs = (try? dryRun.plan(launch, shouldStop: shouldStop))?.evaluation.failedTGAllocs ?? [:]
  } else {
    do throws(StateError) {
      let result: SchedulingResult = try dryRun.plan(job, shouldStop: shouldStop)
      response.annotations = result.annotations
      response.waitReasons = result.waitCodes
      response.warnings = result.warnings(in: dryRun.cluster.state.reader, namesJobs: namesJobs).joined(separator: "\n")
      response.failedTGAllocs = result.evaluation.failedTGAllocs
      response.createdEvals = Array(result.plan.evaluations.dropFirst())
    } catch {
      throw ServerError(error)
    }
  }
  guard withDiff, !shouldStop() else { return response }
  response.diff = .betweenVersions(previous, job)
  if let annotations = response.annotations { response.diff?.annotate(with: annotations) }
  return response
}

extension JobPlanResponse {
  /// Removes the preempted allocations that the caller may not read, and the evaluations of their jobs.
  /// - Returns: a sentence that counts them; empty if there are none.
  fileprivate mutating func hideWork(otherThan job: JobKey, unless mayRead: (String) -> Bool) -> String {
    createdEvals.removeAll { JobKey($0.namespace, $0.jobID) != job && !mayRead($0.namespace) }

    let preempted: [AllocationListStub] = annotations?.preemptedAllocs ?? []
    let shown: [AllocationListStub] = preempted.filter { mayRead($0.namespace) }
    annotations?.preemptedAllocs = shown

    let hidden: Int = preempted.count - shown.count
    return hidden == 0 ? "" : "it would preempt \(hidden) allocation(s) that this token may not read"
  }
}
