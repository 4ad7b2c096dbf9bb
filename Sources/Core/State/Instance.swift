public import Codec
import Model

/// One index of a group, or its work on one node. Allocations come and go as it is replaced.
public struct Instance: Hashable, Comparable, Sendable {
  /// The group's name.
  public let group: Name
  /// The number in the names of its allocations.
  public let index: Int
  /// None unless the job runs on every node.
  public let node: Identifier

  /// An instance, whether or not it has an allocation.
  public init(group: String, index: Int, node: Identifier = .none) {
    self.group = Name(group)
    self.index = index
    self.node = node
  }

  /// The instance that an allocation runs, or is to take over.
  public init(_ allocation: StoredAllocation) {
    let node: Identifier = allocation.job.value.runsOnEveryNode ? allocation.nodeID : .none
    self.init(group: allocation.groupName, index: Int(allocation.nameIndex), node: node)
  }

  /// By node, group and index.
  public static func < (left: Instance, right: Instance) -> Bool {
    (left.node, left.group, left.index) < (right.node, right.group, right.index)
  }
}

/// An entry of `StoredJob.lastAvailableVersions` in a snapshot.
struct InstanceItem: Record {
  var group: String = ""
  var index: Int = 0
  var node: Identifier = .none
  var lastAvailableVersion: UInt64 = 0

  mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Group", &group)
    v.field(2, "Index", &index)
    v.field(3, "Node", &node)
    v.field(4, "LastAvailableVersion", &lastAvailableVersion)
  }
}

extension StoredAllocation {
  /// Whether it has shown that its version works. A system job's allocation gets no verdict outside of a deployment.
  public var hasPassedTrial: Bool {
    if deploymentStatus?.canary == true { return false }
    return deploymentStatus?.healthy ?? (deploymentID.isNone && clientStatus == .running)
  }
}
