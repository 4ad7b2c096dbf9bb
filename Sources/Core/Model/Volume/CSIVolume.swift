public import Codec

/// A volume of a CSI plugin, as users specify it and as the API shows it.
public struct CSIVolume: Record {
  /// What jobs name as a volume's `source`; unique in the namespace.
  public var id: String = ""
  /// The name that the storage provider is asked to give it.
  public var name: String = ""
  /// The storage provider's id.
  public var externalID: String = ""
  /// Only jobs of this namespace can use it.
  public var namespace: String = ""
  /// Where it was asked to be accessible from.
  public var requestedTopologies: CSITopologyRequest?
  /// Where it is accessible from; empty for everywhere.
  public var topologies: [CSITopology] = []
  /// That of its current claims.
  public var accessMode: String = ""
  /// That of its current claims.
  public var attachmentMode: String = ""
  /// For jobs that give none. The flags are kept with the secrets.
  public var mountOptions: CSIMountOptions?
  /// Passed to the plugin. Only requests have them.
  public var secrets: [String: String] = [:]
  /// Passed to the plugin when the volume is created.
  public var parameters: [String: String] = [:]
  /// Passed to the plugin when the volume is validated, attached or mounted.
  public var context: [String: String] = [:]
  /// In bytes; 0 if unknown.
  public var capacity: Int64 = 0
  /// In bytes. Raising it above `capacity` expands the volume.
  public var requestedCapacityMin: Int64 = 0
  /// In bytes; 0 for no limit.
  public var requestedCapacityMax: Int64 = 0
  /// The ways in which jobs may use it.
  public var requestedCapabilities: [CSIVolumeCapability] = []
  /// The external id of the volume that it starts as a copy of.
  public var cloneID: String = ""
  /// The snapshot that it starts from.
  public var snapshotID: String = ""
  /// The ids of the allocations that claim it to read; values are null.
  public var readAllocs: [String: AllocationListStub?] = [:]
  /// The same for writers.
  public var writeAllocs: [String: AllocationListStub?] = [:]
  /// The allocations that claim it.
  public var allocations: [AllocationListStub] = []
  /// How far each claim has got. Not in Nomad's API.
  public var claims: [CSIClaim] = []
  /// Whether its plugin is healthy enough for new claims.
  public var schedulable: Bool = false
  /// The `id` of a `csi_plugin` block.
  public var pluginID: String = ""
  /// The plugin's own name.
  public var provider: String = ""
  /// The plugin's own version.
  public var providerVersion: String = ""
  /// Whether the plugin has a controller service.
  public var controllerRequired: Bool = false
  /// Of its plugin.
  public var controllersHealthy: Int = 0
  /// Of its plugin.
  public var controllersExpected: Int = 0
  /// Of its plugin.
  public var nodesHealthy: Int = 0
  /// Of its plugin.
  public var nodesExpected: Int = 0
  /// Log index of its registration.
  public var createIndex: UInt64 = 0
  /// Log index of its last change.
  public var modifyIndex: UInt64 = 0
  /// Nanoseconds since 1970.
  public var createTime: Int64 = 0
  /// Nanoseconds since 1970.
  public var modifyTime: Int64 = 0

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "ID", &id)
    v.field(2, "Name", &name)
    v.field(3, "ExternalID", &externalID)
    v.field(4, "Namespace", &namespace)
    v.field(5, "RequestedTopologies", &requestedTopologies)
    v.field(6, "Topologies", &topologies)
    v.field(7, "AccessMode", &accessMode)
    v.field(8, "AttachmentMode", &attachmentMode)
    v.field(9, "MountOptions", &mountOptions)
    v.field(10, "Secrets", &secrets, .emptyCollection)
    v.field(11, "Parameters", &parameters, .emptyCollection)
    v.field(12, "Context", &context, .emptyCollection)
    v.field(13, "Capacity", &capacity)
    v.field(14, "RequestedCapacityMin", &requestedCapacityMin)
    v.field(15, "RequestedCapacityMax", &requestedCapacityMax)
    v.field(16, "RequestedCapabilities", &requestedCapabilities)
    v.field(17, "CloneID", &cloneID)
    v.field(18, "SnapshotID", &snapshotID)
    v.field(19, "ReadAllocs", &readAllocs, [.emptyCollection, .jsonOnly])
    v.field(20, "WriteAllocs", &writeAllocs, [.emptyCollection, .jsonOnly])
    v.field(21, "Allocations", &allocations, [.emptyCollection, .jsonOnly])
    v.field(22, "Claims", &claims, [.emptyCollection, .jsonOnly])
    v.field(23, "Schedulable", &schedulable, .jsonOnly)
    v.field(24, "PluginID", &pluginID)
    v.field(25, "Provider", &provider, .jsonOnly)
    v.field(26, "ProviderVersion", &providerVersion, .jsonOnly)
    v.field(27, "ControllerRequired", &controllerRequired, .jsonOnly)
    v.field(28, "ControllersHealthy", &controllersHealthy, .jsonOnly)
    v.field(29, "ControllersExpected", &controllersExpected, .jsonOnly)
    v.field(30, "NodesHealthy", &nodesHealthy, .jsonOnly)
    v.field(31, "NodesExpected", &nodesExpected, .jsonOnly)
    v.field(32, "CreateIndex", &createIndex)
    v.field(33, "ModifyIndex", &modifyIndex)
    v.field(34, "CreateTime", &createTime)
    v.field(35, "ModifyTime", &modifyTime)
  }
}

