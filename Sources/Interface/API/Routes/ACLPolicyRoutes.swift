internal import ACL
internal import Codec
internal import HTTP
internal import Model
internal import Server
internal import State

/// A caller without a management token sees the policies that it has.
let aclPolicyRoutes: [Route] = [
  Route([.get], "/v1/acl/policies", .server, .visibleItems) { request, context in
    let (state, index) = try await request.read(context, tables: .aclPolicies)
    let rights: Rights = request.caller.rights
    return try request.page(of: state.aclPolicies, within: request.nameRange, index: index) {
      rights.isManagement || rights.policyNames.contains($0.name) ? ACLPolicyListStub($0) : nil
    }
  }.inline { _, state in state.aclPolicies.count }.measured("acl.list_policies", "acl.list").filtered(),
  Route([.get], "/v1/acl/policy/self", .server, .anyToken) { request, context in
    let (state, index) = try await request.read(context, tables: .aclPolicies, .aclRoles)
    let stubs = request.caller.rights.policyNames.compactMap(state.aclPolicy).map { ACLPolicyListStub($0.value) }
    return try request.page(stubs, index: index) { $0.name }
  }.inline { _, state in state.aclPolicies.count },
  Route([.get], "/v1/acl/policy/:name", .server, .ownPolicy) { request, context in
    let name: String = request.parameter("name")
    let (state, index) = try await request.read(context, watching: [.table(.aclPolicies)]) {
      $0.aclPolicy(name)?.value.modifyIndex ?? $0.index(of: .aclPolicies)
    }
    guard let policy = state.aclPolicy(name)?.value else {
      return request.missing("ACL policy not found", index: index)
    }
    var answer: JSONObject = try JSON.decode(JSONObject.self, from: JSON.encode(policy))
    answer["RulesJSON"] = (try? Policy(parsing: policy.rules))?.json ?? .null
    return try request.json(answer, headers: request.indexHeaders(index))
  }.measured("acl.get_policy", "acl.read"),
  Route([.put, .post], "/v1/acl/policy/:name", .server, .management) { request, context in
    let policy = try request.requiredBody(ACLPolicy.self)
    guard policy.name == request.parameter("name") else {
      throw APIError.badRequest("ACL policy name does not match request path")
    }
    return request.empty(index: try await context.theServer().acl.setPolicy(policy))
  }.measured("acl.upsert_policies", "acl.write").replicated()
    .about(ACLPolicy.self, name: \.name),
  Route([.delete], "/v1/acl/policy/:name", .server, .management) { request, context in
    request.empty(index: try await context.theServer().acl.deletePolicy(request.parameter("name")))
  }.inline().measured("acl.delete_policies", "acl.write").replicated(),
]

extension Right {
  fileprivate static let ownPolicy: Right = checked { request, _ in
    let name: String = request.parameter("name")
    // Whoever sends no token has the anonymous policy, so it is no secret.
    if name != "anonymous", !request.caller.rights.policyNames.contains(name) { try request.require(.management) }
  }
}

extension Policy {
  /// The rules with their dispositions expanded, as the API shows them.
  fileprivate var json: JSONValue {
    func object(_ rule: Rule) -> JSONObject {
      let names: [String] =
        rule.denies
        ? ["deny"] : rule.capabilities.filter { $0 != .operatorRead && $0 != .operatorWrite }.map(\.nameInRules)
      let capabilities: JSONValue = names.isEmpty ? .null : .array(names.map(JSONValue.string))
      if rule.scope == .variables { return ["PathSpec": .string(rule.path), "Capabilities": capabilities] }
      var object: JSONObject = ["Policy": .string(rule.disposition)]
      if rule.scope.hasNames { object["Name"] = .string(rule.name) }
      if rule.scope.hasNames || rule.scope == .operator { object["Capabilities"] = capabilities }
      return object
    }
    var result = JSONObject()
    for (key, scope) in [
      ("Namespaces", .namespace), ("NodePools", .nodePool), ("HostVolumes", Capability.Scope.hostVolume),
    ] {
      let blocks: [JSONValue] = rules.indices.filter { rules[$0].scope == scope }.map { place in
        var block: JSONObject = object(rules[place])
        let paths: [JSONValue] = rules[(place + 1)...].prefix { $0.scope == .variables }.map { .object(object($0)) }
        if scope == .namespace { block["Variables"] = paths.isEmpty ? .null : ["Paths": .array(paths)] }
        return .object(block)
      }
      result[key] = blocks.isEmpty ? .null : .array(blocks)
    }
    let singles: [(String, Capability.Scope)] = [
      ("Agent", .agent), ("Node", .node), ("Operator", .operator), ("Plugin", .plugin), ("Quota", .quota),
    ]
    for (key, scope) in singles { result[key] = rules.first { $0.scope == scope }.map { .object(object($0)) } ?? .null }
    return .object(result)
  }
}
