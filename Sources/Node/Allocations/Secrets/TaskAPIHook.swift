internal import Async
internal import Drivers
package import HTTP
internal import Log
package import Workload

/// Serves the agent's HTTP API to a task on the Unix socket `secrets/api.sock`.
package final class TaskAPIHook: TaskHook {
  package static let name: String = "api"
  private static let file: String = "api.sock"

  private let server: HTTPServer?
  private var listener: HTTPListener?

  package init(_ server: HTTPServer?) { self.server = server }

  package func prerun(_ task: HookTask, in context: isolated any HookContext) async throws(HookFailure) {
    await listen(task, context)
  }

  package func restore(_ task: HookTask, pid: Int, in context: isolated any HookContext) async {
    await listen(task, context)
  }

  package func exited(_ task: HookTask, in context: isolated any HookContext) async throws(HookFailure) { detach() }

  package func detach() { listener = nil }

  /// Most tasks never use the socket, so a failure does not keep one from running.
  private func listen(_ task: HookTask, _ context: isolated any HookContext) async {
    guard let server else { return }
    let (directories, peer) = (context.directories(of: task.name), "task \(context.id)/\(task.name)")
    do {
      listener =
        directories.secretsMount != nil
        ? try server.listen(inSecretsOf: directories, as: Self.file, peer: peer)
        : try await BlockingPool.node.run { try server.listen(inSecretsOf: directories, as: Self.file, peer: peer) }
    } catch {
      context.log.warn("failed to create the Task API socket, ignoring", ["task": task.name, "error": "\(error)"])
    }
  }

}
