internal import Autoscaling
internal import ClientConfig
internal import Codec
internal import ConsulAPI
internal import Notifications
internal import Server
internal import WebUI

/// What the agent's files, flags and defaults say together, as far as this version acts on it. Member names are those of
/// `agent/self`; the names in files are in `agentSchema`.
struct AgentConfiguration: Record {
  var region = "global"
  var datacenter = "dc1"
  /// Empty: the host's name.
  var nodeName = ""
  var dataDir = ""
  var pluginDir = ""
  var logLevel = "INFO"
  var logJson = false
  var logFile = ""
  /// A Go duration; empty for a day.
  var logRotateDuration = ""
  var logRotateBytes = 0
  var logRotateMaxFiles = 0
  var enableSyslog = false
  var syslogFacility = "LOCAL0"
  var bindAddr = "0.0.0.0"
  var enableDebug = false
  var leaveOnInt = false
  var leaveOnTerm = false
  var httpHeaders: [String: String] = [:]
  var ports = PortsConfiguration()
  var addresses = AddressesConfiguration()
  var advertise = AddressesConfiguration()
  var client = ClientSection()
  var server = ServerSection()
  var acl = ACLSection()
  var tls = TLSSection()
  var limits = LimitsSection()
  var audit: AuditSection = AuditSection()
  var telemetry: TelemetrySection = TelemetrySection()
  /// One for each cluster; see `ConsulSection.resolve`.
  var consuls: [ConsulConfiguration] = []
  var ui: UIConfiguration = UIConfiguration()
  var plugins: [PluginSection] = []
  /// As they are written; `VaultSettings` reads them.
  var vaults: [JSONObject] = []
  var autopilot = AutopilotSection()

  mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Region", &region)
    v.field(2, "Datacenter", &datacenter)
    v.field(3, "NodeName", &nodeName)
    v.field(4, "DataDir", &dataDir)
    v.field(5, "PluginDir", &pluginDir)
    v.field(6, "LogLevel", &logLevel)
    v.field(7, "LogJson", &logJson)
    v.field(8, "LogFile", &logFile)
    v.field(9, "LogRotateDuration", &logRotateDuration)
    v.field(10, "LogRotateBytes", &logRotateBytes)
    v.field(11, "LogRotateMaxFiles", &logRotateMaxFiles)
    v.field(12, "BindAddr", &bindAddr)
    v.field(13, "EnableDebug", &enableDebug)
    v.field(14, "LeaveOnInt", &leaveOnInt)
    v.field(15, "LeaveOnTerm", &leaveOnTerm)
    v.field(16, "HTTPAPIResponseHeaders", &httpHeaders)
    v.field(17, "Ports", &ports)
    v.field(18, "Addresses", &addresses)
    v.field(19, "AdvertiseAddrs", &advertise)
    v.field(20, "Client", &client)
    v.field(21, "Server", &server)
    v.field(22, "ACL", &acl)
    v.field(23, "TLSConfig", &tls)
    v.field(24, "Limits", &limits)
    v.field(25, "Plugins", &plugins)
    v.field(26, "Autopilot", &autopilot)
    v.field(27, "EnableSyslog", &enableSyslog)
    v.field(28, "SyslogFacility", &syslogFacility)
    v.field(65, "Audit", &audit)
    v.field(70, "Vaults", &vaults)
    v.field(80, "Consuls", &consuls)
    v.field(100, "UI", &ui)
    v.field(145, "Telemetry", &telemetry)
  }
}

/// TCP (and, for serf, UDP) ports. 0 takes any free one.
struct PortsConfiguration: Record {
  var http = 4646
  var rpc = 4647
  var serf = 4648
  /// The catalog's name server: nil for 8600 if that is free, and 0 or -1 for none.
  var dns: Int?
  /// The catalog's Consul API: 0 or -1 for none.
  var consulAPI: Int = 0

  mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "HTTP", &http)
    v.field(2, "RPC", &rpc)
    v.field(3, "Serf", &serf)
    v.field(85, "DNS", &dns)
    v.field(86, "ConsulAPI", &consulAPI)
  }
}

