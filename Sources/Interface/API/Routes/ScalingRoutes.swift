internal import ACL
internal import Codec
internal import HTTP
internal import Model
internal import Server
internal import State

let scalingRoutes: [Route] = [
  Route([.put, .post], "/v1/job/:id*/scale", .server, .namespace(.scaleJob, .submitJob)) { request, context in
    let body = try request.requiredBody(ScalingRequest.self)
    let response = try await context.theServer().jobs.scale(
      request.jobKey, body, namespace: request.namespace, asManagement: request.caller.hasManagementToken)
    return try request.answer(response)
  }.measured("job.scale", "job.write").inline()
    .about(ScalingRequest.self) { $0.target["Group"] ?? "" },
  Route([.get], "/v1/job/:id*/scale", .server, .namespace(.readJobScaling, .readJob), jobScale).inline(
    counting: InlineRecords.ofJob
  ).measured(
    "job.scale_status", "job.read"),
  Route([.get], "/v1/scaling/policies", .server, .listing(.listScalingPolicies, mayBeEmpty: true)) { request, context in
    let (state, index) = try await request.read(context, watching: [.table(.jobs)]) { $0.index(of: .jobs) }
    let job = request.query["job"] ?? ""
    let type = request.query["type"] ?? ""
    var jobs: OrderedTable<Identifier, JobKey> = state.scaledJobs
    if !job.isEmpty, request.namespace != "*" {
      let key: JobKey = JobKey(request.namespace, job)
      jobs = OrderedTable()
      for id in state.job(key)?.scalingPolicyIDs ?? [] { jobs.set(id, key) }
    }
    func listed(_ id: Identifier, _ key: JobKey) -> ScalingPolicy? {
      guard request.includes(key.namespace), job.isEmpty || key.id == job else { return nil }
      return state.scalingPolicy(id).flatMap { $0.type.hasPrefix(type) ? $0 : nil }
    }
    return try request.unfilteredPage(of: jobs, within: try request.identifierRange, index: index, select: listed) {
      policy in
      var stub: ScalingPolicyListStub = ScalingPolicyListStub()
      stub.id = policy.id
      stub.enabled = policy.enabled ?? true
      stub.type = policy.type
      stub.target = policy.target
      stub.createIndex = policy.createIndex
      stub.modifyIndex = policy.modifyIndex
      return stub
    }
  }.inline { _, state in state.scaledJobs.count }.measured("scaling.list_policies", "scaling.list"),
  Route([.get], "/v1/scaling/status", .leader, .itemsVisible(with: .readScalingPolicy, .operatorRead)) {
    request, context in
    guard let autoscaler = try context.theServer().admission.autoscaler else {
      throw APIError(
        .notImplemented, "the autoscaler is not enabled on the leader: set server { autoscaler { enabled = true } }")
    }
    let visible: [AutoscalerPolicyStatus] = await autoscaler.statuses.filter { status in
      status.target["Namespace"].map { request.allows(.readScalingPolicy, on: $0) } ?? request.allows(.operatorRead)
    }
    return try request.json(visible)
  },
  Route([.get], "/v1/scaling/policy/:id", .server, .scalingPolicy) { request, context in
    let id = request.parameter("id")
    let (state, index) = try await request.read(context, watching: [.table(.jobs)]) { $0.index(of: .jobs) }
    guard let policy = Identifier(id).flatMap(state.scalingPolicy) else {
      throw APIError.notFound("policy not found")
    }
    return try request.json(policy, headers: request.indexHeaders(index))
  }.inline().measured("scaling.get_policy", "scaling.read"),
]

extension Right {
  /// Reading the scaling policy that the path names.
  fileprivate static let scalingPolicy: Right = checked(.readScalingPolicy) { request, context in
    let id: String = request.parameter("id")
    guard let policy = Identifier(id).flatMap(try context.theServer().reader.scalingPolicy) else { return }
    try request.require(.readScalingPolicy, on: policy.namespace)
  }
}

/// How many instances each group has and should have.
private let jobScale: @Sendable (APIRequest, APIContext) async throws -> HTTPResponse = { request, context in
  let key = request.jobKey
  let (state, index) = try await request.read(context, watching: [.job(key), .jobAllocations(key)]) {
    max($0.job(key)?.modifyIndex ?? 0, $0.allocations(ofJob: key).map(\.value.modifyIndex).max() ?? 0)
  }
  guard let stored = state.job(key) else { throw APIError.notFound("job not found") }
  let job = stored.job
  var status = JobScaleStatus()
  status.jobID = key.id
  status.namespace = key.namespace
  status.jobCreateIndex = job.createIndex ?? 0
  status.jobModifyIndex = job.modifyIndex ?? 0
  status.jobStopped = job.stop ?? false
  let allocations = state.allocations(ofJob: key).map(\.value).filter { !$0.isTerminal && !$0.isStandby }
  for group in job.taskGroups {
    var part = TaskGroupScaleStatus()
    part.desired = group.count ?? 1
    for allocation in allocations where allocation.groupName == group.name {
      part.placed += 1
      if allocation.clientStatus == .running { part.running += 1 }
      switch allocation.deploymentStatus?.healthy {
      case true?: part.healthy += 1
      case false?: part.unhealthy += 1
      case nil: break
      }
    }
    part.events = stored.scalingEvents[group.name] ?? []
    status.taskGroups[group.name] = part
  }
  return try request.json(status, headers: request.indexHeaders(index))
}
