public import Codec

/// What the API tells of a key that variables are encrypted with; never the key.
public struct RootKey: Record {
  /// Follows from the key, but does not lead to it.
  public var keyID: Identifier = .none
  /// How it encrypts.
  public var algorithm = ""
  /// `active` for the one that encrypts, `inactive` for those that only decrypt, `prepublished` for one that waits for its time.
  public var state = ""
  /// When it was made, in nanoseconds since 1970; 0 where nobody has written that down.
  public var createTime: Int64 = 0
  /// Always 0: keys are in no log.
  public var createIndex: UInt64 = 0
  /// Always 0.
  public var modifyIndex: UInt64 = 0
  /// When a prepublished key becomes the active one, in nanoseconds since 1970; 0 for others.
  public var publishTime: Int64 = 0

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "KeyID", &keyID)
    v.field(2, "Algorithm", &algorithm)
    v.field(3, "State", &state)
    v.field(4, "CreateTime", &createTime)
    v.field(5, "CreateIndex", &createIndex)
    v.field(6, "ModifyIndex", &modifyIndex)
    v.field(7, "PublishTime", &publishTime)
  }
}

/// Answer of `PUT /v1/operator/keyring/rotate`.
public struct RootKeyRotation: Record {
  /// The new key.
  public var key = RootKey()
  /// Index of the state in which it is the one that encrypts.
  public var index: UInt64 = 0

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Key", &key)
    v.field(2, "Index", &index)
  }
}
