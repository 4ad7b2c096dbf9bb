internal import Drivers
internal import Lifecycle
internal import Model
internal import Workload

/// Has the driver validate the task's interpolated `config` block.
final class ConfigHook: EarlyTaskHook {
  static let name: String = "validate"

  func prerun(_ task: HookTask, in context: isolated any HookContext) async throws(HookFailure) {
    if context.machine.isStandby, context.results(of: task.name).lacksVariables { return }
    let interpolation: Interpolation = context.interpolation(for: task)
    let config = interpolation(task.spec.config)
    if let problem = interpolation.budget.problem {
      throw HookFailure(event: .validationFailure(problem, at: Moment.now.wall), isTemporary: false)
    }
    do throws(DriverError) {
      try task.driver.validate(config)
    } catch {
      throw HookFailure(event: .validationFailure(error.message, at: Moment.now.wall), isTemporary: false)
    }
  }
}
