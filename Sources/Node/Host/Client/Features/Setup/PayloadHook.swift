internal import Codec
internal import Drivers
internal import Model
internal import Workload

/// Writes the payload of a dispatch to the task's local directory.
final class PayloadHook: TaskHook {
  static let name: String = "dispatch_payload"

  func prerun(_ task: HookTask, in context: isolated any HookContext) async throws(HookFailure) {
    guard let file = task.spec.dispatchPayload?.file, let payload = context.plan.job.payload?.bytes else { return }
    let directories = context.directories(of: task.name)
    guard let place = TaskPath("local/" + file, directories), place.place.isWithin(.local), place.place != .local
    else {
      throw HookFailure("dispatch_payload: \"\(file)\" leads out of the task's local directory")
    }
    try await context.blocking("write the payload of the dispatch to local/\(file)") {
      _ = try place.write(payload, permissions: 0o644, owner: nil)
    }
  }
}
