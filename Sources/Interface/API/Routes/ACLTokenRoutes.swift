internal import ACL
internal import Codec
internal import HTTP
internal import Model
internal import Server
internal import State

let aclTokenRoutes: [Route] = [
  Route([.put, .post], Route.bootstrapPath, .server, .public) { request, context in
    try context.requireVouchForBootstrap(request.http)
    let text: String = try request.body(SecretRequest.self).bootstrapSecret
    guard let secret = Identifier(text), text.isEmpty || !secret.isNone else {
      throw APIError.badRequest("invalid acl token: BootstrapSecret must be a UUID")
    }
    return try request.answer(try await context.theServer().acl.bootstrapACLs(secret: secret))
  }.measured("acl.bootstrap", "acl.write").replicated(),
  Route([.get], "/v1/acl/tokens", .server, .management) { request, context in
    let (state, index) = try await request.read(context, tables: .aclTokens)
    let isGlobalOnly: Bool = try request.flag("global")
    @Sendable func stub(_ token: ACLToken) -> ACLTokenListStub { ACLTokenListStub(state.withCurrentRoles(token)) }
    return try request.chronologicalPage(
      of: state.aclTokens, order: state.aclTokensByCreation, index: index, where: { !isGlobalOnly || $0.global },
      record: stub, show: stub)
  }.inline { _, state in state.aclTokens.count }.measured("acl.list_tokens", "acl.list").filtered(),
  Route([.put, .post], "/v1/acl/token", .server, .management) { request, context in
    let (given, server) = (try request.requiredBody(ACLToken.self), try context.theServer())
    if given.global, context.configuredAccess != .tokens, !server.otherRegions.isEmpty {
      throw APIError.badRequest("regions share tokens only with acl { enabled = true }: create a local token in each")
    }
    return try request.answer(
      given.accessorID.isNone ? try await server.acl.createToken(given) : try await server.acl.putToken(given))
  }.inline().measured("acl.upsert_tokens", "acl.write").replicated(when: APIRequest.isAboutGlobalToken)
    .about(ACLToken.self, name: \.name),
  Route([.put, .post], "/v1/acl/token/onetime", .server, .anyToken) { request, context in
    guard let token = request.caller.token else {
      throw APIError.badRequest("a one-time token stands for an ACL token, not for a workload identity or an operator")
    }
    let oneTime: OneTimeToken = try await context.theServer().acl.createOneTimeToken(for: token.accessorID)
    return try request.answer(oneTime, named: "OneTimeToken", index: oneTime.modifyIndex)
  },
  Route([.put, .post], "/v1/acl/token/onetime/exchange", .server, .public) { request, context in
    let secret: Identifier = Identifier(try request.requiredBody(SecretRequest.self).oneTimeSecretID) ?? .none
    let (token, index) = try await context.theServer().acl.exchangeOneTimeToken(secret)
    return try request.answer(token, named: "Token", index: index)
  },
  Route([.get], "/v1/acl/token/:id", .server, .ownToken) { request, context in
    let id: Identifier = try request.identifier("id", "ACL token")
    let (state, index) = try await request.read(context, watching: [.aclToken(id)]) {
      $0.aclTokens[id]?.value.modifyIndex ?? $0.index(of: .aclTokens)
    }
    guard let token = state.aclTokens[id]?.value else { return request.missing("ACL token not found", index: index) }
    return try request.json(state.withCurrentRoles(token), headers: request.indexHeaders(index))
  }.inline().measured("acl.get_token", "acl.read"),
  Route([.put, .post], "/v1/acl/token/:id", .server, .management) { request, context in
    let given = try request.requiredBody(ACLToken.self)
    guard Identifier(request.parameter("id")) == given.accessorID else {
      throw APIError.badRequest("ACL token accessor does not match request path")
    }
    return try request.answer(try await context.theServer().acl.putToken(given))
  }.inline().measured("acl.upsert_tokens", "acl.write").replicated(when: APIRequest.isAboutGlobalToken)
    .about(ACLToken.self, name: \.name),
  Route([.delete], "/v1/acl/token/:id", .server, .management) { request, context in
    guard let id = Identifier(request.parameter("id")) else {
      throw APIError.badRequest("Cannot delete nonexistent tokens: an accessor is a UUID")
    }
    return request.empty(index: try await context.theServer().acl.deleteToken(id))
  }.inline().measured("acl.delete_tokens", "acl.write").replicated(when: APIRequest.isAboutGlobalToken),
]

/// Answers while ACLs are off, too: clients ask for their own token to find out whether they need one.
let ownTokenRoute = Route([.get], "/v1/acl/token/self", .server, .anyone()) { request, context in
  let state: StateReader = try context.theServer().reader
  var placeholder = ACLToken()
  placeholder.type = "client"
  let accessor: String
  switch request.caller.subject {
  case .token(let token): return try request.answer(state.withCurrentRoles(token.value))
  case .workload: throw APIError.notFound("ACL token not found: the request has a workload identity")
  case .anonymous: (accessor, placeholder.name, placeholder.policies) = ("anonymous", "Anonymous Token", ["anonymous"])
  case .unchecked:
    // To Nomad's tools this accessor says that they need no token, which holds for an operator too.
    accessor = "acls-disabled"
    placeholder.name = request.http.vouch == .operator ? "Operator" : "ACLs disabled token"
  }
  var token: JSONObject = try JSON.decode(JSONObject.self, from: JSON.encode(placeholder))
  token["AccessorID"] = .string(accessor)
  token["Hash"] = .null
  return try request.json(token, headers: request.indexHeaders(1))
}.measured("acl.whoami", "acl.read")

/// The bodies that carry nothing but a secret. They are read as text, so that no error repeats one.
private struct SecretRequest: Record {
  var bootstrapSecret: String = ""
  var oneTimeSecretID: String = ""

  mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "BootstrapSecret", &bootstrapSecret)
    v.field(2, "OneTimeSecretID", &oneTimeSecretID)
  }
}

extension Right {
  fileprivate static let ownToken: Right = checked { request, _ in
    guard let own = request.caller.token?.accessorID, own == Identifier(request.parameter("id")) else {
      return try request.require(.management)
    }
  }
}

extension APIRequest {
  fileprivate func answer(_ token: ACLToken) throws(APIError) -> HTTPResponse {
    try json(token, headers: indexHeaders(token.modifyIndex))
  }

  fileprivate func answer(_ record: some Record, named name: String, index: UInt64) throws -> HTTPResponse {
    var object: JSONObject = ["Index": .int(Int64(clamping: index))]
    object[name] = try JSON.decode(JSONValue.self, from: JSON.encode(record))
    return try json(object, headers: indexHeaders(index))
  }
}
