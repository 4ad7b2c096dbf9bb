public import Codec

/// Why the servers stop an allocation. The log stores these names: none may change, and a new one needs a new log format.
public enum StopReason: String, ClosedText {
  case jobStopped
  case groupRemoved
  case jobReplaced
  case countReduced
  case updated
  case nodeLost
  case nodeGone
  case migrating
  case drainDeadline
  case rescheduled
  case rescheduleRequested
  case canarySuperseded
  case nodeNoLongerEligible
  case replacementKept
  case originalKept
  case standbyCancelled
  case standbyFailed
  case gangBroken
  case leaderEnded
  case suspended

  /// The allocation's `DesiredDescription`. Stored records are converted by these sentences, so none may change.
  public var text: String {
    switch self {
    case .standbyCancelled: "no longer needed as a replacement; it never started"
    case .standbyFailed: "could not be prepared; the allocation that it was to replace was not stopped"
    case .gangBroken: "another member of its gang has failed, was lost or stopped, or ran out of time"
    case .leaderEnded: "the leader of its gang has succeeded"
    case .suspended: "stopped by a drain or with its gang, after notice to save a checkpoint"
    case .jobStopped: "job was stopped"
    case .groupRemoved: "group is no longer in the job"
    case .jobReplaced: "job was purged and registered anew"
    case .countReduced: "count of the group was reduced"
    case .updated: "replaced by an update of the job"
    case .nodeLost: "node is down"
    case .nodeGone: "node is no longer registered"
    case .migrating: "moved to another node"
    case .drainDeadline: "stopped at the deadline of its node's drain"
    case .rescheduled: "rescheduled after it failed"
    case .rescheduleRequested: "stopped on request, to be replaced as its reschedule block allows"
    case .canarySuperseded: "canary of a deployment that has ended without promotion"
    case .nodeNoLongerEligible: "node no longer meets the job's constraints"
    case .replacementKept: "its replacement was kept when its node was heard of again"
    case .originalKept: "the allocation that it replaced was kept when its node was heard of again"
    }
  }

  /// How an allocation ends whose work this stop cuts short.
  public var endCause: EndCause {
    switch self {
    case .nodeLost, .nodeGone: .lost
    case .drainDeadline: .drained
    case .updated, .migrating, .rescheduled, .replacementKept, .originalKept, .suspended: .replaced
    case .leaderEnded: .leaderEnded
    case .standbyFailed: .preparationFailed
    case .jobStopped, .groupRemoved, .jobReplaced, .countReduced, .rescheduleRequested, .canarySuperseded,
      .nodeNoLongerEligible, .standbyCancelled, .gangBroken:
      .stopped
    }
  }

  /// What servers decide about the client's side: nobody will report from a node that is gone.
  public var clientStatus: AllocationClientStatus? {
    switch self {
    case .nodeLost, .nodeGone: .lost
    default: nil
    }
  }
}