/// Addresses to bind to, or to tell others; empty for `bind_addr`, or for what can be reached.
struct AddressesConfiguration: Record {
  var http = ""
  var rpc = ""
  var serf = ""
  /// These two are never advertised, and are 127.0.0.1 when empty.
  var dns: String = ""
  var consulAPI: String = ""

  mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "HTTP", &http)
    v.field(2, "RPC", &rpc)
    v.field(3, "Serf", &serf)
    v.field(85, "DNS", &dns, .omitEmpty)
    v.field(86, "ConsulAPI", &consulAPI, .omitEmpty)
  }
}

/// How the leader looks after the members of a new cluster.
struct AutopilotSection: Record {
  var cleanupDeadServers = true
  var serverStabilizationTime = Nanoseconds.seconds(10)
  var lastContactThreshold = Nanoseconds.milliseconds(200)
  var maxTrailingLogs: UInt64 = 250
  var minQuorum = 0

  mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "CleanupDeadServers", &cleanupDeadServers)
    v.field(2, "ServerStabilizationTime", &serverStabilizationTime)
    v.field(3, "LastContactThreshold", &lastContactThreshold)
    v.field(4, "MaxTrailingLogs", &maxTrailingLogs)
    v.field(5, "MinQuorum", &minQuorum)
  }
}

struct ServerSection: Record {
  var enabled = false
  /// 0 means that the server waits to be joined.
  var bootstrapExpect = 0
  var encryptKey = ""
  var retryJoin: [String] = []
  var startJoin: [String] = []
  var retryMax = 0
  var retryInterval = Nanoseconds.seconds(30)
  var rejoinAfterLeave = false
  var serverJoin = JoinSection()
  var heartbeatGrace = Nanoseconds.seconds(4)
  var minHeartbeatTTL = Nanoseconds.seconds(10)
  var maxHeartbeatsPerSecond = 1000
  var maxNodeLossPercent = 50
  var failoverHeartbeatTTL: Nanoseconds = .minutes(5)
  var prepareUpdates: Bool = true
  var templateRollouts: Bool = true
  var nodeGCThreshold = "24h"
  var jobGCInterval = "5m"
  var jobGCThreshold = "4h"
  var evalGCThreshold = "1h"
  var batchEvalGCThreshold = "24h"
  var deploymentGCThreshold = "1h"
  var aclTokenGCThreshold: String = "1h"
  var csiPluginGCThreshold: String = "1h"
  var raftSnapshotThreshold = 8192
  var raftSnapshotInterval = Nanoseconds.seconds(10)
  var raftTrailingLogs = 10240
  var jobDefaultPriority = 50
  var jobMaxPriority = 100
  var jobMaxCount = 50_000
  var jobTrackedVersions = 6
  var jobMaxSourceSize = "1M"
  var defaultSchedulerConfig = JSONValue.null
  var authoritativeRegion: String = ""
  var variablesKeyFile = ""
  var introduction: IntroductionConfiguration = IntroductionConfiguration()
  var mesh: MeshConfiguration = MeshConfiguration()
  var oidcIssuer = ""
  var identityAlgorithm = "RS256"
  var autoscaler: AutoscalerConfiguration = AutoscalerConfiguration()
  var notify: [NotifyConfiguration] = []

  mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Enabled", &enabled)
    v.field(2, "BootstrapExpect", &bootstrapExpect)
    v.field(4, "EncryptKey", &encryptKey)
    v.field(5, "RetryJoin", &retryJoin)
    v.field(6, "ServerJoin", &serverJoin)
    v.field(7, "HeartbeatGrace", &heartbeatGrace)
    v.field(8, "MinHeartbeatTTL", &minHeartbeatTTL)
    v.field(9, "MaxHeartbeatsPerSecond", &maxHeartbeatsPerSecond)
    v.field(10, "NodeGCThreshold", &nodeGCThreshold)
    v.field(11, "JobGCInterval", &jobGCInterval)
    v.field(12, "JobGCThreshold", &jobGCThreshold)
    v.field(13, "EvalGCThreshold", &evalGCThreshold)
    v.field(14, "BatchEvalGCThreshold", &batchEvalGCThreshold)
    v.field(15, "DeploymentGCThreshold", &deploymentGCThreshold)
    v.field(16, "RaftSnapshotThreshold", &raftSnapshotThreshold)
    v.field(17, "RaftTrailingLogs", &raftTrailingLogs)
    v.field(18, "JobDefaultPriority", &jobDefaultPriority)
    v.field(19, "JobMaxPriority", &jobMaxPriority)
    v.field(20, "JobMaxCount", &jobMaxCount)
    v.field(21, "JobTrackedVersions", &jobTrackedVersions)
    v.field(22, "JobMaxSourceSize", &jobMaxSourceSize)
    v.field(23, "DefaultSchedulerConfig", &defaultSchedulerConfig)
    v.field(24, "StartJoin", &startJoin)
    v.field(25, "RetryMaxAttempts", &retryMax)
    v.field(26, "RetryInterval", &retryInterval)
    v.field(27, "RejoinAfterLeave", &rejoinAfterLeave)
    v.field(28, "VariablesKeyFile", &variablesKeyFile)
    v.field(29, "RaftSnapshotInterval", &raftSnapshotInterval)
    v.field(30, "MaxNodeLossPercent", &maxNodeLossPercent)
    v.field(31, "FailoverHeartbeatTTL", &failoverHeartbeatTTL)
    v.field(190, "PrepareUpdates", &prepareUpdates)
    v.field(191, "TemplateRollouts", &templateRollouts)
    v.field(60, "ACLTokenGCThreshold", &aclTokenGCThreshold)
    v.field(65, "ClientIntroduction", &introduction)
    v.field(70, "OIDCIssuer", &oidcIssuer)
    v.field(71, "IdentityAlgorithm", &identityAlgorithm)
    v.field(90, "CSIPluginGCThreshold", &csiPluginGCThreshold)
    v.field(115, "Autoscaler", &autoscaler)
    v.field(116, "Notify", &notify)
    v.field(120, "Mesh", &mesh)
    v.field(135, "AuthoritativeRegion", &authoritativeRegion)
  }
}

struct JoinSection: Record {
  var retryJoin: [String] = []
  var startJoin: [String] = []
  var retryMax = 0
  var retryInterval = Nanoseconds.seconds(30)

  mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "RetryJoin", &retryJoin)
    v.field(2, "StartJoin", &startJoin)
    v.field(3, "RetryMaxAttempts", &retryMax)
    v.field(4, "RetryInterval", &retryInterval)
  }
}

struct ClientSection: Record {
  var enabled = false
  var stateDir = ""
  var allocDir = ""
  var servers: [String] = []
  var serverJoin = JoinSection()
  var nodeClass = ""
  var nodePool = "default"
  var options: [String: String] = [:]
  var meta: [String: String] = [:]
  /// Host path → path in the task; empty for the default set.
  var chrootEnv: [String: String] = [:]
  var fingerprinters: [FingerprinterSettings] = []
  var networkInterface = ""
  var networkSpeed = 0
  var cpuCompute = 0
  var memoryMB = 0
  var diskTotalMB = 0
  var diskFreeMB = 0
  var reservableCores = ""
  var maxKillTimeout = "30s"
  var minDynamicPort = 20_000
  var maxDynamicPort = 32_000
  var gcInterval = Nanoseconds.minutes(1)
  var gcMaxAllocs = 50
  /// 0 for no limit.
  var nodeMaxAllocs = 0
  var gcDiskUsageThreshold = 80
  var gcInodeUsageThreshold = 70
  var disableRemoteExec = false
  var enforceEphemeralDisk: Bool = false
  var oomKillsTask: Bool = false
  var lxcfsDir: String = ""
  var copyLargeChroot: Bool?
  var defaultIneligible: Bool = false
  var reserved = ReservedSection()
  var hostVolumes: [String: HostVolumeSection] = [:]
  var dynamicHostVolumes: HostVolumeSettings = HostVolumeSettings()
  var hostNetworks: [String: HostNetworkSection] = [:]
  var networks: NetworkConfiguration = NetworkConfiguration()
  var cgroupParent = ""
  var introductionToken: String = ""
  var artifact = ArtifactSection()
  var templates: TemplateSettings = TemplateSettings()
  var images: ImagesSection = ImagesSection()
  var logSinks: [LogSinkSection] = []
  /// Nil where the block is absent: then nothing is drained.
  var drain: DrainSection?

  mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Enabled", &enabled)
    v.field(2, "StateDir", &stateDir)
    v.field(3, "AllocDir", &allocDir)
    v.field(4, "Servers", &servers)
    v.field(5, "ServerJoin", &serverJoin)
    v.field(6, "NodeClass", &nodeClass)
    v.field(7, "NodePool", &nodePool)
    v.field(8, "Options", &options)
    v.field(9, "Meta", &meta)
    v.field(10, "ChrootEnv", &chrootEnv)
    v.field(165, "Fingerprinters", &fingerprinters)
    v.field(11, "NetworkInterface", &networkInterface)
    v.field(12, "NetworkSpeed", &networkSpeed)
    v.field(13, "CpuCompute", &cpuCompute)
    v.field(14, "MemoryMB", &memoryMB)
    v.field(15, "DiskTotalMB", &diskTotalMB)
    v.field(16, "DiskFreeMB", &diskFreeMB)
    v.field(17, "ReservableCores", &reservableCores)
    v.field(18, "MaxKillTimeout", &maxKillTimeout)
    v.field(19, "MinDynamicPort", &minDynamicPort)
    v.field(20, "MaxDynamicPort", &maxDynamicPort)
    v.field(21, "GCInterval", &gcInterval)
    v.field(22, "GCMaxAllocs", &gcMaxAllocs)
    v.field(23, "GCDiskUsageThreshold", &gcDiskUsageThreshold)
    v.field(24, "GCInodeUsageThreshold", &gcInodeUsageThreshold)
    v.field(26, "DisableRemoteExec", &disableRemoteExec)
    v.field(191, "EnforceEphemeralDisk", &enforceEphemeralDisk)
    v.field(192, "OOMKillsTask", &oomKillsTask)
    v.field(195, "LXCFSDir", &lxcfsDir)
    v.field(196, "CopyLargeChroot", &copyLargeChroot)
    v.field(210, "DefaultIneligible", &defaultIneligible)
    v.field(27, "Reserved", &reserved)
    v.field(28, "HostVolumes", &hostVolumes)
    v.field(105, "HostVolumesDir", &dynamicHostVolumes.directory)
    v.field(106, "HostVolumePluginDir", &dynamicHostVolumes.pluginDirectory)
    v.field(107, "GCVolumesOnNodeGC", &dynamicHostVolumes.areCollectedWithNode)
    v.field(29, "HostNetworks", &hostNetworks)
    v.field(50, "CNIPath", &networks.pluginPath)
    v.field(51, "CNIConfigDir", &networks.configDirectory)
    v.field(52, "BridgeNetworkName", &networks.bridgeName)
    v.field(53, "BridgeNetworkSubnet", &networks.subnet)
    v.field(54, "BridgeNetworkSubnetIPv6", &networks.subnetIPv6)
    v.field(55, "BridgeNetworkHairpinMode", &networks.hairpin)
    v.field(56, "BridgeNetworkIsolateNamespaces", &networks.isolatesNamespaces)
    v.field(57, "BridgeNetworkBlockedCIDRs", &networks.blockedNetworks)
    v.field(58, "BindWildcardDefaultHostNetwork", &networks.mapsEveryAddress)
    v.field(181, "BindWildcardContainerPorts", &networks.mapsContainerPortsLikeGroups)
    v.field(182, "PreferredAddressFamily", &networks.preferredFamily)
    v.field(230, "BridgeNetworkAllowRouting", &networks.allowsRouting)
    v.field(30, "CgroupParent", &cgroupParent)
    v.field(65, "IntroToken", &introductionToken)
    v.field(31, "Artifact", &artifact)
    v.field(108, "TemplateConfig", &templates)
    v.field(32, "NodeMaxAllocs", &nodeMaxAllocs)
    v.field(33, "Drain", &drain)
    v.field(50, "Images", &images)
    v.field(155, "LogSinks", &logSinks)
  }
}

