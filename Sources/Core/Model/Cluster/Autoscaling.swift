public import Codec

/// What the autoscaler has done to the pool of nodes of one cluster policy. It is replicated, so that a new leader keeps the
/// cooldown and finishes what was begun.
public struct ClusterScaling: Record {
  /// The name of the policy.
  public var policy: String = ""
  /// Newest first.
  public var events: [ScalingEvent] = []
  /// What is under way.
  public var operation: ScalingOperation?
  /// When the last operation ended. The cooldown counts from here.
  public var lastScaled: Timestamp = .zeroValue
  /// A node that the pool had, which says what a new one would be like while the pool is empty.
  @Indirect public var exampleNode: Node?
  /// Log index of its last change.
  public var modifyIndex: UInt64 = 0

  /// Every field at its default.
  public init() {}

  /// The field list.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Policy", &policy)
    v.field(2, "Events", &events)
    v.field(3, "Operation", &operation)
    v.field(4, "LastScaled", &lastScaled)
    v.field(5, "ExampleNode", &_exampleNode)
    v.field(6, "ModifyIndex", &modifyIndex)
  }
}

/// A change of a pool's size that is decided and not finished.
public struct ScalingOperation: Record {
  /// Log index at which it was decided. Its drains carry this in their metadata.
  public var createIndex: UInt64 = 0
  /// The size that the pool is to have.
  public var count: Int64 = 0
  /// The nodes to drain and terminate; none when the pool grows.
  public var removals: [NodeRemoval] = []

  /// Every field at its default.
  public init() {}

  /// The field list.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "CreateIndex", &createIndex)
    v.field(2, "Count", &count)
    v.field(3, "Removals", &removals)
  }
}

/// A node that leaves its pool.
public struct NodeRemoval: Record {
  /// The node.
  public var nodeID: Identifier = .none
  /// What the provider calls its machine.
  public var instanceID: String = ""

  /// Every field at its default.
  public init() {}

  /// The field list.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "NodeID", &nodeID)
    v.field(2, "InstanceID", &instanceID)
  }
}

/// An element of `GET /v1/scaling/status`: where one policy stands.
public struct AutoscalerPolicyStatus: Record {
  /// A file's policy by its label, a job's as `namespace/job/group`.
  public var name: String = ""
  /// `Namespace`, `Job` and `Group`; or `Target` and what selects the nodes.
  public var target: [String: String] = [:]
  /// Its lower limit.
  public var min: Int64 = 0
  /// Its upper limit.
  public var max: Int64 = 0
  /// The target's count at the last evaluation.
  public var count: Int64?
  /// Whether decisions are only recorded.
  public var dryRun: Bool = false
  /// One word for the outcome of the last evaluation, such as `steady`, `cooldown` or `no-data`.
  public var status: String = ""
  /// The same as a sentence, with its numbers.
  public var statusDescription: String = ""
  /// When this leader last evaluated it.
  public var evaluatedAt: Timestamp = .zeroValue
  /// The target's scaling events, newest first.
  public var events: [ScalingEvent] = []

  /// Every field at its default.
  public init() {}

  /// The field list.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Name", &name)
    v.field(2, "Target", &target)
    v.field(3, "Min", &min)
    v.field(4, "Max", &max)
    v.field(5, "Count", &count)
    v.field(6, "DryRun", &dryRun)
    v.field(7, "Status", &status)
    v.field(8, "StatusDescription", &statusDescription)
    v.field(9, "EvaluatedAt", &evaluatedAt)
    v.field(10, "Events", &events)
  }
}

/// A server asks a client what some of its allocations use.
public struct AllocationUsageRequest: Record {
  /// The name of the client's RPC method.
  public static let method: String = "Allocations.Usage"

  /// The allocations.
  public var allocations: [Identifier] = []

  /// Every field at its default.
  public init() {}

  /// The field list.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) { v.field(1, "Allocations", &allocations) }
}

/// The answer to an `AllocationUsageRequest`.
public struct AllocationUsageResponse: Record {
  /// Without the allocations of which no task ran while it was measured.
  public var usage: [AllocationUsage] = []

  /// Every field at its default.
  public init() {}

  /// The field list.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) { v.field(1, "Usage", &usage) }
}

/// What the tasks of one allocation used together over one second.
public struct AllocationUsage: Record {
  /// The allocation.
  public var id: Identifier = .none
  /// In percent of one core.
  public var cpuPercent: Double = 0
  /// The same in MHz.
  public var cpuMHz: Double = 0
  /// At the end of that second.
  public var memoryBytes: Double = 0

  /// Every field at its default.
  public init() {}

  /// The field list.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "ID", &id)
    v.field(2, "CPUPercent", &cpuPercent)
    v.field(3, "CPUMHz", &cpuMHz)
    v.field(4, "MemoryBytes", &memoryBytes)
  }
}
