internal import API
internal import Async
internal import Autoscaling
internal import Client
internal import ClientConfig
internal import ClusterTrust
internal import Codec
internal import Doctor
internal import Drivers
internal import Glibc
internal import HTTP
internal import Linux
internal import Locks
internal import Log
internal import Membership
internal import Model
internal import Notifications
internal import Server
internal import Storage
internal import Transport
internal import WebUI

/// One agent: the parts that its configuration asks for, started in order and stopped in the reverse one.
final class Agent: Sendable {
  private let settings: Settings
  private let object: JSONObject
  private let logger: Logger
  private let parts = Mutex<Parts>(Parts())
  private let directory: Mutex<OwnedDirectory?>
  private let certificates: CertificateWatch

  /// What runs. The RPC endpoint and the HTTP server exist before what they serve, so they look here for it.
  private struct Parts {
    var endpoint: RPCEndpoint?
    var server: Server?
    var membership: Membership?
    var autoscaler: AutoscalerService?
    var notifications: NotificationService?
    /// Look for others until they are found, or watch the certificates. Cancelled when the agent stops.
    var joining: [Task<Void, Never>] = []
    var consul: ConsulPresence?
    var client: Client?
    var clientStore: ClientStore?
    var api: API?
    var audit: AuditLog?
    var telemetry: AgentTelemetry?
    var http: HTTPServer?
    var consulAPI: HTTPServer?
    var taskAPI: HTTPServer?
    var operatorSocket: OperatorSocket?
  }

  init(settings: Settings, object: JSONObject, logger: Logger) {
    self.settings = settings
    self.object = object
    self.logger = logger
    directory = Mutex(nil)
    certificates = CertificateWatch(logger: logger)
  }

  // MARK: starting

  /// Starts every part; when one fails, those that run are stopped.
  func start() async throws {
    do {
      try await startParts()
    } catch {
      await stop()
      // Each kind of listener has an error type of its own.
      guard "\(error)".contains(Errno.addressInUse.name) else { throw error }
      let holders: [Finding] = await BlockingPool.shared.run { [settings] in
        DoctorCommand.installation(settings.configuration).tasksOnPorts()
      }
      if holders.isEmpty { throw error }
      throw ConfigurationError((["\(error)"] + holders.map { "\($0.message): \($0.fix)" }).joined(separator: "; "))
    }
  }

