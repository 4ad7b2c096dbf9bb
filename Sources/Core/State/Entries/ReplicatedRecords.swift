public import Codec
public import Model

/// Records of the kinds that every region copies from the authoritative one.
public struct ReplicatedRecords: Record {
  /// Namespaces.
  public var namespaces: [Namespace] = []
  /// Node pools.
  public var nodePools: [NodePool] = []
  /// ACL policies.
  public var policies: [ACLPolicy] = []
  /// ACL roles.
  public var roles: [ACLRole] = []
  /// Global tokens, with their secrets.
  public var tokens: [ACLToken] = []
  /// Auth methods, with their secrets.
  public var authMethods: [AuthMethod] = []
  /// Binding rules.
  public var bindingRules: [BindingRule] = []
  /// Quotas.
  public var quotas: [QuotaSpec] = []

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Namespaces", &namespaces)
    v.field(2, "NodePools", &nodePools)
    v.field(3, "Policies", &policies)
    v.field(4, "Roles", &roles)
    v.field(5, "Tokens", &tokens)
    v.field(6, "AuthMethods", &authMethods)
    v.field(7, "BindingRules", &bindingRules)
    v.field(8, "Quotas", &quotas)
  }
}

/// Brings a region's replicated records closer to those of the authoritative region.
public struct ReplicationChange: Record {
  /// Added or replaced.
  public var upserts: ReplicatedRecords = ReplicatedRecords()
  /// Removed, except for namespaces and node pools that are in use.
  public var removals: ReplicatedRecords = ReplicatedRecords()

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Upserts", &upserts)
    v.field(2, "Removals", &removals)
  }
}
