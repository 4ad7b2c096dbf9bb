internal import Codec
internal import Model
public import State

/// What is wrong with a policy, a query or the autoscaler's configuration, or why a source or target did not answer.
public struct AutoscalerError: Error, Sendable, Equatable, CustomStringConvertible {
  /// What failed, on which object, and what to do.
  public let description: String

  /// An error with that text.
  public init(_ description: String) { self.description = description }
}

/// A scaling policy that has been read and checked.
public struct Policy: Sendable, Equatable {
  /// No count, limit or step is larger, so that sums of them cannot overflow.
  public static let largestCount: Int = 1_000_000_000

  /// A file's policy by its label, a job's as `namespace/job/group`.
  public var name: String
  /// What it scales.
  public var target: Target
  /// The counts that it may set.
  public var limits: ClosedRange<Int>
  var isDryRun: Bool = false
  var cooldown: Nanoseconds = .zero
  var cooldownOnScaleUp: Nanoseconds = .zero
  var evaluationInterval: Nanoseconds = .zero
  var checks: [Check] = []
  /// For a policy in a job: the `JobModifyIndex` of the version that it was read from.
  var jobModifyIndex: UInt64?
  /// Why a job's policy cannot be followed.
  var problem: String?

  /// The size above which a pool shrinks whatever runs on it, because an operator has written that size down.
  /// A size that comes from a measurement may be too small.
  func orderedSize(wanted: Int) -> Int { checks.allSatisfy { $0.query == nil } ? wanted : limits.upperBound }
}

/// What a policy scales.
public enum Target: Sendable, Equatable {
  case group(GroupName)
  case pool(Pool)
}

/// Names a task group.
public struct GroupName: Sendable, Hashable {
  /// Its job.
  public var job: JobKey
  /// Its name in the job.
  public var group: String
}

/// Client nodes whose machines a provider starts and terminates.
public struct Pool: Sendable, Equatable {
  /// The label of the `target` block in the autoscaler's configuration.
  public var provider: String
  /// The options of the policy's `target` block.
  public var options: [String: String]
  var filter: NodeFilter
  var selector: NodeSelector = .leastBusy
  var drainDeadline: Nanoseconds = .minutes(15)
  var ignoresSystemJobs: Bool = false
  var purgesNodes: Bool = false
  var respectsProtection: Bool = false
  var ignoresDrainingNodes: Bool = false
  var ignoresInitializingNodes: Bool = false
}

/// Selects nodes by all of the properties that are given.
public struct NodeFilter: Sendable, Equatable {
  /// The class that stands for nodes without one.
  static let classOfClassless: String = "autoscaler-default-pool"

  var nodeClass: String?
  var datacenter: String?
  var nodePool: String?

  /// In the order of their ids.
  func nodes(in state: StateReader) -> [Node] { state.nodes.lazy.map(\.value.value).filter(admits) }

  func admits(_ node: Node) -> Bool {
    let ownClass: String = node.nodeClass.isEmpty ? Self.classOfClassless : node.nodeClass
    return nodeClass ?? ownClass == ownClass && datacenter ?? node.datacenter == node.datacenter
      && nodePool ?? node.nodePool == node.nodePool
  }
}

/// One `check` block.
public struct Check: Sendable, Equatable {
  var name: String
  /// Nil for a strategy that needs no data.
  var query: Query?
  var window: Nanoseconds = .minutes(1)
  /// Checks with the same group other than "" are correlated.
  var group: String = ""
  /// Whether the whole evaluation fails with this check.
  var isRequired: Bool = false
  var strategy: Strategy
}

/// What a check asks of its source.
public enum Query: Sendable, Equatable {
  case prometheus(PrometheusQuery)
  case usage(UsageQuery)
  case allocated(AllocatedQuery)
  case scheduler(SchedulerQuery)
}
