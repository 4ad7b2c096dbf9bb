internal import Codec
internal import HTTP
internal import Model
internal import Server
internal import State

let allocationRoutes: [Route] = [
  Route([.get], "/v1/allocations", .server, .listing(.readJob)) { request, context in
    let (state, index) = try await request.read(context, watching: [.table(.allocations)]) {
      $0.lastChange(of: .allocations)
    }
    let withResources = try request.flag("resources")
    let withStates = request.query["task_states"] == nil ? true : try request.flag("task_states")
    return try request.chronologicalPage(
      of: state.allocations, order: state.allocationsByCreation, index: index,
      where: { request.includes($0.jobKey.namespace) },
      record: try ListFilter(request.query["filter"]).allocationRecord,
      show: { AllocationListStub(of: $0, withResources: withResources, withStates: withStates) })
  }.measured("alloc.list", "alloc.list").filtered().inline { _, state in state.allocations.count },
  Route([.get], "/v1/allocation/:id", .server, .allocation(.readJob)) { request, context in
    let id = try request.identifier("id", "alloc")
    let (state, index) = try await request.read(context, watching: [.allocation(id)]) {
      $0.allocation(id)?.value.modifyIndex ?? $0.index(of: .allocations)
    }
    guard let allocation = state.allocation(id)?.value else { return request.missing("alloc not found", index: index) }
    return try request.json(
      allocation.allocation(includingJob: true).withOldResources(), headers: request.indexHeaders(index))
  }.measured("alloc.get_alloc", "alloc.read").inline(counting: InlineRecords.ofAllocation),
  Route([.put, .post], "/v1/allocation/:id/stop", .server, .allocation(.allocLifecycle)) { request, context in
    let response = try await context.theServer().allocations.stopAllocation(
      try request.identifier("id", "alloc"), noShutdownDelay: try request.flag("no_shutdown_delay"),
      reschedule: try request.flag("reschedule"), prepare: try request.flag("prepare"),
      maxParallel: try request.integer("max_parallel", in: 1...Int(Int32.max)))
    return try request.json(response, headers: request.indexHeaders(response.index))
  }.measured("alloc.stop", "alloc.write").inline(),
  Route([.get], "/v1/allocation/:id/services", .server, .allocation(.readJob)) { request, context in
    let id = try request.identifier("id", "alloc")
    let (state, index) = try await request.read(context, watching: [.allocation(id)]) {
      $0.allocation(id)?.value.modifyIndex ?? $0.index(of: .allocations)
    }
    guard let allocation = state.allocation(id)?.value else { throw APIError.notFound("alloc not found") }
    return try request.json(state.registrations(of: allocation), headers: request.indexHeaders(index))
  }.inline(counting: InlineRecords.ofAllocation).measured("alloc.get_service_registrations", "alloc.list"),
]

let evaluationRoutes: [Route] = [
  Route([.get], "/v1/evaluations", .server, .listing(.readJob)) { request, context in
    let (state, index) = try await request.read(context, watching: [.table(.evaluations)]) {
      $0.lastChange(of: .evaluations)
    }
    let job = request.query["job"] ?? ""
    let status = request.query["status"] ?? ""
    return try request.chronologicalPage(
      of: state.evaluations, order: state.evaluationsByCreation, index: index,
      where: {
        request.includes($0.namespace) && (job.isEmpty || $0.jobID == job)
          && (status.isEmpty || $0.status.rawValue == status)
      }, record: { $0 }, show: { $0 })
  }.measured("eval.list", "eval.list").filtered().inline { _, state in state.evaluations.count },
  Route([.delete], "/v1/evaluations", .server, .management) { request, context in
    let body = try request.requiredBody(EvaluationDeletion.self)
    let state = try context.theServer().reader
    guard body.filter.isEmpty != body.evalIDs.isEmpty else {
      throw APIError.badRequest("evals must be deleted by either ID or filter: send EvalIDs or Filter")
    }
    var ids = body.evalIDs
    if ids.isEmpty {
      let all = state.evaluations.map { $0.1.value }.filter { request.includes($0.namespace) }
      ids = try request.selected(all, by: { $0 }, filter: body.filter).map(\.id)
    }
    let index = try await context.theServer().operations.deleteEvaluations(ids)
    var answer = JSONObject()
    answer["Count"] = .int(Int64(ids.count))
    return try request.json(answer, headers: request.indexHeaders(index))
  }.measured("eval.delete", "eval.write")
    .about(EvaluationDeletion.self) { body, _ in
      body.evalIDs.isEmpty ? [AuditSubject(name: body.filter)] : body.evalIDs.map { AuditSubject(name: "\($0)") }
    },
  Route([.get], "/v1/evaluations/count", .server, .listing(.readJob)) { request, context in
    let state = try context.theServer().reader
    var answer = JSONObject()
    let included = state.evaluations.map { $0.1 }.filter { request.includes($0.value.namespace) }
    answer["Count"] = .int(Int64(try request.selected(included) { $0.value }.count))
    return try request.json(answer, headers: request.indexHeaders(state.index(of: .evaluations)))
  }.inline { _, state in state.evaluations.count }.measured("eval.count", "eval.list").filtered(),
  Route([.get], "/v1/evaluation/:id", .server, .evaluation(.readJob)) { request, context in
    let id = try request.identifier("id", "eval")
    let (state, index) = try await request.read(context, watching: [.evaluation(id)]) {
      $0.evaluation(id)?.value.modifyIndex ?? $0.index(of: .evaluations)
    }
    guard var evaluation = state.evaluation(id)?.value else { return request.missing("eval not found", index: index) }
    if try request.flag("related") { evaluation.relatedEvals = state.related(to: evaluation) }
    return try request.json(evaluation, headers: request.indexHeaders(index))
  }.measured("eval.get_eval", "eval.read").inline { request, state in
    request.query["related"] == nil ? 1 : state.evaluations.count
  },
  Route([.get], "/v1/evaluation/:id/allocations", .server, .evaluation(.readJob)) { request, context in
    let id = try request.identifier("id", "eval")
    let (state, index) = try await request.read(context, watching: [.evaluationAllocations(id)]) {
      $0.allocations(ofEvaluation: id).map(\.value.modifyIndex).max() ?? $0.lastChange(of: .allocations)
    }
    let allocations = request.readable(state.allocations(placedOrUpdatedBy: id))
    return try request.list(allocations, index: index) { AllocationListStub(of: $0.value) }
  }.inline { request, state in request.members(in: state.allocationsByEvaluation) }.measured(
    "eval.allocations", "eval.list"),
]

