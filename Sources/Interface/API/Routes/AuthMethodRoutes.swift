internal import Codec
internal import HTTP
internal import Login
internal import Model
internal import Server
internal import State

/// Auth methods and binding rules.
let authMethodRoutes: [Route] = [
  // Whoever is about to log in has no token yet.
  Route([.get], "/v1/acl/auth-methods", .server, .public) { request, context in
    let (state, index) = try await request.read(context, table: .authMethods)
    return try request.page(of: state.authMethods, index: index) { AuthMethodListStub($0) }
  }.inline { _, state in state.authMethods.count }.measured("acl.list_auth_methods", "acl.list"),
  Route([.put, .post], "/v1/acl/auth-method", .server, .management, upsertAuthMethod).measured(
    "acl.upsert_auth_methods", "acl.write"
  ).replicated()
    .about(AuthMethod.self, name: \.name),
  Route([.put, .post], "/v1/acl/auth-method/:name", .server, .management, upsertAuthMethod).measured(
    "acl.upsert_auth_methods", "acl.write"
  ).replicated()
    .about(AuthMethod.self, name: \.name),
  Route([.get], "/v1/acl/auth-method/:name", .server, .management) { request, context in
    let (state, index) = try await request.read(context, table: .authMethods)
    guard let method = state.authMethod(request.parameter("name")) else {
      return request.missing("ACL auth-method not found", index: index)
    }
    return try request.json(method.redacted, headers: request.indexHeaders(index))
  }.inline(),
  Route([.delete], "/v1/acl/auth-method/:name", .server, .management) { request, context in
    HTTPResponse(
      headers: request.indexHeaders(try await context.theServer().acl.deleteAuthMethod(request.parameter("name"))))
  }.measured("acl.delete_auth_methods_by_name", "acl.write").replicated(),

  Route([.get], "/v1/acl/binding-rules", .server, .management) { request, context in
    let (state, index) = try await request.read(context, table: .bindingRules)
    return try request.page(of: state.bindingRules, index: index) { BindingRuleListStub($0) }
  }.inline { _, state in state.bindingRules.count }.measured("acl.list_binding_rules", "acl.list"),
  Route([.put, .post], "/v1/acl/binding-rule", .server, .management, upsertBindingRule).measured(
    "acl.upsert_binding_rules", "acl.write"
  ).replicated()
    .about(BindingRule.self, name: \.authMethod),
  Route([.put, .post], "/v1/acl/binding-rule/:id", .server, .management, upsertBindingRule).measured(
    "acl.upsert_binding_rules", "acl.write"
  ).replicated()
    .about(BindingRule.self, name: \.authMethod),
  Route([.get], "/v1/acl/binding-rule/:id", .server, .management) { request, context in
    let (state, index) = try await request.read(context, table: .bindingRules)
    guard let rule = Identifier(request.parameter("id")).flatMap({ state.bindingRules[$0] }) else {
      return request.missing("ACL binding rule not found", index: index)
    }
    return try request.json(rule.value, headers: request.indexHeaders(index))
  }.inline(),
  Route([.delete], "/v1/acl/binding-rule/:id", .server, .management) { request, context in
    let id: Identifier = try request.identifier("id", "ACL binding rule")
    return HTTPResponse(headers: request.indexHeaders(try await context.theServer().acl.deleteBindingRule(id)))
  }.inline().measured("acl.delete_binding_rules", "acl.write").replicated(),
].map { $0.onlyWithACLs() }

@Sendable private func upsertAuthMethod(_ request: APIRequest, _ context: APIContext) async throws -> HTTPResponse {
  let given: AuthMethod = try request.requiredBody(AuthMethod.self)
  guard request.parameters["name"] ?? given.name == given.name else {
    throw APIError.badRequest("ACL auth-method name does not match request path")
  }
  let server: Server = try context.theServer()
  let lifetimes = (server.configuration.acl.minimumTokenLifetime, server.configuration.acl.maximumTokenLifetime)
  let old: AuthMethod? = server.reader.authMethod(given.name)
  let method: AuthMethod = try given.validated(replacing: old, lifetimes: lifetimes)
  let stored: AuthMethod = try await server.acl.upsertAuthMethod(method, replacing: old)
  return try request.json(stored.redacted, headers: request.indexHeaders(stored.modifyIndex))
}

@Sendable private func upsertBindingRule(_ request: APIRequest, _ context: APIContext) async throws -> HTTPResponse {
  var given: BindingRule = try request.requiredBody(BindingRule.self)
  if let text = request.parameters["id"] {
    guard let id = Identifier(text), !id.isNone, given.id.isNone || given.id == id else {
      throw APIError.badRequest("ACL binding rule ID does not match request path")
    }
    given.id = id
  }
  let server: Server = try context.theServer()
  let old: BindingRule? = server.reader.bindingRules[given.id]?.value
  guard given.id.isNone || old != nil else { throw APIError.badRequest("cannot find binding rule \(given.id)") }
  // An empty selector matches everybody, so it must be asked for.
  given.selector = try request.body(GivenSelector.self).selector ?? old?.selector ?? ""
  let stored: BindingRule = try await server.acl.upsertBindingRule(try given.validated(replacing: old), replacing: old)
  return try request.json(stored, headers: request.indexHeaders(stored.modifyIndex))
}

/// Tells a body without a selector from one with an empty selector.
private struct GivenSelector: Record {
  var selector: String?

  mutating func visit<V: FieldVisitor>(_ v: inout V) { v.field(1, "Selector", &selector) }
}

extension APIRequest {
  fileprivate func read(_ context: APIContext, table: Table) async throws(APIError) -> (StateReader, UInt64) {
    try await read(context, watching: [.table(table)]) { max($0.index(of: table), 1) }
  }
}