  private func startParts() async throws {
    let configuration = settings.configuration
    configuration.telemetry.applyAggregation()
    let paths = try OwnedDirectory(configuration.dataDir)
    directory.withLock { $0 = paths }
    let audit: AuditLog? = try configuration.audit.open(
      dataDirectory: configuration.dataDir, agent: settings.nodeName, logger: logger.named("audit"))
    parts.withLock { $0.audit = audit }
    let endpoint = try makeEndpoint()
    parts.withLock { $0.endpoint = endpoint }
    if let files = try TLSFiles(configuration) {
      certificates.watch(files.contents)
      parts.withLock { $0.joining.append(Task { [certificates] in await certificates.run() }) }
    }
    var rpcPort = UInt16(clamping: configuration.ports.rpc)
    if configuration.server.enabled {
      let gate = try settings.gate(
        for: endpoint, serverPath: paths.directory.serverPath, logPath: paths.directory.logPath)
      let nameWatch = try settings.serverNameWatch(for: endpoint, serverPath: paths.directory.serverPath)
      rpcPort = try endpoint.listen(address: settings.rpcHost, port: rpcPort)
      settings.listenLocally(endpoint, port: rpcPort, logger: logger)
      var serverConfiguration = try settings.server(
        logPath: paths.directory.logPath, snapshotsPath: paths.directory.snapshotsPath, rpcPort: rpcPort)
      let identity = try ServerIdentity.loadOrMake(in: paths.directory.serverPath)
      serverConfiguration.id = identity
      serverConfiguration.gate = gate
      serverConfiguration.serverNameWatch = nameWatch
      serverConfiguration.driverFindings = { DriverAdmission.findings(in: $0) }
      serverConfiguration.namespaceProblems = { NamespaceAdmission.problems(of: $0, in: $1) }
      serverConfiguration.acl = configuration.acl.configuration(serverPath: paths.directory.serverPath)
      let keyFile = configuration.server.variablesKeyFile
      if !keyFile.isEmpty {
        serverConfiguration.namedVariableKeys = try VariableKey.keys(named: keyFile)
        serverConfiguration.variableCipher = VariableKey.cipher(serverConfiguration.namedVariableKeys)
      }
      serverConfiguration.variableKeyFile = VariableKey.file(in: paths.directory.serverPath)
      let server = try await Server.open(
        serverConfiguration,
        logger: logger.named("server"), clock: { Timestamp(nanoseconds: Clock.realtimeNanoseconds) })
      parts.withLock { $0.server = server }
      try await ServerCopyCheck(serverPath: paths.directory.serverPath).refuseCopy(server, asking: endpoint)
      server.attach(endpoint)
      let membership = try await startMembership(server, endpoint, identity, paths.directory.serverPath, rpcPort)
      parts.withLock { $0.membership = membership }
      server.shareOwnEntry { [weak membership] in membership?.servers.first }
      publishTags()
      let autoscaler: AutoscalerService? = try await AutoscalerService.start(
        configuration.server.autoscaler, server: server, logger: logger.named("autoscaler"))
      parts.withLock { $0.autoscaler = autoscaler }
      let notifications: NotificationService = .make(settings, server, membership, logger: logger.named("notify"))
      parts.withLock { $0.notifications = notifications }
      await notifications.start()
    }
    let gate = parts.withLock { $0.server }?.configuration.gate
    let firstCA = gate?.ca
    let security = try settings.httpSecurity(ca: firstCA)
    let http = try makeHTTPServer(security)
    let addresses = try http.start()
    parts.withLock { $0.http = http }
    let httpPort: UInt16 = addresses.lazy.compactMap { if case .tcp(_, let port) = $0 { port } else { nil } }.first ?? 0
    let operatorSocket = try OperatorSocket(settings, port: httpPort, logger: logger) { [weak self] in
      self?.parts.withLock { $0.api }
    }
    parts.withLock { $0.operatorSocket = operatorSocket }
    if configuration.client.enabled {
      try await startClient(
        paths.directory.clientStatePath, paths.directory.allocationsPath, endpoint, httpPort: httpPort, rpcPort: rpcPort
      )
    }
    let (server, client, membership) = parts.withLock { ($0.server, $0.client, $0.membership) }
    let information = Information(
      settings: settings, configuration: Information.shown(settings, object), server: server,
      membership: membership, certificates: certificates,
      notifications: parts.withLock { $0.notifications },
      instance: Installation.agentInstance(in: configuration.dataDir) ?? "",
      reloading: { [onReload] in
        guard let reload = onReload.action else { return "this agent cannot reload" }
        return await reload()
      })
    let api = API(
      context: APIContext(
        server: server, client: client, membership: membership, agent: information, logger: logger.named("http"),
        parsers: ParserPool(program: "/proc/self/exe"), access: APIAccess(aclEnabled: configuration.acl.enabled),
        tokenCacheLifetime: configuration.acl.cacheLifetime, audit: audit))
    let telemetry = try AgentTelemetry(settings, api: api, http: http, logger: logger.named("telemetry"))
    parts.withLock { ($0.api, $0.telemetry) = (api, telemetry) }
    if let consulAPI = try settings.consulAPIServer(serving: api, security: security) {
      for address in try consulAPI.start() { logger.info("serving the Consul API", ["address": "\(address)"]) }
      parts.withLock { $0.consulAPI = consulAPI }
    }
    if let gate { parts.withLock { $0.joining.append(Task { await followCA(of: gate, from: firstCA) }) } }
    if let membership { try await join(membership) }
    let consul = try ConsulPresence(
      settings, ports: ConsulPresence.Ports(http: httpPort, rpc: rpcPort), server: server, membership: membership,
      logger: logger)
    parts.withLock { $0.consul = consul }
    let scheme = settings.configuration.tls.enableHTTP ? "https" : "http"
    for warning in settings.exposureWarnings { logger.warn(warning) }
    for address in addresses { logger.info("agent is ready", [scheme: "\(address)"]) }
    if !settings.isDevelopment { keepDiskReserves(paths, server: server != nil, client: client != nil) }
    giveBackMemoryLater()
  }

