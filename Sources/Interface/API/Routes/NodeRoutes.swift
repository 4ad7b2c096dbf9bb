internal import ACL
internal import Codec
internal import HTTP
internal import Model
internal import Server
internal import State

/// Groups in all the jobs of a node's list of allocations, beyond which each job shows only its allocation's group.
private let maximumListedGroups: Int = 10_000

let nodeRoutes: [Route] = [
  Route([.get], "/v1/nodes", .server, .cluster(.nodeRead)) { request, context in
    let (state, index) = try await request.read(context, watching: [.table(.nodes)]) { $0.index(of: .nodes) }
    return try request.page(
      of: state.nodes, within: try request.identifierRange, index: index, select: { $1.value }, record: { $0 },
      show: try request.nodeStub())
  }.measured("client.list", "node.list").filtered().inline { _, state in state.nodes.count },
  Route([.get], "/v1/nodes/collected", .server, .cluster(.nodeRead)) { request, context in
    let (state, index) = try await request.read(context, tables: .revocations)
    let nodes: [JSONValue] = state.collectedNodes.map { ["ID": .string($0.id.description), "Name": .string($0.name)] }
    return try request.json(JSONValue.array(nodes), headers: request.indexHeaders(index))
  },
  Route([.put, .post], "/v1/nodes/end-hold", .server, .cluster(.nodeWrite)) { request, context in
    let result = try await context.theServer().nodes.endHold()

    var answer: JSONObject = .init()
    answer["NodeIDs"] = .array(result.nodes.map { .string($0.description) })
    return try request.json(answer, headers: request.indexHeaders(result.index))
  },
  Route([.get], "/v1/node/pools", .server, .visibleItems) { request, context in
    let (state, index) = try await request.read(context, watching: [.table(.nodePools)]) { $0.index(of: .nodePools) }
    return try request.page(of: state.nodePools, within: request.nameRange, index: index) {
      request.allows(.nodePoolRead, on: $0.name) ? $0 : nil
    }
  }.inline { _, state in state.nodePools.count }.measured("node_pool.list", "node_pool.list").filtered(),
  Route([.get], "/v1/node/pool/:name/nodes", .server, .nodesOfPool) { request, context in
    let name = request.parameter("name")
    let (state, index) = try await request.read(context, watching: [.table(.nodes)]) { $0.index(of: .nodes) }
    guard state.nodePool(name) != nil else { throw APIError.notFound("node pool not found") }
    return try request.page(
      of: state.nodes, index: index, select: { name == "all" || $1.value.nodePool == name ? $1.value : nil },
      record: { $0 }, show: try request.nodeStub())
  }.inline { _, state in state.nodes.count }.measured("node_pool.list_nodes", "node_pool.list").filtered(),
  Route([.get], "/v1/node/pool/:name/jobs", .server, .nodePool(.nodePoolRead)) { request, context in
    let name = request.parameter("name")
    let (state, index) = try await request.read(context, watching: [.table(.jobs)]) { $0.index(of: .jobs) }
    guard state.nodePool(name) != nil else { throw APIError.notFound("node pool not found") }
    return try request.jobPage(state, context, index: index, withMeta: false) {
      $0.spec.value.nodePool == name && request.allows(.listJobs, on: $0.key.namespace)
    }
  }.measured("node_pool.list_jobs", "node_pool.list").filtered(),
  Route([.get], "/v1/node/pool/:name", .server, .nodePool(.nodePoolRead)) { request, context in
    let name = request.parameter("name")
    let (state, index) = try await request.read(context, watching: [.nodePool(name)]) {
      $0.nodePool(name)?.value.modifyIndex ?? $0.index(of: .nodePools)
    }
    guard let pool = state.nodePool(name)?.value else { return request.missing("node pool not found", index: index) }
    return try request.json(pool, headers: request.indexHeaders(index))
  }.measured("node_pool.get_node_pool", "node_pool.read").inline(),
  Route([.put, .post], "/v1/node/pools", .server, .nodePoolInBody) { request, context in
    let pool = try request.requiredBody(NodePool.self)
    return request.empty(index: try await context.theServer().namespaces.upsertNodePool(pool))
  }.measured("node_pool.upsert_node_pools", "node_pool.write").inline().replicated()
    .about(NodePool.self, name: \.name),
  Route([.put, .post], "/v1/node/pool/:name", .server, .nodePool(.nodePoolWrite)) { request, context in
    var pool = try request.requiredBody(NodePool.self)
    if pool.name.isEmpty { pool.name = request.parameter("name") }
    guard pool.name == request.parameter("name") else {
      throw APIError.badRequest("Node pool name does not match request path")
    }
    return request.empty(index: try await context.theServer().namespaces.upsertNodePool(pool))
  }.measured("node_pool.upsert_node_pools", "node_pool.write").inline().replicated()
    .about(NodePool.self, name: \.name),
  Route([.delete], "/v1/node/pool/:name", .server, .nodePool(.nodePoolDelete)) { request, context in
    request.empty(index: try await context.theServer().namespaces.deleteNodePool(request.parameter("name")))
  }.measured("node_pool.delete_node_pools", "node_pool.write").inline().replicated(),
  Route([.get], "/v1/node/:id/allocations", .server, .cluster(.nodeRead)) { request, context in
    let id: Identifier = Identifier(request.parameter("id")) ?? .none
    let (state, index) = try await request.read(context, watching: [.nodeAllocations(id)]) {
      $0.allocations(onNode: id).map(\.value.modifyIndex).max() ?? $0.index(of: .allocations)
    }
    let allocations = request.readable(state.allocations(onNode: id))
    let isOutline: Bool = try request.flag("outline")
    // Each carries its whole job, so the answer would grow with the square of the number of groups.
    let hasManyGroups: Bool = allocations.reduce(0) { $0 + $1.value.job.value.taskGroups.count } > maximumListedGroups
    return try request.list(allocations, index: index) { stored -> Allocation in
      if isOutline { return stored.value.outline }
      let whole: Allocation = stored.value.allocation(includingJob: true).withOldResources()
      return hasManyGroups ? whole.withOwnGroupOnly() : whole
    }
  }.measured("client.get_allocs", "node.list").inline(counting: InlineRecords.onNode),
  Route([.put, .post], "/v1/node/:id/evaluate", .server, .cluster(.nodeWrite)) { request, context in
    let result = try await context.theServer().nodes.evaluateNode(try request.identifier("id", "node"))
    return try request.nodeUpdate(result.evaluations, result.index)
  }.measured("client.evaluate", "node.write"),
  Route([.put, .post], "/v1/node/:id/eligibility", .server, .cluster(.nodeWrite)) { request, context in
    let body = try request.requiredBody(NodeUpdateEligibilityRequest.self)
    guard let eligibility = NodeEligibility(rawValue: body.eligibility) else {
      throw APIError.badRequest(
        "Invalid scheduling eligibility \"\(body.eligibility)\": it is \"eligible\" or \"ineligible\"")
    }
    let index = try await context.theServer().nodes.setEligibility(try request.identifier("id", "node"), eligibility)
    return try request.nodeUpdate([], index)
  }.measured("client.update_eligibility", "node.write").inline(),
  Route([.put, .post], "/v1/node/:id/drain", .server, .cluster(.nodeWrite)) { request, context in
    var body = try request.body(NodeUpdateDrainRequest.self)
    // The form that clients of old send: with a flag and without a body.
    if request.query["enable"] != nil { body.drainSpec = try request.flag("enable") ? DrainSpec() : nil }
    let result = try await context.theServer().nodes.drain(try request.identifier("id", "node"), body)
    return try request.nodeUpdate(result.evaluations, result.index)
  }.measured("client.update_drain", "node.write").inline(),
  Route([.get], "/v1/node/:id/drain/preview", .server, .cluster(.nodeWrite)) { request, context in
    var spec = DrainSpec()
    spec.ignoreSystemJobs = try request.flag("ignore_system")
    // Only whether there is a deadline matters.
    spec.deadline = try request.flag("no_deadline") ? .zero : .hours(1)
    let preview = try await context.theServer().dryRuns.previewDrain(of: try request.identifier("id", "node"), spec) {
      request.allows(.readJob, on: $0)
    }
    return try request.json(preview)
  },
  Route([.put, .post], "/v1/node/:id/purge", .server, .cluster(.nodeWrite)) { request, context in
    let result = try await context.theServer().nodes.purgeNode(
      try request.identifier("id", "node"), force: try request.flag("force"))
    let warnings = request.redacting(result.lostData).map { item in
      "the purged node \(item.role == .only ? "had" : "may have had") the only copy of \(item.title)"
    }
    return try request.nodeUpdate(result.evaluations, result.index, warnings: warnings)
  }.measured("client.deregister", "node.write"),
  Route([.get], "/v1/node/:id", .server, .cluster(.nodeRead)) { request, context in
    let id = try request.identifier("id", "node")
    let (state, index) = try await request.read(context, watching: [.node(id)]) {
      $0.node(id)?.value.modifyIndex ?? $0.index(of: .nodes)
    }
    guard let node = state.node(id)?.value else { return request.missing("node not found", index: index) }
    return try request.json(node, headers: request.indexHeaders(index))
  }.measured("client.get_node", "node.read").inline(),
]

