import Codec
import Model
import Scheduler
import State

/// Something that keeps a group from being healthy.
struct HealthCondition {
  var severity: Severity
  /// The sentence. Only the gravest condition is worded.
  let text: () -> String
  let allocation: Identifier
  /// The wait that the sentence explains, if any.
  var wait: WaitCode?

  init(_ severity: Severity, _ text: @escaping @autoclosure () -> String, of allocation: Identifier = .none) {
    self.severity = severity
    self.text = text
    self.allocation = allocation
  }

  init?(_ health: AllocationHealth, of allocation: Shared<StoredAllocation>) {
    guard let problem = health.problem else { return nil }
    self.init(problem.severity, allocation.value.sentence(for: problem), of: allocation.value.id)
  }
}

extension Severity? {
  /// Having no condition is below any.
  func isBelow(_ other: Severity?) -> Bool {
    guard let other else { return false }
    return map { $0 < other } ?? true
  }
}

extension StoredAllocation {
  func sentence(for problem: AllocationHealth.Problem) -> String {
    switch problem {
    case .unreachable(.silent):
      "node \"\(nodeName)\" has missed its heartbeats, and replacement is on hold; `serai node end-hold` ends that"
    case .unreachable(.disconnected): "node \"\(nodeName)\" is disconnected"
    case .unreachable: "node \"\(nodeName)\" is down"
    case .hostRebooted: "node \"\(nodeName)\" has rebooted, and has not reported its tasks yet"
    case .crashed(let task): crash(of: task)
    case .deviceFailed(let task, let problem): "task \"\(task)\" is being stopped: \(problem)"
    case .paused(let task): "task \"\(task)\" is paused"
    case .notStarted(let task, _): TaskFailure.delay(of: self)?.reason.firstLine ?? "task \"\(task)\" has not started"
    case .lacksDisk(let loss) where loss.cause == .missing:
      "\(name) waits for its disk: \(loss.clause); after a restore, the job's status lists its rescued disks; "
        + WaitWords.givingUp(diskOf: loss.allocID, in: jobKey)
    case .lacksDisk(let loss):
      "\(name) waits for its disk: \(loss.clause); " + WaitWords.givingUp(diskOf: loss.allocID, in: jobKey)
    case .refusesResize: "\(name) could not be resized in place, and keeps its earlier size until it is replaced"
    case .mainTasksEnded: "its main tasks have ended"
    case .replacesFailing(let failure): "it replaces allocations that keep failing: \(failure.sentence)"
    case .check(let check): check.sentence
    case .checksUnreported: "node \"\(nodeName)\" has not reported its checks yet"
    case .serviceNameClosed(let name): "service \"\(name)\" is not registered: the name is closed to this namespace"
    }
  }

  private func crash(of task: String) -> String {
    let text: String = TaskFailure(of: self)?.sentence ?? "task \"\(task)\" has failed"
    guard let state = taskStates[task], !state.failed else { return text }
    return "\(text) (\(counted(Int(clamping: state.restarts), "restart")))"
  }
}