  /// Sets space aside for the stores, and again after a full disk has used it.
  private func keepDiskReserves(_ paths: OwnedDirectory, server: Bool, client: Bool) {
    let stores: [String] = (server ? [paths.directory.logPath] : []) + (client ? [paths.directory.clientStatePath] : [])
    let task: Task<Void, Never> = Task {
      repeat {
        await BlockingPool.shared.run { for store in stores { DiskReserve(ofStore: store).replenish() } }
      } while await sleep(for: .seconds(10))
    }
    parts.withLock { $0.joining.append(task) }
  }

  /// What only a start needs (reading the configuration, looking at the host, making tables) is half of the memory that an
  /// idle agent has mapped by then.
  private func giveBackMemoryLater() {
    // The client looks at its disk again after 10 s. On a small disk the stores' reserves then make it register again, which
    // maps much of the program.
    let delay: Duration = .seconds(15)

    Task.detached {
      // Trimming the heap may take a millisecond for each 10 MB.
      if await sleep(for: delay) { BlockingPool.shared.submit { ProcessMemory.giveBack() } }
    }
  }

  private func makeEndpoint() throws -> RPCEndpoint {
    let role: RPCRole = settings.configuration.server.enabled ? .server : .client
    let peer = RPCPeer(role: role, region: settings.configuration.region, name: settings.nodeName)
    var configuration = RPCConfiguration(ourselves: peer)
    configuration.limits.maxConnectionsPerPeer = settings.configuration.limits.rpcMaxConnsPerClient
    configuration.security = try TLSFiles(settings.configuration)?.rpc()
    configuration.trustsLocalPeer = settings.trustsLocalPeer
    configuration.onRefusedCertificate = { [certificates] in
      certificates.refused($1, host: $0, isLogged: role == .server)
    }
    return try RPCEndpoint(
      configuration: configuration,
      handler: { [weak self] request in
        if let server = self?.parts.withLock({ $0.server }), let answer = try await server.handle(request) {
          return answer
        }
        if let client = self?.parts.withLock({ $0.client }), let answer = try await client.handle(request) {
          return answer
        }
        throw RPCError(.unimplemented, "this agent does not support \(request.method)")
      },
      directHandler: { [weak self] request, reply in
        self?.parts.withLock { $0.server }?.take(request, reply) ?? false
      },
      streamHandler: { [weak self] request, stream in
        let (server, api, client) = self?.parts.withLock { ($0.server, $0.api, $0.client) } ?? (nil, nil, nil)
        if let api, try await HTTPOverRPC.serve(request, stream, api) { return }
        if let client, try await client.handle(request, stream) { return }
        if let server, try await server.handle(request, stream) { return }
        throw RPCError(.unimplemented, "this agent does not support \(request.method)")
      })
  }

