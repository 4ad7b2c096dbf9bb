public import Codec
internal import Linux
public import Log
public import Model
internal import Raft
internal import Replica
internal import Scheduler
public import State
internal import Storage
internal import Synchronization
public import Transport

/// A server of the cluster: the replica with its disk and its connections, and what clients and the API ask of it.
public final class Server: Sendable {
  /// As given.
  public let configuration: ServerConfiguration
  /// Who this server is for good.
  public let id: Identifier
  let core: ServerCore
  let links: PeerLinks
  let regionLinks: RegionLinks
  let replication: Mutex<ReplicationStatus> = Mutex(ReplicationStatus())
  let replicationToken: Mutex<String>
  private let executor: CoreExecutor
  let disk: ServerDisk
  let logger: Logger
  private let clock: @Sendable () -> Timestamp
  let clients = Mutex<[Identifier: ConnectedClient]>([:])
  let bootstrapReservation = BootstrapReservation()
  let rightsCache: RightsCache = RightsCache()
  let foreign = LogOnce()
  let disagreeing = LogOnce()
  let silent = UnresponsiveServers()
  let variableKeys: VariableKeys?
  let signingKeyCache: SigningKeyCache = SigningKeyCache()
  let attachedAutoscaler: Mutex<(any AttachedAutoscaler)?> = Mutex(nil)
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
    let executor: CoreExecutor
    do throws(SystemError) {
      executor = try CoreExecutor()
    } catch {
      throw ServerError(.unavailable, "failed to start the server: \(error)")
    }
    let links = PeerLinks(name: configuration.name, region: configuration.region, logger: logger.named("peers"))
    let core = ServerCore(
      opened, disk: disk, links: links, variableKeys: variableKeys, configuration: configuration, executor: executor,
      logger: logger.named("raft"), clock: clock, monotonic: monotonic ?? { Clock.bootNanoseconds })
    links.lost.set { [inbox = core.inbox] in inbox.give(.unreachable($0)) }
    let server = Server(
      configuration: configuration, id: opened.id, core: core, links: links, executor: executor, disk: disk,
      logger: logger, clock: clock, variableKeys: variableKeys)
    await core.start()
    try await server.waitWhileAlone()
    return server
  }

  private init(
    configuration: ServerConfiguration, id: Identifier, core: ServerCore, links: PeerLinks, executor: CoreExecutor,
    disk: ServerDisk, logger: Logger, clock: @escaping @Sendable () -> Timestamp, variableKeys: VariableKeys?
  ) {
    self.configuration = configuration
    self.id = id
    self.core = core
    self.links = links
    regionLinks = RegionLinks(peers: links)
    replicationToken = Mutex(configuration.acl.replicationToken)
    self.executor = executor
    self.disk = disk
    self.logger = logger
    self.clock = clock
    self.variableKeys = variableKeys
  }

  /// Nobody else can lead a cluster of one, and until it does its state is not what its log says.
  ///
  /// However long that takes: a disk that fails says so (`problem`), and one that is only slow, or a machine that is busy with
  /// the tasks of this very agent, is no reason to leave them alone.
  private func waitWhileAlone() async throws(ServerError) {
    let timeout = Duration.seconds(30)
    var nextWarning = ContinuousClock.now + timeout
    // The first standing is that of the first turn.
    while !Task.isCancelled {
      let raftStatus = raftStatus
      if raftStatus.term > 0 || !raftStatus.peers.isEmpty || !raftStatus.id.isNone {
        guard raftStatus.isAlone, raftStatus.problem.isEmpty else { return }
        if raftStatus.isLeading {
          logger.info("server is leading", ("term", "\(raftStatus.term)"), ("index", "\(reader.index)"))
          return
        }
      }
      if ContinuousClock.now > nextWarning {
        logger.warn("the server has not finished writing its log: check its disk and the load on this host")
        nextWarning += timeout
      }
      do { try await Task.sleep(for: .milliseconds(1)) } catch { break }
    }
    throw ServerError(.unavailable, "the server's start was cancelled")
  }

  /// Hands the server its way to the others. Until then it neither sends nor asks.
  public func attach(_ endpoint: RPCEndpoint) {
    links.attach(endpoint, inbox: core.inbox)
    endpoint.followUp { [executor, disk = core.disk] block in
      executor.help()
      disk.help(block)
    }
    if raftStatus.isBlank, configuration.bootstrapExpect > 1 {
      logger.info(
        "no cluster yet: waiting for the other servers to bootstrap or join one",
        ("bootstrap_expect", "\(configuration.bootstrapExpect)"))
    } else if raftStatus.isBlank {
      logger.info("no cluster yet: waiting to be joined to one (the first servers need bootstrap_expect)")
    }
    let task = Task { [weak self] in
      while let self, !Task.isCancelled {
        await self.lookForServers()
        // Gossip tells of news, and the first look may come a moment later.
        let pause: Duration = self.links.pool.isEmpty ? .seconds(1) : .milliseconds(250)
        do { try await Task.sleep(for: pause) } catch { return }
      }
    }
    work.withLock { $0.append(task) }
    work.withLock { $0.append(Task { [weak self] in await self?.keepAttachingCSIVolumes() }) }
    work.withLock { $0.append(Task { [weak self] in await self?.keepRollingOut() }) }
    if authoritativeRegion != configuration.region {
      work.withLock { $0.append(Task { [weak self] in await self?.keepReplicating() }) }
    }
  }

  /// Ends all work in order; what was acknowledged is on disk.
  public func stop() async {
    for task in work.withLock({ $0 }) { task.cancel() }
    await core.stop()
    links.close()
    await disk.close()
    executor.close()
  }

  // MARK: the cluster

  /// What this server knows of its cluster now.
  public var raftStatus: RaftStatus { core.raftStatus.current }

  /// Takes in what gossip learned of another server. Never blocks; changes of one server come in order.
  public func poolChanged(_ change: ServerMemberChange) {
    guard change.member.id != id else {
      // Where this server is, it knows itself.
      Task { await lookAtDouble(change.member) }
      return
    }
    links.apply(change)
    Task { await core.poolChanged() }
  }

  /// The other servers that gossip knows, also failed ones and those that left, by name.
  public var poolMembers: [ServerMember] { links.pool }

  // MARK: reading

  /// The state as it is durable, for reading on any thread.
  public var reader: StateReader { core.committed.reader }
  /// The server's clock.
  public var now: Timestamp { clock() }

  /// What changes, as it becomes durable.
  public var events: EventBroker { core.events }

  /// Answers a blocking query: reads again and again, each time one of `keys` changed, until `isNews` or `deadline`.
  /// - Returns: the state to answer from.
  public func reader(
    watching keys: [WatchKey], deadline: Timestamp, until isNews: @Sendable (StateReader) -> Bool
  ) async -> StateReader {
    let watches = core.watches
    // Waiting is measured on a clock that nobody sets.
    let end = ContinuousClock.now + .nanoseconds(max(0, (deadline - now).count))
    while true {
      let generation = watches.generation
      let current = reader
      if isNews(current) || ContinuousClock.now >= end || Task.isCancelled { return current }
      await withTaskGroup(of: Void.self) { group in
        group.addTask { await watches.wait(for: keys, since: generation) }
        // Cancelled when the change came first.
        group.addTask { try? await Task.sleep(until: end, clock: .continuous) }
        await group.next()
        group.cancelAll()
      }
    }
  }
}
