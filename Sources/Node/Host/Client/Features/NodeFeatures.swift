internal import Async
package import ClientConfig
package import Codec
internal import Devices
package import DriverManagement
internal import Linux
package import Log
package import LogForwarding
package import Model
internal import Networking
internal import Secrets
package import ServerConnection
internal import Services
package import Storage
internal import Telemetry
internal import Templates
internal import VaultAPI
package import Volumes
package import Workload

/// What a node has for all of its allocations beside drivers: networks, volumes, secrets, services, the mesh and log sinks.
package actor NodeFeatures {
  /// Where a Consul agent answers DNS.
  private static let usualDNSPort: Int = 8600

  /// Nil without log sinks.
  package nonisolated let logForwarder: LogForwarder?
  let servers: ServerLink
  let devices: DeviceManager
  let networks: ClientNetworks
  package nonisolated let hostVolumes: DynamicHostVolumes
  package nonisolated let bindablePaths: [String]
  let csi: CSIManager
  let vaults: VaultClusters
  let templates: NodeTemplates
  let versionImages: VersionImages = .init()
  let diskSync: DiskSync
  let probe: ServiceProbe = ServiceProbe()
  let consul: NodeConsul
  /// What stands in for Consul; nil on a client that uses a real one.
  let catalog: BuiltInCatalog?
  /// Present along with the catalog.
  let mesh: BuiltInMesh?
  let feed: CatalogFeed
  private let dnsStandby: DNSStandby?
  private let dnsFile: DNSCatalogFile
  private let configuration: ClientConfiguration
  private let log: Logger
  private var watches: [Task<Void, Never>] = []
  private var logSinkMetrics: MetricCollection?

  /// Takes over the volumes and claims that an earlier agent left.
  /// - Parameter reportCSIPlugins: registers the node again, and says whether that has succeeded.
  package init(
    _ configuration: ClientConfiguration, servers: ServerLink, drivers: DriverManager, store: ClientStore, log: Logger,
    reportCSIPlugins: @escaping @Sendable () async -> Bool
  ) async throws(ClientError) {
    (self.configuration, self.servers, devices, self.log) = (configuration, servers, drivers.devices, log)
    networks = ClientNetworks(configuration, log: log)
    networks.beginProbe()
    diskSync = DiskSync(directory: configuration.allocationDirectory, log: log)
    hostVolumes = DynamicHostVolumes(configuration, store: store, log: log)
    try await hostVolumes.start()
    bindablePaths = DriverSettings.bindablePaths(configuration)
    vaults = await BlockingPool.node.run {
      VaultClusters(configuration.vaults, stateDirectory: configuration.stateDirectory, log: log)
    }
    feed = CatalogFeed(servers: servers, log: log.named("catalog"), observer: networks.dns.changes)
    templates = NodeTemplates(configuration, servers: servers, feed: feed)
    for entry in configuration.templates.unmatchedDenials {
      log.warn("client.template.function_denylist names no template function: check the spelling", ["entry": entry])
    }
    consul = try await NodeConsul(configuration, servers: servers, store: store, log: log)
    let vault: String = configuration.vaults.first { $0.name == "default" }?.address ?? ""
    catalog =
      configuration.usesConsul
      ? nil
      : BuiltInCatalog(
        servers: servers, feed: feed, region: configuration.region, vaultAddress: vault)
    dnsStandby = DNSStandby(for: networks.dns, configuration, log: log.named("dns"))
    dnsFile = DNSCatalogFile(directory: configuration.stateDirectory, log: log.named("dns"))
    mesh = catalog.map { BuiltInMesh(servers: servers, catalog: $0) }
    logForwarder = await BlockingPool.node.run { LogForwarder.make(configuration, log: log) }
    csi = CSIManager(
      directory: await BlockingPool.node.run { CSIDirectory(stateDirectory: configuration.stateDirectory) },
      store: store,
      servers: servers, log: log.named("csi"), report: reportCSIPlugins)
    try await ClientError.wrapping("read the CSI claims of an earlier agent") { try await csi.loadMounts() }
    try await serveDNS()
  }

  /// Begins the background work, when the allocations of an earlier agent are restored.
  /// - Parameter changed: called when `describe` may have something new to say.
  package func start(allocations: Set<Identifier>, changed: @escaping @Sendable () async -> Void)
    async throws(ClientError)
  {
    if let logForwarder {
      try await ClientError.wrapping("start forwarding logs") {
        try await BlockingPool.node.run { try logForwarder.start() }
      }
      logSinkMetrics = logForwarder.collectMetrics()
    }
    await csi.release { !allocations.contains($0) }
    watches =
      consul.start(region: configuration.region, changed: changed) + [
        Task { [vaults, log] in await vaults.watch(log: log, changed: changed) },
        Task { [dnsStandby] in await dnsStandby?.run() },
        Task { [dnsFile, dns = networks.dns] in await dnsFile.run(for: dns) },
      ]
  }

  /// Ends the background work and undoes nothing.
  package func stop() async {
    await BlockingPool.shared.run { [dnsStandby] in dnsStandby?.stop() }
    networks.dns.stopServing(DNSServer.host)
    await BlockingPool.shared.run { [dnsFile, dns = networks.dns] in dnsFile.stop(for: dns) }
    feed.stop()
    mesh?.stop()
    if let logForwarder { await BlockingPool.node.run { logForwarder.stop(within: 2_000_000_000) } }
    await csi.stop()
    for watch in watches { watch.cancel() }
  }

  /// Looks at the host's networks and volume plugins again.
  package func refresh() async {
    networks.beginProbe()
    await hostVolumes.refresh()
  }

  package func describe(_ node: inout Node) async {
    node.attributes.merge(Node.featureAttributes) { _, new in new }
    node.attributes[WorkloadIdentity.nodeAttribute] = "true"
    node.attributes[Namespace.strictAttribute] = "true"
    node.attributes[TrafficLimits.attribute] = "true"
    node.attributes[PrivateUpstreams.nodeAttribute] = mesh == nil ? nil : "true"
    node.attributes.merge(vaults.attributes) { _, new in new }
    await networks.describe(&node)
    // By these, jobs name their node and datacenter to Consul.
    if let catalog {
      catalog.describe(node)
      (node.attributes["consul.datacenter"], node.attributes["unique.consul.name"]) = (node.datacenter, node.name)
    }
    node.attributes.merge(consul.attributes) { _, new in new }
    await hostVolumes.describe(&node)
    (node.csiControllerPlugins, node.csiNodePlugins) = await csiPlugins
  }

  /// - Throws: when a port or address that the configuration names cannot be used.
  private func serveDNS() async throws(ClientError) {
    await BlockingPool.shared.run { [catalog, dnsFile, dnsStandby, dns = networks.dns] in
      if let catalog { dns.answer(from: catalog, or: dnsFile) }
      dnsStandby?.takeOver()
    }
    let served: Result<Void, ClientError> = Result(catching: serveHostDNS)
    // At once, since this agent may yet fail to start.
    await BlockingPool.shared.run { [dnsStandby] in _ = dnsStandby?.update() }
    try served.get()
  }

  private func serveHostDNS() throws(ClientError) {
    let port = configuration.dnsPort ?? Self.usualDNSPort
    guard port != 0, catalog != nil else { return networks.dns.stopServing(DNSServer.host) }
    do throws(SystemError) {
      try networks.dns.serveHost(address: configuration.dnsAddress, port: port)
      log.info("answering DNS for the catalog", ["address": hostPort(configuration.dnsAddress, port)])
    } catch {
      guard configuration.dnsPort == nil else {
        throw ClientError(.system, "answer DNS for the catalog: \(error): change ports.dns or addresses.dns")
      }
      // Usually another agent of this host has the port.
      log.info("only tasks are answered DNS for the catalog: set ports.dns", ["reason": "\(error)"])
    }
  }

  /// Revokes and deletes the secrets of allocations that have no record. Returns those of which something is left.
  /// - Parameters: see `Orphans`.
  package func removeSecrets(of directories: Set<Identifier>, known: Set<Identifier>) async -> Set<Identifier> {
    let orphans: Orphans = Orphans(directories: directories, owner: configuration.allocationDirectory, known: known)
    return await orphans.removeSecrets(vaults: vaults, log: log) { [consul, log] key in
      await consul.logOut(orphan: key, in: MemoryStore(log: log))
    }
  }

  // MARK: - Networks

  /// See `ClientNetworks.reconcile`.
  package func reconcileNetworks(keeping allocations: Set<String>) async -> [(
    allocation: String, attachment: String, reason: String
  )] {
    await networks.reconcile(keeping: allocations).map { (AttachmentPlanner.allocation(of: $0.key), $0.key, $0.value) }
  }

  /// See `ClientNetworks.waitForFlush`.
  package func waitForFirewallFlush(limit: Duration) async { await networks.waitForFlush(limit: limit) }

  package func waitForNetworkCleanup() async { await networks.waitForCleanup() }

  // MARK: - Volumes

  package var csiPlugins: (controllers: [String: CSIInfo], nodes: [String: CSIInfo]) {
    get async {
      let plugins: CSIManager.Fingerprint = await csi.fingerprint
      return (plugins.controllers, plugins.nodes)
    }
  }

  package func answer(_ request: CSIPluginRequest) async -> CSIPluginResponse { await csi.answer(request) }

  package func releaseUnknownClaims() async { await csi.releaseUnknownClaims() }

  /// Has CSI volumes unmounted and detached while their plugins still run.
  /// - Parameter endUsers: returns when the allocations that use them have ended.
  package func releaseCSIVolumes(after endUsers: @Sendable () async -> Void) async {
    guard await csi.hasMounts else { return }
    await endUsers()
    await csi.waitForReleases(timeout: .seconds(20))
  }

  /// - Parameter method: of `HostVolumeRPC`.
  package func perform(_ method: String, on volume: DynamicHostVolume) async -> HostVolumeOutcome {
    await hostVolumes.perform(method, on: volume)
  }
}
