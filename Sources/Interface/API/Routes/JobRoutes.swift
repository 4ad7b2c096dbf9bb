internal import Codec
internal import HTTP
internal import Model
internal import Server
internal import State

private let put: [HTTPMethod] = [.put, .post]

let jobRoutes: [Route] = [
  Route([.get], "/v1/jobs", .server, .listing(.listJobs), listJobs).measured("job.list", "job.list").filtered()
    .inline(counting: InlineRecords.ofJobList),
  Route(put, "/v1/jobs", .server, .registration, registerJob).measured("job.register", "job.write").inRegionOfJob(
    JobRegisterRequest.self),
  Route(put, "/v1/jobs/parse", .agent, .namespace(.parseJob, .submitJob), parseJob),
  Route(put, "/v1/validate/job", .server, .validation) { request, context in
    var body = try request.requiredBody(JobValidateRequest.self)
    guard let job = body.job else { throw APIError.badRequest("Job must be specified: send {\"Job\": {…}}") }
    body.job = request.placed(job, body.namespace)
    return try await request.validate(body, context)
  }.measured("job.validate", "job.read").reading().inRegionOfJob(JobValidateRequest.self),
  Route([.get], "/v1/job/:id*/allocations", .server, .namespace(.readJob), jobAllocations).measured(
    "job.allocations", "job.list"
  ).filtered().inline(counting: InlineRecords.ofJob),
  Route([.get], "/v1/job/:id*/evaluations", .server, .namespace(.readJob)) { request, context in
    let key = request.jobKey
    let (state, index) = try await request.read(context, watching: [.jobEvaluations(key), .table(.evaluations)]) {
      $0.evaluations(ofJob: key).map(\.value.modifyIndex).max() ?? $0.lastChange(of: .evaluations)
    }
    let evaluations = state.evaluations(ofJob: key).sorted { $0.value.createIndex > $1.value.createIndex }
    return try request.list(try request.selected(evaluations) { $0.value }, index: index) { $0.value }
  }.measured("job.evaluations", "job.list").filtered().inline(counting: InlineRecords.ofJob),
  Route([.get], "/v1/job/:id*/deployments", .server, .namespace(.readJob)) { request, context in
    let key = request.jobKey
    let (state, index) = try await request.read(context, watching: [.jobDeployments(key)]) {
      $0.deployments(ofJob: key).map(\.value.modifyIndex).max() ?? $0.index(of: .deployments)
    }
    let deployments = state.deployments(ofJob: key).sorted { $0.value.createIndex > $1.value.createIndex }
    return try request.list(try request.selected(deployments) { $0.value }, index: index) { $0.value }
  }.measured("job.deployments", "job.list").filtered().inline(counting: InlineRecords.ofJob),
  Route([.get], "/v1/job/:id*/deployment", .server, .namespace(.readJob)) { request, context in
    let key = request.jobKey
    let (state, index) = try await request.read(context, watching: [.jobDeployments(key)]) {
      $0.latestDeployment(ofJob: key)?.value.modifyIndex ?? $0.index(of: .deployments)
    }
    let latest = state.latestDeployment(ofJob: key)?.value
    return try request.json(latest, headers: request.indexHeaders(index))
  }.measured("job.latest_deployment", "job.read").inline(counting: InlineRecords.ofJob),
  Route([.get], "/v1/job/:id*/summary", .server, .namespace(.readJob)) { request, context in
    let key = request.jobKey
    let (state, index) = try await request.read(
      context, watching: [.job(key), .jobAllocations(key), .jobEvaluations(key)]
    ) {
      max($0.index(of: .jobSummaries), $0.job(key)?.modifyIndex ?? 0)
    }
    guard let summary = state.summary(ofJob: key) else { return request.missing("job not found", index: index) }
    return try request.json(summary, headers: request.indexHeaders(index))
  }.measured("job_summary.get_job_summary", "job.read").inline(counting: InlineRecords.ofJob),
  Route([.get], "/v1/job/:id*/versions", .server, .namespace(.readJob), jobVersions).measured(
    "job.get_job_versions", "job.read"),
  Route([.get], "/v1/job/:id*/why", .scheduler, .namespace(.readJob)) { request, context in
    let answer = try await context.theServer().dryRuns.explainPlacement(
      of: request.jobKey, showsNodes: request.allows(.nodeRead))
    return try request.json(answer, headers: request.indexHeaders(answer.index))
  },
  verdictRoute,
  Route(put, "/v1/job/:id*/plan", .server, .plan) { request, context in
    var body = try request.requiredBody(JobPlanRequest.self)
    try sameJob(request, body.job)
    if let job = body.job { body.job = request.placed(job, body.namespace) }
    let absent = try jobsToLeaveOut(request)
    let plan = try await context.theServer().dryRuns.plan(body, namespace: request.namespace, without: absent) {
      request.allows(.readJob, on: $0)
    }
    return try request.json(plan, headers: request.indexHeaders(plan.index))
  }.measured("job.plan", "job.write").inRegionOfJob(JobPlanRequest.self),
  Route(put, "/v1/job/:id*/evaluate", .server, .namespace(.submitJob, .evaluateJob)) { request, context in
    let body = try request.body(JobEvaluateRequest.self)
    if !body.jobID.isEmpty, body.jobID != request.parameter("id") { throw APIError.badRequest("Job ID does not match") }
    return try request.answer(try await context.theServer().jobs.evaluate(request.jobKey, body.evalOptions))
  }.measured("job.evaluate", "job.write").inline(),
  Route(put, "/v1/job/:id*/promote-templates", .server, .namespace(.submitJob, .promoteDeployment)) {
    request, context in
    let response: TemplatePromotionResponse = try await context.theServer().allocations.promoteTemplates(
      of: request.jobKey, groups: try request.body(DeploymentPromoteRequest.self).groups)
    return try request.json(response, headers: request.indexHeaders(response.index))
  }.measured("job.promote_templates", "job.write"),
  Route(put, "/v1/job/:id*/restart-batch", .server, .namespace(.readJob, .allocLifecycle)) { request, context in
    let body: RestartBatchRequest = try request.requiredBody(RestartBatchRequest.self)
    // A caller who cannot restart anything must not hold drains and updates up.
    let reserves: Bool = request.allows(.allocLifecycle, on: request.jobKey.namespace)
    return try request.json(
      try await context.theServer().dryRuns.restartBatch(body, of: request.jobKey, reserves: reserves))
  },
  Route(put, "/v1/job/:id*/revert", .server, .revert) { request, context in
    let body = try request.requiredBody(JobRevertRequest.self)
    try requireJobID(request, body.jobID)
    return try await request.register(
      try context.theServer().jobs.registration(reverting: request.jobKey, body), context)
  }.measured("job.revert", "job.write"),
  Route(put, "/v1/job/:id*/stable", .server, .namespace(.submitJob, .stableJob)) { request, context in
    let body = try request.requiredBody(JobStabilityRequest.self)
    try requireJobID(request, body.jobID)
    let response = try await context.theServer().jobs.setStability(request.jobKey, body)
    return try request.json(response, headers: request.indexHeaders(response.index))
  }.measured("job.stable", "job.write").inline(),
  Route([.get], "/v1/job/:id*/submission", .server, .namespace(.readJob)) { request, context in
    let key = request.jobKey
    let (state, index) = try await request.read(context, watching: [.job(key)]) {
      $0.job(key)?.modifyIndex ?? $0.index(of: .jobs)
    }
    guard let job = state.job(key) else { throw APIError.notFound("job source not found: there is no such job") }
    let number = try request.integer("version", clampedTo: 0...UInt64.max) ?? job.spec.value.version ?? 0
    guard let version = job.version(number), var submission = version.submission?.value else {
      throw APIError.notFound("job source not found: no text is kept of version \(number)")
    }
    submission.namespace = key.namespace
    submission.jobID = key.id
    submission.version = number
    submission.jobIndex = version.spec.value.jobModifyIndex ?? 0
    return try request.json(submission, headers: request.indexHeaders(index))
  }.measured("job.get_job_submission", "job.read"),
  Route([.get], "/v1/job/:id*/services", .server, .namespace(.readJob)) { request, context in
    let (state, index) = try await request.read(context, watching: [.table(.services)]) { $0.index(of: .services) }
    guard state.job(request.jobKey) != nil else { throw APIError.notFound("job not found") }
    let registrations = state.allocations(ofJob: request.jobKey).flatMap { state.registrations(of: $0.value) }
    return try request.json(registrations, headers: request.indexHeaders(index))
  }.inline(counting: InlineRecords.ofJob).measured("job.get_service_registrations", "job.read"),
  Route(put, "/v1/job/:id*/versions/:tag/tag", .server, .namespace(.submitJob, .tagJobVersion)) { request, context in
    let body = try request.body(JobTagRequest.self)
    var tag = JobVersionTag()
    tag.name = request.parameter("tag")
    tag.description = body.description
    let version: UInt64? = body.latest && body.version == 0 ? nil : body.version
    let (tagged, index) = try await context.theServer().jobs.tag(request.jobKey, tag, version: version)
    var answer = JSONObject()
    answer["Name"] = .string(tagged.name)
    answer["Description"] = .string(tagged.description)
    answer["TaggedTime"] = .int(tagged.taggedTime)
    answer["Index"] = .int(Int64(clamping: index))
    answer["LastContact"] = 0
    answer["KnownLeader"] = true
    answer["NextToken"] = ""
    return try request.json(answer, headers: request.indexHeaders(index))
  }.measured("job.tag_version", "job.write"),
  Route([.delete], "/v1/job/:id*/versions/:tag/tag", .server, .namespace(.submitJob, .tagJobVersion)) {
    request, context in
    let index = try await context.theServer().jobs.removeTag(request.jobKey, request.parameter("tag"))
    var response = JobRegisterResponse()
    response.jobModifyIndex = index
    response.index = index
    response.knownLeader = true
    return try request.answer(response)
  }.inline().measured("job.tag_version", "job.write"),
  Route([.get], "/v1/job/:id*", .server, .namespace(.readJob)) { request, context in
    let key = request.jobKey
    let (state, index) = try await request.read(context, watching: [.job(key)]) {
      $0.job(key)?.modifyIndex ?? $0.index(of: .jobs)
    }
    guard let job = state.job(key) else { return request.missing("job not found", index: index) }
    return try request.json(job.job, headers: request.indexHeaders(index))
  }.measured("job.get_job", "job.read").inline(counting: InlineRecords.ofJob),
  Route(put, "/v1/job/:id*", .server, .registration) { request, context in
    let body = try request.registration()
    try sameJob(request, body.job)
    return try await request.register(body, context)
  }.measured("job.register", "job.write").inRegionOfJob(JobRegisterRequest.self),
  Route([.delete], "/v1/job/:id*", .server, .deregistration) { request, context in
    let (purge, priority) = (
      try request.flag("purge"), try request.integer("eval_priority", in: -(1 << 31)...(1 << 31)) ?? 0
    )
    let noShutdownDelay = try request.flag("no_shutdown_delay")
    let regions: [String]? = try context.theServer().reader.job(request.jobKey)?.spec.value.regionNames
    let isGlobal: Bool = try request.flag("global")
    do {
      let response = try await context.theServer().jobs.deregister(
        request.jobKey, purge: purge, evalPriority: priority, noShutdownDelay: noShutdownDelay)
      if isGlobal, let regions { try await request.stop(in: regions, context) }
      return try request.answer(response)
    } catch let error as ServerError where error.kind == .notFound {
      // Nomad's client does not encode a tag's name, so the removal of a tag with a slash ends here.
      if request.jobKey.id.hasSuffix("/tag"), request.jobKey.id.contains("/versions/") {
        throw APIError.notFound("no tag was removed: write a slash in its name as %2F, or use `job tag unset`")
      }
      // Stopping what is not there has what it wants: clients delete twice and expect success, without an evaluation.
      var response = JobRegisterResponse()
      response.index = try context.theServer().reader.index
      response.knownLeader = true
      return try request.answer(response)
    }
  }.measured("job.deregister", "job.write"),
]

