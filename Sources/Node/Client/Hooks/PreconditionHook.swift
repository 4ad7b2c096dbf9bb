internal import Model

/// Fails a task whose kill signal or time zone this node does not know.
final class PreconditionHook: TaskHook {
  static let name: String = "preconditions"

  func prerun(_ task: HookTask, in runner: isolated AllocationRunner) async throws(HookFailure) {
    let signal = runner.machine.members[task.name]?.machine.settings.killSignal ?? ""
    if !signal.isEmpty, SignalNames.number(signal) == nil {
      throw .setup("kill_signal \"\(signal)\" of task \"\(task.name)\" is no signal")
    }
    if let problem = runner.scheduleProblem(of: task.spec) { throw .setup(problem) }
  }
}
