public import Codec

/// Limits on what the namespaces that name it use together.
public struct QuotaSpec: Record {
  /// Unique.
  public var name: String = ""
  /// Free text.
  public var description: String = ""
  /// At most one for each region. A region without one is not limited.
  public var limits: [QuotaLimit] = []
  /// Log index at which it was created.
  public var createIndex: UInt64 = 0
  /// Log index of its last change.
  public var modifyIndex: UInt64 = 0

  /// Every field at its default.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Name", &name)
    v.field(2, "Description", &description)
    v.field(3, "Limits", &limits)
    v.field(4, "CreateIndex", &createIndex)
    v.field(5, "ModifyIndex", &modifyIndex)
  }

  /// What holds in a region.
  public func limit(in region: String) -> QuotaLimit? { limits.first { $0.region == region } }
}

/// A quota's limits in one region, or their use.
public struct QuotaLimit: Record {
  /// The region.
  public var region: String = ""
  /// The amounts.
  public var regionLimit: QuotaResources = QuotaResources()
  /// The older name of `Storage.VariablesMB`.
  public var variablesLimit: Int?
  /// In base 64; the key of its use in `QuotaUsage`.
  public var hash: String = ""

  /// Every field at its default.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Region", &region)
    v.field(2, "RegionLimit", &regionLimit)
    v.field(3, "VariablesLimit", &variablesLimit)
    v.field(4, "Hash", &hash)
  }
}

/// Amounts of a quota. As a limit, 0 is none, and a negative one allows nothing.
public struct QuotaResources: Record {
  /// MHz, those of reserved cores included.
  public var cpu: Int = 0
  /// Reserved cores.
  public var cores: Int = 0
  /// Reserved memory.
  public var memoryMB: Int = 0
  /// The tasks' `memory_max`, or their `memory` where that is their limit.
  public var memoryMaxMB: Int = 0
  /// The tasks' `secrets`.
  public var secretsMB: Int?
  /// The groups' `ephemeral_disk`.
  public var diskMB: Int = 0
  /// Static and dynamic ports.
  public var ports: Int = 0
  /// Allocations that have not ended.
  public var allocations: Int = 0
  /// By name, as a `device` block gives it. A count of 0 allows none.
  public var devices: [RequestedDevice] = []
  /// What the servers store, and dynamic host volumes.
  public var storage: QuotaStorage?
  /// Further limits on the jobs of single pools.
  public var nodePools: [QuotaResources] = []
  /// Set in an element of `nodePools`.
  public var nodePool: String = ""

  /// Every field at its default.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "CPU", &cpu)
    v.field(2, "Cores", &cores)
    v.field(3, "MemoryMB", &memoryMB)
    v.field(4, "MemoryMaxMB", &memoryMaxMB)
    v.field(5, "SecretsMB", &secretsMB)
    v.field(6, "Devices", &devices)
    v.field(7, "Storage", &storage)
    v.field(8, "NodePools", &nodePools)
    v.field(9, "NodePool", &nodePool, .omitEmpty)
    v.field(10, "DiskMB", &diskMB, .omitEmpty)
    v.field(11, "Ports", &ports, .omitEmpty)
    v.field(12, "Allocations", &allocations, .omitEmpty)
  }
}

/// Amounts of stored data, as in `QuotaResources`.
public struct QuotaStorage: Record {
  /// The encrypted size of variables.
  public var variablesMB: Int = 0
  /// The capacity of dynamic host volumes.
  public var hostVolumesMB: Int = 0
  /// The size of the jobs' stored versions, with their sources and payloads.
  public var jobsMB: Int = 0
  /// The number of stored jobs, allocations, evaluations, variables and volumes.
  public var objects: Int = 0

  /// Every field at its default.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "VariablesMB", &variablesMB)
    v.field(2, "HostVolumesMB", &hostVolumesMB)
    v.field(3, "JobsMB", &jobsMB, .omitEmpty)
    v.field(4, "Objects", &objects, .omitEmpty)
  }
}

/// What is used of a quota in one region.
public struct QuotaUsage: Record {
  /// The quota's.
  public var name: String = ""
  /// By the hash of the limit.
  public var used: [String: QuotaLimit] = [:]
  /// The quota's.
  public var createIndex: UInt64 = 0
  /// Log index of the last change that may have altered it.
  public var modifyIndex: UInt64 = 0

  /// Every field at its default.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Name", &name)
    v.field(2, "Used", &used, .emptyCollection)
    v.field(3, "CreateIndex", &createIndex)
    v.field(4, "ModifyIndex", &modifyIndex)
  }
}
