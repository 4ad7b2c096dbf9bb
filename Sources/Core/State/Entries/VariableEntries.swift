// Entries about variables. What is in a variable is encrypted before it gets here: neither log nor state hold it in clear.

public import Codec

/// Sets a variable, or removes it.
public struct VariableChange: Record {
  /// Namespace that the variable lives in.
  public var namespace: String = ""
  /// Path of the variable.
  public var path: String = ""
  /// The items, encrypted; nil removes the variable.
  public var sealed: Blob?
  /// Check-and-set: the modify index that the variable must have, 0 for one that must not exist.
  public var expectedIndex: UInt64?
  /// What becomes of the variable's lock.
  public var operation: LockOperation = .none
  /// The lock that is held by who proposes the change, or that is to be acquired; none of those who hold none.
  public var lockID: Identifier = .none
  /// Of a lock that is to be acquired.
  public var lockTTL: Nanoseconds = .zero
  /// Of a lock that is to be acquired: how long nobody gets it after it was lost.
  public var lockDelay: Nanoseconds = .zero
  /// Of a renewal: it is no change of the variable, and wakes nobody who waits for one.
  public var keepsModifyIndex: Bool = false
  /// Of a write: what the variable held becomes an earlier version.
  public var keepsVersion: Bool = false
  /// Of any other write: the earlier versions from now on. A key rotation gives them encrypted anew.
  public var earlier: [VariableVersion] = []

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Namespace", &namespace)
    v.field(2, "Path", &path)
    v.field(3, "Sealed", &sealed)
    v.field(4, "ExpectedIndex", &expectedIndex)
    v.field(5, "Operation", &operation)
    v.field(6, "LockID", &lockID)
    v.field(7, "LockTTL", &lockTTL)
    v.field(8, "LockDelay", &lockDelay)
    v.field(9, "KeepsModifyIndex", &keepsModifyIndex)
    v.field(10, "KeepsVersion", &keepsVersion, .omitEmpty)
    v.field(11, "Earlier", &earlier, .omitEmpty)
  }
}

/// What a change does to a variable's lock.
public enum LockOperation: String, ClosedText, Sendable {
  case none = ""
  case acquire
  case renew
  case release
}
