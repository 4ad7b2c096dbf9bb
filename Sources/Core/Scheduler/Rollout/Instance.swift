import Codec
import Model
import State

// Several allocations can bear the name of one instance at a time: an original on a silent node, its replacement, a standby for the
// update of that replacement, and a canary. The plans store each one's part in the allocation itself: `isStandby`, the canary's
// mark, and the reason for a stop. `StoredAllocation.holdsInstance` reads those decisions, so the newest is not taken for the last.

extension Instance {
  /// Returns the last allocation that has held each instance, or the newest that is still to run if there is one.
  static func lastAllocations(of job: Job, among all: [Shared<StoredAllocation>]) -> [StoredAllocation] {
    let holders = all.sorted(by: NodePass.newestFirst).map(\.value).filter { $0.holdsInstance(of: job) }

    var seen: Set<Instance> = []
    return (holders.filter { !$0.isTerminal } + holders.filter(\.isTerminal)).filter {
      seen.insert(Instance($0)).inserted
    }
  }
}

/// What an allocation says about its instance.
extension StoredAllocation {
  var version: UInt64 { job.value.version ?? 0 }

  /// A promotion clears the mark.
  var isCanary: Bool { deploymentStatus?.canary == true }

  /// Whether it runs one of the job's instances, or did so until it ended. A standby and a service's canary have yet to take
  /// their instance over, and a copy that gave way to its original has handed it back.
  func holdsInstance(of job: Job) -> Bool {
    guard self.job.value.createIndex == job.createIndex, !isStandby else { return false }
    if job.runsOnEveryNode { return true }

    // A promoted canary displaces an allocation without becoming its successor, and may be the older of the two.
    let gaveWayToCanary = stopReason == .updated && nextAllocation.isNone
    return !isCanary && stopReason != .originalKept && !gaveWayToCanary
  }

  /// Whether it waits for its first verdict. A system job's allocation gets none outside of a deployment.
  var isUntried: Bool { deploymentStatus?.healthy == nil && (job.value.type == .service || !deploymentID.isNone) }

  private var awaitsVerdictOfNode: Bool { isUntried && group?.update?.healthCheck != "manual" }

  var healthyDeadline: Nanoseconds { group?.update?.healthyDeadline ?? .minutes(5) }

  func serves(_ state: StateReader) -> Bool { Availability(of: self, ignoresChecks: false, state).serves }

  func mayServe(_ state: StateReader) -> Bool { Availability(of: self, ignoresChecks: false, state).mayServe }

  /// Whether it does not serve because of a failure. An allocation that is only starting, or is unreachable, is not down.
  /// - Parameter checkGrace: how long a check may have failed without counting.
  func isDown(checkGrace: Nanoseconds = .zero, _ state: StateReader) -> Bool {
    if isTerminal { return !isServerTerminal && clientStatus == .failed }
    guard !mayServe(state), contact(in: state) == .heard else { return false }
    if deploymentStatus?.healthy == false || isTryingValueWhileDown { return true }

    switch AllocationHealth(self, state).problem {
    case .crashed: return true
    case .check(let check) where check.status == .critical && !condition.isVerifying && hasHadTimeToStart(state):
      // The check's last change was a change of the allocation too.
      return checkGrace == .zero || state.time - modifyTime >= checkGrace
    default: return isRetry(state) && deploymentStatus?.healthy == nil
    }
  }

  /// Whether it follows a failure of its own version.
  func isRetry(_ state: StateReader) -> Bool {
    rescheduleTracker != nil && state.allocation(previousAllocation)?.value.version == version
  }

  /// Whether it has neither served nor failed yet, and its node will say which it does.
  func isStarting(_ state: StateReader) -> Bool { awaitsVerdictOfNode && !mayServe(state) && !isDown(state) }

  /// The time decides only where no node will give a verdict. A late verdict means that the failing check is old news too.
  private func hasHadTimeToStart(_ state: StateReader) -> Bool {
    if awaitsVerdictOfNode { return false }
    return deploymentStatus?.healthy != nil || state.time - createTime >= healthyDeadline
  }

  /// Whether it restarts with a template value, or has failed with it, that it got because it was down.
  var isTryingValueWhileDown: Bool {
    guard hasTemplateTurn || isBrokenByTemplate, !blamelessValues.isEmpty else { return false }

    let values = templates.phase == .idle ? templates.waiting : templates.taken
    return values.allSatisfy(blamelessValues.has)
  }

  /// Whether a template value may be why it does not serve.
  var isTakenByValue: Bool { (hasTemplateTurn || isBrokenByTemplate) && !isTryingValueWhileDown }
}
