internal import Drivers
internal import HTTP
internal import Log
internal import Model

/// Serves the agent's HTTP API to a task on the Unix socket `secrets/api.sock`.
final class TaskAPIHook: TaskHook {
  static let name: String = "api"
  private static let file: String = "api.sock"

  private var listener: HTTPListener?

  func prerun(_ task: HookTask, in runner: isolated AllocationRunner) async throws(HookFailure) {
    await listen(task, runner)
  }

  func restore(_ task: HookTask, pid: Int, in runner: isolated AllocationRunner) async { await listen(task, runner) }

  func exited(_ task: HookTask, in runner: isolated AllocationRunner) async throws(HookFailure) { detach() }

  func detach() { listener = nil }

  /// Most tasks never use the socket, so a failure does not keep one from running.
  private func listen(_ task: HookTask, _ runner: isolated AllocationRunner) async {
    guard let server = runner.context.configuration.taskAPI else { return }
    let (directories, peer) = (runner.directories(of: task.name), "task \(runner.id)/\(task.name)")
    do {
      listener =
        directories.secretsMount != nil
        ? try server.listen(inSecretsOf: directories, as: Self.file, peer: peer)
        : try await runner.context.work.run { try server.listen(inSecretsOf: directories, as: Self.file, peer: peer) }
    } catch {
      runner.log.warn(
        "failed to create the Task API socket, ignoring", (key: "task", value: task.name),
        (key: "error", value: "\(error)"))
    }
  }

}