/// `client { drain_on_shutdown }`.
struct DrainSection: Record {
  /// 0 for none.
  var deadline = Nanoseconds.hours(1)
  var force = false
  var ignoreSystemJobs = false

  mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Deadline", &deadline)
    v.field(2, "Force", &force)
    v.field(3, "IgnoreSystemJobs", &ignoreSystemJobs)
  }
}

/// `client { artifact }`.
struct ArtifactSection: Record {
  var httpReadTimeout = "30m"
  var httpMaxSize = "100GB"
  var decompressionFileCountLimit = 4096
  var decompressionSizeLimit = "100GB"
  var gitTimeout: String = "30m"
  var s3Timeout: String = "30m"
  var gcsTimeout: String = "30m"
  /// Names separated by commas.
  var setEnvironmentVariables: String = ""

  mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "HTTPReadTimeout", &httpReadTimeout)
    v.field(2, "HTTPMaxSize", &httpMaxSize)
    v.field(3, "DecompressionFileCountLimit", &decompressionFileCountLimit)
    v.field(4, "DecompressionSizeLimit", &decompressionSizeLimit)
    v.field(5, "GitTimeout", &gitTimeout)
    v.field(6, "S3Timeout", &s3Timeout)
    v.field(7, "GCSTimeout", &gcsTimeout)
    v.field(8, "SetEnvironmentVariables", &setEnvironmentVariables)
  }
}

struct ReservedSection: Record {
  var cpu = 0
  var cores = ""
  var memoryMB = 0
  var diskMB = 0
  /// "22,80,8500-8600".
  var reservedPorts = ""

  mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "CPU", &cpu)
    v.field(2, "Cores", &cores)
    v.field(3, "MemoryMB", &memoryMB)
    v.field(4, "DiskMB", &diskMB)
    v.field(5, "ReservedPorts", &reservedPorts)
  }
}

struct HostVolumeSection: Record {
  var name = ""
  var path = ""
  var readOnly = false

  mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Name", &name)
    v.field(2, "Path", &path)
    v.field(3, "ReadOnly", &readOnly)
  }
}

struct HostNetworkSection: Record {
  var name = ""
  var cidr = ""
  var interface = ""
  var reservedPorts = ""

  mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Name", &name)
    v.field(2, "CIDR", &cidr)
    v.field(3, "Interface", &interface)
    v.field(4, "ReservedPorts", &reservedPorts)
  }
}

struct TLSSection: Record {
  var enableHTTP = false
  var enableRPC = false
  /// Paths of PEM files.
  var caFile = ""
  var certFile = ""
  var keyFile = ""
  /// Servers must have a certificate for `server.<region>.nomad`. Nil leaves that to `ServerNameWatch` and `ServerNameMemory`.
  var verifyServerHostname: Bool?
  /// HTTP clients must have a certificate of the CA.
  var verifyHTTPSClient = false
  /// The RPC port takes both, while a cluster is moved to TLS.
  var rpcUpgradeMode = false
  var minVersion = ""
  /// Names separated by commas.
  var cipherSuites = ""

  mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "EnableHTTP", &enableHTTP)
    v.field(2, "EnableRPC", &enableRPC)
    v.field(3, "CAFile", &caFile)
    v.field(4, "CertFile", &certFile)
    v.field(5, "KeyFile", &keyFile)
    v.field(6, "VerifyServerHostname", &verifyServerHostname)
    v.field(7, "VerifyHTTPSClient", &verifyHTTPSClient)
    v.field(8, "RPCUpgradeMode", &rpcUpgradeMode)
    v.field(9, "TLSMinVersion", &minVersion)
    v.field(10, "TLSCipherSuites", &cipherSuites)
  }
}

struct LimitsSection: Record {
  var httpMaxConnsPerClient = 100
  var rpcMaxConnsPerClient = 100

  mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "HTTPMaxConnsPerClient", &httpMaxConnsPerClient)
    v.field(2, "RPCMaxConnsPerClient", &rpcMaxConnsPerClient)
  }
}

struct PluginSection: Record {
  var name = ""
  var args: [String] = []
  var config = JSONValue.null

  mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Name", &name)
    v.field(2, "Args", &args)
    v.field(3, "Config", &config)
  }
}