  private func makeHTTPServer(_ security: HTTPServerSecurity?) throws -> HTTPServer {
    let port = UInt16(clamping: settings.configuration.ports.http)
    var configuration = HTTPServerConfiguration(addresses: settings.httpHosts.map { .tcp(host: $0, port: port) })
    configuration.maxConnectionsPerClient = settings.configuration.limits.httpMaxConnsPerClient
    configuration.security = security
    configuration.largeBodies = HTTPOverRPC.largeBodies
    configuration.makePeer = OperatorCheck.overTCP
    configuration.onRefusedBody = { [weak self] head, answer in
      self?.parts.withLock { $0.api }?.noteRefusal(of: head, answer)
    }
    configuration.screen = { [weak self] head, length in
      self?.parts.withLock { $0.api }?.screen(head, length: length) ?? .decided(.refuse(.agentIsStarting))
    }
    configuration.responseHeaders = settings.configuration.httpHeaders
    let origins = CrossOriginGuard(responseHeaders: settings.configuration.httpHeaders)
    let ui = settings.webUI(verifiesClients: configuration.security?.clientAuthority != nil)
    return try HTTPServer(configuration: configuration) { [weak self] request in
      if let refusal = origins.refusal(of: request) {
        return self?.parts.withLock { $0.api }?.refusing(request, with: refusal) ?? .inline { refusal }
      }
      if let page = ui.handling(of: request) { return page }
      guard let api = self?.parts.withLock({ $0.api }) else { return .inline { .agentIsStarting } }
      return api.handling(of: request)
    }
  }

  private func startClient(
    _ statePath: String, _ allocations: String, _ endpoint: RPCEndpoint, httpPort: UInt16, rpcPort: UInt16
  ) async throws {
    let section = settings.configuration.client
    try ConfigurationCheck.host(section)
    let autoJoin = try AutoJoin(section.serverJoin.retryJoin, every: section.serverJoin.retryInterval, logger: logger)
    var servers = section.servers + autoJoin.addresses + section.serverJoin.startJoin
    if settings.configuration.server.enabled {
      servers.insert(hostPort(settings.reachable(settings.rpcHost), rpcPort), at: 0)
    }
    // Clients that were given the same list do not all go to the same server.
    if !settings.configuration.server.enabled { servers.shuffle() }
    let folder = statePath.split(separator: "/", omittingEmptySubsequences: false).dropLast().joined(separator: "/")
    var configuration = settings.client(
      stateDirectory: folder, allocationDirectory: allocations, servers: servers, httpPort: httpPort,
      supervisorPath: try SupervisorLocation.find())
    configuration.agentProgram = "/proc/self/exe"
    configuration.privatePaths = PrivatePaths.all(configurationPaths: settings.files, object)
    configuration.networks.agentListeners = settings.listeners(
      of: configuration, http: httpPort, rpc: rpcPort, serf: parts.withLock { $0.membership?.port })
    let cgroup = settings.supervisorCgroup(stateDirectory: configuration.stateDirectory)
    if cgroup.group != cgroup.wanted {
      logger.warn(
        "tasks stay in the running supervisor's cgroup until it has ended",
        ["cgroup": cgroup.group, "next": cgroup.wanted])
    }
    let taskAPI = try TaskAPI.start { [weak self] in self?.parts.withLock { $0.api } }
    parts.withLock { $0.taskAPI = taskAPI }
    configuration.taskAPI = taskAPI
    let store = try ClientState.open(statePath, in: folder, logger: logger)
    let client = Client(configuration: configuration, endpoint: endpoint, store: store, log: logger)
    parts.withLock { ($0.client, $0.clientStore) = (client, store) }
    await client.addAttributes(certificates.published.attributes)
    try await client.start(askingVersion: HTTPOverRPC.version)
    ClientState.markInitialized(folder)
    if section.drain != nil, !settings.configuration.leaveOnInt, !settings.configuration.leaveOnTerm {
      logger.warn("client.drain_on_shutdown has no effect without leave_on_interrupt or leave_on_terminate")
    }
    if autoJoin.hasSources { parts.withLock { $0.joining.append(Task { await autoJoin.supply(client) }) } }
    if section.serverJoin.retryMax > 0, !section.serverJoin.retryJoin.isEmpty {
      endUnlessServersAreFound(by: client, section.serverJoin)
    }
  }

