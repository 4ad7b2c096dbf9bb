public import Codec

/// A CSI plugin as the API shows it: all tasks with the same `csi_plugin` id.
public struct CSIPlugin: Record {
  /// The `id` of their `csi_plugin` blocks.
  public var id: String = ""
  /// The plugin's own name.
  public var provider: String = ""
  /// The plugin's own version.
  public var version: String = ""
  /// Whether it has a controller service.
  public var controllerRequired: Bool = false
  /// By node id. Not in lists.
  public var controllers: [String: CSIInfo] = [:]
  /// By node id. Not in lists.
  public var nodes: [String: CSIInfo] = [:]
  /// The allocations that run it. Not in lists.
  public var allocations: [AllocationListStub] = []
  /// Controllers that answer, on nodes that are ready.
  public var controllersHealthy: Int = 0
  /// Controllers that its jobs ask for.
  public var controllersExpected: Int = 0
  /// Node plugins that answer, on nodes that are ready.
  public var nodesHealthy: Int = 0
  /// Node plugins that its jobs ask for.
  public var nodesExpected: Int = 0
  /// Log index at which it became known.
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
    v.field(2, "Provider", &provider)
    v.field(3, "Version", &version)
    v.field(4, "ControllerRequired", &controllerRequired)
    v.field(5, "Controllers", &controllers, .emptyCollection)
    v.field(6, "Nodes", &nodes, .emptyCollection)
    v.field(7, "Allocations", &allocations, .emptyCollection)
    v.field(8, "ControllersHealthy", &controllersHealthy)
    v.field(9, "ControllersExpected", &controllersExpected)
    v.field(10, "NodesHealthy", &nodesHealthy)
    v.field(11, "NodesExpected", &nodesExpected)
    v.field(12, "CreateIndex", &createIndex)
    v.field(13, "ModifyIndex", &modifyIndex)
    v.field(14, "CreateTime", &createTime)
    v.field(15, "ModifyTime", &modifyTime)
  }
}

/// What a node reports of a controller or node plugin that it runs.
public struct CSIInfo: Record {
  /// The `id` of the `csi_plugin` block.
  public var pluginID: String = ""
  /// The allocation that runs it.
  public var allocID: Identifier = .none
  /// Whether its last probe succeeded.
  public var healthy: Bool = false
  /// Why not, or `healthy`.
  public var healthDescription: String = ""
  /// When any of this last changed.
  public var updateTime: Timestamp = .zeroValue
  /// The plugin's own name.
  public var provider: String = ""
  /// The plugin's own version.
  public var providerVersion: String = ""
  /// Whether it has a controller service.
  public var requiresControllerPlugin: Bool = false
  /// Whether its volumes are accessible from some nodes only.
  public var requiresTopologies: Bool = false
  /// Set for a controller.
  public var controllerInfo: CSIControllerInfo?
  /// Set for a node plugin.
  public var nodeInfo: CSINodeInfo?

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "PluginID", &pluginID)
    v.field(2, "AllocID", &allocID)
    v.field(3, "Healthy", &healthy)
    v.field(4, "HealthDescription", &healthDescription)
    v.field(5, "UpdateTime", &updateTime)
    v.field(6, "Provider", &provider)
    v.field(7, "ProviderVersion", &providerVersion)
    v.field(8, "RequiresControllerPlugin", &requiresControllerPlugin)
    v.field(9, "RequiresTopologies", &requiresTopologies)
    v.field(10, "ControllerInfo", &controllerInfo, .omitEmpty)
    v.field(11, "NodeInfo", &nodeInfo, .omitEmpty)
  }
}

