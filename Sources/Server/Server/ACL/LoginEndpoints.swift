public import Codec
public import Model
internal import State

/// Requests about auth methods and binding rules.
extension ACLEndpoints {
  /// Stores a validated auth method.
  /// - Parameter old: the method of that name that it was merged with. If that has changed since, nothing is stored.
  /// - Returns: the method as stored.
  public func upsertAuthMethod(_ method: AuthMethod, replacing old: AuthMethod?) async throws(ServerError) -> AuthMethod
  {
    let name: String = method.name
    let applied = try await core.propose { state throws(ServerError) in
      guard state.authMethod(name)?.modifyIndex == old?.modifyIndex else {
        throw ServerError(.conflict, "auth method \"\(name)\" was changed by another request: try again")
      }
      return .authMethodUpsert(AuthMethodUpsert.with { $0.method = method })
    }
    guard let stored = applied.reader.authMethod(name) else {
      throw ServerError(.conflict, "auth method \"\(name)\" was deleted by another request at the same time")
    }
    return stored
  }

  /// Removes an auth method and its binding rules. The tokens that it issued stay valid until they expire.
  public func deleteAuthMethod(_ name: String) async throws(ServerError) -> UInt64 {
    try await core.propose { state throws(ServerError) in
      guard state.authMethod(name) != nil else { throw ServerError(.notFound, "ACL auth method not found") }
      return .authMethodDeletion(AuthMethodDeletion.with { $0.name = name })
    }.index
  }

  /// Stores a validated binding rule in the place of `old`, or under a new id.
  /// - Returns: the rule as stored.
  public func upsertBindingRule(_ rule: BindingRule, replacing old: BindingRule?) async throws(ServerError)
    -> BindingRule
  {
    let id: Identifier = old?.id ?? Identifier.random()
    let applied = try await core.propose { state throws(ServerError) in
      guard state.bindingRules[id]?.value.modifyIndex == old?.modifyIndex else {
        throw ServerError(.conflict, "binding rule \(id) was changed by another request: try again")
      }
      var payload = BindingRuleUpsert.with { $0.rule = rule }
      payload.rule.id = id
      return .bindingRuleUpsert(payload)
    }
    guard let stored = applied.reader.bindingRules[id] else {
      throw ServerError(.conflict, "binding rule \(id) was deleted by another request at the same time")
    }
    return stored.value
  }

  /// Removes a binding rule.
  public func deleteBindingRule(_ id: Identifier) async throws(ServerError) -> UInt64 {
    try await core.propose { state throws(ServerError) in
      guard state.bindingRules[id] != nil else { throw ServerError(.notFound, "ACL binding rule not found") }
      return .bindingRuleDeletion(BindingRuleDeletion.with { $0.id = id })
    }.index
  }
}
