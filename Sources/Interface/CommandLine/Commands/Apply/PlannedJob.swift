internal import Codec
internal import HCL
internal import HTTP
internal import Model

/// A job of a folder, and what registering it would do.
struct PlannedJob {
  let entry: ApplyFolder.Entry<(job: Job, submission: JobSubmission)>
  /// The file's job with the counts that stay.
  private(set) var job: Job
  /// For the job's namespace and region.
  let invocation: Invocation
  /// What the cluster has.
  let current: Job?
  /// Nil if the servers cannot plan the job before the folder's other changes are made.
  private(set) var plan: JobPlanResponse?
  private(set) var notes: [String] = []
  /// The job is unchanged, but registering it again gives it another chance, as `job run` does.
  private(set) var isRetried: Bool = false

  /// - Parameter waitsForSettings: whether the folder is about to change what the job is admitted by.
  init(_ entry: ApplyFolder.Entry<(job: Job, submission: JobSubmission)>, _ base: Invocation, waitsForSettings: Bool)
    throws
  {
    self.entry = entry
    job = entry.value.job
    invocation = base.replacing(["namespace": job.identity.namespace]).inRegion(of: job)
    let path: String = "/v1/job/\(job.id.pathEncoded)"
    current = try invocation.client.optional(path)
    keepScaledCounts()

    var request: JobPlanRequest = .init()
    request.job = job
    request.diff = true
    do {
      plan = try invocation.client.put(path + "/plan", body: request) as JobPlanResponse
    } catch let error as APIError where waitsForSettings && error.status != .forbidden {
      let problems: [String] = invocation.offline.validate(job).problems
      guard problems.isEmpty else { throw CommandFailure(Printed(list: problems)) }
    }

    if !isChanged, !job.launchesChildren, let failure = try failureWorthRetrying() {
      isRetried = true
      notes.append("\(failure), and is tried again")
    }
  }

  /// A failure whose cause may lie outside the file, such as a missing image or variable.
  private func failureWorthRetrying() throws -> String? {
    guard let health = try invocation.client.health(of: job.identity), health.status != .healthy else { return nil }
    if health.groups.contains(where: { $0.waitReason == .dependencyFailed }) { return "a dependency has failed" }

    let deployment: Deployment? = try invocation.client.optional("/v1/job/\(job.id.pathEncoded)/deployment")
    guard let deployment, deployment.jobVersion == current?.version, deployment.hasFailedToPrepare else { return nil }
    return "its update could not be prepared"
  }

  var isChanged: Bool { plan?.diff?.type != DiffType.none }
  var isNew: Bool { current == nil || current?.stop == true }

  /// Whether the file gives `region` as an expression, so that another run of the folder may put the job in another region.
  var hasComputedRegion: Bool {
    let submission = entry.value.submission
    guard submission.format != "json" else { return false }

    let body = HCLParser.parse(SourceFile(name: entry.path, text: submission.source)).result
    let regions = body.blocks("job").compactMap { $0.body.attribute("region") }
    return regions.contains { $0.expression.literalString == nil }
  }

  /// Whether other jobs would keep it from starting. A stage that waits for the job's own groups does not count.
  var isHeldByOtherJobs: Bool {
    job.taskGroups.contains { group in
      let reason = plan?.waitReasons[group.name]
      return reason == .dependencyFailed || reason == .dependency && group.dependency?.groups.isEmpty != false
    }
  }

  /// A group with an enabled `scaling` block is counted by whoever scales it. The file gives its first count and its bounds.
  private mutating func keepScaledCounts() {
    guard let current, current.stop != true else { return }

    for (place, group) in job.taskGroups.enumerated() {
      guard let scaling = group.scaling, scaling.enabled != false,
        let running = current.taskGroups.first(where: { $0.name == group.name })?.count
      else { continue }

      // As in a job's defaults, the lower bound is the written count unless it is given.
      let lowest: Int64 = scaling.min ?? Int64(group.count ?? 1)
      let kept: Int = Int(clamping: max(min(Int64(running), scaling.max ?? .max), lowest))
      job.taskGroups[place].scaling?.min = lowest
      job.taskGroups[place].count = kept
      if let written = group.count, written != kept {
        notes.append(
          "group \"\(group.name)\" has a scaling block, so its count is \(kept) and not the file's \(written)")
      }
    }
  }

