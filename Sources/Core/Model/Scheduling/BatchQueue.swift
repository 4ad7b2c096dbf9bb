public import Codec

/// How jobs of one priority take turns (`batch_queue` block).
public struct BatchQueueConfiguration: Record {
  /// `fifo`, or `dynamic_priority`, which is the default.
  public var type: String = ""
  /// `metadata`, or `namespace`, which is the default.
  public var tenantType: String = ""
  /// The key in a job's `meta` whose value is its tenant.
  public var metadataKey: String = ""
  /// What `dynamic_priority` weighs.
  public var config: BatchQueueWeights?

  /// Every field at its default.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Type", &type)
    v.field(2, "TenantType", &tenantType)
    v.field(3, "MetadataKey", &metadataKey)
    v.field(4, "Config", &config)
  }

  /// Whether jobs go in the order of their submission.
  public var isFIFO: Bool { type == "fifo" }
  /// The value in force.
  public var halfLife: Nanoseconds { config?.halfLife ?? .hours(1) }
  /// The value in force.
  public var usageWeight: Int { config?.usageWeight ?? 10 }
  /// The value in force.
  public var ageWeight: Int { config?.ageWeight ?? 1 }
  /// The value in force.
  public var sizeWeight: Int { config?.sizeWeight ?? 0 }

  /// Whose use a job counts as. One without the key counts as its namespace's.
  public func tenant(of job: Job) -> String {
    (tenantType == "metadata" ? job.meta[metadataKey] : nil) ?? job.namespace ?? "default"
  }

  /// What is wrong with it; nil if nothing.
  public var problem: String? {
    if !["", "fifo", "dynamic_priority"].contains(type) {
      return "batch_queue: type is \"\(type)\"; use dynamic_priority or fifo"
    }
    if !["", "namespace", "metadata"].contains(tenantType) {
      return "batch_queue: tenant_type is \"\(tenantType)\"; use namespace or metadata"
    }
    if (tenantType == "metadata") == metadataKey.isEmpty {
      return "batch_queue: set metadata_key together with tenant_type = \"metadata\", or neither"
    }
    if isFIFO, config?.usageWeight ?? config?.ageWeight ?? config?.sizeWeight != nil {
      return "batch_queue: fifo has no usage_weight, age_weight or size_weight; remove them"
    }
    if halfLife < .seconds(1) { return "batch_queue: half_life is \(halfLife); it must be at least 1s" }
    return min(usageWeight, ageWeight, sizeWeight) < 0 ? "batch_queue: a weight is negative; use 0 to turn it off" : nil
  }
}

/// The `config` block of `batch_queue`.
public struct BatchQueueWeights: Record {
  /// After this time past use counts half.
  public var halfLife: Nanoseconds?
  /// Of a tenant's share of recent use.
  public var usageWeight: Int?
  /// Of one half-life of waiting.
  public var ageWeight: Int?
  /// Of a job's share of the cluster.
  public var sizeWeight: Int?

  /// Every field at its default.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "HalfLife", &halfLife)
    v.field(2, "UsageWeight", &usageWeight)
    v.field(3, "AgeWeight", &ageWeight)
    v.field(4, "SizeWeight", &sizeWeight)
  }
}

/// One row of `GET /v1/queue/jobs`.
public struct QueuedJob: Record {
  /// The queue position, from 1; 0 while it waits for a dependency.
  public var position: Int = 0
  /// The job's namespace.
  public var namespace: String = ""
  /// The job.
  public var jobID: String = ""
  /// Whose use it counts as.
  public var tenant: String = ""
  /// The job's priority.
  public var priority: Int = 0
  /// How many wait.
  public var allocations: Int = 0
  /// Nanoseconds since 1970.
  public var submitTime: Int64 = 0
  /// What it waits for.
  public var reason: String = ""
  /// The code of that.
  public var waitReason: WaitCode = ""
  /// On how many nodes capacity is reserved for it.
  public var heldNodes: Int = 0
  /// When the time limits of running work free that capacity, in nanoseconds since 1970; 0 if unknown.
  public var expectedStart: Int64 = 0

  /// Every field at its default.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Position", &position)
    v.field(2, "Namespace", &namespace)
    v.field(3, "JobID", &jobID)
    v.field(4, "Tenant", &tenant)
    v.field(5, "Priority", &priority)
    v.field(6, "Allocations", &allocations)
    v.field(7, "SubmitTime", &submitTime)
    v.field(8, "Reason", &reason)
    v.field(9, "HeldNodes", &heldNodes)
    v.field(10, "ExpectedStart", &expectedStart)
    v.field(11, "WaitReason", &waitReason)
  }
}

/// One row of `GET /v1/queue/tenants`.
public struct QueueTenant: Record {
  /// A namespace, or a value of `metadata_key`.
  public var name: String = ""
  /// Its share of the recent use of all tenants, from 0 to 1.
  public var usage: Double = 0
  /// What it has used most of, compared with what the cluster has: `cpu`, `memory` or `devices`.
  public var resource: String = ""
  /// The highest goes first.
  public var score: Double = 0
  /// Its batch allocations that hold room.
  public var running: Int = 0
  /// Its jobs in line.
  public var waiting: Int = 0

  /// Every field at its default.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Name", &name)
    v.field(2, "Usage", &usage)
    v.field(3, "Resource", &resource)
    v.field(4, "Score", &score)
    v.field(5, "Running", &running)
    v.field(6, "Waiting", &waiting)
  }
}
