internal import GRPC

/// The messages of CSI 1.x, with the fields that are used. Those with the same layout share a type.
enum Message {
  // MARK: Identity

  /// `GetPluginInfoResponse`.
  struct PluginInfo: ProtoMessage {
    var name: String = ""
    var version: String = ""

    mutating func visit(_ v: inout some ProtoVisitor) {
      v.field(1, &name)
      v.field(2, &version)
    }
  }

  /// An entry of a plugin's, controller's or node's capabilities; only a plugin has other kinds than the first.
  struct Capability: ProtoMessage {
    var kind: Number?

    mutating func visit(_ v: inout some ProtoVisitor) { v.field(1, &kind) }
  }

  /// The answer to any of the three calls for capabilities.
  struct Capabilities: ProtoMessage {
    var all: [Capability] = []

    mutating func visit(_ v: inout some ProtoVisitor) { v.field(1, &all) }
  }

  /// A message whose only field is an enumeration.
  struct Number: ProtoMessage {
    var value: Int32 = 0

    mutating func visit(_ v: inout some ProtoVisitor) { v.field(1, &value) }
  }

  /// `BoolValue`.
  struct Flag: ProtoMessage {
    var value: Bool = false

    mutating func visit(_ v: inout some ProtoVisitor) { v.field(1, &value) }
  }

  /// A message whose only field is an id.
  struct Text: ProtoMessage {
    var value: String = ""

    mutating func visit(_ v: inout some ProtoVisitor) { v.field(1, &value) }
  }

  /// `ProbeResponse`.
  struct Readiness: ProtoMessage {
    var ready: Flag?

    mutating func visit(_ v: inout some ProtoVisitor) { v.field(1, &ready) }
  }

  // MARK: Shared

  struct Topology: ProtoMessage {
    var segments: [String: String] = [:]

    mutating func visit(_ v: inout some ProtoVisitor) { v.field(1, &segments) }
  }

  struct TopologyRequirement: ProtoMessage {
    var requisite: [Topology] = []
    var preferred: [Topology] = []

    mutating func visit(_ v: inout some ProtoVisitor) {
      v.field(1, &requisite)
      v.field(2, &preferred)
    }
  }

  struct CapacityRange: ProtoMessage {
    var required: Int64 = 0
    var limit: Int64 = 0

    mutating func visit(_ v: inout some ProtoVisitor) {
      v.field(1, &required)
      v.field(2, &limit)
    }
  }

  /// `VolumeContentSource`.
  struct ContentSource: ProtoMessage {
    var snapshot: Text?
    var volume: Text?

    mutating func visit(_ v: inout some ProtoVisitor) {
      v.field(1, &snapshot)
      v.field(2, &volume)
    }
  }

  /// `VolumeCapability.MountVolume`.
  struct FileSystem: ProtoMessage {
    var type: String = ""
    var flags: [String] = []

    mutating func visit(_ v: inout some ProtoVisitor) {
      v.field(1, &type)
      v.field(2, &flags)
    }
  }

  struct VolumeCapability: ProtoMessage {
    var block: ProtoEmpty?
    var mount: FileSystem?
    var accessMode: Number?

    mutating func visit(_ v: inout some ProtoVisitor) {
      v.field(1, &block)
      v.field(2, &mount)
      v.field(3, &accessMode)
    }
  }

  struct Volume: ProtoMessage {
    var capacity: Int64 = 0
    var id: String = ""
    var context: [String: String] = [:]
    var source: ContentSource?
    var topologies: [Topology] = []

    mutating func visit(_ v: inout some ProtoVisitor) {
      v.field(1, &capacity)
      v.field(2, &id)
      v.field(3, &context)
      v.field(4, &source)
      v.field(5, &topologies)
    }
  }

  /// `Timestamp`.
  struct Time: ProtoMessage {
    var seconds: Int64 = 0

    mutating func visit(_ v: inout some ProtoVisitor) { v.field(1, &seconds) }
  }

  struct Snapshot: ProtoMessage {
    var size: Int64 = 0
    var id: String = ""
    var volumeID: String = ""
    var created: Time?
    var isReady: Bool = false

    mutating func visit(_ v: inout some ProtoVisitor) {
      v.field(1, &size)
      v.field(2, &id)
      v.field(3, &volumeID)
      v.field(4, &created)
      v.field(5, &isReady)
    }
  }

  /// The answer to both calls that expand a volume.
  struct Expansion: ProtoMessage {
    var capacity: Int64 = 0
    var needsNodeExpansion: Bool = false