extension StateReader {
  /// An allocation also belongs to the evaluation that stopped it, delayed its replacement or found its node silent. Nomad
  /// lists none of those, and its command line would call them modified.
  fileprivate func allocations(placedOrUpdatedBy id: Identifier) -> [Shared<StoredAllocation>] {
    let created: UInt64 = evaluation(id)?.value.createIndex ?? 0
    return allocations(ofEvaluation: id).filter {
      let isOnlyMarked: Bool = $0.value.clientStatus == .unknown || !$0.value.followupEvalID.isNone
      return $0.value.desiredStatus != .stop && !(isOnlyMarked && $0.value.createIndex < created)
    }
  }

  /// All evaluations that one leads to, from each to the next, the previous and the blocked one; the oldest first.
  fileprivate func related(to evaluation: Evaluation) -> [EvaluationStub] {
    var found: [Identifier: Evaluation] = [:]
    var trail = [evaluation]
    while let one = trail.popLast() {
      for id in [one.previousEval, one.nextEval, one.blockedEval] where id != evaluation.id && found[id] == nil {
        guard let other = self.evaluation(id)?.value else { continue }
        found[id] = other
        trail.append(other)
      }
    }
    return found.values.sorted { ($0.createIndex, $0.id) < ($1.createIndex, $1.id) }.map { EvaluationStub($0) }
  }
}

/// Body of `DELETE /v1/evaluations`.
private struct EvaluationDeletion: Record {
  var evalIDs: [Identifier] = []
  var filter = ""

  mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "EvalIDs", &evalIDs)
    v.field(2, "Filter", &filter)
  }
}

