internal import Artifact
internal import ClientConfig
internal import Codec
internal import ConsulAPI
internal import Doctor
internal import Fingerprint
internal import Glibc
internal import Linux
internal import Membership
internal import Model
internal import Net
internal import Replica
internal import Server
internal import Transport

/// The configuration as each part of the agent takes it.
struct Settings {
  let configuration: AgentConfiguration
  let isDevelopment: Bool
  let nodeName: String
  let version: String
  /// What `-config` named, in order.
  let files: [String]
  /// The address that others reach this agent at.
  let advertisedHost: String

  init(_ configuration: AgentConfiguration, isDevelopment: Bool, version: String, files: [String] = []) {
    self.files = files
    self.configuration = configuration
    self.isDevelopment = isDevelopment
    self.version = version
    nodeName = configuration.nodeName.isEmpty ? Self.hostName() : configuration.nodeName
    let bind = configuration.bindAddr
    advertisedHost = Self.isEverywhere(bind) ? Self.reachableAddress() : bind
  }

  /// Whoever listens everywhere is reached at the address that its own packets leave from, or at one of its interfaces where
  /// no route leads away, as in a network of its own.
  private static func reachableAddress() -> String {
    OwnAddress.outgoing ?? InterfaceAddress.reachable(among: InterfaceAddress.ofThisHost())?.address ?? "127.0.0.1"
  }

  /// Where the HTTP API listens: `addresses { http }` may have several, with spaces between them.
  var httpHosts: [String] {
    let given = configuration.addresses.http.isEmpty ? configuration.bindAddr : configuration.addresses.http
    return given.isEmpty ? ["0.0.0.0"] : given.split(separator: " ").map(String.init)
  }
  var rpcHost: String { configuration.addresses.rpc.isEmpty ? configuration.bindAddr : configuration.addresses.rpc }

  static func isEverywhere(_ host: String) -> Bool { ["0.0.0.0", "::", ""].contains(host) }

  /// Where this agent is reached that listens on `host`.
  func reachable(_ host: String) -> String { Self.isEverywhere(host) ? advertisedHost : host }

  /// `host:port` of the server's RPC as others are told.
  func advertisedRPC(port: UInt16) -> String { advertised(configuration.advertise.rpc, listeningOn: rpcHost, port) }

  /// What `advertise` says, which may leave the port out, or where the agent listens.
  private func advertised(_ given: String, listeningOn host: String, _ port: UInt16) -> String {
    // Checked by `ConfigurationCheck` before.
    guard !given.isEmpty, let told = HostPort(given, defaultPort: port) else {
      return hostPort(reachable(host), port)
    }
    return told.description
  }

  var serfHost: String { configuration.addresses.serf.isEmpty ? configuration.bindAddr : configuration.addresses.serf }

  /// Where others reach a server besides RPC.
  var listeners: ServerListeners {
    let (ports, advertise) = (configuration.ports, configuration.advertise)
    let consulHost: String = consulAPIHosts.first { IPAddress($0)?.isLoopback != true } ?? ""
    return ServerListeners(
      http: advertised(advertise.http, listeningOn: httpHosts.first ?? "", UInt16(clamping: ports.http)),
      serf: advertised(advertise.serf, listeningOn: serfHost, UInt16(clamping: ports.serf)),
      consulAPI: ports.consulAPI > 0 ? hostPort(reachable(consulHost), ports.consulAPI) : "")
  }

  /// Gossip is sent to numeric addresses only, so an advertised DNS name is looked up.
  func gossipAddress(of host: String) async throws(RPCError) -> String {
    if IPAddress(host) != nil { return host }
    let found: [String] = try await Resolver.addresses(host, 1).map(\.host)
    // Debian's /etc/hosts gives the host's own name a loopback address, at which no other machine finds it.
    let remote: [String] = found.filter { !$0.hasPrefix("127.") && $0 != "::1" }
    if remote.isEmpty, host != "localhost" { return reachable(serfHost) }
    let usable: [String] = remote.isEmpty ? found : remote
    return usable.first { $0.contains(":") == serfHost.contains(":") } ?? usable.first ?? host
  }

