package import Codec
package import Model

/// A record that regions copy. Its indexes belong to the region that stores it.
package protocol ReplicatedRecord: Record {
  /// Unique among the records of its kind.
  var key: String { get }
  var createIndex: UInt64 { get set }
  var modifyIndex: UInt64 { get set }
}

extension Namespace: ReplicatedRecord { package var key: String { name } }
extension QuotaSpec: ReplicatedRecord { package var key: String { name } }
extension NodePool: ReplicatedRecord { package var key: String { name } }
extension ACLPolicy: ReplicatedRecord { package var key: String { name } }
extension ACLRole: ReplicatedRecord { package var key: String { id.description } }
extension ACLToken: ReplicatedRecord { package var key: String { accessorID.description } }
extension AuthMethod: ReplicatedRecord { package var key: String { name } }
extension BindingRule: ReplicatedRecord { package var key: String { id.description } }

extension State {
  /// Nothing is checked: the authoritative region has accepted these records.
  mutating func apply(_ change: ReplicationChange, _ changes: inout Changes) {
    let (old, new) = (change.removals, change.upserts)
    for namespace in old.namespaces where reader.obstacle(toDeletingNamespace: namespace.name) == nil {
      remove(Name(namespace.name), from: NamespaceTable.self, &changes)
      removeRuns(inNamespace: namespace.name, &changes)
    }
    for pool in old.nodePools where reader.obstacle(toDeletingNodePool: pool.name) == nil {
      remove(Name(pool.name), from: NodePoolTable.self, &changes)
    }
    for policy in old.policies { remove(Name(policy.name), from: ACLPolicyTable.self, &changes) }
    for role in old.roles { remove(role.id, from: ACLRoleTable.self, &changes) }
    for token in old.tokens { removeToken(token.accessorID, &changes) }
    for method in old.authMethods { remove(Name(method.name), from: AuthMethodTable.self, &changes) }
    for rule in old.bindingRules { remove(rule.id, from: BindingRuleTable.self, &changes) }
    for quota in old.quotas { remove(Name(quota.name), from: QuotaTable.self, &changes) }
    copy(new.quotas, into: QuotaTable.self, &changes)
    copy(new.namespaces, into: NamespaceTable.self, &changes)
    copy(new.nodePools, into: NodePoolTable.self, &changes)
    copy(new.policies, into: ACLPolicyTable.self, &changes)
    copy(new.roles, into: ACLRoleTable.self, &changes)
    copy(new.tokens, into: ACLTokenTable.self, &changes)
    copy(new.authMethods, into: AuthMethodTable.self, &changes)
    copy(new.bindingRules, into: BindingRuleTable.self, &changes)
    // If this region is made authoritative later, nobody may bootstrap it.
    if !new.tokens.isEmpty, reader.aclBootstrapIndex == 0 { reader.aclBootstrapIndex = reader.index }
  }

  /// Writes records with the indexes of this state.
  mutating func copy<T: RecordTable>(_ records: [T.Item], into table: T.Type, _ changes: inout Changes)
  where T.Item: ReplicatedRecord {
    for var record in records {
      record.createIndex = reader.tables[keyPath: T.rows][T.key(of: Shared(record))]?.value.createIndex ?? reader.index
      record.modifyIndex = reader.index
      put(record, in: table, &changes)
    }
  }
}
