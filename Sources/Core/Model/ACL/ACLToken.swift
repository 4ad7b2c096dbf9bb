public import Codec

/// A secret that stands for policies and roles, or for all rights.
public struct ACLToken: Record {
  /// The public name of the token.
  public var accessorID: Identifier = .none
  /// What requests carry. Compare it with `isSameSecret(as:)`.
  public var secretID: Identifier = .none
  /// Free text.
  public var name: String = ""
  /// `client` or `management`.
  public var type: String = ""
  /// Names of policies; one that does not exist grants nothing.
  public var policies: [String] = []
  /// Roles, whose policies the token has too.
  public var roles: [ACLRoleLink] = []
  /// Whether the token is meant for all regions.
  public var global: Bool = false
  /// A checksum of what users can change.
  public var hash: Blob = Blob()
  /// When it was created.
  public var createTime: Timestamp = .zeroValue
  /// When it stops being valid; absent for never.
  public var expirationTime: Timestamp?
  /// The lifetime that was asked for; zero for none.
  public var expirationTTL: Nanoseconds = .zero
  /// Log index at which it was created.
  public var createIndex: UInt64 = 0
  /// Log index of its last change.
  public var modifyIndex: UInt64 = 0

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// Whether the token has every right.
  public var isManagement: Bool { type == "management" }

  /// Whether its time is over.
  public func isExpired(at now: Timestamp) -> Bool { expirationTime.map { $0 <= now } ?? false }

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "AccessorID", &accessorID)
    v.field(2, "SecretID", &secretID)
    v.field(3, "Name", &name)
    v.field(4, "Type", &type)
    v.field(5, "Policies", &policies)
    v.field(6, "Roles", &roles)
    v.field(7, "Global", &global)
    v.field(8, "Hash", &hash)
    v.field(9, "CreateTime", &createTime)
    v.field(10, "ExpirationTime", &expirationTime)
    v.textDuration(11, "ExpirationTTL", &expirationTTL)
    v.field(12, "CreateIndex", &createIndex)
    v.field(13, "ModifyIndex", &modifyIndex)
  }
}

/// A token in a list: without its secret.
public struct ACLTokenListStub: Record {
  /// The public name of the token.
  public var accessorID: Identifier = .none
  /// Free text.
  public var name: String = ""
  /// `client` or `management`.
  public var type: String = ""
  /// Names of policies.
  public var policies: [String] = []
  /// Its roles.
  public var roles: [ACLRoleLink] = []
  /// Whether the token is meant for all regions.
  public var global: Bool = false
  /// A checksum of what users can change.
  public var hash: Blob = Blob()
  /// When it was created.
  public var createTime: Timestamp = .zeroValue
  /// When it stops being valid; absent for never.
  public var expirationTime: Timestamp?
  /// Log index at which it was created.
  public var createIndex: UInt64 = 0
  /// Log index of its last change.
  public var modifyIndex: UInt64 = 0

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// What lists show of `token`.
  public init(_ token: ACLToken) {
    (accessorID, name, type, global, hash) = (token.accessorID, token.name, token.type, token.global, token.hash)
    (policies, roles) = (token.policies, token.roles)
    (createTime, expirationTime) = (token.createTime, token.expirationTime)
    (createIndex, modifyIndex) = (token.createIndex, token.modifyIndex)
  }

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "AccessorID", &accessorID)
    v.field(2, "Name", &name)
    v.field(3, "Type", &type)
    v.field(4, "Policies", &policies)
    v.field(5, "Roles", &roles)
    v.field(6, "Global", &global)
    v.field(7, "Hash", &hash)
    v.field(8, "CreateTime", &createTime)
    v.field(9, "ExpirationTime", &expirationTime)
    v.field(10, "CreateIndex", &createIndex)
    v.field(11, "ModifyIndex", &modifyIndex)
  }
}

/// A short-lived secret that can be exchanged once for a token, so that the token itself stays out of URLs.
public struct OneTimeToken: Record {
  /// What is exchanged.
  public var secretID: Identifier = .none
  /// The token that it is exchanged for.
  public var accessorID: Identifier = .none
  /// When it stops being valid.
  public var expiresAt: Timestamp = .zeroValue
  /// Log index at which it was created.
  public var createIndex: UInt64 = 0
  /// Log index of its last change.
  public var modifyIndex: UInt64 = 0

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "OneTimeSecretID", &secretID)
    v.field(2, "AccessorID", &accessorID)
    v.field(3, "ExpiresAt", &expiresAt)
    v.field(4, "CreateIndex", &createIndex)
    v.field(5, "ModifyIndex", &modifyIndex)
  }
}

extension Identifier {
  /// Equality in constant time.
  public func isSameSecret(as other: Identifier) -> Bool { (high ^ other.high) | (low ^ other.low) == 0 }
}