extension APIRequest {
  /// The job that the path names, in the namespace asked for.
  var jobKey: JobKey { JobKey(namespace, parameter("id")) }

  /// The body of a registration: `{"Job": …}`.
  func registration() throws(APIError) -> JobRegisterRequest {
    var body = try requiredBody(JobRegisterRequest.self)
    guard let job = body.job else { throw .badRequest("Job must be specified: send {\"Job\": {…}}") }
    if job.id.isEmpty { throw .badRequest("Job ID hasn't been provided") }
    body.job = placed(job, body.namespace)
    return body
  }

  /// The job in the namespace that the query names, or else the body. Its own comes last: `/v1/jobs/parse` and libraries
  /// write "default" into every job that names none.
  func placed(_ job: Job, _ namespace: String) -> Job {
    var job = job
    for asked in [namespace, query["namespace"] ?? http.headers["X-Nomad-Namespace"] ?? ""]
    where !asked.isEmpty && asked != "*" { job.namespace = asked }
    // The request has come to this region because of its query.
    if let region = query["region"], !region.isEmpty { job.region = region }
    return job
  }

  func answer(_ response: JobRegisterResponse) throws(APIError) -> HTTPResponse {
    try json(response, headers: indexHeaders(response.index))
  }
}

private func sameJob(_ request: APIRequest, _ job: Job?) throws(APIError) {
  guard let job else { throw .badRequest("Job must be specified: send {\"Job\": {…}}") }
  if job.id.isEmpty { throw .badRequest("Job must have a valid ID") }
  if job.id != request.parameter("id") { throw .badRequest("Job ID does not match name") }
}

