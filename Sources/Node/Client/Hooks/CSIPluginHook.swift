internal import Codec
internal import Drivers
internal import Linux
internal import Log
internal import Model

/// Gives a task with a `csi_plugin` block its socket directory and its shared mount, and has it probed while it runs.
final class CSIPluginHook: TaskHook {
  static let name: String = "csi-plugin"

  /// Where the plugin is to listen, as it sees the path.
  private var endpoint: String?

  private func plugin(
    of task: HookTask, in runner: isolated AllocationRunner
  ) -> (config: TaskCSIPluginConfig, manager: CSIManager, sockets: String)? {
    guard let config = task.spec.csiPluginConfig, let manager = runner.context.csi else { return nil }
    return (config, manager, manager.directory.sockets(allocation: runner.id, task: task.name))
  }

  func prerun(_ task: HookTask, in runner: isolated AllocationRunner) async throws(HookFailure) {
    try await add(task, isRunning: false, in: runner)
  }

  func restore(_ task: HookTask, pid: Int, in runner: isolated AllocationRunner) async {
    do throws(HookFailure) { try await add(task, isRunning: true, in: runner) } catch {
      runner.report(error.event, of: task.name)
    }
  }

  private func add(_ task: HookTask, isRunning: Bool, in runner: isolated AllocationRunner) async throws(HookFailure) {
    guard let (config, manager, sockets) = plugin(of: task, in: runner) else { return }
    endpoint = "unix://\(task.isIsolated ? config.mountDir : sockets)/\(CSIPluginTask.socketName)"
    do throws(SystemError) {
      try await manager.addPlugin(
        config, sockets: sockets, allocation: runner.id, isIsolated: task.isIsolated, isRunning: isRunning)
    } catch {
      throw .setup("prepare the directories of CSI plugin \"\(config.id)\": \(error)", isTemporary: true)
    }
  }

  /// The job's own variables override it.
  func apply(to input: inout TaskEnvironmentInput) { if let endpoint { input.base["CSI_ENDPOINT"] = endpoint } }

  func apply(to start: inout TaskStart, _ task: HookTask, in runner: isolated AllocationRunner) throws(ClientError) {
    guard task.isIsolated, let (config, manager, sockets) = plugin(of: task, in: runner) else { return }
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

  func poststart(_ task: HookTask, isRecovered: Bool, in runner: isolated AllocationRunner) {
    guard let (config, manager, sockets) = plugin(of: task, in: runner) else { return }
    let name: String = task.name
    Task {
      await manager.watchPlugin(sockets: sockets) { [weak runner] in await runner?.note($0, of: config, task: name) }
    }
  }

  func exited(_ task: HookTask, in runner: isolated AllocationRunner) async throws(HookFailure) {
    guard let (config, manager, sockets) = plugin(of: task, in: runner) else { return }
    do throws(SystemError) { try await manager.removePlugin(sockets: sockets) } catch {
      throw HookFailure("remove the directories of CSI plugin \"\(config.id)\": \(error)")
    }
  }
}

extension AllocationRunner {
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
        .task(task, .unhealthy(reason: "CSI plugin did not become healthy in \(config.healthTimeout): \(problem)")))
    }
  }
}
