public import Codec

/// The data of a sticky or migrating `ephemeral_disk`. It belongs to an instance, and lies in the directory of one of its allocations.
public struct InstanceDisk: Record {
  /// The job's namespace.
  public var namespace: String = ""
  /// The job.
  public var jobID: String = ""
  /// The group.
  public var group: String = ""
  /// The number in the names of the instance's allocations.
  public var index: Int = 0
  /// Tells instances of one index apart: the node for a system job, the deployment for a service's canary, otherwise none.
  public var scope: Identifier = .none
  /// The allocation whose directory has the data.
  public var allocID: Identifier = .none
  /// That allocation's node.
  public var nodeID: Identifier = .none
  /// That node's name.
  public var nodeName: String = ""
  /// How many allocations have had it.
  public var generation: UInt64 = 0
  /// The allocation that it is being handed to; none while it stays.
  public var movingTo: Identifier = .none
  /// Its node has said that the data is not there any more.
  public var isMissing: Bool = false
  /// The last time that the instance started without its data; nil if it never has.
  public var lastLoss: DiskLoss?

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Namespace", &namespace)
    v.field(2, "JobID", &jobID)
    v.field(3, "TaskGroup", &group)
    v.field(4, "Index", &index)
    v.field(5, "Scope", &scope)
    v.field(6, "AllocID", &allocID)
    v.field(7, "NodeID", &nodeID)
    v.field(8, "NodeName", &nodeName)
    v.field(9, "Generation", &generation)
    v.field(10, "MovingTo", &movingTo)
    v.field(11, "Missing", &isMissing)
    v.field(12, "LastLoss", &lastLoss)
  }
}

/// Why an instance cannot have its data.
public struct DiskLoss: Record {
  /// `otherNode`: the disk does not migrate. `canary`: a canary with a disk of its own has become the instance.
  public enum Cause: String, ClosedText {
    case unreachable, missing, otherNode, canary
  }

  /// What keeps the data from it.
  public var cause: Cause = .unreachable
  /// The node that had the data.
  public var nodeName: String = ""
  /// The allocation that had it.
  public var allocID: Identifier = .none

  /// The cause in words, for task events and status views.
  public var clause: String {
    switch cause {
    case .unreachable: "node \"\(nodeName)\" with its data is unreachable"
    case .missing: "its data is gone from node \"\(nodeName)\""
    case .otherNode: "its data is on node \"\(nodeName)\", and the disk does not migrate"
    case .canary: "a canary has a disk of its own"
    }
  }

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Cause", &cause)
    v.field(2, "NodeName", &nodeName)
    v.field(3, "AllocID", &allocID)
  }
}

extension TaskGroup {
  /// Whether its instances have disks that outlive their allocations.
  public var keepsData: Bool { ephemeralDisk?.keepsData == true }
}
