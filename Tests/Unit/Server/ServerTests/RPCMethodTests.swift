import Codec
import Testing
import Transport

@testable import Server

@Suite struct RPCMethodTests {
  @Test func aClientIsRefusedEveryMethodOfServers() async throws {
    let cluster = try await TestServer()
    let node = try await FakeNode(cluster, "one")
    let methods = RPCMethod.all.filter { $0.key.hasPrefix("Server.") }
    #expect(methods.count >= 8)
    for (name, method) in methods {
      let error = await #expect(throws: RPCError.self, "\(name)") {
        switch method.handler {
        case .call: _ = try await node.connection.call(method: name, body: [], timeout: .seconds(30))
        case .stream: _ = try await node.connection.openStream(method: name, body: []).read()
        }
      }
      #expect(error?.code == .permissionDenied, "\(name)")
    }
    await node.close()
    try await cluster.remove()
  }

  @Test(arguments: [
    (ServerError.Kind.notLeader, false, 2), (.uncertain, true, 2), (.uncertain, false, 1), (.conflict, true, 1),
  ])
  func aRequestIsRetriedOnlyWhenThatIsSafe(kind: ServerError.Kind, isIdempotent: Bool, expected: Int) async throws {
    let cluster = try await TestServer()
    var attempts = 0
    try? await cluster.server.onLeader(
      isForwarded: false, isIdempotent: isIdempotent,
      local: {
        attempts += 1
        if attempts == 1 { throw ServerError(kind, "first attempt") }
      }, remote: { _ in })
    #expect(attempts == expected)
    try await cluster.remove()
  }
}
