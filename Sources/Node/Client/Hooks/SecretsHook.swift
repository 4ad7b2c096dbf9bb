internal import Drivers
internal import Linux
internal import Log
internal import Model

/// Keeps a task's secrets in memory: in a file system of its own if it is isolated, and otherwise in one of the host.
final class SecretsHook: TaskHook {
  static let name: String = "secrets"

  /// Nil where the task's secrets are a directory on disk.
  private(set) var mount: SecretsMount?
  /// The previous attempt's, if it could not be attached again. It is kept until the task runs, for rendered files to be
  /// copied from.
  private(set) var replaced: SecretsMount?

  func prerun(_ task: HookTask, in runner: isolated AllocationRunner) async throws(HookFailure) {
    do throws(SystemError) {
      let isNew: Bool = task.mountsSecrets ? try makeMount(task) : try await link(task, runner)
      if isNew { runner.hook(ArtifactHook.self, of: task.name)?.secretsWereEmptied(task) }
    } catch {
      mount = nil
      guard task.spec.vault == nil, task.spec.secrets.isEmpty else {
        throw HookFailure("make a place in memory for the task's secrets: \(error)", isTemporary: true)
      }
      runner.log.warn(
        "failed to make a file system in memory for secrets: using the task's directory",
        (key: "task", value: task.name), (key: "error", value: "\(error)"))
    }
  }

  func restore(_ task: HookTask, pid: Int, in runner: isolated AllocationRunner) async {
    // A task of an earlier release has a directory instead.
    if task.mountsSecrets { mount = try? SecretsMount(ofRunning: pid) } else { _ = try? await link(task, runner) }
  }

  func poststart(_ task: HookTask, isRecovered: Bool, in runner: isolated AllocationRunner) { replaced = nil }

  func postrun(_ task: HookTask, in runner: isolated AllocationRunner) async throws(HookFailure) {
    (mount, replaced) = (nil, nil)
    guard !task.mountsSecrets, task.spec.receivesSecrets else { return }
    let linked = LinkedSecrets(directories: runner.directory.task(task.name))
    do throws(SystemError) {
      try await runner.context.work.run { () throws(SystemError) in try linked.removeAll() }
    } catch {
      throw HookFailure("delete the task's secrets: \(error)", isTemporary: true)
    }
  }

  /// - Returns: whether there is a new, empty one.
  private func makeMount(_ task: HookTask) throws(SystemError) -> Bool {
    if mount?.isReusable == true { return false }
    replaced = replaced ?? mount
    mount = try SecretsMount(sizeBytes: UInt64(clamping: max(task.spec.resources?.secretsMB ?? 0, 1)) << 20)
    return true
  }

  /// - Returns: whether there is a new, empty one.
  private func link(_ task: HookTask, _ runner: isolated AllocationRunner) async throws(SystemError) -> Bool {
    guard task.spec.receivesSecrets else { return false }
    let linked = LinkedSecrets(directories: runner.directory.task(task.name))
    let found = try await runner.context.work.run { () throws(SystemError) in try linked.ensure() }
    mount = found?.secrets
    return found?.isNew ?? false
  }
}

extension HookTask {
  /// Whether its driver can attach a file system that is mounted nowhere on the host.
  fileprivate var mountsSecrets: Bool { isIsolated && !driver.capabilities.isExternal }
}

extension JobTask {
  /// Whether the client may write something into `secrets/`.
  fileprivate var receivesSecrets: Bool {
    let destinations: [String?] = templates.map(\.destPath) + artifacts.map(\.relativeDest)
    return vault != nil || !secrets.isEmpty || identity?.file == true || identities?.isEmpty == false
      || destinations.contains { $0?.lowercased().contains("secrets") == true }
  }
}

extension AllocationRunner {
  /// A task's directories, with its secrets where they are in memory.
  func directories(of name: String) -> TaskDirectories {
    var directories = directory.task(name)
    directories.secretsMount = hook(SecretsHook.self, of: name)?.mount
    return directories
  }
}
