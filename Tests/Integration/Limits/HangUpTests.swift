import Async
import Codec
import Glibc
import HTTP
import Linux
import Model
import Net
import TestKit
import Testing
import Transport

@testable import API
@testable import Client
@testable import Server

/// Callers hang up at random moments on every route and every RPC method, while jobs, variables, files and the log change.
/// Half of the routes' callers ask a client, which forwards to the server. `make test-long NAME=hang-ups` makes it longer.
@Suite(.enabled(if: isRoot, needsRoot), .timeLimit(.minutes(40))) struct HangUpTests {
  typealias HangUp = @Sendable (_ delay: Duration, _ variant: Int) async throws -> Void

  private static let rounds = Sample.size(12, of: 300)
  /// Timers and reports come and go. A leak of one in each round is more than this.
  private static let tolerance = 8

  @Test func theAgentsKeepNothingOfCallersThatHaveGone() async throws {
    try await NumericTarget.with(environment: ProcessUse.environment) { target in
      let agents = [target.agent, try await startForwarder(to: target)]
      let callers = try await routeCallers(target, agents) + methodCallers(target)

      try await expectNothingKept(of: callers, by: agents, target)
    }
  }

  func startForwarder(to target: NumericTarget) async throws -> Agent {
    let client = try Agent(
      target.agent.scratch, .client(server: target.agent.rpcPort), label: "forwarder",
      settings: "acl { enabled = true }", ownCgroup: true, environment: ProcessUse.environment)
    try await client.start()
    return client
  }

  /// - Parameter agents: the target's agent comes first.
  func expectNothingKept(of callers: [HangUp], by agents: [Agent], _ target: NumericTarget) async throws {
    // The first calls open pools and connections that stay.
    try await hangUp(callers, rounds: 2, on: target)
    // The timers of their streams' 10 s pulses would raise the baseline, and nothing outside shows when they end.
    try await Task.sleep(for: .seconds(11))
    let before = try agents.map { try ProcessUse(of: $0.pid) }
    try await requireThatCallersAreCounted(target, before: before[0])

    try await hangUp(callers, rounds: Self.rounds, on: target)
    for (agent, before) in zip(agents, before) {
      var now = before
      try await until("\(agent.label) has let go", every: .seconds(3), orSay: { "\(before)\nhas become\n\(now)" }) {
        now = try ProcessUse(of: agent.pid)
        return now.tasks <= before.tasks + Self.tolerance
          && now.descriptors.count <= before.descriptors.count + Self.tolerance
      }
      #expect(try await target.ask(.get, "/v1/jobs", at: (agent.address, agent.scratch.http)).status == .ok)
      print("hang-ups: \(callers.count * Self.rounds); tasks of \(agent.label): \(before.tasks), then \(now.tasks)")
    }
  }

  private func requireThatCallersAreCounted(_ target: NumericTarget, before: ProcessUse) async throws {
    let sockets = try (0..<4 * Self.tolerance).map { _ in
      try Self.send(.get, "/v1/event/stream", token: target.token, to: target.agent)
    }
    defer { for socket in sockets { close(socket) } }

    try await until("callers that stay are counted", every: .seconds(1)) {
      let now = try ProcessUse(of: target.agent.pid)
      return now.tasks > before.tasks + sockets.count
        && now.descriptors.count > before.descriptors.count + Self.tolerance
    }
  }

  private func hangUp(_ callers: [HangUp], rounds: Int, on target: NumericTarget) async throws {
    let changes = Task { try await keepChanging(target) }
    defer { changes.cancel() }

    let lanes = 4
    try await withThrowingDiscardingTaskGroup { group in
      for lane in 0..<lanes {
        group.addTask {
          var generator = SeededGenerator(seed: UInt64(lane))
          for round in 0..<rounds {
            for (number, caller) in callers.enumerated() where number % lanes == lane {
              try await caller(.microseconds(1 << Int.random(in: 5...16, using: &generator)), round)
              // Waiting for an answer keeps the callers from running ahead of a slow agent.
              try await target.ask(.get, "/v1/status/leader")
            }
          }
        }
      }
    }
    changes.cancel()
    #expect(try await changes.value > 0)
  }

  /// Returns the number of rounds once it is cancelled.
  private func keepChanging(_ target: NumericTarget) async throws -> Int {
    let log = "\(target.agent.dataFolder)/alloc/\(target.ids["allocation"] ?? "")/alloc/logs/main.stdout.0"
    var rounds = 0
    // The pause sets the rate of changes.
    while await sleep(for: .milliseconds(20)) {
      do {
        try FileDescriptor.open(log, [.writeOnly, .append]).writeAll(Array("\(rounds)\n".utf8))
        try await target.ask(.put, "/v1/var/target", ["Items": ["a": .string("\(rounds)")]])
        try await target.ask(.put, "/v1/job/target/scale", ["Target": ["Group": "a"], "Message": "still here"])
        if rounds % 10 == 0 { try await target.ask(.put, "/v1/job/target/evaluate", ["JobID": "target"]) }
        rounds += 1
      } catch {
        if !Task.isCancelled { throw error }
      }
    }
    return rounds
  }

  private func routeCallers(_ target: NumericTarget, _ agents: [Agent]) -> [HangUp] {
    let query =
      "task=main&type=stdout&path=alloc/logs/main.stdout.0&follow=true&log_level=debug&wait=10m&port=http"
      + "&command=%5B%22/bin/cat%22%5D"

    return API.routes.filter { $0.methods.contains(.get) }.map { route in
      { delay, variant in
        // A query waits for this index for ever; a stream starts with what has been kept.
        let index = route.pattern.contains("event") ? 0 : 1 << 40
        let socket = try Self.send(
          .get, "\(target.path(of: route))?\(query)&index=\(index)", token: target.token,
          to: agents[variant % agents.count],
          upgrades: route.takesHandshake)
        await Self.hangUp(socket, after: delay, variant: variant)
      }
    }
  }

  /// Closes a connection in order, or with a reset.
  static func hangUp(_ socket: Int32, after delay: Duration, variant: Int) async {
    // The seeded delay chooses the moment of the hang-up.
    await sleep(for: delay)

    var reset = linger(l_onoff: variant % 4 < 2 ? 0 : 1, l_linger: 0)
    setsockopt(socket, SOL_SOCKET, SO_LINGER, &reset, socklen_t(MemoryLayout<linger>.size))
    close(socket)
  }

  /// Sends a request, and returns its connection.
  /// - Parameter length: the `Content-Length`, if it is not that of `body`.
  static func send(
    _ method: HTTPMethod, _ path: String, body: [UInt8] = [], length: Int? = nil, token: String, to agent: Agent,
    upgrades: Bool = false
  ) throws -> Int32 {
    var lines = ["\(method.rawValue) \(path) HTTP/1.1", "Host: 127.0.0.1", "X-Nomad-Token: \(token)"]
    if method != .get { lines.append("Content-Length: \(length ?? body.count)") }
    if upgrades {
      lines += ["Connection: Upgrade", "Upgrade: websocket", "Sec-WebSocket-Version: 13"]
      lines += ["Sec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA=="]
    }

    let socket = try #require(SocketAddress(host: "127.0.0.1", port: agent.httpPort)).dial(timeout: .seconds(60))
    try socket.writeAll(Array((lines + ["", ""]).joined(separator: "\r\n").utf8) + body)
    return socket.release()
  }

  /// The calls of a node that runs nothing. Every other round closes the connection instead of cancelling the call.
  private func methodCallers(_ target: NumericTarget) async throws -> [HangUp] {
    let endpoint = try RPCEndpoint(
      configuration: RPCConfiguration(ourselves: RPCPeer(role: .server, region: "global", name: "test.global")),
      handler: { _ in [] })
    target.agent.scratch.atEnd { await endpoint.close() }
    let lasting = try await endpoint.connect(to: target.agent.rpcAddress)

    let id = JSONValue.string("\(Identifier.random())")
    guard case .object(var node) = try await target.ask(.get, "/v1/node/\(target.ids["node"] ?? "")").json
    else { throw Failure("no node") }
    node["ID"] = id
    node["Name"] = "second"
    let common: JSONObject = [
      "NodeID": id, "SecretID": .string("\(Identifier.random())"), "Index": .int(1 << 40), "Wait": 600_000_000_000,
    ]
    func body(_ type: (some Record).Type) throws -> [UInt8] {
      Binary.encode(try target.sample(of: type, common: common, own: ["NodeRegisterRequest": ["Node": .object(node)]]))
    }
    _ = try await lasting.call(method: ClientRPC.register, body: body(NodeRegisterRequest.self), timeout: .seconds(60))

    var methods: [(name: String, request: (any Record.Type)?, isStream: Bool)] = []
    for (name, method) in RPCMethod.all {
      methods.append((name, method.request, { if case .stream = method.handler { true } else { false } }()))
    }
    for (name, method) in ClientMethod.all {
      methods.append((name, method.request, { if case .stream = method.handler { true } else { false } }()))
    }

    return try methods.sorted { $0.name < $1.name }.map { name, request, isStream in
      let bytes = try request.map { try body($0) } ?? []
      return { delay, variant in
        let connection = variant % 2 == 0 ? lasting : try await endpoint.connect(to: target.agent.rpcAddress)
        let call = Task {
          guard isStream else {
            return _ = try await connection.call(method: name, body: bytes, timeout: .seconds(600))
          }

          let stream = try await connection.openStream(method: name, body: bytes)
          defer { stream.cancel() }
          while try await stream.read() != nil {}
        }
        // The seeded delay chooses the moment of the hang-up.
        await sleep(for: delay)

        if connection === lasting { call.cancel() } else { connection.close() }
        _ = await call.result
      }
    }
  }
}
