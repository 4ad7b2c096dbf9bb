package import Codec
package import State

/// Why the reconciler withholds a step. The scheduler adds the reasons of placements that have failed.
package enum Hold: Sendable {
  case delay(Shared<StoredAllocation>, until: Timestamp)
  case notRescheduled(Shared<StoredAllocation>, RescheduleLimit)
  /// Without a time it is never replaced.
  case disconnected(Shared<StoredAllocation>, until: Timestamp?)
  case checkpoint(Shared<StoredAllocation>)
  case gang(GangPhase)
  case deployment
  case templateHalt(Shared<StoredAllocation>)
  /// With an instance that the budget waits for; nil if that has no allocation.
  case budget(Shared<StoredAllocation>?)
}

package enum RescheduleLimit: Sendable {
  case attempts, failedDeployment, noProgressDeadline, drainDeadline, oncePerNode, checkpointAttempts
}

package enum GangPhase: Sendable {
  case stopping, delayed, ended, finishing
}
