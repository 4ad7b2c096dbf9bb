public import Codec

/// What was true of a group when the rollout of a version began. The allocations stop showing that as they are replaced and
/// collected, so the plan that begins the rollout stores it. The rollout's status is that of its deployment.
public struct Rollout: Record {
  /// The version that is being rolled out.
  public var candidate: UInt64 = 0
  /// The newest version that had worked; nil if none had.
  public var proven: UInt64?
  /// How many instances a service keeps until the candidate's count holds, as it does once its canaries are promoted.
  public var establishedCount: Int = 0
  /// The indexes of a service that were already down, ascending. Their failure says nothing about the candidate.
  public var downIndexes: [Int] = []
  /// The nodes on which a system job was already down, ascending. They get the candidate, but nothing waits for them.
  public var leftOutNodes: [Identifier] = []
  /// Whether a system job's deployment has failed while no template value was being rolled out.
  public var hasFailedOnProvenValues: Bool = false

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Candidate", &candidate)
    v.field(2, "Proven", &proven)
    v.field(3, "EstablishedCount", &establishedCount)
    v.field(4, "DownIndexes", &downIndexes)
    v.field(5, "LeftOutNodes", &leftOutNodes)
    v.field(6, "HasFailedOnProvenValues", &hasFailedOnProvenValues)
  }
}