extension StoredAllocation {
  /// The allocation with as much of its job as tells how it is drained: the type, and the group's name and disk.
  fileprivate var outline: Allocation {
    var shownGroup = TaskGroup()
    shownGroup.name = groupName
    shownGroup.ephemeralDisk = group?.ephemeralDisk

    var shownJob = Job()
    shownJob.id = job.value.id
    shownJob.namespace = job.value.namespace
    shownJob.type = job.value.type
    shownJob.version = job.value.version
    shownJob.taskGroups = [shownGroup]

    var shown: Allocation = allocation(includingJob: false)
    shown.job = shownJob
    return shown
  }
}

extension Right {
  fileprivate static let nodesOfPool: Right = checked(.nodePoolRead) { request, _ in
    try request.require(.nodePoolRead, on: request.parameter("name"))
    try request.require(.nodeRead)
  }

  fileprivate static let nodePoolInBody: Right = checked(.nodePoolWrite) { request, _ in
    let pool = try request.keptBody(NodePool.self)
    try request.require(.nodePoolWrite, on: pool.name)
  }

  /// Any capability in the namespace that the path names.
  fileprivate static let knownNamespace: Right = checked { request, _ in
    let name: String = request.parameter("name")
    guard request.caller.rights.knows(.namespace, name) else {
      throw APIError.denied("\(request.caller) has no capability in namespace \"\(name)\"")
    }
  }
}