    mutating func visit(_ v: inout some ProtoVisitor) {
      v.field(1, &capacity)
      v.field(2, &needsNodeExpansion)
    }
  }

  // MARK: Controller

  /// `CreateVolumeRequest`.
  struct CreateVolume: ProtoMessage {
    var name: String = ""
    var range: CapacityRange?
    var capabilities: [VolumeCapability] = []
    var parameters: [String: String] = [:]
    var secrets: [String: String] = [:]
    var source: ContentSource?
    var topology: TopologyRequirement?

    mutating func visit(_ v: inout some ProtoVisitor) {
      v.field(1, &name)
      v.field(2, &range)
      v.field(3, &capabilities)
      v.field(4, &parameters)
      v.field(5, &secrets)
      v.field(6, &source)
      v.field(7, &topology)
    }
  }

  /// `VolumeCondition`.
  struct Condition: ProtoMessage {
    var isAbnormal: Bool = false
    var message: String = ""

    mutating func visit(_ v: inout some ProtoVisitor) {
      v.field(1, &isAbnormal)
      v.field(2, &message)
    }
  }

  /// `ListVolumesResponse.VolumeStatus`.
  struct VolumeStatus: ProtoMessage {
    var nodeIDs: [String] = []
    var condition: Condition?

    mutating func visit(_ v: inout some ProtoVisitor) {
      v.field(1, &nodeIDs)
      v.field(2, &condition)
    }
  }

  /// `CreateVolumeResponse`, and an entry of `ListVolumesResponse`.
  struct VolumeEntry: ProtoMessage {
    var volume: Volume?
    var status: VolumeStatus?

    mutating func visit(_ v: inout some ProtoVisitor) {
      v.field(1, &volume)
      v.field(2, &status)
    }
  }

  /// `DeleteVolumeRequest` and `DeleteSnapshotRequest`.
  struct Delete: ProtoMessage {
    var id: String = ""
    var secrets: [String: String] = [:]

    mutating func visit(_ v: inout some ProtoVisitor) {
      v.field(1, &id)
      v.field(2, &secrets)
    }
  }

  /// `ValidateVolumeCapabilitiesRequest`.
  struct Validate: ProtoMessage {
    var volumeID: String = ""
    var context: [String: String] = [:]
    var capabilities: [VolumeCapability] = []
    var parameters: [String: String] = [:]
    var secrets: [String: String] = [:]

    mutating func visit(_ v: inout some ProtoVisitor) {
      v.field(1, &volumeID)
      v.field(2, &context)
      v.field(3, &capabilities)
      v.field(4, &parameters)
      v.field(5, &secrets)
    }
  }

  /// `ValidateVolumeCapabilitiesResponse`.
  struct Validation: ProtoMessage {
    var confirmed: ProtoEmpty?
    var message: String = ""

    mutating func visit(_ v: inout some ProtoVisitor) {
      v.field(1, &confirmed)
      v.field(2, &message)
    }
  }

  /// `ListSnapshotsRequest`, and without secrets `ListVolumesRequest`.
  struct List: ProtoMessage {
    var size: Int32 = 0
    var token: String = ""
    var secrets: [String: String] = [:]

    mutating func visit(_ v: inout some ProtoVisitor) {
      v.field(1, &size)
      v.field(2, &token)
      v.field(5, &secrets)
    }
  }

  /// `ListVolumesResponse`.
  struct VolumePage: ProtoMessage {
    var entries: [VolumeEntry] = []
    var token: String = ""

    mutating func visit(_ v: inout some ProtoVisitor) {
      v.field(1, &entries)
      v.field(2, &token)
    }
  }

  /// `ControllerPublishVolumeRequest`.
  struct Attach: ProtoMessage {
    var volumeID: String = ""
    var nodeID: String = ""
    var capability: VolumeCapability?
    var readOnly: Bool = false
    var secrets: [String: String] = [:]
    var context: [String: String] = [:]

    mutating func visit(_ v: inout some ProtoVisitor) {
      v.field(1, &volumeID)
      v.field(2, &nodeID)
      v.field(3, &capability)
      v.field(4, &readOnly)
      v.field(5, &secrets)
      v.field(6, &context)
    }
  }

  /// `ControllerPublishVolumeResponse`.
  struct Attachment: ProtoMessage {
    var publishContext: [String: String] = [:]

    mutating func visit(_ v: inout some ProtoVisitor) { v.field(1, &publishContext) }
  }

