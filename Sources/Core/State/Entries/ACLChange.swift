public import Codec
public import Model

/// A change of policies, roles or tokens. The endpoints set one of its parts at a time.
public struct ACLChange: Record {
  /// Added or replaced.
  public var policy: ACLPolicy?
  /// The name of a policy to remove.
  public var deletedPolicy: String = ""
  /// Added or replaced; refused if another role has its name.
  public var role: ACLRole?
  /// A role to remove.
  public var deletedRole: Identifier = .none
  /// Added or replaced.
  public var token: ACLToken?
  /// The accessor of a token to remove, with its one-time token.
  public var deletedToken: Identifier = .none
  /// Makes `token` the bootstrap token. Refused unless it is the index of the last bootstrap, or there was none.
  public var bootstrapReset: UInt64?
  /// Replaces the one-time token of the same accessor.
  public var oneTimeToken: OneTimeToken?
  /// The accessor whose one-time token was exchanged.
  public var spentOneTimeToken: Identifier = .none
  /// Removes the tokens that expired before this time.
  public var expiredBefore: Timestamp?

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Policy", &policy)
    v.field(2, "DeletedPolicy", &deletedPolicy)
    v.field(3, "Role", &role)
    v.field(4, "DeletedRole", &deletedRole)
    v.field(5, "Token", &token)
    v.field(6, "DeletedToken", &deletedToken)
    v.field(7, "BootstrapReset", &bootstrapReset)
    v.field(8, "OneTimeToken", &oneTimeToken)
    v.field(9, "SpentOneTimeToken", &spentOneTimeToken)
    v.field(10, "ExpiredBefore", &expiredBefore)
  }
}
