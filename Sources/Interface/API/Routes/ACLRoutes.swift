internal import ACL
internal import Codec
internal import HTTP
internal import Model
internal import Server
internal import State

let aclRoutes: [Route] =
  [ownTokenRoute] + (aclPolicyRoutes + aclRoleRoutes + aclTokenRoutes + [decisionRoute]).map { $0.onlyWithACLs() } + [
    Route([.get, .put, .post, .delete], "/v1/acl/:path*", .anyServer, .public) { request, _ in
      throw APIError.notFound("Invalid URL: \(request.http.target.path)")
    }.onlyWithACLs()
  ]

/// Says whether the caller, or for a management token another token, has a capability, and which rule decides.
private let decisionRoute = Route([.get], "/v1/acl/can", .server, .decision) { request, context in
  let name: String = request.query["capability"] ?? ""
  guard let capability = Capability(rawValue: name) else {
    let known: String = Capability.allCases.map(\.rawValue).joined(separator: ", ")
    throw APIError.badRequest("\"\(name)\" is not a capability: it is one of \(known)")
  }
  let object: String = request.query["object"] ?? ""
  let scope: Capability.Scope? = capability.scope
  guard scope == .namespace || object.isEmpty != (scope?.hasNames ?? false) else {
    throw APIError.badRequest(
      object.isEmpty
        ? "\(name) needs an object: \(scope == .variables ? "a variable's path" : "a name")"
        : "\(name) is about the whole cluster and takes no object")
  }
  let rights: Rights = try await subject(of: request, try context.theServer()).rights
  let owner: String = scope == .variables || object.isEmpty ? request.singleNamespace : object
  return try request.json(rights.decision(on: capability, name: owner, path: object))
}

private func subject(of request: APIRequest, _ server: Server) async throws -> Caller {
  guard let accessor = request.query["accessor"], !accessor.isEmpty else { return request.caller }
  if accessor == "anonymous" { return try await server.acl.caller(withBearer: "") }
  guard let token = Identifier(accessor).flatMap({ server.reader.aclTokens[$0] }) else {
    throw APIError.notFound("ACL token not found")
  }
  guard !token.value.isExpired(at: server.now) else { throw APIError.badRequest("token \(accessor) has expired") }
  return try server.acl.refreshed(Caller(.token(token), rights: .none))
}

extension Right {
  fileprivate static let decision: Right = checked { request, _ in
    if request.query["accessor"]?.isEmpty == false { try request.require(.management) }
  }
}

extension APIRequest {
  /// The state after waiting, as the query asks, for a change of `tables`.
  func read(_ context: APIContext, tables: Table...) async throws(APIError) -> (state: StateReader, index: UInt64) {
    try await read(context, watching: tables.map(WatchKey.table)) { state in
      tables.map { state.index(of: $0) }.max() ?? 1
    }
  }
}
