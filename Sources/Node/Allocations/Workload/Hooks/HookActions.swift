internal import Async
internal import Codec
internal import Drivers
internal import Lifecycle
package import Model

/// What several hooks do to a task.
extension HookContext {
  /// Records an event of a task.
  package func report(_ event: TaskEvent, of name: String) { handle(.task(name, .report(event))) }

  /// Ends all tasks as failed, for breaking a limit of the operator's. So the job's `shutdown_delay` does not apply.
  package func failTasks(with event: TaskEvent) {
    for name in machine.order { handle(.task(name, .kill(event: event, fails: true))) }
    // The group's delay, and then the task's.
    for name in machine.order + machine.order { handle(.timer(.task(name, .shutdownDelay))) }
  }

  /// Writes a token to a file of the task.
  /// - Parameter path: as a job writes it, such as `secrets/nomad_token`.
  package func write(token: String, to path: String, of task: HookTask) async throws(HookFailure) {
    guard let place = TaskPath(path, directories(of: task.name)), !place.relative.isEmpty else {
      throw HookFailure("\"\(path)\" is no file in the task's directories (local/, secrets/, alloc/)")
    }
    // The entry script of a container may change to any of its users.
    let permissions: UInt32 = task.driver.capabilities.runsImages ? 0o644 : 0o600
    try await blocking("write a token to \(path)") {
      _ = try place.write(Array(token.utf8), permissions: permissions, owner: nil)
    }
  }

  /// Tells a running task of a new token in the way that its `change_mode` asks for.
  package func applyChange(mode: String?, signal: String?, to name: String, reason: String) {
    guard machine.members[name]?.machine.phase == .running else { return }
    switch mode {
    case "restart": handle(.restart(tasks: [name], all: false, reason: reason))
    case "signal": handle(.signal(tasks: [name], signal ?? "SIGHUP", reason: reason))
    default: break
    }
  }

  /// Records an event about a task's credentials, unless the task's last event says the same.
  package func note(_ type: TaskEventType, _ text: String, of name: String) {
    guard machine.members[name]?.machine.state.events.last?.displayMessage != text else { return }
    report(
      TaskEvent(type, time: Moment.now.wall.nanoseconds, message: text, details: ["message": text]),
      of: name)
  }

  /// Runs file work off the cooperative pool. What the host refuses now, a later attempt may get.
  /// - Parameter action: what has failed then, such as "build the task's directory".
  package func blocking<Value: Sendable>(_ action: String, _ body: @escaping @Sendable () throws -> Value)
    async throws(HookFailure) -> Value
  {
    do { return try await BlockingPool.node.run(body) } catch {
      throw HookFailure("\(action): \(error)", isTemporary: true)
    }
  }
}
