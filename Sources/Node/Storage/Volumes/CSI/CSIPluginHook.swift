internal import Codec
package import Drivers
internal import Lifecycle
internal import Linux
internal import Model
package import Workload

/// Gives a task with a `csi_plugin` block its socket directory and its shared mount, and has it probed while it runs.
package final class CSIPluginHook: TaskHook {
  package static let name: String = "csi-plugin"

  private let manager: CSIManager
  /// Where the plugin is to listen, as it sees the path.
  private var endpoint: String?

  package init(_ manager: CSIManager) { self.manager = manager }

  private func plugin(
    of task: HookTask, in context: isolated any HookContext
  ) -> (config: TaskCSIPluginConfig, sockets: String)? {
    guard let config = task.spec.csiPluginConfig else { return nil }
    return (config, manager.directory.sockets(allocation: context.id, task: task.name))
  }

  package func prerun(_ task: HookTask, in context: isolated any HookContext) async throws(HookFailure) {
    try await add(task, isRunning: false, in: context)
  }

  package func restore(_ task: HookTask, pid: Int, in context: isolated any HookContext) async {
    do throws(HookFailure) { try await add(task, isRunning: true, in: context) } catch {
      context.report(error.event, of: task.name)
    }
  }

  private func add(_ task: HookTask, isRunning: Bool, in context: isolated any HookContext) async throws(HookFailure) {
    guard let (config, sockets) = plugin(of: task, in: context) else { return }
    endpoint = "unix://\(task.isIsolated ? config.mountDir : sockets)/\(CSIPluginTask.socketName)"
    do throws(SystemError) {
      try await manager.addPlugin(
        config, sockets: sockets, allocation: context.id, isIsolated: task.isIsolated, isRunning: isRunning)
    } catch {
      throw .setup("prepare the directories of CSI plugin \"\(config.id)\": \(error)", isTemporary: true)
    }
  }

  /// The job's own variables override it.
  package func apply(to input: inout TaskEnvironmentInput) { if let endpoint { input.base["CSI_ENDPOINT"] = endpoint } }

  package func apply(to start: inout TaskStart, _ task: HookTask, in context: isolated any HookContext)
    throws(ClientError)
  {
    guard task.isIsolated, let (config, sockets) = plugin(of: task, in: context) else { return }
    start.volumes.append(TaskVolume(source: sockets, target: config.mountDir, isReadOnly: false))
    guard config.isNode else { return }
    start.volumes.append(
      TaskVolume(
        source: manager.directory.base(of: config.id), target: config.baseInTask, isReadOnly: false,
        propagation: .shared))
    guard ContainerOptions.drivers.contains(task.spec.driver), task.spec.config["privileged"] == .bool(true) else {
      return
    }
    // A disk that is attached later appears only in the host's /dev.
    var devices = TaskVolume(source: "/dev", target: "/dev", isReadOnly: false, ids: .host)
    devices.allowsDevices = true
    start.volumes.append(devices)
  }

  package func poststart(_ task: HookTask, isRecovered: Bool, in context: isolated any HookContext) {
    guard let (config, sockets) = plugin(of: task, in: context) else { return }
    let name: String = task.name
    Task { [manager] in
      await manager.watchPlugin(sockets: sockets) { [weak context] in await context?.note($0, of: config, task: name) }
    }
  }

  package func exited(_ task: HookTask, in context: isolated any HookContext) async throws(HookFailure) {
    guard let (config, sockets) = plugin(of: task, in: context) else { return }
    do throws(SystemError) { try await manager.removePlugin(sockets: sockets) } catch {
      throw HookFailure("remove the directories of CSI plugin \"\(config.id)\": \(error)")
    }
  }
}

extension HookContext {
  fileprivate func note(_ event: CSIManager.PluginEvent, of config: TaskCSIPluginConfig, task: String) {
    func report(_ type: String, _ text: String) {
      let time: Int64 = Moment.now.wall.nanoseconds
      self.report(
        TaskEvent(TaskEventType(rawValue: type), time: time, message: text, details: ["message": text]), of: task)
    }
    switch event {
    case .healthy: report("Plugin became healthy", "plugin: \(config.id)")
    case .unhealthy(let problem): report("Plugin became unhealthy", "Error: \(problem)")
    case .timedOut(let problem):
      handle(
        .task(
          task,
          .unhealthy(reason: StatusText.pluginPrefix + "did not become healthy in \(config.healthTimeout): \(problem)"))
      )
    }
  }
}
