package import Codec
package import Model
package import State

/// What becomes of an allocation whose node is not heard of: the group's `disconnect` block, or the attributes that it
/// has superseded.
///
/// Source: "disconnect Block" of Nomad's public jobspec documentation.
package struct DisconnectPolicy: Sendable {
  /// For so long the allocation is unknown and may come back; nil: it is lost at once.
  package let lostAfter: Nanoseconds?
  /// The client stops the allocation after so long without servers: only then another one may run.
  let stopOnClientAfter: Nanoseconds?
  /// Whether another one runs meanwhile.
  package let replaces: Bool
  let reconcile: Reconcile

  /// Which one stays when both are back.
  enum Reconcile: String, Sendable {
    case bestScore = "best_score"
    case keepOriginal = "keep_original"
    case keepReplacement = "keep_replacement"
    case longestRunning = "longest_running"
  }

  package init(_ group: TaskGroup) {
    lostAfter = [group.disconnect?.lostAfter, group.maxClientDisconnect].compactMap { $0 }.first { $0 > .zero }
    stopOnClientAfter =
      [group.disconnect?.stopOnClientAfter, group.stopAfterClientDisconnect].compactMap { $0 }.first { $0 > .zero }
    replaces = group.disconnect?.replace ?? !(group.preventRescheduleOnLost ?? false)
    reconcile = group.disconnect?.reconcile.flatMap { Reconcile(rawValue: $0) } ?? .bestScore
  }

  /// What is to be done about an allocation on a node that is not heard of.
  package enum Verdict: Equatable {
    case lost
    /// Unknown until then; nil: until its node is heard of.
    case unknown(until: Timestamp?)
    /// Left alone until then: until its client has stopped it.
    case running(until: Timestamp)

    var end: Timestamp? {
      switch self {
      case .lost: nil
      case .unknown(let end): end
      case .running(let end): end
      }
    }
  }

  /// - Parameter silentSince: when the node was found to be silent.
  package func verdict(on allocation: StoredAllocation, silentSince: Timestamp, now: Timestamp) -> Verdict {
    if let lostAfter {
      let end = (allocation.unknownSince ?? now) + lostAfter
      if now + RescheduleHistory.timerTolerance < end { return .unknown(until: end) }
      return replaces ? .lost : .unknown(until: nil)
    }
    if !replaces { return .unknown(until: nil) }
    if let stopOnClientAfter {
      let end = silentSince + stopOnClientAfter
      if now + RescheduleHistory.timerTolerance < end { return .running(until: end) }
    }
    return .lost
  }
}

extension StopReason {
  /// Whether the instance goes on in an allocation that has yet to start.
  fileprivate var isForReplacement: Bool {
    switch self {
    case .updated, .migrating, .suspended, .rescheduled, .rescheduleRequested, .gangBroken: true
    // The instance ends.
    case .jobStopped, .groupRemoved, .jobReplaced, .countReduced, .drainDeadline, .nodeNoLongerEligible, .leaderEnded:
      false
    // The allocation was an extra copy, or has been given up.
    case .canarySuperseded, .replacementKept, .originalKept, .standbyCancelled, .standbyFailed, .nodeLost, .nodeGone:
      false
    }
  }
}

extension StoredAllocation {
  /// Whether its job allows no other allocation of its instance while its node is disconnected.
  var forbidsSecondCopy: Bool {
    guard let policy = group.map(DisconnectPolicy.init) else { return false }
    return !policy.replaces || policy.lostAfter != nil && !job.value.runsOnEveryNode && !mayBeTriedAgain
  }

  /// It was stopped for a replacement, but its node may never have heard of that.
  package var holdsUpReplacement: Bool {
    let mayBeWantedAgain: Bool = stopReason == .countReduced && job.value.type == .service
    let isReplaced: Bool = stopReason?.isForReplacement == true || desiredStatus == .evict || mayBeWantedAgain
    return !isClientTerminal && isReplaced && forbidsSecondCopy
  }

  /// Since when its node has not been heard of; nil when it isn't unknown.
  var unknownSince: Timestamp? {
    guard clientStatus == .unknown else { return nil }
    return allocStates.last { $0.field == AllocState.clientStatusField && $0.value == "unknown" }?.time ?? modifyTime
  }

  /// When the first of its tasks that run was started; nil when none has.
  var runningSince: Timestamp? {
    taskStates.values.filter { $0.state == .running && !$0.startedAt.isZero }.map(\.startedAt).min()
  }
}
