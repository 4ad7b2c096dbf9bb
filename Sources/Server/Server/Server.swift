internal import Async
internal import ClusterTrust
public import Codec
internal import Linux
internal import Locks
public import Log
public import Model
internal import State
public import Transport

/// A server of the cluster: the replica with its disk and its connections, and the parts that answer clients and the API.
public final class Server: Subsystem {
  /// What the parts of a server share.
  public let base: ServerBase
  /// Registers, launches, scales and stops jobs.
  public let jobs: JobEndpoints
  /// Checks jobs.
  public let admission: JobAdmission
  /// Plans jobs and explains their placement.
  public let dryRuns: DryRuns
  /// Stops allocations and removes their services.
  public let allocations: AllocationEndpoints
  /// Steers deployments.
  public let deployments: DeploymentEndpoints
  /// Drains and purges nodes.
  public let nodes: NodeEndpoints
  /// Reaches the clients of nodes.
  public let clients: ConnectedClients
  /// Namespaces and node pools.
  public let namespaces: NamespaceEndpoints
  /// Callers, tokens, policies, roles and logins.
  public let acl: ACLEndpoints
  /// Signs and verifies tokens.
  public let identities: IdentityEndpoints
  /// Variables and their locks.
  public let variables: VariableEndpoints
  /// Lists, rotates and removes root keys.
  public let keys: KeyRotation
  /// CSI volumes and snapshots.
  public let csi: CSIEndpoints
  /// Dynamic host volumes.
  public let hostVolumes: HostVolumeEndpoints
  /// Their moves between nodes.
  public let volumeMoves: VolumeMoveEndpoints
  /// Backups and restores of dynamic host volumes.
  public let volumeBackups: VolumeBackupEndpoints
  /// Intentions and the mesh's certificates.
  public let mesh: MeshEndpoints
  /// Reaches other regions.
  public let regions: Regions
  /// Copies the authoritative region.
  public let replication: Replication
  /// Members, leadership, and the configuration of autopilot and the scheduler.
  public let operations: OperatorEndpoints
  /// Saves and restores the state.
  public let snapshots: SnapshotEndpoints
  /// Asks the servers that gossip knows.
  public let joining: Joining
  /// The series of a scrape.
  public let metrics: ServerMetrics
  let keyring: Keyring
  let rollouts: Rollouts
  let nodeRPC: NodeRPC
  let nodeQueries: NodeQueries
  let catalog: CatalogStreams
  private let work = Mutex<[Task<Void, Never>]>([])

  /// Opens the log, brings the state back and begins to take part in the cluster. A server that is the whole cluster leads
  /// when this returns; one of several may know no leader yet.
  /// - Parameters:
  ///   - clock: the wall clock, which may be set while the server runs.
  ///   - monotonic: nanoseconds of a clock that is never set; nil for CLOCK_BOOTTIME, which goes on while the machine is
  ///     suspended: a leader that slept leads no more.
  /// - Throws: `ServerError` naming the file that can't be used and what to do.
  public static func open(
    _ configuration: ServerConfiguration, logger: Logger,
    clock: @escaping @Sendable () -> Timestamp, monotonic: (@Sendable () -> Int64)? = nil
  ) async throws(ServerError) -> Server {
    let (disk, opened) = try await ServerDisk.open(configuration, logger: logger.named("storage"))
    let variableKeys: VariableKeys?
    do {
      variableKeys = try configuration.variableKeyFile.map { try VariableKeys($0) }
    } catch {
      throw ServerError(.unavailable, "failed to read the variable encryption keys: \(error)")
    }
    let links = PeerLinks(name: configuration.name, region: configuration.region, logger: logger.named("peers"))
    let executor: CoreExecutor
    let repeater: HeartbeatRepeater
    do throws(SystemError) {
      executor = try CoreExecutor()
      repeater = try HeartbeatRepeater(
        limits: configuration.raftLimits, logger: logger.named("raft"), send: { links.send($0) })
    } catch {
      throw ServerError(.unavailable, "failed to start the server: \(error)")
    }
    let core = ServerCore(
      opened, disk: disk, links: links, repeater: repeater, variableKeys: variableKeys, configuration: configuration,
      executor: executor, logger: logger.named("raft"), clock: clock, monotonic: monotonic ?? { Clock.bootNanoseconds })
    links.lost.set { [inbox = core.inbox] in inbox.give(.unreachable($0)) }
    let server = Server(
      ServerBase(configuration: configuration, core: core, links: links, logger: logger, clock: clock))
    await core.start()
    try await server.waitWhileAlone()
    server.work.withLock { $0.append(Task { await core.jobHealth.run(beside: core) }) }
    server.work.withLock { $0.append(Task { [catalog = server.catalog] in await catalog.run() }) }
    return server
  }

