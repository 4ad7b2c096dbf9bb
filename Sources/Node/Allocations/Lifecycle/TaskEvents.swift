package import Codec
internal import DriverValues
package import Model

/// The events of a task's life, with the types, texts and detail keys that Nomad's API documents.
extension TaskEvent {
  private static func make(
    _ type: TaskEventType, _ time: Timestamp, _ text: String, _ details: [String: String] = [:]
  ) -> TaskEvent {
    TaskEvent(type, time: time.nanoseconds, message: text, details: details)
  }

  package static func received(at time: Timestamp) -> TaskEvent { make(.received, time, "Task received by client") }

  package static func settingUp(at time: Timestamp) -> TaskEvent {
    make(.taskSetup, time, "Building Task Directory", ["message": "Building Task Directory"])
  }

  package static func setupFailure(_ problem: String, at time: Timestamp) -> TaskEvent {
    make(.setupFailure, time, problem, ["setup_error": problem, "fails_task": "true"])
  }

  package static func validationFailure(_ problem: String, at time: Timestamp) -> TaskEvent {
    make(.failedValidation, time, problem, ["validation_error": problem])
  }

  /// A step that prepares this one task failed. "Setup Failure" is for what the whole allocation needs, such as its ports.
  package static func hookFailure(_ problem: String, at time: Timestamp) -> TaskEvent {
    make(.hookFailed, time, problem, ["message": problem])
  }

  /// A template cannot be rendered before the task's start. Nomad reports that as the reason for killing the task.
  package static func firstRenderFailure(_ problem: String, at time: Timestamp) -> TaskEvent {
    let text = "Template failed: \(problem)"
    return make(.killing, time, text, ["kill_reason": text, "fails_task": "true"])
  }

  package static func downloadingArtifacts(at time: Timestamp) -> TaskEvent {
    make(.downloadingArtifacts, time, "Client is downloading artifacts")
  }

  package static func artifactFailure(_ problem: String, at time: Timestamp) -> TaskEvent {
    make(.failedArtifactDownload, time, problem, ["download_error": problem, "message": problem])
  }

  package static func waiting(forLost allocation: Identifier, at time: Timestamp) -> TaskEvent {
    let subject: String = "lost allocation \(allocation.description.prefix(8)) to stop on this node"
    return make(.taskSetup, time, "Waiting for \(subject)", ["wait_reason": "it waits for \(subject)"])
  }

  package static func templateFailure(_ problem: String, at time: Timestamp) -> TaskEvent {
    make(.template, time, problem, ["message": problem])
  }

  /// - Parameter error: why a source does not answer; nil if it has only said that something does not exist.
  package static func templateWaiting(
    _ name: String, for missing: [String], namedByNomad names: [String], _ reason: String, error: String? = nil,
    at time: Timestamp
  ) -> TaskEvent {
    let needs: String = missing.joined(separator: ", ")
    let waits: String = "waits \(reason)" + (error.map { ": " + $0 } ?? "")
    let sentence: String = "template \"\(name)\" needs \(needs) and \(waits)"
    var details: [String: String] = [
      "message": "Missing: \(names.joined(separator: ", ")): \(sentence)",
      "wait_reason": sentence,
    ]
    details["source_error"] = error
    return make(.template, time, details["message"] ?? "", details)
  }

  package static func driverMessage(_ text: String, at time: Timestamp) -> TaskEvent {
    make(.driver, time, text, ["driver_message": text])
  }

  package static func deviceTrouble(_ text: String, at time: Timestamp) -> TaskEvent { driverMessage(text, at: time) }

  package static func deviceFailed(_ problem: String, cause: String, severity: String, at time: Timestamp) -> TaskEvent
  {
    var event: TaskEvent = driverMessage("\(problem); the task cannot run here", at: time)
    event.details["device_error"] = problem
    event.details["device_cause"] = cause
    event.details["device_severity"] = severity
    return event
  }