/// A CSI volume in a list.
public struct CSIVolumeListStub: Record {
  /// Unique in the namespace.
  public var id: String = ""
  /// Where it is registered.
  public var namespace: String = ""
  /// Its name at the storage provider.
  public var name: String = ""
  /// The storage provider's id.
  public var externalID: String = ""
  /// Where it is accessible from.
  public var topologies: [CSITopology] = []
  /// That of its current claims.
  public var accessMode: String = ""
  /// That of its current claims.
  public var attachmentMode: String = ""
  /// Claims that only read.
  public var currentReaders: Int = 0
  /// Claims that may write.
  public var currentWriters: Int = 0
  /// Whether its plugin is healthy enough for new claims.
  public var schedulable: Bool = false
  /// The `id` of a `csi_plugin` block.
  public var pluginID: String = ""
  /// The plugin's own name.
  public var provider: String = ""
  /// Whether the plugin has a controller service.
  public var controllerRequired: Bool = false
  /// Of its plugin.
  public var controllersHealthy: Int = 0
  /// Of its plugin.
  public var controllersExpected: Int = 0
  /// Of its plugin.
  public var nodesHealthy: Int = 0
  /// Of its plugin.
  public var nodesExpected: Int = 0
  /// Log index of its registration.
  public var createIndex: UInt64 = 0
  /// Log index of its last change.
  public var modifyIndex: UInt64 = 0
  /// Nanoseconds since 1970.
  public var createTime: Int64 = 0
  /// Nanoseconds since 1970.
  public var modifyTime: Int64 = 0

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// The summary of `volume`.
  public init(_ volume: CSIVolume) {
    (id, namespace, name, externalID) = (volume.id, volume.namespace, volume.name, volume.externalID)
    (topologies, accessMode, attachmentMode) = (volume.topologies, volume.accessMode, volume.attachmentMode)
    (currentReaders, currentWriters) = (volume.readAllocs.count, volume.writeAllocs.count)
    (schedulable, pluginID, provider) = (volume.schedulable, volume.pluginID, volume.provider)
    controllerRequired = volume.controllerRequired
    (controllersHealthy, controllersExpected) = (volume.controllersHealthy, volume.controllersExpected)
    (nodesHealthy, nodesExpected) = (volume.nodesHealthy, volume.nodesExpected)
    (createIndex, modifyIndex) = (volume.createIndex, volume.modifyIndex)
    (createTime, modifyTime) = (volume.createTime, volume.modifyTime)
  }

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "ID", &id)
    v.field(2, "Namespace", &namespace)
    v.field(3, "Name", &name)
    v.field(4, "ExternalID", &externalID)
    v.field(5, "Topologies", &topologies)
    v.field(6, "AccessMode", &accessMode)
    v.field(7, "AttachmentMode", &attachmentMode)
    v.field(8, "CurrentReaders", &currentReaders)
    v.field(9, "CurrentWriters", &currentWriters)
    v.field(10, "Schedulable", &schedulable)
    v.field(11, "PluginID", &pluginID)
    v.field(12, "Provider", &provider)
    v.field(13, "ControllerRequired", &controllerRequired)
    v.field(14, "ControllersHealthy", &controllersHealthy)
    v.field(15, "ControllersExpected", &controllersExpected)
    v.field(16, "NodesHealthy", &nodesHealthy)
    v.field(17, "NodesExpected", &nodesExpected)
    v.field(18, "CreateIndex", &createIndex)
    v.field(19, "ModifyIndex", &modifyIndex)
    v.field(20, "CreateTime", &createTime)
    v.field(21, "ModifyTime", &modifyTime)
  }
}

/// One way to use a volume (`capability` block).
public struct CSIVolumeCapability: Record {
  /// One of `CSIAccessMode`.
  public var accessMode: String = ""
  /// `file-system` or `block-device`.
  public var attachmentMode: String = ""

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// The two modes.
  public init(accessMode: String, attachmentMode: String) {
    (self.accessMode, self.attachmentMode) = (accessMode, attachmentMode)
  }

