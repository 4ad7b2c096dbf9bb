internal import Drivers
internal import Lifecycle
internal import Model
package import Workload

/// Tasks whose standard streams lead to a caller, as `task run` makes them.
extension AllocationRunner {
  /// The session that lets such a task start.
  package func attach(_ request: ExecRequest) throws(ClientError) -> AttachedSession {
    let names: [String] = try taskNames(request.task)
    guard names.count == 1, let attachment = attachments[names[0]], let driver = driver(of: names[0]) else {
      throw ClientError(
        .invalid, "name a task of allocation \(id) that has meta { \(JobTask.attachKey) = true }, or use `alloc exec`"
      )
    }
    updateAttachments()
    return AttachedSession(attachment, driver: driver, hasTerminal: request.hasTerminal)
  }

  /// Waits for the caller of an attached task; nil for any other task.
  func streams(of name: String, _ driver: any TaskDriver) async throws(DriverError) -> TaskStreams? {
    guard let attachment = attachments[name] else { return nil }
    guard driver is ExecDriver || driver is ContainerDriver else {
      throw DriverError(.unsupported, "meta.\(JobTask.attachKey) needs the built-in driver exec, docker or podman")
    }
    return try await attachment.takeStreams()
  }

  /// A command that shuts down cleanly when it is stopped must not pass for one that has done its work.
  private func result(of name: String, _ outcome: TaskOutcome) -> Result<TaskOutcome, DriverError> {
    guard let task = machine.members[name]?.machine, !task.hasSucceeded else { return .success(outcome) }

    // The status of a command whose GPU has failed says nothing about the command.
    if let problem = task.state.events.compactMap({ $0.details["device_error"] }).last {
      return .failure(DriverError(.system, "the command did not finish: \(problem)"))
    }

    guard outcome.isSuccess else { return .success(outcome) }
    let reason: String = allocation.desiredStatus == .run ? "its node interrupted it" : allocation.desiredDescription
    return .failure(DriverError(.system, "the command did not finish: \(reason)"))
  }

  /// Tells the callers what has become of their tasks.
  func updateAttachments(after input: AllocationMachine.Input? = nil) {
    if case .task(let name, .exited(let outcome))? = input { attachments[name]?.finish(result(of: name, outcome)) }
    if case .task(let name, .startFailed(let error))? = input { attachments[name]?.finish(.failure(error)) }
    for (name, attachment) in attachments {
      guard let task = machine.members[name]?.machine else { continue }
      let last: String = task.state.events.last { $0.type != .notRestarting }?.displayMessage ?? ""
      attachment.note(progress: last)
      if task.phase == .dead || (task.phase == .starting && task.killAsked) {
        attachment.finish(.failure(DriverError(.system, task.state.failed ? last : "the task was stopped")))
      }
    }
  }
}
