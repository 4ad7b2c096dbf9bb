public import Codec
public import Model

/// Runs of tasks that have ended on one node.
public struct RunRecording: Record {
  /// The node that reported them.
  public var nodeID: Identifier = .none
  /// As the node reported them: `apply` fills in what the allocation says.
  public var runs: [TaskRun] = []

  /// Every field at its default.
  public init() {}

  /// The field list.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "NodeID", &nodeID)
    v.field(2, "Runs", &runs)
  }
}
