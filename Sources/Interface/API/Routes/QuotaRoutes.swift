internal import ACL
internal import Codec
internal import HTTP
internal import Model
internal import Server
internal import State

/// A quota is shown to who may read quotas, and to who has a right in one of its namespaces.
let quotaRoutes: [Route] = [
  Route([.get], "/v1/quotas", .server, .visibleItems) { request, context in
    let (state, index) = try await request.read(context, tables: .quotas, .namespaces)
    return try request.page(of: state.quotas, within: request.nameRange, index: index) {
      request.sees(quota: $0.name, state) ? $0 : nil
    }
  }.inline { _, state in state.quotas.count }.filtered(),
  Route([.get], "/v1/quota-usages", .server, .visibleItems) { request, context in
    let (state, index) = try await request.readQuotaUsage(context)
    return try request.page(of: state.quotas, within: request.nameRange, index: index) {
      request.sees(quota: $0.name, state) ? state.usage(of: $0, region: context.agent.region) : nil
    }
  }.filtered(),
  Route([.get], "/v1/quota/usage/:name", .server, .knownQuota) { request, context in
    let (state, index) = try await request.readQuotaUsage(context)
    guard let quota = state.quota(request.parameter("name")) else {
      return request.missing("Quota not found", index: index)
    }
    return try request.json(state.usage(of: quota, region: context.agent.region), headers: request.indexHeaders(index))
  },
  Route([.get], "/v1/quota/:name", .server, .knownQuota) { request, context in
    let (state, index) = try await request.read(context, tables: .quotas)
    guard let quota = state.quota(request.parameter("name")) else {
      return request.missing("Quota not found", index: index)
    }
    return try request.json(quota, headers: request.indexHeaders(index))
  }.inline(),
  Route([.delete], "/v1/quota/:name", .server, .cluster(.quotaWrite)) { request, context in
    request.empty(index: try await context.theServer().namespaces.deleteQuota(request.parameter("name")))
  }.replicated(),
  quotaUpsert(at: "/v1/quota"), quotaUpsert(at: "/v1/quota/:name"),
]

private func quotaUpsert(at path: String) -> Route {
  Route([.put, .post], path, .server, .cluster(.quotaWrite)) { request, context in
    var quota: QuotaSpec = try request.requiredBody(QuotaSpec.self)
    if let name = request.parameters["name"] {
      guard ["", name].contains(quota.name) else { throw APIError.badRequest("Quota name does not match request path") }
      quota.name = name
    }
    return request.empty(index: try await context.theServer().namespaces.upsertQuota(quota))
  }.replicated().about(QuotaSpec.self, name: \.name)
}

extension Right {
  fileprivate static let knownQuota: Right = .checked { request, context in
    if try !request.sees(quota: request.parameter("name"), context.theServer().reader) {
      try request.require(anyOf: [.quotaRead])
    }
  }
}

extension APIRequest {
  fileprivate func sees(quota name: String, _ state: StateReader) -> Bool {
    allows(.quotaRead) || state.namespaces(withQuota: name).contains { caller.rights.knows(.namespace, $0) }
  }

  fileprivate func readQuotaUsage(_ context: APIContext) async throws -> (StateReader, UInt64) {
    try await read(context, watching: StateReader.quotaTables.map(WatchKey.table)) { $0.quotaUsageIndex }
  }
}
