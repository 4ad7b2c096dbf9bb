internal import ACL
internal import Codec
internal import HTTP
internal import Model
internal import Server

let jobLaunchRoutes: [Route] = [
  Route([.put, .post], "/v1/job/:id*/dispatch", .server, .namespace(.dispatchJob)) { request, context in
    let body = try request.body(JobDispatchRequest.self)
    if !body.jobID.isEmpty, body.jobID != request.parameter("id") { throw APIError.badRequest("Job ID does not match") }
    let response = try await context.theServer().jobs.dispatch(
      request.jobKey, body, idempotencyToken: request.query["idempotency_token"] ?? "",
      asManagement: request.caller.hasManagementToken)
    return try request.json(response, headers: request.indexHeaders(response.index))
  }.measured("job.dispatch", "job.write").inline(),
  Route([.put, .post], "/v1/job/:id*/dispatch/payload", .server, .namespace(.dispatchJob)) { request, context in
    // For senders that know nothing of this interface, such as webhooks: whatever the body is, the job gets it.
    var dispatch = JobDispatchRequest()
    dispatch.payload = Blob(request.http.body)
    let response = try await context.theServer().jobs.dispatch(
      request.jobKey, dispatch, idempotencyToken: request.query["idempotency_token"] ?? "",
      asManagement: request.caller.hasManagementToken)
    return try request.json(response, headers: request.indexHeaders(response.index))
  }.measured("job.dispatch", "job.write").inline(),
  Route([.put, .post], "/v1/job/:id*/periodic/force", .server, .namespace(.dispatchJob, .submitJob, .forcePeriodicJob))
  { request, context in
    let response = try await context.theServer().jobs.forcePeriodic(request.jobKey)
    return try request.json(response, headers: request.indexHeaders(response.index))
  }.measured("periodic.force", "periodic.write").inline(),
]