  /// `ControllerUnpublishVolumeRequest`.
  struct Detach: ProtoMessage {
    var volumeID: String = ""
    var nodeID: String = ""
    var secrets: [String: String] = [:]

    mutating func visit(_ v: inout some ProtoVisitor) {
      v.field(1, &volumeID)
      v.field(2, &nodeID)
      v.field(3, &secrets)
    }
  }

  /// `ControllerExpandVolumeRequest`.
  struct Expand: ProtoMessage {
    var volumeID: String = ""
    var range: CapacityRange?
    var secrets: [String: String] = [:]
    var capability: VolumeCapability?

    mutating func visit(_ v: inout some ProtoVisitor) {
      v.field(1, &volumeID)
      v.field(2, &range)
      v.field(3, &secrets)
      v.field(4, &capability)
    }
  }

  /// `CreateSnapshotRequest`.
  struct CreateSnapshot: ProtoMessage {
    var volumeID: String = ""
    var name: String = ""
    var secrets: [String: String] = [:]
    var parameters: [String: String] = [:]

    mutating func visit(_ v: inout some ProtoVisitor) {
      v.field(1, &volumeID)
      v.field(2, &name)
      v.field(3, &secrets)
      v.field(4, &parameters)
    }
  }

  /// `CreateSnapshotResponse`, and an entry of `ListSnapshotsResponse`.
  struct SnapshotEntry: ProtoMessage {
    var snapshot: Snapshot?

    mutating func visit(_ v: inout some ProtoVisitor) { v.field(1, &snapshot) }
  }

  /// `ListSnapshotsResponse`.
  struct SnapshotPage: ProtoMessage {
    var entries: [SnapshotEntry] = []
    var token: String = ""

    mutating func visit(_ v: inout some ProtoVisitor) {
      v.field(1, &entries)
      v.field(2, &token)
    }
  }

  // MARK: Node

  /// `NodeGetInfoResponse`.
  struct NodeInfo: ProtoMessage {
    var id: String = ""
    var maxVolumes: Int64 = 0
    var topology: Topology?

    mutating func visit(_ v: inout some ProtoVisitor) {
      v.field(1, &id)
      v.field(2, &maxVolumes)
      v.field(3, &topology)
    }
  }

  /// `NodeStageVolumeRequest`.
  struct Stage: ProtoMessage {
    var volumeID: String = ""
    var publishContext: [String: String] = [:]
    var stagingPath: String = ""
    var capability: VolumeCapability?
    var secrets: [String: String] = [:]
    var context: [String: String] = [:]

    mutating func visit(_ v: inout some ProtoVisitor) {
      v.field(1, &volumeID)
      v.field(2, &publishContext)
      v.field(3, &stagingPath)
      v.field(4, &capability)
      v.field(5, &secrets)
      v.field(6, &context)
    }
  }

  /// `NodePublishVolumeRequest`.
  struct Publish: ProtoMessage {
    var volumeID: String = ""
    var publishContext: [String: String] = [:]
    var stagingPath: String = ""
    var targetPath: String = ""
    var capability: VolumeCapability?
    var readOnly: Bool = false
    var secrets: [String: String] = [:]
    var context: [String: String] = [:]

    mutating func visit(_ v: inout some ProtoVisitor) {
      v.field(1, &volumeID)
      v.field(2, &publishContext)
      v.field(3, &stagingPath)
      v.field(4, &targetPath)
      v.field(5, &capability)
      v.field(6, &readOnly)
      v.field(7, &secrets)
      v.field(8, &context)
    }
  }

  /// `NodeUnstageVolumeRequest` and `NodeUnpublishVolumeRequest`.
  struct Unmount: ProtoMessage {
    var volumeID: String = ""
    var path: String = ""

    mutating func visit(_ v: inout some ProtoVisitor) {
      v.field(1, &volumeID)
      v.field(2, &path)
    }
  }

  /// `NodeExpandVolumeRequest`.
  struct ExpandOnNode: ProtoMessage {
    var volumeID: String = ""
    var targetPath: String = ""
    var range: CapacityRange?
    var stagingPath: String = ""
    var capability: VolumeCapability?
    var secrets: [String: String] = [:]

    mutating func visit(_ v: inout some ProtoVisitor) {
      v.field(1, &volumeID)
      v.field(2, &targetPath)
      v.field(3, &range)
      v.field(4, &stagingPath)
      v.field(5, &capability)
      v.field(6, &secrets)
    }
  }
}
