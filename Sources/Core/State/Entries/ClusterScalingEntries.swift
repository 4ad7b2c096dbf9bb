public import Codec
public import Model

/// Records an event of a cluster policy, and begins or ends an operation with it.
public struct ClusterScalingUpdate: Record {
  /// The name of the policy.
  public var policy: String = ""
  /// Check-and-set: the `modifyIndex` that the policy's record must have, 0 for none. Of two leaders only one can decide.
  public var expectedIndex: UInt64 = 0
  /// `time` and `createIndex` are filled in.
  public var event: ScalingEvent = ScalingEvent()
  /// The operation that begins; its `createIndex` is filled in.
  public var operation: ScalingOperation?
  /// Whether the operation under way ends, which starts the cooldown.
  public var endsOperation: Bool = false
  /// Replaces the record's.
  @Indirect public var exampleNode: Node?

  /// Every field at its default.
  public init() {}

  /// The field list.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Policy", &policy)
    v.field(2, "ExpectedIndex", &expectedIndex)
    v.field(3, "Event", &event)
    v.field(4, "Operation", &operation)
    v.field(5, "EndsOperation", &endsOperation)
    v.field(6, "ExampleNode", &_exampleNode)
  }
}