  /// What would keep the job from being placed even if these jobs had ended, as lines of text. Empty if it would fit.
  /// - Parameter ignoringDependency: a job that is held back is not placed, and so would seem to fit.
  func obstacles(without others: [JobIdentity], ignoringDependency: Bool = false) throws -> [String] {
    var request = JobPlanRequest()
    request.job = job
    if ignoringDependency { request.job?.dependency = nil }
    let query = ["without": others.map { "\($0.namespace)/\($0.id)" }.joined(separator: " ")]

    let forecast: JobPlanResponse = try invocation.client.put(
      "/v1/job/\(job.id.pathEncoded)/plan", query, body: request)
    if let (group, metric) = forecast.failedTGAllocs.min(by: { $0.key < $1.key }) {
      return ["Its group \"\(group)\" cannot be placed:"] + placementFailureLines(metric)
    }

    // That no node is feasible is no failed placement for a system job.
    let fitsNowhere = job.taskGroups.allSatisfy { group in
      group.count == 0 || [WaitCode.constraints, .volume].contains(forecast.waitReasons[group.name] ?? "")
    }
    return fitsNowhere ? ["It has no feasible node."] : []
  }

  /// Registers exactly what was planned: a job that has changed since then is refused.
  func register() throws -> JobRegisterResponse {
    var request: JobRegisterRequest = .init()
    request.job = job
    request.submission = entry.value.submission
    request.enforceIndex = true
    request.jobModifyIndex = current?.jobModifyIndex ?? 0
    return try invocation.client.put("/v1/jobs", body: request)
  }

  /// Each job after those that its `dependency` blocks name and those whose services it uses, and otherwise in the given order.
  static func inDependencyOrder(_ jobs: [PlannedJob]) throws(CommandFailure) -> [PlannedJob] {
    var ordered: [PlannedJob] = []
    var waiting: [PlannedJob] = jobs
    while !waiting.isEmpty {
      let pending: Set<JobIdentity> = Set(waiting.map(\.job.identity))
      let isReady: (PlannedJob) -> Bool = { pending.isDisjoint(with: $0.job.prerequisites) }
      guard waiting.contains(where: isReady) else {
        let paths: String = waiting.map(\.entry.path).joined(separator: ", ")
        throw CommandFailure("The dependency blocks of these jobs wait for each other: \(paths)")
      }

      // Jobs may use each other's services, and then go together.
      let ready: [PlannedJob] = waiting.filter(isReady)
      let served: [PlannedJob] = ready.filter { user in !waiting.contains { user.job.usesService(of: $0.job) } }
      let next: [PlannedJob] = served.isEmpty ? ready : served
      let taken: Set<JobIdentity> = Set(next.map(\.job.identity))
      ordered += next
      waiting.removeAll { taken.contains($0.job.identity) }
    }
    return ordered
  }
}

extension Job {
  var csiPluginIDs: [String] { taskGroups.flatMap(\.tasks).compactMap { $0.csiPluginConfig?.id } }

  var prerequisites: [JobIdentity] { namedJobs.map { JobIdentity(identity.namespace, $0.name) } }

  /// Whether one of its groups uses a private service of another job.
  fileprivate func usesService(of other: Job) -> Bool {
    other.identity.namespace == identity.namespace && other.id != id && !usedNames.isDisjoint(with: other.privateNames)
  }

  /// Whether a `dependency` block asks for the other job to have ended.
  func awaitsEnd(of other: JobIdentity) -> Bool {
    other.namespace == identity.namespace && namedJobs.contains { $0.name == other.id && $0.goal != .healthy }
  }

  private var namedJobs: [Prerequisite] { ([dependency] + taskGroups.map(\.dependency)).flatMap { $0?.jobs ?? [] } }
}
