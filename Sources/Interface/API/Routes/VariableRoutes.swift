internal import ACL
internal import Codec
internal import HTTP
internal import Model
internal import Server
internal import State

let variableRoutes: [Route] = [
  Route([.get], "/v1/vars", .server, .visibleItems) { request, context in
    let (state, index) = try await request.read(context, watching: [.table(.variables)]) { $0.index(of: .variables) }
    let prefix = request.query["prefix"] ?? ""
    let now: Timestamp = try context.theServer().now
    return try request.page(of: state.variables, within: request.namespaceRange(VariableKey.init), index: index) {
      stored -> VariableMetadata? in
      guard request.includes(stored.namespace), stored.path.hasPrefix(prefix),
        request.allows(.variableList, on: stored.namespace, path: stored.path)
      else { return nil }
      var metadata: VariableMetadata = stored.metadata
      metadata.lock = stored.lock?.shown(at: now, withID: request.caller.rights.isManagement)
      return metadata
    }
  }.inline { _, state in state.variables.count }.measured("variables.list", "variables.list").filtered(),
  Route([.get], "/v1/var/:path*", .server, .variable(.variableRead)) { request, context in
    let key = request.variableKey
    let (state, index) = try await request.read(context, watching: [.variable(key)]) {
      $0.variables[key]?.value.modifyIndex ?? $0.index(of: .variables)
    }
    let server: Server = try context.theServer()
    if try request.flag("previous") {
      guard let previous = try await server.variables.previousVersion(of: key, in: state) else {
        return request.missing("variable has no earlier version", index: index)
      }
      return try request.json(previous, headers: request.indexHeaders(index))
    }

    guard var variable = try await server.variables.variable(key, in: state) else {
      return request.missing("variable not found", index: index)
    }
    variable.lock = state.variables[key]?.value.lock?.shown(at: server.now, withID: request.caller.rights.isManagement)
    return try request.json(variable, headers: request.indexHeaders(index))
  }.measured("variables.read", "variables.read").inline(),
  Route([.put, .post], "/v1/var/:path*", .server, .variableWrite) { request, context in
    let body = try request.requiredBody(Variable.self)
    let key = request.variableKey(of: body)
    if !body.path.isEmpty, body.path != key.path {
      throw APIError.badRequest("the path in the body, \"\(body.path)\", is not the request's, \"\(key.path)\"")
    }
    let operation = try lockOperation(request)
    return try await answer(request) {
      let server = try context.theServer()
      let variable =
        operation == .none
        ? try await server.variables.setVariable(body, key, expecting: try request.checkedIndex())
        : try await server.variables.changeLock(body, key, operation)
      let shown: Variable = operation == .none ? variable : request.readable(variable)
      return try request.json(shown, headers: request.indexHeaders(variable.modifyIndex))
    }
  }.measured("variables.apply.set", "variables.write").inline()
    .about(Variable.self) { body, request in [AuditSubject(namespace: request.variableKey(of: body).namespace)] },
  Route([.delete], "/v1/var/:path*", .server, .variable(.variableDestroy)) { request, context in
    try await answer(request) {
      let index = try await context.theServer().variables.deleteVariable(
        request.variableKey, expecting: try request.checkedIndex())
      var response = request.empty(index: index)
      response.status = .noContent
      return response
    }
  }.measured("variables.apply.delete", "variables.write").inline(),
]

extension Right {
  /// A capability on the variable that the path names.
  fileprivate static func variable(_ capability: Capability) -> Right {
    checked(capability) { request, _ in
      try request.require(capability, on: request.variableKey.namespace, path: request.variableKey.path)
    }
  }

  /// Writing a variable, whose namespace may stand in the body.
  fileprivate static let variableWrite: Right = checked(.variableWrite) { request, _ in
    let body = try request.keptBody(Variable.self)
    let key: VariableKey = request.variableKey(of: body)
    try request.require(.variableWrite, on: key.namespace, path: key.path)
  }
}

extension APIRequest {
  /// A variable that a write came across: without its items unless the caller may read them.
  fileprivate func readable(_ variable: Variable) -> Variable {
    var shown: Variable = variable
    if !allows(.variableRead, on: variable.namespace, path: variable.path) { shown.items = ByteKeyedMap() }
    return shown
  }

  fileprivate var variableKey: VariableKey {
    VariableKey(namespace == "*" ? "default" : namespace, parameter("path"))
  }

  /// The same for a specification, which says itself which namespace it is for where the request does not.
  fileprivate func variableKey(of body: Variable) -> VariableKey {
    let given = query["namespace"] ?? http.headers["X-Nomad-Namespace"] ?? ""
    return given.isEmpty && !body.namespace.isEmpty ? VariableKey(body.namespace, parameter("path")) : variableKey
  }

  fileprivate func checkedIndex() throws(APIError) -> UInt64? { try integer("cas", clampedTo: 0...UInt64.max) }
}

/// `?lock-acquire`, `?lock-renew` or `?lock-release`.
private func lockOperation(_ request: APIRequest) throws(APIError) -> LockOperation {
  let operations: [(String, LockOperation)] = [
    ("lock-acquire", .acquire), ("lock-renew", .renew), ("lock-release", .release),
  ]
  let asked = operations.filter { request.query.has($0.0) }
  guard asked.count <= 1 else { throw .badRequest("give one of lock-acquire, lock-renew and lock-release") }
  guard asked.isEmpty || !request.query.has("cas") else {
    throw .badRequest("a lock is not changed by check-and-set: leave cas out")
  }
  return asked.first?.1 ?? .none
}

/// A conflict is answered with what is in the way.
private func answer(_ request: APIRequest, _ body: () async throws -> HTTPResponse) async throws -> HTTPResponse {
  do {
    return try await body()
  } catch let conflict as VariableConflict {
    var response = try request.json(request.readable(conflict.current ?? Variable()))
    response.status = .conflict
    return response
  }
}
