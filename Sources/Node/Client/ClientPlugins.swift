internal import Codec
internal import Devices
internal import Drivers
internal import Linux
internal import Log
internal import Model
internal import Plugins

/// The client's side of the plugins that speak Nomad's protocol.
extension Client {
  static func makePluginManager(
    _ configuration: ClientConfiguration, link: SupervisorLink, devices: DeviceManager, log: Logger
  ) -> PluginManager {
    let settings = PluginSettings(
      stateDirectory: configuration.stateDirectory + "/plugins", supervisorPath: configuration.supervisorPath,
      cgroup: configuration.supervisorCgroup + "/supervisor",
      memoryDirectory: { try HostMemory("plugins", permissions: 0o700).path(creating: true) },
      environment: { RunnerContext.hostEnvironment(denied: nil) },
      processor: {
        let processor = NodeFingerprint(configuration: configuration).processor
        return (processor.logicalCores, processor.frequencyMHz)
      })
    return PluginManager(settings, link: link, devices: devices, log: log.named("plugins"))
  }

  /// Starts the programs of `plugin_dir`, whichever protocol they speak, or reattaches to them.
  func startPlugins() async {
    await plugins.start(
      onChange: { [weak self] in await self?.pluginsChanged() },
      onEvent: { [weak self] allocation, task, message in
        await self?.runners[allocation]?.reportDriverMessage(message, of: task)
      })
    await devices.start { [weak self] in await self?.lookAgain() }
    await plugins.waitForFirstAttempts()
    await pluginsChanged()
  }

  /// An external driver takes the place of a built-in one of its name.
  func pluginsChanged() async {
    for driver in await plugins.drivers { drivers[driver.name] = driver }
    context?.drivers = drivers
    await lookAgain()
  }
}

extension AllocationRunner {
  fileprivate func reportDriverMessage(_ message: String, of name: String) {
    guard machine.members[name] != nil, !isDestroyed else { return }
    report(.driverMessage(redacted(message, of: name), at: Moment.now.wall), of: name)
  }

  func details(of task: JobTask) -> TaskDetails {
    var details = TaskDetails()
    details.job = (plan.job.id, plan.job.name ?? "", plan.job.parentID ?? "", plan.job.namespace ?? "")
    details.group = plan.group.name
    details.node = (context.nodeValues["node.unique.id"] ?? "", context.nodeValues["node.unique.name"] ?? "")
    details.ports = plan.ports(visibleTo: task).map {
      TaskDetails.Port(label: $0.label, hostIP: $0.hostIP, number: $0.hostPort, to: $0.to)
    }
    details.address = hook(NetworkHook.self)?.network?.status.address ?? ""
    details.killTimeout = min(task.killTimeout ?? .seconds(5), context.configuration.maxKillTimeout).count
    details.namesKillSignal = !task.killSignal.isEmpty
    return details
  }
}