/// Without this `{}`, or a body whose fields have other names, would be about version 0.
private func requireJobID(_ request: APIRequest, _ id: String) throws(APIError) {
  if id.isEmpty { throw .badRequest("JobID must be specified") }
  if id != request.parameter("id") { throw .badRequest("Job ID does not match") }
}

private let listJobs: @Sendable (APIRequest, APIContext) async throws -> HTTPResponse = { request, context in
  let (state, index) = try await request.read(context, watching: [.table(.jobs), .table(.jobSummaries)]) {
    max($0.index(of: .jobs), $0.index(of: .jobSummaries))
  }
  return try request.jobPage(state, context, index: index, withMeta: try request.flag("meta"))
}

private let registerJob: @Sendable (APIRequest, APIContext) async throws -> HTTPResponse = { request, context in
  try await request.register(try request.registration(), context)
}

/// HCL text to the job as JSON.
private let parseJob: @Sendable (APIRequest, APIContext) async throws -> HTTPResponse = { request, context in
  guard !request.http.body.isEmpty else { throw APIError.badRequest("the request has no body") }
  let isPretty: Bool = try request.flag("pretty")
  let job: [UInt8] =
    try await context.parsers?.job(from: request.http.body, isPretty: isPretty)
    ?? JobspecParsing.job(from: request.http.body, isPretty: isPretty)
  return HTTPResponse(headers: ["Content-Type": "application/json"], bytes: job)
}