extension APIRequest {
  /// An answer without a body.
  func empty(index: UInt64) -> HTTPResponse { HTTPResponse(headers: indexHeaders(index), bytes: []) }

  fileprivate func nodeUpdate(_ evaluations: [Identifier], _ index: UInt64, warnings: [String] = []) throws(APIError)
    -> HTTPResponse
  {
    var answer = JSONObject()
    if !warnings.isEmpty { answer["Warnings"] = .array(warnings.map { .string($0) }) }
    answer["EvalIDs"] = evaluations.isEmpty ? .null : .array(evaluations.map { .string($0.description) })
    answer["EvalCreateIndex"] = .int(evaluations.isEmpty ? 0 : Int64(clamping: index))
    answer["NodeModifyIndex"] = .int(Int64(clamping: index))
    answer["Index"] = .int(Int64(clamping: index))
    answer["HeartbeatTTL"] = 0
    answer["LeaderRPCAddr"] = ""
    answer["NumNodes"] = 0
    answer["Servers"] = .null
    answer["LastContact"] = 0
    answer["KnownLeader"] = true
    return try json(answer, headers: indexHeaders(index))
  }
}

let namespaceRoutes: [Route] = [
  Route([.get], "/v1/namespaces", .server, .visibleItems) { request, context in
    let (state, index) = try await request.read(context, watching: [.table(.namespaces)]) { $0.index(of: .namespaces) }
    return try request.page(of: state.namespaces, within: request.nameRange, index: index) {
      request.caller.rights.knows(.namespace, $0.name) ? $0 : nil
    }
  }.measured("namespace.list_namespace", "namespace.list").filtered().inline { _, state in state.namespaces.count },
  Route([.put, .post], "/v1/namespaces", .server, .management) { request, context in
    let namespace = try request.requiredBody(Namespace.self)
    return try await request.upsert(namespace, context)
  }.measured("namespace.upsert_namespaces", "namespace.write").inline().replicated()
    .about(Namespace.self, name: \.name),
  Route([.put, .post], "/v1/namespace", .server, .management) { request, context in
    let namespace = try request.requiredBody(Namespace.self)
    return try await request.upsert(namespace, context)
  }.measured("namespace.upsert_namespaces", "namespace.write").inline().replicated()
    .about(Namespace.self, name: \.name),
  Route([.get], "/v1/namespace/:name", .server, .knownNamespace) { request, context in
    let name = request.parameter("name")
    let (state, index) = try await request.read(context, watching: [.namespace(name)]) {
      $0.namespace(name)?.value.modifyIndex ?? $0.index(of: .namespaces)
    }
    guard let namespace = state.namespace(name)?.value else {
      return request.missing("Namespace not found", index: index)
    }
    return try request.json(namespace, headers: request.indexHeaders(index))
  }.measured("namespace.get_namespace", "namespace.read").inline(),
  Route([.put, .post], "/v1/namespace/:name", .server, .management) { request, context in
    var namespace = try request.requiredBody(Namespace.self)
    if namespace.name.isEmpty { namespace.name = request.parameter("name") }
    guard namespace.name == request.parameter("name") else {
      throw APIError.badRequest("Namespace name does not match request path")
    }
    return try await request.upsert(namespace, context)
  }.measured("namespace.upsert_namespaces", "namespace.write").inline().replicated()
    .about(Namespace.self, name: \.name),
  Route([.delete], "/v1/namespace/:name", .server, .management) { request, context in
    request.empty(index: try await context.theServer().namespaces.deleteNamespace(request.parameter("name")))
  }.measured("namespace.delete_namespaces", "namespace.write").inline().replicated(),
]

extension APIRequest {
  fileprivate func upsert(_ namespace: Namespace, _ context: APIContext) async throws -> HTTPResponse {
    let body: JSONValue = try JSON.decode(JSONValue.self, from: http.body, limits: .request)
    if let refusal = Namespace.refusalOfExtraClaims(in: body) { throw APIError.badRequest(refusal) }

    let given: [String] = body.objectValue?.members.map { $0.key.lowercased() } ?? []
    let namespaces: NamespaceEndpoints = try context.theServer().namespaces
    let index: UInt64 = try await namespaces.upsertNamespace(namespace) { given.contains($0.lowercased()) }
    let warnings: [String] = namespaces.warnings(aboutNamespace: namespace.name)
    return warnings.isEmpty ? empty(index: index) : try json(["Warnings": warnings], headers: indexHeaders(index))
  }

  /// What a list shows of a node, as `resources` and `os` of the query ask.
  fileprivate func nodeStub() throws -> @Sendable (Node) -> NodeListStub {
    let withResources = try flag("resources")
    let withOS = try flag("os")
    return {
      NodeListStub(
        $0, resources: withResources, attributes: withOS ? $0.attributes.filter { $0.key == "os.name" } : [:])
    }
  }
}
