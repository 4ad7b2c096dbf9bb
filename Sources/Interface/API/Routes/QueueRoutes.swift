internal import Codec
internal import HTTP
internal import Model
internal import Scheduler
internal import Server
internal import State

private let longestQueuePage: Int = 1000

/// What jobs wait for. Nomad has none of these.
let queueRoutes: [Route] = [
  Route([.get], "/v1/queue/jobs", .leader, .listing(.readJob)) { request, context in
    let (_, index) = try await request.read(context, watching: healthTables.map(WatchKey.table)) { $0.healthIndex }
    let asked: Int = try request.integer("per_page", clampedTo: 0...longestQueuePage) ?? 0
    let size: Int = asked > 0 ? asked : longestQueuePage
    // The token is the number of jobs before the page, and may go on with the job that begins it.
    let token: String = request.pageToken ?? "0"
    guard let start = Int(token.cut(atFirst: ".")?.before ?? token, in: 0...Int(Int32.max)) else {
      throw APIError.badRequest(
        "the query's next_token is \"\(token)\": send X-Nomad-NextToken or a number of jobs to skip")
    }
    let jobs: [QueuedJob] = try await context.theServer().dryRuns.queuedJobs(
      from: token.cut(atFirst: ".").map { JobKey(token: $0.after) }, skipping: start, limit: size + 1
    ) {
      (request.namespace == "*" || request.namespace == $0) && request.sees($0)
    }
    var headers = request.indexHeaders(index)
    if let next = jobs.dropFirst(size).first {
      headers["X-Nomad-NextToken"] = PageToken.encode("\(start + size).\(JobKey(next.namespace, next.jobID).token)")
    }
    return try request.json(Array(jobs.prefix(size)), headers: headers)
  },
  Route([.get], "/v1/queue/tenants", .leader, .listing(.readJob)) { request, context in
    let (_, index) = try await request.read(context, watching: healthTables.map(WatchKey.table)) { $0.healthIndex }
    let tenants: [QueueTenant] = try await context.theServer().dryRuns.queueTenants { request.allows(.readJob, on: $0) }
    return try request.json(tenants, headers: request.indexHeaders(index))
  },
  Route([.get], "/v1/job/:id*/dependencies", .server, .namespace(.readJob)) { request, context in
    let (state, index) = try await request.read(context, watching: healthTables.map(WatchKey.table)) { $0.healthIndex }
    guard state.job(request.jobKey) != nil else { return request.missing("job not found", index: index) }
    return try request.json(DependencyGate.chain(of: request.jobKey, state), headers: request.indexHeaders(index))
  },
]