  /// The client tries at times of its own, and goes on for ever once a server has answered. When none has in as many
  /// `retry_interval`s as `retry_max` allows attempts, the agent ends.
  private func endUnlessServersAreFound(by client: Client, _ join: JoinSection) {
    let task = Task { [onFailure] in
      for _ in 0..<join.retryMax {
        // The time of an attempt. Cancelled when the agent stops.
        guard await sleep(for: Self.pause(join.retryInterval)) else { return }
        if await client.hasFoundServer { return }
      }
      onFailure.action?("retry_join reached no server in \(join.retryMax) attempts (retry_max)")
    }
    parts.withLock { $0.joining.append(task) }
  }

  /// An interval of 0 would keep a core busy.
  private static func pause(_ interval: Nanoseconds) -> Duration { .nanoseconds(max(interval.count, 100_000_000)) }

  // MARK: the pool of servers

  private func startMembership(
    _ server: Server, _ endpoint: RPCEndpoint, _ id: Identifier, _ folder: String, _ rpcPort: UInt16
  ) async throws -> Membership {
    var configuration = try settings.membership(folder: folder, id: id, rpcPort: rpcPort)
    let logger = logger.named("gossip")
    do throws(RPCError) {
      configuration.advertisedHost = try await settings.gossipAddress(of: configuration.advertisedHost)
    } catch {
      logger.warn("other servers cannot gossip with this one: check advertise.serf", ["error": error.message])
    }
    let onChange: @Sendable (ServerMemberChange) -> Void = { [weak self] change in
      let membership: Membership? = self?.parts.withLock { $0.membership }
      server.poolChanged(change, hasKey: membership?.isEncrypted == true)
    }
    do throws(MembershipError) {
      return try Membership(configuration, beside: endpoint, logger: logger, onChange: onChange)
    } catch {
      // A development agent has nobody to gossip with: it takes another port when a second one runs on this host.
      guard settings.isDevelopment, configuration.port == MembershipConfiguration.defaultPort else { throw error }
      configuration.port = 0
      return try Membership(configuration, beside: endpoint, logger: logger, onChange: onChange)
    }
  }

  /// Tells the pool of this server's certificates and its CA.
  private func publishTags() {
    let (server, membership) = parts.withLock { ($0.server, $0.membership) }
    membership?.addTags(certificates.published.tags.merging(server?.configuration.gate?.tags ?? [:]) { $1 })
  }

  /// Keeps the gossip key, the gossip tags and the HTTPS certificate in step with the cluster's CA, until the task is cancelled.
  private func followCA(of gate: ServerGate, from first: ClusterCA?) async {
    var signer = first
    while !Task.isCancelled {
      let mark = gate.changes.mark
      do { try parts.withLock({ $0.membership })?.takeKey(from: gate) } catch {
        logger.error("failed to make a gossip key from the cluster's CA", ["error": "\(error)"])
      }
      publishTags()
      if settings.configuration.tls.usesClusterCA, gate.ca != signer {
        signer = gate.ca
        do {
          if let security = try settings.httpSecurity(ca: signer) { try replaceHTTPSecurity(security) }
        } catch {
          logger.error("failed to sign the HTTPS certificate with the new CA: restart the agent", ["error": "\(error)"])
        }
      }
      _ = await gate.changes.wait(after: mark)
    }
  }

  private func replaceHTTPSecurity(_ security: HTTPServerSecurity) throws(ConfigurationError) {
    let servers = parts.withLock { [$0.http, $0.consulAPI] }
    try ConfigurationError.wrapping("tls") { for server in servers { try server?.replaceSecurity(security) } }
  }

