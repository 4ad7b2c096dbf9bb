internal import Codec
internal import Drivers
internal import Model
internal import Workload

/// Finishes the task's files after artifacts and templates are in place: a command among them becomes executable, and an
/// isolated task's root gets /run, /var/run and /var/tmp.
final class RootHook: TaskHook {
  static let name: String = "task_root"

  /// The driver's check then sees a downloaded command as the start will.
  func prepare(_ task: HookTask, in context: isolated any HookContext) async throws(HookFailure) -> Readiness {
    try await finish(task, completesRoot: false, in: context)
    return .ready
  }

  func prerun(_ task: HookTask, in context: isolated any HookContext) async throws(HookFailure) {
    try await finish(task, completesRoot: task.isIsolated && !task.driver.capabilities.runsImages, in: context)
  }

  private func finish(_ task: HookTask, completesRoot: Bool, in context: isolated any HookContext)
    async throws(HookFailure)
  {
    let (directory, name) = (context.directory, task.name)
    let command: String = context.interpolation(for: task)(task.spec.config["command"]?.stringValue ?? "")
    let places: [TaskPath] = Self.places(of: command, in: context.directories(of: name))
    guard completesRoot || !places.isEmpty else { return }

    let purpose: String = completesRoot ? "build the task's root directory" : "let the task run its command \(command)"
    try await context.blocking(purpose) {
      for place in places where try place.makeExecutable() { break }
      if completesRoot { try directory.completeRoot(of: name) }
    }
  }

  /// Where the driver will look for a command in the task's own directories, in its order.
  private static func places(of command: String, in directories: TaskDirectories) -> [TaskPath] {
    if command.isEmpty { return [] }
    let candidates: [String] = command.utf8.contains(UInt8(ascii: "/")) ? [command] : ["local/" + command, command]
    return candidates.compactMap { TaskPath($0, directories) }
  }
}
