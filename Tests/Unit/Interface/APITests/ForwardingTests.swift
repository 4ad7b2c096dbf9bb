import Codec
import HTTP
import Log
import Model
import Server
import Synchronization
import TestKit
import Testing
import Transport

@testable import API

/// Requests that travel from one agent to another.
@Suite(.timeLimit(.minutes(10))) struct ForwardingTests {
  /// Two endpoints, the first of which serves an API.
  private func pair(
    _ api: API, callerRole: RPCRole = .server
  ) async throws -> (server: RPCEndpoint, client: RPCEndpoint, connection: RPCConnection) {
    let server = try RPCEndpoint(
      configuration: RPCConfiguration(ourselves: RPCPeer(role: .server, region: "global", name: "server")),
      handler: { request in
        guard let answer = try await api.context.server?.handle(request) else {
          throw RPCError(.unimplemented, request.method)
        }
        return answer
      },
      streamHandler: { request, stream in
        guard try await HTTPOverRPC.serve(request, stream, api) else { throw RPCError(.unimplemented, request.method) }
      })
    let client = try RPCEndpoint(
      configuration: RPCConfiguration(ourselves: RPCPeer(role: callerRole, region: "global", name: "client")),
      handler: { request in throw RPCError(.unimplemented, request.method) })
    let port = try server.listen(address: "127.0.0.1", port: 0)
    return (server, client, try await client.connect(to: "127.0.0.1:\(port)"))
  }

  @Test func onlyAServerCanVouchForAnOperator() async throws {
    try await SecuredAPI.with(hasACLBlock: false) { api in
      let node = NodeCredential(id: api.node.id, secret: api.node.secretID)
      let cases: [(RPCRole, Vouch, Int)] = [
        (.server, .operator, 200), (.server, .nobody, 403), (.client, .operator, 403),
      ]
      for (role, vouch, status) in cases {
        let ends = try await pair(api.test.api, callerRole: role)
        var request = HTTPRequest(method: .get, target: try HTTPTarget(parsing: "/v1/var/payroll?namespace=prod"))
        request.vouch = vouch
        let answer = try await Answer(try await HTTPOverRPC.forward(request, over: ends.connection, as: node))
        #expect(answer.status == status, "\(role), \(vouch)")
        await ends.client.close()
        await ends.server.close()
      }

      // The request of an agent that knows no vouch.
      for (role, region, expected) in [
        (RPCRole.server, "global", Vouch.operator), (.server, "west", .nobody), (.client, "global", .nobody),
      ] {
        let peer = RPCPeer(role: role, region: region, name: "older")
        #expect(await ForwardingAccess.vouch(0, of: peer, api.test.api.context) == expected, "\(role), \(region)")
      }
    }
  }

  @Test func onlyServersAndRegisteredClientsAreServed() async throws {
    let api = try await TestAPI()
    var random = SystemRandomNumberGenerator()
    let node = NodeCredential(id: Identifier(using: &random), secret: Identifier(using: &random))
    func isServed(_ path: String, _ connection: RPCConnection, as node: NodeCredential = .init()) async throws -> Bool {
      let request = HTTPRequest(method: .get, target: try HTTPTarget(parsing: path))
      do {
        return try await Answer(try await HTTPOverRPC.forward(request, over: connection, as: node)).status == 200
      } catch let error as RPCError where error.code == .permissionDenied {
        return false
      }
    }
    let tool = try await pair(api.api, callerRole: .tool)
    let first = try await pair(api.api, callerRole: .client)
    let second = try await pair(api.api, callerRole: .client)
    #expect(try await !isServed("/v1/jobs", tool.connection))
    #expect(try await !isServed("/v1/status/leader", tool.connection))
    #expect(try await !isServed("/v1/jobs", first.connection, as: node))
    #expect(try await isServed("/v1/status/leader", first.connection))

    var registration = NodeRegisterRequest()
    registration.node.id = node.id
    registration.node.name = "client"
    registration.node.datacenter = "dc1"
    registration.secretID = node.secret
    _ = try await first.connection.call(
      method: ClientRPC.register, body: Binary.encode(registration), timeout: .seconds(60))
    #expect(try await isServed("/v1/jobs", first.connection), "the connection of a registered node needs no secret")
    #expect(try await isServed("/v1/jobs", second.connection, as: node))
    #expect(try await !isServed("/v1/jobs", second.connection, as: NodeCredential(id: node.id, secret: node.id)))
    #expect(try await !isServed("/v1/jobs", second.connection, as: NodeCredential(id: node.id)))
    #expect(try await !isServed("/v1/jobs", tool.connection, as: node))
    for ends in [tool, first, second] {
      await ends.client.close()
      await ends.server.close()
    }
    try await api.remove()
  }

  @Test func aRequestAndItsAnswerArriveWhole() async throws {
    let api = try await TestAPI()
    let (server, client, connection) = try await pair(api.api)
    let target = try HTTPTarget(parsing: "/v1/job/team%2Fweb?namespace=default&pretty")
    let registration = HTTPRequest(
      method: .put, target: try HTTPTarget(parsing: "/v1/jobs"), headers: ["Content-Type": "application/json"],
      body: Array(job("team/web").utf8))
    let registered = try await Answer(try await HTTPOverRPC.forward(registration, over: connection))
    #expect(registered.status == 200)
    let answer = try await Answer(
      try await HTTPOverRPC.forward(HTTPRequest(method: .get, target: target), over: connection))
    let here = try await api.get(target.raw)
    #expect(answer.status == 200)
    #expect(answer.bytes == here.bytes)
    #expect(answer.headers["X-Nomad-Index"] == here.headers["X-Nomad-Index"])
    let missing = try await Answer(
      try await HTTPOverRPC.forward(
        HTTPRequest(method: .get, target: try HTTPTarget(parsing: "/v1/job/none")), over: connection))
    #expect(missing.status == 404)
    #expect(missing.text == "job not found")
    await client.close()
    await server.close()
    try await api.remove()
  }

  /// A body that nobody reads may have no end, such as that of a followed log.
  @Test func onlyTheHeadAnswersHead() async throws {
    let streaming = Route([.get], "/v1/stream", .agent, .public) { _, _ in
      HTTPResponse(headers: ["X-Kind": "stream"], body: .stream { writer in try await writer.write("never asked for") })
    }
    let other = try await TestAPI()
    let (server, client, connection) = try await pair(API(context: other.api.context, routes: [streaming]))
    let answer = try await Answer(
      try await HTTPOverRPC.forward(
        HTTPRequest(method: .head, target: try HTTPTarget(parsing: "/v1/stream")), over: connection))
    #expect(answer.headers["X-Kind"] == "stream" && answer.bytes.isEmpty)
    await client.close()
    await server.close()
    try await other.remove()
  }

  @Test func aStreamedBodyComesAsItIsMade() async throws {
    let gate = Gate()
    let streaming = Route([.get], "/v1/stream", .agent, .public) { _, _ in
      HTTPResponse(
        headers: ["X-Kind": "stream"],
        body: .stream { writer in
          try await writer.write(Array("first ".utf8))
          await gate.wait()
          for _ in 0..<64 { try await writer.write([UInt8](repeating: 0x61, count: 1 << 16)) }
        })
    }
    let other = try await TestAPI()
    let (server, client, connection) = try await pair(
      API(context: other.api.context, routes: [streaming]))
    let response = try await HTTPOverRPC.forward(
      HTTPRequest(method: .get, target: try HTTPTarget(parsing: "/v1/stream")), over: connection)
    #expect(response.headers["X-Kind"] == "stream")
    guard case .stream(let produce) = response.body else {
      Issue.record("the body is not streamed")
      return
    }
    let received = Received()
    let reading = Task { try await produce(HTTPBodyWriter(forwardingTo: { received.add($0.count) })) }
    // The rest is made only when the beginning has arrived.
    try await until("the request has arrived", within: 600) { received.count > 0 }
    #expect(received.count == 6)
    gate.open()
    try await reading.value
    #expect(received.count == 6 + 64 << 16)
    await client.close()
    await server.close()
    try await other.remove()
  }

  @Test func aBodyThatBreaksOffIsAnErrorAndNoShortAnswer() async throws {
    struct Broken: Error {}
    let streaming = Route([.get], "/v1/stream", .agent, .public) { _, _ in
      HTTPResponse(
        body: .stream { writer in
          try await writer.write(Array("first ".utf8))
          throw Broken()
        })
    }
    let other = try await TestAPI()
    let (server, client, connection) = try await pair(API(context: other.api.context, routes: [streaming]))
    await #expect(throws: (any Error).self) {
      let response = try await HTTPOverRPC.forward(
        HTTPRequest(method: .get, target: try HTTPTarget(parsing: "/v1/stream")), over: connection)
      _ = try await Answer(response)
    }
    await client.close()
    await server.close()
    try await other.remove()
  }

  @Test func aLongLogComesWholeEvenToASlowReader() async throws {
    let pieces = 500
    let streaming = Route([.get], "/v1/stream", .agent, .public) { _, _ in
      HTTPResponse(
        body: .stream { writer in
          for number in 0..<pieces { try await writer.write([UInt8](repeating: UInt8(number & 255), count: 10_000)) }
        })
    }
    let other = try await TestAPI()
    let (server, client, connection) = try await pair(API(context: other.api.context, routes: [streaming]))
    let response = try await HTTPOverRPC.forward(
      HTTPRequest(method: .get, target: try HTTPTarget(parsing: "/v1/stream")), over: connection)
    guard case .stream(let produce) = response.body else {
      Issue.record("the body is not streamed")
      return
    }
    let received = Received()
    try await produce(
      HTTPBodyWriter(forwardingTo: { bytes in
        received.add(bytes.count)
        await Task.yield()
      }))
    #expect(received.count == pieces * 10_000)
    await client.close()
    await server.close()
    try await other.remove()
  }

  /// Who has handed a change on asks again every few milliseconds until somebody leads.
  @Test func aServerThatDoesNotLeadTellsWhoHandsOnAndNotItsLog() async throws {
    let refusing = Route([.put], "/v1/refused", .agent, .public) { _, _ in
      throw ServerError(.notLeader, "No cluster leader")
    }
    let other = try await TestAPI()
    let lines = CountedLines()
    let context = APIContext(
      server: other.server, client: nil, agent: TestInformation(),
      logger: Logger(module: "http", level: .info, sink: lines))
    let api = API(context: context, routes: [refusing])
    let target = try HTTPTarget(parsing: "/v1/refused")
    let handedOn = await api.respond(
      to: HTTPRequest(method: .put, target: target, headers: [API.forwardedHeader: "1"]))
    #expect(handedOn.headers[API.notLeaderHeader] == "1" && lines.count == 0)
    let asked = await api.respond(to: HTTPRequest(method: .put, target: target))
    #expect(asked.headers[API.notLeaderHeader] == nil && lines.count == 1)
    try await other.remove()
  }
}

private final class CountedLines: LogSink {
  private let written = Mutex(0)
  var count: Int { written.withLock { $0 } }
  func write(line: String) { written.withLock { $0 += 1 } }
}

/// Opened once; whoever waits goes on then.
private final class Gate: Sendable {
  private let stream: AsyncStream<Void>
  private let continuation: AsyncStream<Void>.Continuation

  init() { (stream, continuation) = AsyncStream.makeStream() }

  func wait() async { for await _ in stream { return } }
  func open() { continuation.finish() }
}

private final class Received: Sendable {
  private let total = Mutex(0)
  var count: Int { total.withLock { $0 } }
  func add(_ count: Int) { total.withLock { $0 += count } }
}