let deploymentRoutes: [Route] = [
  Route([.get], "/v1/deployments", .server, .listing(.readJob)) { request, context in
    let (state, index) = try await request.read(context, watching: [.table(.deployments)]) {
      $0.index(of: .deployments)
    }
    return try request.chronologicalPage(
      of: state.deployments, order: state.deploymentsByCreation, index: index,
      where: { request.includes($0.namespace) }, record: { $0 }, show: { $0 })
  }.measured("deployment.list", "deployment.list").filtered().inline { _, state in state.deployments.count },
  Route([.get], "/v1/deployment/allocations/:id", .server, .deployment(.readJob)) { request, context in
    let id = try request.identifier("id", "deployment")
    let (state, index) = try await request.read(context, watching: [.deploymentAllocations(id)]) {
      $0.allocations(ofDeployment: id).map(\.value.modifyIndex).max() ?? $0.index(of: .allocations)
    }
    let allocations = request.readable(state.allocations(ofDeployment: id))
    return try request.list(allocations, index: index) { AllocationListStub(of: $0.value) }
  }.inline { request, state in request.members(in: state.allocationsByDeployment) }.measured(
    "deployment.allocations", "deployment.list"),
  Route([.get], "/v1/deployment/failures/:id", .server, .deployment(.readJob)) { request, context in
    let id = try request.identifier("id", "deployment")
    let keys: [WatchKey] = [.deployment(id), .deploymentAllocations(id), .table(.runs)]
    let (state, index) = try await request.read(context, watching: keys) { state in
      let own: UInt64 = state.deployment(id)?.value.modifyIndex ?? state.index(of: .deployments)
      return state.allocations(ofDeployment: id).reduce(max(own, state.index(of: .runs))) {
        max($0, $1.value.modifyIndex)
      }
    }
    guard let deployment = state.deployment(id)?.value else {
      return request.missing("deployment not found", index: index)
    }
    let failures: [DeploymentFailure] = try await context.theServer().dryRuns.failures(
      of: deployment, in: state, withLogs: request.allows(.readLogs, on: deployment.namespace))
    return try request.json(failures, headers: request.indexHeaders(index))
  },
  Route([.put, .post], "/v1/deployment/fail/:id", .server, .deployment(.submitJob, .failDeployment)) {
    request, context in
    let response = try await context.theServer().deployments.failDeployment(try request.identifier("id", "deployment"))
    return try request.json(response, headers: request.indexHeaders(response.index))
  }.measured("deployment.fail", "deployment.write").inline(),
  Route([.put, .post], "/v1/deployment/pause/:id", .server, .deployment(.submitJob, .pauseDeployment)) {
    request, context in
    let body = try request.requiredBody(DeploymentPauseRequest.self)
    let response = try await context.theServer().deployments.setDeployment(
      try request.identifier("id", "deployment"), body.pause ? .paused : .running,
      body.pause ? "Deployment is paused" : "Deployment is running")
    return try request.json(response, headers: request.indexHeaders(response.index))
  }.measured("deployment.pause", "deployment.write").inline(),
  Route([.put, .post], "/v1/deployment/unblock/:id", .server, .deployment(.submitJob, .unblockDeployment)) {
    request, context in
    let response = try await context.theServer().deployments.unblockDeployment(
      try request.identifier("id", "deployment"))
    return try request.json(response, headers: request.indexHeaders(response.index))
  }.measured("deployment.unblock", "deployment.write"),
  Route([.put, .post], "/v1/deployment/promote/:id", .server, .deployment(.submitJob, .promoteDeployment)) {
    request, context in
    let body = try request.requiredBody(DeploymentPromoteRequest.self)
    let response = try await context.theServer().deployments.promoteDeployment(
      body, try request.identifier("id", "deployment"))
    return try request.json(response, headers: request.indexHeaders(response.index))
  }.measured("deployment.promote", "deployment.write").inline(),
  Route(
    [.put, .post], "/v1/deployment/allocation-health/:id", .server, .deployment(.submitJob, .setAllocHealthDeployment)
  ) { request, context in
    let body = try request.requiredBody(DeploymentAllocHealthRequest.self)
    let response = try await context.theServer().deployments.setAllocationHealth(
      body, try request.identifier("id", "deployment"))
    return try request.json(response, headers: request.indexHeaders(response.index))
  }.measured("deployment.set_alloc_health", "deployment.write").inline(),
  Route([.get], "/v1/deployment/:id", .server, .deployment(.readJob)) { request, context in
    let id = try request.identifier("id", "deployment")
    let (state, index) = try await request.read(context, watching: [.deployment(id)]) {
      $0.deployment(id)?.value.modifyIndex ?? $0.index(of: .deployments)
    }
    guard let deployment = state.deployment(id)?.value else {
      return request.missing("deployment not found", index: index)
    }
    return try request.json(deployment, headers: request.indexHeaders(index))
  }.measured("deployment.get_deployment", "deployment.read").inline(),
]

extension APIRequest {
  /// The allocations of the namespaces in which the caller may read jobs.
  func readable(_ allocations: [Shared<StoredAllocation>]) -> [Shared<StoredAllocation>] {
    allocations.filter { allows(.readJob, on: $0.value.jobKey.namespace) }
  }
}

extension AllocationListStub {
  /// An allocation as lists show it, straight from the state: a list of thousands does not first make the whole records
  /// that `AllocationListStub(_:jobType:)` starts from.
  init(of stored: StoredAllocation, withResources: Bool = false, withStates: Bool = true) {
    self.init()
    id = stored.id
    evalID = stored.evalID
    name = stored.name
    namespace = stored.jobKey.namespace
    nodeID = stored.nodeID
    nodeName = stored.nodeName
    jobID = stored.jobKey.id
    jobType = (stored.job.value.type ?? .service).rawValue
    jobVersion = stored.job.value.version ?? 0
    taskGroup = stored.groupName
    if withResources { allocatedResources = stored.allocatedResources }
    desiredStatus = stored.desiredStatus
    desiredDescription = stored.desiredDescription
    desiredTransition = stored.desiredTransition
    clientStatus = stored.clientStatus
    clientDescription = stored.clientDescription
    if withStates { taskStates = stored.taskStates }
    deploymentStatus = stored.deploymentStatus
    followupEvalID = stored.followupEvalID
    nextAllocation = stored.nextAllocation
    previousAllocation = stored.previousAllocation
    isStandby = stored.isStandby
    endCause = stored.endCause
    rescheduleTracker = stored.rescheduleTracker
    preemptedAllocations = stored.preemptedAllocations
    preemptedByAllocation = stored.preemptedByAllocation
    createIndex = stored.createIndex
    modifyIndex = stored.modifyIndex
    createTime = stored.createTime.nanoseconds
    modifyTime = stored.modifyTime.nanoseconds
  }
}
