import Codec
import Glibc
import Isolation
import Linux
import Log
import Model
import Storage
import Supervisor
import Synchronization
import TestKit
import Testing
import Transport

@testable import Client
@testable import ClientConfig
@testable import Runner

let needsRoot: Comment = "starts tasks under a supervisor: needs root"

/// Servers as a client sees them: takes registrations and updates, pushes allocations.
final class FakeServer: Sendable {
  private struct State {
    var secrets: [Identifier: Identifier] = [:]
    var nodes: [Identifier: Node] = [:]
    var allocations: [Identifier: Allocation] = [:]
    var updates: [Identifier: [AllocationClientUpdate]] = [:]
    var streams: [Int: AsyncStream<NodeAllocationsMessage>.Continuation] = [:]
    var nextStream = 0
    var registrations = 0
    var forgetsNodes = false
    var hasLeader = true
    var refusesUpdates = false
  }

  private let state = Mutex(State())
  private let endpoint = Mutex<RPCEndpoint?>(nil)
  let port: UInt16

  init(port wanted: UInt16 = 0) throws {
    let box = Locked<FakeServer?>(nil)
    let made = try RPCEndpoint(
      configuration: RPCConfiguration(ourselves: RPCPeer(role: .server, region: "global", name: "fake")),
      handler: { request in try box.withLock { $0 }?.answer(request) ?? [] },
      streamHandler: { request, stream in try await box.withLock { $0 }?.stream(request, stream) })
    port = try made.listen(address: "127.0.0.1", port: wanted)
    endpoint.withLock { $0 = made }
    box.withLock { $0 = self }
  }

  var address: String { "127.0.0.1:\(port)" }

  func close() async {
    let streams = state.withLock { $0.streams }
    for stream in streams.values { stream.finish() }
    await endpoint.withLock { $0 }?.close()
  }

  private func answer(_ request: RPCRequest) throws -> [UInt8] {
    guard state.withLock({ $0.hasLeader }) else { throw RPCError(.noLeader, "No cluster leader") }
    switch request.method {
    case ClientRPC.register:
      let register = try Binary.decode(NodeRegisterRequest.self, from: request.body)
      try state.withLock { state in
        if let known = state.secrets[register.node.id], known != register.secretID {
          throw RPCError(.permissionDenied, "node \(register.node.id) is registered with another secret")
        }
        state.secrets[register.node.id] = register.secretID
        state.nodes[register.node.id] = register.node
        state.registrations += 1
        state.forgetsNodes = false
      }
      return heartbeat
    case ClientRPC.updateStatus:
      if state.withLock({ $0.forgetsNodes }) { throw RPCError(.notFound, "unknown node") }
      return heartbeat
    case ClientRPC.updateAllocations:
      if state.withLock({ $0.refusesUpdates }) { throw RPCError(.unavailable, "no leader") }
      let update = try Binary.decode(NodeUpdateAllocationsRequest.self, from: request.body)
      state.withLock { state in
        for one in update.updates {
          state.updates[one.id, default: []].append(one)
          // What has ended or was given up does not come back to life.
          guard let known = state.allocations[one.id], ![.complete, .failed, .lost].contains(known.clientStatus) else {
            continue
          }
          state.allocations[one.id]?.clientStatus = one.clientStatus
          state.allocations[one.id]?.taskStates = one.taskStates
        }
      }
      return Binary.encode(NodeUpdateAllocationsResponse())
    default: throw RPCError(.unimplemented, request.method)
    }
  }

  private var heartbeat: [UInt8] {
    var answer = NodeHeartbeatResponse()
    answer.heartbeatTTL = .seconds(1)
    return Binary.encode(answer)
  }

  private func stream(_ request: RPCRequest, _ stream: RPCStream) async throws {
    guard request.method == ClientRPC.watchAllocations else { throw RPCError(.unimplemented, request.method) }
    let (messages, continuation) = AsyncStream<NodeAllocationsMessage>.makeStream()
    var first = NodeAllocationsMessage()
    first.isComplete = true
    let (number, all) = state.withLock { state in
      state.nextStream += 1
      state.streams[state.nextStream] = continuation
      return (state.nextStream, Array(state.allocations.values))
    }
    first.allocations = all
    defer { state.withLock { $0.streams[number] = nil } }
    try await stream.write(ClientRPC.frame(first))
    for await message in messages { try await stream.write(ClientRPC.frame(message)) }
  }

  // MARK: - What tests do

  func refuseUpdates(_ refuses: Bool) { state.withLock { $0.refusesUpdates = refuses } }
  func setLeader(_ isThere: Bool) { state.withLock { $0.hasLeader = isThere } }
  func forgetNodes() { state.withLock { $0.forgetsNodes = true } }
  var registrations: Int { state.withLock { $0.registrations } }
  var node: Node? { state.withLock { $0.nodes.values.first } }

  func put(_ allocation: Allocation) {
    state.withLock { state in
      var newer = allocation
      if let older = state.allocations[allocation.id] {
        newer.clientStatus = older.clientStatus
        newer.taskStates = older.taskStates
      }
      state.allocations[allocation.id] = newer
      var message = NodeAllocationsMessage()
      message.allocations = [newer]
      for stream in state.streams.values { stream.yield(message) }
    }
  }

  func stop(_ id: Identifier) {
    guard var allocation = state.withLock({ $0.allocations[id] }) else { return }
    allocation.desiredStatus = .stop
    put(allocation)
  }

