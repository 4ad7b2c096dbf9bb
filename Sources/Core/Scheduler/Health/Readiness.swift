package import Codec
import Model
package import State

/// Whether it is worth waiting for an allocation to become available.
///
/// A failing check or a crash alone does not say: programs fail their checks while they start. So an allocation is `starting`
/// until its node has judged it. Nodes do not judge batch work, nor every start of a job without rolling updates, so for those
/// `min_healthy_time` and `healthy_deadline` are applied here. Every `starting` therefore ends.
package enum Readiness {
  case available
  case starting
  /// Nothing has failed, but it has reported no progress for `healthy_deadline`.
  case stalled
  case down

  /// The default `healthy_deadline`.
  package static let defaultDeadline: Nanoseconds = .minutes(5)
  static let defaultHealthyTime: Nanoseconds = .seconds(10)

  package init(of allocation: StoredAllocation, _ state: StateReader, now: Timestamp) {
    guard !allocation.isTerminal else {
      self = allocation.hasSucceeded && !allocation.job.value.isLongRunning ? .available : .down
      return
    }

    let update = allocation.group?.update
    let availability = Availability(of: allocation, ignoresChecks: update?.healthCheck == "task_states", state)
    let problem = AllocationHealth(allocation, state).problem
    let deadline = update?.healthyDeadline ?? Self.defaultDeadline

    if !availability.isReachable {
      self = .down
    } else if problem?.severity == .paused {
      self = .available
    } else if allocation.condition.isVerifying || allocation.hasTemplateTurn || allocation.isRecovering(from: problem) {
      self = .starting
    } else if availability.isAvailable {
      let hasLasted = now - allocation.latestStart >= update?.minHealthyTime ?? Self.defaultHealthyTime
      self = allocation.isJudgedSinceItsStart || hasLasted ? .available : .starting
    } else if problem?.severity != .fault {
      self = now - allocation.modifyTime < deadline ? .starting : .stalled
    } else if case .check = problem, allocation.hasUnwatchedRestart {
      self = now - allocation.latestStart < deadline ? .starting : .down
    } else {
      let hasTimeLeft = now - allocation.earliestStart(in: state) < deadline
      self = availability.isUnproven && hasTimeLeft ? .starting : .down
    }
  }
}

extension StoredAllocation {
  /// Whether it runs again after a crash loop, and so will either settle or crash once more.
  fileprivate func isRecovering(from problem: AllocationHealth.Problem?) -> Bool {
    switch problem {
    case .replacesFailing: true
    case .crashed(let task): taskStates[task]?.state == .running
    default: false
    }
  }

  /// An allocation keeps its node's verdict when its tasks restart.
  var isJudgedSinceItsStart: Bool {
    guard let status = deploymentStatus, status.healthy != nil else { return false }
    return taskStates.values.allSatisfy { $0.restarts == 0 || $0.startedAt <= status.timestamp }
  }

  fileprivate var hasUnwatchedRestart: Bool {
    guard let group, job.value.rollingUpdate(of: group) == nil else { return false }
    return !isJudgedSinceItsStart && taskStates.values.contains { $0.restarts > 0 }
  }

  /// The start of a task is on its node's clock, which may be ahead. The time of the last report bounds it.
  var latestStart: Timestamp { min(taskStates.values.map(\.startedAt).max() ?? modifyTime, modifyTime) }

  /// A replacement may have been prepared long before its predecessor ended.
  fileprivate func earliestStart(in state: StateReader) -> Timestamp {
    guard let previous = state.allocation(previousAllocation)?.value, previous.isClientTerminal else {
      return createTime
    }
    return max(createTime, previous.modifyTime)
  }
}