  /// What the gossip pool is told of this server.
  func membership(folder: String, id: Identifier, rpcPort: UInt16) throws(ConfigurationError) -> MembershipConfiguration
  {
    let section = configuration.server
    var result = MembershipConfiguration(name: "\(nodeName).\(configuration.region)", id: id, folder: folder)
    result.region = configuration.region
    result.datacenter = configuration.datacenter
    result.version = version
    result.logFormat = LogFormat.newest
    result.rpcAddress = advertisedRPC(port: rpcPort)
    (result.httpAddress, result.consulAPIAddress) = (listeners.http, listeners.consulAPI)
    result.expect = section.bootstrapExpect
    result.bindHost = serfHost
    result.port = UInt16(clamping: configuration.ports.serf)
    result.advertisedHost = reachable(serfHost)
    if !configuration.advertise.serf.isEmpty {
      do throws(RPCError) {
        let (host, port) = try Resolver.split(configuration.advertise.serf, defaultPort: 0)
        result.advertisedHost = host
        result.advertisedPort = port == 0 ? nil : port
      } catch {
        throw ConfigurationError("advertise.serf: \(error.message)")
      }
    }
    result.encryptKey = section.encryptKey
    result.rejoinsAfterLeave = section.rejoinAfterLeave
    return result
  }

  /// Servers to join, at the start and again and again.
  var joins: (start: [String], retry: [String], max: Int, interval: Nanoseconds) {
    let section = configuration.server
    let block = section.serverJoin
    return (
      section.startJoin + block.startJoin, section.retryJoin + block.retryJoin, max(section.retryMax, block.retryMax),
      block.retryInterval == .seconds(30) ? section.retryInterval : block.retryInterval
    )
  }

  /// Nil where the file says nothing beyond the defaults: then they are no entry of the log.
  private var autopilot: AutopilotConfiguration? {
    let section = configuration.autopilot
    var result = AutopilotConfiguration()
    result.cleanupDeadServers = section.cleanupDeadServers
    result.serverStabilizationTime = section.serverStabilizationTime.description
    result.lastContactThreshold = section.lastContactThreshold.description
    result.maxTrailingLogs = section.maxTrailingLogs
    result.minQuorum = section.minQuorum
    return result == AutopilotConfiguration() ? nil : result
  }

  func server(logPath: String, snapshotsPath: String, rpcPort: UInt16) throws(ConfigurationError) -> ServerConfiguration
  {
    var result = ServerConfiguration()
    let section = configuration.server
    result.name = "\(nodeName).\(configuration.region)"
    result.region = configuration.region
    result.datacenter = configuration.datacenter
    if !section.authoritativeRegion.isEmpty { result.authoritativeRegion = section.authoritativeRegion }
    result.logPath = logPath
    result.snapshotsPath = snapshotsPath
    result.advertisedRPCAddress = advertisedRPC(port: rpcPort)
    result.listeners = listeners
    result.bootstrapExpect = section.bootstrapExpect
    result.autopilotConfiguration = autopilot
    result.introduction = section.introduction
    result.mesh = section.mesh
    if configuration.tls.enableRPC, configuration.tls.verifyServerHostname == true {
      result.serverCertificateName = "server.\(configuration.region).nomad"
    }
    result.duties.minHeartbeatTTL = section.minHeartbeatTTL
    result.duties.maxHeartbeatsPerSecond = Double(section.maxHeartbeatsPerSecond)
    result.duties.heartbeatGrace = section.heartbeatGrace
    (result.duties.preparesUpdates, result.duties.rollsOutTemplates) = (
      section.prepareUpdates, section.templateRollouts
    )
    // A number without a unit is ignored. Taken as nanoseconds, it would turn every hold off.
    let failover: Nanoseconds = section.failoverHeartbeatTTL
    if failover == .zero || failover >= .milliseconds(1) { result.duties.failoverHeartbeatTTL = failover }
    result.duties.nodeLossLimit = Double(section.maxNodeLossPercent) / 100
    result.duties.evalGCThreshold = duration(section.evalGCThreshold)
    result.duties.batchEvalGCThreshold = duration(section.batchEvalGCThreshold)
    result.duties.aclTokenGCThreshold = duration(section.aclTokenGCThreshold)
    result.duties.jobGCThreshold = duration(section.jobGCThreshold)
    result.duties.nodeGCThreshold = duration(section.nodeGCThreshold)
    result.duties.deploymentGCThreshold = duration(section.deploymentGCThreshold)
    result.duties.csiPluginGCThreshold = duration(section.csiPluginGCThreshold)
    result.duties.gcInterval = duration(section.jobGCInterval)
    result.snapshotThreshold = UInt64(clamping: section.raftSnapshotThreshold)
    result.snapshotInterval = section.raftSnapshotInterval
    result.trailingLogs = UInt64(clamping: section.raftTrailingLogs)
    result.jobDefaultPriority = section.jobDefaultPriority
    result.jobMaxPriority = section.jobMaxPriority
    result.jobMaxCount = section.jobMaxCount
    result.identity = configuration.identity
    for cluster in configuration.consuls { result.consulIdentities[cluster.name] = cluster.identities }
    result.jobTrackedVersions = max(section.jobTrackedVersions, 1)
    result.jobMaxSourceBytes = try byteCount(section.jobMaxSourceSize, "server.job_max_source_size")
    if section.defaultSchedulerConfig != .null {
      result.schedulerConfiguration = try ConfigurationError.wrapping("server.default_scheduler_config") {
        try JSON.decode(
          SchedulerConfiguration.self, from: JSON.encode(section.defaultSchedulerConfig))
      }
      if let problem = result.schedulerConfiguration?.batchQueue?.problem {
        throw ConfigurationError("server.default_scheduler_config.\(problem)")
      }
    }
    return result
  }