  private init(_ base: ServerBase) {
    self.base = base
    keyring = Keyring(base: base, variableKeys: base.core.variableKeys, disk: base.core.disk)
    clients = ConnectedClients(base: base)
    regions = Regions(base: base, regionLinks: RegionLinks(peers: base.links))
    admission = JobAdmission(base: base)
    allocations = AllocationEndpoints(base: base)
    nodes = NodeEndpoints(base: base, clients: clients)
    operations = OperatorEndpoints(base: base)
    joining = Joining(base: base, keyring: keyring)
    jobs = JobEndpoints(base: base, admission: admission, clients: clients)
    dryRuns = DryRuns(base: base, admission: admission, clients: clients)
    rollouts = Rollouts(base: base, regions: regions)
    deployments = DeploymentEndpoints(base: base, rollouts: rollouts)
    namespaces = NamespaceEndpoints(base: base, regions: regions)
    variables = VariableEndpoints(base: base, keyring: keyring)
    identities = IdentityEndpoints(base: base, keyring: keyring)
    acl = ACLEndpoints(base: base, identities: identities, rightsCache: RightsCache(logger: base.logger))
    mesh = MeshEndpoints(base: base, keyring: keyring)
    csi = CSIEndpoints(base: base, keyring: keyring, clients: clients)
    hostVolumes = HostVolumeEndpoints(base: base, clients: clients)
    volumeBackups = VolumeBackupEndpoints(base: base, clients: clients, dryRuns: dryRuns)
    volumeMoves = VolumeMoveEndpoints(base: base, clients: clients, dryRuns: dryRuns, backups: volumeBackups)
    keys = KeyRotation(base: base, keyring: keyring, variables: variables, identities: identities, mesh: mesh, csi: csi)
    replication = Replication(base: base, regions: regions, acl: acl)
    snapshots = SnapshotEndpoints(base: base, disk: base.core.disk, keyring: keyring, variables: variables)
    metrics = ServerMetrics(base: base, operations: operations, dryRuns: dryRuns)
    nodeRPC = NodeRPC(base: base, clients: clients, identities: identities)
    nodeQueries = NodeQueries(base: base, acl: acl, store: variables)
    catalog = CatalogStreams(base: base)
  }

  /// Nobody else can lead a cluster of one, and until it does its state is not what its log says.
  ///
  /// However long that takes: a disk that fails says so (`problem`), and one that is only slow, or a machine that is busy with
  /// the tasks of this very agent, is no reason to leave them alone.
  private func waitWhileAlone() async throws(ServerError) {
    // The status has no id before the first turn.
    while await !waitForStatus(
      for: .seconds(30), until: { !$0.id.isNone && ($0.isLeading || !$0.isAlone || !$0.problem.isEmpty) })
    {
      if Task.isCancelled { throw ServerError(.unavailable, "the server's start was cancelled") }
      logger.warn("the server has not finished writing its log: check its disk and the load on this host")
    }
    guard raftStatus.isAlone, raftStatus.problem.isEmpty else { return }
    logger.info("server is leading", ["term": "\(raftStatus.term)", "index": "\(reader.index)"])
  }

  /// Hands the server its way to the others. Until then it neither sends nor asks.
  public func attach(_ endpoint: RPCEndpoint) {
    links.attach(endpoint, inbox: core.inbox)
    endpoint.followUp { [executor = core.executor, disk = core.disk] block in
      executor.runInline()
      disk.runInline(block)
    }
    if raftStatus.isBlank, configuration.bootstrapExpect > 1 {
      logger.info(
        "no cluster yet: waiting for the other servers to bootstrap or join one",
        ["bootstrap_expect": "\(configuration.bootstrapExpect)"])
    } else if raftStatus.isBlank {
      logger.info("no cluster yet: waiting to be joined to one (the first servers need bootstrap_expect)")
    }
    if raftStatus.isBlank, let gate = configuration.gate, gate.mode == .closed, gate.ca == nil {
      logger.info("to form a cluster with other machines, \(ServerGate.adviceForServers)")
    }
    var duties: [@Sendable () async -> Void] = [
      joining.keepAdmittingServers, identities.maintainSigningKeys, mesh.keepMeshAuthorities,
      csi.keepAttachingCSIVolumes, rollouts.keepRollingOut, keys.keepActivatingKeys,
      volumeMoves.keepMovingVolumes, volumeMoves.keepDrainingVolumes, hostVolumes.keepAdoptingVolumes,
      volumeBackups.keepBackingUpVolumes,
    ]
    if authoritativeRegion != configuration.region { duties.append(replication.keepReplicating) }
    work.withLock { work in
      work += duties.map { duty in Task { await whileLeading(duty) } }
      work.append(Task { await joining.keepBootstrapping() })
      if let gate = configuration.gate {
        work.append(Task { await CAKeeper(base: base, keyring: keyring, regions: regions, gate: gate).run() })
      }
      if let watch = configuration.serverNameWatch { work.append(Task { await watch.run(on: self) }) }
    }
  }

  /// Ends all work in order; what was acknowledged is on disk.
  public func stop() async {
    for task in work.withLock({ $0 }) { task.cancel() }
    await core.stop()
    links.close()
    await core.disk.close()
    core.executor.close()
  }

  /// Returns when the core's thread has taken a turn: never, if it is stuck.
  public func waitForCore() async { _ = await core.instant() }

  /// Takes in what gossip learned of another server. Never blocks; changes of one server come in order.
  /// - Parameter hasKey: gossip is encrypted, so that only a server can have said this.
  public func poolChanged(_ change: ServerMemberChange, hasKey: Bool = true) {
    guard change.member.id != id else {
      // Where this server is, it knows itself.
      Task { await joining.reportDuplicate(change.member) }
      return
    }
    if change.member.status == .alive, let refusal = change.member.refusal { logger.error(refusal) }

    // Plain RPC proves nothing. And a server that has closed refuses it, so one that is closing would never learn of that.
    let hasPlainRPC: Bool = configuration.gate.map { $0.mode != .closed } ?? false
    if hasKey || hasPlainRPC {
      links.apply(change)
      return announcePool()
    }
    links.doubt(change) { [self] in
      var backoff = Backoff(first: .milliseconds(100), limit: .seconds(1))
      while await !links.verify(change) {
        guard await sleep(for: backoff.next()) else { return }
      }
      announcePool()
    }
  }

  /// Lets other servers read this one's entry in the gossip pool by RPC, where nobody can forge it.
  public func shareOwnEntry(_ read: @escaping @Sendable () -> ServerMember?) { joining.ownEntry.set(read) }

  private func announcePool() {
    core.catalogNews.noteServers()
    Task { await core.poolChanged() }
  }
}
