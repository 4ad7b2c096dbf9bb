internal import Codec
internal import HTTP
internal import Log
internal import Login
internal import Model
internal import Server
internal import State

/// The ways in: for people and programs by an auth method, and for nodes by an introduction token.
let loginRoutes: [Route] = [
  Route([.put, .post], "/v1/acl/login", .server, .public) { request, context in
    let body: LoginRequest = try request.requiredBody(LoginRequest.self)
    guard !body.loginToken.isEmpty else { throw APIError.badRequest("invalid login request: missing login token") }
    let server: Server = try context.theServer()
    let method: AuthMethod = try authMethod(body.authMethodName, server)
    let claims: JSONObject = try await context.authenticator.claims(
      ofJWT: body.loginToken, for: method, now: server.now)
    return try await issueToken(for: claims, method, request, context)
  }.measured("acl.login", "acl.write").onlyWithACLs().replicated(when: APIRequest.isGlobalLogin)
    .about(LoginRequest.self, name: \.authMethodName),
  Route([.put, .post], "/v1/acl/oidc/auth-url", .leader, .public) { request, context in
    let body: OIDCRequest = try request.requiredBody(OIDCRequest.self)
    let server: Server = try context.theServer()
    var answer = OIDCAuthURLResponse()
    answer.authURL = try await context.authenticator.authorizationURL(
      for: body, try authMethod(body.authMethodName, server), now: server.now)
    return try request.json(answer)
  }.reading().onlyWithACLs().replicated(when: APIRequest.isGlobalLogin)
    .about(OIDCRequest.self, name: \.authMethodName),
  Route([.put, .post], "/v1/acl/oidc/complete-auth", .server, .public) { request, context in
    let body: OIDCRequest = try request.requiredBody(OIDCRequest.self)
    let server: Server = try context.theServer()
    let method: AuthMethod = try authMethod(body.authMethodName, server)
    let claims: JSONObject = try await context.authenticator.claims(completing: body, method, now: server.now) {
      try await server.identities.sign($0)
    }
    return try await issueToken(for: claims, method, request, context)
  }.onlyWithACLs().replicated(when: APIRequest.isGlobalLogin)
    .about(OIDCRequest.self, name: \.authMethodName),
  Route([.put, .post], "/v1/acl/identity/client-introduction-token", .server, .cluster(.nodeWrite)) {
    request, context in
    var answer = IntroductionTokenResponse()
    answer.jwt = try await context.theServer().identities.createIntroductionToken(
      try request.body(IntroductionTokenRequest.self))
    return try request.json(answer)
  }
  .about(IntroductionTokenRequest.self, name: \.nodeName),
]

private func authMethod(_ name: String, _ server: Server) throws(APIError) -> AuthMethod {
  guard let method = server.reader.authMethod(name) else { throw .badRequest("auth-method \"\(name)\" not found") }
  return method
}

/// Answers with a token that has what the method's binding rules grant to verified claims.
private func issueToken(
  for claims: JSONObject, _ method: AuthMethod, _ request: APIRequest, _ context: APIContext
) async throws -> HTTPResponse {
  let server: Server = try context.theServer()
  let state: StateReader = server.reader
  guard state.authMethod(method.name)?.modifyIndex == method.modifyIndex, let config = method.config else {
    throw APIError(.conflict, "auth method \"\(method.name)\" was changed during the login: log in again")
  }
  let identity = try Identity(claims: claims, config: config)
  let bindings = Bindings(state.bindingRules(of: method.name), for: identity)
  let logger: Logger = context.logger.named("login", ["method": method.name])
  for problem in bindings.problems { logger.warn("a binding rule grants nothing", ["error": problem]) }
  if config.logsVerbosely {
    logger.info(
      "verified an identity",
      [
        "claims": JSON.text(claims), "mapped": JSON.text(identity), "roles": bindings.roles.joined(separator: ","),
        "policies": bindings.policies.joined(separator: ","),
      ])
  }
  var token = ACLToken()
  token.name = try method.tokenName(for: identity)
  token.global = method.tokenLocality == "global"
  token.expirationTTL = method.maxTokenTTL
  token.type = bindings.isManagement ? "management" : "client"
  if !bindings.isManagement {
    token.policies = bindings.policies.filter { state.aclPolicy($0) != nil }
    token.roles = bindings.roles.compactMap { name in
      state.aclRole(named: name).map { role in
        var link = ACLRoleLink()
        (link.id, link.name) = (role.value.id, role.value.name)
        return link
      }
    }
    guard !token.policies.isEmpty || !token.roles.isEmpty else {
      throw APIError.badRequest(
        "no role or policy bindings matched: the identity is valid, but no binding rule of auth method "
          + "\"\(method.name)\" grants it a role or policy that exists")
    }
  }
  let created: ACLToken = try await server.acl.createToken(token, checksLifetime: false)
  logger.info("issued a token", ["accessor_id": "\(created.accessorID)", "subject": claims["sub"]?.stringValue ?? ""])
  return try request.json(created, headers: request.indexHeaders(created.modifyIndex))
}
