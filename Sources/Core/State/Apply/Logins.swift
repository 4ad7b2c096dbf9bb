import Codec
import Model

extension State {
  mutating func apply(_ payload: AuthMethodUpsert, _ changes: inout Changes) throws(StateError) {
    var method: AuthMethod = payload.method
    if method.isDefault {
      for (name, other) in reader.authMethods where other.value.isDefault && name != Name(method.name) {
        throw .malformed("default method already exists: \(name); update it with -default=false first")
      }
    }
    let old: AuthMethod? = reader.authMethod(method.name)
    (method.createIndex, method.createTime) = (old?.createIndex ?? reader.index, old?.createTime ?? reader.time)
    (method.modifyIndex, method.modifyTime) = (reader.index, reader.time)
    put(method, in: AuthMethodTable.self, &changes)
  }

  /// The rules go too: a later method of the same name, perhaps of another provider, must not inherit them.
  mutating func apply(_ payload: AuthMethodDeletion, _ changes: inout Changes) {
    for rule in reader.bindingRules(of: payload.name) { remove(rule.id, from: BindingRuleTable.self, &changes) }
    remove(Name(payload.name), from: AuthMethodTable.self, &changes)
  }

  mutating func apply(_ payload: BindingRuleUpsert, _ changes: inout Changes) throws(StateError) {
    var rule: BindingRule = payload.rule
    guard reader.authMethod(rule.authMethod) != nil else {
      throw .malformed("ACL auth method \(rule.authMethod) not found: see `serai acl auth-method list`")
    }
    let old: BindingRule? = reader.bindingRules[rule.id]?.value
    (rule.createIndex, rule.createTime) = (old?.createIndex ?? reader.index, old?.createTime ?? reader.time)
    (rule.modifyIndex, rule.modifyTime) = (reader.index, reader.time)
    put(rule, in: BindingRuleTable.self, &changes)
  }
}
