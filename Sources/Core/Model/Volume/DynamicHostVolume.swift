public import Codec

/// A host volume that is created or registered through the API.
public struct DynamicHostVolume: Record {
  /// Chosen by the servers.
  public var id: Identifier = .none
  /// What jobs name as a volume's `source`; unique on its node.
  public var name: String = ""
  /// Only jobs of this namespace can use it.
  public var namespace: String = ""
  /// The plugin that makes and deletes it; empty for a directory that was only registered.
  public var pluginID: String = ""
  /// The pool of its node.
  public var nodePool: String = ""
  /// The node that has it.
  public var nodeID: Identifier = .none
  /// What its node must meet.
  public var constraints: [Constraint] = []
  /// Passed to the plugin.
  public var requestedCapacityMinBytes: Int64 = 0
  /// Passed to the plugin; 0 for no limit.
  public var requestedCapacityMaxBytes: Int64 = 0
  /// What the plugin has reported; 0 if unknown.
  public var capacityBytes: Int64 = 0
  /// The ways in which jobs may use it.
  public var requestedCapabilities: [HostVolumeCapability] = []
  /// Passed to the plugin.
  public var parameters: [String: String] = [:]
  /// Where it is on its node.
  public var hostPath: String = ""
  /// One of the constants below.
  public var state: String = ""
  /// A drain of its node moves it.
  public var migrate: Bool = false
  /// The move in progress.
  public var move: HostVolumeMove?
  /// Why the last move was given up, or a drain could not begin one.
  public var moveProblem: String = ""
  /// Once it has moved, the node that it was created on, which its file may still name.
  public var firstNodeID: Identifier = .none
  /// When and where it is backed up.
  public var backup: VolumeBackupPolicy?
  /// The backups that the servers know of, oldest first.
  public var backups: [VolumeBackup] = []
  /// The backup or restore in progress.
  public var transfer: VolumeTransfer?
  /// Why the last backup or restore has failed.
  public var transferProblem: String = ""
  /// The allocations that use it; only in answers.
  public var allocations: [AllocationListStub] = []
  /// Log index of its creation.
  public var createIndex: UInt64 = 0
  /// Log index of its last change.
  public var modifyIndex: UInt64 = 0
  /// Nanoseconds since 1970.
  public var createTime: Int64 = 0
  /// Nanoseconds since 1970.
  public var modifyTime: Int64 = 0

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// Its node has not confirmed it yet.
  public static let pending: String = "pending"
  /// Allocations can be placed on it.
  public static let ready: String = "ready"
  /// It is being deleted, or its node is down or does not have its data.
  public static let unavailable: String = "unavailable"

  /// The parameter of the plugin `mkdir` that makes the capacity a limit.
  public static let enforceCapacity: String = "enforce_capacity"

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "ID", &id)
    v.field(2, "Name", &name)
    v.field(3, "Namespace", &namespace)
    v.field(4, "PluginID", &pluginID)
    v.field(5, "NodePool", &nodePool)
    v.field(6, "NodeID", &nodeID)
    v.field(7, "Constraints", &constraints)
    v.field(8, "RequestedCapacityMinBytes", &requestedCapacityMinBytes)
    v.field(9, "RequestedCapacityMaxBytes", &requestedCapacityMaxBytes)
    v.field(10, "CapacityBytes", &capacityBytes)
    v.field(11, "RequestedCapabilities", &requestedCapabilities)
    v.field(12, "Parameters", &parameters)
    v.field(13, "HostPath", &hostPath)
    v.field(14, "State", &state)
    v.field(15, "Allocations", &allocations, .jsonOnly)
    v.field(16, "CreateIndex", &createIndex)
    v.field(17, "ModifyIndex", &modifyIndex)
    v.field(18, "CreateTime", &createTime)
    v.field(19, "ModifyTime", &modifyTime)
    v.field(20, "Migrate", &migrate, .omitEmpty)
    v.field(21, "Move", &move, .omitEmpty)
    v.field(22, "MoveProblem", &moveProblem, .omitEmpty)
    v.field(23, "FirstNodeID", &firstNodeID, .omitEmpty)
    v.field(200, "Backup", &backup, .omitEmpty)
    v.field(201, "Backups", &backups, .omitEmpty)
    v.field(202, "Transfer", &transfer, .omitEmpty)
    v.field(203, "TransferProblem", &transferProblem, .omitEmpty)
  }
}

/// One way to use a dynamic host volume.
public struct HostVolumeCapability: Record {
  /// Such as `single-node-writer`.
  public var accessMode: String = ""
  /// `file-system` or `block-device`.
  public var attachmentMode: String = ""

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "AccessMode", &accessMode)
    v.field(2, "AttachmentMode", &attachmentMode)
  }
}

/// Who may use a dynamic host volume, and how. The servers keep this with the node's entry for the scheduler.
public struct HostVolumeAccess: Record {
  /// The volume's.
  public var namespace: String = ""
  /// The volume's.
  public var capabilities: [HostVolumeCapability] = []

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// Whether a group of a job in `namespace` may use the volume as it asks to.
  public func admits(_ request: VolumeRequest, namespace: String) -> Bool {
    let attachment: String = request.attachmentMode.isEmpty ? "file-system" : request.attachmentMode
    return self.namespace == namespace
      && capabilities.contains { capability in
        guard capability.attachmentMode == attachment else { return false }
        guard request.accessMode.isEmpty else { return capability.accessMode == request.accessMode }
        return request.readOnly || ["single-node-writer", "single-node-multi-writer"].contains(capability.accessMode)
      }
  }

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Namespace", &namespace)
    v.field(2, "Capabilities", &capabilities)
  }
}

/// Ties one allocation number of a group to the host volume that it got first.
public struct HostVolumeClaim: Record {
  /// For deleting it.
  public var id: Identifier = .none
  /// The job's.
  public var namespace: String = ""
  /// The job.
  public var jobID: String = ""
  /// The group.
  public var taskGroupName: String = ""
  /// The latest allocation that has had the volume.
  public var allocID: Identifier = .none
  /// The volume, if it is a dynamic one.
  public var volumeID: Identifier = .none
  /// The node, if the volume is one of its configuration. Not in Nomad's API.
  public var nodeID: Identifier = .none
  /// The volume's name.
  public var volumeName: String = ""
  /// The number in the allocation's name. Not in Nomad's API.
  public var allocIndex: Int = 0
  /// Log index of its creation.
  public var createIndex: UInt64 = 0
  /// Log index of its last change.
  public var modifyIndex: UInt64 = 0

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "ID", &id)
    v.field(2, "Namespace", &namespace)
    v.field(3, "JobID", &jobID)
    v.field(4, "TaskGroupName", &taskGroupName)
    v.field(5, "AllocID", &allocID)
    v.field(6, "VolumeID", &volumeID)
    v.field(7, "VolumeName", &volumeName)
    v.field(8, "AllocIndex", &allocIndex)
    v.field(9, "CreateIndex", &createIndex)
    v.field(10, "ModifyIndex", &modifyIndex)
    v.field(281, "NodeID", &nodeID, .omitEmpty)
  }

  /// Whether the volume that a node offers under the claim's name is the claimed one.
  public func isMet(on node: Node) -> Bool {
    volumeID.isNone ? node.id == nodeID : node.hostVolumes[volumeName]?.id == volumeID.description
  }
}
