internal import Lifecycle
internal import Model
internal import Workload

/// Fails a task whose kill signal or time zone this node does not know.
final class PreconditionHook: EarlyTaskHook {
  static let name: String = "preconditions"

  func prerun(_ task: HookTask, in context: isolated any HookContext) async throws(HookFailure) {
    let signal = context.machine.members[task.name]?.machine.settings.killSignal ?? ""
    if !signal.isEmpty, SignalNames.number(signal) == nil {
      throw .setup("kill_signal \"\(signal)\" of task \"\(task.name)\" is no signal")
    }
    if let problem = task.spec.scheduleProblem { throw .setup(problem) }
  }
}