  /// Reads `1M`, `512KiB` or a plain number of bytes.
  private func byteCount(_ text: String, _ name: String) throws(ConfigurationError) -> Int {
    guard let size = ByteSize.parse(text).map({ Int(clamping: $0) })
    else { throw ConfigurationError("\(name): \"\(text)\" is not a size such as 1M or 512KiB") }
    return size
  }

  /// Checked by `ConfigurationCheck` before.
  private func duration(_ text: String) -> Nanoseconds { Nanoseconds(parsing: text) ?? .zero }

  func client(
    stateDirectory: String, allocationDirectory: String, servers: [String], httpPort: UInt16, supervisorPath: String
  ) -> ClientConfiguration {
    let section = configuration.client
    var result = ClientConfiguration(
      stateDirectory: section.stateDir.isEmpty ? stateDirectory : section.stateDir,
      allocationDirectory: section.allocDir.isEmpty ? allocationDirectory : section.allocDir)
    result.servers = servers
    let fromEnvironment: String = getenv("NOMAD_CLIENT_INTRO_TOKEN").map { String(cString: $0) } ?? ""
    result.introductionToken = fromEnvironment.isEmpty ? section.introductionToken : fromEnvironment
    result.nodeName = nodeName
    result.nodeClass = section.nodeClass
    result.nodePool = section.nodePool.isEmpty ? "default" : section.nodePool
    result.datacenter = configuration.datacenter
    result.region = configuration.region
    result.meta = section.meta
    result.options = section.options
    result.fingerprinters = section.fingerprinters
    result.reserved.cpuMHz = section.reserved.cpu
    result.reserved.cores = section.reserved.cores
    result.reservableCores = section.reservableCores
    result.reserved.memoryMB = section.reserved.memoryMB
    result.reserved.diskMB = section.reserved.diskMB
    result.reserved.ports = section.reserved.reservedPorts
    result.chrootEnvironment = section.chrootEnv.isEmpty ? nil : section.chrootEnv
    result.hostNetworks = section.offeredNetworks
    result.hostVolumes = section.offeredVolumes
    result.dynamicHostVolumes = section.dynamicHostVolumes
    for (setting, name) in [
      (\HostVolumeSettings.directory, "host_volumes"), (\.pluginDirectory, "host_volume_plugins"),
    ]
    where section.dynamicHostVolumes[keyPath: setting].isEmpty {
      result.dynamicHostVolumes[keyPath: setting] = "\(configuration.dataDir)/\(name)"
    }
    result.networks = section.networks
    result.networks.advertisedHost = HostPort(configuration.advertise.rpc, defaultPort: 0)?.host ?? ""
    if !configuration.addresses.dns.isEmpty { result.dnsAddress = configuration.addresses.dns }
    result.dnsPort = configuration.ports.dns.map { max($0, 0) } ?? (configuration.addresses.dns.isEmpty ? nil : 8600)
    result.agentPorts = [Int(httpPort), configuration.ports.rpc, configuration.ports.serf, result.dnsPort ?? 0]
    result.networkInterface = section.networkInterface
    result.networkSpeed = section.networkSpeed
    result.cpuTotalCompute = section.cpuCompute
    result.memoryTotalMB = section.memoryMB
    result.diskTotalMB = section.diskTotalMB
    result.diskFreeMB = section.diskFreeMB
    result.minimumDynamicPort = section.minDynamicPort
    result.maximumDynamicPort = section.maxDynamicPort
    result.maxKillTimeout = duration(section.maxKillTimeout)
    result.garbageCollection.interval = section.gcInterval
    result.garbageCollection.diskUsageThreshold = Double(section.gcDiskUsageThreshold)
    result.garbageCollection.inodeUsageThreshold = Double(section.gcInodeUsageThreshold)
    result.garbageCollection.maxAllocations = section.gcMaxAllocs
    for plugin in configuration.plugins {
      result.plugins[plugin.name] = plugin.config.objectValue ?? JSONObject()
      result.pluginArguments[plugin.name] = plugin.args
    }
    result.pluginDirectory =
      configuration.pluginDir.isEmpty ? configuration.dataDir + "/plugins" : configuration.pluginDir
    result.images = section.images.settings
    result.logSinks = section.logSinks.compactMap(\.configuration)
    result.consul = configuration.consuls
    result.templates = section.templates
    let artifact = section.artifact
    result.artifacts.timeout = .nanoseconds(duration(artifact.httpReadTimeout).count)
    for (text, limit) in [
      (artifact.gitTimeout, \ArtifactLimits.gitTimeout), (artifact.s3Timeout, \.s3Timeout),
      (artifact.gcsTimeout, \.gcsTimeout),
    ] {
      // 0 sets no limit.
      let nanoseconds = duration(text).count
      result.artifacts[keyPath: limit] = .nanoseconds(nanoseconds > 0 ? nanoseconds : .max / 2)
    }
    for name in artifact.setEnvironmentVariables.split(whereSeparator: { $0 == "," || $0 == " " }).map(String.init) {
      result.artifacts.environment[name] = getenv(name).map { String(cString: $0) }
    }
    if ["true", "1"].contains((section.options["artifact.use_instance_role"] ?? "true").lowercased()) {
      result.artifacts.instanceRoleEnvironment = InstanceRole.variables.reduce(into: [:]) { found, name in
        found[name] = getenv(name).map { String(cString: $0) }
      }
    }
    result.artifacts.downloadBytes = ByteSize.parse(artifact.httpMaxSize) ?? result.artifacts.downloadBytes
    result.artifacts.files = artifact.decompressionFileCountLimit
    result.artifacts.unpackedBytes =
      ByteSize.parse(artifact.decompressionSizeLimit) ?? result.artifacts.unpackedBytes
    result.artifacts.hostPaths = (section.options["artifact.allow_host_paths"] ?? "").split(separator: ",").map {
      String($0.drop { $0 == " " })
    }
    result.drainOnShutdown = section.drain.map { block in
      var spec = DrainSpec()
      spec.deadline = block.force ? .seconds(-1) : block.deadline
      spec.ignoreSystemJobs = block.ignoreSystemJobs
      return spec
    }
    result.disablesRemoteExec = section.disableRemoteExec
    result.enforcesEphemeralDisk = section.enforceEphemeralDisk
    result.oomKillsTask = section.oomKillsTask
    result.lxcfsDirectory = section.lxcfsDir
    result.dataDirectory = configuration.dataDir
    result.instance = Installation.agentInstance(in: configuration.dataDir).map {
      String(XXHash64.hash(Array($0.utf8)), radix: 16)
    }
    result.copiesLargeChroot = section.copyLargeChroot
    result.startsIneligible = section.defaultIneligible
    result.supervisorPath = supervisorPath
    result.supervisorCgroup = supervisorCgroup(stateDirectory: result.stateDirectory).group
    result.httpAddress = advertised(configuration.advertise.http, listeningOn: httpHosts.first ?? "", httpPort)
    result.tlsEnabled = configuration.tls.enableHTTP
    // A server's own client shares its endpoint.
    result.followsServerNames = configuration.tls.omitsServerNameCheck && !configuration.server.enabled
    result.nodeMaxAllocations = section.nodeMaxAllocs
    result.version = version
    result.vaults = VaultSettings(configuration.vaults).clusters
    result.isDevelopment = isDevelopment
    return result
  }

