import Codec
package import Model
public import State

/// How grave a health condition is, from the mildest.
package enum Severity: Comparable {
  /// A schedule or a user has paused its tasks.
  case paused
  /// Its checks are not known.
  case unreported
  /// On its way to passing.
  case waiting
  /// Something that the deployment waits for or has yet to judge.
  case rollout
  /// Not as it should be, but not known to be out of service.
  case impaired
  case unplaced
  case fault
}

/// How an allocation that is to run is doing.
package struct AllocationHealth {
  package enum Problem {
    case unreachable(NodeContact)
    /// Its last report is from before that.
    case hostRebooted
    case crashed(task: String)
    /// Its node is stopping the task, whose process may hang in the driver for long.
    case deviceFailed(task: String, problem: String)
    case paused(task: String)
    case notStarted(task: String, isStuck: Bool)
    case mainTasksEnded
    /// Its disk is required, and cannot be had.
    case lacksDisk(DiskLoss)
    /// It has not outlived the crash loop of its predecessors yet.
    case replacesFailing(TaskFailure)
    case check(ReportedCheck)
    case checksUnreported
    case serviceNameClosed(String)
    /// It runs with the limits that it had before an update in place.
    case refusesResize

    package var severity: Severity {
      switch self {
      case .unreachable, .crashed, .deviceFailed, .replacesFailing, .lacksDisk: .fault
      case .paused: .paused
      case .notStarted(_, let isStuck): isStuck ? .fault : .waiting
      case .mainTasksEnded, .hostRebooted: .waiting
      case .check(let check) where check.status == .critical: .fault
      case .check(let check): check.status == .pending ? .waiting : .impaired
      case .checksUnreported: .unreported
      case .serviceNameClosed, .refusesResize: .impaired
      }
    }
  }

  /// Its main tasks run, on a node that is reachable.
  package private(set) var isRunning: Bool = false
  /// Nil if it passes.
  package private(set) var problem: Problem?
  /// A readiness check that fails, which by itself is no problem.
  package private(set) var unready: ReportedCheck?

  package var isOfCheck: Bool {
    switch problem {
    case .check, .checksUnreported: true
    default: false
    }
  }

  package init(_ allocation: StoredAllocation, _ state: StateReader) {
    let contact: NodeContact = allocation.contact(in: state)
    guard contact == .heard else {
      problem = .unreachable(contact)
      return
    }

    guard state.node(allocation.nodeID)?.value.hasRebooted(sinceReport: allocation.reportSequence) != true else {
      problem = .hostRebooted
      return
    }

    let states: [String: TaskState] = allocation.taskStates
    let hasMainTask: Bool =
      allocation.group?.tasks.contains { $0.lifecycle == nil && states[$0.name]?.state == .running } == true
    isRunning = allocation.clientStatus == .running && hasMainTask

    if let found = Self.taskProblem(of: allocation, states) {
      problem = found
    } else if !isRunning {
      // Its other tasks are being stopped, or clean up. For batch work that is the last step.
      isRunning = allocation.job.value.type == .batch || allocation.job.value.type == .sysbatch
      if !isRunning { problem = .mainTasksEnded }
    } else if !allocation.condition.unsettledTasks.isEmpty,
      let previous = state.allocation(allocation.previousAllocation)?.value, previous.clientStatus == .failed,
      let failure = TaskFailure(of: previous)
    {
      problem = .replacesFailing(failure)
    } else {
      judgeChecks(of: allocation)
    }

    if problem == nil, allocation.condition.refusesResize { problem = .refusesResize }
    if state.hasListedNames,
      let hidden = allocation.reportedServices.first(where: { state.isClosed($0, to: allocation.jobKey.namespace) })
    {
      note(.serviceNameClosed(hidden.name))
    }
  }

  private mutating func note(_ found: Problem) {
    if problem.map({ $0.severity < found.severity }) ?? true { problem = found }
  }

  /// What is wrong with the tasks, if anything.
  /// - Parameter states: the allocation's, which are costly to decode.
  package static func taskProblem(of allocation: StoredAllocation, _ states: [String: TaskState]) -> Problem? {
    if let loss = allocation.missingDisk { return .lacksDisk(loss) }

    let unsettled: [String] = allocation.condition.unsettledTasks
    var found: Problem?

    for task in allocation.group?.tasks ?? [] {
      let state: TaskState = states[task.name] ?? TaskState()
      let isInCrashLoop: Bool = state.restarts > 0 && unsettled.contains(task.name)
      if state.failed || state.awaitsRestart || isInCrashLoop { return .crashed(task: task.name) }
      if state.state == .running, let problem = state.events.compactMap({ $0.details["device_error"] }).last {
        return .deviceFailed(task: task.name, problem: problem)
      }
      guard state.state == .pending else { continue }

      let isMain: Bool = task.lifecycle == nil
      if state.isPaused {
        if isMain { found = .paused(task: task.name) }
      } else if found == nil, isMain || task.lifecycle?.sidecar == true || task.lifecycle?.hook == "prestart" {
        // Waiting is in order until a source refuses to answer, or the time that the job allows is over.
        let isLate: Bool = allocation.deploymentStatus?.healthy == false && state.startedAt.isZero
        let isRefused: Bool = states.values.contains {
          $0.state == .pending && $0.events.last?.details["source_error"] != nil
        }
        found = .notStarted(task: task.name, isStuck: isLate || isRefused)
      }
    }
    return found
  }

  private mutating func judgeChecks(of allocation: StoredAllocation) {
    let checks: (known: [ReportedCheck], areAll: Bool) = allocation.checks
    for check in checks.known where check.status != .passing {
      if check.isReadiness {
        if check.status == .critical { unready = unready ?? check }
      } else if check.status != .warning || !check.ignoresWarnings {
        note(.check(check))
      }
    }
    if !checks.areAll { note(.checksUnreported) }
  }
}

extension TaskState {
  /// It has failed, and its restart policy will start it again. A restart that was asked for has no reason of the policy's.
  fileprivate var awaitsRestart: Bool {
    guard state == .pending, !isPaused, restarts > 0 else { return false }
    return events.last { $0.type == .restarting }?.isRestartAfterFailure ?? true
  }
}

extension StoredAllocation {
  /// Its last report says how it is doing now only while its node is heard.
  package func contact(in state: StateReader) -> NodeContact {
    clientStatus == .unknown ? .disconnected : state.contact(withNode: nodeID)
  }

  /// Why it cannot have the `required` disk that it waits for; nil if it can.
  package var missingDisk: DiskLoss? { diskOrder.flatMap { $0.action == .wait ? $0.loss : nil } }

  /// Whether it runs and nothing is known to be wrong with it.
  public func passes(in state: StateReader) -> Bool { AllocationHealth(self, state).problem == nil }
}