  /// Joins as configured: at once where that is a condition for starting, else in the background until it works.
  private func join(_ membership: Membership) async throws {
    let joins = settings.joins
    if !joins.start.isEmpty {
      let result = await membership.join(joins.start)
      guard result.reached > 0 else {
        throw ConfigurationError(
          "start_join reached no server: "
            + result.failures.sorted { $0.key < $1.key }.map { "\($0.key): \($0.value)" }.joined(separator: "; "))
      }
      logger.info("joined the gossip pool", ["servers": "\(result.reached)"])
      let task = Task { await membership.keepAsking(result.failures.keys.sorted()) }
      parts.withLock { $0.joining.append(task) }
    }
    let previous = membership.previousAddresses
    guard !joins.retry.isEmpty || !previous.isEmpty else { return }
    // Nobody asked for the previous servers: alone they are tried for a while, for a server that was in a pool belongs there.
    let isAsked: Bool = !joins.retry.isEmpty
    let autoJoin = try AutoJoin(joins.retry + previous, every: isAsked ? joins.interval : .seconds(5), logger: logger)
    let task = Task { [onFailure, configuration = settings.configuration] in
      let hasJoined: Bool = await autoJoin.join(
        membership, attempts: isAsked ? joins.max : 10, expected: isAsked ? configuration.server.bootstrapExpect : 0,
        region: configuration.region)
      if isAsked, !hasJoined { onFailure.action?("retry_join reached no server in \(joins.max) attempts (retry_max)") }
    }
    parts.withLock { $0.joining.append(task) }
  }

  /// What ends the agent when it can't go on.
  private let onFailure = Callback<@Sendable (String) -> Void>()

  /// Sets what is done when the agent finds, while it runs, that it can't go on.
  func whenFailed(_ action: @escaping @Sendable (String) -> Void) { onFailure.set(action) }

  private let onReload: Callback<@Sendable () async -> String?> = Callback()

  /// Sets what the API's request for a reload does. It returns why the reload failed.
  func whenAskedToReload(_ action: @escaping @Sendable () async -> String?) { onReload.set(action) }

  // MARK: stopping

  /// Stops every part: no new requests, then the client (whose tasks run on, except in a development agent), then the
  /// server, whose acknowledged writes are on disk.
  /// - Parameter leaving: has the client's node drained where the configuration says so, and says goodbye to the other
  ///   servers, to whom this one else has failed.
  /// - Parameter withHost: the host shuts down, so the tasks are stopped too.
  func stop(leaving: Bool = false, withHost: Bool = false) async {
    let running = parts.withLock { $0 }
    for task in running.joining { task.cancel() }
    await running.autoscaler?.stop()
    await running.notifications?.stop()
    // All parts are needed for that, and users may look on.
    if leaving { await running.client?.leave() }
    if withHost { await running.client?.stopTasksForHostShutdown() }
    await running.consul?.stop()
    await running.server?.operations.handOver()
    if leaving { await running.membership?.leave() }
    await running.client?.stop(endingTasks: settings.isDevelopment)
    await running.consulAPI?.stop(drain: .zero)
    await running.taskAPI?.stop(drain: .zero)
    async let socketIsClosed: Void? = running.operatorSocket?.server.stop(drain: .seconds(2))
    await running.http?.stop(drain: .seconds(2))
    await socketIsClosed
    await running.membership?.stop()
    await running.server?.stop()
    await running.endpoint?.close()
    await running.audit?.close()
    await running.clientStore?.close()
    // The parts cancel tasks when they are released, so that happens outside the lock.
    _ = parts.withLock { exchange(&$0, with: Parts()) }
    directory.withLock { $0 = nil }
  }

  /// Whether this agent has a client whose host shuts down.
  var isHostShuttingDown: Bool {
    get async { await parts.withLock { $0.client }?.isHostShuttingDown ?? false }
  }

  /// Whether the configuration asks for a goodbye on this signal.
  func leaves(on signal: Int32) -> Bool {
    signal == SIGINT ? settings.configuration.leaveOnInt : settings.configuration.leaveOnTerm
  }

  /// Returns when the server's core and the client have each answered.
  func waitForParts() async {
    let (server, client) = parts.withLock { ($0.server, $0.client) }
    await server?.waitForCore()
    _ = await client?.nodeID
  }

  /// All metrics as text; nil until the agent has started.
  func metrics() async -> String? { await parts.withLock { $0.api }?.metricsText() }

