public import Codec

/// What release 0.5 stored about a job's rollouts. Only the adoption of the job reads it.
public struct Format6Rollouts: Equatable, Sendable {
  /// The beginning of each group's last rollout.
  public internal(set) var groups: [String: Group] = [:]
  /// What was decided about template values.
  public internal(set) var values: [ValueRollout] = []
  /// The versions with which instances were last available.
  public internal(set) var instances: [GoodVersion] = []

  /// What was true of a group when the rollout of a version began.
  public struct Group: Record {
    /// The version that was being rolled out.
    public var candidate: UInt64 = 0
    /// The newest version that had worked; nil if none had.
    public var proven: UInt64?
    /// How many instances a service keeps until its canaries are promoted.
    public var establishedCount: Int = 0
    /// The indexes of a service that were already down.
    public var downIndexes: [Int] = []
    /// The nodes on which a system job was already down.
    public var leftOutNodes: [Identifier] = []
    var hasFailedOnProvenValues: Bool = false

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

  /// The version with which one instance was last available.
  public struct GoodVersion: Record {
    /// The instance's group.
    public var group: String = ""
    /// Its index.
    public var index: Int = 0
    /// None unless the job runs on every node.
    public var node: Identifier = .none
    /// The version.
    public var version: UInt64 = 0

    /// Every field at its default: zero, empty or absent.
    public init() {}

    /// Each field once, with the tag of the binary format and the name in JSON.
    public mutating func visit<V: FieldVisitor>(_ v: inout V) {
      v.field(1, "Group", &group)
      v.field(2, "Index", &index)
      v.field(3, "Node", &node)
      v.field(4, "LastAvailableVersion", &version)
    }
  }
}
