package import ClientConfig
internal import Devices
package import DriverManagement
package import Drivers
internal import Glibc
internal import Isolation
package import Log
package import LogForwarding
package import ServerConnection
package import Storage
package import Workload

/// Makes the hooks of a new allocation, which keeps the volumes and networks that the configuration has then.
package typealias HookFactory = @Sendable (ClientConfiguration) -> HookOrder

/// What every allocation runner of a client shares.
package struct RunnerContext: Sendable {
  package var configuration: ClientConfiguration
  /// What `${node…}`, `${attr…}` and `${meta…}` stand for.
  package var nodeValues: [String: String] = [:]
  package var drivers: [String: any TaskDriver] = [:]
  package let store: ClientStore
  /// Writes allocations and their jobs to `store`.
  package let jobs: StoredJobs = StoredJobs()
  package let deletedTasks: DeletedTasks = DeletedTasks()
  let updates: UpdateQueue
  package let log: Logger
  /// What the agent was started with, less what no task should see: what tasks inherit from.
  let hostEnvironment: [String: String]
  /// Those of its variables that have lost a proxy's credentials.
  let strippedProxies: [String: String]
  /// Which host ids each allocation's users are.
  let identifiers: UserIDRanges
  /// The ports below 1024 that the agent and the allocations hold.
  let closedPorts: ClosedPorts
  /// Which cores tasks without any of their own run on.
  let cores: SharedCores
  let memory: MemoryProtection
  /// Measures what allocations take of the disk.
  package let disk: DiskWatch
  package let disks: LocalDisks = .init()
  let devices: DeviceManager
  let makeHooks: HookFactory
  /// Whether the servers have said what is to run here.
  package let initialSync: InitialSync = InitialSync()
  /// Whether the data directory may be a copy of a node that runs elsewhere.
  package var mayBeCopy: Bool = false
  /// Nil without log sinks.
  package let logForwarder: LogForwarder?
  /// Sends run records to the servers.
  package let runs: RunReporter
  /// Brings data from other nodes.
  let transfer: AllocationDataTransfer

  package init(
    _ configuration: ClientConfiguration, store: ClientStore, servers: ServerLink, updates: UpdateQueue,
    drivers: DriverManager, logForwarder: LogForwarder?, log: Logger, hooks: @escaping HookFactory
  ) async throws(ClientError) {
    (self.configuration, self.store, self.updates, self.log) = (configuration, store, updates, log)
    (self.logForwarder, devices, makeHooks) = (logForwarder, drivers.devices, hooks)
    disk = DiskWatch(directory: configuration.allocationDirectory, isEnforced: configuration.enforcesEphemeralDisk)
    let ofAgent = HostVariables.ofAgent(denied: configuration.options["env.denylist"])
    strippedProxies = ProxyCredentials.removed(from: ofAgent, inheriting: configuration.options["env.inherit"])
    hostEnvironment = ofAgent.merging(strippedProxies) { _, stripped in stripped }
    identifiers = try UserIDRanges(configuration.options["userns.pool"])
    let idsInUse = try await ClientError.wrapping("read the user ids of running tasks") {
      try await drivers.tasks.userIDs()
    }
    for (allocation, range) in idsInUse { identifiers.restore(range, for: allocation) }
    closedPorts = ClosedPorts(directory: configuration.stateDirectory)
    closedPorts.set(configuration.agentPorts, heldBy: "agent")
    cores = await SharedCores(
      below: configuration.supervisorCgroup + "/task", runtimeDirectory: configuration.runtimeDirectory,
      reserved: configuration.reserved.cores, log: log)
    memory = await MemoryProtection(configuration, log: log)
    (runs, transfer) = (RunReporter(servers: servers, log: log), AllocationDataTransfer(servers: servers))
  }
}
