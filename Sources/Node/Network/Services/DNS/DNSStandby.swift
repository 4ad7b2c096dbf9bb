internal import Async
package import ClientConfig
internal import Codec
internal import Linux
internal import Locks
package import Log
internal import Workload

/// The agent's side of `StandbyProcess`: runs one while tasks use this agent's DNS, and keeps it current.
package final class DNSStandby: Sendable {
  private final class Child: Sendable {
    let process: ProcessHandle
    let socket: UnixSocket

    init(process: consuming ProcessHandle, socket: consuming UnixSocket) {
      self.process = process
      self.socket = socket
    }
  }

  private struct State {
    var child: Child?
    /// What the child has.
    var sent: DNSHandover = DNSHandover()
    var catalogVersion: [UInt64] = []
    var hasFailed: Bool = false
    var isStopped: Bool = false
    /// Since when the child has had nobody to answer, on the monotonic clock.
    var unneededSince: Int64?
  }

  /// The child stays so long after the last task, so that a series of short tasks needs only one.
  private static let lingerNanoseconds: Int64 = 10_000_000_000

  private let server: DNSServer
  private let program: String
  private let cgroup: String
  private let directory: String
  private let log: Logger
  private let state: Mutex<State> = Mutex(State())
  private var socketPath: String { directory + "/dns.sock" }

  /// Nil for a client that has no program for it.
  package init?(for server: DNSServer, _ configuration: ClientConfiguration, log: Logger) {
    if configuration.agentProgram.isEmpty { return nil }
    (self.server, program, cgroup) = (server, configuration.agentProgram, configuration.supervisorCgroup)
    (directory, self.log) = (configuration.runtimeDirectory, log)
  }

  /// Gives the server the sockets and the catalog that the standby of an earlier agent has. Blocks.
  package func takeOver() {
    guard let socket = try? UnixSocket.connect(to: socketPath) else { return }
    var held: DNSHandover = DNSHandover()
    var wait: Int32 = 5000
    while held.receive(from: socket, timeoutMilliseconds: wait) {
      // The earlier one closes when it has answered what it had begun, which may take seconds.
      wait = 500
    }
    server.adopt(held, isStandby: false)
  }

  /// Follows the server's changes until it is cancelled.
  package func run() async {
    while !Task.isCancelled {
      let (mark, began): (Signal.Mark, ContinuousClock.Instant) = (server.changes.mark, .now)
      let isInUse: Bool = await BlockingPool.shared.run { self.update() }
      // A large catalog that keeps changing takes a tenth of one thread at most.
      await sleep(for: min((.now - began) * 10, .seconds(1)))
      // No signal says that the child or the last task has ended.
      await server.changes.wait(after: mark, for: isInUse ? .seconds(1) : nil)
    }
  }

  /// Lets the standby answer from now on. Blocks.
  package func stop() {
    update(mayLinger: false)
    state.withLock { $0 = State(isStopped: true) }
  }

  /// Blocks.
  /// - Returns: whether anybody has used this agent's DNS.
  @discardableResult package func update(mayLinger: Bool = true) -> Bool {
    var failure: SystemError?
    defer {
      if let failure { log.warn("tasks would have no DNS without this agent, retrying", ["error": "\(failure)"]) }
    }

    return state.withLock { state in
      if state.isStopped { return false }
      var current: DNSHandover = DNSHandover(listeners: server.listening, catalogFile: state.sent.catalogFile)
      let hasNetworks: Bool = current.listeners.keys.contains { $0 != DNSServer.host }
      let isNeeded: Bool = hasNetworks || server.isHostAsked && TaskProcesses.exist(runtimeDirectory: directory)

      let now: Int64 = Linux.Clock.monotonicNanoseconds
      state.unneededSince = isNeeded ? nil : state.unneededSince ?? now
      let lingers: Bool = mayLinger && state.child != nil && now - (state.unneededSince ?? now) < Self.lingerNanoseconds
      let isWanted: Bool = isNeeded || lingers

      if let child = state.child, !isWanted || (try? child.process.reap()) != nil { end(&state) }
      guard isWanted else { return server.isHostAsked }
      do throws(SystemError) {
        let child: Child = if let running = state.child { running } else { try start() }
        state.child = child
        var version: [UInt64] = state.catalogVersion
        if let catalog = server.catalog, catalog.version != version {
          version = catalog.version
          current.catalogFile = try OpenFile.holding(catalog.snapshot, named: "serai-catalog")
        }
        try current.send(over: child.socket, known: &state.sent)
        (state.catalogVersion, state.hasFailed) = (version, false)
      } catch {
        if !state.hasFailed { failure = error }
        end(&state)
        state.hasFailed = true
      }
      return true
    }
  }

  private func start() throws(SystemError) -> Child {
    try Files.makeDirectories(directory, permissions: 0o700)
    try Files.remove(socketPath)
    let door: UnixSocket = try UnixSocket.listen(at: socketPath)
    let ends: (first: Int32, second: Int32) = try UnixSocket.pair()
    let ours: UnixSocket = UnixSocket(adopting: FileDescriptor(adopting: ends.first))
    let theirs: FileDescriptor = FileDescriptor(adopting: ends.second)
    var request: SpawnRequest = SpawnRequest(
      path: program, arguments: ["serai", StandbyProcess.argument, cgroup, directory], environment: [])
    (request.extra, request.newSession) = (
      [theirs.number, door.descriptor.number] + (server.pulse?.numbers ?? []), true
    )
    return Child(process: try ProcessHandle.open(pid: try request.start()), socket: ours)
  }

  private func end(_ state: inout State) {
    state.child?.process.killAndReap()
    // A socket that is left does no harm: nobody listens on it.
    try? Files.remove(socketPath)
    state = State(hasFailed: state.hasFailed)
  }
}
