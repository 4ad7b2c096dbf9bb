internal import ACL
public import Codec
public import Model
internal import State

/// Requests that change policies and roles.
extension ACLEndpoints {
  /// Adds or replaces a policy.
  /// - Returns: the index of the change.
  public func setPolicy(_ given: ACLPolicy) async throws(ServerError) -> UInt64 {
    if let problem = given.problemWithLabels { throw ServerError(.invalid, problem) }
    do throws(PolicyError) {
      _ = try Policy(parsing: given.rules)
    } catch {
      throw ServerError(.invalid, "failed to parse the rules of policy \"\(given.name)\": \(error)")
    }
    var policy: ACLPolicy = given
    if policy.jobACL == JobACL() { policy.jobACL = nil }
    if let job = policy.jobACL {
      let parts = [("Namespace", job.namespace), ("JobID", job.jobID), ("Group", job.group), ("Task", job.task)]
      for (outer, inner) in zip(parts, parts.dropFirst()) where outer.1.isEmpty && !inner.1.isEmpty {
        throw ServerError(.invalid, "policy \"\(given.name)\": JobACL.\(outer.0) must be set to set JobACL.\(inner.0)")
      }
    }
    (policy.hash, policy.createIndex, policy.modifyIndex) = (Blob(), 0, 0)
    policy.hash = Self.checksum(of: policy)
    return try await core.propose(.aclChange(ACLChange.with { $0.policy = policy })).index
  }

  /// Removes a policy, if there is one. Tokens and roles keep its name, which then grants nothing.
  public func deletePolicy(_ name: String) async throws(ServerError) -> UInt64 {
    return try await core.propose(.aclChange(ACLChange.with { $0.deletedPolicy = name })).index
  }

  /// Creates a role, or replaces the one with the given id.
  public func setRole(_ given: ACLRole) async throws(ServerError) -> ACLRole {
    if let problem = given.problemWithLabels { throw ServerError(.invalid, problem) }
    guard !given.policies.isEmpty else {
      throw ServerError(.invalid, "role \"\(given.name)\": at least one policy should be specified")
    }
    var role: ACLRole = given
    role.policies = given.policies.map(\.name).withoutRepeats.map(ACLPolicyLink.init)
    (role.hash, role.createIndex, role.modifyIndex) = (Blob(), 0, 0)
    if role.id.isNone { role.id = Identifier.random() }
    role.hash = Self.checksum(of: role)
    let applied = try await core.propose { [role] state throws(ServerError) in
      guard given.id.isNone || state.aclRoles[given.id] != nil else {
        throw ServerError(.invalid, "cannot find role \(given.id)")
      }
      for link in role.policies where state.aclPolicy(link.name) == nil {
        throw ServerError(.invalid, "cannot find policy \(link.name)")
      }
      return .aclChange(ACLChange.with { $0.role = role })
    }
    return applied.changes.aclRole ?? role
  }

  /// Removes a role; its tokens lose its policies.
  public func deleteRole(_ id: Identifier) async throws(ServerError) -> UInt64 {
    try await core.propose { state throws(ServerError) in
      guard state.aclRoles[id] != nil else { throw ServerError(.notFound, "ACL role not found") }
      return .aclChange(ACLChange.with { $0.deletedRole = id })
    }.index
  }

  static func checksum(of record: some Record) -> Blob {
    Blob(withUnsafeBytes(of: XXHash64.hash(Binary.encode(record)).bigEndian, Array.init))
  }
}

extension Array where Element: Hashable {
  /// The first occurrence of each element.
  var withoutRepeats: [Element] {
    var seen: Set<Element> = []
    return filter { seen.insert($0).inserted }
  }
}
