public import Codec

/// A named set of policies.
public struct ACLRole: Record {
  /// What tokens refer to, so that a role can be renamed.
  public var id: Identifier = .none
  /// Unique in the region.
  public var name: String = ""
  /// Free text.
  public var description: String = ""
  /// At least one.
  public var policies: [ACLPolicyLink] = []
  /// A checksum of what users can change.
  public var hash: Blob = Blob()
  /// Log index at which it was created.
  public var createIndex: UInt64 = 0
  /// Log index of its last change.
  public var modifyIndex: UInt64 = 0

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "ID", &id)
    v.field(2, "Name", &name)
    v.field(3, "Description", &description)
    v.field(4, "Policies", &policies)
    v.field(5, "Hash", &hash)
    v.field(6, "CreateIndex", &createIndex)
    v.field(7, "ModifyIndex", &modifyIndex)
  }
}

/// A role's reference to a policy.
public struct ACLPolicyLink: Record {
  /// The policy's name.
  public var name: String = ""

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// A reference to the policy `name`.
  public init(name: String) { self.name = name }

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Name", &name)
  }
}

/// A token's reference to a role. A request may give either field.
public struct ACLRoleLink: Record {
  /// The role's id.
  public var id: Identifier = .none
  /// The role's name.
  public var name: String = ""

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// A reference by id, or else by name.
  public init(id: Identifier = .none, name: String) { (self.id, self.name) = (id, name) }

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "ID", &id)
    v.field(2, "Name", &name)
  }
}
