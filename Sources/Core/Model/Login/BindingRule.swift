public import Codec

/// Grants a role, a policy or all rights to the identities that match a selector.
public struct BindingRule: Record {
  /// Chosen by the servers.
  public var id: Identifier = .none
  /// Free text.
  public var description: String = ""
  /// The name of the method whose logins it applies to.
  public var authMethod: String = ""
  /// A filter expression over `value` and `list`; empty matches everybody.
  public var selector: String = ""
  /// `role`, `policy` or `management`.
  public var bindType: String = ""
  /// The role's or policy's name, with `${value.…}` variables.
  public var bindName: String = ""
  /// A checksum of what users can change, without secrets.
  public var hash: Blob = Blob()
  /// When it was created.
  public var createTime: Timestamp = .zeroValue
  /// When it was last changed.
  public var modifyTime: Timestamp = .zeroValue
  /// Log index at which it was created.
  public var createIndex: UInt64 = 0
  /// Log index of its last change.
  public var modifyIndex: UInt64 = 0

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "ID", &id)
    v.field(2, "Description", &description)
    v.field(3, "AuthMethod", &authMethod)
    v.field(4, "Selector", &selector)
    v.field(5, "BindType", &bindType)
    v.field(6, "BindName", &bindName)
    v.field(7, "Hash", &hash)
    v.field(8, "CreateTime", &createTime)
    v.field(9, "ModifyTime", &modifyTime)
    v.field(10, "CreateIndex", &createIndex)
    v.field(11, "ModifyIndex", &modifyIndex)
  }
}

/// A binding rule in a list.
public struct BindingRuleListStub: Record {
  /// Chosen by the servers.
  public var id: Identifier = .none
  /// Free text.
  public var description: String = ""
  /// The name of the method whose logins it applies to.
  public var authMethod: String = ""
  /// A checksum of what users can change, without secrets.
  public var hash: Blob = Blob()
  /// Log index at which it was created.
  public var createIndex: UInt64 = 0
  /// Log index of its last change.
  public var modifyIndex: UInt64 = 0

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// What the list shows of `rule`.
  public init(_ rule: BindingRule) {
    (id, description, authMethod, hash) = (rule.id, rule.description, rule.authMethod, rule.hash)
    (createIndex, modifyIndex) = (rule.createIndex, rule.modifyIndex)
  }

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "ID", &id)
    v.field(2, "Description", &description)
    v.field(3, "AuthMethod", &authMethod)
    v.field(4, "Hash", &hash)
    v.field(5, "CreateIndex", &createIndex)
    v.field(6, "ModifyIndex", &modifyIndex)
  }
}
