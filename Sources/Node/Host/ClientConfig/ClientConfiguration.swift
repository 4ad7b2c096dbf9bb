public import Artifact
public import Codec
public import ConsulAPI
public import HTTP
public import Images
public import LogForwarding
public import Model
public import VaultAPI

/// Everything a client is told by its agent's configuration (`client` block and what it needs of the others).
public struct ClientConfiguration: Sendable {
  /// What of the node is kept from allocations (`reserved` block).
  public struct Reserved: Sendable, Equatable {
    /// MHz, all cores together.
    public var cpuMHz = 0
    /// cpuset list notation.
    public var cores = ""
    /// MiB.
    public var memoryMB = 0
    /// MiB.
    public var diskMB = 0
    /// Such as `22,80,8500-8600`.
    public var ports = ""

    /// Nothing reserved.
    public init() {}
  }

  /// Serves the Task API sockets; nil for none.
  public var taskAPI: HTTPServer?
  /// The enabled `vault` blocks.
  public var vaults: [VaultConfiguration] = []

  /// When ended allocations' directories are deleted (`gc_*`).
  public struct GarbageCollection: Sendable, Equatable {
    /// How often the thresholds are looked at.
    public var interval = Nanoseconds.minutes(1)
    /// Of 100, of the file system that holds the allocation directories.
    public var diskUsageThreshold = 80.0
    /// Of 100, of the same file system's inodes.
    public var inodeUsageThreshold = 70.0
    /// So many directories of ended allocations may stay.
    public var maxAllocations = 50
    /// How long an ended allocation is spared by that count, so that who follows its logs can read their end.
    public var grace: Nanoseconds = .seconds(10)

    /// Nomad's defaults.
    public init() {}
  }

  /// `<data_dir>/client`: the client's own files. Must exist.
  public var stateDirectory: String
  /// `<data_dir>/alloc`: allocation directories.
  public var allocationDirectory: String
  /// The agent's `data_dir`, which usually holds both of these.
  public var dataDirectory: String?
  /// `host:port` of the servers' RPC.
  public var servers: [String] = []
  /// How the clouds' metadata services are asked.
  public var fingerprinters: [FingerprinterSettings] = []
  /// Admits this node at its first registration; empty for the file `intro_token.jwt` in `stateDirectory`.
  public var introductionToken: String = ""
  /// "" for the host's name.
  public var nodeName = ""
  /// `${node.class}`.
  public var nodeClass = ""
  /// The pool that the node is in.
  public var nodePool = "default"
  /// `${node.datacenter}`.
  public var datacenter = "dc1"
  /// Must be the servers' region.
  public var region = "global"
  /// `${meta.…}`.
  public var meta: [String: String] = [:]
  /// `client.options`.
  public var options: [String: String] = [:]
  /// What allocations do not get.
  public var reserved = Reserved()
  /// The cores that tasks can have for themselves, in cpuset list notation; "" for all.
  public var reservableCores = ""
  /// Host path → path in the task's root, instead of the default set; nil for the default.
  public var chrootEnvironment: [String: String]?
  /// Named by `host_network` labels: interface or CIDR.
  public var hostNetworks: [HostNetworkInfo] = []
  /// The options for bridge and CNI networks.
  public var networks: NetworkConfiguration = NetworkConfiguration()
  /// The IP address on which the host is answered DNS queries for the catalog.
  public var dnsAddress: String = "127.0.0.1"
  /// Its port: 0 for none, and nil for 8600 if that is free.
  public var dnsPort: Int? = 0
  /// `host_volume` blocks by name.
  public var hostVolumes: [String: HostVolumeInfo] = [:]
  /// Where dynamic host volumes and their plugins are.
  public var dynamicHostVolumes: HostVolumeSettings = HostVolumeSettings()
  /// The interface whose address the node is known by; "" for the one with the default route.
  public var networkInterface = ""
  /// Mbit/s; 0 to ask the interface.
  public var networkSpeed = 0
  /// MHz, 0 to measure.
  public var cpuTotalCompute = 0
  /// MB, 0 to measure.
  public var memoryTotalMB = 0
  /// MB, 0 to measure.
  public var diskTotalMB = 0
  /// MB, 0 to measure.
  public var diskFreeMB = 0
  /// The first port that is handed out to dynamic ports.
  public var minimumDynamicPort = 20000
  /// The last one.
  public var maximumDynamicPort = 32000
  /// No task's kill_timeout is longer than this.
  public var maxKillTimeout = Nanoseconds.seconds(30)
  /// When directories of ended allocations go.
  public var garbageCollection = GarbageCollection()
  /// How the node is emptied before its agent leaves (`drain_on_shutdown`); nil to let its allocations run on.
  public var drainOnShutdown: DrainSpec?
  /// The Consul clusters; empty to do without Consul.
  public var consul: [ConsulConfiguration] = []
  /// What is taken of `artifact` blocks.
  public var artifacts = ArtifactLimits()
  /// How templates read their sources.
  public var templates: TemplateSettings = TemplateSettings()
  /// How container images are pulled and kept.
  public var images: ImageStoreSettings = ImageStoreSettings()
  /// Where the output of all tasks is forwarded to.
  public var logSinks: [LogSinkConfiguration] = []
  /// Whether nobody may run commands in this node's tasks (`disable_remote_exec`).
  public var disablesRemoteExec = false
  /// Whether an allocation fails as soon as it exceeds its `ephemeral_disk` (`enforce_ephemeral_disk`).
  public var enforcesEphemeralDisk: Bool = false
  /// Whether a task ends when the kernel kills any of its processes for want of memory (`oom_kills_task`).
  public var oomKillsTask: Bool = false
  /// Where the host's lxcfs is mounted, whose files isolated tasks get in /proc (`lxcfs_dir`); empty for none.
  public var lxcfsDirectory: String = ""
  /// `copy_large_chroot`: true copies every directory of `chroot_env`.
  public var copiesLargeChroot: Bool?
  /// Whether the node gets no work after its first registration, until an operator makes it eligible (`default_ineligible`).
  public var startsIneligible: Bool = false
  /// The `config` of each `plugin "<driver>"` block.
  public var plugins: [String: JSONObject] = [:]
  /// The `args` of each `plugin` block.
  public var pluginArguments: [String: [String]] = [:]
  /// Where device plugins are; "" for nowhere.
  public var pluginDirectory = ""
  /// The executable of the supervisor.
  public var supervisorPath = ""
  /// Where the supervisor keeps its socket and journal, root-only and best on a tmpfs such as /run/serai; "" for
  /// `<stateDirectory>/supervisor`. A socket's path has at most 107 bytes.
  public var supervisorDirectory = ""
  /// `supervisorDirectory`, or its default.
  package var runtimeDirectory: String {
    supervisorDirectory.isEmpty ? stateDirectory + "/supervisor" : supervisorDirectory
  }
  /// The `serai` that answers tasks' DNS queries while the agent is away; "" for none.
  public var agentProgram: String = ""
  /// The control group that holds the supervisor's and the tasks' groups; one per agent on a host.
  public var supervisorCgroup = "serai"
  /// `host:port` under which this agent's HTTP API is reached.
  public var httpAddress = ""
  /// The agent's configuration and keys, which are empty in the root of a task.
  public var privatePaths: [String] = []
  /// The value of `Node.instanceAttribute`; nil if unknown.
  public var instance: String?
  /// The ports that this agent listens on.
  public var agentPorts: [Int] = []
  /// Whether `httpAddress` speaks TLS.
  public var tlsEnabled = false
  /// Whether the servers decide if this client checks their certificates' names.
  public var followsServerNames: Bool = false
  /// This program's version.
  public var version = ""
  /// The version of Nomad whose interface this program has: `${attr.nomad.version}`, which jobs put constraints on.
  public var compatibleNomadVersion = "1.11.3"
  /// A development agent: every driver is on, and its own data directory goes away with it.
  public var isDevelopment = false
  /// At most so many allocations at once; 0 for no limit.
  public var nodeMaxAllocations = 0

