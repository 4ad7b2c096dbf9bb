import Codec
import Model
public import State

/// What went wrong in an allocation, in words. It lies below `Explain` because a failed dependency stores these words: the
/// allocation may be collected before anybody asks.
public struct TaskFailure: Sendable, Equatable {
  /// Empty for what concerns the whole allocation.
  public private(set) var task: String = ""
  /// One sentence that begins in lower case and has no full stop.
  public let reason: String
  /// What a failing check saw.
  public private(set) var output: String = ""
  /// Where there is more to read: `DeploymentFailure.check`, `DeploymentFailure.stderr` for the task's run record, or empty.
  public private(set) var outputSource: String = ""

  /// Nil if nothing is wrong now. A crash that a task has recovered from counts only if it cost the allocation its health.
  public init?(of allocation: StoredAllocation) {
    let states: [String: TaskState] = allocation.taskStates
    let histories: [TaskHistory] = (allocation.group?.tasks ?? []).compactMap { task in
      states[task.name].map { TaskHistory(task, $0, of: allocation) }
    }
    guard let found = Self.ofNode(allocation) ?? Self.ofTasks(histories, allocation) else { return nil }
    self = found
  }

  fileprivate init(_ reason: String, task: String = "", output: String = "", source: String = "") {
    self.reason = reason
    self.task = task
    self.output = output
    outputSource = source
  }

  /// `reason`, and the first line of `output`.
  public var sentence: String {
    let line: String = output.firstLine
    return line.isEmpty ? reason : "\(reason): \(line)"
  }

  /// What an allocation waits for that has not failed and is not running; nil if all its tasks have started.
  package static func delay(of allocation: StoredAllocation) -> TaskFailure? {
    let states: [String: TaskState] = allocation.taskStates
    if states.isEmpty { return TaskFailure("node \"\(allocation.nodeName)\" has not begun the allocation") }
    // Of tasks that wait for each other, the one that is being set up has said the most.
    let waiting: [JobTask] = (allocation.group?.tasks ?? []).filter {
      states[$0.name]?.state == .pending && $0.lifecycle?.hook != "poststop"
    }
    let news: [(task: String, event: TaskEvent)] = waiting.compactMap { task in
      states[task.name]?.events.last { $0.type != .allocUnhealthy && $0.type != .received }.map { (task.name, $0) }
    }
    if let (task, event) = news.max(by: { $0.event.time < $1.event.time }) {
      let cause: String = event.details["wait_reason"] ?? event.displayMessage
      return TaskFailure("task \"\(task)\" has not started: \(cause)", task: task)
    }
    guard let first = waiting.first else { return nil }
    let before: JobTask? = allocation.group?.tasks.first {
      $0.lifecycle?.hook == "prestart" && $0.lifecycle?.sidecar != true && states[$0.name]?.state == .running
    }
    let cause: String = before.map { ": prestart task \"\($0.name)\" is still running" } ?? ""
    return TaskFailure("task \"\(first.name)\" has not started\(cause)", task: first.name)
  }

  private static func ofNode(_ allocation: StoredAllocation) -> TaskFailure? {
    switch allocation.clientStatus {
    case .lost where allocation.endCause == .interrupted:
      TaskFailure("node \"\(allocation.nodeName)\" stopped it before its work was done")
    case .lost: TaskFailure("node \"\(allocation.nodeName)\" was lost")
    case .unknown: TaskFailure("node \"\(allocation.nodeName)\" is disconnected")
    case .failed where DeviceFaults.wasBlamed(allocation): TaskFailure(allocation.clientDescription)
    case .pending, .running, .complete, .failed: nil
    }
  }

