internal import Async
internal import Drivers
internal import Lifecycle
internal import Linux
internal import Log
internal import Model
package import Workload

/// Keeps a task's secrets in memory: in a file system of its own if it is isolated, and otherwise in one of the host.
package final class SecretsDirectoryHook: EarlyTaskHook {
  package static let name: String = "secrets"

  private var mount: SecretsMount?
  /// Kept until the task runs, for rendered files to be copied from.
  private var replaced: SecretsMount?
  private let onEmptied: (HookTask) -> Void

  /// - Parameter onEmptied: called when what was written into the task's secrets is gone.
  package init(onEmptied: @escaping (HookTask) -> Void) { self.onEmptied = onEmptied }

  package func apply(to results: inout TaskResults) { (results.secrets, results.replacedSecrets) = (mount, replaced) }

  package func prerun(_ task: HookTask, in context: isolated any HookContext) async throws(HookFailure) {
    do throws(SystemError) {
      let isNew: Bool = task.mountsSecrets ? try makeMount(task, context) : try await link(task, context)
      if isNew { onEmptied(task) }
    } catch {
      mount = nil
      throw HookFailure("make a place in memory for the task's secrets: \(error)", isTemporary: true)
    }
  }

  package func restore(_ task: HookTask, pid: Int, in context: isolated any HookContext) async {
    // This fails for a task that has a plain directory instead.
    if task.mountsSecrets { return mount = try? SecretsMount(ofRunning: pid) }
    do throws(SystemError) { _ = try await link(task, context) } catch {
      context.log.warn("failed to find the task's secrets", ["task": task.name, "error": "\(error)"])
    }
  }

  package func poststart(_ task: HookTask, isRecovered: Bool, in context: isolated any HookContext) { replaced = nil }

  package func postrun(_ task: HookTask, in context: isolated any HookContext) async throws(HookFailure) {
    (mount, replaced) = (nil, nil)
    guard !task.mountsSecrets, context.writesSecrets(of: task) else { return }
    let linked = LinkedSecrets(directories: context.directory.task(task.name))
    do throws(SystemError) {
      try await BlockingPool.node.run { () throws(SystemError) in try linked.removeAll() }
    } catch {
      throw HookFailure("delete the task's secrets: \(error)", isTemporary: true)
    }
  }

  /// - Returns: whether there is a new, empty one.
  private func makeMount(_ task: HookTask, _ context: isolated any HookContext) throws(SystemError) -> Bool {
    // A standby's has never been attached.
    if let mount, mount.isReusable || context.machine.members[task.name]?.machine.attempt == 0 { return false }
    replaced = replaced ?? mount
    mount = try SecretsMount(sizeBytes: UInt64(clamping: max(task.spec.resources?.secretsMB ?? 0, 1)) << 20)
    return true
  }

  /// - Returns: whether there is a new, empty one.
  private func link(_ task: HookTask, _ context: isolated any HookContext) async throws(SystemError) -> Bool {
    guard context.writesSecrets(of: task) else { return false }
    let linked = LinkedSecrets(directories: context.directory.task(task.name))
    let found = try await BlockingPool.node.run { () throws(SystemError) in try linked.ensure() }
    mount = found?.secrets
    return found?.isNew ?? false
  }
}

extension HookTask {
  /// Whether its driver can attach a file system that is mounted nowhere on the host.
  fileprivate var mountsSecrets: Bool { isIsolated && !driver.capabilities.isExternal }
}

extension HookContext {
  /// Whether the client may write something into a task's `secrets/`.
  fileprivate func writesSecrets(of task: HookTask) -> Bool {
    let spec: JobTask = task.spec
    if spec.vault != nil || !spec.secrets.isEmpty || spec.identity?.file == true || spec.identities?.isEmpty == false {
      return true
    }

    let destinations: [String?] = spec.templates.map(\.destPath) + spec.artifacts.map(\.relativeDest)
    return destinations.contains { place(of: $0 ?? "", in: task)?.isWithin(.secrets) == true }
  }
}
