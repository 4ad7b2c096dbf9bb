public import Codec

/// Why work waits, in one word for the API and for metrics. It is derived when it is asked for, and never stored.
public struct WaitCode: OpenText {
  /// The text, as it stands in JSON; empty if nothing waits.
  public let rawValue: String
  /// Takes any text: a later release may have more codes.
  public init(rawValue: String) { self.rawValue = rawValue }

  /// An operator has paused the scheduler.
  public static let schedulerPaused: WaitCode = "scheduler-paused"
  /// A `dependency` block has failed or timed out.
  public static let dependencyFailed: WaitCode = "dependency-failed"
  /// A `dependency` block is not met yet.
  public static let dependency: WaitCode = "dependency"
  /// Other regions come first in a rollout.
  public static let region: WaitCode = "region"
  /// The parent job's `max_running` is reached.
  public static let concurrencyLimit: WaitCode = "concurrency-limit"
  /// The quota is used up.
  public static let quota: WaitCode = "quota"
  /// The rest of the quota is reserved for another job.
  public static let reservedQuota: WaitCode = "reserved-quota"
  /// The free capacity is reserved for another job.
  public static let reserved: WaitCode = "reserved"
  /// Some nodes are feasible, but none has enough free capacity.
  public static let resources: WaitCode = "resources"
  /// A CSI volume cannot be claimed.
  public static let volume: WaitCode = "volume"
  /// The instance has to run where its disk is, and that node cannot take it.
  public static let disk: WaitCode = "disk"
  /// No ready and eligible node is feasible.
  public static let constraints: WaitCode = "constraints"
  /// A failed allocation waits out its reschedule delay.
  public static let delay: WaitCode = "delay"
  /// An allocation has ended, and the job's rules allow no replacement.
  public static let notRescheduled: WaitCode = "not-rescheduled"
  /// The `disconnect` block waits for a node.
  public static let disconnected: WaitCode = "disconnected"
  /// The other members of a gang cannot start yet.
  public static let gang: WaitCode = "gang"
  /// The last attempt is saving its checkpoint.
  public static let checkpoint: WaitCode = "checkpoint"
  /// The deployment is paused, has failed, or awaits promotion.
  public static let deployment: WaitCode = "deployment"
  /// Stopping another instance would leave too few available.
  public static let disruptionBudget: WaitCode = "disruption-budget"
  /// A halted template rollout keeps an allocation on its draining node.
  public static let templateHalt: WaitCode = "template-halt"
  /// Nothing is in the way, but the job has not been evaluated yet.
  public static let evaluation: WaitCode = "evaluation"
}
