public import Codec

/// Asks which allocations of a job may be restarted next.
public struct RestartBatchRequest: Record {
  /// Those that are still to be restarted.
  public var allocations: [Identifier] = []
  /// How many instances may be down at a time.
  public var batchSize: Int = 1
  /// The caller's last batch. An allocation in it whose restart was refused or given up no longer uses the budget.
  public var finished: [Identifier] = []

  /// Every field at its default.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "AllocIDs", &allocations)
    v.field(2, "BatchSize", &batchSize)
    v.field(3, "FinishedAllocIDs", &finished, .omitEmpty)
  }
}

/// What the disruption budgets of a job allow now.
public struct RestartBatch: Record {
  /// At most the batch size of them.
  public var allocations: [Identifier] = []
  /// Why others have to wait, as one sentence without a full stop; empty if only the batch size holds them.
  public var reason: String = ""

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "AllocIDs", &allocations)
    v.field(2, "Reason", &reason)
  }
}

/// Asks to move the allocations of services to the nodes that they would get now.
public struct RebalanceRequest: Record {
  /// Of the request's namespace; none for the jobs of all namespaces.
  public var jobs: [String] = []
  /// Only the jobs of this pool; empty for all.
  public var nodePool: String = ""
  /// Whether the moves are only listed.
  public var isDryRun: Bool = false

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Jobs", &jobs)
    v.field(2, "NodePool", &nodePool)
    v.field(3, "DryRun", &isDryRun)
  }
}

/// The moves that a rebalancing has begun, or would.
public struct RebalanceResponse: Record {
  /// One allocation and its way.
  public struct Move: Record {
    /// The allocation that is replaced.
    public var allocationID: Identifier = .none
    /// Namespace of its job.
    public var namespace: String = ""
    /// Its job.
    public var jobID: String = ""
    /// Such as `web.frontend[2]`.
    public var name: String = ""
    /// The name of its node.
    public var fromNode: String = ""
    /// The name of the node that it goes to.
    public var toNode: String = ""

    /// Every field at its default: zero, empty or absent.
    public init() {}

    /// Each field once, with the tag of the binary format and the name in JSON.
    public mutating func visit<V: FieldVisitor>(_ v: inout V) {
      v.field(1, "AllocID", &allocationID)
      v.field(2, "Namespace", &namespace)
      v.field(3, "Name", &name)
      v.field(4, "FromNode", &fromNode)
      v.field(5, "ToNode", &toNode)
      v.field(6, "JobID", &jobID)
    }
  }

  /// Those in namespaces that the token may read.
  public var moves: [Move] = []
  /// The number of the others.
  public var hidden: Int = 0

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Moves", &moves)
    v.field(2, "Hidden", &hidden)
  }
}
