internal import Codec
internal import Devices
internal import Drivers
public import Images
internal import Isolation
internal import Linux
public import Log
public import Model
internal import Plugins
public import Storage
internal import Supervisor
internal import Telemetry
public import Transport

/// A node's client agent: makes the node known to the servers and runs the allocations that they place on it.
///
/// Ending the client, by `stop` or by SIGKILL, ends no task: the next one on the same data directory takes them back.
public actor Client {
  let configuration: ClientConfiguration
  /// `configuration` with the metadata, host volumes and host networks of the latest reload.
  private var reloaded: ClientConfiguration
  private let endpoint: RPCEndpoint
  let store: ClientStore
  let log: Logger
  let work = BlockingWork()
  let updates = UpdateQueue()
  /// The node's container images.
  public nonisolated let images: ImageStore
  private let link: SupervisorLink
  let supervisorTasks: SupervisorTasks
  var drivers: [String: any TaskDriver] = [:]
  var identity = NodeIdentity(id: .none, secretID: .none)
  private var metadata: NodeMetadataStore?
  var registeredNode = Node()
  var runners: [Identifier: AllocationRunner] = [:]
  var context: RunnerContext?
  /// Makes the hooks of each allocation and task.
  private let hookOrder: HookOrder
  let hostVolumes: DynamicHostVolumes
  let devices: DeviceManager
  let plugins: PluginManager
  let networks: ClientNetworks
  private let vaults: VaultClusters
  var servers: ServerLink?
  private var consul: NodeConsul?
  private let cloud: CloudPlatform = CloudPlatform()
  private var consulChores: [Task<Void, Never>] = []
  var hostStatistics = HostStatistics()
  var hostMeasurement: HostMeasurement = HostMeasurement()
  /// Keeps the log sinks' series in the metrics.
  var logSinkMetrics: MetricCollection?
  private var chores: [Task<Void, Never>] = []
  /// Tasks that the supervisor has and no allocation known here explains: tasks of allocations that the servers may
  /// still send. What is left after the first complete list is ended.
  var unexplained: [Identifier: [TaskStatus]] = [:]
  /// The client is ending: no new runner may start tasks, which nobody would stop or watch.
  var isStopping: Bool = false
  var destroying: Set<Identifier> = []
  /// Allocations that the servers think to have ended, and that have not.
  var givenUp: [Identifier: AllocationRunner] = [:]
  /// Tasks that nothing explained, being ended, by number.
  var endingOrphans: [Int: Task<Void, Never>] = [:]
  var orphanCount = 0
  var coreMHz = 0
  /// Since when no server was reached, and what watches over it; nil while one is.
  var silence: (since: Moment, watch: Task<Void, Never>)?

  /// A client that has not begun.
  /// - Parameters:
  ///   - endpoint: the agent's RPC endpoint; the client connects to servers through it, and servers call back over the
  ///     same connection.
  ///   - store: the client's database under its state directory.
  public init(configuration: ClientConfiguration, endpoint: RPCEndpoint, store: ClientStore, log: Logger) {
    self.init(configuration: configuration, endpoint: endpoint, store: store, log: log, hooks: HookOrder())
  }

  /// The same with other hooks.
  init(configuration: ClientConfiguration, endpoint: RPCEndpoint, store: ClientStore, log: Logger, hooks: HookOrder) {
    hookOrder = hooks
    self.configuration = configuration
    reloaded = configuration
    self.endpoint = endpoint
    self.store = store
    self.log = log.named("client")
    images = ImageStore(
      directory: configuration.stateDirectory + "/images", settings: DriverSettings.images(configuration))
    hostVolumes = DynamicHostVolumes(configuration, store: store, log: self.log)
    devices = NodeDevices.makeManager(configuration, log: log)
    vaults = VaultClusters(configuration.vaults)
    networks = ClientNetworks(configuration, log: log.named("client"))
    let directory =
      configuration.supervisorDirectory.isEmpty
      ? configuration.stateDirectory + "/supervisor" : configuration.supervisorDirectory
    link = SupervisorLink(
      launcher: SupervisorLauncher(
        executable: configuration.supervisorPath, runtimeDirectory: directory,
        cgroup: configuration.supervisorCgroup, logFile: configuration.stateDirectory + "/supervisor.log"))
    plugins = Self.makePluginManager(configuration, link: link, devices: devices, log: log)
    supervisorTasks = SupervisorTasks(link: link, log: self.log) { [plugins] in await plugins.endOrphan($0) }
  }

  // MARK: - Life

  /// Looks at the host, takes back what an earlier agent ran, and begins to talk to the servers. Returns when tasks are
  /// back in hand, before a server was reached.
  /// - Throws: `.system` when the data directory or the database cannot be used.
  public func start() async throws(ClientError) {
    try await ensureDirectories()
    networks.beginProbe()
    identity = try await loadIdentity()
    metadata = try await NodeMetadataStore(fixed: configuration.meta, store: store)
    let configuration = configuration
    drivers = makeDrivers(await work.run { () throws(Never) in HostIsolation(configuration) })
    try await hostVolumes.start()
    await startPlugins()
    let consul = try await NodeConsul(configuration, node: identity.id, store: store, log: log)
    self.consul = consul
    try await cloud.start(configuration, work: work, log: log)
    let fingerprint = await fingerprint()
    coreMHz = fingerprint.processor.frequencyMHz
    let node = await makeNode(fingerprint)
    registeredNode = node
    var context = RunnerContext(
      configuration: configuration, nodeValues: NodeValues.all(of: node, region: configuration.region),
      datacenter: node.datacenter, drivers: drivers, store: store, work: work, updates: updates, log: log,
      hostEnvironment: RunnerContext.hostEnvironment(denied: configuration.options["env.denylist"]),
      identifiers: try UserIDRanges(configuration.options["userns.pool"]),
      cores: await SharedCores(
        below: configuration.supervisorCgroup + "/task", reserved: configuration.reserved.cores, work: work, log: log),
      devices: devices, networks: networks)
    let secretID = identity.secretID
    let servers = ServerLink(
      endpoint: endpoint, servers: configuration.servers,
      client: ServerLink.Client(
        node: { [weak self] in await self?.node ?? Node() }, secretID: secretID,
        received: { [weak self] message in await self?.received(message) }, updates: updates,
        hasAllocations: { [weak self] in await self?.runners.isEmpty == false },
        isReached: { [weak self] reached in await self?.serversAreReached(reached) },
        introductionToken: { [token = IntroductionToken(configuration), work, log] in await token.read(work, log: log) }
      ),
      log: log.named("rpc"))
    self.servers = servers
    context.catalog = TemplateCatalog(servers: servers, node: node.id, secretID: secretID)
    context.builtInCatalog = try startCatalog(servers)
    context.builtInMesh = context.builtInCatalog?.makeMesh()
    context.transfer = AllocationDataTransfer(servers: servers, node: node.id, secretID: secretID, work: work)
    context.vaults = vaults
    context.credentials = NodeCredentials(servers: servers, node: node.id, secretID: secretID)
    context.runs = RunReporter(servers: servers, node: node.id, secretID: secretID, log: log)
    context.hookOrder = hookOrder
    context.logForwarder = await makeLogForwarder()
    context.consul = consul.clusters
    context.hostVolumes = hostVolumes
    context.csi = try await makeCSIManager(servers: servers)
    self.context = context
    try await restore(context)
    try await startLogForwarder()
    await context.csi?.release { [known = Set(runners.keys)] in !known.contains($0) }
    await noteDevices()
    // What a plugin has said since the node was described has found nobody to tell.
    if await !plugins.isEmpty { await pluginsChanged() }
    // Until the first answer nobody knows how long the servers have waited.
    serversAreReached(false)
    await servers.start()
    chores = [
      Task { [weak self] in await self?.keepReconcilingNetworks() },
      Task { [weak self, vaults, log] in await vaults.watch(log: log) { [weak self] in await self?.lookAgain() } },
      Task { [weak self] in
        while let interval = self?.configuration.garbageCollection.interval {
          do { try await Task.sleep(for: .nanoseconds(interval.count)) } catch { return }
          await self?.collectByThresholds()
        }
      },
      Task { [weak self] in
        while let interval = await self?.collectImages() {
          do { try await Task.sleep(for: interval) } catch { return }
        }
      },
      Task { [weak self] in
        while let interval = self?.fingerprintInterval {
          do { try await Task.sleep(for: interval) } catch { return }
          self?.networks.beginProbe()
          await self?.cloud.refresh()
          await self?.devices.refresh()
          await self?.hostVolumes.refresh()
          await self?.lookAgain()
          await self?.context?.csi?.releaseUnknownClaims()
        }
      },
    ]
    consulChores = consul.start(servers: servers, region: configuration.region) { [weak self] in await self?.lookAgain()
    }
    log.info(
      "client started", (key: "node_id", value: node.id.description), (key: "name", value: node.name),
      (key: "allocations", value: String(runners.count)))
  }

  /// How often the host is looked at for changes: drivers that got well or ill, addresses, memory.
  private nonisolated var fingerprintInterval: Duration { .seconds(60) }

  func fingerprint() async -> NodeFingerprint {
    let configuration = configuration
    return await work.run { () throws(Never) in NodeFingerprint(configuration: configuration) }
  }

  private func makeNode(_ fingerprint: NodeFingerprint) async -> Node {
    var node = Node()
    node.id = identity.id
    node.secretID = identity.secretID
    node.status = .ready
    fingerprint.apply(to: &node, configuration: reloaded)
    await cloud.describe(&node)
    await addDrivers(to: &node)
    node.attributes[WorkloadIdentity.nodeAttribute] = "true"
    node.attributes.merge(vaults.attributes) { _, new in new }
    node.nodeResources?.devices = await devices.groups
    await networks.describe(&node)
    describeCatalog(&node)
    node.attributes.merge(consul?.attributes ?? [:]) { _, new in new }
    await hostVolumes.describe(&node)
    node.attributes[TaskCSIPluginConfig.nodeAttribute] = "true"
    node.setCSIPlugins(await context?.csi?.fingerprint)
    node.meta = metadata?.merged ?? configuration.meta
    return node
  }

  /// Registers again when something that placements depend on has changed. Free disk space moves all the time and alone
  /// is no reason.
  func lookAgain() async {
    // Before the node is registered for the first time there is nothing to correct.
    guard context != nil else { return }
    await noteDevices()
    let node = await makeNode(await fingerprint())
    guard NodeFingerprint.differ(node, registeredNode) else { return }
    log.info("this node has changed, registering again")
    registeredNode = node
    context?.nodeValues = NodeValues.all(of: node, region: configuration.region)
    await servers?.registerAgain()
  }

  /// Replaces the configured metadata, host volumes and host networks, reads the CNI configurations again, and tells the servers
  /// what has changed. Allocations that are here keep the volumes and networks that they began with.
  public func reload(meta: [String: String], hostVolumes: [String: HostVolumeInfo], hostNetworks: [HostNetworkInfo])
    async
  {
    reloaded.meta = meta
    reloaded.hostVolumes = hostVolumes
    reloaded.hostNetworks = hostNetworks
    metadata?.fixed = meta
    context?.configuration = reloaded
    networks.beginProbe()
    await self.hostVolumes.refresh()
    await lookAgain()
  }

  /// Who runs with a device that is in trouble hears of it.
  private func noteDevices() async {
    let groups = await devices.groups
    for runner in runners.values { await runner.devicesChanged(groups) }
  }

  /// Ends the client.
  /// - Parameter endingTasks: end all tasks first and delete what they left (a development agent); else they run on.
  public func stop(endingTasks: Bool = false) async {
    // Tasks that end here are still to be taken out of Consul.
    defer { for chore in consulChores { chore.cancel() } }
    isStopping = true
    for chore in chores { chore.cancel() }
    silence?.watch.cancel()
    if endingTasks {
      await releaseCSIVolumes()
      for runner in runners.values { await runner.stop() }
      context?.initialSync.speak()
      // The servers hear of the ends as long as the connection stands.
      await withTaskGroup(of: Void.self) { group in
        for runner in runners.values { group.addTask { await runner.destroy() } }
      }
      runners = [:]
      await networks.waitForCleanup()
    }
    for runner in runners.values { await runner.detach() }
    context?.initialSync.speak()
    stopCatalog()
    await devices.stop()
    await plugins.stop()
    await stopLogForwarder()
    await context?.runs?.close()
    await context?.csi?.stop()
    await servers?.close()
    if endingTasks, let supervisor = try? await link.connection() {
      // Nothing runs under it any more; one that cannot be asked has ended already.
      try? await supervisor.shutdown()
      await removeCgroups()
    }
    await link.close()
  }

  /// The supervisor leaves its own group a moment after it has answered; groups that stay are empty and in nobody's way.
  private func removeCgroups() async {
    let name = configuration.supervisorCgroup
    let deadline = ContinuousClock.now + .seconds(10)
    while ContinuousClock.now < deadline {
      do {
        let cgroups = try CgroupLayout.ofThisHost().driver
        for group in ["\(name)/task", "\(name)/supervisor", name] { try cgroups.remove(group) }
        for hierarchy in try TrackingHierarchy.all() where !CgroupPath.isScope(name) {
          for group in ["\(name)/supervisor", name] { try Files.removeDirectory("\(hierarchy.mount)/\(group)") }
        }
        return
      } catch {
        do { try await Task.sleep(for: .milliseconds(5)) } catch { return }
      }
    }
    log.debug("the agent's control groups are still in use, ignoring", (key: "cgroup", value: name))
  }

  private func ensureDirectories() async throws(ClientError) {
    let configuration = configuration
    do throws(SystemError) {
      try await work.run { () throws(SystemError) in
        try Files.makeDirectories(configuration.stateDirectory, permissions: 0o700)
        try Files.makeDirectories(configuration.allocationDirectory, permissions: 0o711)
        for path in [configuration.stateDirectory, configuration.allocationDirectory] {
          _ = try FileDescriptor.open(
            path, [.readOnly, .directory], advice: "it must be a directory of this agent's own")
        }
        try CgroupParent.remember(configuration.supervisorCgroup, in: configuration.stateDirectory)
      }
    } catch {
      throw ClientError(.system, "prepare the client's directories: \(error)")
    }
  }

  private func loadIdentity() async throws(ClientError) -> NodeIdentity {
    do {
      return try await NodeIdentity.loadOrMake(store)
    } catch {
      throw ClientError(.system, "read this node's identity: \(error)")
    }
  }

  // MARK: - Metadata

  /// The node's metadata and where it comes from.
  public var nodeMetadata: NodeMetadata {
    var result = NodeMetadata()
    result.meta = registeredNode.meta
    result.dynamic = metadata?.dynamic ?? [:]
    result.fixed = reloaded.meta
    return result
  }

  /// Sets and takes away metadata of the node; it is on disk and known to the servers' next evaluation when this returns.
  /// - Throws: `.invalid` for a key that no constraint could name.
  public func changeMetadata(_ changes: [String: String?]) async throws(ClientError) -> NodeMetadata {
    guard let written = metadata else { throw ClientError(.conflict, "the client has not started yet") }
    try await written.write(changes)
    metadata?.apply(changes)
    registeredNode.meta = metadata?.merged ?? configuration.meta
    context?.nodeValues = NodeValues.all(of: registeredNode, region: configuration.region)
    await servers?.registerAgain()
    return nodeMetadata
  }

  // MARK: - Drivers

  private func makeDrivers(_ host: HostIsolation) -> [String: any TaskDriver] {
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
      settings.userNamespaceProblem = host.userNamespaceProblem
      settings.node = (configuration.nodeName, identity.id.description)
      return ContainerDriver(link: link, settings: settings, images: images)
    }
    return Dictionary(uniqueKeysWithValues: (all + containers).map { ($0.name, $0) })
  }

  private func addDrivers(to node: inout Node) async {
    // The others are there for tasks of theirs that an earlier agent began.
    for (name, driver) in drivers where configuration.offersDriver(name) {
      let found = await driver.fingerprint()
      var info = DriverInfo()
      info.detected = found.detected
      info.healthy = found.healthy
      info.healthDescription = found.description
      info.attributes = found.attributes
      info.updateTime = Moment.now.wall
      node.drivers[name] = info
      guard found.detected, found.healthy else {
        if found.detected {
          log.error("a driver is not healthy", (key: "driver", value: name), (key: "reason", value: found.description))
        }
        continue
      }
      node.attributes.merge(found.attributes) { _, new in new }
    }
    // The supervisor, which runs by now, has made it.
    let group = configuration.supervisorCgroup + "/task"
    let limits = await work.run { () throws(Never) in CgroupFeatures.attributes(below: group) }
    node.attributes.merge(limits) { _, new in new }
  }
}