  /// Takes over what can change while the agent runs: the log level, the certificates, the replication token, and the client's metadata, host
  /// volumes, host networks and CNI configurations. Connections that are open go on
  /// with what they began with. Whatever else differs from the start is named in the log: it waits for a restart.
  /// - Parameter object: the same configuration as it was read.
  /// - Throws: `ConfigurationError` naming what can't be used; then everything is as it was.
  func reload(_ configuration: AgentConfiguration, _ object: JSONObject) async throws(ConfigurationError) {
    var checked = configuration
    // A development agent's own directory stands in no file.
    if checked.dataDir.isEmpty { checked.dataDir = settings.configuration.dataDir }
    try ConfigurationCheck.run(checked, object)
    let files = try TLSFiles(configuration)
    let (rpc, http) = (try files?.rpc(), try files?.http())
    let running = parts.withLock { $0 }
    if running.client != nil { try ConfigurationCheck.host(configuration.client) }
    if settings.configuration.tls.enableRPC != configuration.tls.enableRPC
      || settings.configuration.tls.enableHTTP != configuration.tls.enableHTTP
      || settings.configuration.tls.usesClusterCA != configuration.tls.usesClusterCA
    {
      logger.warn("enabling or disabling TLS requires a restart; the TLS configuration is unchanged")
    } else {
      if rpc != nil, running.server != nil, let files, let endpoint = running.endpoint,
        let serverPath = directory.withLock({ $0?.directory.serverPath })
      {
        try ServerNameCheck(serverPath: serverPath, endpoint: endpoint).follow(files)
      }
      if let http { try replaceHTTPSecurity(http) }
      if let rpc { running.endpoint?.security = rpc }
      if let files { certificates.watch(files.contents) }
      publishTags()
      await running.client?.addAttributes(certificates.published.attributes)
    }
    if let level = LogLevel(named: configuration.logLevel) { logger.level = level }
    await running.autoscaler?.reload()
    running.server?.replication.setReplicationToken(configuration.acl.replicationToken)
    await running.client?.reload(
      meta: configuration.client.meta, hostVolumes: configuration.client.offeredVolumes,
      hostNetworks: configuration.client.offeredNetworks)
    let waiting = ConfigurationDifference.options(from: self.object, to: object).filter { name in
      !name.hasPrefix("tls.")
        && !["log_level", "acl.replication_token", "client.meta", "client.host_volume", "client.host_network"].contains
        {
          (name + ".").hasPrefix($0 + ".")
        }
    }
    if !waiting.isEmpty {
      logger.warn("these changed options require a restart", ["options": waiting.joined(separator: ", ")])
    }
    logger.info("configuration reloaded", ["log_level": configuration.logLevel])
  }
}

extension Settings {
  /// The web UI that an HTTP server of this agent serves.
  func webUI(verifiesClients: Bool) -> WebUI {
    WebUI(
      configuration.ui, files: getenv("SERAI_UI_DIR").map { .directory(String(cString: $0)) } ?? .embedded,
      region: configuration.region, enforcesACLs: configuration.acl.enabled != false, verifiesClients: verifiesClients,
      hasTLS: configuration.tls.enableHTTP)
  }
}

/// The agent's data directory, given up when the last reference goes.
private final class OwnedDirectory: Sendable {
  let directory: DataDirectory

  init(_ path: String) throws(StorageError) { directory = try DataDirectory(owning: path) }
}

/// Finds the supervisor's executable: named by SERAI_SUPERVISOR, or beside this program.
enum SupervisorLocation {
  static func find() throws(ConfigurationError) -> String {
    if let named = getenv("SERAI_SUPERVISOR") { return String(cString: named) }
    guard let own = try? Files.readLink("/proc/self/exe") else {
      throw ConfigurationError("failed to read /proc/self/exe: is /proc mounted?")
    }
    let path =
      own.split(separator: "/", omittingEmptySubsequences: false).dropLast().joined(separator: "/")
      + "/serai-supervisor"
    guard access(path, X_OK) == 0 else {
      throw ConfigurationError(
        "\(path) is missing: install serai-supervisor beside serai, or name it in the environment variable SERAI_SUPERVISOR"
      )
    }
    return path
  }
}
