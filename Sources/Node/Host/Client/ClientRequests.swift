internal import Async
internal import ClientConfig
public import Codec
internal import DriverManagement
internal import Fingerprint
public import Lifecycle
internal import Linux
public import Model
internal import Runner
internal import ServerConnection
public import Transport
public import Workload

/// What the agent's API asks a client for.
extension Client {
  /// The node as it is registered; its `secretID` is set.
  public var node: Node { registeredNode }
  /// The node's id; the same over restarts of the agent on one data directory.
  public var nodeID: Identifier { identity.id }
  /// The secret with which this node authenticates itself to servers.
  public var nodeSecret: Identifier { identity.secretID }

  /// The server this client is registered at now, `host:port`; nil while there is none.
  public var server: String? { get async { await servers?.server } }
  /// Whether any server has answered since the client began, one that could not register this node included.
  public var hasFoundServer: Bool { get async { await servers?.hasFoundServer ?? false } }
  /// Whether the servers had ACLs on when they last answered.
  public var serversEnforceACLs: Bool { get async { await servers?.enforcesACLs ?? false } }
  /// Whether they had ACLs written off; nil until a server has said.
  public var serversHaveOpenAPI: Bool? { get async { await servers?.hasOpenAPI } }
  /// Every server address this client knows.
  public var knownServers: [String] { get async { await servers?.knownServers ?? configuration.servers } }

  /// Tries these servers too, until the servers' own list lacks them.
  public func addServers(_ addresses: [String]) async { await servers?.add(found: addresses, in: "retry_join") }

  /// Has this client know these servers instead of those it knew, until the agent starts again.
  /// - Parameter addresses: `host:port`; the port is 4647 where it is left out.
  /// - Throws: `RPCError` when an address is none, or when no server answers at any: then nothing has changed.
  public func useServers(_ addresses: [String]) async throws(RPCError) {
    guard let servers else { throw RPCError(.unavailable, "the client has not started yet") }
    try await servers.use(addresses)
  }

  /// What the servers granted with the last heartbeat, and how long ago they answered it; nil before the first.
  public var lastHeartbeat: (ttl: Nanoseconds, age: Nanoseconds)? {
    get async {
      guard let beat = await servers?.heartbeat else { return nil }
      return (beat.ttl, Nanoseconds(Clock.monotonicNanoseconds - beat.at))
    }
  }

  /// A connection to a server, for requests that are forwarded to one.
  /// - Throws: `RPCError.unavailable` when none could be reached in the time.
  public func serverConnection(timeout: Duration = .seconds(5)) async throws(RPCError) -> RPCConnection {
    guard let servers else { throw RPCError(.unavailable, "the client has not started yet") }
    return try await servers.connection(timeout: timeout)
  }

  /// The same for requests that any server answers, also one that knows no leader and so registers no client.
  public func anyServerConnection() async throws(RPCError) -> RPCConnection {
    guard let servers else { throw RPCError(.unavailable, "the client has not started yet") }
    return try await servers.anyConnection()
  }

  /// A new connection to a server, for a request that may make this client leave that server. The caller closes it.
  public func separateServerConnection(to address: String) async throws(RPCError) -> RPCConnection {
    guard let servers else { throw RPCError(.unavailable, "the client has not started yet") }
    return try await servers.separateConnection(to: address)
  }

  /// The ids of the allocations that have a directory here, ended ones included.
  public var allocationIDs: [Identifier] { runners.keys.sorted() }

  /// The servers' record of an allocation with this client's newest knowledge in it; nil for one that is not here.
  public func allocation(_ id: Identifier) async -> Allocation? { await runners[id]?.currentAllocation }

  /// Whether the allocation is here, also if it has ended.
  public func hasAllocation(_ id: Identifier) -> Bool { runners[id] != nil }

  /// Waits a moment for an allocation that the servers have just placed here.
  public func waitForArrival(of id: Identifier) async {
    await runnerAdded.wait(for: .seconds(2)) { runners[id] != nil }
  }

  /// What an allocation uses.
  /// - Parameter task: one task only.
  public func usage(
    ofAllocation id: Identifier, task: String? = nil
  ) async throws(ClientError) -> AllocResourceUsage {
    try await runner(id).usage(task: task, coreMHz: coreMHz)
  }

  /// What the whole host used at most a second ago. Rates are over the last few seconds.
  public func hostStats() async -> HostStats {
    await renewHostStatistics()
    var all: HostStats = hostStatistics.stats
    all.deviceStats = await drivers.deviceStatistics
    return all
  }