  private static func ofTasks(_ tasks: [TaskHistory], _ allocation: StoredAllocation) -> TaskFailure? {
    if let problem = tasks.first?.setUpProblem, tasks.allSatisfy({ $0.setUpProblem == problem }) {
      return TaskFailure("the allocation could not be set up: \(problem)")
    }
    let present: [TaskHistory] = tasks.filter { $0.failure != nil && !$0.hasRecovered }
    if let task = present.first(where: \.hasFailed) ?? present.first { return task.failure }
    if allocation.clientStatus == .failed {
      return TaskFailure("the allocation failed: \(allocation.clientDescription)")
    }
    guard allocation.deploymentStatus?.healthy == false else {
      let isUp: Bool = !allocation.isTerminal && allocation.clientStatus == .running && delay(of: allocation) == nil
      return isUp ? ofChecks(allocation, countingPending: false) : nil
    }
    // The verdicts are those of a client's `HealthWatch`.
    let verdict: String? = tasks.lazy.compactMap(\.verdict).first
    if let verdict, StatusText.blamesChecks(verdict: verdict) {
      return ofChecks(allocation, countingPending: true) ?? TaskFailure("its checks did not pass by healthy_deadline")
    }
    if let past = tasks.lazy.compactMap(\.failure).first { return past }
    guard let verdict else { return TaskFailure("the allocation was marked as unhealthy") }
    if StatusText.blamesMinimumHealthyTime(verdict: verdict) {
      return TaskFailure("it had not been healthy for min_healthy_time by healthy_deadline")
    }
    return delay(of: allocation) ?? TaskFailure("its tasks were not all running by healthy_deadline")
  }

  private static func ofChecks(_ allocation: StoredAllocation, countingPending: Bool) -> TaskFailure? {
    let checks: [ReportedCheck] = allocation.condition.checks.filter { !$0.isReadiness }
    let failing: ReportedCheck? = checks.first {
      $0.status == .critical || $0.status == .warning && !$0.ignoresWarnings
    }
    let silent: ReportedCheck? = checks.first { countingPending && ($0.status == .pending || $0.status == .unknown) }
    return (failing ?? silent).map { check in
      let isUnnamed: Bool = check.name == "service: \"\(check.service)\" check"
      let owner: String = check.service.isEmpty ? "" : " of service \"\(check.service)\""
      return TaskFailure(
        "\(isUnnamed ? "the check" : "check \"\(check.name)\"")\(owner) \(failing == nil ? "has no result" : "fails")",
        task: check.task, output: check.output, source: DeploymentFailure.check)
    }
  }
}

/// What the events of one task say about its last failure.
private struct TaskHistory {
  private(set) var failure: TaskFailure?
  /// It has started since `failure`, and is not in a loop of crashes.
  private(set) var hasRecovered: Bool = false
  private(set) var setUpProblem: String?
  /// Why its deployment found the allocation unhealthy.
  private(set) var verdict: String?
  let hasFailed: Bool
  private let name: String

  init(_ task: JobTask, _ state: TaskState, of allocation: StoredAllocation) {
    name = task.name
    hasFailed = state.failed
    let type: JobType? = allocation.job.value.type
    let isToRunOn: Bool = type != .batch && type != .sysbatch && task.lifecycle.map { $0.sidecar == true } ?? true
    var wasAskedToEnd: Bool = false
    for event in state.events {
      let message: String = event.displayMessage
      let failsTask: Bool = event.details["fails_task"] == "true"
      switch event.type {
      case .started:
        hasRecovered = !allocation.condition.unsettledTasks.contains(name)
        wasAskedToEnd = false
      case .terminated where !wasAskedToEnd:
        if let end = Self.words(forExit: event, isToRunOn: isToRunOn) { note(end, hasRun: true) } else { failure = nil }
      case .setupFailure:
        setUpProblem = message
        note("could not be set up: \(message)")
      case .hookFailed, .failedArtifactDownload: note("could not be set up: \(message)")
      case .driverFailure, .failedValidation: note("could not start: \(message)")
      case .restartSignaled:
        wasAskedToEnd = true
        if case .failedCheck(let check)? = event.restartCause {
          failure = TaskFailure(
            "task \"\(name)\" was restarted because \(check) failed", task: name,
            output: event.details["check_output"] ?? "", source: DeploymentFailure.check)
          hasRecovered = false
        } else if event.restartCause == .unhealthyPlugin {
          note("was restarted: \(message)", hasRun: true)
        }
      case .killing, .diskExceeded:
        wasAskedToEnd = wasAskedToEnd || event.type == .killing
        if failsTask { note("\(state.startedAt.isZero ? "could not be set up" : "was killed"): \(message)") }
      case .siblingFailed, .leaderDead, .mainTasksDead, .pausing: wasAskedToEnd = true
      case .allocUnhealthy: verdict = message
      default: break
      }
    }
    // A template's script that fails ends the task with an event like any other of templates.
    if hasFailed, failure == nil || hasRecovered, let event = state.events.last(where: { $0.type == .template }) {
      note("was killed: \(event.displayMessage)")
    }
  }

