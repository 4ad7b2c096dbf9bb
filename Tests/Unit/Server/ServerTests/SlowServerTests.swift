import Codec
import Log
import Model
import ServerConnection
import Synchronization
import TestKit
import Testing
import Transport

@Suite struct SlowServerTests {
  private final class Calls: Sendable { let methods = Mutex<[String]>([]) }

  /// The servers' check interval is a millisecond for each node.
  @Test(arguments: [(300, ClientRPC.register), (60_000, ClientRPC.updateStatus)])
  func aLateHeartbeatCostsTheConnectionOnlyInASmallCluster(nodes: Int, next: String) async throws {
    let calls = Calls()
    let endpoint = try RPCEndpoint(
      configuration: RPCConfiguration(ourselves: RPCPeer(role: .server, region: "global", name: "slow")),
      handler: { request in
        calls.methods.withLock { $0.append(request.method) }
        if calls.methods.withLock({ $0.count }) == 2 { throw RPCError(.deadlineExceeded, "too busy") }
        var answer = NodeHeartbeatResponse()
        (answer.heartbeatTTL, answer.checkInterval) = (.seconds(1), .milliseconds(Int64(nodes)))
        return Binary.encode(answer)
      },
      streamHandler: { _, stream in _ = try await stream.read() })
    let link = ServerLink(
      endpoint: endpoint, servers: ["127.0.0.1:\(try endpoint.listen(address: "127.0.0.1", port: 0))"],
      identity: NodeIdentity(id: .none, secretID: .none),
      client: .init(
        node: { Node() }, received: { _ in }, updates: UpdateQueue(), hasAllocations: { false }, isReached: { _ in }),
      log: .silent)
    await link.start()
    try await until("the client has gone on") { calls.methods.withLock { $0.count >= 3 } }
    let third = calls.methods.withLock { $0[2] }
    #expect(third == next)
    await link.close()
    await endpoint.close()
  }
}
