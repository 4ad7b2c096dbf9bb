internal import Drivers
internal import Hooks
internal import Lifecycle
internal import Model
internal import Workload

/// Has the driver prepare the task, for example pull its image. It follows artifacts and templates, which may supply an
/// image's archive, name or credentials.
final class DriverHook: TaskHook {
  static let name: String = "driver"

  func prerun(_ task: HookTask, in context: isolated any HookContext) async throws(HookFailure) {
    guard task.driver.capabilities.preparesTasks else { return }
    let name: String = task.name
    let request = TaskPreparationRequest(
      allocationID: context.id, taskName: name,
      config: context.config(of: task),
      directories: context.directories(of: name))
    // Through a stream, so that the events keep their order and all precede the start.
    let (events, continuation) = AsyncStream<TaskEvent>.makeStream()
    let reporting = Task { for await event in events { context.report(event, of: name) } }
    var failure: DriverError?
    do throws(DriverError) {
      try await task.driver.prepare(request) { continuation.yield(.driverMessage($0, at: Moment.now.wall)) }
    } catch {
      failure = error
    }
    continuation.finish()
    await reporting.value
    guard let failure else { return }
    throw HookFailure(event: .driverFailure(failure.message, at: Moment.now.wall), isTemporary: failure.isRecoverable)
  }

  func postrun(_ task: HookTask, in context: isolated any HookContext) async throws(HookFailure) {
    guard task.driver.capabilities.preparesTasks else { return }
    do throws(DriverError) {
      try await task.driver.cleanUp(
        allocation: context.id, task: task.name, directories: context.directory.task(task.name))
    } catch {
      throw HookFailure(error.message, isTemporary: true)
    }
  }
}
