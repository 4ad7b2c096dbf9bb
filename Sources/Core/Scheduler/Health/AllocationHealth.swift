import Codec
import Model
public import State

/// How an allocation that is to run is doing.
struct AllocationHealth {
  /// Its main tasks run, on a node that is heard of.
  private(set) var isRunning: Bool = false
  /// Nil if it passes.
  private(set) var trouble: Trouble?
  /// The trouble is a check's.
  private(set) var isOfCheck: Bool = false
  /// A readiness check that fails, which by itself is no trouble.
  private(set) var unready: ReportedCheck?

  init(_ allocation: StoredAllocation, _ state: StateReader) {
    if let silence = allocation.silence(in: state) {
      trouble = Trouble(.fault, silence, of: allocation.id)
      return
    }
    let (tasks, states) = (allocation.group?.tasks ?? [], allocation.taskStates)
    isRunning =
      allocation.clientStatus == .running
      && tasks.contains { $0.lifecycle == nil && states[$0.name]?.state == .running }
    trouble = Self.trouble(of: tasks, states, in: allocation)
    if trouble == nil, !isRunning {
      // Its other tasks are being stopped, or clean up. For batch work that is the last step.
      isRunning = allocation.job.value.type == .batch || allocation.job.value.type == .sysbatch
      if !isRunning { trouble = Trouble(.waiting, "its main tasks have ended") }
    } else if trouble == nil, !allocation.condition.unsettledTasks.isEmpty,
      let previous = state.allocation(allocation.previousAllocation)?.value, previous.clientStatus == .failed,
      let failure = TaskFailure(of: previous)
    {
      trouble = Trouble(.fault, "it replaces allocations that keep failing: \(failure.sentence)")
    } else if trouble == nil {
      judgeChecks(of: allocation)
      isOfCheck = trouble != nil
    }
    if (trouble?.kind).isBelow(.impaired), state.hasListedNames,
      let hidden = allocation.reportedServices.first(where: { state.isClosed($0, to: allocation.jobKey.namespace) })
    {
      trouble = Trouble(.impaired, "service \"\(hidden.name)\" is not registered: the name is closed to this namespace")
      isOfCheck = false
    }
    trouble?.allocation = allocation.id
  }

  /// What is wrong with the tasks, if anything.
  static func trouble(of tasks: [JobTask], _ states: [String: TaskState], in allocation: StoredAllocation)
    -> Trouble?
  {
    let unsettled: [String] = allocation.condition.unsettledTasks
    var found: Trouble?
    for task in tasks {
      let (name, state) = (task.name, states[task.name] ?? TaskState())
      if state.failed || state.awaitsRestart || state.restarts > 0 && unsettled.contains(name) {
        return Trouble(.fault, crashText(of: name, state, in: allocation))
      }
      let isMain: Bool = task.lifecycle == nil
      if state.isPaused, state.state == .pending {
        if isMain { found = Trouble(.paused, "task \"\(name)\" is paused") }
      } else if state.state == .pending, found == nil,
        isMain || task.lifecycle?.sidecar == true || task.lifecycle?.hook == "prestart"
      {
        // Waiting is in order until a source refuses to answer, or the time that the job allows is over.
        let isStuck: Bool =
          allocation.deploymentStatus?.healthy == false && state.startedAt.isZero
          || states.values.contains { $0.state == .pending && $0.events.last?.details["source_error"] != nil }
        found = Trouble(
          isStuck ? .fault : .waiting,
          TaskFailure.delay(of: allocation)?.reason.firstLine ?? "task \"\(name)\" has not started")
      }
    }
    return found
  }

  private static func crashText(of task: String, _ state: TaskState, in allocation: StoredAllocation) -> String {
    let text: String = TaskFailure(of: allocation)?.sentence ?? "task \"\(task)\" has failed"
    return state.failed ? text : "\(text) (\(counted(Int(clamping: state.restarts), "restart")))"
  }

  private mutating func judgeChecks(of allocation: StoredAllocation) {
    let (checks, areAll) = allocation.checks
    for check in checks where check.status != .passing {
      if check.isReadiness {
        if check.status == .critical { unready = unready ?? check }
        continue
      }
      if check.status == .warning, check.ignoresWarnings { continue }
      let kind: Trouble.Kind = check.status == .critical ? .fault : check.status == .pending ? .waiting : .impaired
      if (trouble?.kind).isBelow(kind) { trouble = Trouble(kind, check.sentence) }
    }
    guard trouble == nil, !areAll else { return }
    trouble = Trouble(.unreported, allocation.unreportedChecks)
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
  /// Why its last report says nothing about how it is doing now; nil while its node is heard.
  func silence(in state: StateReader) -> String? {
    switch clientStatus == .unknown ? .disconnected : state.contact(withNode: nodeID) {
    case .heard: nil
    case .silent:
      "node \"\(nodeName)\" has missed its heartbeats, and replacement is on hold; `serai node end-hold` ends that"
    case .disconnected: "node \"\(nodeName)\" is disconnected"
    case .down: "node \"\(nodeName)\" is down"
    }
  }

  /// Whether it runs and nothing is known to be wrong with it.
  public func passes(in state: StateReader) -> Bool { AllocationHealth(self, state).trouble == nil }
}