  /// A client with Nomad's defaults.
  public init(stateDirectory: String, allocationDirectory: String) {
    self.stateDirectory = stateDirectory
    self.allocationDirectory = allocationDirectory
  }

  /// Whether services of provider `consul` and Consul's template functions go to a real Consul when the job names no
  /// cluster. It depends on the configuration alone, never on whether Consul answers.
  public var usesConsul: Bool { consul.contains { $0.name == Consul.defaultCluster } }

  /// Whether a driver's plugin block, or the older option, switches it on.
  package func isDriverEnabled(_ name: String, byDefault: Bool) -> Bool {
    if let enabled = plugins[name]?["enabled"] { return enabled.boolValue ?? (enabled.stringValue == "true") }
    if let option = options["driver.\(name).enable"] { return option == "true" || option == "1" }
    return byDefault || isDevelopment
  }

  /// Whether the options `driver.allowlist` and `driver.denylist` let the servers place tasks of a driver here.
  package func offersDriver(_ name: String) -> Bool {
    let allowed: [String] = names("driver.allowlist") + names("driver.whitelist")
    let denied: [String] = names("driver.denylist") + names("driver.blacklist")
    if followsDocker(name) && denied.contains("docker") && !allowed.contains(name) { return false }
    // A list that was written for Nomad does not name the driver of the mesh's proxy.
    return (allowed.isEmpty || allowed.contains(name) || name == MeshTask.driver) && !denied.contains(name)
  }

  /// Whether what is set for `docker` holds for this driver: it is `podman`, and has no `plugin` block of its own.
  package func followsDocker(_ name: String) -> Bool {
    name == "podman" && plugins["podman"] == nil && plugins["nomad-driver-podman"] == nil
  }

  /// Whether the options `fingerprint.allowlist` and `fingerprint.denylist`, or their older names, allow a fingerprinter.
  package func usesFingerprinter(_ name: String) -> Bool {
    let allowed: [String] = names("fingerprint.allowlist") + names("fingerprint.whitelist")
    let denied: [String] = names("fingerprint.denylist") + names("fingerprint.blacklist")
    return (allowed.isEmpty || allowed.contains(name)) && !denied.contains(name)
  }

  /// What an option lists, separated by commas.
  private func names(_ option: String) -> [String] {
    (options[option] ?? "").split(separator: ",").map { trimmed($0) }
  }
}
