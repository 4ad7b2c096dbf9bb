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
    if try request.flag("reverse") {
      throw APIError.badRequest("the queue has one order: leave the query's reverse out")
    }
    let first: QueueBookmark? = request.pageToken.flatMap(QueueBookmark.init)
    let skipping: Int = first == nil ? try request.integer("next_token", clampedTo: 0...Int(Int32.max)) ?? 0 : 0
    let (jobs, next): ([QueuedJob], QueueBookmark?) = try await context.theServer().dryRuns.queuedJobs(
      from: first, skipping: skipping, limit: size, sees: { request.includes($0) },
      include: { request.hasPrefix($0.id) })
    var headers: HTTPHeaders = request.indexHeaders(index)
    if let next { headers["X-Nomad-NextToken"] = PageToken.encode(next.description) }
    return try request.json(jobs, headers: headers)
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
