internal import Async
package import ClientConfig
package import Codec
package import Devices
package import Drivers
internal import Fingerprint
package import Images
internal import Isolation
internal import Lifecycle
internal import Linux
package import Log
package import Model
internal import Supervisor
internal import Workload

/// The drivers of a node, built in and external, with what they stand on: the supervisor, images and device plugins.
package actor DriverManager {
  package typealias Table = [String: any TaskDriver]

  package nonisolated let images: ImageStore
  package nonisolated let devices: DeviceManager
  package nonisolated let tasks: SupervisorTasks
  /// By name. An external driver takes the place of a built-in one of its name.
  package private(set) var all: Table = [:]
  private let configuration: ClientConfiguration
  private let link: SupervisorLink
  private let plugins: PluginManager
  /// Nil if the node offers none.
  private let rdma: RDMADevices?
  private let log: Logger
  private let sharedFiles: SharedRunFiles = .init()
  private var fingerprints: [String: DriverFingerprint] = [:]
  /// The limits that this host's cgroups offer, as the last probe found them.
  private var cgroupAttributes: [String: String] = [:]
  /// What the built-in drivers were made with.
  private var basis: (host: HostIsolation, node: Identifier)?

  package init(_ configuration: ClientConfiguration, log: Logger) {
    (self.configuration, self.log) = (configuration, log.named("client"))
    images = ImageStore(
      directory: configuration.imageDirectory, settings: DriverSettings.images(configuration))
    devices = NodeDevices.makeManager(configuration, log: log)
    rdma = Self.makeRDMADevices(configuration, log: log)
    link = SupervisorLink(
      launcher: SupervisorLauncher(
        executable: configuration.supervisorPath, runtimeDirectory: configuration.runtimeDirectory,
        cgroup: configuration.supervisorCgroup, logFile: configuration.stateDirectory + "/supervisor.log"),
      roots: TaskRoots.Settings(
        stateDirectory: configuration.stateDirectory,
        otherDirectories: Self.hiddenDirectories(configuration),
        copiesLargeDirectories: configuration.copiesLargeChroot == true),
      prepare: {
        await Self.closeAgentPorts(configuration, log: log)
        await Self.hideUserData(configuration, log: log)
      })
    plugins = Self.makePluginManager(configuration, link: link, devices: devices, log: log)
    tasks = SupervisorTasks(link: link, log: self.log) { [plugins] in await plugins.endOrphan($0) }
  }

  /// Makes the built-in drivers, and starts the programs of `plugin_dir` or reattaches to them.
  /// - Parameters:
  ///   - changed: called when `all` or `describe` may have something new to say.
  ///   - event: gets the allocation, the task and the text of what an external driver reports.
  package func start(
    node: Identifier, changed: @escaping @Sendable () async -> Void,
    event: @escaping @Sendable (Identifier, String, String) async -> Void
  ) async {
    if !configuration.privatePaths.isEmpty { Task { await keepPrivatePathsCovered() } }
    Task { await keepAssembledDirectoriesCurrent() }
    await renewDrivers(node: node)
    await devices.handOver(known: [RDMADevices.name]) { _, _ in }
    await plugins.start(
      onChange: { [weak self] in
        await self?.addExternalDrivers()
        await changed()
      }, onEvent: event)
    await devices.start(node: node.description, onChange: changed)
    await plugins.waitForFirstAttempts()
    await rdma?.report(to: devices)
    await addExternalDrivers()
  }

  package var hasPlugins: Bool { get async { await !plugins.isEmpty } }

  /// The statistics of all devices, as the API shows them.
  package var deviceStatistics: [JSONValue] { get async { await devices.statistics().map(NodeDevices.json) } }

  /// Looks again at what the drivers and devices depend on.
  package func refresh() async {
    if let basis { await renewDrivers(node: basis.node) }
    await devices.refresh()
    await rdma?.report(to: devices)
  }

  /// Sets who is told when a task survives the loss of a process for want of memory, and how many it has lost.
  package func onLostProcess(
    _ handler: @escaping @Sendable (_ allocation: Identifier, _ attempt: String, UInt64) async -> Void
  ) async {
    await link.onLostProcess { id, count in
      if let attempt = AttemptID(id) { await handler(attempt.allocation, id, count) }
    }
  }

  /// Makes the built-in drivers, unless the host is as it was when they were made.
  private func renewDrivers(node: Identifier) async {
    let host: HostIsolation = await BlockingPool.node.run { [configuration, earlier = basis?.host] in
      HostIsolation(configuration, after: earlier)
    }
    if host == basis?.host { return }
    basis = (host, node)
    all.merge(makeDrivers(host, node: node)) { old, new in old.capabilities.isExternal ? old : new }
  }

  /// - Parameter probes: false to describe the drivers by their last answers. Some search the host for their programs.
  package func describe(_ node: inout Node, probes: Bool = true) async {
    // The others are there for tasks of theirs that an earlier agent began.
    for (name, driver) in all where configuration.offersDriver(name) {
      if probes || fingerprints[name] == nil { fingerprints[name] = await driver.fingerprint() }
      guard let found = fingerprints[name] else { continue }
      var info = DriverInfo()
      info.detected = found.detected
      info.healthy = found.healthy
      info.healthDescription = found.description
      info.attributes = found.attributes
      info.updateTime = Moment.now.wall
      node.drivers[name] = info
      guard found.detected, found.healthy else {
        if found.detected {
          log.error("a driver is not healthy", ["driver": name, "reason": found.description])
        }
        continue
      }
      node.attributes.merge(found.attributes) { _, new in new }
    }
    node.nodeResources?.devices = await devices.groups
    // The supervisor, which runs by now, has made it.
    let group = configuration.supervisorCgroup + "/task"
    if probes { cgroupAttributes = await BlockingPool.node.run { CgroupFeatures.attributes(below: group) } }
    node.attributes.merge(cgroupAttributes) { _, new in new }
  }

  package func stopPlugins() async {
    await devices.stop()
    await plugins.stop()
  }

  /// - Parameter endingSupervisor: nothing runs under it any more.
  package func close(endingSupervisor: Bool) async {
    // One that cannot be asked has ended already.
    if endingSupervisor, let supervisor = try? await link.connection() {
      try? await supervisor.shutdown()
      await removeCgroups()
      await BlockingPool.node.run { [self] in sharedFiles.removeNew(runtimeDirectory: configuration.runtimeDirectory) }
    }
    await link.close()
  }

  private func addExternalDrivers() async { for driver in await plugins.drivers { all[driver.name] = driver } }

  private func makeDrivers(_ host: HostIsolation, node: Identifier) -> Table {
    let exec = ExecDriver(link: link, settings: DriverSettings.exec(configuration, host))
    let java = DriverSettings.java(configuration, host)
    let all: [any TaskDriver] = [
      exec, JavaDriver(link: link, settings: java.settings, homes: java.homes),
      QemuDriver(
        link: link, settings: DriverSettings.qemu(configuration, host),
        allocationDirectory: configuration.allocationDirectory),
      RawExecDriver(link: link, settings: DriverSettings.rawExec(configuration)),
      DriverSettings.connect(configuration, host, link: link),
    ]
    let containers: [any TaskDriver] = ContainerOptions.drivers.map { name in
      var settings: ContainerSettings = DriverSettings.container(name, configuration)
      settings.userNamespaceProblem = host.containerIDsProblem
      settings.host = host.containerNode
      settings.node = (configuration.nodeName, node.description)
      return ContainerDriver(link: link, settings: settings, images: images)
    }
    return Dictionary(uniqueKeysWithValues: (all + containers).map { ($0.name, $0) })
  }

  /// The directories that the agent fills, besides the client's state. The rest of the data directory stays visible, because an
  /// operator may keep files for tasks there.
  private static func hiddenDirectories(_ configuration: ClientConfiguration) -> [String] {
    var hidden = [configuration.allocationDirectory, configuration.runtimeDirectory, StoredSnapshot.hostWideStore]

    // Without a directory of their own, the volumes are in the client's state.
    let volumes = configuration.dynamicHostVolumes.directory
    if !volumes.isEmpty { hidden.append(volumes) }

    if let data = configuration.dataDirectory { hidden += ["\(data)/audit", "\(data)/server"] }
    return hidden + configuration.privatePaths
  }

  private func keepPrivatePathsCovered() async {
    let shown = configuration.chrootEnvironment.map { Array($0.keys) } ?? ChrootEntry.defaults.map(\.source)
    do { try await link.keepCovers(below: shown) { [log] in log.error($0) } } catch {
      log.error(
        "failed to watch the agent's configuration: running tasks can read what replaces it until the agent restarts",
        ["error": "\(error)"])
    }
  }

  private func keepAssembledDirectoriesCurrent() async {
    do { try await link.keepAssemblies { [log] in log.warn($0) } } catch {
      log.error(
        "failed to watch the host's directories: running tasks may miss new files until the agent restarts",
        ["error": "\(error)"])
    }
  }

  private static func closeAgentPorts(_ configuration: ClientConfiguration, log: Logger) async {
    let ports = configuration.networks.agentPorts.map { UInt16(clamping: $0) }
    if ports.isEmpty { return }

    do {
      try await BlockingPool.shared.run { try AgentPorts.close(ports, below: configuration.supervisorCgroup) }
    } catch {
      log.warn("a task on the host's network could take this agent's ports while it restarts", ["error": "\(error)"])
    }
  }

  private static func hideUserData(_ configuration: ClientConfiguration, log: Logger) async {
    guard await BlockingPool.shared.run({ CloudMetadata.isSecret }) else { return }
    do {
      try await BlockingPool.shared.run { try CloudMetadata.close(below: configuration.supervisorCgroup) }
      log.info("tasks cannot reach the cloud's metadata service, because the user data has a join token")
    } catch {
      log.warn("SECURITY: tasks can read the join token in this machine's user data", ["error": "\(error)"])
    }
  }

  private static func makeRDMADevices(_ configuration: ClientConfiguration, log: Logger) -> RDMADevices? {
    do {
      let config: JSONObject = configuration.plugins[RDMADevices.name] ?? JSONObject()
      return try RDMADevices.isEnabled(by: config) ? RDMADevices() : nil
    } catch {
      log.named("devices").error("no RDMA device is offered", ["error": error.message])
      return nil
    }
  }

  private static func makePluginManager(
    _ configuration: ClientConfiguration, link: SupervisorLink, devices: DeviceManager, log: Logger
  ) -> PluginManager {
    let settings = PluginSettings(
      stateDirectory: configuration.stateDirectory + "/plugins", supervisorPath: configuration.supervisorPath,
      cgroup: configuration.supervisorCgroup + "/supervisor",
      memoryDirectory: { try $0.map(HostMemory.plugins.path(holding:)) ?? HostMemory.plugins.path() },
      environment: { HostVariables.ofAgent(denied: nil) },
      processor: {
        let processor = NodeFingerprint(configuration: configuration).processor
        return (processor.logicalCores, processor.frequencyMHz)
      })
    return PluginManager(settings, link: link, devices: devices, log: log.named("plugins"))
  }

  /// The supervisor leaves its own group a moment after it has answered; groups that stay are empty and in nobody's way.
  private func removeCgroups() async {
    let name: String = configuration.supervisorCgroup
    func remove() throws {
      let cgroups: any CgroupDriver = try CgroupLayout.ofThisHost().driver
      for group in ["\(name)/task", "\(name)/supervisor", name] { try cgroups.remove(group) }
      for hierarchy in try TrackingHierarchy.all() where !CgroupPath.isScope(name) {
        for group in ["\(name)/supervisor", name] { try Files.removeDirectory("\(hierarchy.mount)/\(group)") }
      }
    }
    if await waitUntil(within: .seconds(10), every: .milliseconds(5), { (try? remove()) != nil }) { return }
    log.debug("the agent's control groups are still in use, ignoring", ["cgroup": name])
  }
}
