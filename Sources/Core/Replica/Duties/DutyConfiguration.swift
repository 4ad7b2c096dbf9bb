public import Codec
public import Cron

/// What a leader is told about its duties.
public struct DutyConfiguration: Sendable {
  /// A client is asked to be heard of at least this often…
  public var minHeartbeatTTL = Nanoseconds.seconds(10)
  /// …or, with many nodes, so rarely that about this rate of heartbeats (per second) is not exceeded. One costs the leader
  /// some 50 µs: at this rate 10,000 nodes are still asked for one every ten seconds.
  public var maxHeartbeatsPerSecond = 1000.0
  /// Added to the time to live before a silent node counts as down. Clients send a heartbeat when half to two thirds of the
  /// time to live have passed, so one that is lost, or comes late by a third of it and this, does no harm.
  public var heartbeatGrace = Nanoseconds.seconds(4)
  /// A leader that comes so much later than it was to has stood still (a stopped process, a virtual machine that is moved) and
  /// heard nobody meanwhile: no node is taken to have been silent for that time. A busy machine makes it late by less.
  public var standstill = Nanoseconds.milliseconds(200)
  /// When more than this share of the nodes is silent at once, and at least five are, that is taken for a fault of the
  /// network: what runs on them is not replaced yet. 1 for never.
  public var nodeLossLimit = 0.5
  /// The longest that replacement is held then, and how long nodes have to come back after a lost quorum or a restore.
  public var failoverHeartbeatTTL: Nanoseconds = .minutes(5)

  /// Whether a replacement is prepared before the allocation that it replaces is stopped.
  public var preparesUpdates: Bool = true
  /// Whether allocations take turns to restart with changed templates.
  public var rollsOutTemplates: Bool = true
  /// Ended evaluations of service jobs, and their allocations, are kept for so long.
  public var evalGCThreshold = Nanoseconds.hours(1)
  /// The same of batch jobs.
  public var batchEvalGCThreshold = Nanoseconds.hours(24)
  /// How long expired ACL tokens are kept.
  public var aclTokenGCThreshold: Nanoseconds = .hours(1)
  /// How long dead jobs are kept.
  public var jobGCThreshold = Nanoseconds.hours(4)
  /// How long nodes that are down are kept.
  public var nodeGCThreshold = Nanoseconds.hours(24)
  /// How long deployments that have ended are kept.
  public var deploymentGCThreshold = Nanoseconds.hours(1)
  /// How long CSI plugins without tasks and volumes are kept.
  public var csiPluginGCThreshold: Nanoseconds = .hours(1)
  /// Between two rounds of garbage collection.
  public var gcInterval = Nanoseconds.minutes(5)

  /// The time zone of a name such as `Europe/Berlin`; nil where there is none. Without a database of zones only UTC.
  public var timeZone: @Sendable (String) -> TimeZone? = { $0.isEmpty || $0 == "UTC" ? .utc : nil }

  /// The defaults of the documentation, but for those of heartbeats: a node that is lost is noticed within 15 seconds.
  public init() {}
}
