internal import Codec
internal import Drivers
internal import Linux
internal import Model

/// Writes the payload of a dispatch to the task's local directory.
final class PayloadHook: TaskHook {
  static let name: String = "dispatch_payload"

  func prerun(_ task: HookTask, in runner: isolated AllocationRunner) async throws(HookFailure) {
    guard let file = task.spec.dispatchPayload?.file, let payload = runner.plan.job.payload?.bytes else { return }
    let directories = runner.directories(of: task.name)
    guard let place = TaskPath("local/" + file, directories), place.base == directories.task,
      place.relative.hasPrefix("local/")
    else {
      throw HookFailure("dispatch_payload: \"\(file)\" leads out of the task's local directory")
    }
    do throws(SystemError) {
      try await runner.context.work.run { () throws(SystemError) in
        _ = try place.write(payload, permissions: 0o644, owner: nil)
      }
    } catch {
      throw HookFailure("write the payload of the dispatch to local/\(file): \(error)", isTemporary: true)
    }
  }
}
