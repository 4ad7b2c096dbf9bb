import TestKit
import Testing

@testable import Transport

/// What peers without a certificate can make an endpoint hold.
@Suite(.timeLimit(.minutes(5))) struct UnprovenPeerTests {
  private static let budget: Int = 1 << 20

  /// "prove" proves the caller, "echo" answers with the length, and any other call or stream is kept waiting.
  private func withServer(_ body: (_ connect: (RPCRole) async throws -> RPCConnection) async throws -> Void)
    async throws
  {
    var limits = RPCLimits()
    (limits.unprovenBytes, limits.unprovenServerBytes) = (Self.budget, Self.budget)
    // The sleeps stand for handlers that never answer. Closing the connection cancels them.
    let server = try endpoint(
      limits: limits,
      handler: { request in
        if request.method == "prove" { request.connection.markProven() }
        if request.method == "hold" { try await Task.sleep(for: .seconds(600)) }
        return Array("\(request.body.count)".utf8)
      },
      streams: { request, stream in
        if request.method == "read" { while try await stream.read() != nil {}; return }
        if request.method == "keep" {
          let kept = Locked(0)
          stream.setReceiver { [weak stream] bytes in
            stream?.noteHeld(
              kept.withLock {
                $0 += bytes.count; return $0
              })
            return nil
          }
        }
        try await Task.sleep(for: .seconds(600))
      })
    let address = "127.0.0.1:\(try server.listen(address: "127.0.0.1", port: 0))"
    let (client, other) = (try endpoint("client", role: .client), try endpoint("other"))
    try await body { try await ($0 == .server ? other : client).connect(to: address) }
    for endpoint in [client, other, server] { await endpoint.close() }
  }

  private func send(_ count: Int, _ method: String = "echo", over connection: RPCConnection) async -> Bool {
    let body = [UInt8](repeating: 0, count: count)
    return (try? await connection.call(method: method, body: body, timeout: .seconds(120))) == Array("\(count)".utf8)
  }

  @Test(arguments: ["hold", "unread", "keep"], [RPCRole.client, .server])
  func theyShareOneBudget(method: String, role: RPCRole) async throws {
    try await withServer { connect in
      var crowd: [RPCConnection] = []
      for _ in 0..<16 {
        let connection = try await connect(role)
        crowd.append(connection)
        let bytes: Int = UnprovenPeers.bytesEach + Self.budget / 7
        Task {
          if method == "hold" { _ = await send(bytes, method, over: connection); return }
          try await connection.openStream(method: method).write([UInt8](repeating: 0, count: bytes))
        }
      }
      try await until("six at most are left") { crowd.count { !$0.isClosed } <= 6 }
      #expect(crowd.contains { !$0.isClosed } && crowd.contains { $0.failure?.code == .resourceExhausted })
      // The others are not affected: a newcomer, a peer that has proved itself, and one of the other budget.
      let proven = try await connect(role)
      #expect(await send(100, "prove", over: proven))
      #expect(await send(3 * Self.budget, over: proven))
      #expect(await send(Self.budget, over: try await connect(role == .server ? .client : .server)))
    }
  }

  @Test func whatIsReadOrAnsweredCountsNoMore() async throws {
    try await withServer { connect in
      let connection = try await connect(.server)
      let stream = try await connection.openStream(method: "read")
      try await stream.write([UInt8](repeating: 0, count: 8 * Self.budget))
      stream.finish()
      #expect(try await stream.read() == nil)
      for _ in 0..<8 { #expect(await send(Self.budget / 3, over: connection)) }
      // An unfinished message counts.
      #expect(await !send(2 * Self.budget, over: connection))
      #expect(connection.failure?.code == .resourceExhausted)
    }
  }

  @Test func answersThatAreNotReadCount() {
    var core = ConnectionCore(
      side: .acceptor, ourselves: RPCPeer(role: .server, region: "global", name: "us"), limits: RPCLimits(), now: 0)
    var events: [ConnectionCore.Event] = []
    feed(&core, rawPreface() + rawFrame(FrameType.open.rawValue, flags: 1, stream: 1, openCall), .max, 0, &events)
    core.reset(1, RPCError(.invalid, String(repeating: "x", count: 500)))
    #expect(!core.isClosed && core.heldBytes > 500)
  }
}
