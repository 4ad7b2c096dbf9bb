internal import Codec
internal import ConsulAPI
internal import Devices
internal import Drivers
internal import Glibc
internal import Isolation
internal import Log
internal import LogForwarding
internal import Model
internal import Storage

/// What every allocation runner of a client shares.
struct RunnerContext: Sendable {
  var configuration: ClientConfiguration
  /// What `${node…}`, `${attr…}` and `${meta…}` stand for.
  var nodeValues: [String: String]
  var datacenter: String
  var drivers: [String: any TaskDriver]
  var store: ClientStore
  /// Writes allocations and their jobs to `store`.
  let jobs: StoredJobs = StoredJobs()
  let deletedTasks: DeletedTasks = DeletedTasks()
  var work: BlockingWork
  var updates: UpdateQueue
  var log: Logger

  /// What the agent was started with, less what no task should see: what tasks inherit from.
  var hostEnvironment: [String: String]
  /// Which host ids each allocation's users are.
  var identifiers: UserIDRanges
  /// Which cores tasks without any of their own run on.
  var cores: SharedCores
  /// What hands out the node's devices.
  var devices: DeviceManager
  /// The volumes beyond those of the configuration.
  var hostVolumes: DynamicHostVolumes?
  /// Sets up bridge and CNI networks.
  var networks: ClientNetworks
  /// Makes the hooks of each allocation and task.
  var hookOrder: HookOrder = HookOrder()
  /// Asks the services how they do.
  let probe = ServiceProbe()
  /// Whether the servers have said what is to run here.
  let initialSync = InitialSync()
  /// What templates learn from the servers; nil without servers.
  var catalog: TemplateCatalog?
  /// What templates depend on.
  let templateQueries: FollowedQueries = FollowedQueries()
  /// The Consul clusters of the agent's configuration, by name; empty without Consul.
  var consul: [String: ConsulCluster] = [:]
  /// What stands in for Consul; nil without servers, and on a client that uses a real one.
  var builtInCatalog: BuiltInCatalog?
  /// Present along with it.
  var builtInMesh: BuiltInMesh?
  /// Nil without log sinks.
  var logForwarder: LogForwarder?
  /// Sends run records to the servers; nil without servers.
  var runs: RunReporter?
  /// Brings data from other nodes; nil without servers.
  var transfer: AllocationDataTransfer?
  /// For calls about identities; nil without servers.
  var credentials: NodeCredentials?
  var vaults: VaultClusters = VaultClusters([])
  /// Keeps secrets for the next agent.
  var memory: MemoryStore { MemoryStore(log: log) }
  /// Runs CSI plugins and mounts their volumes; nil without servers.
  var csi: CSIManager?

  /// PATH of a task that does not see the host's.
  static let defaultPath = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"

  /// Variables that hold secrets or steer the agent alone; Nomad documents the list for `env.denylist`.
  static let deniedVariables: Set<String> = [
    "CONSUL_TOKEN", "CONSUL_HTTP_TOKEN", "NOMAD_TOKEN", "NOMAD_LICENSE", "VAULT_TOKEN", "AWS_ACCESS_KEY_ID",
    "AWS_SECRET_ACCESS_KEY", "AWS_SESSION_TOKEN", "GOOGLE_APPLICATION_CREDENTIALS", "INVOCATION_ID", "JOURNAL_STREAM",
    "NOTIFY_SOCKET", "WATCHDOG_PID", "WATCHDOG_USEC", "SYSTEMD_EXEC_PID",
  ]

  /// This process's environment without what is denied.
  /// - Parameter denied: more names, of the option `env.denylist`.
  static func hostEnvironment(denied: String?) -> [String: String] {
    let more = Set((denied ?? "").split(separator: ",").map { trimmed($0) })
    // A service manager may start the agent without them.
    var result = account(String(geteuid())).map { HostVariables.variables(of: $0) } ?? [:]
    for name in more { result[name] = nil }
    for line in (HostFiles.text("/proc/self/environ") ?? "").split(atASCII: "\0") {
      guard let (name, value) = line.cut(atFirst: "=") else { continue }
      if deniedVariables.contains(name) || more.contains(name) || name.hasPrefix("NOMAD_") { continue }
      result[name] = value
    }
    return result
  }

  /// The host's users, as the tasks' default root file system has them too.
  static func account(_ user: String) -> Account? {
    Accounts(passwd: HostFiles.text("/etc/passwd") ?? "", group: HostFiles.text("/etc/group") ?? "").account(user)
  }
}