  /// What servers do that have not heard of the node: they take what runs there for lost, and use its room.
  /// - Parameter isTold: tell the client at once; else it hears of it in its next complete list.
  func giveUp(_ id: Identifier, for allocation: Allocation, isTold: Bool = true) {
    state.withLock { state in
      guard var lost = state.allocations[id] else { return }
      lost.clientStatus = .lost
      lost.desiredStatus = .stop
      state.allocations[id] = lost
      state.allocations[allocation.id] = allocation
      var message = NodeAllocationsMessage()
      message.allocations = [allocation, lost]
      if isTold { for stream in state.streams.values { stream.yield(message) } }
    }
  }

  /// Forgets an allocation and has another one, without a word to the client.
  func forget(_ id: Identifier, for allocation: Allocation) {
    state.withLock { state in
      state.allocations[id] = nil
      state.allocations[allocation.id] = allocation
    }
  }

  func remove(_ id: Identifier) {
    state.withLock { state in
      state.allocations[id] = nil
      var message = NodeAllocationsMessage()
      message.removed = [id]
      for stream in state.streams.values { stream.yield(message) }
    }
  }

  func updates(_ id: Identifier) -> [AllocationClientUpdate] { state.withLock { $0.updates[id] ?? [] } }

  /// The first update that fulfils the condition, waiting at most `seconds`.
  func update(
    of id: Identifier, within seconds: Int = 60, _ what: String, sourceLocation: SourceLocation = #_sourceLocation,
    where condition: (AllocationClientUpdate) -> Bool
  ) async throws -> AllocationClientUpdate {
    func last() -> String {
      updates(id).last.map { "last: \($0.clientStatus) \($0.taskStates.mapValues { $0.events.map(\.displayMessage) })" }
        ?? "no update"
    }
    return try await eventually(what, within: seconds, orSay: last, sourceLocation: sourceLocation) {
      updates(id).last(where: condition)
    }
  }
}

/// A client with a data directory, a supervisor and a cgroup that exist for one test only.
final class ClientFixture: Sendable {
  let name: String
  let base: String
  let server: FakeServer
  private let maxAllocations: Int
  private let running = Mutex<(client: Client, endpoint: RPCEndpoint, store: ClientStore)?>(nil)

  init(server: FakeServer? = nil, maxAllocations: Int = 50) throws {
    self.maxAllocations = maxAllocations
    base = try TemporaryFolder.makePath("ct", in: "/var/tmp")
    name = String(base.trimmingPrefix("/var/tmp/"))
    self.server = try server ?? FakeServer()
    try Files.makeDirectories(base + "/client", permissions: 0o700)
    _ = chmod(base, 0o711)
    try Files.makeDirectories(base + "/alloc", permissions: 0o711)
  }

  var configuration: ClientConfiguration {
    get throws {
      var configuration = ClientConfiguration(
        stateDirectory: base + "/client", allocationDirectory: base + "/alloc")
      configuration.servers = [server.address]
      configuration.nodeName = name
      configuration.nodeClass = "test"
      configuration.plugins = ["raw_exec": ["enabled": true]]
      configuration.supervisorPath = try Programs.path("serai-supervisor")
      configuration.supervisorDirectory = "/run/\(name)"
      configuration.supervisorCgroup = name
      configuration.version = "0.1.0"
      configuration.garbageCollection.maxAllocations = maxAllocations
      configuration.garbageCollection.grace = .zero
      return configuration
    }
  }

  /// A client on the data directory; what an earlier one left is there.
  func start(hooks: HookFactory? = nil) async throws -> Client {
    let endpoint = try RPCEndpoint(
      configuration: RPCConfiguration(ourselves: RPCPeer(role: .client, region: "global", name: name)),
      handler: { request in throw RPCError(.unimplemented, request.method) })
    let store = try ClientStore(owning: try ClientDatabase(opening: base + "/client/state.db"))
    let client = Client(configuration: try configuration, endpoint: endpoint, store: store, log: .silent, hooks: hooks)
    running.withLock { $0 = (client, endpoint, store) }
    try await client.start()
    return client
  }

  /// Ends the client and leaves its tasks alone.
  func leave() async {
    guard let (client, endpoint, store) = running.withLock({ $0.take() }) else { return }
    await client.stop()
    await endpoint.close()
    await store.close()
  }

  /// Ends everything and removes every trace, whatever the test did.
  func cleanUp(closingServer: Bool = true) async {
    if running.withLock({ $0 == nil }) { _ = try? await start() }
    if let (client, endpoint, store) = running.withLock({ $0.take() }) {
      await client.stop(endingTasks: true)
      await endpoint.close()
      await store.close()
    }
    if closingServer { await server.close() }
    try? Files.removeTree(base)
    try? Files.removeTree("/run/\(name)")
    await removeCgroups()
  }

  /// The supervisor leaves its own group a moment after it has answered.
  private func removeCgroups() async {
    let cgroups = (try? CgroupLayout.ofThisHost())?.driver
    let deadline = Clock.monotonicNanoseconds + 5_000_000_000
    while Clock.monotonicNanoseconds < deadline {
      do {
        for part in ["task", "supervisor"] { try cgroups?.remove("\(name)/\(part)") }
        try cgroups?.remove(name)
        return
      } catch {
        try? await Task.sleep(for: .milliseconds(5))
      }
    }
  }

  /// The process that runs this test's supervisor, by its own word: children that wait for tasks have its command line,
  /// and outlive it for a moment. Nil while none answers.
  func supervisorProcess() async -> Int32? {
    guard let client = try? SupervisorClient(connectingTo: "/run/\(name)/supervisor.sock") else { return nil }
    defer { client.close() }
    return client.pid
  }

  func logText(_ allocation: Allocation, _ task: String, _ kind: String = "stdout", _ number: Int = 0) -> String {
    (try? Files.readText("\(base)/alloc/\(allocation.id)/alloc/logs/\(task).\(kind).\(number)")) ?? ""
  }
}
