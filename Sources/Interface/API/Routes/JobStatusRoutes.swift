internal import Codec
internal import HTTP
internal import Model
internal import Server
internal import State

/// `/v1/jobs/statuses`: jobs with their allocations and latest deployment in one answer, the last changed first.
let jobStatusRoutes: [Route] = [
  Route([.get, .post], "/v1/jobs/statuses", .scheduler, .listing(.readJob)) { request, context in
    let body = try request.body(JobStatusesRequest.self)
    if !request.http.body.isEmpty, body.jobs.isEmpty { throw APIError.badRequest("no jobs in request") }
    let (state, index) = try await request.read(context, watching: healthTables.map(WatchKey.table)) { $0.healthIndex }
    let filter: ListFilter = try .init(request.query["filter"])
    let found = try request.pageRows(of: try body.order(in: state, request), within: nil) {
      key, _ throws(APIError) -> StoredJob? in
      let isVisible: Bool = body.jobs.isEmpty ? request.includes(key.job.namespace) : request.sees(key.job.namespace)
      guard isVisible, let job = state.job(key.job) else { return nil }
      return try filter.selects(job.job) ? job : nil
    }

    // The last row may be the first of the next page, which only gives the token.
    let jobs: [StoredJob] = found.prefix(try request.pageSize ?? found.count).map { $0.row }
    let health: [JobHealth] = try await context.theServer().dryRuns.health(of: jobs, in: state)

    let shared: Shared<StateReader> = Shared(state)
    return try request.firstPage(
      of: found[...], index: index, key: \.key.token,
      write: { _, writer in
        context.encodedStatuses.write(Array(zip(jobs, health)), of: shared.value, to: &writer) {
          JobStatusEntry(source: ($0, shared, $1))
        }
      })
  }.measured("jobs.statuses", "job.list").filtered().reading().withBodyInGET()
]

/// The optional body, which names the jobs to report.
private struct JobStatusesRequest: Record {
  struct Name: Record {
    var id: String = ""
    var namespace: String = ""

    mutating func visit<V: FieldVisitor>(_ v: inout V) {
      v.field(1, "ID", &id)
      v.field(2, "Namespace", &namespace)
    }
  }

  var jobs: [Name] = []
  var includeChildren: Bool = false

  mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Jobs", &jobs)
    v.field(2, "IncludeChildren", &includeChildren)
  }

  /// The named jobs, or else all; launched jobs only when they are asked for.
  func order(in state: StateReader, _ request: APIRequest) throws(APIError) -> JobChangeOrder {
    let hasChildren: Bool = try request.flag("include_children") || includeChildren
    if jobs.isEmpty { return hasChildren ? state.jobsByChange : state.topJobsByChange }
    let fallback: String = request.namespace == "*" ? "default" : request.namespace
    let named: Set<JobKey> = Set(jobs.map { JobKey($0.namespace.isEmpty ? fallback : $0.namespace, $0.id) })
    return JobChangeOrder(named.compactMap(state.job).filter { hasChildren || ($0.spec.value.parentID ?? "").isEmpty })
  }
}

/// One job of the answer. Its members are looked up when it is written.
private struct JobStatusEntry: Record {
  var source: (job: StoredJob, state: Shared<StateReader>, health: JobHealth)?

  static func == (left: JobStatusEntry, right: JobStatusEntry) -> Bool { left.source?.job.key == right.source?.job.key }

  mutating func visit<V: FieldVisitor>(_ v: inout V) {
    guard let stored = source?.job, let state = source?.state.value, let health = source?.health else { return }
    func show<T: FieldValue>(_ tag: Int, _ name: StaticString, _ value: T) {
      var value = value
      v.field(tag, name, &value)
    }
    let job = stored.spec.value
    let allocations = state.allocations(ofJob: stored.key).filter { $0.value.job.value.createIndex == job.createIndex }
    let children: [JobStatus]? = job.launchesChildren ? Self.childStatuses(of: stored.key, state) : nil
    show(1, "ID", job.id)
    show(2, "Namespace", stored.key.namespace)
    show(3, "Name", job.name ?? job.id)
    show(4, "Type", job.type ?? .service)
    show(5, "NodePool", job.nodePool ?? "default")
    show(6, "Datacenters", job.datacenters)
    show(7, "Priority", job.priority ?? 0)
    show(8, "Version", job.version ?? 0)
    show(9, "SubmitTime", job.submitTime ?? 0)
    show(10, "ModifyIndex", stored.modifyIndex)
    show(11, "Allocs", allocations.map { Self.summary(of: $0.value) })
    show(12, "GroupCountSum", job.taskGroups.reduce(0) { $0 &+ ($1.count ?? 1) })
    show(13, "ChildStatuses", children)
    show(14, "ParentID", job.parentID ?? "")
    show(15, "LatestDeployment", state.latestDeployment(ofJob: stored.key).map { Self.summary(of: $0.value) })
    show(16, "Stop", stored.isStopped)
    show(17, "IsPack", job.meta["pack.name"] != nil)
    show(18, "Status", stored.status)
    show(19, "Health", health)

    // A launch's ID is a hash, so lists tell the launches of a sweep apart by their parameters.
    if job.dispatched, let parameters = job.parameterizedJob {
      let names = Set(parameters.metaRequired + parameters.metaOptional)
      show(20, "DispatchMeta", job.meta.filter { names.contains($0.key) })
    }
  }

  private static func childStatuses(of key: JobKey, _ state: StateReader) -> [JobStatus] {
    // The id of a launched job is its parent's, a slash and more.
    state.jobs(inNamespace: key.namespace, prefix: key.id + "/").filter { $0.spec.value.parentID == key.id }.map {
      $0.status
    }
  }

  private static func summary(of allocation: StoredAllocation) -> JSONValue {
    let healthy: JSONValue = allocation.deploymentStatus?.healthy.map { JSONValue.bool($0) } ?? .null
    let deployment: JSONValue = ["Canary": .bool(allocation.deploymentStatus?.canary ?? false), "Healthy": healthy]
    let followUp: String = allocation.followupEvalID.isNone ? "" : allocation.followupEvalID.description
    let hasPausedTask: Bool = allocation.taskStates.values.contains { $0.isPaused }
    return [
      "ID": .string(allocation.id.description), "Group": .string(allocation.groupName),
      "ClientStatus": .string(allocation.clientStatus.rawValue), "NodeID": .string(allocation.nodeID.description),
      "DeploymentStatus": deployment, "JobVersion": .int(Int64(clamping: allocation.job.value.version ?? 0)),
      "FollowupEvalID": .string(followUp), "HasPausedTask": .bool(hasPausedTask),
    ]
  }

  private static func summary(of deployment: Deployment) -> JSONValue {
    let withCanaries = deployment.taskGroups.values.filter { $0.desiredCanaries > 0 }
    let allAutoPromote: Bool = !withCanaries.isEmpty && withCanaries.allSatisfy { $0.autoPromote }
    let requiresPromotion: Bool = deployment.status == .running && withCanaries.contains { !$0.promoted }
    return [
      "ID": .string(deployment.id.description), "IsActive": .bool(deployment.isActive),
      "JobVersion": .int(Int64(clamping: deployment.jobVersion)), "Status": .string(deployment.status.rawValue),
      "StatusDescription": .string(deployment.statusDescription), "AllAutoPromote": .bool(allAutoPromote),
      "RequiresPromotion": .bool(requiresPromotion),
    ]
  }
}
