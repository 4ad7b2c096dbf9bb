internal import ACL
internal import Codec
internal import HTTP
internal import Model
internal import Server
internal import State

/// A caller without a management token sees the roles that it has.
let aclRoleRoutes: [Route] = [
  Route([.get], "/v1/acl/roles", .server, .visibleItems) { request, context in
    let (state, index) = try await request.read(context, tables: .aclRoles)
    return try request.page(of: state.aclRoles, within: try request.identifierRange, index: index) {
      request.maySee(role: $0.id) ? $0 : nil
    }
  }.inline { _, state in state.aclRoles.count }.measured("acl.list_roles", "acl.list").filtered(),
  Route([.get], "/v1/acl/role/name/:name", .server, .ownRole, readRole).inline().measured(
    "acl.get_role_name", "acl.read"),
  Route([.get], "/v1/acl/role/:id", .server, .ownRole, readRole).inline().measured("acl.get_role_id", "acl.read"),
  Route([.put, .post], "/v1/acl/role", .server, .management, writeRole).inline().measured(
    "acl.upsert_roles", "acl.write"
  )
  .replicated()
  .about(ACLRole.self, name: \.name),
  Route([.put, .post], "/v1/acl/role/:id", .server, .management, writeRole).inline().measured(
    "acl.upsert_roles", "acl.write"
  )
  .replicated()
  .about(ACLRole.self, name: \.name),
  Route([.delete], "/v1/acl/role/:id", .server, .management) { request, context in
    request.empty(index: try await context.theServer().acl.deleteRole(try request.identifier("id", "ACL role")))
  }.inline().measured("acl.delete_roles", "acl.write").replicated(),
]

private func readRole(_ request: APIRequest, _ context: APIContext) async throws -> HTTPResponse {
  let (state, index) = try await request.read(context, watching: [.table(.aclRoles)]) {
    request.role(in: $0)?.modifyIndex ?? $0.index(of: .aclRoles)
  }
  guard let role = request.role(in: state) else { return request.missing("ACL role not found", index: index) }
  return try request.json(role, headers: request.indexHeaders(index))
}

private func writeRole(_ request: APIRequest, _ context: APIContext) async throws -> HTTPResponse {
  let given = try request.requiredBody(ACLRole.self)
  if let id = request.parameters["id"], Identifier(id) != given.id {
    throw APIError.badRequest("ACL role ID does not match request path")
  }
  let role: ACLRole = try await context.theServer().acl.setRole(given)
  return try request.json(role, headers: request.indexHeaders(role.modifyIndex))
}

extension Right {
  fileprivate static let ownRole: Right = checked { request, context in
    let role: ACLRole? = request.role(in: try context.theServer().reader)
    if !request.maySee(role: role?.id ?? .none) { try request.require(.management) }
  }
}

extension APIRequest {
  /// The role that the path names, by name or by id.
  fileprivate func role(in state: StateReader) -> ACLRole? {
    if let name = parameters["name"] { return state.aclRole(named: name)?.value }
    return Identifier(parameter("id")).flatMap { state.aclRoles[$0]?.value }
  }

  fileprivate func maySee(role id: Identifier) -> Bool {
    caller.rights.isManagement || caller.token?.roles.contains { $0.id == id } == true
  }
}