private let jobAllocations: @Sendable (APIRequest, APIContext) async throws -> HTTPResponse = { request, context in
  let key = request.jobKey
  let (state, index) = try await request.read(context, watching: [.jobAllocations(key)]) {
    $0.allocations(ofJob: key).map(\.value.modifyIndex).max() ?? $0.lastChange(of: .allocations)
  }
  let createIndex = state.job(key)?.spec.value.createIndex
  let all = try request.flag("all")
  let allocations = state.allocations(ofJob: key).filter { all || $0.value.job.value.createIndex == createIndex }
  let record = try ListFilter(request.query["filter"]).allocationRecord
  let selected = try request.selected(allocations) { record($0.value) }
  return try request.list(selected, index: index) { AllocationListStub(of: $0.value) }
}

/// The version that all others are compared with, where the query names one by number or tag.
private func comparedVersion(_ request: APIRequest, _ versions: [Job]) throws(APIError) -> Job? {
  if let number = try request.integer("diff_version", clampedTo: Int64.min...Int64.max) {
    guard let found = versions.first(where: { $0.version == UInt64(clamping: number) }) else {
      throw .notFound("version \(number) not found")
    }
    return found
  }
  guard let tag = request.query["diff_tag"], !tag.isEmpty else { return nil }
  guard let found = versions.first(where: { $0.versionTag?.name == tag }) else {
    throw .notFound("tag \"\(tag)\" not found")
  }
  return found
}

private let jobVersions: @Sendable (APIRequest, APIContext) async throws -> HTTPResponse = { request, context in
  let key = request.jobKey
  let (state, index) = try await request.read(context, watching: [.job(key)]) {
    $0.job(key)?.modifyIndex ?? $0.index(of: .jobVersions)
  }
  guard let job = state.job(key) else { return request.missing("job versions not found", index: index) }
  var response = JobVersionsResponse()
  response.versions = job.allVersions
  response.index = index
  response.knownLeader = context.knowsLeader
  let base = try comparedVersion(request, response.versions)
  if let base {
    response.diffs = response.versions.map { job.diff(from: base, to: $0) }
  } else if try request.flag("diffs") {
    for place in response.versions.indices.dropLast() {
      response.diffs.append(job.diff(from: response.versions[place + 1], to: response.versions[place]))
    }
  }
  return try request.json(response, headers: request.indexHeaders(index))
}

extension StoredJob {
  /// The difference of two of its versions, with the tags that stood for other digests.
  fileprivate func diff(from old: Job, to new: Job) -> JobDiff {
    var diff: JobDiff = .betweenVersions(old, new)
    let before: Job? = version(old.version ?? 0)?.reverted
    for group in version(new.version ?? 0)?.reverted.taskGroups ?? [] {
      for (image, digest) in group.pinnedImages.sorted(by: { $0.key < $1.key }) {
        guard let earlier = before?.group(named: group.name)?.pinnedImages[image], earlier != digest else { continue }
        diff.addImage(image, from: earlier, to: digest, inGroup: group.name)
      }
    }
    return diff
  }
}

/// The jobs of `?without=`. A job that the token may not read is treated like a job that does not exist.
private func jobsToLeaveOut(_ request: APIRequest) throws(APIError) -> [JobKey] {
  var keys: Set<JobKey> = []
  for name in (request.query["without"] ?? "").split(separator: " ") {
    let parts = name.split(separator: "/", maxSplits: 1).map(String.init)
    guard parts.count == 2 else { throw .badRequest("without takes namespace/job, not \"\(name)\"") }

    if request.allows(.readJob, on: parts[0]) { keys.insert(JobKey(parts[0], parts[1])) }
  }
  return keys.sorted()
}
