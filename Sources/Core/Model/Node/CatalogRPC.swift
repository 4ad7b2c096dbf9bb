// What a client asks the servers about Serai's own catalog. Each answer waits until there is something newer than the
// client knows.

public import Codec

extension ClientRPC {
  /// `NodeCatalogRequest` → `NodeCatalogResponse` with a key, or the keys below a prefix.
  public static let catalogKeys: String = "Node.CatalogKeys"
}

/// A client's question about the catalog.
public struct NodeCatalogRequest: Record {
  /// Who asks.
  public var nodeID: Identifier = .none
  /// Its secret; a call with another one is refused.
  public var secretID: Identifier = .none
  /// The index of what the client knows; 0 for nothing.
  public var index: UInt64 = 0
  /// The answer waits no longer than this.
  public var wait: Nanoseconds = .zero
  /// For keys: whose variables are read.
  public var namespace: String = ""
  /// For keys: the key, or the prefix.
  public var key: String = ""
  /// Whether `key` is a prefix.
  public var isPrefix: Bool = false

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "NodeID", &nodeID)
    v.field(2, "SecretID", &secretID)
    v.field(3, "Index", &index)
    v.field(4, "Wait", &wait)
    v.field(5, "Namespace", &namespace)
    v.field(6, "Key", &key)
    v.field(7, "IsPrefix", &isPrefix)
  }
}

/// Answer to `NodeCatalogRequest`.
public struct NodeCatalogResponse: Record {
  /// Log index of the last change of what was asked for.
  public var index: UInt64 = 0
  /// The keys, sorted.
  public var entries: [CatalogEntry] = []

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Index", &index)
    v.field(5, "Entries", &entries)
  }
}

/// A key of the key/value store that variables under `consul/kv` stand in for.
public struct CatalogEntry: Record {
  /// The full key, without `consul/kv/`.
  public var key: String = ""
  /// The item's value.
  public var value: String = ""
  /// Log index at which its variable was created.
  public var createIndex: UInt64 = 0
  /// Log index of its variable's last change.
  public var modifyIndex: UInt64 = 0

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Key", &key)
    v.field(2, "Value", &value)
    v.field(3, "CreateIndex", &createIndex)
    v.field(4, "ModifyIndex", &modifyIndex)
  }
}
