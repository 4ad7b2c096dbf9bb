public import Codec
public import Model

extension StateReader {
  /// A policy.
  public func aclPolicy(_ name: String) -> Shared<ACLPolicy>? { aclPolicies[Name(name)] }

  /// A role by its name.
  public func aclRole(named name: String) -> Shared<ACLRole>? {
    aclRoles.first { Name($0.value.value.name) == Name(name) }?.value
  }

  /// The token that has a secret, expired or not.
  public func aclToken(withSecret secret: Identifier) -> Shared<ACLToken>? {
    guard !secret.isNone else { return nil }
    let start = SecretKey(secret, .none)
    for (key, token) in aclTokensBySecret.from(start) {
      guard key.hash == start.hash else { break }
      if token.value.secretID.isSameSecret(as: secret) { return token }
    }
    return nil
  }

  /// The existing policies of a token and of its roles, by name.
  public func aclPolicies(of token: ACLToken) -> [Shared<ACLPolicy>] {
    let ofRoles: [String] = token.roles.flatMap { aclRoles[$0.id]?.value.policies.map(\.name) ?? [] }
    return Set(token.policies + ofRoles).sorted().compactMap(aclPolicy)
  }

  /// The policies that are attached to a workload, by name.
  public func aclPolicies(of workload: Workload) -> [Shared<ACLPolicy>] {
    aclPolicies.lazy.map(\.value).filter { $0.value.jobACL?.includes(workload) == true }
  }

  /// A token as the API shows it: without roles that were deleted, and with the others' current names.
  public func withCurrentRoles(_ token: ACLToken) -> ACLToken {
    var token: ACLToken = token
    token.roles = token.roles.compactMap { link in
      aclRoles[link.id].map { ACLRoleLink(id: link.id, name: $0.value.name) }
    }
    return token
  }

  /// Whether removing what expired before `time` would remove anything.
  public func hasTokens(expiredBefore time: Timestamp) -> Bool {
    aclTokens.contains { $0.value.value.isExpired(at: time) }
      || oneTimeTokens.contains { $0.value.value.expiresAt <= time }
  }
}

extension WatchKey {
  /// One token.
  public static func aclToken(_ accessor: Identifier) -> WatchKey {
    .row(.aclTokens, namespace: "", name: accessor.description)
  }
}

extension Changes {
  /// The role that the entry wrote.
  public var aclRole: ACLRole? { written(to: ACLRoleTable.self) }
  /// The token that the entry wrote.
  public var aclToken: ACLToken? { written(to: ACLTokenTable.self) }

  private func written<T: RecordTable>(to table: T.Type) -> T.Item? {
    for case .row(let changed) in records where !changed.isRemoval {
      if let row = changed.row(of: table) { return row.value }
    }
    return nil
  }
}