  /// The supervisor's control group, and the one that the configuration asks for.
  func supervisorCgroup(stateDirectory: String) -> (group: String, wanted: String) {
    CgroupParent(configuration.client.cgroupParent).resolve(name: ownCgroup, stateDirectory: stateDirectory)
  }

  /// The control group of an agent whose configuration names none. Every data directory has its own: a supervisor ends
  /// what it does not know in its group, which must never be the tasks of another agent of this host.
  var ownCgroup: String {
    let digits = String(XXHash64.hash(Array(configuration.dataDir.utf8)), radix: 16)
    return "serai-" + String(repeating: "0", count: 16 - digits.count) + digits
  }

  static func hostName() -> String {
    var buffer = [CChar](repeating: 0, count: 256)
    guard gethostname(&buffer, 255) == 0 else { return "localhost" }
    return String(decoding: buffer.prefix { $0 != 0 }.map { UInt8(truncatingIfNeeded: $0) }, as: UTF8.self)
  }
}

extension ClientSection {
  /// The `host_network` blocks as the node offers them.
  var offeredNetworks: [HostNetworkInfo] {
    hostNetworks.sorted { $0.key < $1.key }.map { name, network in
      var info = HostNetworkInfo()
      info.name = name
      info.cidr = network.cidr
      info.interface = network.interface
      info.reservedPorts = network.reservedPorts
      return info
    }
  }

  /// The `host_volume` blocks as the node offers them.
  var offeredVolumes: [String: HostVolumeInfo] {
    hostVolumes.mapValues { volume in
      var info = HostVolumeInfo()
      info.path = volume.path
      info.readOnly = volume.readOnly
      return info
    }
  }
}
