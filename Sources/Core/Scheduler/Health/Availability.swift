import Codec
import Model
package import State

/// How much a group can rely on one of its allocations now.
struct Availability {
  /// It runs on a reachable node, passes its checks, and its tasks have not been told to stop or restart.
  let serves: Bool
  /// It serves, or lacks only the first result of a check, as after a restart of its agent. Others cannot rely on that, but
  /// stopping it may take something away.
  let mayServe: Bool
  /// The verdict on its `min_healthy_time` is still to come.
  let isUnproven: Bool
  let isReachable: Bool
  /// Nil if it passes, or does not run.
  let problem: AllocationHealth.Problem?

  var isAvailable: Bool { serves && !isUnproven }

  /// - Parameter ignoresChecks: as `health_check = "task_states"` asks.
  init(of allocation: StoredAllocation, ignoresChecks: Bool, _ state: StateReader) {
    isReachable = allocation.contact(in: state) == .heard
    let runs: Bool = allocation.clientStatus == .running && !allocation.isTerminal && !allocation.isStandby
    problem = runs ? AllocationHealth(allocation, state).problem : nil
    serves = runs && Self.serves(allocation, despite: problem, ignoresChecks)

    if case .check(let check) = problem, check.status == .pending {
      mayServe = Self.serves(allocation, despite: nil, ignoresChecks)
    } else {
      mayServe = serves
    }

    if serves && (problem?.isCrash == true || allocation.isBrokenByTemplate) || allocation.condition.isVerifying {
      isUnproven = true
    } else {
      isUnproven = allocation.deploymentStatus?.healthy == nil && (!serves || Self.getsVerdict(allocation, state))
    }
  }

  private static func serves(
    _ allocation: StoredAllocation, despite problem: AllocationHealth.Problem?, _ ignoresChecks: Bool
  ) -> Bool {
    if allocation.isBrokenByTemplate, allocation.checks.known.isEmpty || !allocation.hasPassingChecks { return false }

    switch problem {
    case nil, .checksUnreported, .serviceNameClosed, .refusesResize: break
    // A warning, and a check that Consul does not report, do not take an instance out of service.
    case .check(let check) where ignoresChecks || check.status == .warning || check.status == .unknown: break
    // It may crash again, but it takes requests now.
    case .replacesFailing where allocation.hasPassingChecks: break
    case .crashed(let task) where allocation.hasPassingChecks && allocation.taskStates[task]?.state == .running: break
    case .check, .unreachable, .hostRebooted, .crashed, .deviceFailed, .paused, .notStarted, .mainTasksEnded,
      .replacesFailing, .lacksDisk:
      return false
    }
    return !allocation.taskStates.values.contains(where: \.isToldToStop)
  }

  /// Nodes judge every service, but a system job only in a deployment. An operator judges only while the deployment lasts.
  static func getsVerdict(_ allocation: StoredAllocation, _ state: StateReader) -> Bool {
    if allocation.deploymentID.isNone { return allocation.job.value.type == .service }

    let isManual: Bool = allocation.group?.update?.healthCheck == "manual"
    return !isManual || state.deployment(allocation.deploymentID)?.value.isActive == true
  }
}

extension AllocationHealth.Problem {
  fileprivate var isCrash: Bool {
    switch self {
    case .crashed, .replacesFailing: true
    default: false
    }
  }
}

extension StoredAllocation {
  /// Whether it runs with a value that it does not get healthy with.
  var isBrokenByTemplate: Bool { !isTerminal && condition.templates?.phase == .broken }

  /// Whether it was found healthy, and no later report says otherwise.
  package func isStillHealthy(_ state: StateReader) -> Bool {
    guard deploymentStatus?.healthy == true, !isTerminal, !isStandby else { return false }

    switch AllocationHealth(self, state).problem {
    // A schedule may pause a task for days, and an operator's verdict can come before the node's first report.
    case .paused: return true
    case .notStarted where taskStates.isEmpty: return true
    // A task in a crash loop serves between its crashes.
    case .crashed: return false
    default:
      let usesChecks = group?.update?.healthCheck ?? "checks" == "checks"
      return Availability(of: self, ignoresChecks: !usesChecks, state).serves
    }
  }

  fileprivate var hasPassingChecks: Bool {
    checks.areAll && checks.known.allSatisfy { $0.status == .passing || $0.isReadiness }
  }
}

extension TaskState {
  /// Its process still runs, but only through its `shutdown_delay` and `kill_timeout`.
  fileprivate var isToldToStop: Bool {
    guard state == .running else { return false }
    return events.reversed().prefix { $0.type != .started }.contains {
      $0.type == .restartSignaled || $0.type == .killing || $0.type == .pausing
    }
  }
}