  private mutating func note(_ predicate: String, hasRun: Bool = false) {
    failure = TaskFailure("task \"\(name)\" \(predicate)", task: name, source: hasRun ? DeploymentFailure.stderr : "")
    hasRecovered = false
  }

  /// Nil for an exit that is no failure.
  private static func words(forExit event: TaskEvent, isToRunOn: Bool) -> String? {
    let message: String = event.details["exit_message"] ?? ""
    if event.details["oom_killed"] == "true" {
      let prefix: String = "OOM Killed: "
      return "ran out of memory" + (message.hasPrefix(prefix) ? ": \(message.dropFirst(prefix.count))" : "")
    }
    let remark: String = message.isEmpty ? "" : " (\(message))"
    if let signal = event.details["signal"].flatMap({ Int32($0) }), signal > 0 {
      let name: String = SignalNames.all.first { $0.number == signal }?.name ?? "signal \(signal)"
      return "was killed by \(name)\(remark)\(usualCause(ofSignal: name))"
    }
    let code: Int = event.details["exit_code"].flatMap { Int($0) } ?? -1
    if code == 0 {
      let remedy: String = "keep the program in the foreground, or make the job a batch job"
      return isToRunOn ? "exited with status 0, although it is meant to keep running: \(remedy)" : nil
    }
    if code < 0 { return "ended with an unknown status" + remark }
    return "exited with status \(code)" + (remark.isEmpty ? usualMeaning(ofStatus: code) : remark)
  }

  /// What shells and the dynamic loader mean by a status, as the end of a sentence. A program may use any for itself.
  private static func usualMeaning(ofStatus code: Int) -> String {
    let notExecutable: Int = 126
    let notFound: Int = 127
    let firstSignal: Int = 129
    let lastSignal: Int = 159

    switch code {
    case notExecutable: return ", which usually means that a command could not be executed"
    case notFound: return ", which usually means that a command or a shared library was not found"
    case firstSignal...lastSignal:
      guard let name = SignalNames.all.first(where: { $0.number == code - firstSignal + 1 })?.name else { return "" }
      return ", which usually means that a command was killed by \(name)\(usualCause(ofSignal: name))"
    default: return ""
    }
  }

  private static func usualCause(ofSignal name: String) -> String {
    switch name {
    case "SIGILL": ": it may be built for a newer processor than the node's"
    case "SIGBUS": ": /dev/shm may be full, and shm_size raises its size"
    case "SIGXFSZ": ": a file has reached the task's ulimit fsize"
    case "SIGXCPU": ": it has reached the task's ulimit cpu"
    default: ""
    }
  }
}

extension String {
  /// The first line that is not blank, without control characters.
  package var firstLine: String {
    let line: Substring = split(whereSeparator: \.isNewline).first { !$0.allSatisfy(\.isWhitespace) } ?? ""
    let words = line.split {
      $0.isWhitespace || $0.unicodeScalars.contains { $0.properties.generalCategory == .control }
    }
    return words.joined(separator: " ")
  }
}
