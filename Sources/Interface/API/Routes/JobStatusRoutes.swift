internal import Codec
internal import HTTP
internal import Model
internal import Scheduler
internal import State

/// `/v1/jobs/statuses`: jobs with their allocations and latest deployment in one answer, the last changed first.
let jobStatusRoutes: [Route] = [
  Route([.get, .post], "/v1/jobs/statuses", .server, .listing(.readJob)) { request, context in
    let body = try request.body(JobStatusesRequest.self)
    if !request.http.body.isEmpty, body.jobs.isEmpty { throw APIError.badRequest("no jobs in request") }
    let (state, index) = try await request.read(context, watching: healthTables.map(WatchKey.table)) { $0.healthIndex }
    let jobs = try request.selected(try body.jobs(in: state, request).filter { request.sees($0.key.namespace) }) {
      $0.job
    }
    let statuses = jobs.map { JobStatusEntry($0, state) }.sorted { PagePosition($0.token) < PagePosition($1.token) }
    return try request.page(statuses, index: index, precedes: { PagePosition($0) < PagePosition($1) }) { $0.token }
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

  /// The named jobs, or else those of the request's namespace; launched jobs only when they are asked for.
  func jobs(in state: StateReader, _ request: APIRequest) throws(APIError) -> [StoredJob] {
    let found: [StoredJob]
    if jobs.isEmpty {
      found = request.namespace == "*" ? state.jobs.map { $0.1 } : state.jobs(inNamespace: request.namespace)
    } else {
      let fallback = request.namespace == "*" ? "default" : request.namespace
      found = Set(jobs.map { JobKey($0.namespace.isEmpty ? fallback : $0.namespace, $0.id) }).compactMap {
        state.job($0)
      }
    }
    if try request.flag("include_children") || includeChildren { return found }
    return found.filter { ($0.spec.value.parentID ?? "").isEmpty }
  }
}

/// A page token: a modify index, optionally followed by a dot and the job, which orders jobs that changed together.
private struct PagePosition: Comparable {
  let modifyIndex: UInt64
  let job: Substring

  init(_ token: String) {
    let parts = token.split(separator: ".", maxSplits: 1)
    modifyIndex = UInt64(parts.first, in: 0...UInt64.max) ?? .max
    job = parts.count == 2 ? parts[1] : ""
  }

  static func < (left: PagePosition, right: PagePosition) -> Bool {
    (right.modifyIndex, left.job) < (left.modifyIndex, right.job)
  }
}

/// One job of the answer. Its members are looked up when it is written, so only the requested page costs that work.
private struct JobStatusEntry: Record {
  private var source: (job: StoredJob, state: StateReader)?
  private(set) var token: String = ""

  init() {}

  init(_ job: StoredJob, _ state: StateReader) {
    source = (job, state)
    token = "\(job.modifyIndex).\(job.key.namespace).\(job.key.id)"
  }

  static func == (left: JobStatusEntry, right: JobStatusEntry) -> Bool { left.token == right.token }

  mutating func visit<V: FieldVisitor>(_ v: inout V) {
    guard let (stored, state) = source else { return }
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
    show(19, "Health", JobHealth(of: stored, in: state))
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