  func renewHostStatistics() async {
    hostStatistics = await measureHost(after: hostStatistics, maximumAge: Nanoseconds.seconds(1).count)
  }

  /// The files of an allocation.
  public func files(ofAllocation id: Identifier) async throws(ClientError) -> AllocationFiles {
    let runner = try runner(id)
    return AllocationFiles(directory: runner.directory.path, tasks: await runner.taskOrder)
  }

  /// A task's log.
  /// - Parameters:
  ///   - offset: bytes from the start, or back from the end.
  ///   - follow: wait for what is written later, until the task has ended for good.
  public func logs(
    ofAllocation id: Identifier, task: String, kind: LogKind, offset: Int64 = 0, fromEnd: Bool = false,
    firstFile: Int? = nil, follow: Bool = false
  ) async throws(ClientError) -> LogReader {
    let runner = try runner(id)
    return try await LogReader.open(
      files(ofAllocation: id, with: task), task: task, kind: kind, offset: offset, fromEnd: fromEnd,
      firstFile: firstFile, follows: follow, mayGrow: { await runner.machine.mayStillWrite(task: task) })
  }

  /// The lines of a task's log that a query wants.
  public func searchLogs(
    ofAllocation id: Identifier, task: String, kind: LogKind, _ query: LogQuery
  ) async throws -> LogSearch {
    let runner: AllocationRunner = try runner(id)
    return try await LogSearch.open(files(ofAllocation: id, with: task), task: task, kind: kind, query) {
      await runner.machine.mayStillWrite(task: task)
    }
  }

  private func files(ofAllocation id: Identifier, with task: String) async throws(ClientError) -> AllocationFiles {
    let files: AllocationFiles = try await files(ofAllocation: id)
    guard files.tasks.contains(task) else {
      throw ClientError(
        .notFound, "allocation \(id) has no task \"\(task)\": it has \(files.tasks.joined(separator: ", "))")
    }
    return files
  }

  /// Restarts an allocation's running tasks, or one; with `all` also those that have ended.
  public func restart(allocation id: Identifier, task: String? = nil, all: Bool = false) async throws(ClientError) {
    try await runner(id).restart(task: task, all: all)
  }

  /// Sends a signal, by name, to all running tasks of an allocation or to one.
  public func signal(allocation id: Identifier, task: String? = nil, signal: String) async throws(ClientError) {
    try await runner(id).signal(task: task, signal)
  }

  /// Pauses or runs a task whatever its schedule says, or has it follow the schedule again.
  /// - Parameter task: may be left out in an allocation with one task.
  public func overrideSchedule(
    ofAllocation id: Identifier, task: String?, _ override: ScheduleOverride
  ) async throws(ClientError) {
    try await runner(id).overrideSchedule(of: task, override)
  }

  /// Whether a task may run now, and why.
  public func scheduleState(ofAllocation id: Identifier, task: String?) async throws(ClientError) -> ScheduleState {
    try await runner(id).scheduleState(of: task)
  }

  /// A command in a running task, ready to be run over a channel.
  /// - Throws: `.notFound`, `.invalid`, or `.conflict` when the task does not run.
  public func session(
    inAllocation id: Identifier, _ request: ExecRequest
  ) async throws(ClientError) -> any TaskSession {
    if configuration.disablesRemoteExec {
      throw ClientError(.forbidden, "this node lets nobody run commands in its tasks (client { disable_remote_exec })")
    }
    if request.attaches { return try await runner(id).attach(request) }
    return try await runner(id).session(request)
  }

  /// What the checks of an allocation's services have said last, by the check's id.
  public func checks(ofAllocation id: Identifier) async throws(ClientError) -> [String: CheckResult] {
    let results = try await runner(id).checkResults
    return Dictionary(uniqueKeysWithValues: results.map { ($0.id, $0) })
  }

  func runner(_ id: Identifier) throws(ClientError) -> AllocationRunner {
    guard let runner = runners[id] else { throw ClientError(.notFound, "allocation \(id) is not on this node") }
    return runner
  }
}

extension Client {
  /// Finds a port of a running allocation.
  /// - Parameters:
  ///   - port: a label or a number.
  ///   - task: a task with a network of its own, in an allocation with several.
  public func portForward(
    inAllocation id: Identifier, port: String, task: String?
  ) async throws(ClientError) -> PortForward {
    if configuration.disablesRemoteExec {
      throw ClientError(.forbidden, "this node forwards no ports to its tasks (client { disable_remote_exec })")
    }
    return try await runner(id).portForward(to: port, task: task)
  }
}
