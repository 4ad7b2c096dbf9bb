/// What an agent publishes, and under which labels.
public struct TelemetryOptions: Sendable {
  /// The `host` label of every series; nil for none.
  public var host: String?
  /// Which series are published.
  public var filter: PrefixFilter = PrefixFilter()
  /// Nanoseconds between two pushes, and for which a client reuses a measurement of its host or a task.
  public var collectionInterval: Int64 = 1_000_000_000
  /// Whether `/v1/metrics` has Prometheus' format.
  public var servesPrometheus: Bool = true
  /// The host's usage and what is allocated of it.
  public var publishesNode: Bool = true
  /// The usage of tasks.
  public var publishesAllocations: Bool = true
  /// The times and outcomes of hooks.
  public var publishesHooks: Bool = true
  /// The summaries of dispatched jobs.
  public var publishesDispatchedJobs: Bool = true
  /// Whether requests are counted by caller.
  public var labelsCallers: Bool = true
  /// The keys of a task's `meta` that become labels: all if it is empty, none if it is nil.
  public var metaKeys: [String]?

  /// Everything but `host` and `meta`.
  public init() {}
}