/// The capabilities of a controller, as the CSI specification defines them.
public struct CSIControllerInfo: Record {
  /// `CREATE_DELETE_VOLUME`.
  public var supportsCreateDelete: Bool = false
  /// `PUBLISH_UNPUBLISH_VOLUME`.
  public var supportsAttachDetach: Bool = false
  /// `LIST_VOLUMES`.
  public var supportsListVolumes: Bool = false
  /// `GET_CAPACITY`.
  public var supportsGetCapacity: Bool = false
  /// `CREATE_DELETE_SNAPSHOT`.
  public var supportsCreateDeleteSnapshot: Bool = false
  /// `LIST_SNAPSHOTS`.
  public var supportsListSnapshots: Bool = false
  /// `CLONE_VOLUME`.
  public var supportsClone: Bool = false
  /// `PUBLISH_READONLY`.
  public var supportsReadOnlyAttach: Bool = false
  /// `EXPAND_VOLUME`.
  public var supportsExpand: Bool = false
  /// `LIST_VOLUMES_PUBLISHED_NODES`.
  public var supportsListVolumesAttachedNodes: Bool = false
  /// `VOLUME_CONDITION`.
  public var supportsCondition: Bool = false
  /// `GET_VOLUME`.
  public var supportsGet: Bool = false

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "SupportsCreateDelete", &supportsCreateDelete)
    v.field(2, "SupportsAttachDetach", &supportsAttachDetach)
    v.field(3, "SupportsListVolumes", &supportsListVolumes)
    v.field(4, "SupportsGetCapacity", &supportsGetCapacity)
    v.field(5, "SupportsCreateDeleteSnapshot", &supportsCreateDeleteSnapshot)
    v.field(6, "SupportsListSnapshots", &supportsListSnapshots)
    v.field(7, "SupportsClone", &supportsClone)
    v.field(8, "SupportsReadOnlyAttach", &supportsReadOnlyAttach)
    v.field(9, "SupportsExpand", &supportsExpand)
    v.field(10, "SupportsListVolumesAttachedNodes", &supportsListVolumesAttachedNodes)
    v.field(11, "SupportsCondition", &supportsCondition)
    v.field(12, "SupportsGet", &supportsGet)
  }
}

/// The identity and capabilities of a node plugin.
public struct CSINodeInfo: Record {
  /// The storage provider's id of the node.
  public var id: String = ""
  /// How many volumes the node can have; `Int64.max` for no limit.
  public var maxVolumes: Int64 = 0
  /// Where the node is.
  public var accessibleTopology: CSITopology?
  /// `STAGE_UNSTAGE_VOLUME`.
  public var requiresNodeStageVolume: Bool = false
  /// `GET_VOLUME_STATS`.
  public var supportsStats: Bool = false
  /// `EXPAND_VOLUME`.
  public var supportsExpand: Bool = false
  /// `VOLUME_CONDITION`.
  public var supportsCondition: Bool = false

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "ID", &id)
    v.field(2, "MaxVolumes", &maxVolumes)
    v.field(3, "AccessibleTopology", &accessibleTopology)
    v.field(4, "RequiresNodeStageVolume", &requiresNodeStageVolume)
    v.field(5, "SupportsStats", &supportsStats)
    v.field(6, "SupportsExpand", &supportsExpand)
    v.field(7, "SupportsCondition", &supportsCondition)
  }
}

extension TaskCSIPluginConfig {
  /// Whether the task serves the controller service.
  public var isController: Bool { type == "controller" || type == "monolith" }
  /// Whether the task serves the node service.
  public var isNode: Bool { type == "node" || type == "monolith" }
}

extension TaskGroup {
  /// The `csi_plugin` blocks of its tasks.
  public var csiPlugins: [TaskCSIPluginConfig] { tasks.compactMap(\.csiPluginConfig) }
  /// Whether one of its tasks has a `csi_plugin` block.
  public var runsCSIPlugin: Bool { tasks.contains { $0.csiPluginConfig != nil } }
  /// Whether one of its `volume` blocks has the type `csi`.
  public var hasCSIVolumes: Bool { volumes.values.contains { $0.type == "csi" } }
}

extension Job {
  /// Whether it runs a CSI plugin or claims a CSI volume.
  public var usesCSI: Bool { taskGroups.contains { $0.hasCSIVolumes || $0.runsCSIPlugin } }
}

extension Node {
  /// Whether it reports a controller or a node plugin.
  public var hasCSIPlugins: Bool { !self.csiControllerPlugins.isEmpty || !self.csiNodePlugins.isEmpty }
}