  package static func driverFailure(_ problem: String, at time: Timestamp) -> TaskEvent {
    make(.driverFailure, time, problem, ["driver_error": problem])
  }

  package static func started(at time: Timestamp) -> TaskEvent { make(.started, time, "Task started by client") }

  static func terminated(_ exit: TaskOutcome) -> TaskEvent {
    var parts = ["Exit Code: \(exit.code)"]
    var details = ["exit_code": String(exit.code), "signal": String(exit.signal)]
    if exit.signal != 0 { parts.append("Signal: \(exit.signal)") }
    if !exit.message.isEmpty {
      parts.append("Exit Message: \"\(exit.message)\"")
      details["exit_message"] = exit.message
      details["message"] = exit.message
    }
    details["oom_killed"] = String(exit.outOfMemory)
    return make(.terminated, exit.time, parts.joined(separator: ", "), details)
  }

  static func restarting(after delay: Nanoseconds, reason: String, at time: Timestamp) -> TaskEvent {
    make(
      .restarting, time, "Task restarting in \(delay)", ["restart_reason": reason, "start_delay": String(delay.count)])
  }

  static func restartingAfterPause(at time: Timestamp) -> TaskEvent {
    make(.restarting, time, "Task restarting when its pause ends")
  }

  static func notRestarting(_ reason: String, at time: Timestamp) -> TaskEvent {
    make(.notRestarting, time, reason, ["restart_reason": reason, "fails_task": "true"])
  }

  static func unrecoverable(at time: Timestamp) -> TaskEvent { notRestarting("Error was unrecoverable", at: time) }

  /// Whether this failure of a set-up is a task's last event. After the others, Nomad records "Not Restarting".
  var endsTaskByItself: Bool { type == .setupFailure || type == .killing || type == .diskExceeded }

  static func restartSignaled(_ reason: String, at time: Timestamp) -> TaskEvent {
    make(.restartSignaled, time, reason, ["restart_reason": reason])
  }

  static func signaling(_ name: String, reason: String, at time: Timestamp) -> TaskEvent {
    let text = "Task being sent signal \(name)" + (reason.isEmpty ? "" : ": \(reason)")
    return make(.signaling, time, text, ["signal": name, "task_signal": name, "task_signal_reason": reason])
  }

  static func waitingForShutdownDelay(_ delay: Nanoseconds, at time: Timestamp) -> TaskEvent {
    make("Waiting for shutdown delay", time, "Waiting for shutdown_delay of \(delay) before killing the task.")
  }

  package static func killing(timeout: Nanoseconds, at time: Timestamp) -> TaskEvent {
    make(
      .killing, time, "Sent interrupt. Waiting \(timeout) before force killing", ["kill_timeout": timeout.description])
  }

  static func killed(at time: Timestamp) -> TaskEvent { make(.killed, time, "Task successfully killed") }

  static func siblingFailed(_ sibling: String, at time: Timestamp) -> TaskEvent {
    make(.siblingFailed, time, "Task's sibling \"\(sibling)\" failed", ["failed_sibling": sibling])
  }

  static func scheduleChanged(_ state: ScheduleState, at time: Timestamp) -> TaskEvent {
    let cause = state.isForced ? "override" : "schedule"
    return state.isPaused
      ? make(.pausing, time, "Pausing due to \(cause)") : make("Running", time, "Running due to \(cause)")
  }

  package static func outOfTime(limit: Nanoseconds, at time: Timestamp) -> TaskEvent {
    let text = "allocation exceeded max_run_duration of \(limit)"
    return make(.killing, time, text, ["kill_reason": text])
  }

  static func leaderDead(at time: Timestamp) -> TaskEvent { make(.leaderDead, time, "Leader Task in Group dead") }

  static func mainDead(at time: Timestamp) -> TaskEvent { make(.mainTasksDead, time, "Main tasks in the group died") }

  package static func unhealthy(_ reason: String, at time: Timestamp) -> TaskEvent {
    make(.allocUnhealthy, time, reason, ["message": reason])
  }
}
