public import Codec

/// Gives the cluster its id (`StateReader.clusterID`), unless it has one.
public struct ClusterNaming: Record {
  /// Random.
  public var id: Identifier = .none

  /// Every field at its default.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) { v.field(1, "ID", &id) }
}

extension State {
  mutating func apply(_ payload: ClusterNaming) {
    if reader.clusterID.isNone { reader.clusterID = payload.id }
  }
}
