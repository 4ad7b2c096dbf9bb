internal import Async
public import ClientConfig
public import Codec
internal import DriverManagement
internal import Fingerprint
public import Images
internal import Lifecycle
internal import Linux
public import Log
public import Model
internal import Net
internal import Runner
internal import ServerConnection
internal import Services
public import Storage
internal import Supervisor
public import Transport
public import Workload

/// A node's client agent: makes the node known to the servers and runs the allocations that they place on it.
///
/// Ending the client, by `stop` or by SIGKILL, ends no task: the next one on the same data directory takes them back.
public actor Client {
  let configuration: ClientConfiguration
  /// `configuration` with the metadata, host volumes and host networks of the latest reload.
  private var reloaded: ClientConfiguration
  /// What the agent knows and the client does not.
  private var addedAttributes: [String: String] = [:]
  private let endpoint: RPCEndpoint
  let store: ClientStore
  let log: Logger
  let updates = UpdateQueue()
  let drivers: DriverManager
  /// The node's container images.
  public nonisolated var images: ImageStore { drivers.images }
  /// Replaces the features' hooks.
  private let hooks: HookFactory?
  private let cloud: CloudPlatform = CloudPlatform()
  var identity = NodeIdentity(id: .none, secretID: .none)
  let cluster: ClusterMemory
  private var metadata: NodeMetadataStore?
  var registeredNode = Node()
  private var bootEpoch: UInt32?
  private var lastFingerprint: NodeFingerprint?
  /// By a host volume's path, where its symbolic links lead.
  private var volumeLocations: [String: String] = [:]
  /// As `followAddresses` last saw them.
  private var hostAddresses: Set<IPAddress>?
  var runners: [Identifier: AllocationRunner] = [:]
  let runnerAdded: Signal = Signal()
  var features: NodeFeatures?
  var context: RunnerContext?
  var servers: ServerLink?
  var hostStatistics: HostMeasurement = HostMeasurement()
  var hostMeasurement: HostMeasurement = HostMeasurement()
  let sizes: DirectorySizes = .init()

  private var chores: [Task<Void, Never>] = []
  /// Tasks that the supervisor has and no allocation known here explains: tasks of allocations that the servers may
  /// still send. What is left after the first complete list is ended.
  var unexplained: [Identifier: [TaskStatus]] = [:]
  /// The client is ending: no new runner may start tasks, which nobody would stop or watch.
  var isStopping: Bool = false
  /// Runs `reopen`. It is one of the chores.
  var reopening: Task<Void, Never>?
  var destroying: Set<Identifier> = []
  /// As the servers last said it.
  var restoredAt: UInt64 = 0
  var pendingCollection: Task<Void, Never>?
  /// Allocations that the servers think to have ended, and that have not.
  var givenUp: [Identifier: AllocationRunner] = [:]
  /// Tasks that nothing explained, being ended, by number.
  var endingOrphans: [Int: Task<Void, Never>] = [:]
  var orphanCount = 0
  /// Allocations without a runner, because their record cannot be used.
  var unreadable: Set<Identifier> = []
  /// Allocations that have just come from the servers, and are about to get one.
  var arriving: Set<Identifier> = []
  var sweep: Task<Void, Never>?
  var coreMHz = 0
  /// Since when no server was reached, and what watches over it; nil while one is.
  var silence: (since: Moment, watch: Task<Void, Never>)?

  /// A client that has not begun.
  /// - Parameters:
  ///   - endpoint: the agent's RPC endpoint; the client connects to servers through it, and servers call back over the
  ///     same connection.
  ///   - store: the client's database under its state directory.
  public init(configuration: ClientConfiguration, endpoint: RPCEndpoint, store: ClientStore, log: Logger) {
    self.init(configuration: configuration, endpoint: endpoint, store: store, log: log, hooks: nil)
  }

  /// The same with other hooks.
  init(configuration: ClientConfiguration, endpoint: RPCEndpoint, store: ClientStore, log: Logger, hooks: HookFactory?)
  {
    self.hooks = hooks
    self.configuration = configuration
    reloaded = configuration
    self.endpoint = endpoint
    self.store = store
    self.log = log.named("client")
    cluster = ClusterMemory(stateDirectory: configuration.stateDirectory, log: self.log)
    drivers = DriverManager(configuration, log: log)
  }

  // MARK: - Life

  /// Looks at the host, takes back what an earlier agent ran, and begins to talk to the servers. Returns when tasks are
  /// back in hand, before a server was reached.
  /// - Parameter askingVersion: see `ServerLink.VersionQuery`.
  /// - Throws: `.system` when the data directory or the database cannot be used.
  public func start(
    askingVersion: @escaping @Sendable (RPCConnection, Identifier, Identifier) async throws -> String = { _, _, _ in ""
    }
  ) async throws(ClientError) {
    try await ensureDirectories()
    await Migration.run(configuration, store: store, log: log)
    let access = try await openClusterAccess()
    identity = try await loadIdentity()
    let epoch: UInt32 = await ReportEpoch.next(in: store, log: log)
    updates.begin(epoch: epoch)
    bootEpoch = await ReportEpoch.ofBoot(epoch, in: store, log: log)
    metadata = try await NodeMetadataStore(fixed: configuration.meta, store: store)
    let servers: ServerLink = await makeServerLink(access, askingVersion)
    let changed: @Sendable () async -> Void = { [weak self] in await self?.refreshNode() }
    let features: NodeFeatures = try await NodeFeatures(
      configuration, servers: servers, drivers: drivers, store: store, log: log
    ) { [weak self] in await self?.reportCSIPlugins() ?? true }
    self.features = features
    await drivers.start(node: identity.id, changed: changed) { [weak self] allocation, task, message in
      await self?.runners[allocation]?.reportDriverMessage(message, of: task)
    }
    await drivers.onLostProcess { [weak self] in await self?.runners[$0]?.lostProcess(of: $1, count: $2) }
    try await cloud.start(configuration, log: log)
    let fingerprint = await fingerprint()
    let node = await makeNode(fingerprint)
    registeredNode = node
    var context: RunnerContext = try await RunnerContext(
      configuration, store: store, servers: servers, updates: updates, drivers: drivers,
      logForwarder: features.logForwarder,
      log: log, hooks: hooks ?? { features.hooks($0) })
    (context.nodeValues, context.drivers) = (NodeValues.all(of: node, region: configuration.region), await drivers.all)
    context.mayBeCopy = await LastMachine.differs(from: node, in: store)
    (self.servers, self.context) = (servers, context)
    try await restore(context)
    try await features.start(allocations: Set(runners.keys), changed: changed)
    // What a plugin has said since the node was described has found nobody to tell.
    if await drivers.hasPlugins { await refreshNode() }
    // Until the first answer nobody knows how long the servers have waited.
    serversAreReached(false)
    await servers.start()
    let reopening = Task { await reopen() }
    self.reopening = reopening
    chores = [
      reopening,
      Task { [configuration] in await OldSnapshotStores.remove(stateDirectory: configuration.stateDirectory) },
      chore(after: .zero) { await $0.reconcileNetworks() },
      chore(after: .zero) { await $0.collectImages() },
      chore(after: .zero) {
        await $0.renewHostStatistics()
        return HostMeasurement.standingInterval
      },
      chore(after: .zero) { client in
        await client.context?.initialSync.wait()
        await client.sweepOrphans()
        return .nanoseconds(client.configuration.garbageCollection.interval.count)
      },
      chore(after: .nanoseconds(configuration.garbageCollection.interval.count)) {
        await $0.collectByThresholds()
        return .nanoseconds($0.configuration.garbageCollection.interval.count)
      },
      // The first offer was made before the allocations were restored, and so lacks what they use.
      chore(after: runners.isEmpty ? Self.diskInterval : .zero) {
        await $0.refreshDisk()
        await $0.checkVolumes()
        await $0.followAddresses()
        return Self.diskInterval
      },
      chore(after: Self.fingerprintInterval) {
        await $0.sweepNotes()
        return Self.noteSweepInterval
      },
      chore(after: Self.fingerprintInterval) { client in
        await features.refresh()
        await client.cloud.refresh()
        await client.drivers.refresh()
        await client.refreshNode()
        await features.releaseUnknownClaims()
        return Self.fingerprintInterval
      },
    ]
    log.info(
      "client started", ["node_id": node.id.description, "name": node.name, "allocations": String(runners.count)])
  }

  /// How often the host is looked at for changes: drivers that got well or ill, addresses, memory.
  private static let fingerprintInterval: Duration = .seconds(60)
  private static let diskInterval: Duration = .seconds(10)

  /// Repeats `step`, which says how long to pause or, with nil, that it is done. The task does not keep the client alive.
  func chore(after first: Duration, _ step: @escaping @Sendable (isolated Client) async -> Duration?) -> Task<
    Void, Never
  > {
    Task { [weak self] in
      var pause: Duration? = first
      while let next = pause, await sleep(for: next), let self { pause = await step(self) }
    }
  }

  private func makeServerLink(_ access: ClusterAccess?, _ askVersion: @escaping ServerLink.VersionQuery) async
    -> ServerLink
  {
    var client = ServerLink.Client(
      node: { [weak self] in await self?.node ?? Node() },
      received: { [weak self] message in await self?.received(message) }, updates: updates,
      hasAllocations: { [weak self] in await self?.hasAllocations ?? false },
      isReached: { [weak self] reached in await self?.serversAreReached(reached) },
      introductionToken: { [token = IntroductionToken(configuration), log] in await token.read(log: log) },
      askVersion: askVersion)
    client.cluster = cluster
    if configuration.followsServerNames {
      client.serverNames = await ServerNameMemory(
        stateDirectory: configuration.stateDirectory, endpoint: endpoint, log: log)
    }
    return ServerLink(
      endpoint: endpoint, servers: configuration.servers, identity: identity, client: client, log: log.named("rpc"),
      access: access)
  }

  private var hasAllocations: Bool { !runners.isEmpty || !unreadable.isEmpty || !unexplained.isEmpty }

  /// - Parameter probes: false to read only the free space anew.
  func fingerprint(probes: Bool = true) async -> NodeFingerprint {
    let earlier: NodeFingerprint? = probes ? nil : lastFingerprint
    var found: NodeFingerprint = await BlockingPool.node.run { [configuration] in
      earlier?.withCurrentStorage(configuration) ?? NodeFingerprint(configuration: configuration)
    }
    if earlier == nil { lastFingerprint = found }
    found.allocatedBytesInUse = await offeredBytesInUse()
    coreMHz = found.processor.frequencyMHz
    return found
  }

  /// Registers again when the host's addresses have changed, and tells the allocations which ones it has.
  private func followAddresses() async {
    // Without the list nothing is known to have changed.
    guard let present = await BlockingPool.node.run({ try? Set(EgressGate.nodeAddresses()) }) else { return }

    // First, so that no replacement is placed at the old address.
    if let hostAddresses, present != hostAddresses { await refreshNode() }
    hostAddresses = present
    for runner in runners.values { await runner.followAddresses(on: registeredNode, present: present) }
  }

  /// Registers again when the disk has much more or much less room than the servers think.
  private func refreshDisk() async {
    let storage: StorageInfo? = await BlockingPool.node.run { [configuration] in
      StorageInfo(ofDirectory: configuration.allocationDirectory)
    }
    let inUse: Int = await offeredBytesInUse()
    let capacity: Int64 = NodeFingerprint.diskMB(storage, allocatedBytesInUse: inUse, configuration)
    let offered: Int64 = registeredNode.nodeResources?.disk.diskMB ?? 0
    if NodeFingerprint.differ(diskMB: capacity, offered) { return await refreshNode() }
    if await volumeSpaceAttribute(isExact: false) != registeredNode.attributes[DiskPolicy.volumeSpaceAttribute] {
      return await refreshNode()
    }

    // An instance may need the space that its last allocation has just given back, however small a part of the node that is.
    let leastGainMB: Int64 = 8
    guard capacity > offered + leastGainMB else { return }
    for runner in runners.values where runner.directory.geometry != nil {
      if await runner.isFinished, await runner.retainsDisk { return await refreshNode(evenIfSimilar: true) }
    }
  }

  private func makeNode(_ fingerprint: NodeFingerprint, probes: Bool = true) async -> Node {
    var node = Node()
    node.id = identity.id
    node.secretID = identity.secretID
    node.status = .ready
    // Servers keep the eligibility of a node that they know.
    if configuration.startsIneligible { node.schedulingEligibility = .ineligible }
    fingerprint.apply(to: &node, configuration: reloaded)
    node.attributes.merge(addedAttributes) { own, _ in own }
    node.attributes[Node.instanceAttribute] = configuration.instance
    node.attributes[Node.bootEpochAttribute] = bootEpoch.map { String($0) }
    node.attributes[DataCopyRequest.rescuedDisksAttribute] = await rescuedDiskCount()
    node.attributes[DataCopyRequest.restoreAttribute] = await lastRestore()
    await cloud.describe(&node)
    await drivers.describe(&node, probes: probes)
    await features?.describe(&node)
    await locateVolumes(of: node)
    fingerprint.describeNetworkVolumes(of: &node, locations: volumeLocations)
    // The servers' booking of a volume ends when the node lists it.
    let listsOtherVolumes = node.hostVolumes != registeredNode.hostVolumes
    node.attributes[DiskPolicy.volumeSpaceAttribute] = await volumeSpaceAttribute(isExact: listsOtherVolumes)
    node.meta = metadata?.merged ?? configuration.meta
    return node
  }

  /// Looks at each path only when it is new and has just been checked, because a file server that is down later would block this.
  private func locateVolumes(of node: Node) async {
    let paths: Set<String> = Set(node.hostVolumes.values.map(\.path))
    volumeLocations = volumeLocations.filter { paths.contains($0.key) }

    for path in paths where volumeLocations[path] == nil {
      let location: String = await BlockingPool.node.run { NodeFingerprint.location(of: path) }
      volumeLocations[path] = location
    }
  }

  /// Registers again when something that placements depend on has changed.
  /// - Parameter probes: false after a change that cannot affect the hardware, the addresses or the drivers.
  func refreshNode(evenIfSimilar: Bool = false, probes: Bool = true) async {
    // Before the node is registered for the first time there is nothing to correct.
    guard context != nil else { return }
    let current: DriverManager.Table = await drivers.all
    context?.drivers = current
    let node = await makeNode(await fingerprint(probes: probes), probes: probes)
    guard evenIfSimilar || NodeFingerprint.differ(node, registeredNode) else { return }
    log.info("this node has changed, registering again")
    registeredNode = node
    context?.nodeValues = NodeValues.all(of: node, region: configuration.region)
    await servers?.registerAgain()
  }

  /// Gives the node these attributes too, from its start or its next `reload` on.
  public func addAttributes(_ attributes: [String: String]) { addedAttributes = attributes }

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
    await features?.refresh()
    await refreshNode()
  }

  /// Ends the client.
  /// - Parameter endingTasks: end all tasks first and delete what they left (a development agent); else they run on.
  public func stop(endingTasks: Bool = false) async {
    isStopping = true
    for chore in chores { chore.cancel() }
    silence?.watch.cancel()
    pendingCollection?.cancel()
    if endingTasks {
      await features?.releaseCSIVolumes { await self.endUsersOfCSIVolumes() }
      for runner in runners.values { await runner.stop() }
      context?.initialSync.complete()
      // The servers hear of the ends as long as the connection stands.
      await withTaskGroup(of: Void.self) { group in
        for runner in runners.values { group.addTask { await runner.destroy() } }
      }
      runners = [:]
      await features?.waitForNetworkCleanup()
    }
    for runner in runners.values { await runner.detach() }
    context?.initialSync.complete()
    await drivers.stopPlugins()
    await context?.runs.close()
    await features?.stop()
    await servers?.close()
    await drivers.close(endingSupervisor: endingTasks)
  }

  private func ensureDirectories() async throws(ClientError) {
    let configuration = configuration
    try await ClientError.wrapping("prepare the client's directories") {
      try await BlockingPool.node.run {
        try Files.makeDirectories(configuration.stateDirectory, permissions: 0o700)
        try Files.makeDirectories(configuration.allocationDirectory, permissions: 0o711)
        for path in [configuration.stateDirectory, configuration.allocationDirectory] {
          _ = try FileDescriptor.open(
            path, [.readOnly, .directory], advice: "it must be a directory of this agent's own")
        }
        // Tasks can leave set-user-id files in volumes, and the operator may have made the directory above.
        for path in ["/csi", "/volumes"].map({ configuration.stateDirectory + $0 }) {
          try Files.makeDirectories(path, permissions: 0o700)
          try FileDescriptor.open(path, [.readOnly, .directory]).setPermissions(0o700)
        }
        try CgroupParent.remember(configuration.supervisorCgroup, in: configuration.stateDirectory)
      }
    }
  }

  private func openClusterAccess() async throws(ClientError) -> ClusterAccess? {
    try await ClientError.wrapping("read this node's join token") {
      try await ClusterAccess.open(configuration, endpoint: endpoint, store: store, log: log)
    }
  }

  private func loadIdentity() async throws(ClientError) -> NodeIdentity {
    try await ClientError.wrapping("read this node's identity") { try await NodeIdentity.loadOrMake(store) }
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

}
