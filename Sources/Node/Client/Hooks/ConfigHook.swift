internal import Codec
internal import Drivers
internal import Model

/// Has the driver validate the task's interpolated `config` block.
final class ConfigHook: TaskHook {
  static let name: String = "validate"

  func prerun(_ task: HookTask, in runner: isolated AllocationRunner) async throws(HookFailure) {
    do throws(DriverError) {
      try task.driver.validate(runner.interpolation(for: task)(task.spec.config))
    } catch {
      throw HookFailure(event: .validationFailure(error.message, at: Moment.now.wall), isTemporary: false)
    }
  }
}
