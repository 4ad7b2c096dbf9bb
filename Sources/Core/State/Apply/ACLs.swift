import Codec
import Model

extension State {
  mutating func apply(_ change: ACLChange, _ changes: inout Changes) throws(StateError) {
    try check(change)
    let index: UInt64 = reader.index
    if var policy = change.policy {
      (policy.createIndex, policy.modifyIndex) = (reader.aclPolicy(policy.name)?.value.createIndex ?? index, index)
      put(policy, in: ACLPolicyTable.self, &changes)
    }
    if var role = change.role {
      (role.createIndex, role.modifyIndex) = (reader.aclRoles[role.id]?.value.createIndex ?? index, index)
      put(role, in: ACLRoleTable.self, &changes)
    }
    if var token = change.token {
      (token.createIndex, token.modifyIndex) = (reader.aclTokens[token.accessorID]?.value.createIndex ?? index, index)
      put(token, in: ACLTokenTable.self, &changes)
      if change.bootstrapReset != nil { reader.aclBootstrapIndex = index }
    }
    if var oneTime = change.oneTimeToken {
      (oneTime.createIndex, oneTime.modifyIndex) = (index, index)
      put(oneTime, in: OneTimeTokenTable.self, &changes)
    }
    remove(Name(change.deletedPolicy), from: ACLPolicyTable.self, &changes)
    remove(change.deletedRole, from: ACLRoleTable.self, &changes)
    remove(change.spentOneTimeToken, from: OneTimeTokenTable.self, &changes)
    removeToken(change.deletedToken, &changes)
    guard let time = change.expiredBefore else { return }
    for (accessor, token) in reader.aclTokens where token.value.isExpired(at: time) { removeToken(accessor, &changes) }
    for (accessor, oneTime) in reader.oneTimeTokens where oneTime.value.expiresAt <= time {
      remove(accessor, from: OneTimeTokenTable.self, &changes)
    }
  }

  private func check(_ change: ACLChange) throws(StateError) {
    if let reset = change.bootstrapReset, reader.aclBootstrapIndex != 0, reset != reader.aclBootstrapIndex {
      // Tools read the index out of the first of these sentences.
      throw .malformed(
        reset == 0
          ? "ACL bootstrap already done (reset index: \(reader.aclBootstrapIndex))"
          : "Invalid bootstrap reset index (specified \(reset), reset index: \(reader.aclBootstrapIndex))")
    }
    if let role = change.role, let other = reader.aclRole(named: role.name), other.value.id != role.id {
      throw .malformed("role with name \(role.name) already exists")
    }
    if let token = change.token, let other = reader.aclToken(withSecret: token.secretID),
      other.value.accessorID != token.accessorID
    {
      throw .malformed("another token has this secret: choose a new one")
    }
  }

  mutating func removeToken(_ accessor: Identifier, _ changes: inout Changes) {
    remove(accessor, from: ACLTokenTable.self, &changes)
    remove(accessor, from: OneTimeTokenTable.self, &changes)
  }
}