  /// The valid attachment modes.
  public static let attachmentModes: [String] = ["file-system", "block-device"]

  /// Whether the task gets a device instead of a file system.
  public var isBlockDevice: Bool { attachmentMode == "block-device" }

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "AccessMode", &accessMode)
    v.field(2, "AttachmentMode", &attachmentMode)
  }
}

/// A region, zone or rack, in the plugin's own terms.
public struct CSITopology: Record {
  /// Values by domain, such as `zone`.
  public var segments: [String: String] = [:]

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// The place with these segments.
  public init(_ segments: [String: String]) { self.segments = segments }

  /// Whether a node at `place` is within this one: it has all of these segments.
  public func contains(_ place: CSITopology?) -> Bool { segments.allSatisfy { place?.segments[$0.key] == $0.value } }

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Segments", &segments)
  }
}

/// Where a volume is to be accessible from (`topology_request` block).
public struct CSITopologyRequest: Record {
  /// At least one of these.
  public var required: [CSITopology] = []
  /// The provider tries these first, in order.
  public var preferred: [CSITopology] = []

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Required", &required)
    v.field(2, "Preferred", &preferred)
  }
}

/// The body of a request to create or register volumes, and of its answer.
public struct CSIVolumes: Record {
  /// The specifications, or the volumes as they were stored.
  public var volumes: [CSIVolume] = []

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Volumes", &volumes)
  }
}

/// A volume as the storage provider reports it.
public struct CSIExternalVolume: Record {
  /// The provider's id.
  public var externalID: String = ""
  /// 0 if unknown.
  public var capacityBytes: Int64 = 0
  /// To be passed back to the plugin.
  public var volumeContext: [String: String] = [:]
  /// The volume that it was copied from.
  public var cloneID: String = ""
  /// The snapshot that it was made from.
  public var snapshotID: String = ""
  /// The provider's ids of the nodes that it is attached to.
  public var publishedExternalNodeIDs: [String] = []
  /// The provider sees a problem.
  public var isAbnormal: Bool = false
  /// Its condition in words.
  public var status: String = ""
  /// Where it is accessible from.
  public var topologies: [CSITopology] = []

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "ExternalID", &externalID)
    v.field(2, "CapacityBytes", &capacityBytes)
    v.field(3, "VolumeContext", &volumeContext)
    v.field(4, "CloneID", &cloneID)
    v.field(5, "SnapshotID", &snapshotID)
    v.field(6, "PublishedExternalNodeIDs", &publishedExternalNodeIDs)
    v.field(7, "IsAbnormal", &isAbnormal)
    v.field(8, "Status", &status)
    v.field(9, "Topologies", &topologies, .binaryOnly)
  }
}

/// A page of a storage provider's volumes.
public struct CSIExternalVolumes: Record {
  /// Registered here or not.
  public var volumes: [CSIExternalVolume] = []
  /// Where the next page starts; empty after the last.
  public var nextToken: String = ""

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Volumes", &volumes, .emptyCollection)
    v.field(2, "NextToken", &nextToken)
  }
}

/// A snapshot at the storage provider. The cluster keeps no record of it.
public struct CSISnapshot: Record {
  /// The provider's id.
  public var id: String = ""
  /// The provider's id of its volume.
  public var externalSourceVolumeID: String = ""
  /// 0 if unknown.
  public var sizeBytes: Int64 = 0
  /// Seconds since 1970.
  public var createTime: Int64 = 0
  /// Whether a volume can be made from it.
  public var isReady: Bool = false
  /// The registered volume to take it of.
  public var sourceVolumeID: String = ""
  /// The plugin of that volume.
  public var pluginID: String = ""
  /// Creating a snapshot of the same name again returns the first.
  public var name: String = ""
  /// Passed to the plugin. Only requests have them.
  public var secrets: [String: String] = [:]
  /// Passed to the plugin.
  public var parameters: [String: String] = [:]

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "ID", &id)
    v.field(2, "ExternalSourceVolumeID", &externalSourceVolumeID)
    v.field(3, "SizeBytes", &sizeBytes)
    v.field(4, "CreateTime", &createTime)
    v.field(5, "IsReady", &isReady)
    v.field(6, "SourceVolumeID", &sourceVolumeID)
    v.field(7, "PluginID", &pluginID)
    v.field(8, "Name", &name)
    v.field(9, "Secrets", &secrets)
    v.field(10, "Parameters", &parameters)
  }
}

/// The body of a request for snapshots, or a page of them.
public struct CSISnapshots: Record {
  /// In the provider's order.
  public var snapshots: [CSISnapshot] = []
  /// Where the next page starts; empty after the last.
  public var nextToken: String = ""

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Snapshots", &snapshots, .emptyCollection)
    v.field(2, "NextToken", &nextToken)
  }
}
