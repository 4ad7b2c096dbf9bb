public import Codec
import Reconciler
public import State

/// What the leader's configuration has switched on.
public struct ClusterFeatures: Sendable {
  /// Whether replacements are prepared before what they replace is stopped.
  public let usesStandbys: Bool

  /// Has no default values, so that a dry run cannot forget a feature.
  public init(usesStandbys: Bool) {
    self.usesStandbys = usesStandbys
  }
}

/// The cluster at one moment. It is a class because each copy of a state retains all of its tables.
public final class ClusterSnapshot: Sendable {
  /// With every proposed entry applied.
  public let state: State
  /// The leader's clock.
  public let now: Timestamp
  let features: ClusterFeatures

  /// Do not keep it: while it lives, each change of the state copies what it touches.
  public init(_ state: State, now: Timestamp, features: ClusterFeatures) {
    self.state = state
    self.now = now
    self.features = features
  }
}

/// Everything that the scheduling of one job depends on. Other modules get it from `WaitQueue.context(for:in:)` alone, so a
/// dry run sees what the leader sees.
public struct SchedulingContext {
  let cluster: ClusterSnapshot
  /// The capacity that the job must leave to others.
  let reservations: [Reservation]
  /// The same of its quota.
  let reservedQuota: [QuotaReservation]
  /// By group; empty if the whole job has to be read.
  var ledgers: [String: Ledger]
}
